"""ReplicaSets and ReplicationControllers."""
from behaviour import behaviour, condition, eventually, true
from harness import equal
from objects import controller, has_status, lives, owned, pod, running, settled, workload


def adopts(p, resource, owner):
    """A pod that is there before them is theirs, and one whose labels change no longer is."""
    pods, sets = p.things("pods"), p.things(resource)
    orphan = pods.create(pod("orphan", {"app": "web"}))
    made = sets.create(owner("web", 1))
    eventually("it is adopted", lambda: [x["metadata"]["uid"] for x in owned(pods, made)] == [orphan["metadata"]["uid"]])
    reference = pods.get("orphan")["metadata"]["ownerReferences"][0]
    equal((reference["kind"], reference["name"], reference["controller"], reference["blockOwnerDeletion"]), (made["kind"], "web", True, True))
    return made


def releases(p, made):
    pods = p.things("pods")
    name = eventually("it has a pod", lambda: owned(pods, made))[0]["metadata"]["name"]
    pods.patch(name, {"metadata": {"labels": {"app": "other"}}})
    eventually("it is released", lambda: not pods.get(name)["metadata"].get("ownerReferences"))
    eventually("another one is made", lambda: [x["metadata"]["name"] for x in owned(pods, made)] not in ([], [name]))


def scales(p, resource, owner):
    sets = p.things(resource)
    sets.create(owner("web", 1))
    settled(sets, "web", readyReplicas=1)
    now = sets.get("web", "scale")
    equal((now["kind"], now["apiVersion"], now["spec"]["replicas"], now["status"]["replicas"], now["status"]["selector"]), ("Scale", "autoscaling/v1", 1, 1, "app=web"))
    now["spec"]["replicas"] = 2
    equal(p.api.call("PUT", sets.at("web", "scale"), now)["spec"]["replicas"], 2)
    settled(sets, "web", readyReplicas=2)
    if resource == "replicasets":
        sets.patch("web", {"spec": {"replicas": 4}}, sub="scale")
        settled(sets, "web", readyReplicas=4)


def runs_pods(p, resource, owner):
    """Each replica is a pod of its own, with an address of its own."""
    pods, sets = p.things("pods"), p.things(resource)
    made = sets.create(owner("web", 3))
    running(pods, 3)
    equal(len({x["status"]["podIP"] for x in owned(pods, made)}), 3)
    equal(all(x["metadata"]["name"].startswith("web-") and x["metadata"]["generateName"] == "web-" for x in pods.items()), True)
    pods.delete(pods.names()[0], gracePeriodSeconds=0)
    settled(sets, "web", readyReplicas=3)


@behaviour("ReplicaSet, is created, Replaced and Patched")
def set_replaced(p):
    sets = p.things("replicasets")
    sets.create(workload("web", 1))
    settled(sets, "web", readyReplicas=1)
    sets.patch("web", {"spec": {"replicas": 3, "template": {"spec": {"terminationGracePeriodSeconds": 1}}}}, "strategic")
    with sets.watch() as watch:
        found = watch.until(lambda s: s["status"].get("readyReplicas") == 3)
    equal(found["spec"]["template"]["spec"]["terminationGracePeriodSeconds"], 1)
    replaced = sets.get("web")
    replaced["spec"]["replicas"] = 2
    replaced["spec"]["template"]["spec"]["containers"][0]["image"] = "b"
    equal(sets.change("web", lambda s: s.update(spec=replaced["spec"]))["spec"]["replicas"], 2)
    settled(sets, "web", readyReplicas=2, replicas=2)


@behaviour("ReplicaSet, completes the scaling of a ReplicaSet subresource")
def set_scales(p):
    scales(p, "replicasets", workload)


@behaviour("Replica Set, adopt matching pods and release non matching pods")
def set_adopts(p):
    releases(p, adopts(p, "replicasets", workload))


@behaviour("ReplicaSet, list and delete a collection of ReplicaSets")
def set_collection(p):
    lives(p, "replicasets", lambda name: workload(name, 1))


@behaviour("Replica Set, run basic image")
def set_runs(p):
    runs_pods(p, "replicasets", workload)


@behaviour("ReplicaSet, status sub-resource")
def set_status(p):
    sets = p.things("replicasets")
    sets.create(workload("web", 1))
    settled(sets, "web", availableReplicas=1)
    has_status(p, sets, "web")


@behaviour("Replication Controller, adopt matching pods")
def controller_adopts(p):
    adopts(p, "replicationcontrollers", controller)


@behaviour("Replication Controller, release pods")
def controller_releases(p):
    releases(p, p.things("replicationcontrollers").create(controller("web", 1)))


@behaviour("Replication Controller, get and update ReplicationController scale")
def controller_scales(p):
    scales(p, "replicationcontrollers", controller)


@behaviour("Replication Controller, run basic image")
def controller_runs(p):
    runs_pods(p, "replicationcontrollers", controller)


@behaviour("Replication Controller, check for issues like exceeding allocated quota")
def controller_fails(p):
    p.things("resourcequotas").create({"metadata": {"name": "two"}, "spec": {"hard": {"pods": "2"}}})
    eventually("the quota counts", lambda: p.things("resourcequotas").get("two").get("status", {}).get("hard") == {"pods": "2"})
    sets = p.things("replicationcontrollers")
    sets.create(controller("web", 3))
    failed = eventually("it says so", lambda: condition(sets.get("web"), "ReplicaFailure") == ("True", "FailedCreate") and sets.get("web"))
    said = next(c["message"] for c in failed["status"]["conditions"] if c["type"] == "ReplicaFailure")
    true("exceeded quota: two, requested: pods=1, used: pods=2, limited: pods=2" in said, said)
    sets.patch("web", {"spec": {"replicas": 2}})
    eventually("and no longer", lambda: condition(sets.get("web"), "ReplicaFailure") == ("", ""))


@behaviour("Replication Controller, lifecycle")
def controller_lives(p):
    def other(thing):
        thing["spec"]["replicas"] = 0
    lives(p, "replicationcontrollers", controller, other)
    sets = p.things("replicationcontrollers")
    sets.create(controller("web", 1))
    settled(sets, "web", readyReplicas=1)
    has_status(p, sets, "web")
    sets.patch("web", {"spec": {"replicas": 2}}, sub="scale")
    settled(sets, "web", availableReplicas=2, fullyLabeledReplicas=2)


def deletion(p, policy):
    """A controller with two pods, asked to go like this."""
    sets, pods = p.things("replicationcontrollers"), p.things("pods")
    made = sets.create(controller("web", 2))
    running(pods, 2)
    sets.delete("web", propagationPolicy=policy, preconditions={"uid": made["metadata"]["uid"]})
    return sets, pods


@behaviour("Garbage Collector, delete replication controller, propagation policy background")
def background(p):
    sets, pods = deletion(p, "Background")
    true(sets.gone("web"), "it is gone at once")
    running(pods, 0)


@behaviour("Garbage Collector, delete replication controller, propagation policy orphan")
def orphan(p):
    sets, pods = deletion(p, "Orphan")
    eventually("it is gone", lambda: sets.gone("web"))
    equal([x["metadata"].get("ownerReferences") for x in running(pods, 2)], [None, None])


@behaviour("Garbage Collector, delete replication controller, after owned pods")
def foreground(p):
    sets, pods = p.things("replicationcontrollers"), p.things("pods")
    made = sets.create(controller("web", 2))
    held = running(pods, 2)[0]["metadata"]["name"]
    pods.patch(held, {"metadata": {"finalizers": ["example.com/hold"]}})
    sets.delete("web", propagationPolicy="Foreground")
    eventually("the other pod is gone", lambda: pods.names() == [held])
    waits = sets.get("web")
    equal((waits["metadata"]["uid"], waits["metadata"]["finalizers"]), (made["metadata"]["uid"], ["foregroundDeletion"]))
    pods.patch(held, {"metadata": {"finalizers": None}})
    eventually("it follows its last pod", lambda: not pods.names() and sets.gone("web"))


def reference(thing, **more):
    return {"apiVersion": thing["apiVersion"], "kind": thing["kind"], "name": thing["metadata"]["name"], "uid": thing["metadata"]["uid"], **more}


@behaviour("Garbage Collector, dependency cycle")
def cycle(p):
    pods = p.things("pods")
    made = [pods.create(pod(f"pod{i}")) for i in range(3)]
    for i, owner in enumerate((made[2], made[0], made[1])):
        pods.patch(f"pod{i}", {"metadata": {"ownerReferences": [reference(owner, controller=True, blockOwnerDeletion=True)]}})
    pods.delete("pod0", propagationPolicy="Foreground")
    running(pods, 0)


@behaviour("Garbage Collector, multiple owners")
def owners(p):
    sets, pods = p.things("replicationcontrollers"), p.things("pods")
    sets.create(controller("goes", 4))
    stays = sets.create(controller("stays", 0))
    both = [x["metadata"]["name"] for x in running(pods, 4)][:2]
    for name in both:
        pods.patch(name, {"metadata": {"ownerReferences": [reference(stays)]}}, "strategic")
        equal(len(pods.get(name)["metadata"]["ownerReferences"]), 2)
    sets.delete("goes", propagationPolicy="Foreground")
    eventually("it is gone", lambda: sets.gone("goes"), seconds=60)
    equal(pods.names(), sorted(both), "those stay that have another owner")
    equal([[o["name"] for o in x["metadata"]["ownerReferences"]] for x in pods.items()], [["stays"]] * 2)
