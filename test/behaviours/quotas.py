"""ResourceQuotas and LimitRanges."""
from behaviour import behaviour, eventually, refused, true
from harness import equal
from objects import lives, pod, workload


def hard(p, limits, name="q", scopes=None):
    """Makes a quota, and waits until it counts."""
    p.things("resourcequotas").create({"metadata": {"name": name}, "spec": {"hard": limits, **({"scopes": scopes} if scopes else {})}})
    used(p, {k: "0" for k in limits}, name)


def used(p, amounts, name="q"):
    def so():
        status = p.things("resourcequotas").get(name).get("status", {})
        now = status.get("used", {})
        return all(now.get(k) == v for k, v in amounts.items()) or None if now else None
    eventually(f"{name} says {amounts}", so)


def counted(p, resource, key, make, limit=2):
    """Such objects are counted while they are there, and refused beyond the limit."""
    things = p.things(resource)
    before = len(things.items())
    hard_limit = {key: str(before + limit)}
    p.things("resourcequotas").create({"metadata": {"name": "q"}, "spec": {"hard": hard_limit}})
    used(p, {key: str(before)})
    for i in range(limit):
        things.create(make(f"x{i}"))
    used(p, {key: str(before + limit)})
    no = refused(403, things.create, make("more"))
    wanted = f"exceeded quota: q, requested: {key}=1, used: {key}={before + limit}, limited: {key}={before + limit}"
    true(wanted in no.message, no.message)
    for i in range(limit):
        things.delete(f"x{i}", gracePeriodSeconds=0, propagationPolicy="Background")
    used(p, {key: str(before)})


@behaviour("ResourceQuota, object count quota, configmap")
def config_maps(p):
    eventually("the namespace has its own", lambda: p.things("configmaps").names() == ["kube-root-ca.crt"])
    counted(p, "configmaps", "configmaps", lambda name: {"metadata": {"name": name}, "data": {"a": "b"}})


@behaviour("ResourceQuota, object count quota, secret")
def secrets(p):
    counted(p, "secrets", "secrets", lambda name: {"metadata": {"name": name}, "stringData": {"a": "b"}})


@behaviour("ResourceQuota, object count quota, replicaSet")
def replica_sets(p):
    counted(p, "replicasets", "count/replicasets.apps", lambda name: workload(name, 0))


@behaviour("ResourceQuota, object count quota, replicationController")
def replication_controllers(p):
    counted(p, "replicationcontrollers", "replicationcontrollers", lambda name: {"metadata": {"name": name}, "spec": {"replicas": 0, "selector": {"a": "b"},
                                                                                                       "template": pod("x", {"a": "b"})}})


@behaviour("ResourceQuota, object count quota, resourcequotas")
def calculated(p):
    hard(p, {"pods": "5", "services": "1", "cpu": "1", "count/deployments.apps": "2"})
    status = p.things("resourcequotas").get("q")["status"]
    equal(status["hard"], {"pods": "5", "services": "1", "cpu": "1", "count/deployments.apps": "2"})
    counted_itself = {"metadata": {"name": "quotas"}, "spec": {"hard": {"resourcequotas": "3"}}}
    p.things("resourcequotas").create(counted_itself)
    used(p, {"resourcequotas": "2"}, "quotas")


@behaviour("ResourceQuota, object count quota, pod")
def pods(p):
    things = p.things("pods")
    limits = {"pods": "3", "requests.cpu": "1", "requests.memory": "500Mi", "requests.ephemeral-storage": "10Gi"}
    hard(p, limits)
    asks = {"cpu": "500m", "memory": "252Mi", "ephemeral-storage": "5Gi"}
    things.create(pod("fits", requests=asks))
    used(p, {"pods": "1", "requests.cpu": "500m", "requests.memory": "252Mi", "requests.ephemeral-storage": "5Gi"})
    no = refused(403, things.create, pod("large", requests={**asks, "cpu": "600m", "memory": "1Mi"}))
    true("exceeded quota: q, requested: requests.cpu=600m, used: requests.cpu=500m, limited: requests.cpu=1" in no.message, no.message)
    no = refused(403, things.create, pod("silent"))
    true("failed quota: q: must specify requests.cpu for: main" in no.message, no.message)
    refused(422, things.patch, "fits", {"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": "100m"}}}]}}, "strategic")
    things.delete("fits", gracePeriodSeconds=0)
    used(p, {k: "0" for k in limits})


@behaviour("ResourceQuota, object count quota, service")
def services(p):
    things = p.things("services")
    hard(p, {"services": "3", "services.nodeports": "1", "services.loadbalancers": "1"})
    port = {"port": 80, "protocol": "TCP"}
    things.create({"metadata": {"name": "inside"}, "spec": {"ports": [port]}})
    things.create({"metadata": {"name": "node"}, "spec": {"type": "NodePort", "ports": [port]}})
    used(p, {"services": "2", "services.nodeports": "1", "services.loadbalancers": "0"})
    refused(403, things.create, {"metadata": {"name": "balanced"}, "spec": {"type": "LoadBalancer", "ports": [port]}})
    refused(403, things.create, {"metadata": {"name": "second"}, "spec": {"type": "NodePort", "ports": [port]}})
    for name in ("inside", "node"):
        things.delete(name)
    used(p, {"services": "0", "services.nodeports": "0"})


@behaviour("ResourceQuota, update and delete")
def update(p):
    quotas = p.things("resourcequotas")
    hard(p, {"cpu": "1", "memory": "500Mi"})
    quotas.change("q", lambda q: q["spec"]["hard"].update(cpu="2", memory="1Gi"))
    equal(quotas.get("q")["spec"]["hard"], {"cpu": "2", "memory": "1Gi"})
    eventually("its status follows", lambda: quotas.get("q")["status"]["hard"] == {"cpu": "2", "memory": "1Gi"})
    quotas.delete("q")
    equal(refused(404, quotas.get, "q").reason, "NotFound")


@behaviour("ResourceQuota, manage lifecycle of a ResourceQuota")
def lifecycle(p):
    lives(p, "resourcequotas", lambda name: {"spec": {"hard": {"cpu": "1"}}}, lambda q: q["spec"]["hard"].update(cpu="2"))


@behaviour("ResourceQuota, apply changes to a ResourceQuota status")
def status(p):
    quotas = p.things("resourcequotas")
    hard(p, {"cpu": "500m", "memory": "500Mi"})
    with quotas.watch(resourceVersion=quotas.list()["metadata"]["resourceVersion"]) as watch:
        quotas.change("q", lambda q: q["status"].update(hard={"cpu": "1", "memory": "1Gi"}), "status")
        watch.until(lambda q: q["status"]["hard"] == {"cpu": "1", "memory": "1Gi"})
        watch.until(lambda q: q["status"]["hard"] == {"cpu": "500m", "memory": "500Mi"})  # what the spec says counts
        quotas.patch("q", {"metadata": {"labels": {"a": "b"}}, "status": {"hard": {"cpu": "2"}}}, sub="status")
        watch.until(lambda q: q["status"]["hard"]["cpu"] == "2")
        watch.until(lambda q: q["status"]["hard"]["cpu"] == "500m")
    equal(quotas.get("q", "status")["spec"]["hard"]["cpu"], "500m")


def scoped(p, of_one, of_other, scopes):
    """Each of two quotas counts pods of its scope alone."""
    for name, scope in zip(("one", "other"), scopes):
        hard(p, {"pods": "5"}, name, [scope])
    for mine, others, thing in (("one", "other", of_one), ("other", "one", of_other)):
        p.things("pods").create(thing)
        used(p, {"pods": "1"}, mine)
        used(p, {"pods": "0"}, others)
        p.things("pods").delete(thing["metadata"]["name"], gracePeriodSeconds=0)
        used(p, {"pods": "0"}, mine)


@behaviour("ResourceQuota, quota scope, BestEffort and NotBestEffort scope")
def best_effort(p):
    scoped(p, pod("any"), pod("asks", requests={"cpu": "100m", "memory": "1Mi"}), ("BestEffort", "NotBestEffort"))


@behaviour("ResourceQuota, quota scope, Terminating and NotTerminating scope")
def terminating(p):
    scoped(p, pod("ends", activeDeadlineSeconds=3600), pod("stays"), ("Terminating", "NotTerminating"))


def limits(name="limits", **kw):
    return {"metadata": {"name": name}, "spec": {"limits": [{"type": "Container", "defaultRequest": {"cpu": "100m", "memory": "200Mi"},
                                                             "default": {"cpu": "500m", "memory": "500Mi"}, "min": {"cpu": "50m"}, "max": {"cpu": "1"}, **kw}]}}


@behaviour("LimitRange, resources")
def limit_range(p):
    things, pods_ = p.things("limitranges"), p.things("pods")
    with things.watch(resourceVersion=things.list()["metadata"]["resourceVersion"]) as watch:
        things.create(limits())
        equal(watch.next()["object"]["spec"]["limits"][0]["default"], {"cpu": "500m", "memory": "500Mi"})
    resources = lambda x: x["spec"]["containers"][0]["resources"]
    filled = eventually("pods get what it says", lambda: resources(pods_.create(pod("silent"))) or None)
    equal(filled, {"requests": {"cpu": "100m", "memory": "200Mi"}, "limits": {"cpu": "500m", "memory": "500Mi"}})
    partial = pod("partial")
    partial["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "300m"}}
    equal(resources(pods_.create(partial)), {"requests": {"cpu": "300m", "memory": "200Mi"}, "limits": {"cpu": "500m", "memory": "500Mi"}})
    for name, cpu, said in (("small", "10m", "minimum cpu usage per Container is 50m, but request is 10m"),
                            ("large", "2", "maximum cpu usage per Container is 1, but limit is 2")):
        true(said in refused(403, pods_.create, pod(name, requests={"cpu": cpu})).message, said)
    things.change("limits", lambda x: x["spec"]["limits"][0].update(min={"cpu": "5m"}))
    eventually("the change counts", lambda: pods_.create(pod("small", requests={"cpu": "10m"})))
    things.delete("limits")
    eventually("its end does, too", lambda: resources(pods_.create({"metadata": {"generateName": "free-"}, "spec": pod("x")["spec"]})) == {})


@behaviour("LimitRange, list, patch and delete a LimitRange by collection")
def limit_ranges(p):
    lives(p, "limitranges", lambda name: limits(name), lambda x: x["spec"]["limits"][0].update(max={"cpu": "2"}))
