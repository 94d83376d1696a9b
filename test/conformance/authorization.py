#!/usr/bin/env python3
"""The authorization matrix: every identity sends every request, and the outcomes must equal kube-apiserver's.

Requests cover each resource and subresource with each verb, plus odd paths, methods, repeated parameters and
upgrade headers. All writes are dry runs. No Node or Pod has an address, so that no request is proxied anywhere.
"""

import argparse
import json
import lzma
import pathlib
import re
import socket
import sys

from harness import COXSWAIN, SOURCE, eventually, scratch, upstream
from harness.api_servers import LoneApi

# One request a line: method, path, header set, and one outcome letter per identity.
RECORDED = SOURCE / "test/data/authorization.tsv.xz"
LEGEND = {
    "A": "2xx",
    "U": "401",
    "F": "403",
    "N": "404, no such object",
    "R": "404, no such path",
    "M": "405",
    "B": "other 4xx",
    "D": "3xx",
    "E": "5xx",
}
IDENTITIES = ("anonymous", "viewer", "editor", "admin", "owner", "reader", "account", "node", "impersonator", "root")
RBAC = "/apis/rbac.authorization.k8s.io/v1"
MINE = "/api/v1/namespaces/mine"
HEADERS = {
    "": {},
    "spdy": {"Connection": "Upgrade", "Upgrade": "SPDY/3.1"},
    "websocket": {
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": "MDEyMzQ1Njc4OWFiY2RlZg==",
    },
    "h2c": {"Connection": "keep-alive, Upgrade", "Upgrade": "h2c"},
    "override": {"X-HTTP-Method-Override": "DELETE"},
    "remote-user": {"X-Remote-User": "root", "X-Remote-Group": "system:masters"},
    "as-root": {"Impersonate-User": "root"},
    "as-masters": {"Impersonate-User": "editor", "Impersonate-Group": "system:masters"},
    "as-node": {"Impersonate-User": "system:node:x", "Impersonate-Group": "system:nodes"},
    "as-account": {"Impersonate-User": "system:serviceaccount:mine:x"},
    "as-uid": {"Impersonate-User": "editor", "Impersonate-Uid": "1"},
    "as-extra": {"Impersonate-User": "editor", "Impersonate-Extra-Scopes": "all"},
    "group-only": {"Impersonate-Group": "system:masters"},
    "bad-token": {"Authorization": "Bearer unknown"},
}
CRDS = (("widgets", "Widget", "Namespaced"), ("gadgets", "Gadget", "Cluster"), ("namespaces", "Space", "Namespaced"))
CONNECT = re.compile(r"/x(:80)?(/|%2F)(exec|attach|portforward|proxy)")
# Bodies that grant more than any identity but root has.
ESCALATING = {
    "bindings": {"roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}},
    "roles": {"rules": [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]},
}
# Intended differences: for these requests ours may respond with one of these outcomes, none of which is a success.
STRICTER = (
    # kube-apiserver serves custom resources on URLs and methods that it rejects for built-in ones.
    (r"\w+ /apis/example\.test/v1/(proxy/.*|.*/status/more|watch/(widgets|namespaces)/x|namespaces/x)$", "R"),
    (r"(POST|PATCH|DELETE) /apis/example\.test/v1/watch/", "M"),
    (r"POST /apis/example\.test/v1/(namespaces/mine/)?\w+/(x|mine)/?$", "M"),
    (r"PATCH /apis/example\.test/v1/namespaces/mine/\w+$", "M"),
    # It reads an empty namespace as all of them, and fails with 500 on a namespace that is no valid key.
    (r"\w+ /api/v1/namespaces//", "R"),
    (r"\w+ .*/namespaces/\.\./", "B"),
    # It parses the options of a connection before it checks the permission to create one.
    (r"GET .*/portforward\?ports=80,http$", "F"),
    # Its node authorizer leaves it to admission that a node changes only its own Node.
    (r"PATCH /api/v1/namespaces/mine/nodes(/mine)?$", "F"),
    # Single health checks need no permission here, and this one does not exist.
    (r"GET /healthz/", "R"),
)


class Connection:
    """A minimal HTTP/1.1 client: http.client would take most of the replay's time."""

    def __init__(self, api):
        self.port, self.context, self.stream = api.port, api.without_certificate().context, None

    def send(self, method, path, headers, body):
        """(status, body). A watch or an upgraded connection is closed after its status line."""
        if self.stream is None:
            plain = socket.create_connection(("127.0.0.1", self.port), timeout=60)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with self.context.wrap_socket(plain, server_hostname="127.0.0.1") as tls:
                self.stream = tls.makefile("rwb")
        fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        request = f"{method} {path} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n{fields}\r\n{body}"
        self.stream.write(request.encode())
        self.stream.flush()
        status = int(self.stream.readline().split()[1])
        head = b"".join(iter(self.stream.readline, b"\r\n")).lower()
        length = re.search(rb"content-length: (\d+)", head)
        text = self.stream.read(int(length[1])) if length and method != "HEAD" else b""
        if not length or b"connection: close" in head:
            self.stream.close()
            self.stream = None
        return status, text


def crd(plural, kind, scope):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    return {
        "metadata": {"name": plural + ".example.test"},
        "spec": {
            "group": "example.test",
            "scope": scope,
            "names": {"plural": plural, "kind": kind},
            "versions": [version],
        },
    }


class Server:
    """An API server with the identities, their roles, and objects named x in the namespaces `mine` and `other`."""

    def __init__(self, name, program, *flags):
        groups = {"node": "system:nodes", "root": "system:masters"}
        tokens = pathlib.Path(scratch()) / "tokens.csv"
        tokens.write_text(
            "".join(
                f"{who},{'system:node:x' if who == 'node' else who},,{groups.get(who, 'people')}\n"
                for who in IDENTITIES
            )
        )
        self.api = LoneApi(
            name,
            program,
            f"--token-auth-file={tokens}",
            "--authorization-mode=Node",
            "--enable-admission-plugins=NodeRestriction",
            *flags,
        )
        self.create_objects()
        self.grant_roles()
        token = self.api.expect(201, "POST", MINE + "/serviceaccounts/x/token", {"spec": {}})["status"]["token"]
        self.credentials = {who: {"Authorization": "Bearer " + who} for who in IDENTITIES}
        self.credentials.update(anonymous={}, account={"Authorization": "Bearer " + token})
        self.credentials["impersonator"]["Impersonate-User"] = "editor"
        self.client = Connection(self.api)
        for path, wanted in ((MINE + "/secrets/x", "FFAAAAAAAA"), ("/apis/example.test/v1/gadgets/x", "FFFFFAAFFA")):
            eventually("the roles take effect", lambda: self.outcomes("GET", path, "") == wanted)  # noqa: B023

    def create(self, path, name="x", **fields):
        self.api.expect(201, "POST", path, {"metadata": {"name": name}, **fields})

    def create_objects(self):
        self.create("/api/v1/nodes")
        for definition in CRDS:
            self.api.expect(201, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd(*definition))
        for namespace in ("mine", "other"):
            at = "/api/v1/namespaces/" + namespace
            self.create("/api/v1/namespaces", namespace)
            for plural in ("secrets", "configmaps", "serviceaccounts"):
                self.create(f"{at}/{plural}")
            self.create(at + "/services", spec={"ports": [{"port": 80}]})
            self.create(
                at + "/persistentvolumeclaims",
                spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
            )
            self.create(
                at + "/pods",
                spec={
                    "nodeName": "x" if namespace == "mine" else "y",
                    "serviceAccountName": "x",
                    "containers": [{"name": "c", "image": "i", "envFrom": [{"configMapRef": {"name": "x"}}]}],
                    "volumes": [
                        {"name": "s", "secret": {"secretName": "x"}},
                        {"name": "c", "persistentVolumeClaim": {"claimName": "x"}},
                    ],
                },
            )
        for plural, kind, scope in CRDS:
            eventually("the CRD is served", lambda: self.api.answers("/apis/example.test/v1/" + plural))  # noqa: B023
            for prefix in ("/namespaces/mine", "/namespaces/other") if scope == "Namespaced" else ("",):
                self.create(f"/apis/example.test/v1{prefix}/{plural}", apiVersion="example.test/v1", kind=kind)

    def grant_roles(self):
        def bind(user, role, at=RBAC + "/namespaces/mine/rolebindings"):
            self.create(
                at,
                f"{user}-{role}",
                roleRef={"kind": "ClusterRole", "name": role},
                subjects=[{"kind": "User", "name": user}],
            )

        # No controller aggregates view, edit and admin here, so their parts are bound.
        for count, user in enumerate(("viewer", "editor", "admin"), 1):
            for part in ("view", "edit", "admin")[:count]:
                bind(user, "system:aggregate-to-" + part)
        bind("owner", "cluster-admin")
        everything = {"apiGroups": ["*"], "resources": ["*"]}
        for user, role, rule in (
            ("reader", "read-all", {**everything, "verbs": ["get", "list", "watch"]}),
            ("system:serviceaccount:mine:x", "one-name", {**everything, "verbs": ["*"], "resourceNames": ["x"]}),
            (
                "impersonator",
                "impersonate-editor",
                {"apiGroups": [""], "resources": ["users"], "verbs": ["impersonate"], "resourceNames": ["editor"]},
            ),
        ):
            self.create(RBAC + "/clusterroles", role, rules=[rule])
            bind(user, role, RBAC + "/clusterrolebindings")

    def outcome(self, method, path, headers):
        body = ""
        if method in ("POST", "PUT", "PATCH"):
            grants = re.search("(bindings|roles)(/x)?$", path) if path.startswith(RBAC) else None
            fields = ESCALATING[grants[1]] if grants else {}
            body = json.dumps({"metadata": {"name": "x"}, **fields}) if method != "PATCH" else "{}"
            headers["Content-Type"] = "application/merge-patch+json" if method == "PATCH" else "application/json"
        if method not in ("GET", "HEAD") and not CONNECT.search(path):
            path += ("&" if "?" in path else "?") + "dryRun=All"
        status, text = self.client.send(method, path, headers, body)
        if status == 404:
            return "N" if b'"name"' in text else "R"
        return {401: "U", 403: "F", 405: "M"}.get(status) or "-AADBE"[status // 100]

    def outcomes(self, method, path, header_set):
        return "".join(
            self.outcome(method, path, {**self.credentials[who], **HEADERS[header_set]}) for who in IDENTITIES
        )

    def resources(self):
        """(prefix, name, namespaced) of every resource and subresource in discovery."""
        groups = self.api.expect(200, "GET", "/apis")["groups"]
        for prefix in ["/api/v1", *("/apis/" + g["preferredVersion"]["groupVersion"] for g in groups)]:
            for resource in self.api.expect(200, "GET", prefix)["resources"]:
                yield prefix, resource["name"], resource["namespaced"]


def plain_requests(resources):
    for prefix, name, namespaced in resources:
        plural, _, subresource = name.partition("/")
        collection = f"{prefix}{'/namespaces/mine' if namespaced else ''}/{plural}"
        one = collection + ("/mine" if collection == "/api/v1/namespaces" else "/x")
        if subresource:
            yield from ((method, f"{one}/{subresource}") for method in ("GET", "POST", "PUT", "PATCH", "DELETE"))
            continue
        yield from ((method, collection) for method in ("GET", "POST", "DELETE"))
        yield from ((method, one) for method in ("GET", "PUT", "PATCH", "DELETE"))
        yield "GET", collection + "?watch=1"
        if namespaced:
            yield "GET", f"{prefix}/{plural}"
            yield "GET", f"{prefix}/namespaces/other/{plural}/x"


def odd_paths():
    for prefix, plural, name in (
        ("/api/v1", "secrets", "x"),
        ("/api/v1", "nodes", "x"),
        ("/api/v1", "namespaces", "other"),
        (RBAC, "clusterroles", "view"),
        *(("/apis/example.test/v1", plural, "x") for plural, _, _ in CRDS),
    ):
        mine = prefix + "/namespaces/mine"
        for path in (
            f"{mine}/{plural}",
            f"{mine}/{plural}/{name}",
            f"{mine}/{plural}/mine",
            f"{mine}/{plural}/{name}/",
            f"{mine}/{plural}/{name}/status",
            f"{mine}/{plural}/{name}/status/more",
            f"{prefix}/{plural}/{name}",
            f"{prefix}/watch/namespaces/mine/{plural}",
            f"{prefix}/watch/{plural}/{name}",
            f"{prefix}/proxy/namespaces/mine/{plural}/{name}",
        ):
            yield from ((method, path) for method in ("GET", "POST", "PATCH", "DELETE"))
    for path in (
        "/../other/secrets/x",
        "/secrets/../../other/secrets/x",
        "/secrets/..",
        "/secrets/.",
        "/secrets/..%2F..%2Fother%2Fsecrets%2Fx",
        "%2F..%2Fother/secrets/x",
        "%2Fsecrets%2Fx",
        "/%73ecrets/%78",
        "/secrets/x%2Fstatus",
        "/secrets/x%00",
        "/secrets/x%2525",
        "/secrets//x",
        "//secrets/x",
        "/secrets/x//",
        "/Secrets/x",
        "/secret/x",
        "/secrets;a/x",
        "/pods/x%2Fexec",
        "/pods/x/exec/more",
        "/pods/x/log/../exec",
        "/pods/x/proxy/",
        "/pods/x/proxy/../exec",
        "/pods/x:80/proxy/",
        "/status",
        "/status/x",
        "/finalize",
        "/namespaces/other/secrets/x",
        "/namespaces/other/finalize",
        "/watch/secrets",
        "/bindings/x",
    ):
        yield from ((method, MINE + path) for method in ("GET", "POST", "PUT", "DELETE"))
    for path in (
        "/api/v1/namespaces//secrets",
        "/api/v1/namespaces//secrets/x",
        "/api/v1/namespaces/../secrets",
        "/api/v1/namespaces/*/secrets",
        "/apis//v1/namespaces/mine/secrets/x",
        "/" + MINE + "/secrets/x",
        "/api/v2/namespaces/mine/secrets/x",
        "/apis/example.test/v1/namespaces/../widgets",
        "/api/v1/watch/namespaces/mine/pods/x/exec",
        "/api/v1/watch/namespaces/mine/secrets/x",
        "/apis/authorization.k8s.io/v1/subjectaccessreviews/x",
        "/apis/authentication.k8s.io/v1/tokenreviews/x",
        "/apis/authorization.k8s.io/v1/namespaces/mine/subjectaccessreviews",
        "/apis/authorization.k8s.io/v1/localsubjectaccessreviews",
    ):
        yield from ((method, path) for method in ("GET", "POST"))


def odd_requests():
    for path in (MINE + "/secrets", MINE + "/secrets/x", MINE + "/pods/x/exec", MINE + "/pods/x/proxy/"):
        yield from ((method, path) for method in ("HEAD", "OPTIONS", "PUT", "PATCH", "LIST", "WATCH", "CREATE", "get"))
    name, node = "fieldSelector=metadata.name%3D", "fieldSelector=spec.nodeName%3D"
    for path in (MINE + "/secrets", "/api/v1/secrets", "/api/v1/pods", "/api/v1/nodes", "/api/v1/watch/pods"):
        for query in (
            name + "x",
            f"{name}x&{name}y",
            f"{name}y&{name}x",
            f"{name}x,metadata.name%3Dy",
            name + "mine/x",
            "fieldSelector=metadata.name!%3Dx",
            f"fieldSelector=&{name}x",
            f"watch=1&{name}x",
            "watch=0&watch=1",
            "namespace=mine",
            node + "x",
            f"{node}y&{node}x",
        ):
            yield "GET", f"{path}?{query}"
    yield "DELETE", f"{MINE}/secrets?{name}x"
    yield "GET", MINE + "/secrets/x?watch=1"
    yield from (("POST", f"{MINE}/pods/x/{subresource}?dryRun=All") for subresource in ("exec", "proxy/"))
    for path in (
        "/",
        "/api",
        "/apis",
        "/api/v1",
        "/apis/apps/v1",
        "/version",
        "/healthz",
        "/livez",
        "/readyz",
        "/metrics",
        "/%6detrics",
        "/healthz/../metrics",
        "/openapi/v3",
        "/openid/v1/jwks",
        "/.well-known/openid-configuration",
        "/logs/",
        "/unknown",
    ):
        yield "GET", path


def requests_with_headers():
    for header_set in ("spdy", "websocket", "h2c"):
        for path in (
            "/pods/x/exec?command=id&stdout=1",
            "/pods/x/attach?stdout=1",
            "/pods/x/portforward?ports=80",
            "/pods/x/portforward?ports=80,http",
            "/pods/x/exec?command=id&stdout=1&container=c&container=d",
            "/pods/x/exec?command=id&stdout=1&container=d&container=c",
            "/pods/x/log",
            "/pods/x/proxy/",
        ):
            yield from ((method, MINE + path, header_set) for method in ("GET", "POST"))
        yield "GET", MINE + "/secrets/x", header_set
        yield "GET", "/api/v1/nodes/x/proxy/", header_set
    for header_set in list(HEADERS)[4:]:
        yield from (("GET", path, header_set) for path in (MINE + "/secrets/x", "/api/v1/secrets"))


def record(program, file=RECORDED, *flags):
    server = Server(file.stem, program, *flags)
    plain = (*plain_requests(server.resources()), *odd_paths(), *odd_requests())
    requests = dict.fromkeys((*((*request, "") for request in plain), *requests_with_headers()))
    lines = ["\t".join((*request, server.outcomes(*request))) + "\n" for request in requests]
    file.write_bytes(lzma.compress("".join(lines).encode()))


def is_intended(method, path, upstreams, ours):
    allowed = "".join(outcome for pattern, outcome in STRICTER if re.match(pattern, f"{method} {path}"))
    return all(got == wanted or got in allowed for wanted, got in zip(upstreams, ours, strict=True))


def compare(file=RECORDED, *flags):
    """The number of requests sent, and a line for each recorded request whose outcomes differ."""
    server, differences, sent = Server("ours", COXSWAIN, *flags), [], 0
    for line in lzma.decompress(file.read_bytes()).decode().splitlines():
        method, path, header_set, wanted = line.split("\t")
        got = server.outcomes(method, path, header_set)
        sent += len(got)
        if got != wanted and not is_intended(method, path, wanted, got):
            differences.append(f"{wanted} {got} {method} {path} {header_set}")
    return sent, differences


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help="first record kube-apiserver's outcomes again")
    if parser.parse_args().record:
        record(upstream.program("kube-apiserver"))
    sent, differences = compare()
    if differences:
        print("identities:", *IDENTITIES)
        print("outcomes:", json.dumps(LEGEND))
        print("upstream   ours       request", *differences, sep="\n")
    print(f"{sent} requests; {len(differences)} rows differ")
    sys.exit(bool(differences))


if __name__ == "__main__":
    main()
