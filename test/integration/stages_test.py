#!/usr/bin/env python3
"""Hollow nodes that go through KWOK's stages: the ones in examples/, and KWOK's own where they were fetched."""
import json

from apart import Apart
from harness import COXSWAIN, SOURCE, Skip, contains, equal, eventually, main, run, stores

KWOK = SOURCE / ".cache/kwok/stage"
own = Apart("store", 2, nodes=["--stages", str(SOURCE / "examples/stages/pods.yaml")])


def pod(cluster, name, image="example.test/a", policy="Always", labels=None, **annotations):
    notes = {f"hollow/{k.replace('_', '-')}": v for k, v in annotations.items()}
    cluster.kubectl("apply", "-f", "-", stdin=json.dumps({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "annotations": notes, "labels": labels or {}},
        "spec": {"restartPolicy": policy, "containers": [{"name": "main", "image": image}]}}))


def line(cluster, name):
    """READY, STATUS and RESTARTS as kubectl shows them."""
    return cluster.kubectl("get", "pod", name, "--no-headers").split()[1:4]


def pods_live():
    eventually("accounts", lambda: own.kubectl("get", "serviceaccount", "default"))
    pod(own, "plain")
    pod(own, "late", ready_after="8s")
    eventually("it is not ready at first", lambda: line(own, "late") == ["0/1", "Running", "0"], pause=0.01)
    pod(own, "no-image", image="example.test/a:missing")
    pod(own, "crashes", exit_code="3")
    pod(own, "ends", policy="Never", exit_code="0", run_for="1s")
    pod(own, "fails", policy="OnFailure", exit_code="1")
    eventually("it runs", lambda: line(own, "plain") == ["1/1", "Running", "0"])
    eventually("and then it is", lambda: line(own, "late") == ["1/1", "Running", "0"])
    eventually("no image", lambda: line(own, "no-image") == ["0/1", "ImagePullBackOff", "0"])
    eventually("a crash", lambda: line(own, "crashes") == ["0/1", "CrashLoopBackOff", "1"])
    eventually("an end", lambda: line(own, "ends") == ["0/1", "Completed", "0"])
    eventually("back, and down again", lambda: line(own, "crashes")[:3] == ["0/1", "CrashLoopBackOff", "2"], seconds=40)
    equal(own.kubectl_json("get", "pod", "crashes")["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"], 3)
    own.kubectl("delete", "pod", "--all", "--grace-period=1", "--timeout=30s")


def kwoks_own_files_are_read():
    if not KWOK.exists():
        raise Skip("tools/dev setup fetches them, where there is Go")
    files = [str(f) for part in ("node/fast", "node/chaos", "pod/general", "pod/chaos") for f in (KWOK / part).glob("*.yaml") if f.name != "kustomization.yaml"]
    theirs = Apart("kwok", 2, nodes=["--stages", ",".join(files), "--name-prefix", "kwok-"])
    eventually("nodes are ready", lambda: theirs.kubectl("get", "nodes", "--no-headers").split().count("Ready") == 2)
    equal(theirs.kubectl_json("get", "node", "kwok-0")["status"]["capacity"]["pods"], "1M")
    eventually("accounts", lambda: theirs.kubectl("get", "serviceaccount", "default"))
    theirs.kubectl("create", "job", "j", "--image=example.test/a")
    pod(theirs, "lives")
    pod(theirs, "fails", labels={"pod-container-running-failed.stage.kwok.x-k8s.io": "true"})
    eventually("it runs", lambda: line(theirs, "lives") == ["1/1", "Running", "0"])
    eventually("it fails", lambda: theirs.kubectl_json("get", "pod", "fails")["status"]["phase"] == "Failed")
    theirs.kubectl("wait", "--for=condition=Complete", "job/j", "--timeout=40s")
    theirs.kubectl("label", "node", "kwok-1", "node-not-ready.stage.kwok.x-k8s.io=true")
    eventually("a node fails", lambda: "NotReady" in theirs.kubectl("get", "node", "kwok-1"))
    theirs.kubectl("delete", "pod", "lives", "--grace-period=1", "--timeout=30s")


STEPS = """
apiVersion: kwok.x-k8s.io/v1alpha1
kind: Stage
metadata: {name: steps}
spec:
  resourceRef: {kind: ConfigMap}
  selector: {matchLabels: {state: new}}
  steps:
  - patch: {type: json, root: metadata, template: "[{op: replace, path: /labels/state, value: done}]"}
  - finalizers: {add: [{value: a.io/added}], remove: [{value: a.io/removed}]}
  - apply: {template: "{apiVersion: v1, kind: Secret, metadata: {name: made, finalizers: [a.io/{{ .metadata.name }}]}}"}
"""


def each_step_of_a_stage_takes_effect():
    file = stores.root + "/steps.yaml"
    with open(file, "w") as f:
        f.write(STEPS)
    own.start(COXSWAIN, "hollow-nodes", "--insecure", "--server", own.api, "--count", "1", "--name-prefix", "steps-", "--stages", file)

    def finalizers(*what):
        return sorted(own.kubectl_json("get", *what)["metadata"]["finalizers"])

    for name, made in ("one", ["a.io/one"]), ("two", ["a.io/one", "a.io/two"]):
        metadata = {"name": name, "labels": {"state": "new"}, "finalizers": ["a.io/kept", "a.io/removed"]}
        own.kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
        eventually("the last step", lambda: finalizers("secret", "made") == made)
        equal(finalizers("configmap", name), ["a.io/added", "a.io/kept"])


def a_bad_file_is_refused_by_name():
    file = stores.root + "/bad.yaml"
    with open(file, "w") as f:
        f.write("{apiVersion: kwok.x-k8s.io/v1alpha1, kind: Stage, metadata: {name: x}, spec: {resourceRef: {kind: Pod}, selector: {}, next: {statusTemplate: '{{ oops }}'}}}")
    code, said = run(COXSWAIN, "hollow-nodes", "--insecure", "--server", own.api, "--stages", file, check=False)
    equal(code != 0, True)
    contains(said, 'stage x.spec.next.statusTemplate: template, line 1: function "oops" not defined')


main([pods_live, kwoks_own_files_are_read, each_step_of_a_stage_takes_effect, a_bad_file_is_refused_by_name])
