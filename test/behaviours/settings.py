"""Kinds that are written and read: what configures a cluster, and records of it."""
import datetime

from behaviour import behaviour, eventually, refused, true
from harness import contains, equal
from objects import has_status, lives

NOW = "2026-01-01T00:00:00.000000Z"


@behaviour("Priority and Fairness FlowSchema API")
def flow_schemas(p):
    def make(name):
        return {"spec": {"priorityLevelConfiguration": {"name": "global-default"}, "matchingPrecedence": 10000,
                         "rules": [{"subjects": [{"kind": "User", "user": {"name": "example"}}],
                                    "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}]}]}}
    equal(p.api.call("GET", "/apis/flowcontrol.apiserver.k8s.io")["preferredVersion"]["version"], "v1")
    lives(p, "flowschemas", make, lambda x: x["spec"].update(matchingPrecedence=9999))
    things = p.things("flowschemas")
    things.create({"metadata": {"name": p.name}, **make("")})
    has_status(p, things, p.name)
    things.delete(p.name)


@behaviour("Priority and Fairness PriorityLevelConfiguration API")
def priority_levels(p):
    def make(name):
        return {"spec": {"type": "Limited", "limited": {"nominalConcurrencyShares": 2, "limitResponse": {"type": "Reject"}}}}
    lives(p, "prioritylevelconfigurations", make, lambda x: x["spec"]["limited"].update(nominalConcurrencyShares=4))
    things = p.things("prioritylevelconfigurations")
    things.create({"metadata": {"name": p.name}, **make("")})
    equal(things.get(p.name)["spec"]["limited"]["lendablePercent"], 0)
    has_status(p, things, p.name)
    things.delete(p.name)


@behaviour("lease API should be available")
def leases(p):
    def make(name):
        return {"spec": {"holderIdentity": "holder", "leaseDurationSeconds": 30, "acquireTime": NOW, "renewTime": NOW, "leaseTransitions": 0}}
    found = lives(p, "leases", make, lambda x: x["spec"].update(holderIdentity="other", leaseTransitions=1))
    equal(found["spec"]["renewTime"], NOW, "to the microsecond")


@behaviour("ConfigMap, with empty-key")
def map_key(p):
    contains(refused(422, p.things("configmaps").create, {"metadata": {"name": "x"}, "data": {"": "value"}}).message, 'data[]: Invalid value: ""')


@behaviour("Secrets, with empty-key")
def secret_key(p):
    contains(refused(422, p.things("secrets").create, {"metadata": {"name": "x"}, "data": {"": "dmFsdWU="}}).message, 'data[]: Invalid value: ""')


@behaviour("ConfigMap lifecycle")
def maps(p):
    lives(p, "configmaps", lambda name: {"data": {"valueName": "value"}}, lambda x: x["data"].update(valueName="value1"))
    things = p.things("configmaps")
    things.create({"metadata": {"name": "fixed"}, "immutable": True, "data": {"a": "b"}})
    equal(refused(422, things.patch, "fixed", {"data": {"a": "c"}}).reason, "Invalid")


@behaviour("Secret patching")
def secrets(p):
    lives(p, "secrets", lambda name: {"type": "Opaque", "data": {"key": "dmFsdWU="}})
    things = p.things("secrets")
    things.create({"metadata": {"name": "x"}, "stringData": {"key": "value"}})
    equal(things.get("x").get("data"), {"key": "dmFsdWU="}, "texts are encoded")
    patched = things.patch("x", {"metadata": {"labels": {"secret": "true"}}, "data": {"key": "dmFsdWUx"}}, "strategic")
    equal((patched["data"]["key"], things.names(labelSelector="secret=true")), ("dmFsdWUx", ["x"]))


def core_event(name, **more):
    return {"involvedObject": {"kind": "Pod", "name": "web", "namespace": "default"}, "reason": "Tested", "message": "This is an event", "type": "Normal", "count": 1,
            "firstTimestamp": "2026-01-01T00:00:00Z", "lastTimestamp": "2026-01-01T00:00:00Z", "source": {"component": "tests"}, **more}


def with_reference_to(namespace, event):
    return {**event, "involvedObject": {**event["involvedObject"], "namespace": namespace}}


@behaviour("Event, manage lifecycle of an Event")
def core_events(p):
    found = lives(p, "events", lambda name: with_reference_to(p.ns, core_event(name)), lambda x: x.update(message="Another one"))
    equal((found["message"], found["reportingComponent"]), ("Another one", ""))


@behaviour("Event, delete a collection")
def core_collection(p):
    things = p.things("events")
    for name in ("one", "two", "three"):
        things.create({"metadata": {"name": name, "labels": {"set": "yes"}}, **with_reference_to(p.ns, core_event(name))})
    equal(things.names(fieldSelector="reason=Tested,involvedObject.name=web"), ["one", "three", "two"])
    things.delete_all(labelSelector="set=yes")
    equal(things.names(), [])


def new_event(p):
    return {"eventTime": NOW, "reportingController": "tests", "reportingInstance": "tests-1", "action": "Do", "reason": "Tested", "note": "This is an event", "type": "Normal",
            "regarding": {"kind": "Pod", "name": "web", "namespace": p.ns}}


@behaviour("New Event resource lifecycle, testing a single event")
def events(p):
    series = {"count": 100, "lastObservedTime": "2026-01-01T00:00:01.000005Z"}
    found = lives(p, "events.events.k8s.io", lambda name: new_event(p), lambda x: x.update(series=series), collection=False)
    equal((found["eventTime"], found["series"]), (NOW, series))
    things = p.things("events.events.k8s.io")
    things.create({"metadata": {"name": "seen-as-both"}, **new_event(p)})
    old = p.things("events").get("seen-as-both")
    equal((old["message"], old["involvedObject"]["name"], old["reportingComponent"]), ("This is an event", "web", "tests"), "both groups show the same events")
    refused(422, things.patch, "seen-as-both", {"action": "Undo"})


@behaviour("New Event resource lifecycle, testing a list of events")
def event_collection(p):
    lives(p, "events.events.k8s.io", lambda name: new_event(p))


@behaviour("Scheduler, Verify PriorityClass endpoints")
def priority_classes(p):
    lives(p, "priorityclasses", lambda name: {"value": 1000, "description": "before"}, lambda x: x.update(description="after"))
    things = p.things("priorityclasses")
    things.create({"metadata": {"name": p.name}, "value": 7})
    equal(refused(422, things.patch, p.name, {"value": 8}).message, f'PriorityClass.scheduling.k8s.io "{p.name}" is invalid: value: Forbidden: may not be changed in an update.')
    things.delete(p.name)


@behaviour("Confirm a server version")
def version(p):
    said = p.api.call("GET", "/version")
    equal(said["major"], "1")
    true(int(said["minor"].rstrip("+")) >= 36 and said["gitVersion"].startswith("v1."), said)
    true(said["platform"] and datetime.datetime.fromisoformat(said["buildDate"]), said)


@behaviour("PodTemplate lifecycle")
def pod_template(p):
    def change(thing):
        thing["template"]["spec"]["containers"][0]["image"] = "b"
    lives(p, "podtemplates", lambda name: {"template": {"spec": {"containers": [{"name": "c", "image": "a"}]}}}, change, collection=False)


@behaviour("PodTemplate, delete a collection")
def pod_templates(p):
    lives(p, "podtemplates", lambda name: {"template": {"spec": {"containers": [{"name": "c", "image": "a"}]}}})


@behaviour("PodTemplate, replace")
def replaced_template(p):
    things = p.things("podtemplates")
    made = things.create({"metadata": {"name": "x"}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "a"}]}}})
    equal(made["template"]["spec"]["restartPolicy"], "Always", "defaults are filled in")
    made["template"]["metadata"]["annotations"] = {"updated": "true"}
    del made["template"]["metadata"]["labels"]
    equal(things.update(made)["template"]["metadata"], {"annotations": {"updated": "true"}})


@behaviour("RuntimeClass API")
def runtime_classes(p):
    lives(p, "runtimeclasses", lambda name: {"handler": "test-handler"})
    things = p.things("runtimeclasses")
    things.create({"metadata": {"name": p.name}, "handler": "test-handler"})
    equal(refused(422, things.patch, p.name, {"handler": "other"}).reason, "Invalid")
    eventually("it is gone", lambda: things.delete(p.name)["status"] == "Success")
