#!/usr/bin/env python3
"""Runs the same workloads on Kubernetes 1.34 and on Coxswain at --emulated-version=1.34, with one hollow node. After
each step, it compares the objects and Events that the controllers and the scheduler have written, field by field."""

import contextlib
import json
import re
import sys
import time
import types

from conformance.differences import walk
from conformance.simulation.live import LiveCluster
from harness import SOURCE

KINDS = "all,endpoints,endpointslices,controllerrevisions,pdb,pv,pvc,quota,sa,resourceclaims"
STEPS = [
    [f"create -f {SOURCE}/test/data/controller_objects.yaml"],
    [
        "set image deployment/web statefulset/db daemonset/agent *=app:2",
        'patch job/paused -p {"spec":{"suspend":true}}',
        "scale rc/legacy --replicas=0",
    ],
    ["delete deployment/web statefulset/db job/once pod/devices"],
]
# What each run makes up: times, identifiers, addresses, and the hashes and random parts of names.
VARIABLE = re.compile(
    r"\d{4}-\d\d-\d\dT[\d:.]+Z|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\b\d+(\.\d+){3}\b|(?<=://)[^\"]+"
    r"|(?<=[-\"])[bcdfghj-np-tv-z24-9]{5,10}(?=[-\"\\ ])"
)


def read(cluster, kinds):
    # Only older programs print this, whichever version they emulate.
    text = cluster.kubectl("get", kinds, "-o=json").replace("no new claims to deallocate, ", "")
    return json.loads(VARIABLE.sub("*", text))["items"]


def is_intended(where, wanted, ours):
    """Coxswain returns no null lists, and names the scheduler in the older field of an Event too."""
    return (wanted, ours) == (None, []) or (where.endswith(".source.component") and ours == "default-scheduler")


def snapshot(cluster):
    out = {}
    for one in read(cluster, KINDS):
        metadata = one["metadata"]
        if metadata["name"] == "kubernetes":
            continue
        del metadata["resourceVersion"]
        # It depends on which changes one sync happens to see.
        metadata.setdefault("annotations", {}).pop("endpoints.kubernetes.io/last-change-trigger-time", None)
        if conditions := one.get("status", {}).get("conditions"):
            one["status"]["conditions"] = {condition["type"]: condition for condition in conditions}
        revision = one.get("revision") or metadata.get("annotations", {}).get("deployment.kubernetes.io/revision", "")
        out.setdefault(f"{one['kind']} {metadata['name']} {revision}", []).append(one)
    for one in read(cluster, "events"):
        subject = one["involvedObject"]
        # Warnings report races between the controllers, except for the pod that fits nowhere.
        if one["type"] == "Normal" or subject["name"] == "huge":
            key = f"Event {subject['kind']} {subject['name']} {one['reason']}: {one['message']}"
            out[key] = {field: one.get(field) for field in ("type", "source", "reportingComponent", "action")}
    return out


def settled(clusters):
    previous = None
    for _ in range(20):
        time.sleep(8)
        if previous == (previous := [snapshot(cluster) for cluster in clusters]):
            return previous
    sys.exit("the clusters do not settle")


def main():
    programs = types.SimpleNamespace(kubernetes=SOURCE / ".cache/kubernetes/bin", etcd=SOURCE / ".cache/etcd/etcd")
    scenario = {
        "podStartTime": "1s",
        "nodes": [{"name": "node", "count": 1, "capacity": {"cpu": "8", "memory": "8Gi", "pods": "110"}}],
    }
    found, compared = {}, 0
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(LiveCluster(scenario)) for _ in range(2)]
        clusters[0].start(programs)
        clusters[1].start(programs, "coxswain")
        for commands in STEPS:
            for cluster in clusters:
                for command in commands:
                    cluster.kubectl(*command.split())
            wanted, ours = settled(clusters)
            compared += len(wanted)
            found |= {where: values for where, *values in walk(wanted, ours) if not is_intended(where, *values)}
    for where, (wanted, ours) in found.items():
        print(f"{where}\n    upstream: {json.dumps(wanted)[:300]}\n    ours:     {json.dumps(ours)[:300]}")
    print(f"{compared} objects and Events: {len(found)} values differ")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
