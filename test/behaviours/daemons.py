"""DaemonSets."""
from behaviour import SHARED, behaviour, eventually, true
from harness import equal
from objects import has_status, image, lives, owned, settled, workload


def everywhere(p, name, **numbers):
    """It runs on each node that takes pods."""
    thing = settled(p.things("daemonsets"), name, numberAvailable=SHARED, numberReady=SHARED, desiredNumberScheduled=SHARED, **numbers)

    def so():
        pods = owned(p.things("pods"), thing)
        return sorted(x["spec"].get("nodeName", "") for x in pods if x["status"]["phase"] == "Running") == [f"hollow-node-{i}" for i in range(SHARED)] and pods
    return eventually("each node has one", so)


@behaviour("DaemonSet, list and delete a collection of DaemonSets")
def collection(p):
    p.things("daemonsets").create(workload("agent"))
    everywhere(p, "agent")
    lives(p, "daemonsets", workload, lambda x: x["spec"].update(minReadySeconds=1))


@behaviour("DaemonSet-FailedPodCreation")
def failed(p):
    sets, pods = p.things("daemonsets"), p.things("pods")
    sets.create(workload("agent"))
    victim = everywhere(p, "agent")[0]
    name = victim["metadata"]["name"]
    with pods.watch(resourceVersion=pods.list()["metadata"]["resourceVersion"]) as watch:
        pods.patch(name, {"status": {"phase": "Failed"}}, sub="status")
        watch.until("DELETED", name)
    everywhere(p, "agent")


@behaviour("DaemonSet-Rollback")
def rollback(p):
    sets = p.things("daemonsets")
    sets.create(workload("agent"))
    before = {x["metadata"]["uid"] for x in everywhere(p, "agent")}
    sets.patch("agent", image("b", resources={"requests": {"example.com/none": "1"}, "limits": {"example.com/none": "1"}}), "strategic")
    pods = p.things("pods")
    eventually("one waits for what no node has", lambda: any(x["status"]["phase"] == "Pending" and x["spec"]["containers"][0]["image"] == "b" for x in pods.items()))
    sets.patch("agent", image("example.test/a", resources=None), "strategic")
    settled(sets, "agent", updatedNumberScheduled=SHARED)
    after = {x["metadata"]["uid"] for x in everywhere(p, "agent")}
    equal(len(before & after), SHARED - 1, "those that were not changed run on")


@behaviour("DaemonSet-NodeSelection")
def selection(p):
    sets, nodes, pods = p.things("daemonsets"), p.things("nodes"), p.things("pods")
    label = f"color-{p.name}"
    agent = workload("agent")
    agent["spec"]["template"]["spec"]["nodeSelector"] = {label: "blue"}
    sets.create(agent)
    settled(sets, "agent", desiredNumberScheduled=0)
    equal(pods.names(), [])
    nodes.patch("hollow-node-1", {"metadata": {"labels": {label: "blue"}}})
    settled(sets, "agent", desiredNumberScheduled=1, numberAvailable=1)
    equal([x["spec"]["nodeName"] for x in pods.items()], ["hollow-node-1"])
    nodes.patch("hollow-node-1", {"metadata": {"labels": {label: "green"}}})
    eventually("its pod leaves the node", lambda: not pods.names())
    sets.patch("agent", {"spec": {"template": {"spec": {"nodeSelector": {label: "green"}}}, "updateStrategy": {"type": "RollingUpdate"}}})
    settled(sets, "agent", desiredNumberScheduled=1, numberAvailable=1)
    nodes.patch("hollow-node-1", {"metadata": {"labels": {label: None}}})


@behaviour("DaemonSet-Creation")
def creation(p):
    sets, pods = p.things("daemonsets"), p.things("pods")
    sets.create(workload("agent"))
    first = everywhere(p, "agent")[0]
    pods.delete(first["metadata"]["name"], gracePeriodSeconds=0)
    eventually("its node gets another one", lambda: any(x["spec"].get("nodeName") == first["spec"]["nodeName"] and x["metadata"]["uid"] != first["metadata"]["uid"]
                                                       for x in pods.items()))
    everywhere(p, "agent")
    sets.delete("agent")
    eventually("all go with it", lambda: not pods.names())


@behaviour("DaemonSet-RollingUpdate")
def rolls(p):
    sets, kept = p.things("daemonsets"), p.things("controllerrevisions")
    made = sets.create(workload("agent"))
    hashes = lambda: {x["metadata"]["labels"]["controller-revision-hash"] for x in everywhere(p, "agent", updatedNumberScheduled=SHARED)}
    first = hashes()
    equal(first, {r["metadata"]["labels"]["controller-revision-hash"] for r in owned(kept, made)})
    sets.patch("agent", image("b"), "strategic")
    second = hashes()
    equal({x["spec"]["containers"][0]["image"] for x in p.things("pods").items()}, {"b"})
    true(len(second) == 1 and second != first, "they say of which revision they are")
    equal(sorted(r["revision"] for r in owned(kept, made)), [1, 2])


@behaviour("DaemonSet, status sub-resource")
def status(p):
    sets = p.things("daemonsets")
    sets.create(workload("agent"))
    everywhere(p, "agent")
    has_status(p, sets, "agent")
