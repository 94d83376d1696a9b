"""Deployments."""
from behaviour import behaviour, condition, eventually, refused, true
from harness import equal
from objects import has_status, image, lives, owned, running, settled, workload

REVISION = "deployment.kubernetes.io/revision"


def never_runs(name):
    """A change to pods that no node takes."""
    return {"spec": {"template": {"spec": {"nodeSelector": {"is": "nowhere"}, "containers": [{"name": "main", "image": name}]}}}}


@behaviour("Deployment, completes the scaling of a Deployment subresource")
def scale(p):
    d = p.things("deployments")
    d.create(workload("web", 1))
    settled(d, "web", availableReplicas=1)
    now = d.get("web", "scale")
    equal((now["kind"], now["spec"]["replicas"], now["status"]["selector"]), ("Scale", 1, "app=web"))
    now["spec"]["replicas"] = 2
    equal(p.api.call("PUT", d.at("web", "scale"), now)["spec"]["replicas"], 2)
    settled(d, "web", availableReplicas=2)
    d.patch("web", {"spec": {"replicas": 4}}, sub="scale")
    settled(d, "web", availableReplicas=4, replicas=4)
    equal(d.get("web")["spec"]["replicas"], 4)


@behaviour("Deployment Recreate")
def recreate(p):
    d, pods = p.things("deployments"), p.things("pods")
    d.create(workload("web", 2, strategy={"type": "Recreate"}))
    settled(d, "web", availableReplicas=2)
    old = {x["metadata"]["name"] for x in running(pods, 2)}
    with pods.watch(resourceVersion=pods.list()["metadata"]["resourceVersion"]) as watch:
        d.patch("web", image("b"), "strategic")
        gone = set()
        while True:
            event = watch.next()
            name = event["object"]["metadata"]["name"]
            if event["type"] == "DELETED":
                gone.add(name)
            elif name not in old:
                break
        equal(gone, old, "no new pod while an old one is there")
    settled(d, "web", availableReplicas=2, updatedReplicas=2)


@behaviour("Deployment RollingUpdate")
def rolling_update(p):
    sets, d, pods = p.things("replicasets"), p.things("deployments"), p.things("pods")
    labels = {"app": "web"}
    older = workload("older", 1, labels)
    older["metadata"]["annotations"] = {REVISION: "7000000000000000007"}
    older["spec"]["template"]["spec"]["containers"][0]["image"] = "old"
    old = sets.create(older)
    running(pods, 1)
    made = d.create(workload("web", 1, labels))
    settled(d, "web", availableReplicas=1, replicas=1)
    equal(d.get("web")["metadata"]["annotations"][REVISION], "7000000000000000008", "it counts on from what it adopted")
    eventually("the old pod is gone", lambda: [x["spec"]["containers"][0]["image"] for x in pods.items()] == ["example.test/a"])
    both = {s["metadata"]["name"]: s["spec"]["replicas"] for s in owned(sets, made)}
    equal((len(both), both["older"], sorted(both.values())), (2, 0, [0, 1]))
    equal(sets.get("older")["metadata"]["uid"], old["metadata"]["uid"])


@behaviour("Deployment RevisionHistoryLimit")
def history(p):
    sets, d = p.things("replicasets"), p.things("deployments")
    d.create(workload("web", 1, revisionHistoryLimit=0))
    settled(d, "web", availableReplicas=1)
    first = sets.names()
    d.patch("web", image("b"), "strategic")
    settled(d, "web", availableReplicas=1, updatedReplicas=1, replicas=1)
    eventually("the old set is gone", lambda: len(sets.names()) == 1 and sets.names() != first)


@behaviour("Deployment Proportional Scaling")
def proportional(p):
    sets, d = p.things("replicasets"), p.things("deployments")
    d.create(workload("web", 10, strategy={"rollingUpdate": {"maxSurge": 3, "maxUnavailable": 2}}))
    settled(d, "web", availableReplicas=10)
    d.patch("web", never_runs("b"), "strategic")
    by_image = lambda: {s["spec"]["template"]["spec"]["containers"][0]["image"]: s["spec"]["replicas"] for s in sets.items()}
    eventually("the rollout stands", lambda: by_image() == {"example.test/a": 8, "b": 5})
    settled(d, "web", availableReplicas=8)
    d.patch("web", {"spec": {"replicas": 30}}, sub="scale")
    eventually("each gets its part", lambda: by_image() == {"example.test/a": 20, "b": 13})


@behaviour("Deployment Rollover")
def rollover(p):
    sets, d, pods = p.things("replicasets"), p.things("deployments"), p.things("pods")
    d.create(workload("web", 1, minReadySeconds=1, strategy={"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}))
    settled(d, "web", availableReplicas=1)
    d.patch("web", never_runs("b"), "strategic")
    eventually("the second rollout has begun", lambda: len(pods.items()) == 2)
    d.patch("web", {"spec": {"template": {"spec": {"nodeSelector": None, "containers": [{"name": "main", "image": "c"}]}}}}, "strategic")
    settled(d, "web", availableReplicas=1, updatedReplicas=1, replicas=1)
    equal({s["spec"]["template"]["spec"]["containers"][0]["image"]: s["spec"]["replicas"] for s in sets.items()}, {"example.test/a": 0, "b": 0, "c": 1})
    equal(condition(d.get("web"), "Progressing"), ("True", "NewReplicaSetAvailable"))


@behaviour("Deployment, completes the lifecycle of a Deployment")
def lifecycle(p):
    def other(thing):
        thing["spec"]["replicas"] = 0
    lives(p, "deployments", lambda name: workload(name, 1), other)
    d = p.things("deployments")
    made = d.create(workload("web", 1))
    with d.watch(resourceVersion=made["metadata"]["resourceVersion"]) as watch:
        watch.until(lambda x: x["status"].get("readyReplicas") == 1)
        d.patch("web", {"spec": {"replicas": 2, "template": {"spec": {"terminationGracePeriodSeconds": 1}}}}, "strategic")
        after = watch.until(lambda x: x["status"].get("readyReplicas") == 2 and x["status"].get("updatedReplicas") == 2)
    true(after["metadata"]["generation"] > made["metadata"]["generation"], "a change of the spec counts")
    equal(refused(422, d.patch, "web", {"spec": {"selector": {"matchLabels": {"other": "x"}}}}).reason, "Invalid")


@behaviour("Deployment, status sub-resource")
def status(p):
    d = p.things("deployments")
    d.create(workload("web", 1))
    settled(d, "web", availableReplicas=1)
    has_status(p, d, "web")
    equal(condition(d.get("web"), "StatusUpdate")[0], "True")


@behaviour("Garbage Collector, delete deployment,  propagation policy background")
def deleted_in_the_background(p):
    sets, d = p.things("replicasets"), p.things("deployments")
    d.create(workload("web", 2))
    eventually("it has a set", sets.names)
    d.delete("web", propagationPolicy="Background")
    eventually("its sets and pods follow", lambda: not sets.names() and not p.things("pods").names())


@behaviour("Garbage Collector, delete deployment, propagation policy orphan")
def orphans_stay(p):
    sets, d = p.things("replicasets"), p.things("deployments")
    d.create(workload("web", 2))
    settled(d, "web", availableReplicas=2)
    d.delete("web", propagationPolicy="Orphan")
    eventually("it is gone", lambda: d.gone("web"))
    left = sets.items()
    equal([(s["spec"]["replicas"], s["metadata"].get("ownerReferences")) for s in left], [(2, None)])
    d.create(workload("web", 2))
    eventually("a new one adopts them", lambda: len(owned(sets, d.get("web"))) == 1)
    equal(sets.names(), [left[0]["metadata"]["name"]])
