"""Namespaces: their lives, and what becomes of what is in them."""
from behaviour import behaviour, condition, eventually, refused
from harness import equal
from objects import pod


@behaviour("Namespace patching")
def patching(p):
    spaces = p.api.things("namespaces")
    equal(spaces.patch(p.ns, {"metadata": {"labels": {"testLabel": "testValue"}}}, "strategic")["metadata"]["labels"]["testLabel"], "testValue")
    equal(spaces.names(labelSelector=f"testLabel=testValue,place={p.name}"), [p.ns])
    equal(spaces.get(p.ns)["metadata"]["labels"]["kubernetes.io/metadata.name"], p.ns)


@behaviour("Namespace, apply update to a namespace")
def update(p):
    spaces = p.api.things("namespaces")
    spaces.change(p.ns, lambda n: n["metadata"]["labels"].update({p.ns: "updated"}))
    now = spaces.get(p.ns)
    equal((now["metadata"]["labels"][p.ns], now["status"]["phase"]), ("updated", "Active"))


@behaviour("Namespace, apply changes to a namespace status")
def status(p):
    spaces = p.api.things("namespaces")
    equal(spaces.get(p.ns, "status")["status"]["phase"], "Active")
    added = {"type": "StatusPatch", "status": "True", "reason": "E2E", "message": "Patched by a test"}
    equal(condition(spaces.patch(p.ns, {"status": {"conditions": [added]}}, sub="status"), "StatusPatch"), ("True", "E2E"))
    spaces.change(p.ns, lambda n: n["status"]["conditions"].append({**added, "type": "StatusUpdate"}), "status")
    equal([c["type"] for c in spaces.get(p.ns)["status"]["conditions"]], ["StatusPatch", "StatusUpdate"])


@behaviour("Namespace, apply finalizer to a namespace")
def finalizer(p):
    spaces, name = p.api.things("namespaces"), p.ns
    equal(spaces.get(name)["spec"]["finalizers"], ["kubernetes"])
    now = spaces.get(name)
    now["spec"]["finalizers"].append("example.com/test")
    equal(spaces.update(now, "finalize")["spec"]["finalizers"], ["kubernetes", "example.com/test"])
    spaces.delete(name)
    eventually("the cluster's own is done", lambda: spaces.get(name)["spec"].get("finalizers") == ["example.com/test"])
    equal(spaces.get(name)["status"]["phase"], "Terminating")
    now = spaces.get(name)
    now["spec"]["finalizers"] = []
    spaces.update(now, "finalize")
    eventually("the last one lets it go", lambda: spaces.gone(name))


def emptied(p, resource, thing):
    """What is in a namespace goes with it, and is not there in another one of its name."""
    spaces, name = p.api.things("namespaces"), p.namespace()
    things = p.api.things(resource, name)
    things.create(thing)
    if resource == "pods":
        eventually("it runs", lambda: things.get(thing["metadata"]["name"])["status"]["phase"] == "Running")
    spaces.delete(name)
    eventually("it is gone", lambda: spaces.gone(name), seconds=60)
    spaces.create({"metadata": {"name": name}})
    equal(things.names(), [])


@behaviour("namespace-deletion-removes-pods")
def pods_go(p):
    emptied(p, "pods", pod("x"))


@behaviour("namespace-deletion-removes-services")
def services_go(p):
    emptied(p, "services", {"metadata": {"name": "x"}, "spec": {"selector": {"a": "b"}, "ports": [{"port": 80}]}})


@behaviour("Ordered Namespace Deletion")
def pods_first(p):
    spaces, name = p.api.things("namespaces"), p.ns
    pods, maps = p.things("pods"), p.things("configmaps")
    held = pod("held")
    held["metadata"]["finalizers"] = ["example.com/hold"]
    pods.create(held)
    maps.create({"metadata": {"name": "needed"}})
    spaces.delete(name)
    eventually("it says what it waits for", lambda: condition(spaces.get(name), "NamespaceContentRemaining") == ("True", "SomeResourcesRemain"))
    equal(sorted(c["type"] for c in spaces.get(name)["status"]["conditions"]),
          ["NamespaceContentRemaining", "NamespaceDeletionContentFailure", "NamespaceDeletionDiscoveryFailure", "NamespaceDeletionGroupVersionParsingFailure",
           "NamespaceFinalizersRemaining"])
    equal(condition(spaces.get(name), "NamespaceFinalizersRemaining")[0], "True")
    late = refused(403, maps.create, {"metadata": {"name": "late"}})
    equal(late.status["details"]["causes"][0]["reason"], "NamespaceTerminating")
    eventually("the pod is asked to go", lambda: "deletionTimestamp" in pods.get("held")["metadata"])
    equal("deletionTimestamp" in maps.get("needed")["metadata"], False, "pods may need the others until their end")
    pods.patch("held", {"metadata": {"finalizers": None}})
    eventually("then all goes", lambda: spaces.gone(name), seconds=60)
