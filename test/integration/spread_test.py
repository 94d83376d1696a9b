#!/usr/bin/env python3
"""After a member has come back, the others ask their clients to reconnect, so that load balancers can spread them."""

import atexit
import pathlib
import subprocess
import time

from harness import Cluster, contains, equal, eventually, main, scratch
from harness.api import Api

cluster = Cluster()
status = cluster.status()
api = Api.of_cluster(status)


def watch():
    """Returns a function that gives the frames which an HTTP/2 watch on the first member has received."""
    log = pathlib.Path(scratch(), "frames")
    url = status["members"][0]["api"] + "/api/v1/namespaces/default/configmaps?watch=1"
    command = ["stdbuf", "-oL", "nghttp", "-v", "--cert", status["cert"], "--key", status["key"], url]
    with log.open("w") as output:
        atexit.register(subprocess.Popen(command, stdout=output, stderr=output).kill)
    eventually("the watch has begun", lambda: ":status: 200" in log.read_text())
    return log.read_text


def endpoints():
    subsets = api.read("/api/v1/namespaces/default/endpoints/kubernetes")["subsets"]
    return sum(len(subset["addresses"]) for subset in subsets)


def a_client_gets_goaway_and_keeps_its_watch():
    eventually("all servers are endpoints", lambda: endpoints() == 3)
    # Each server has to read the others' leases before this client connects.
    time.sleep(6)
    frames = watch()
    cluster.cluster("stop-member", "m3")
    cluster.cluster("start-member", "m3")
    equal("GOAWAY" in frames(), False)
    eventually("the client has a GOAWAY", lambda: "recv GOAWAY" in frames(), seconds=120, pause=0.5)
    contains(frames(), "NO_ERROR")
    api.until_done("POST", "/api/v1/namespaces/default/configmaps", {"metadata": {"name": "later"}})
    eventually("the watch goes on", lambda: '"name":"later"' in frames())


main([a_client_gets_goaway_and_keeps_its_watch])
