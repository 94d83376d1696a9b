"""PodDisruptionBudgets, and evictions."""
from behaviour import behaviour, condition, eventually, refused
from harness import equal
from objects import has_status, lives, pod, running


def budget(name, at_least=1, labels=None):
    return {"metadata": {"name": name}, "spec": {"minAvailable": at_least, "selector": {"matchLabels": labels or {"app": name}}}}


def pods_of(p, count, app="web"):
    pods = p.things("pods")
    for i in range(count):
        pods.create(pod(f"{app}-{i}", {"app": app}))
    running(pods, count)
    return pods


def evict(pods, name):
    return pods.api.call("POST", pods.at(name, "eviction"), {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})


def allows(p, name, disruptions):
    budgets = p.things("poddisruptionbudgets")

    def so():
        thing = budgets.get(name)
        status = thing.get("status", {})
        return status.get("observedGeneration") == thing["metadata"]["generation"] and status["disruptionsAllowed"] == disruptions and thing
    return eventually(f"{disruptions} may go", so)


@behaviour("PodDisruptionBudget: list and delete collection")
def collection(p):
    lives(p, "poddisruptionbudgets", budget)
    elsewhere = p.api.things("poddisruptionbudgets", p.namespace())
    elsewhere.create(budget("other"))
    p.things("poddisruptionbudgets").create(budget("here"))
    p.things("poddisruptionbudgets").delete_all()
    equal((p.things("poddisruptionbudgets").names(), elsewhere.names()), ([], ["other"]))


@behaviour("PodDisruptionBudget: create, update, patch, and delete object")
def objects(p):
    lives(p, "poddisruptionbudgets", budget, lambda b: b["spec"].update(minAvailable=2), collection=False)
    budgets = p.things("poddisruptionbudgets")
    budgets.create(budget("web", "10%"))
    equal(budgets.patch("web", {"spec": {"minAvailable": None, "maxUnavailable": 1}})["spec"].get("minAvailable"), None)
    equal(refused(422, budgets.patch, "web", {"spec": {"minAvailable": 1}}).reason, "Invalid", "one of both")


@behaviour("PodDisruptionBudget: block an eviction until the PDB is updated to allow it")
def blocks(p):
    pods = pods_of(p, 3)
    p.things("poddisruptionbudgets").create(budget("web", 3))
    allows(p, "web", 0)
    no = refused(429, evict, pods, "web-0")
    equal((no.reason, no.status["details"]["causes"][0]["reason"]), ("TooManyRequests", "DisruptionBudget"))
    equal(no.message, "Cannot evict pod as it would violate the pod's disruption budget.")
    p.things("poddisruptionbudgets").patch("web", {"spec": {"minAvailable": 2}})
    allows(p, "web", 1)
    equal(evict(pods, "web-0")["status"], "Success")
    running(pods, 2)
    allows(p, "web", 0)
    refused(429, evict, pods, "web-1")
    p.things("poddisruptionbudgets").delete("web")
    eventually("nothing holds them any more", lambda: evict(pods, "web-1"))


@behaviour("PodDisruptionBudget: Status updates")
def counts(p):
    p.things("poddisruptionbudgets").create(budget("web", 1))
    equal(condition(allows(p, "web", 0), "DisruptionAllowed"), ("False", "InsufficientPods"))
    pods_of(p, 3)
    status = allows(p, "web", 2)
    equal({k: status["status"][k] for k in ("currentHealthy", "desiredHealthy", "expectedPods")}, {"currentHealthy": 3, "desiredHealthy": 1, "expectedPods": 3})
    equal(condition(status, "DisruptionAllowed"), ("True", "SufficientPods"))


@behaviour("PodDisruptionBudget: update and patch status")
def status_path(p):
    pods_of(p, 1)
    budgets = p.things("poddisruptionbudgets")
    budgets.create(budget("web", 1))
    allows(p, "web", 0)
    has_status(p, budgets, "web")
    going = {"status": {"disruptedPods": {"web-0": "2020-01-01T00:00:00Z"}}}
    equal(budgets.patch("web", going, sub="status")["status"]["disruptedPods"], going["status"]["disruptedPods"])
    eventually("what did not go is forgotten", lambda: not budgets.get("web")["status"].get("disruptedPods"))
