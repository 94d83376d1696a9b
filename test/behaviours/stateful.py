"""StatefulSets, and the ControllerRevisions that they and DaemonSets keep."""
from behaviour import behaviour, eventually, refused, true
from harness import equal
from objects import has_status, image, lives, owned, pod, running, settled, workload


def stateful(name, replicas=1, **spec):
    return workload(name, replicas, serviceName=name, **spec)


@behaviour("StatefulSet, Recreate Failed Pod")
def recreates(p):
    pods, sets = p.things("pods"), p.things("statefulsets")
    port = 21017
    blocker = pod("blocker", nodeName="hollow-node-0")
    blocker["spec"]["containers"][0]["ports"] = [{"containerPort": port, "hostPort": port}]
    pods.create(blocker)
    eventually("it runs", lambda: pods.get("blocker")["status"]["phase"] == "Running")
    wanted = stateful("db")
    wanted["spec"]["template"]["spec"] = {**blocker["spec"]}
    with pods.watch(resourceVersion=pods.list()["metadata"]["resourceVersion"]) as watch:
        sets.create(wanted)
        failed = watch.until(lambda x: x["status"].get("phase") == "Failed", "db-0")
        equal(failed["status"]["reason"], "NodePorts", "its node has no such port left")
        watch.until("DELETED", "db-0")
        pods.delete("blocker", gracePeriodSeconds=0)
        again = watch.until(lambda x: x["status"].get("phase") == "Running", "db-0")
    true(again["metadata"]["uid"] != failed["metadata"]["uid"], "another pod has its name")


@behaviour("StatefulSet resource Replica scaling")
def scales(p):
    sets = p.things("statefulsets")
    sets.create(stateful("db"))
    settled(sets, "db", readyReplicas=1)
    now = sets.get("db", "scale")
    equal((now["spec"]["replicas"], now["status"]["selector"]), (1, "app=db"))
    now["spec"]["replicas"] = 2
    p.api.call("PUT", sets.at("db", "scale"), now)
    equal(settled(sets, "db", readyReplicas=2)["spec"]["replicas"], 2)
    sets.patch("db", {"spec": {"replicas": 4}}, sub="scale")
    settled(sets, "db", readyReplicas=4)
    equal(p.things("pods").names(), ["db-0", "db-1", "db-2", "db-3"])


@behaviour("StatefulSet, list, patch and delete a collection of StatefulSets")
def collection(p):
    def other(thing):
        thing["spec"]["replicas"] = 0
    lives(p, "statefulsets", stateful, other)
    sets = p.things("statefulsets")
    sets.create(stateful("db"))
    sets.patch("db", {"spec": {"replicas": 2, "template": {"spec": {"containers": [{"name": "main", "image": "b"}]}}}}, "strategic")
    settled(sets, "db", readyReplicas=2, updatedReplicas=2)
    equal({x["spec"]["containers"][0]["image"] for x in p.things("pods").items()}, {"b"})
    equal(refused(422, sets.patch, "db", {"spec": {"serviceName": "other"}}).reason, "Invalid")


@behaviour("StatefulSet, Rolling Update with Partition")
def partition(p):
    sets, pods = p.things("statefulsets"), p.things("pods")
    sets.create(stateful("db", 3, updateStrategy={"type": "RollingUpdate", "rollingUpdate": {"partition": 3}}))
    first = settled(sets, "db", readyReplicas=3)["status"]["currentRevision"]
    images = lambda: [x["spec"]["containers"][0]["image"] for x in sorted(pods.items(), key=lambda x: x["metadata"]["name"])]
    revisions = lambda: [x["metadata"]["labels"]["controller-revision-hash"] for x in sorted(pods.items(), key=lambda x: x["metadata"]["name"])]
    at = lambda n: sets.patch("db", {"spec": {"updateStrategy": {"rollingUpdate": {"partition": n}}}})
    sets.patch("db", image("b"), "strategic")
    second = eventually("there is a new revision", lambda: sets.get("db")["status"]["updateRevision"] not in (first, "") and sets.get("db")["status"]["updateRevision"])
    equal((images(), revisions()), (["example.test/a"] * 3, [first] * 3), "none is changed before the partition says so")
    at(2)
    eventually("one is", lambda: revisions() == [first, first, second] and images() == ["example.test/a", "example.test/a", "b"])
    running(pods, 3)
    for name in ("db-0", "db-2"):
        pods.delete(name, gracePeriodSeconds=0)
        settled(sets, "db", readyReplicas=3)
    eventually("each comes back as it was", lambda: revisions() == [first, first, second])
    at(0)
    settled(sets, "db", readyReplicas=3, updatedReplicas=3, currentRevision=second, currentReplicas=3)
    equal(images(), ["b"] * 3)


@behaviour("StatefulSet, status sub-resource")
def status(p):
    sets = p.things("statefulsets")
    sets.create(stateful("db"))
    settled(sets, "db", readyReplicas=1, availableReplicas=1)
    has_status(p, sets, "db")


@behaviour("ControllerRevision, resource lifecycle")
def revisions(p):
    sets, kept = p.things("daemonsets"), p.things("controllerrevisions")
    made = sets.create(workload("agent"))
    first = eventually("the first is kept", lambda: owned(kept, made))[0]
    equal((first["revision"], first["metadata"]["labels"]["app"]), (1, "agent"))
    name = first["metadata"]["name"]
    equal(kept.patch(name, {"metadata": {"labels": {name: "patched"}}})["metadata"]["labels"][name], "patched")
    copy = {"metadata": {"name": "by-hand", "labels": {"app": "agent"}, "ownerReferences": first["metadata"]["ownerReferences"]}, "data": first["data"], "revision": 2}
    kept.create(copy)
    equal(refused(422, kept.patch, name, {"data": {"spec": "other"}}).reason, "Invalid", "what they hold stays")
    kept.change("by-hand", lambda r: r["metadata"]["labels"].update({"by-hand": "updated"}))
    equal(kept.names(labelSelector="by-hand=updated"), ["by-hand"])
    kept.delete("by-hand")
    eventually("it is gone", lambda: kept.gone("by-hand"))
    sets.patch("agent", image("b"), "strategic")
    eventually("a change is another one", lambda: sorted(r["revision"] for r in owned(kept, made)) in ([1, 2], [2, 3]))
    kept.delete_all(labelSelector=f"{name}=patched")
    eventually("they go together, too", lambda: name not in kept.names())
