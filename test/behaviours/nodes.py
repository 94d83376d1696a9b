"""Nodes, and where pods find a place."""
import time

from behaviour import SHARED, behaviour, condition, eventually, refused, true
from harness import contains, equal
from objects import lives, pod, running, settled, workload


def pending(pods, name, *said):
    """It finds no node, and says why."""
    def so():
        found = next((c for c in pods.get(name)["status"].get("conditions", []) if c["type"] == "PodScheduled"), {})
        return found.get("reason") == "Unschedulable" and found
    message = eventually(f"{name} finds no node", so)["message"]
    for part in said:
        contains(message, part)


def has(p, node, amount):
    """Gives a node so many of something that no other test asks for; its name."""
    name = f"example.com/{p.name}"
    p.things("nodes").patch(node, {"status": {"capacity": {name: str(amount)}, "allocatable": {name: str(amount)}}}, sub="status")
    return name


def runs(pods, name):
    return eventually(f"{name} runs", lambda: pods.get(name)["status"]["phase"] == "Running" and pods.get(name))


@behaviour("Conformance tests minimum number of nodes.")
def two_nodes(p):
    free = [n for n in p.things("nodes").items() if condition(n, "Ready")[0] == "True" and not n["spec"].get("taints") and not n["spec"].get("unschedulable")]
    true(len(free) >= 2, "upstream's tests want two")


@behaviour("Node, resource lifecycle")
def lifecycle(p):
    nodes, name = p.things("nodes"), f"{p.name}-fake"
    taint = {"key": "alone", "effect": "NoSchedule"}
    made = nodes.create({"metadata": {"name": name, "labels": {"place": p.name}}, "spec": {"taints": [taint]},
                         "status": {"capacity": {"cpu": "1"}, "conditions": [{"type": "Ready", "status": "True", "reason": "Faked"}]}})
    equal(condition(made, "Ready"), ("True", "Faked"))
    with nodes.watch(labelSelector=f"place={p.name}", resourceVersion=made["metadata"]["resourceVersion"]) as watch:
        nodes.patch(name, {"metadata": {"labels": {"patched": "yes"}}})
        watch.until(lambda n: n["metadata"]["labels"].get("patched") == "yes")
        nodes.change(name, lambda n: n["metadata"]["labels"].update(updated="yes"))
        watch.until(lambda n: n["metadata"]["labels"].get("updated") == "yes")
        nodes.patch(name, {"status": {"conditions": [{"type": "Ready", "status": "True", "reason": "Patched"}]}}, "strategic", "status")
        watch.until(lambda n: condition(n, "Ready") == ("True", "Patched"))
        nodes.change(name, lambda n: n["status"].update(phase="Running"), "status")
        nodes.delete_all(labelSelector=f"place={p.name}")
        watch.until("DELETED")
    equal(refused(404, nodes.get, name).reason, "NotFound")


@behaviour("Scheduler, resource limits")
def limits(p):
    pods, name = p.things("pods"), has(p, "hollow-node-0", 10)
    pods.create(pod("filler", requests={name: "7"}))
    equal(runs(pods, "filler")["spec"]["nodeName"], "hollow-node-0")
    pods.create(pod("more", requests={name: "4"}))
    pending(pods, "more", f"Insufficient {name}", "nodes are available")
    pods.create(pod("fits", requests={name: "3"}))
    runs(pods, "fits")
    pods.delete("filler", gracePeriodSeconds=0)
    runs(pods, "more")


@behaviour("Scheduler, node selector matching")
def selector(p):
    pods, label = p.things("pods"), f"example.com/{p.name}"
    pods.create(pod("x", nodeSelector={label: "42"}))
    pending(pods, "x")
    p.things("nodes").patch("hollow-node-2", {"metadata": {"labels": {label: "42"}}})
    equal(runs(pods, "x")["spec"]["nodeName"], "hollow-node-2")


@behaviour("Scheduler, node selector not matching")
def no_node(p):
    pods = p.things("pods")
    pods.create(pod("x", nodeSelector={"label": "nonempty"}))
    pending(pods, "x", "node(s) didn't match Pod's node affinity/selector")
    eventually("an event says so", lambda: "FailedScheduling" in [e["reason"] for e in p.things("events").items()])


@behaviour("Scheduling, HostPort and Protocol match, HostIPs different but one is default HostIP (0.0.0.0)")
def host_ports(p):
    pods = p.things("pods")

    def with_port(name, ip, protocol="TCP"):
        made = pod(name, nodeSelector={"kubernetes.io/hostname": "hollow-node-3"})
        made["spec"]["containers"][0]["ports"] = [{"containerPort": 80, "hostPort": 54322, "protocol": protocol, **({"hostIP": ip} if ip else {})}]
        return made
    pods.create(with_port("any", ""))
    runs(pods, "any")
    pods.create(with_port("one", "172.16.0.4"))
    pending(pods, "one", "node(s) didn't have free ports for the requested pod ports")
    pods.create(with_port("udp", "172.16.0.4", "UDP"))
    runs(pods, "udp")


def classes(p, **values):
    for name, value in values.items():
        p.things("priorityclasses").create({"metadata": {"name": f"{p.name}-{name}"}, "value": value})


def preempts(p, critical=None):
    """Of two that fill two nodes, the less important one makes room."""
    pods, nodes = p.things("pods"), ("hollow-node-0", "hollow-node-1")
    name = [has(p, node, 5) for node in nodes][0]
    classes(p, low=1, medium=100, high=1000)
    for at, node in enumerate(nodes):
        pods.create(pod(f"victim-{at}", requests={name: "4"}, priorityClassName=f"{p.name}-{('low', 'medium')[at]}", nodeSelector={"kubernetes.io/hostname": node}))
        runs(pods, f"victim-{at}")
    there = pods if critical is None else p.api.things("pods", "kube-system")
    high = pod(f"{p.name}-high", requests={name: "4"}, priorityClassName=critical or f"{p.name}-high")
    there.create(high)
    equal(runs(there, f"{p.name}-high")["spec"]["nodeName"], nodes[0])
    eventually("the least important is gone", lambda: pods.gone("victim-0") or "deletionTimestamp" in pods.get("victim-0")["metadata"])
    equal("deletionTimestamp" in pods.get("victim-1")["metadata"], False)
    there.delete(f"{p.name}-high", gracePeriodSeconds=0)


@behaviour("Scheduler, Basic Preemption")
def basic_preemption(p):
    preempts(p)


@behaviour("Scheduler, Preemption for critical pod")
def critical_preemption(p):
    preempts(p, "system-cluster-critical")


@behaviour("Verify the DisruptionTarget condition is added to the preempted pod")
def disruption_target(p):
    pods, name = p.things("pods"), has(p, "hollow-node-1", 1)
    classes(p, low=1, high=1000)
    victim = pod("victim", requests={name: "1"}, priorityClassName=f"{p.name}-low")
    victim["metadata"]["finalizers"] = ["example.com/hold"]
    pods.create(victim)
    runs(pods, "victim")
    pods.create(pod("preemptor", requests={name: "1"}, priorityClassName=f"{p.name}-high"))
    found = eventually("it is asked to go", lambda: "deletionTimestamp" in pods.get("victim")["metadata"] and pods.get("victim"))
    equal(condition(found, "DisruptionTarget"), ("True", "PreemptionByScheduler"))
    pods.patch("victim", {"metadata": {"finalizers": None}})
    runs(pods, "preemptor")


@behaviour("Pod preemption verification")
def preemption_by_sets(p):
    """ReplicaSets of rising priority take a node's room from each other, from the least to the greatest."""
    pods, sets, name = p.things("pods"), p.things("replicasets"), has(p, "hollow-node-2", 5)
    classes(p, p1=1, p2=2, p3=3, p4=4)
    for number, replicas in (("p1", 5), ("p2", 4), ("p3", 4)):
        made = workload(f"rs-{number}", replicas)
        made["spec"]["template"]["spec"].update(priorityClassName=f"{p.name}-{number}")
        made["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {name: "1"}, "limits": {name: "1"}}
        sets.create(made)
        settled(sets, f"rs-{number}", readyReplicas=replicas)
    pods.create(pod("p4", requests={name: "1"}, priorityClassName=f"{p.name}-p4"))
    runs(pods, "p4")
    bound = lambda number: sum("nodeName" in x["spec"] and "deletionTimestamp" not in x["metadata"] for x in pods.items(labelSelector=f"app=rs-{number}"))
    eventually("the greatest are there", lambda: (bound("p1"), bound("p2"), bound("p3")) == (0, 0, 4))
    for number in ("p1", "p2", "p3"):
        sets.delete(f"rs-{number}")


@behaviour("CRUD operations for deviceclasses")
def device_classes(p):
    lives(p, "deviceclasses", lambda name: {"spec": {"selectors": [{"cel": {"expression": 'device.driver == "a.example.com"'}}]}},
          lambda x: x["spec"]["selectors"][0]["cel"].update(expression='device.driver == "b.example.com"'))
    refused(422, p.things("deviceclasses").create, {"metadata": {"name": p.name}, "spec": {"selectors": [{"cel": {"expression": "device.("}}]}})


REQUEST = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "none.example.com"}}]}}


@behaviour("CRUD operations for resourceclaims")
def claims(p):
    made = lives(p, "resourceclaims", lambda name: {"spec": REQUEST})
    equal(made["spec"]["devices"]["requests"][0]["exactly"]["count"], 1)
    things = p.things("resourceclaims")
    things.create({"metadata": {"name": "x"}, "spec": REQUEST})
    refused(422, things.patch, "x", {"spec": {"devices": {"requests": [{"name": "other", "exactly": {"deviceClassName": "none.example.com"}}]}}})
    result = {"allocation": {"devices": {"results": [{"request": "gpu", "driver": "a.example.com", "pool": "p", "device": "d"}]}}}
    equal(things.patch("x", {"status": result}, sub="status")["status"]["allocation"]["devices"]["results"][0]["device"], "d")
    things.change("x", lambda c: c.update(status={}), "status")
    equal(things.get("x", "status").get("status", {}), {})


@behaviour("CRUD operations for resourceclaimtemplates")
def claim_templates(p):
    lives(p, "resourceclaimtemplates", lambda name: {"spec": {"spec": REQUEST}})


@behaviour("CRUD operations for resoureslices")
def slices(p):
    def make(name):
        return {"spec": {"driver": f"{p.name}.example.com", "nodeName": "hollow-node-0", "pool": {"name": name, "resourceSliceCount": 1}, "devices": [{"name": "d"}]}}
    lives(p, "resourceslices", make, lambda x: x["spec"]["devices"].append({"name": "e"}) if len(x["spec"]["devices"]) == 1 else None)
    equal(p.things("resourceslices").names(fieldSelector=f"spec.driver={p.name}.example.com"), [])
