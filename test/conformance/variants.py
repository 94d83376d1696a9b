"""Requests for built-in kinds: the objects of test/data/kinds, and the right ones among them with each field set to some values, one field at a time."""
import copy
import json
import re

from harness import SOURCE

NAMESPACE = "n"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
TIME = "2001-02-03T04:05:06Z"
# The first one is the likeliest to be right.
VALUES = {"string": ["x", "", "A b/../!"], "integer": [1, 0, -1, 2000000000], "boolean": [True, False], "number": [1.5], "byte": ["eA==", ""],
          "Quantity": ["1", "0", "-1", "1500u"], "IntOrString": [1, 0, -1, "x", "150%"], "Time": [TIME], "MicroTime": [TIME[:-1] + ".000000Z"], "RawExtension": [{"a": 1}]}
# What many kinds hold is gone through in these alone.
HOMES = {"PodSpec": {"Pod"}, "JobSpec": {"Job"}, "ObjectMeta": {"ConfigMap"}, "PersistentVolumeSpec": {"PersistentVolume"}, "ResourceClaimSpec": {"ResourceClaim"},
         "JSONSchemaProps": set(), "ManagedFieldsEntry": set()}


def changed(thing, changes):
    """test/kinds/rules_test.cc says how changes are written."""
    out = copy.deepcopy(thing)
    for change in changes.split(" & ") if changes not in ("-", "") else ():
        pointer, _, value = change.partition(" ")
        *way, last = (word.replace("~1", "/").replace("~0", "~") for word in pointer.split("/")[1:])
        at = out
        for word in way:
            at = at[int(word) if isinstance(at, list) else word]
        if not value:
            del at[int(last) if isinstance(at, list) else last]
        elif isinstance(at, list):
            at.insert(len(at) if last == "-" else int(last), json.loads(value))
        else:
            at[last] = json.loads(value)
    return out


def sections():
    """(a right object, [(verb, changes)])"""
    for file in sorted((SOURCE / "test/data/kinds").glob("*.txt")):
        for section in re.split(r"^== ", file.read_text(), flags=re.M)[1:]:
            head, right, *lines = section.splitlines()
            cases = [m.groups("") for line in lines if (m := re.match(r"(?:[CGW]\d+ )*(?:([a-z][a-z-]+) )?([/-].*?) => ", line))]
            if head == "v1 Namespace":
                right = right.replace(f'"{NAMESPACE}"', '"other"')
            yield {**dict(zip(("apiVersion", "kind"), head.split())), **json.loads(right)}, cases


class Kind:
    """As `api` describes it."""

    def __init__(self, api, version, name):
        self.name, self.seen = name, set()
        root = ("/apis/" if "/" in version else "/api/") + version
        resources = api.get(root)["body"]["resources"]
        own = next(r for r in resources if r["kind"] == name and "/" not in r["name"])
        self.path = f"{root}{f'/namespaces/{NAMESPACE}' * own['namespaced']}/{own['name']}"
        self.is_stored = "update" in own["verbs"]
        self.has_status = any(r["name"] == own["name"] + "/status" for r in resources)
        self.types = json.loads(api.send("GET", "/openapi/v3" + root, {}, None)[2])["components"]["schemas"]
        self.schema = next(s for s in self.types.values() if any(k["kind"] == name for k in s.get("x-kubernetes-group-version-kind", ())))

    def resolve(self, schema):
        """(the type's name, its schema)"""
        name = schema.get("allOf", [schema])[0].get("$ref", "").rpartition("/")[2]
        return name.rpartition(".")[2], self.types.get(name, schema)

    def scalars(self, schema):
        name, schema = self.resolve(schema)
        return schema.get("enum", []) + next((VALUES[word] for word in (name, schema.get("format"), schema.get("type")) if word in VALUES), [])

    def likely(self, schema):
        if values := self.scalars(schema):
            return values[0]
        _, schema = self.resolve(schema)
        if "items" in schema:
            return [self.likely(schema["items"])]
        return {field: self.likely(schema["properties"][field]) for field in schema.get("required", ())}

    def variants(self, schema, there=None):
        """What may stand in place of `there`. A type is gone through once."""
        if values := self.scalars(schema):
            yield from values
            return
        name, schema = self.resolve(schema)
        if "items" in schema:
            first = there[0] if there else self.likely(schema["items"])
            yield from ([], [first, first], *([one] for one in self.variants(schema["items"], first)))
        elif "additionalProperties" in schema:
            inner = schema["additionalProperties"]
            key = "cpu" if self.resolve(inner)[0] == "Quantity" else "x"
            yield from ({}, {"A b!": self.likely(inner)}, *({**(there or {}), key: one} for one in self.variants(inner)))
        else:
            there = there or self.likely(schema)
            yield from ({}, there)
            if name not in self.seen and self.name in HOMES.get(name, {self.name}):
                self.seen.add(name)
                for field, inner in schema.get("properties", {}).items():
                    yield from ({**there, field: one} for one in self.variants(inner, there.get(field)))

    def made(self, thing):
        return [{"method": "POST", "path": self.path + "?dryRun=All", "body": thing}]

    def replaced(self, old, writes):
        """`old` is there while `writes` are tried on it: (subresource, object)."""
        path = f"{self.path}/{old['metadata']['name']}"

        def put(part, thing, query=""):
            return {"method": "PUT", "path": path + f"/{part}" * bool(part) + query, "body": {**thing, "metadata": {"resourceVersion": "$resourceVersion", **thing.get("metadata", {})}}}
        return [{"method": "POST", "path": self.path, "body": old},
                *[put("status", old)] * (self.has_status and "status" in old),
                {"method": "GET", "path": path + "?includeObject=None", "accept": TABLE},
                *(put(part, thing, "?dryRun=All") for part, thing in writes),
                {"method": "DELETE", "path": path + "?gracePeriodSeconds=0&propagationPolicy=Background"}]

    def each_field(self, right):
        writes = []
        for field, schema in self.schema["properties"].items():
            for value in self.variants(schema, right.get(field)) if field not in ("apiVersion", "kind") else ():
                part = "status" if field == "status" and self.has_status else ""
                writes.append((part, {**right, field: value}))
                if not part:
                    yield self.made(writes[-1][1])
        if self.is_stored:
            # Little of a pod's spec may change.
            yield self.replaced(right, [w for i, w in enumerate(writes) if w[0] or self.name != "Pod" or i % 10 == 0])


def scripts(api):
    """Lists of requests; each list needs nothing but the namespace."""
    kinds = {}
    for right, cases in sections():
        key = right["apiVersion"], right["kind"]
        if key not in kinds:
            kinds[key] = Kind(api, *key)
            yield from kinds[key].each_field(right)
        for verb, changes in cases:
            before, _, after = changes.rpartition(" -> ")
            old = changed(right, before)
            if verb in ("", "warns"):
                yield kinds[key].made(changed(old, after))
            else:
                yield kinds[key].replaced(old, [("" if verb.endswith("update") else verb, changed(old, after))])
