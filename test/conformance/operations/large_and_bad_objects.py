#!/usr/bin/env python3
"""An object that crashes informer handlers is quarantined, and much data does not delay coxctl doctor."""

import json
import os
import time

from harness import contains, equal, eventually, main
from harness.loopback import LoopbackHost, start

a, b, c = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("abc")]
CRASHES = [f"handling a change of {kind} default/poison" for kind in ("Pod", "Deployment", "Service")]
HOLDERS = ["handling a change of " + name for name in ("Node bad", "ResourceClaim default/bad", "Pod default/db-0")]
ONE = "deployment-controller: handling a change of Deployment default/shop"
SHARED = "handling a change of Pod default/shared"
MANY = [f"{name}-controller: {SHARED}" for name in ("replicaset", "statefulset", "daemonset", "job")]
INDEX = "indexing Pod default/index"
os.environ["COXSWAIN_FAILPOINT"] = ";".join("abort:" + crash for crash in [*CRASHES, *HOLDERS, ONE, *MANY, INDEX])


def release_all() -> None:
    for finding in a.findings():
        for key in finding["cure"].split("'")[1::2]:
            a.coxctl("del", key)
    a.coxctl("del", "--force", "--prefix", "/coxswain/crashes/")
    for node in nodes:
        node.coxctl("restart")  # resets the back-off
    a.is_healthy()


def doctor_keeps_its_time_without_a_warning() -> None:
    start(nodes, "--set=allocate-node-cidrs: true", "--set=cluster-cidr: 10.244.0.0/16")
    for _ in range(20):
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "s"}}
        secrets = [json.dumps({**secret, "data": {"a": os.urandom(200_000).hex()}}) for _ in range(30)]
        a.kubectl("create", "--validate=false", "-f-", stdin="".join(secrets))
    for node in nodes:
        (node.state / "snapshots").mkdir(exist_ok=True)
        node.coxctl("snapshot", "save", node.state / f"snapshots/{node.name}-20200101T000000Z.db")
    for node in nodes * 2:
        began = time.monotonic()
        code, output = node.coxctl("doctor", "-o", "json", check=False)
        report = json.loads(output)
        equal((code, report["verdict"]), (3, "incomplete") if report["unfinished"] else (0, "healthy"))
        seconds = time.monotonic() - began
        print(f"# {seconds:.1f} s, {len(report['unfinished'])} scans unfinished")
        equal(seconds < 5, True)
    equal(a.coxctl("doctor", "--timeout=90s"), "The cluster is healthy.\n")


def handlers_skip_an_object_and_its_dependents_stay() -> None:
    uid = a.kubectl("run", "poison", "--image=a", "-o=jsonpath={.metadata.uid}")
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "poison", "uid": uid}
    owned = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "owned", "ownerReferences": [owner]}}
    a.kubectl("create", "-f-", stdin=json.dumps(owned))
    a.kubectl("create", "deployment", "poison", "--image=a")
    a.kubectl("expose", "pod", "poison", "--port=80")
    wanted = {("quarantine", crash) for crash in CRASHES}
    eventually("all else works", lambda: equal({(f["check"], f["subject"]) for f in a.findings()}, wanted) is None, 90)
    a.kubectl("get", "configmap", "owned")
    a.kubectl("delete", "pod,deployment,service", "poison")
    release_all()


def only_the_controller_that_crashed_skips_an_object() -> None:
    a.kubectl("create", "deployment", "shop", "--image=a")
    a.names(quarantine=ONE)
    a.kubectl("expose", "deployment", "shop", "--port=80")
    eventually("its Service is synced", lambda: "shop-" in a.kubectl("get", "endpointslices"), 60)
    equal(a.kubectl("get", "replicasets", "-l=app=shop", "-o=name"), "")
    a.kubectl("delete", "deployment,service", "shop")
    release_all()


def an_object_that_crashes_two_controllers_is_hidden_from_all() -> None:
    a.kubectl("run", "shared", "--image=a")
    eventually("the controllers work", lambda: [f["check"] for f in a.findings()] == ["quarantine"] * 2, 150)
    equal(SHARED in [f["subject"] for f in a.findings()], True)
    a.kubectl("delete", "pod", "shared")
    release_all()


def an_object_that_crashes_an_index_is_named() -> None:
    a.kubectl("run", "index", "--image=a")
    a.names(quarantine=INDEX)
    contains(a.kubectl("get", "events", "-n=kube-system", "--field-selector=reason=Crashed"), INDEX)
    a.kubectl("delete", "pod", "index")
    release_all()


def skipped_objects_keep_what_they_hold() -> None:
    def create(kind, name, version="v1", **spec):
        body = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
        a.kubectl("create", "-f-", stdin=json.dumps(body))

    def field(name, path):
        return eventually(f"{name} has {path}", lambda: a.kubectl("get", name, f"-o=jsonpath={{{path}}}"), 60)

    def set_status(name, **status):
        a.kubectl("patch", name, "--subresource=status", "-p", json.dumps({"status": status}))

    dra, pod = "resource.k8s.io/v1", {"containers": [{"name": "a", "image": "a"}]}
    create("Node", "bad", podCIDR="10.244.0.0/24", taints=[{"key": "a", "effect": "NoExecute"}])
    create("DeviceClass", "any", dra)
    pool = {"name": "p", "generation": 1, "resourceSliceCount": 1}
    create("ResourceSlice", "s", dra, driver="d", pool=pool, allNodes=True, devices=[{"name": "x"}, {"name": "y"}])
    for name in "bad", "good":
        create("ResourceClaim", name, dra, devices={"requests": [{"name": "r", "exactly": {"deviceClassName": "any"}}]})
    held = {"request": "r", "driver": "d", "pool": "p", "device": "x"}
    set_status("resourceclaim/bad", allocation={"devices": {"results": [held]}})
    template = {"metadata": {"labels": {"a": "db"}}, "spec": pod}
    create("StatefulSet", "db", "apps/v1", selector={"matchLabels": {"a": "db"}}, template=template)

    eventually("all else works", lambda: equal({f["subject"] for f in a.findings()}, set(HOLDERS)) is None, 120)

    create("Pod", "stays", nodeName="bad", **pod)
    uid = field("pod/db-0", ".metadata.uid")
    a.kubectl("delete", "pod/db-0")
    equal(field("pod/db-0", ".metadata.uid") == uid, False)
    create("Node", "good")
    equal(field("node/good", ".spec.podCIDR"), "10.244.1.0/24")
    set_status("node/good", allocatable={"pods": 9})
    claims = [{"name": "c", "resourceClaimName": "good"}]
    create("Pod", "good", resourceClaims=claims, tolerations=[{"operator": "Exists"}], **pod)
    equal(field("resourceclaim/good", ".status.allocation.devices.results[0].device"), "y")
    equal("deletionTimestamp" in a.kubectl("get", "pod/stays", "-o=json"), False)


def a_skipped_service_keeps_its_endpoints() -> None:
    a.kubectl("create", "-f-", stdin='{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n"}}')
    a.kubectl("run", "web", "--image=a", '--overrides={"spec": {"nodeName": "n"}}')
    a.kubectl("expose", "pod", "web", "--port=80")
    a.kubectl("patch", "pod", "web", "--subresource=status", '-p={"status": {"podIP": "10.1.1.1"}}')
    eventually("it has an endpoint", lambda: "10.1.1.1" in a.kubectl("get", "endpointslices"))
    a.coxctl("put", "/coxswain/quarantine/controllers/handling a change of Service default/web", "x")
    a.coxctl("restart", "--all")
    equal("10.1.1.1" in a.kubectl("get", "endpointslices"), True)


main(
    [
        doctor_keeps_its_time_without_a_warning,
        handlers_skip_an_object_and_its_dependents_stay,
        only_the_controller_that_crashed_skips_an_object,
        an_object_that_crashes_two_controllers_is_hidden_from_all,
        an_object_that_crashes_an_index_is_named,
        skipped_objects_keep_what_they_hold,
        a_skipped_service_keeps_its_endpoints,
    ]
)
