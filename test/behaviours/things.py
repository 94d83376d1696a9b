"""A small client of the Kubernetes API, over HTTPS and JSON."""
import http.client
import json
import ssl
import threading
import urllib.parse

from harness import Failure

KINDS = {"merge": "application/merge-patch+json", "json": "application/json-patch+json", "strategic": "application/strategic-merge-patch+json",
         "apply": "application/apply-patch+yaml"}


class Refused(Failure):
    """What the server answers instead of what was asked for."""

    def __init__(self, method, path, code, body):
        self.code = code
        try:
            self.status = json.loads(body)
        except ValueError:
            self.status = {}
        self.reason = self.status.get("reason", "")
        self.message = self.status.get("message", body)
        super().__init__(f"{method} {path}: {code} {self.reason}: {self.message}")


class Api:
    """Of one server, as whom the certificate names. Each thread keeps a connection."""

    def __init__(self, url, ca, cert=None, key=None, headers=None):
        self.host = urllib.parse.urlsplit(url).netloc
        self.tls = ssl.create_default_context(cafile=ca)
        if cert:
            self.tls.load_cert_chain(cert, key)
        self.headers = headers or {}
        self.mine = threading.local()
        self.known = {}

    def connect(self, timeout=60):
        return http.client.HTTPSConnection(self.host, context=self.tls, timeout=timeout)

    def ask(self, method, path, body=None, headers=None):
        """The answer's code, headers and text."""
        for last in (False, True):
            if getattr(self.mine, "connection", None) is None:
                self.mine.connection = self.connect()
            connection = self.mine.connection
            try:
                connection.request(method, path, body, {**self.headers, **(headers or {})})
                answer = connection.getresponse()
                return answer.status, answer.headers, answer.read().decode()
            except (http.client.RemoteDisconnected, ConnectionError):
                # One that rested may have been closed meanwhile.
                self.mine.connection = None
                if last:
                    raise

    def call(self, method, path, thing=None, kind="application/json", accept="application/json", **query):
        """What a call answers, as an object. Refused when that is an error."""
        if query:
            path += ("&" if "?" in path else "?") + urllib.parse.urlencode({k: str(v).lower() if isinstance(v, bool) else v for k, v in query.items()})
        body = thing if thing is None or isinstance(thing, str) else json.dumps(thing)
        code, _, text = self.ask(method, path, body, {"accept": accept, **({"content-type": kind} if body is not None else {})})
        if code >= 400:
            raise Refused(method, path, code, text)
        return json.loads(text) if text.startswith("{") else text

    def get(self, path, **query):
        return self.call("GET", path, **query)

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
        return self.api.get(self.at(name, sub), **query)

    def list(self, **query):
        return self.api.get(self.path, **query)

    def items(self, **query):
        return self.list(**query)["items"]

    def names(self, **query):
        return sorted(i["metadata"]["name"] for i in self.items(**query))

    def create(self, thing, **query):
        return self.api.call("POST", self.path, {**self.type, **thing}, **query)

    def update(self, thing, sub=None, **query):
        return self.api.call("PUT", self.at(thing["metadata"]["name"], sub), {**self.type, **thing}, **query)

    def patch(self, name, patch, kind="merge", sub=None, **query):
        return self.api.call("PATCH", self.at(name, sub), patch, KINDS[kind], **query)

    def apply(self, thing, manager="tester", **query):
        return self.api.call("PATCH", self.at(thing["metadata"]["name"]), {**self.type, **thing}, KINDS["apply"], fieldManager=manager, **query)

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
        self.connection = things.api.connect(seconds)
        query = urllib.parse.urlencode({"watch": "true", "timeoutSeconds": seconds, **query})
        self.connection.request("GET", f"{things.path}?{query}", headers=things.api.headers)
        self.answer = self.connection.getresponse()
        if self.answer.status != 200:
            raise Refused("GET", things.path, self.answer.status, self.answer.read().decode())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()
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
