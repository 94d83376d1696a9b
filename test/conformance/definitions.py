"""Random CustomResourceDefinitions: right ones, and right ones that one or two changes made wrong."""
import copy

from conformance.rules import Rules
from conformance.schemas import Schemas

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

# What a schema can be given that it should not have, or not there.
ODD = {
    "type": ["null", "text", "", "object", "array", "string"], "default": [None, 1, "a", {"unknown": 1}, [], {}], "nullable": [True], "uniqueItems": [True, False],
    "items": [{"type": "string"}, {"type": "object"}, [{"type": "string"}]], "$ref": ["#/a"], "id": ["a"], "$schema": ["a"], "definitions": [{"a": {}}], "dependencies": [{"a": ["b"]}],
    "patternProperties": [{"a": {}}], "additionalItems": [True, {}], "additionalProperties": [True, False, {"type": "string"}, {}], "properties": [{}, {"a": {}}, {"a": {"type": "string"}}],
    "required": [["a"], ["none"], ["a", "a"]], "enum": [[], ["a", "a"], [1], [None]], "pattern": ["[", "(?=a)", "a"], "format": ["none", "int32"], "maxLength": [-1, 0, 3], "minimum": [5, 1.5],
    "x-kubernetes-list-type": ["map", "set", "atomic", "odd"], "x-kubernetes-list-map-keys": [["a"], ["none"], [], ["a", "a"]], "x-kubernetes-map-type": ["odd", "atomic", "granular"],
    "x-kubernetes-preserve-unknown-fields": [False, True], "x-kubernetes-int-or-string": [True, False], "x-kubernetes-embedded-resource": [True, False],
    "allOf": [[{"type": "string"}], [{"properties": {"a": {"minimum": 1}}}], [{"nullable": True}], [{"required": ["a"]}], [{"default": 1}], [{}], [{"properties": {"odd": {}}}]],
    "anyOf": [[{"type": "integer"}, {"type": "string"}], [{"x-kubernetes-int-or-string": True}], [{"additionalProperties": {}}]], "not": [{"items": {"pattern": "a"}}, {"description": "a"}, {"required": ["a"]}],
    "x-kubernetes-validations": [[{}], [{"rule": " "}], [{"rule": "true", "message": " "}], [{"rule": "true\n", "message": ""}], [{"rule": "self.a == 1"}], [{"rule": "self == oldSelf"}],
                                 [{"rule": "true", "fieldPath": "a"}, {"rule": "true", "fieldPath": ".a"}], [{"rule": "true", "optionalOldSelf": True}]],
    "nonsense": [1], "example": [1, {"a": None}], "externalDocs": [{"url": "a"}], "title": ["A"], "description": [1],
}


def schemas_in(schema):
    """It, and all below it."""
    yield schema
    below = [*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties"), schema.get("not"), *schema.get("allOf", []), *schema.get("anyOf", [])]
    for other in below:
        if isinstance(other, dict):
            yield from schemas_in(other)


def paths_in(schema, at=""):
    """(JSON path, schema) of all that simple paths lead to."""
    for name, property in schema.get("properties", {}).items():
        path = f"{at}.{name}"
        yield path, property
        yield from paths_in(property, path)


class Definitions:
    def __init__(self, dice, group):
        self.dice, self.group = dice, group
        self.schemas, self.rules = Schemas(dice), Rules(dice)
        self.chance, self.some = self.schemas.chance, self.schemas.some

    def root(self):
        out = {"type": "object", "properties": {"spec": self.schemas.object(2)}}
        if self.chance(0.7):
            out["properties"]["status"] = self.schemas.object(1)
        if self.chance(0.2):
            out["properties"]["data"] = self.schemas.schema(1)
        if self.chance(0.05):
            out["properties"]["metadata"] = {"type": "object", "properties": {"name": {"type": "string", "maxLength": 2}}}
        out |= self.some(0.1, required=["spec"]) | self.some(0.05, x_kubernetes_preserve_unknown_fields=True)
        if self.chance(0.5):
            self.rules.add(out)
        return out

    def scale(self, schema):
        """Lets the schema have what /scale shows."""
        for part, fields in (("spec", {"replicas": {"type": "integer"}}), ("status", {"replicas": {"type": "integer"}, "selector": {"type": "string"}})):
            schema["properties"].setdefault(part, {"type": "object"}).setdefault("properties", {}).update(copy.deepcopy(fields))
        return {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas", **self.some(0.6, labelSelectorPath=".status.selector")}

    def version(self, name, schema):
        subresources = self.some(0.6, status={})
        if self.chance(0.4):
            subresources["scale"] = self.scale(schema)
        out = {"name": name, "served": True, "storage": False, "schema": {"openAPIV3Schema": schema}, **self.some(0.9, subresources=subresources)}
        paths = list(paths_in(schema))
        if self.chance(0.5):
            out["additionalPrinterColumns"] = [self.column(*self.dice.choice(paths)) for _ in range(self.dice.randint(1, 3))]
        fields = [path for path, s in paths if s.get("type") in ("string", "integer", "boolean") and "metadata" not in path and "-" not in path]
        if fields and self.chance(0.5):
            out["selectableFields"] = [{"jsonPath": path} for path in self.dice.sample(fields, min(len(fields), self.dice.randint(1, 2)))]
        return out

    def column(self, path, schema):
        kind = schema.get("type", "string")
        if kind not in ("string", "integer", "number", "boolean") or self.chance(0.2):
            kind = self.dice.choice(["string", "integer", "number", "boolean", "date"])
        path = path.replace("-", r"\-") if self.chance(0.1) else self.dice.choice([path, path, path, path + "[0]", path + "[*]", path + ".a", ".metadata.name", ".metadata.labels.l", ".metadata.creationTimestamp"])
        return {"name": "C" + str(self.dice.randrange(9)), "type": kind, "jsonPath": path, **self.some(0.2, priority=1, description="A column.", format="int32")}

    def right(self):
        plural = self.dice.choice(["things", "boxes"])
        names = {"plural": plural, "kind": plural[:-1].capitalize(), **self.some(0.5, singular=plural[:-1], shortNames=["t" + plural[0]], categories=["all"], listKind="Some" + plural.capitalize())}
        schema = self.root()
        versions = [self.version("v1", schema)]
        for name in self.dice.sample(["v1beta1", "v2", "v1alpha1"], self.dice.choice([0, 0, 1, 2])):
            versions.append(self.version(name, copy.deepcopy(schema) if self.chance(0.5) else self.root()))
        for version in versions[1:]:
            version |= self.some(0.15, deprecated=True) | self.some(0.1, served=False)
            if version.get("deprecated") and self.chance(0.4):
                version["deprecationWarning"] = "is old"
        self.dice.choice(versions)["storage"] = True
        return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{plural}.{self.group}"},
                "spec": {"group": self.group, "scope": self.dice.choice(["Namespaced", "Namespaced", "Cluster"]), "names": names, "versions": versions}}

    @staticmethod
    def plain(definition):
        """A copy without what makes most of the wrong ones wrong."""
        out = copy.deepcopy(definition)
        for version in out["spec"]["versions"]:
            for schema in schemas_in(version["schema"]["openAPIV3Schema"]):
                schema.pop("x-kubernetes-validations", None)
                schema.pop("default", None)
        return out

    def wrong(self, definition):
        """A copy with something odd in it. It may still be right."""
        out = copy.deepcopy(definition)
        for _ in range(self.dice.randint(1, 2)):
            if self.chance(0.7):
                whole = self.dice.choice(out["spec"]["versions"]).get("schema") or {}
                schema = self.dice.choice(list(schemas_in(whole.get("openAPIV3Schema", {}))))
                key = self.dice.choice(list(ODD))
                if self.chance(0.15) and schema:
                    schema.pop(self.dice.choice(list(schema)))
                else:
                    schema[key] = copy.deepcopy(self.dice.choice(ODD[key]))
            else:
                self.change_spec(out)
        return out

    def change_spec(self, definition):
        spec, meta = definition["spec"], definition["metadata"]
        version = self.dice.choice(spec["versions"])
        self.dice.choice([
            lambda: spec.update(scope=self.dice.choice(["", "Odd", "Cluster"])), lambda: spec.update(group=self.dice.choice(["", "odd", "a b.c", "x.k8s.io"])),
            lambda: spec["names"].update(self.dice.choice([{"kind": ""}, {"kind": "a b"}, {"plural": "A"}, {"shortNames": ["A", "a"]}, {"listKind": spec["names"]["kind"]}, {"categories": ["A B"]}, {"singular": "X"}])),
            lambda: version.update(self.dice.choice([{"storage": True}, {"storage": False}, {"name": "v1"}, {"name": "V 1"}, {"served": False}, {"schema": {}}, {"schema": None}, {"deprecationWarning": "a"}, {"nonsense": 1},
                                                     {"deprecated": True, "deprecationWarning": ""}, {"subresources": {"status": None}}, {"subresources": {"scale": {}}}])),
            lambda: version.update(subresources={"scale": {"specReplicasPath": self.dice.choice(["spec.a", ".status.a", ".spec.a[0]", ".spec", ".spec.a b"]), "statusReplicasPath": self.dice.choice([".spec.a", ".status.a"]),
                                                           "labelSelectorPath": self.dice.choice(["a", ".metadata.a", ".status.a", ""])}}),
            lambda: version.update(additionalPrinterColumns=[{"name": self.dice.choice(["A", ""]), "type": self.dice.choice(["string", "odd", ""]), "jsonPath": self.dice.choice([".a", "a", "", ".a[", "{.a}", ".a[?(@.b=='c')]"]),
                                                              "format": self.dice.choice(["", "odd"])}]),
            lambda: version.update(selectableFields=[{"jsonPath": path} for path in self.dice.sample([".spec", ".spec.a", ".metadata.name", "", "a", ".spec.a", ".spec.b.c", ".none", ".spec.x-y"], 2)]),
            lambda: spec.update(conversion=self.dice.choice([{}, {"strategy": "Odd"}, {"strategy": "Webhook"}, {"strategy": "None", "webhook": {}}, {"strategy": "None"}])),
            lambda: spec.update(preserveUnknownFields=self.dice.choice([True, False])), lambda: meta.update(name="a.b"),
            lambda: meta.update(self.dice.choice([{"labels": {"a b": "c"}}, {"annotations": {"api-approved.kubernetes.io": "unapproved"}}, {"finalizers": ["a"]}, {"generation": 7}])),
        ])()
