"""Pods, and what their nodes say of them."""
import time

from behaviour import behaviour, condition, eventually, refused, true
from harness import contains, equal
from objects import has_status, pod, running


def started(p, thing):
    pods = p.things("pods")
    pods.create(thing)
    return eventually("it runs", lambda: pods.get(thing["metadata"]["name"])["status"]["phase"] == "Running" and pods.get(thing["metadata"]["name"]))


@behaviour("Pods, assigned hostip")
def host_ip(p):
    found = started(p, pod("x"))
    node = p.things("nodes").get(found["spec"]["nodeName"])
    true(found["status"]["hostIP"] and found["status"]["hostIPs"] == [{"ip": found["status"]["hostIP"]}], found["status"])
    true(found["status"]["podIP"] != found["status"]["hostIP"] and condition(node, "Ready")[0] == "True", "its own address is another one")


@behaviour("Pods, lifecycle")
def submitted(p):
    pods = p.things("pods")
    thing = pod("x", {"time": "now"})
    thing["spec"]["terminationGracePeriodSeconds"] = 30
    with pods.watch(labelSelector="time=now") as watch:
        pods.create(thing)
        equal(watch.next()["type"], "ADDED")
        watch.until(lambda x: x["status"]["phase"] == "Running")
        answer = pods.delete("x", gracePeriodSeconds=30)
        equal(answer["metadata"]["deletionGracePeriodSeconds"], 30)
        ends = watch.until(lambda x: "deletionTimestamp" in x["metadata"])
        equal(ends["metadata"]["deletionGracePeriodSeconds"], 30)
        watch.until("DELETED")
    equal(pods.names(labelSelector="time=now"), [])


@behaviour("Pods, update")
def updated(p):
    started(p, pod("x", {"time": "before"}))
    pods = p.things("pods")
    pods.change("x", lambda x: x["metadata"]["labels"].update(time="after"))
    equal((pods.names(labelSelector="time=after"), pods.names(labelSelector="time=before")), (["x"], []))
    pods.patch("x", {"spec": {"containers": [{"name": "main", "image": "b"}]}}, "strategic")
    eventually("its container is made anew", lambda: [(s["image"], s["restartCount"]) for s in pods.get("x")["status"]["containerStatuses"]] == [("b", 1)])
    contains(refused(422, pods.patch, "x", {"spec": {"hostname": "other"}}).message, "pod updates may not change fields other than")


@behaviour("Pods, ActiveDeadlineSeconds")
def deadline(p):
    pods = p.things("pods")
    started(p, pod("x", activeDeadlineSeconds=3600))
    pods.patch("x", {"spec": {"activeDeadlineSeconds": 1}})
    found = eventually("it is ended", lambda: pods.get("x")["status"]["phase"] == "Failed" and pods.get("x"))
    equal(found["status"]["reason"], "DeadlineExceeded")
    refused(422, pods.patch, "x", {"spec": {"activeDeadlineSeconds": 100}})


@behaviour("Pods, delete a collection")
def collection(p):
    pods = p.things("pods")
    for i in range(3):
        pods.create(pod(f"x{i}", {"type": "Testing"}))
    running(pods, 3)
    pods.delete_all(labelSelector="type=Testing")
    running(pods, 0)


@behaviour("Pods, patching status")
def patched_status(p):
    started(p, pod("x"))
    patched = has_status(p, p.things("pods"), "x")
    equal(patched["status"]["phase"], "Running")


@behaviour("Pods, completes the lifecycle of a Pod and the PodStatus")
def whole_life(p):
    pods = p.things("pods")
    with pods.watch(labelSelector="test=static") as watch:
        pods.create(pod("x", {"test": "static"}))
        watch.until(lambda x: x["status"]["phase"] == "Running")
        pods.patch("x", {"metadata": {"labels": {"test": "static", "patched": "yes"}}, "spec": {"containers": [{"name": "main", "image": "b"}]}}, "strategic")
        watch.until(lambda x: x["metadata"]["labels"].get("patched") == "yes" and x["status"]["containerStatuses"][0]["image"] == "b")
        equal(p.api.things("pods").names(labelSelector="patched=yes"), ["x"])
        ready = lambda value: [{"type": "Ready", "status": value, "lastTransitionTime": "2020-01-01T00:00:00Z"}]
        pods.patch("x", {"status": {"conditions": ready("False")}}, "strategic", "status")
        watch.until(lambda x: condition(x, "Ready")[0] == "False")
        pods.delete_all(labelSelector="test=static")
        watch.until("DELETED")


@behaviour("Pods, QOS")
def quality(p):
    pods, alike = p.things("pods"), {"cpu": "100m", "memory": "100Mi"}
    equal(pods.create(pod("g", requests=alike))["status"]["qosClass"], "Guaranteed")
    equal(pods.create(pod("e"))["status"]["qosClass"], "BestEffort")
    less = pod("b", requests=alike)
    less["spec"]["containers"][0]["resources"]["requests"] = {"cpu": "50m"}
    equal(pods.create(less)["status"]["qosClass"], "Burstable")


def observed(pods, name, generation):
    def so():
        found = pods.get(name)
        return (found["metadata"]["generation"], found["status"].get("observedGeneration")) == (generation, generation) and found
    return eventually(f"generation {generation} is observed", so)


@behaviour("Pods Generation, updates")
def generations(p):
    pods = p.things("pods")
    started(p, pod("x", requests={"cpu": "20m", "memory": "10Mi"}, activeDeadlineSeconds=5000))
    observed(pods, "x", 1)
    pods.patch("x", {"metadata": {"labels": {"a": "b"}}})
    equal(pods.get("x")["metadata"]["generation"], 1, "labels are not what it shall do")
    steps = [({"spec": {"containers": [{"name": "main", "image": "b"}]}}, None), ({"spec": {"activeDeadlineSeconds": 4000}}, None),
             ([{"op": "add", "path": "/spec/tolerations/-", "value": {"key": "a", "operator": "Exists"}}], None),
             ({"spec": {"ephemeralContainers": [{"name": "debug", "image": "d"}]}}, "ephemeralcontainers"),
             ({"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "30m"}, "limits": {"cpu": "30m"}}}]}}, "resize")]
    for i, (patch, sub) in enumerate(steps):
        pods.patch("x", patch, "json" if isinstance(patch, list) else "strategic", sub)
        found = observed(pods, "x", i + 2)
        equal({c.get("observedGeneration") for c in found["status"]["conditions"] if c["type"] == "Ready"}, {i + 2})


@behaviour("Pods Generation, graceful delete")
def generation_of_end(p):
    pods = p.things("pods")
    thing = pod("x")
    thing["metadata"].update(generation=100, finalizers=["example.com/hold"])
    equal(pods.create(thing)["metadata"]["generation"], 1, "what a client says of it does not count")
    observed(pods, "x", 1)
    pods.delete("x", gracePeriodSeconds=30)
    equal(pods.get("x")["metadata"]["generation"], 2, "its end is a change")
    pods.patch("x", {"metadata": {"finalizers": None}})
    eventually("it is gone", lambda: pods.gone("x"))


@behaviour("Pods Generation, 500 updates")
def many_generations(p):
    pods = p.things("pods")
    started(p, pod("x"))
    for i in range(500):
        pods.patch("x", {"spec": {"containers": [{"name": "main", "image": f"i{i}"}]}}, "strategic")
    found = observed(pods, "x", 501)
    eventually("its container is the last one", lambda: pods.get("x")["status"]["containerStatuses"][0]["image"] == "i499")
    equal(found["spec"]["containers"][0]["image"], "i499")


@behaviour("Ephemeral Container, update ephemeral containers")
def ephemeral(p):
    pods = p.things("pods")
    started(p, pod("x"))
    one = {"name": "debugger", "image": "d", "command": ["/bin/sh"], "stdin": True, "tty": True}
    pods.patch("x", {"spec": {"ephemeralContainers": [one]}}, "strategic", "ephemeralcontainers")
    both = pods.change("x", lambda x: x["spec"]["ephemeralContainers"].append({**one, "name": "debugger2"}), "ephemeralcontainers")
    equal([c["name"] for c in both["spec"]["ephemeralContainers"]], ["debugger", "debugger2"])
    eventually("both run", lambda: [(s["name"], "running" in s["state"]) for s in pods.get("x")["status"].get("ephemeralContainerStatuses", [])] ==
               [("debugger", True), ("debugger2", True)])
    refused(422, pods.patch, "x", {"spec": {"ephemeralContainers": [{**one, "image": "other"}]}}, "strategic", "ephemeralcontainers")


def with_init(policy, fails=False):
    made = pod("x", annotations={"hollow/init-exit-code": "1"} if fails else {"hollow/run-for": "1ms"}, restartPolicy=policy)
    made["spec"]["initContainers"] = [{"name": name, "image": "i"} for name in ("init1", "init2")]
    return made


def init_states(thing):
    return [next(iter(s["state"])) for s in thing["status"]["initContainerStatuses"]]


@behaviour("init-container-starts-app-restartalways-pod")
def init_always(p):
    found = started(p, with_init("Always"))
    equal((init_states(found), condition(found, "Initialized")[0]), (["terminated", "terminated"], "True"))
    equal([(s["ready"], s["state"]["terminated"]["exitCode"]) for s in found["status"]["initContainerStatuses"]], [(True, 0), (True, 0)])
    true("running" in found["status"]["containerStatuses"][0]["state"], "then it runs")


@behaviour("init-container-starts-app-restartnever-pod")
def init_never(p):
    pods = p.things("pods")
    pods.create(with_init("Never"))
    found = eventually("it ends", lambda: pods.get("x")["status"]["phase"] == "Succeeded" and pods.get("x"))
    equal((init_states(found), condition(found, "Initialized")[0]), (["terminated", "terminated"], "True"))


@behaviour("init-container-fails-stops-app-restartnever-pod")
def init_fails_never(p):
    pods = p.things("pods")
    pods.create(with_init("Never", fails=True))
    found = eventually("it fails", lambda: pods.get("x")["status"]["phase"] == "Failed" and pods.get("x"))
    equal((init_states(found), condition(found, "Initialized")), (["terminated", "waiting"], ("False", "ContainersNotInitialized")))
    equal(found["status"]["initContainerStatuses"][0]["state"]["terminated"]["exitCode"], 1)
    equal(found["status"]["containerStatuses"][0]["state"]["waiting"]["reason"], "PodInitializing")


@behaviour("init-container-fails-stops-app-restartalways-pod")
def init_fails_always(p):
    pods = p.things("pods")
    pods.create(with_init("Always", fails=True))
    found = eventually("it is tried again", lambda: pods.get("x")["status"]["initContainerStatuses"][0]["restartCount"] >= 3 and pods.get("x"))
    equal((found["status"]["phase"], init_states(found), condition(found, "Initialized")), ("Pending", ["waiting", "waiting"], ("False", "ContainersNotInitialized")))
    equal(found["status"]["containerStatuses"][0]["state"]["waiting"]["reason"], "PodInitializing")
    contains(p.kubectl("get", "pod", "x"), "Init:")


@behaviour("Pod with the deleted RuntimeClass is rejected.")
def deleted_class(p):
    classes = p.things("runtimeclasses")
    classes.create({"metadata": {"name": p.name}, "handler": "h"})
    p.things("pods").create(pod("before", runtimeClassName=p.name))
    classes.delete(p.name)
    eventually("it is refused", lambda: refused(403, p.things("pods").create, pod("x", runtimeClassName=p.name), dryRun="All"))


@behaviour("Pod with the non-existing RuntimeClass is rejected.")
def no_class(p):
    no = refused(403, p.things("pods").create, pod("x", runtimeClassName=f"{p.name}-none"))
    contains(no.message, f'pod rejected: RuntimeClass "{p.name}-none" not found')


@behaviour("RuntimeClass Overhead field must be respected.")
def overhead(p):
    p.things("runtimeclasses").create({"metadata": {"name": p.name}, "handler": "h", "overhead": {"podFixed": {"cpu": "10m", "memory": "1Mi"}},
                                       "scheduling": {"nodeSelector": {"kubernetes.io/os": "linux"}}})
    found = started(p, pod("x", runtimeClassName=p.name))
    equal((found["spec"]["overhead"], found["spec"]["nodeSelector"]), ({"cpu": "10m", "memory": "1Mi"}, {"kubernetes.io/os": "linux"}))
    contains(refused(403, p.things("pods").create, pod("y", runtimeClassName=p.name, overhead={"cpu": "20m"})).message, "Pod's Overhead doesn't match RuntimeClass's defined Overhead")


@behaviour("Can schedule a pod requesting existing RuntimeClass.")
def with_class(p):
    p.things("runtimeclasses").create({"metadata": {"name": p.name}, "handler": "h"})
    equal(started(p, pod("x", runtimeClassName=p.name))["spec"].get("overhead"), None)


@behaviour("Sysctls, reject invalid sysctls")
def sysctls(p):
    names = ("foo-", "kernel.shmmax", "safe-and-unsafe", "bar..")
    no = refused(422, p.things("pods").create, pod("x", securityContext={"sysctls": [{"name": n, "value": "1"} for n in names]}))
    for wanted in ('spec.securityContext.sysctls[0].name: Invalid value: "foo-"', 'spec.securityContext.sysctls[3].name: Invalid value: "bar.."'):
        contains(no.message, wanted)
    equal("kernel.shmmax" in no.message, False)


@behaviour("Taint, Pod Eviction on taint removal", slow=True, alone="node-6")
def taint_removed(p):
    evicted(p, "hollow-node-6", {"x": 12}, remove=True)


@behaviour("Pod Eviction, Toleration limits", slow=True, alone="node-7")
def taint_stays(p):
    evicted(p, "hollow-node-7", {"soon": 1, "later": 15}, remove=False)


def evicted(p, node, tolerates, remove):
    """Pods of a node that is tainted go when they tolerate it no longer, or stay when it is untainted before."""
    pods, nodes = p.things("pods"), p.things("nodes")
    taint = {"key": "evict-taint-key", "value": "evictTaintVal", "effect": "NoExecute"}
    for name, seconds in tolerates.items():
        pods.create(pod(name, nodeName=node, tolerations=[{"key": "alone", "operator": "Exists"}, {**taint, "operator": "Equal", "tolerationSeconds": seconds}]))
    running(pods, len(tolerates))
    nodes.change(node, lambda n: n["spec"]["taints"].append(taint))
    try:
        if remove:
            nodes.change(node, lambda n: n["spec"].update(taints=[t for t in n["spec"]["taints"] if t["key"] != taint["key"]]))
            before = pods.get("x")["metadata"]["uid"]
            time.sleep(tolerates["x"] + 2)
            found = pods.get("x")
            equal((found["metadata"]["uid"], "deletionTimestamp" in found["metadata"]), (before, False))
            return
        eventually("the first goes", lambda: pods.gone("soon"))
        equal(pods.names(), ["later"])
        gone = eventually("then the other", lambda: pods.gone("later"))
        true(gone, "each after its time")
        eventually("the Event", lambda: "TaintManagerEviction" in [e["reason"] for e in p.things("events").items()])
    finally:
        nodes.change(node, lambda n: n["spec"].update(taints=[t for t in n["spec"]["taints"] if t["key"] != taint["key"]]))
