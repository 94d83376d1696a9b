#!/usr/bin/env python3
"""CustomResourceDefinitions, with kubectl: their objects are served as those of built-in kinds are. From three masters; with an argument, from an API
server on a store elsewhere ("store", "etcd"), whose controllers come by HTTP."""
import json
import sys

from apart import Apart
from harness import Cluster, contains, equal, eventually, main

c = Apart(sys.argv[1], 0) if len(sys.argv) > 1 else Cluster("--members", "3")
SERVERS = [c.api] if len(sys.argv) > 1 else [m["api"] for m in c.status()["members"]]

WIDGETS = {
    "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.shop.example.com"},
    "spec": {
        "group": "shop.example.com", "scope": "Namespaced",
        "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "shortNames": ["wd"], "categories": ["all"]},
        "versions": [{
            "name": "v1", "served": True, "storage": True,
            "subresources": {"status": {}, "scale": {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas", "labelSelectorPath": ".status.selector"}},
            "selectableFields": [{"jsonPath": ".spec.colour"}],
            "additionalPrinterColumns": [{"name": "Colour", "type": "string", "jsonPath": ".spec.colour"}, {"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"}],
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                "spec": {"type": "object", "required": ["colour"], "properties": {
                    "colour": {"type": "string", "enum": ["red", "green"]}, "replicas": {"type": "integer", "minimum": 0, "default": 2},
                    "big": {"type": "integer", "format": "int64"}, "ratio": {"type": "number"},
                    "parts": {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"],
                              "items": {"type": "object", "required": ["name"], "properties": {"name": {"type": "string"}, "size": {"type": "integer"}}}}},
                    "x-kubernetes-validations": [{"rule": "self.colour != 'green' || self.replicas < 10", "message": "ten green ones are too many"}]},
                "status": {"type": "object", "properties": {"replicas": {"type": "integer"}, "selector": {"type": "string"}}}}}},
        }, {"name": "v1beta1", "served": True, "storage": False, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}],
    },
}


def widget(name, **spec):
    return {"apiVersion": "shop.example.com/v1", "kind": "Widget", "metadata": {"name": name}, "spec": {"colour": "red", **spec}}


def apply(thing, *args, **kw):
    return c.kubectl("apply", *args, "-f", "-", stdin=json.dumps(thing), **kw)


def get(*args):
    return json.loads(c.kubectl("get", *args, "-o", "json"))


def a_definition_is_established_and_its_objects_are_served():
    apply(WIDGETS)
    contains(c.kubectl("wait", "--for=condition=Established", "crd/widgets.shop.example.com", "--timeout=30s"), "condition met")
    # By any master, and each has to know by itself.
    eventually("every master knows the definition", lambda: all(
        "widgets" in c.kubectl("--server", server, "get", "--raw", "/apis/shop.example.com/v1") for server in SERVERS))
    contains(apply(widget("one", big=9007199254740993, ratio=1.5)), "widget.shop.example.com/one created")
    one = get("widget", "one")
    equal((one["apiVersion"], one["kind"], one["spec"]), ("shop.example.com/v1", "Widget", {"colour": "red", "big": 9007199254740993, "ratio": 1.5, "replicas": 2}))
    equal(one["metadata"]["generation"], 1)
    equal(get("widgets.v1beta1.shop.example.com", "one")["apiVersion"], "shop.example.com/v1beta1")
    contains(c.kubectl("get", "wd"), "COLOUR")
    contains(c.kubectl("get", "all"), "widget.shop.example.com/one")
    contains(c.kubectl("explain", "widget.spec"), "colour")


def what_the_schema_forbids_is_refused():
    for spec, wanted in (({"colour": "blue"}, 'spec.colour: Unsupported value: "blue"'), ({"replicas": -1}, "spec.replicas"), ({"colour": "green", "replicas": 10}, "ten green ones are too many"),
                         ({"nonsense": 1}, 'unknown field "spec.nonsense"')):
        contains(apply(widget("bad", **spec), check=False)[1], wanted)
    equal(c.kubectl("get", "widgets", "-o", "name"), "widget.shop.example.com/one\n")


def changes_count_generations_and_keep_the_status_apart():
    c.kubectl("patch", "widget", "one", "--type=merge", "-p", '{"spec": {"colour": "green"}, "status": {"replicas": 7}}')
    one = get("widget", "one")
    equal((one["metadata"]["generation"], one["spec"]["colour"], one.get("status")), (2, "green", None))
    c.kubectl("patch", "widget", "one", "--subresource=status", "--type=merge", "-p", '{"spec": {"colour": "red"}, "status": {"replicas": 1, "selector": "a=b"}}')
    one = get("widget", "one")
    equal((one["metadata"]["generation"], one["spec"]["colour"], one["status"]["replicas"]), (2, "green", 1))
    contains(c.kubectl("scale", "widget/one", "--replicas=3"), "scaled")
    equal(get("widget", "one")["spec"]["replicas"], 3)
    apply(widget("one", replicas=4))
    equal(get("widget", "one")["spec"]["colour"], "red")
    contains(c.kubectl("label", "widget", "one", "size=big"), "labeled")
    equal(c.kubectl("get", "wd", "-l", "size=big", "-o", "name"), "widget.shop.example.com/one\n")


def managers_own_fields_and_elements_of_lists():
    contains(apply(widget("shared", parts=[{"name": "a", "size": 1}]), "--server-side", "--field-manager=one"), "serverside-applied")
    mine = {"apiVersion": "shop.example.com/v1", "kind": "Widget", "metadata": {"name": "shared"}, "spec": {"parts": [{"name": "b", "size": 2}]}}
    apply(mine, "--server-side", "--field-manager=two")
    equal(get("widget", "shared")["spec"]["parts"], [{"name": "a", "size": 1}, {"name": "b", "size": 2}])
    mine["spec"]["parts"][0] = {"name": "a", "size": 3}
    contains(apply(mine, "--server-side", "--field-manager=two", check=False)[1], 'conflict with "one": .spec.parts[name="a"].size')
    apply(mine, "--server-side", "--field-manager=two", "--force-conflicts")
    equal(get("widget", "shared")["spec"]["parts"], [{"name": "a", "size": 3}])
    c.kubectl("delete", "widget", "shared")


def the_fields_that_a_definition_names_select():
    apply(widget("leaf", colour="green"))
    equal(c.kubectl("get", "widgets", "--field-selector", "spec.colour=green", "-o", "name"), "widget.shop.example.com/leaf\n")
    contains(c.kubectl("get", "widgets", "--field-selector", "spec.replicas=2", check=False)[1], "field label not supported")
    c.kubectl("delete", "widget", "leaf")


def names_that_are_taken_are_not_accepted():
    other = json.loads(json.dumps(WIDGETS))
    other["metadata"]["name"] = "gadgets.shop.example.com"
    other["spec"]["names"] = {"plural": "gadgets", "kind": "Widget"}
    apply(other)
    names = lambda: {x["type"]: (x["status"], x["reason"]) for x in get("crd", "gadgets.shop.example.com")["status"]["conditions"]}
    eventually("its kind is refused", lambda: names()["NamesAccepted"] == ("False", "ListKindConflict") and names()["Established"][0] == "False")
    c.kubectl("delete", "crd", "gadgets.shop.example.com", "--timeout=30s")


def owners_and_namespaces_take_custom_objects_along():
    c.kubectl("create", "configmap", "owner")
    owned = widget("owned")
    owned["metadata"]["ownerReferences"] = [{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": get("configmap", "owner")["metadata"]["uid"]}]
    apply(owned)
    uid = get("widget", "owned")["metadata"]["uid"]
    c.kubectl("create", "configmap", "dependent")
    c.kubectl("patch", "configmap", "dependent", "--type=merge", "-p",
              json.dumps({"metadata": {"ownerReferences": [{"apiVersion": "shop.example.com/v1", "kind": "Widget", "name": "owned", "uid": uid}]}}))
    c.kubectl("delete", "configmap", "owner")
    eventually("the owned widget is gone, and what it owned", lambda: "owned" not in c.kubectl("get", "widgets", "-o", "name") and "dependent" not in c.kubectl("get", "configmaps", "-o", "name"))
    c.kubectl("create", "namespace", "shop")
    eventually("a widget in a new namespace", lambda: apply(widget("there"), "-n", "shop"))
    c.kubectl("delete", "namespace", "shop", "--timeout=30s")


def a_definition_takes_its_objects_with_it():
    c.kubectl("delete", "crd", "widgets.shop.example.com", "--timeout=30s")
    contains(c.kubectl("get", "widgets.shop.example.com", check=False)[1], "the server doesn't have a resource type")
    apply(WIDGETS)
    c.kubectl("wait", "--for=condition=Established", "crd/widgets.shop.example.com", "--timeout=30s")
    eventually("it is served again, and empty", lambda: c.kubectl("get", "widgets", check=False) == (0, "No resources found in default namespace.\n"))


main([a_definition_is_established_and_its_objects_are_served, what_the_schema_forbids_is_refused, changes_count_generations_and_keep_the_status_apart, managers_own_fields_and_elements_of_lists,
      the_fields_that_a_definition_names_select, names_that_are_taken_are_not_accepted,
     owners_and_namespaces_take_custom_objects_along, a_definition_takes_its_objects_with_it])
