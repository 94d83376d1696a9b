#!/usr/bin/env python3
"""From coxctl init --worker to a pod that resolves a Service, and the memory of that host at rest. In namespaces."""

import collections
import pathlib
import re
import time

from conformance.nodes.node_host import BUSYBOX, NodeHost
from harness import eventually
from harness.namespaces import isolate

REST_S = 60

isolate()
host = NodeHost("host", 11).install()
began = time.monotonic()
host.coxctl("init", "--worker")
print(f"{time.monotonic() - began:6.1f} s   until the Node is ready")
lookup = "nslookup", "kubernetes.default.svc.cluster.local"
host.kubectl("run", "client", "--image", BUSYBOX, "--restart=Never", "--", *lookup)
eventually("it resolves", lambda: "10.96.0.1\n" in host.kubectl("logs", "client"), 120, 0.2)
print(f"{time.monotonic() - began:6.1f} s   until a pod has resolved a Service")
host.kubectl("delete", "pod/client")
time.sleep(REST_S)

memory: dict[str, collections.Counter[str]] = collections.defaultdict(collections.Counter)
for process in pathlib.Path(f"/proc/{host.init_pid}/root/proc").glob("[0-9]*"):
    if (process / "exe").exists() and (name := (process / "exe").readlink().name) not in ("dash", "sleep"):
        sizes = {
            key: int(size) for key, size in re.findall(r"(\w+): +(\d+) kB", (process / "smaps_rollup").read_text())
        }
        memory[name].update(sizes)
        memory["total"].update(sizes)
for name, kib in sorted(memory.items()):
    print(f"{kib['Pss'] * 1024e-6:6.0f} MB  PSS of {name}, of which {kib['Pss_Anon'] * 1024e-6:.0f} MB is anonymous")
