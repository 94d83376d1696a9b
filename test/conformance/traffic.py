"""Random requests for the objects of a definition."""
import copy
import json
import urllib.parse

from conformance.schemas import Schemas

OWN_OF_METADATA = ("uid", "resourceVersion", "creationTimestamp", "managedFields", "generation")
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
PARTIAL = "application/json;as=PartialObjectMetadata;v=v1;g=meta.k8s.io"


def version_of(definition, name):
    return next(v for v in definition["spec"]["versions"] if v["name"] == name)


class Traffic:
    def __init__(self, dice, definition):
        self.dice = dice
        self.schemas = Schemas(dice)
        self.chance, self.some = self.schemas.chance, self.schemas.some
        self.last = {}  # by path: the object as it was last told, without what is a server's own
        self.use(definition)

    def use(self, definition):
        self.definition, self.spec = definition, definition["spec"]
        self.served = [v["name"] for v in self.spec["versions"] if v.get("served")]

    def collection(self, version, everywhere=False):
        namespace = "" if self.spec["scope"] == "Cluster" or everywhere else "/namespaces/default"
        return f"/apis/{self.spec['group']}/{version}{namespace}/{self.spec['names']['plural']}"

    def name(self):
        return self.dice.choice(["o1", "o1", "o2", "o3"])

    def values(self, version, wrong=0.03):
        schema = version_of(self.definition, version)["schema"]["openAPIV3Schema"]
        return {k: self.schemas.value(v, wrong) for k, v in schema.get("properties", {}).items() if k != "metadata" and self.chance(0.9)}

    def object(self, version, name):
        metadata = {"name": name, **self.some(0.3, labels=lambda: {"l": self.dice.choice(["a", "b"])}, annotations={"a": "1"}), **self.some(0.02, finalizers=["a/b"], generation=5, labels={"a b": "c"}, nonsense=1, generateName="a")}
        out = {"apiVersion": f"{self.spec['group']}/{version}", "kind": self.spec["names"]["kind"], "metadata": metadata, **self.values(version)}
        if self.chance(0.02):
            out.update(self.dice.choice([{"kind": "Other"}, {"apiVersion": "v1"}, {"unknown": 1}, {"metadata": None}, {"spec": None}, {"kind": None}]))
        return out

    def next(self):
        version = self.dice.choice(self.served)
        makers = [self.create] * 3 + [self.put] * 3 + [self.apply] * 4 + [self.merge_patch] * 3 + [self.json_patch] * 3 + [self.read, self.list, self.list, self.scale, self.status, self.status, self.delete]
        request = self.dice.choice(makers)(version, self.name())
        if request["method"] in ("POST", "PUT", "PATCH"):
            options = self.some(0.08, dryRun="All", fieldValidation=lambda: self.dice.choice(["Strict", "Strict", "Ignore", "Warn"]))
            request["path"] += ("&" if "?" in request["path"] else "?") + urllib.parse.urlencode({"fieldManager": self.dice.choice(["m1", "m2"]), **options})
        return request

    def create(self, version, name):
        return {"method": "POST", "path": self.collection(version), "body": self.object(version, name)}

    def known(self, version, name):
        """What is there, to be changed and sent back."""
        out = copy.deepcopy(self.last.get(f"{self.collection(self.served[0])}/{name}") or self.object(version, name))
        out["apiVersion"] = f"{self.spec['group']}/{version}"
        if isinstance(out.get("metadata"), dict) and not self.chance(0.05):
            out["metadata"]["resourceVersion"] = "$resourceVersion"
        return out

    def put(self, version, name):
        out = self.known(version, name)
        values = self.values(version)
        for part in self.dice.sample(list(values), min(1, len(values))):
            out[part] = values[part]
        if self.chance(0.2):
            out["metadata"] = {**(out.get("metadata") or {}), "labels": {"l": self.dice.choice(["a", "c"])}}
        return {"method": "PUT", "path": f"{self.collection(version)}/{name}", "body": out}

    def status(self, version, name):
        request = self.dice.choice([self.put, self.put, self.merge_patch, self.apply])(version, name)
        request["path"] = request["path"].replace(f"/{name}", f"/{name}/status", 1)
        return request

    def apply(self, version, name):
        out = self.object(version, name)
        if self.chance(0.3):
            out["metadata"].pop("name", None) if isinstance(out["metadata"], dict) else None
        return {"method": "PATCH", "path": f"{self.collection(version)}/{name}" + self.dice.choice(["", "", "?force=true"]), "type": "application/apply-patch+yaml", "body": out}

    def merge_patch(self, version, name):
        patch = self.values(version, 0.1)
        if self.chance(0.2):
            patch["metadata"] = self.dice.choice([{"labels": {"l": None}}, {"annotations": {"b": "2"}}, {"resourceVersion": "$resourceVersion"}, {"resourceVersion": "1"}, {"name": "x"}, None, {"finalizers": None}])
        return {"method": "PATCH", "path": f"{self.collection(version)}/{name}", "type": self.dice.choice(["application/merge-patch+json"] * 12 + ["application/strategic-merge-patch+json"]), "body": patch}

    def json_patch(self, version, name):
        return {"method": "PATCH", "path": f"{self.collection(version)}/{name}", "type": "application/json-patch+json", "body": [self.operation(version, name) for _ in range(self.dice.randint(1, 2))]}

    def operation(self, version, name):
        there = list(self.pointers(self.last.get(f"{self.collection(self.served[0])}/{name}", {})))
        path, value = self.dice.choice(there) if there else ("/spec", {})
        operation = self.dice.choice(["add", "replace", "remove", "test", "copy", "move"])
        if operation == "test":
            return {"op": operation, "path": path, "value": value if self.chance(0.8) else 1}
        if operation in ("copy", "move"):
            return {"op": operation, "from": path, "path": self.dice.choice(there)[0] if there else "/spec/a"}
        path += self.dice.choice(["", "", "", "", "/none", "/-", "/0"])
        return {"op": operation, "path": path, **({} if operation == "remove" else {"value": self.dice.choice([value, 1, "b", None, [], {}])})}

    def pointers(self, thing, at=""):
        fields = thing.items() if isinstance(thing, dict) else enumerate(thing) if isinstance(thing, list) else ()
        for key, value in fields:
            path = at + "/" + str(key).replace("~", "~0").replace("/", "~1")
            yield path, value
            yield from self.pointers(value, path)

    def read(self, version, name):
        return {"method": "GET", "path": f"{self.collection(version)}/{name}" + self.dice.choice(["", "", "/status"]), "accept": self.dice.choice(["application/json", TABLE, PARTIAL])}

    def selector(self, version):
        fields = [f["jsonPath"][1:] for f in version_of(self.definition, version).get("selectableFields", [])] + ["metadata.name", "spec.none"]
        field = self.dice.choice(fields)
        values = {str(v) for o in self.last.values() for v in [self.at(o, field)] if v is not None} | {"o1", ""}
        return field + self.dice.choice(["=", "!="]) + self.dice.choice(sorted(values)).replace("\\", "\\\\").replace(",", "\\,").replace("=", "\\=")

    @staticmethod
    def at(thing, path):
        for name in path.split("."):
            thing = thing.get(name) if isinstance(thing, dict) else None
        return json.dumps(thing) if isinstance(thing, bool) else thing

    def list(self, version, _name):
        options = self.some(0.3, limit=lambda: self.dice.choice(["1", "2"]), fieldSelector=lambda: self.selector(version), labelSelector=lambda: self.dice.choice(["l=a", "l", "!l", "l in (a,c)", "l notin (a)", "a b"]))
        if self.chance(0.15):
            options = {"limit": "1"}
        query = urllib.parse.urlencode(options)
        if options == {"limit": "1"} and self.chance(0.5):
            query += "&continue=$continue"
        return {"method": "GET", "path": self.collection(version, self.chance(0.2)) + ("?" + query if query else ""), "accept": self.dice.choice(["application/json", "application/json", TABLE, TABLE, PARTIAL])}

    def scale(self, version, name):
        path = f"{self.collection(version)}/{name}/scale"
        replicas = self.dice.choice([0, 3, 3, -1, None, "a"])
        body = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": name, "namespace": "default", **self.some(0.5, resourceVersion="$resourceVersion")}, "spec": {"replicas": replicas}}
        if self.spec["scope"] == "Cluster":
            del body["metadata"]["namespace"]
        return self.dice.choice([{"method": "GET", "path": path}, {"method": "PUT", "path": path, "body": body},
                                 {"method": "PATCH", "path": path, "type": "application/merge-patch+json", "body": {"spec": {"replicas": replicas}}},
                                 {"method": "PATCH", "path": path, "type": "application/apply-patch+yaml", "body": {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": {"name": name}, "spec": {"replicas": replicas}}}])

    def delete(self, version, name):
        if self.chance(0.1):
            return {"method": "DELETE", "path": self.collection(version) + self.dice.choice(["", "?labelSelector=l%3Da", "?limit=1"])}
        options = self.some(0.15, preconditions={"uid": "$uid"}, propagationPolicy=lambda: self.dice.choice(["Background", "Foreground", "Orphan", "Odd"]), gracePeriodSeconds=5, dryRun=["All"])
        return {"method": "DELETE", "path": f"{self.collection(version)}/{name}", **({"body": {"apiVersion": "v1", "kind": "DeleteOptions", **options}} if options else {})}

    def note(self, request, answer):
        """Remembers what an answer tells of an object."""
        body, path = answer["body"], request["path"].split("?")[0]
        if answer["status"] >= 300 or "dryRun=All" in request["path"] or not isinstance(body, dict) or body.get("kind") != self.spec["names"]["kind"]:
            return
        known = copy.deepcopy(body)
        name = known["metadata"]["name"]
        for field in OWN_OF_METADATA:
            known["metadata"].pop(field, None)
        self.last[f"{self.collection(self.served[0])}/{name}"] = known
        if request["method"] == "DELETE":
            self.last.pop(path, None)
