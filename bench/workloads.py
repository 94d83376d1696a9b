#!/usr/bin/env python3
"""From `kubectl apply` until workloads are ready: many small ones of each kind, and single large ones, each on a new master with hollow nodes. At last a settled
cluster with all kinds, and what it writes in a minute."""
import argparse
import collections
import json
import subprocess
import sys
import time

from bench.cluster_planes import wait_until
from bench.rollouts import cpu_of, deployment
from harness import COXCTL, Cluster
from harness.api import Api

# The API version, and the field of the status that counts up to the pods that are wanted.
KINDS = {"Deployment": ("apps/v1", "readyReplicas"), "ReplicaSet": ("apps/v1", "readyReplicas"), "ReplicationController": ("v1", "readyReplicas"),
         "StatefulSet": ("apps/v1", "readyReplicas"), "DaemonSet": ("apps/v1", "numberReady"), "Job": ("batch/v1", "succeeded"), "CronJob": ("batch/v1", "lastSuccessfulTime")}


def workload(kind, number, pods, nodes, schedule):
    out = {**deployment(f"{kind.lower()}-{number}", pods), "apiVersion": KINDS[kind][0], "kind": kind}
    spec = out["spec"]
    if kind == "ReplicationController":
        del spec["selector"]
    elif kind == "StatefulSet":
        spec["podManagementPolicy"] = "Parallel"
        spec["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]
    elif kind == "DaemonSet":
        del spec["replicas"]
        spec["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": f"hollow-node-{number % nodes}"}
    elif kind.endswith("Job"):
        spec["template"]["spec"]["restartPolicy"] = "Never"
        job = {"template": spec["template"], "completions": pods, "parallelism": min(pods, 1000)}
        out["spec"] = job if kind == "Job" else {"schedule": schedule, "timeZone": "UTC", "jobTemplate": {"spec": job}}
    return out


class Master(Cluster):
    def __init__(self, nodes):
        super().__init__("--members", "1", "--hollow-nodes", nodes)
        self.nodes, self.api, self.pid = nodes, Api.of_cluster(self.status(), timeout=120), self.status()["members"][0]["pid"]
        wait_until("all nodes are there", lambda: len(self.api.call("GET", "/api/v1/nodes")["items"]) == nodes, 60)

    def apply(self, kind, count, pods):
        """When their time begins: now, or for cron jobs at the minute that all of them wait for."""
        began = time.time() if kind != "CronJob" else (time.time() + 2 + count / 150) // 60 * 60 + 60
        items = [workload(kind, i, pods, self.nodes, time.strftime("%M %H * * *", time.gmtime(began))) for i in range(count)]
        self.kubectl("apply", "--server-side", "--validate=false", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}), timeout=1800)
        return began

    def wait_ready(self, kind, count, pods):
        version, field = KINDS[kind]
        path = f"/api{'s' * ('/' in version)}/{version}/namespaces/default/{kind.lower()}s/{kind.lower()}"

        def is_ready(number):
            value = self.api.call("GET", f"{path}-{number}")["status"].get(field)
            if kind == "Job" and (value or 0) > pods:
                sys.exit(f"{value} pods of {pods} have succeeded")
            return value if kind == "CronJob" else value == pods
        for number in range(count):
            wait_until(f"{path}-{number} is ready", lambda: is_ready(number), 900, pause=0.1)

    def written_in(self, seconds):
        """How often, by resource."""
        said = subprocess.run(["timeout", str(seconds), COXCTL, "watch", "--prefix", "/registry/", "--cluster", self.dir], capture_output=True).stdout
        return collections.Counter(line.split(b"/")[2].decode() for line in said.splitlines() if line.startswith(b"/registry/"))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=1000, help="all sizes are multiples of it")
    parser.add_argument("--only", nargs="+", choices=[*KINDS, "settled"], default=[*KINDS, "settled"])
    args = parser.parse_args()
    n, nodes = args.count, max(100, args.count // 40)
    cases = [*((kind, 2 * n if kind == "CronJob" else n, 1) for kind in KINDS), ("StatefulSet", 1, n), ("Job", 1, 10 * n)]
    print("| kind | how many | pods of each | ready in s | the master's CPU ms a pod |\n|---|---|---|---|---|")
    for kind, count, pods in (case for case in cases if case[0] in args.only):
        master = Master(nodes)
        before = cpu_of(master.pid).total()
        began = master.apply(kind, count, pods)
        master.wait_ready(kind, count, pods)
        print(f"| {kind} | {count:,} | {pods:,} | {time.time() - began:.1f} | {(cpu_of(master.pid).total() - before) * 1000 / count / pods:.1f} |", flush=True)
        master.close()
    if "settled" in args.only:
        master, each = Master(nodes), -(-n // len(KINDS))
        for kind in KINDS:
            master.apply(kind, each, 1)
            master.wait_ready(kind, each, 1)
        time.sleep(5)
        print(f"\nwritten in a minute with {each} settled workloads of each kind: {dict(master.written_in(60))}")


if __name__ == "__main__":
    main()
