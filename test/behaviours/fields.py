"""What is said of fields that no schema knows, and of those that come twice."""
import json

from behaviour import behaviour, refused
from crds import ANY, define, definition, things_of
from harness import contains, equal
from harness.api import PATCHES
from objects import workload

EMBEDDED = {"type": "object", "x-kubernetes-embedded-resource": True, "x-kubernetes-preserve-unknown-fields": True}


def write(things, method, name, text, validation, kind="application/json"):
    """The answer's code, its warnings and what else it says."""
    path = things.path if method == "POST" else things.at(name)
    manager = "&fieldManager=tester&force=true" if kind == PATCHES["apply"] else ""
    code, headers, said = things.api.send(method, f"{path}?fieldValidation={validation}&dryRun=All{manager}", {"content-type": kind}, text)
    return code, " ".join(headers.get_all("warning") or []).replace('\\"', '"'), said.decode().replace('\\"', '"')


def undeclared(things, text, *paths):
    """Who applies such an object is told what no schema declares, however much he asks not to be."""
    code, _, said = write(things, "PATCH", json.loads(text)["metadata"]["name"], text, "Strict", PATCHES["apply"])
    equal(code >= 400, True, said)
    for path in paths:
        contains(said, f"{path}: field not declared in schema")


def told(things, text, *faults, kinds=(), create=True):
    """Whichever way such an object comes: refused for these faults when it is asked to be strict, else warned of, or taken without a word."""
    name = json.loads(text)["metadata"]["name"]
    ways = ([("POST", "application/json")] if create else []) + [("PATCH", PATCHES[k]) for k in kinds]
    for method, kind in ways:
        code, _, said = write(things, method, name, text, "Strict", kind)
        equal(code, 400, f"{method} {kind}: {said}")
        for fault in faults:
            contains(said, fault)
        code, warnings, said = write(things, method, name, text, "Warn", kind)
        equal(code in (200, 201), True, said)
        for fault in faults:
            contains(warnings, fault)
        code, warnings, said = write(things, method, name, text, "Ignore", kind)
        equal((code in (200, 201), warnings), (True, ""), said)


def written(thing, **extra):
    """The object's text, with what is put into it by hand: {"spec": '"a": 1'} at the beginning of its spec."""
    text = json.dumps(thing)
    for where, what in extra.items():
        text = text.replace(f'"{where}": {{', f'"{where}": {{{what}, ', 1)
    return text


@behaviour("Server side field validation, typed object")
def typed(p):
    d = p.things("deployments")
    d.create(workload("old", 1))
    kinds = {"apiVersion": "apps/v1", "kind": "Deployment"}
    faults = ('unknown field "spec.unknown"', 'duplicate field "spec.paused"')
    told(d, written({**kinds, **workload("new", 1)}, spec='"unknown": 1, "paused": true, "paused": false'), *faults)
    told(d, written({**kinds, **workload("old", 1)}, spec='"unknown": 1, "paused": true, "paused": false'), *faults, kinds=("merge", "strategic"), create=False)
    code, _, said = write(d, "PUT", "old", written({**kinds, **workload("old", 1)}, spec='"unknown": 1'), "Strict")
    equal(code, 400)
    contains(said, 'strict decoding error: unknown field "spec.unknown"')


@behaviour("Server side field validation, typed unknown metadata")
def typed_metadata(p):
    d = p.things("deployments")
    thing = {"apiVersion": "apps/v1", "kind": "Deployment", **workload("new", 1)}
    told(d, written(thing, metadata='"unknownMeta": "x"'), 'unknown field "metadata.unknownMeta"')
    inner = workload("new", 1)
    inner["spec"]["template"]["metadata"]["unknownMeta"] = "x"
    told(d, json.dumps({**thing, **inner}), 'unknown field "spec.template.metadata.unknownMeta"')


def custom(p, schema, **spec):
    things = things_of(p, define(p, definition(p, "noxu", schema)))
    return things, {**things.type, "metadata": {"name": "new"}, "spec": spec}


SPEC = {"type": "object", "properties": {"spec": {"type": "object", "properties": {"foo": {"type": "string"}, "ports": {"type": "array", "items": {
    "type": "object", "properties": {"port": {"type": "integer"}}}}}}}}


@behaviour("Server side field validation, valid CR with validation schema")
def valid(p):
    things, thing = custom(p, SPEC, foo="bar", ports=[{"port": 80}])
    for method, kind in (("POST", "application/json"), ("PATCH", PATCHES["apply"])):
        code, warnings, said = write(things, method, "new", json.dumps(thing), "Strict", kind)
        equal((code, warnings), (201, ""), said)
    things.apply(thing, fieldValidation="Strict")
    equal(things.get("new")["spec"], thing["spec"])


@behaviour("Server side field validation, unknown fields CR no validation schema")
def free(p):
    things, thing = custom(p, ANY, anything={"goes": [1, 2]})
    things.create(thing, fieldValidation="Strict")
    equal(things.apply({**thing, "spec": {"more": True}}, fieldValidation="Strict")["spec"], {"anything": {"goes": [1, 2]}, "more": True})


@behaviour("Server side field validation, unknown fields CR fails validation")
def unknown(p):
    things, thing = custom(p, SPEC, foo="bar", extra="x", ports=[{"port": 80, "hostPort": 1}])
    told(things, json.dumps(thing), 'unknown field "spec.extra"', 'unknown field "spec.ports[0].hostPort"')
    undeclared(things, json.dumps(thing), ".spec.extra")
    equal(things.create(thing)["spec"], {"foo": "bar", "ports": [{"port": 80}]}, "they are dropped")


@behaviour("Server side field validation, CR duplicates")
def duplicates(p):
    preserving = {"type": "object", "properties": {"spec": {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": {"foo": {"type": "string"}}}}}
    things, thing = custom(p, preserving, foo="bar", unknown="kept")
    told(things, written(thing, spec='"foo": "first"'), 'duplicate field "spec.foo"')
    yaml = "\n".join([f"apiVersion: {thing['apiVersion']}", f"kind: {thing['kind']}", "metadata: {name: new}", "spec:", "  foo: first", "  foo: second"])
    code, _, said = write(things, "PATCH", "new", yaml, "Strict", PATCHES["apply"])
    equal(code, 400, said)
    contains(said, 'line 6: key "foo" already set in map')
    equal(things.create(thing, fieldValidation="Strict")["spec"]["unknown"], "kept")


@behaviour("Server side field validation, unknown metadata")
def metadata(p):
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {"template": EMBEDDED}}}}
    inner = {"apiVersion": "v1", "kind": "Any", "metadata": {"name": "x", "unknownInner": "x"}}
    things, thing = custom(p, schema, template=inner)
    told(things, written(thing, metadata='"unknownMeta": "x"'), 'unknown field "metadata.unknownMeta"', 'unknown field "spec.template.metadata.unknownInner"')
    undeclared(things, written(thing, metadata='"unknownMeta": "x"'), ".metadata.unknownMeta")
    made = things.create(thing)
    equal(made["spec"]["template"]["metadata"], {"name": "x"})
    contains(refused(400, things.patch, "new", {"metadata": {"unknownMeta": "x"}}, fieldValidation="Strict").message, 'unknown field "metadata.unknownMeta"')
