"""Custom resources in the OpenAPI documents, from which kubectl explains them."""
import json

from behaviour import behaviour, eventually, true
from crds import ANY, define, definition, things_of
from harness import contains, equal

TEXT = {"type": "string"}
FOO = {"type": "object", "description": "Foo CRD for Testing", "properties": {
    "spec": {"type": "object", "description": "Specification of Foo", "properties": {"bars": {"type": "array", "description": "List of Bars and their specs.", "items": {
        "type": "object", "required": ["name"], "properties": {"name": {**TEXT, "description": "Name of Bar."}, "age": TEXT}}}}}}}


def described(p, crd, version=None):
    """The definition in the document for all (v2), if it is there."""
    group, version = crd["spec"]["group"], version or crd["spec"]["versions"][0]["name"]
    wanted = {"group": group, "version": version, "kind": crd["spec"]["names"]["kind"]}
    for one in p.api.call("GET", "/openapi/v2")["definitions"].values():
        if wanted in one.get("x-kubernetes-group-version-kind", []):
            return one
    return None


def explained(p, crd, path=""):
    names = crd["spec"]["names"]
    return eventually("kubectl explains it", lambda: p.kubectl("explain", names["plural"] + path, f"--api-version={crd['spec']['group']}/{crd['spec']['versions'][0]['name']}", timeout=60))


def written(p, crd, thing, *flags):
    """What kubectl says to such an object: (exit code, text)."""
    whole = {**things_of(p, crd).type, "metadata": {"name": "x"}, **thing}
    return p.kubectl("create", "--dry-run=server", *flags, "-f", "-", stdin=json.dumps(whole), check=False, timeout=60)


@behaviour("Custom Resource OpenAPI Publish, with validation schema")
def with_schema(p):
    crd = define(p, definition(p, "foo", FOO))
    found = eventually("it is described", lambda: described(p, crd))
    equal(found["properties"]["spec"]["properties"]["bars"]["items"]["required"], ["name"])
    contains(explained(p, crd), "Foo CRD for Testing")
    # The conformance test matches these words.
    contains(explained(p, crd), "APIVersion defines")
    contains(explained(p, crd, ".metadata"), "Standard object's metadata")
    contains(explained(p, crd, ".metadata"), "CreationTimestamp is a timestamp")
    contains(explained(p, crd, ".spec.bars"), "-required-")
    equal(written(p, crd, {"spec": {"bars": [{"name": "b", "age": "10"}]}})[0], 0)
    for wrong, said in (({"bars": [{"name": "b", "size": "1"}]}, 'unknown field "spec.bars[0].size"'), ({"bars": [{"age": "10"}]}, "spec.bars[0].name: Required value")):
        code, text = written(p, crd, {"spec": wrong})
        equal(code, 1)
        contains(text, said)
    code, text = p.kubectl("explain", f"foos.{crd['spec']['group']}.spec.bars2", check=False)
    equal(code, 1)
    contains(text, 'field "bars2" does not exist')


def preserves(p, schema, *things, said="KIND:       Foo"):
    """All of these are taken, and the kind can be explained."""
    crd = define(p, definition(p, "foo", schema))
    for thing in things:
        code, text = written(p, crd, thing)
        equal(code, 0, text)
    contains(explained(p, crd), said)
    return eventually("it is described", lambda: described(p, crd))


@behaviour("Custom Resource OpenAPI Publish, with x-kubernetes-preserve-unknown-fields in object")
def without_schema(p):
    found = preserves(p, ANY, {"a": {"b": [{"c": "d"}]}}, {"spec": {"anything": 1}})
    equal(found["type"], "object")


@behaviour("Custom Resource OpenAPI Publish, with x-kubernetes-preserve-unknown-fields at root")
def at_root(p):
    preserves(p, {**ANY, "description": "Has whatever it is given."}, {"a": {"b": [{"c": "d"}]}}, said="Has whatever it is given.")


@behaviour("Custom Resource OpenAPI Publish, with x-kubernetes-preserve-unknown-fields in embedded object")
def embedded(p):
    nested = {"type": "object", "properties": {"spec": {**ANY, "description": "Specification of Waldo"}, "status": {**ANY, "description": "Status of Waldo"}}}
    found = preserves(p, nested, {"spec": {"a": {"b": [{"c": "d"}]}}})
    equal(found["properties"]["spec"]["description"], "Specification of Waldo")


def both(p, first, second):
    """Two definitions are described beside each other."""
    for crd in (first, second):
        define(p, crd)
    for crd in (first, second):
        eventually("it is described", lambda: described(p, crd))
        contains(explained(p, crd), f"KIND:       {crd['spec']['names']['kind']}")


@behaviour("Custom Resource OpenAPI Publish, varying groups")
def groups(p):
    both(p, definition(p, "foo", FOO), definition(p, "waldo", group=f"other-{p.name}.example.com"))


@behaviour("Custom Resource OpenAPI Publish, varying kinds")
def kinds(p):
    both(p, definition(p, "foo", FOO), definition(p, "waldo"))


@behaviour("Custom Resource OpenAPI Publish, varying versions")
def versions(p):
    crd = definition(p, "foo", FOO, "v2")
    crd["spec"]["versions"].append({"name": "v3", "served": True, "storage": False, "schema": {"openAPIV3Schema": FOO}})
    define(p, crd)
    for version in ("v2", "v3"):
        eventually("each version is described", lambda: described(p, crd, version))
        document = p.api.call("GET", f"/openapi/v3/apis/{crd['spec']['group']}/{version}")
        true(any("Foo CRD for Testing" == s.get("description") for s in document["components"]["schemas"].values()), "in the group version's own document, too")


def changed(p, patch):
    """Of a definition with v2 and v3, to which this is done."""
    crd = definition(p, "foo", FOO, "v2")
    crd["spec"]["versions"].append({"name": "v3", "served": True, "storage": False, "schema": {"openAPIV3Schema": FOO}})
    define(p, crd)
    eventually("it is described", lambda: described(p, crd, "v3"))
    p.things("customresourcedefinitions").patch(crd["metadata"]["name"], patch, "json")
    eventually("no longer", lambda: not described(p, crd, "v3"))
    true(described(p, crd, "v2"), "the other stays as it was")
    return crd


@behaviour("Custom Resource OpenAPI Publish, version rename")
def rename(p):
    crd = changed(p, [{"op": "replace", "path": "/spec/versions/1/name", "value": "v4"}])
    eventually("the new name is there", lambda: described(p, crd, "v4"))


@behaviour("Custom Resource OpenAPI Publish, stop serving version")
def stop(p):
    changed(p, [{"op": "replace", "path": "/spec/versions/1/served", "value": False}])
