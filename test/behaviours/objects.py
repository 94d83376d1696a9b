"""Objects that behaviours make, and the life that all kinds have in common."""
from behaviour import eventually, refused, true
from harness import equal

IMAGE = "example.test/a"
LONG = {"hollow/run-for": "1h"}


def template(labels=None, annotations=None, requests=None, image=IMAGE, **spec):
    container = {"name": "main", "image": image, **({"resources": {"requests": requests, "limits": requests}} if requests else {})}
    return {"metadata": {"labels": labels or {}, "annotations": annotations or {}}, "spec": {"terminationGracePeriodSeconds": 0, "containers": [container], **spec}}


def pod(name, labels=None, **kw):
    made = template(labels, **kw)
    made["metadata"]["name"] = name
    return made


def workload(name, replicas=None, labels=None, **spec):
    """For all that have a selector and a template."""
    labels = labels or {"app": name}
    return {"metadata": {"name": name, "labels": labels},
            "spec": {"selector": {"matchLabels": labels}, "template": template(labels), **({} if replicas is None else {"replicas": replicas}), **spec}}


def image(name, **container):
    """A change of a template: its container has this image."""
    return {"spec": {"template": {"spec": {"containers": [{"name": "main", "image": name, **container}]}}}}


def controller(name, replicas=1, **kw):
    """A ReplicationController."""
    return {"metadata": {"name": name, "labels": {"app": name}}, "spec": {"replicas": replicas, "selector": {"app": name}, "template": template({"app": name}, **kw)}}


def owned(things, thing, **query):
    """Those whose controller this is."""
    uid = thing["metadata"]["uid"]
    return [t for t in things.items(**query) if any(o["uid"] == uid and o.get("controller") for o in t["metadata"].get("ownerReferences", []))]


def running(things, count, **query):
    """Waits until so many pods run, and no others are there."""
    def run():
        pods = things.items(**query)
        return len(pods) == count and all(p["status"]["phase"] == "Running" and "deletionTimestamp" not in p["metadata"] for p in pods) and pods
    return eventually(f"{count} pods run", run, seconds=90) if count else eventually("no pod is left", lambda: not things.items(**query), seconds=90)


def settled(things, name, **numbers):
    """Waits until the status has these numbers and is about the present spec."""
    def so():
        thing = things.get(name)
        status = thing["status"]
        return status.get("observedGeneration", 0) >= thing["metadata"].get("generation", 0) and all(status.get(k, 0) == v for k, v in numbers.items()) and thing
    return eventually(f"{name} has {numbers}", so, seconds=90)


def lives(place, resource, make, change=None, collection=True):
    """What is true of all kinds: objects are made, read, listed, watched, changed and deleted, alone and together.
    make(name) is an object, change(object) alters what may be altered of it. Answers the object before it was deleted."""
    things, every = place.things(resource), place.api.things(resource)
    query = {"labelSelector": f"life={place.name}"}

    def wanted(name, **labels):
        thing = make(name)
        thing["metadata"] = {"name": name, **thing.get("metadata", {}), "labels": {"life": place.name, **labels}}
        return thing

    name = f"{place.name}-one"
    with every.watch(**query, resourceVersion=every.list(**query)["metadata"]["resourceVersion"]) as watch:
        made = things.create(wanted(name))
        equal((made["kind"], made["metadata"]["name"]), (things.type["kind"], name))
        true(made["metadata"]["uid"] and made["metadata"]["creationTimestamp"] and made["metadata"]["resourceVersion"], "the server fills in metadata")
        equal(refused(409, things.create, wanted(name)).reason, "AlreadyExists")
        equal(watch.next()["type"], "ADDED")
        equal(things.get(name)["metadata"]["uid"], made["metadata"]["uid"])
        equal((things.names(**query), every.names(**query)), ([name], [name]))

        patched = things.patch(name, {"metadata": {"annotations": {"patched": "true"}}})
        equal(patched["metadata"]["annotations"]["patched"], "true")
        watch.until(lambda t: t["metadata"].get("annotations", {}).get("patched") == "true")

        def alter(thing):
            thing["metadata"]["annotations"]["updated"] = "true"
            if change:
                change(thing)
        updated = things.change(name, alter)
        watch.until(lambda t: t["metadata"]["annotations"].get("updated") == "true")
        if change:
            again = things.get(name)
            change(again)
            same = lambda t: {k: v for k, v in t.items() if k not in ("metadata", "status")}
            equal(same(updated), same(again), "what was changed is kept")
        if "resourceVersion" in made["metadata"]:
            equal(refused(409, things.update, made).reason, "Conflict")

        things.delete(name, gracePeriodSeconds=0)
        watch.until("DELETED")
        eventually("it is gone", lambda: things.gone(name))
        equal(refused(404, things.get, name).reason, "NotFound")
    if collection:
        lives_together(place, things, wanted, query)
    return updated


def lives_together(place, things, wanted, query):
    several = [f"{place.name}-{n}" for n in ("a", "b", "c")]
    for each in several:
        things.create(wanted(each, only="" if each == several[0] else "some"))
    equal(things.names(**query), several)
    things.delete_all(labelSelector=f"life={place.name},only=some")
    eventually("those that were selected are gone", lambda: things.names(**query) == several[:1])
    things.delete_all(**query)
    eventually("all are gone", lambda: not things.names(**query))


def has_status(place, things, name, condition_type="StatusUpdate", conditions="conditions"):
    """Its status is read, patched and updated at a path of its own, where nothing else changes."""
    ready = {"type": condition_type, "status": "True", "reason": "E2E", "message": "Set from a test", "lastTransitionTime": "2020-01-01T00:00:00Z"}
    before = things.get(name, "status")
    equal(before["metadata"]["name"], name)

    def add(thing):
        thing["status"].setdefault(conditions, []).append(ready)
    updated = things.change(name, add, "status")
    equal([(c["status"], c["reason"]) for c in updated["status"][conditions] if c["type"] == condition_type], [("True", "E2E")])
    patch = {"metadata": {"annotations": {"patchedstatus": "true"}}, "status": {conditions: [{**ready, "reason": "Patched"}]}}
    with things.watch(fieldSelector=f"metadata.name={name}", resourceVersion=updated["metadata"]["resourceVersion"]) as watch:
        patched = things.patch(name, patch, sub="status")
        resets_metadata = patched["kind"] in ("FlowSchema", "PriorityLevelConfiguration", "ServiceCIDR", "ValidatingAdmissionPolicy")
        equal(patched["metadata"].get("annotations", {}).get("patchedstatus"), None if resets_metadata else "true")
        equal([c["reason"] for c in patched["status"][conditions] if c["type"] == condition_type], ["Patched"])
        watch.until(lambda t: any(c["type"] == condition_type and c["reason"] == "Patched" for c in t["status"].get(conditions, [])))
    # A status that comes with the whole object has no effect, and neither has a spec that comes with a status.
    equal(things.patch(name, {"status": {conditions: []}})["status"].get(conditions, []) != [], True, "the status is written at its own path only")
    return patched
