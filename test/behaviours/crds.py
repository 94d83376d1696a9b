"""Custom resources."""
from behaviour import behaviour, condition, eventually, refused, true
from harness import contains, equal
from objects import has_status
from things import Things

ANY = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


def definition(p, singular, schema=None, version="v1", scope="Namespaced", group=None, **more):
    group, kind = group or f"{p.name}.example.com", singular.capitalize()
    return {"metadata": {"name": f"{singular}s.{group}", "labels": {"place": p.name}},
            "spec": {"group": group, "scope": scope, "names": {"plural": f"{singular}s", "singular": singular, "kind": kind, "listKind": f"{kind}List"},
                     "versions": [{"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema or ANY}, **more}]}}


def define(p, wanted):
    """Waits until it is served."""
    things = p.things("customresourcedefinitions")
    made = things.create(wanted)
    eventually("it is established", lambda: condition(things.get(wanted["metadata"]["name"]), "Established")[0] == "True")
    custom = things_of(p, wanted)
    eventually("it is served", custom.list)
    return made


def things_of(p, crd, version=None):
    spec = crd["spec"]
    version = version or spec["versions"][0]["name"]
    within = f"/namespaces/{p.ns}" if spec["scope"] == "Namespaced" else ""
    return Things(p.api, f"/apis/{spec['group']}/{version}{within}/{spec['names']['plural']}", f"{spec['group']}/{version}", spec["names"]["kind"])


@behaviour("Custom Resource Definition, create")
def create(p):
    crd = define(p, definition(p, "fish"))
    things = p.things("customresourcedefinitions")
    equal(things.get(crd["metadata"]["name"])["status"]["acceptedNames"]["kind"], "Fish")
    things_of(p, crd).create({"metadata": {"name": "x"}, "a": {"b": 1}})
    things.delete(crd["metadata"]["name"])
    eventually("it is gone", lambda: things.gone(crd["metadata"]["name"]))
    refused(404, things_of(p, crd).list)


@behaviour("Custom Resource Definition, list")
def listed(p):
    things = p.things("customresourcedefinitions")
    names = [things.create(definition(p, singular))["metadata"]["name"] for singular in ("cat", "dog", "emu")]
    equal(things.names(labelSelector=f"place={p.name}"), names)
    things.change(names[0], lambda c: c["spec"]["names"].update(shortNames=["kitty"]))
    eventually("the short name is taken", lambda: things.get(names[0])["status"]["acceptedNames"].get("shortNames") == ["kitty"])
    things.delete_all(labelSelector=f"place={p.name}")
    eventually("all are gone", lambda: not things.names(labelSelector=f"place={p.name}"))


@behaviour("Custom Resource Definition, status sub-resource")
def status(p):
    crd = define(p, definition(p, "bird"))
    has_status(p, p.things("customresourcedefinitions"), crd["metadata"]["name"])


@behaviour("Custom Resource Definition, watch")
def watch(p):
    things = things_of(p, define(p, definition(p, "wolf", scope="Cluster")))
    with things.watch() as seen:
        for name in ("a", "b"):
            things.create({"metadata": {"name": name}, "content": name})
            things.patch(name, {"content": "changed"})
        for name in ("a", "b"):
            things.delete(name)
        equal(seen.seen(6), [("ADDED", "a"), ("MODIFIED", "a"), ("ADDED", "b"), ("MODIFIED", "b"), ("DELETED", "a"), ("DELETED", "b")])


@behaviour("Custom Resource Definition, defaulting")
def defaulting(p):
    text = {"type": "string"}
    crd = define(p, definition(p, "bear", {"type": "object", "properties": {"a": text, "b": text}}))
    bears = things_of(p, crd)
    made = bears.create({"metadata": {"name": "old"}})
    equal("a" in made, False)
    schema = {"type": "object", "properties": {"a": {**text, "default": "A"}, "b": text}}
    p.things("customresourcedefinitions").patch(crd["metadata"]["name"], [{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema", "value": schema}], "json")
    eventually("what is stored is read so", lambda: bears.get("old").get("a") == "A")
    equal(bears.create({"metadata": {"name": "new"}})["a"], "A")
    equal(bears.patch("new", {"a": None, "b": "B"})["a"], "A")


@behaviour("Custom Resource Definition, discovery")
def in_discovery(p):
    true("apiextensions.k8s.io" in [g["name"] for g in p.api.call("GET", "/apis")["groups"]], "the group is there")
    equal([v["groupVersion"] for v in p.api.call("GET", "/apis/apiextensions.k8s.io")["versions"]], ["apiextensions.k8s.io/v1"])
    true("customresourcedefinitions" in [r["name"] for r in p.api.call("GET", "/apis/apiextensions.k8s.io/v1")["resources"]], "the resource is there")


@behaviour("custom-resource-definition-field-selectors-list-watch-register-informers")
def field_selectors(p):
    text = {"type": "string"}
    schema = {"type": "object", "properties": {"host": text, "port": text}}
    shirts = things_of(p, define(p, definition(p, "shirt", schema, selectableFields=[{"jsonPath": ".host"}, {"jsonPath": ".port"}])))
    with shirts.watch(fieldSelector="host=h1,port=80") as watch:
        for name, host, port in (("a", "h1", "80"), ("b", "h1", "81"), ("c", "h2", "80")):
            shirts.create({"metadata": {"name": name}, "host": host, "port": port})
        equal((shirts.names(fieldSelector="host=h1"), shirts.names(fieldSelector="host=h1,port=80"), shirts.names(fieldSelector="host!=h1")), (["a", "b"], ["a"], ["c"]))
        shirts.patch("b", {"port": "80"})
        shirts.patch("a", {"host": "h2"})
        equal(watch.seen(3), [("ADDED", "a"), ("ADDED", "b"), ("DELETED", "a")])
    shirts.delete_all(fieldSelector="host=h2")
    equal(shirts.names(), ["b"])
    contains(refused(400, shirts.list, fieldSelector="color=red").message, "field label not supported: color")
