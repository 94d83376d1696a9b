#!/usr/bin/env python3
"""A node renews its certificates in time while its write of a new CA waits for the datastore."""

import datetime
import json
import signal
import time

from harness import equal, main
from harness.loopback import LoopbackHost, start

a, b = LoopbackHost("a", 11), LoopbackHost("b", 12)


def renewal_does_not_wait_for_a_quorum() -> None:
    began = time.monotonic()
    start([a, b], "--set=certificate-lifetime: 10s", "--set=authority-lifetime: 40s")
    b.send(signal.SIGSTOP)
    while time.monotonic() < began + 35:
        own = json.loads(a.coxctl("certs", "status", "-o", "json"))["certificates"][0]
        left = datetime.datetime.fromisoformat(own["ends"]).timestamp() - time.time()
        # A listener loads the new file within three seconds.
        equal(left > 3, True, f"{left:.1f} s are left")
        time.sleep(0.2)


main([renewal_does_not_wait_for_a_quorum])
