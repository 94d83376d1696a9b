"""The objects of each resource, by the names that discovery gives them."""
import json
import urllib.parse

from harness import Failure
from harness.api import PATCHES, Api, Refused


class DiscoveringApi(Api):
    def __init__(self, *args, **kw):
        super().__init__(*args, **kw)
        self.known = {}

    def resources(self):
        """Where each is, by its name and by its name and group."""
        if not self.known:
            document = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
            for root in ("/api", "/apis"):
                for group in self.call("GET", root, accept=document)["items"]:
                    name = group["metadata"].get("name", "")
                    for resource in group["versions"][0]["resources"]:
                        version = group["versions"][0]["version"]
                        at = (f"{root}/{name}/{version}" if name else f"{root}/{version}", resource["scope"] == "Namespaced",
                              f"{name}/{version}" if name else version, resource["responseKind"]["kind"])
                        self.known.setdefault(resource["resource"], at)
                        self.known[f"{resource['resource']}.{name}"] = at
        return self.known

    def things(self, resource, namespace=None):
        """Of a namespace, or of all."""
        root, namespaced, group_version, kind = self.resources()[resource]
        within = f"/namespaces/{namespace}" if namespaced and namespace else ""
        return Things(self, f"{root}{within}/{resource.split('.')[0]}", group_version, kind)


class Things:
    """The objects of a resource."""

    def __init__(self, api, path, group_version="", kind=""):
        self.api, self.path, self.type = api, path, {"apiVersion": group_version, "kind": kind}

    def at(self, name, sub=None):
        return f"{self.path}/{name}" + (f"/{sub}" if sub else "")

    def get(self, name, sub=None, **query):
        return self.api.call("GET", self.at(name, sub), **query)

    def list(self, **query):
        return self.api.call("GET", self.path, **query)

    def items(self, **query):
        return self.list(**query)["items"]

    def names(self, **query):
        return sorted(i["metadata"]["name"] for i in self.items(**query))

    def create(self, thing, **query):
        return self.api.call("POST", self.path, {**self.type, **thing}, **query)

    def update(self, thing, sub=None, **query):
        return self.api.call("PUT", self.at(thing["metadata"]["name"], sub), {**self.type, **thing}, **query)

    def patch(self, name, patch, kind="merge", sub=None, **query):
        return self.api.call("PATCH", self.at(name, sub), patch, PATCHES[kind], **query)

    def apply(self, thing, manager="tester", **query):
        return self.api.call("PATCH", self.at(thing["metadata"]["name"]), {**self.type, **thing}, PATCHES["apply"], fieldManager=manager, **query)

    def change(self, name, how, sub=None):
        """Reads, changes by how(object) and writes, until nobody was faster."""
        while True:
            thing = self.get(name)
            how(thing)
            try:
                return self.update(thing, sub)
            except Refused as e:
                if e.code != 409:
                    raise

    def delete(self, name, **options):
        return self.api.call("DELETE", self.at(name), {"kind": "DeleteOptions", "apiVersion": "v1", **options})

    def delete_all(self, **query):
        return self.api.call("DELETE", self.path, **query)

    def gone(self, name):
        try:
            self.get(name)
        except Refused as e:
            return e.code == 404
        return False

    def watch(self, seconds=60, **query):
        return Watch(self, seconds, query)


class Watch:
    """Changes, as they come. Closes itself at the end of a with statement."""

    def __init__(self, things, seconds, query):
        query = urllib.parse.urlencode({"watch": "true", "timeoutSeconds": seconds, **query})
        self.answer = things.api.stream(f"{things.path}?{query}", timeout=seconds)
        if self.answer.status != 200:
            raise Refused("GET", things.path, self.answer.status, self.answer.read().decode())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.answer.close()

    def next(self):
        try:
            line = self.answer.readline()
        except TimeoutError:
            line = b""
        if not line:
            raise Failure("the watch ended before what was waited for")
        return json.loads(line)

    def until(self, what, name=None):
        """The object of the next change of this type, or for which what(object) is true."""
        while True:
            event = self.next()
            if name and event["object"]["metadata"]["name"] != name:
                continue
            if event["type"] == what if isinstance(what, str) else event["type"] != "DELETED" and what(event["object"]):
                return event["object"]

    def seen(self, count):
        events = [self.next() for _ in range(count)]
        return [(e["type"], e["object"]["metadata"]["name"]) for e in events]
