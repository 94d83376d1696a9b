"""Trials of what webhooks, an extender and an aggregated API server return. One mock on loopback plays them all."""

import functools
import json
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

from conformance.amplification.growth import Map, choices, grown
from conformance.amplification.plane import Plane, Trial
from harness import eventually, https_server
from harness.configured_api import config, kubeconfig, write

GROUP, CUSTOM = "/apis/mock.test/v1", "/apis/a.test/v2/things"
# The namespace controller lists it.
LISTED = GROUP + "/namespaces/listed/things"
SEAT = "mock.test/seat"  # the extender's resource
# For one field, and for each of two.
BYTES, ELEMENTS = 12_000_000, 4000
OPERATION = {
    "parameters": [{"$ref": "#/parameters/p1"}],
    "responses": {"200": {"schema": {"$ref": "#/definitions/d1"}}},
}
THING = {
    "apiVersion": "a.test/v2",
    "kind": "Thing",
    "metadata": "METADATA",
    "spec": {"list": [{}], "map": Map({"k~": 0})},
}
# By the path that returns them.
DOCUMENTS: dict[str, dict[str, Any]] = {
    GROUP: {"resources": [{"name": "r~", "kind": "R", "verbs": ["get"]}]},
    LISTED: {"metadata": {"resourceVersion": "1"}, "items": [{"metadata": {"name": "n~", "finalizers": ["f~"]}}]},
    "/openapi/v3": {"paths": Map({"p~": {"serverRelativeURL": "text"}})},
    "/openapi/v2": {
        "paths": Map({GROUP + "/r~": {"get": OPERATION}}),
        "parameters": {"p1": {"name": "p", "in": "query", "type": "string", "description": "text"}},
        "definitions": Map({"d~": {"type": "object", "required": ["a"]}}),
    },
    "/admit": {
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "response": {
            "uid": "UID",
            "allowed": False,
            "warnings": ["w~"],
            "auditAnnotations": Map({"a~": "v"}),
            "status": {"message": "text", "details": {"causes": [{"field": "f"}]}},
        },
    },
    "/convert": {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "ConversionReview",
        "response": {"uid": "UID", "result": {"status": "Success"}, "convertedObjects": [THING]},
    },
    "/token": {
        "apiVersion": "authentication.k8s.io/v1beta1",
        "kind": "TokenReview",
        "status": {
            "authenticated": True,
            "audiences": ["a~"],
            "user": {"username": "text", "groups": ["g~"], "extra": Map({"e~": ["v"]})},
        },
    },
    "/access": {
        "apiVersion": "authorization.k8s.io/v1beta1",
        "kind": "SubjectAccessReview",
        "spec": {"groups": ["g~"]},
        "status": {"allowed": False, "reason": "text", "evaluationError": "text"},
    },
    "/filter": {"NodeNames": ["n~"], "Nodes": {"items": [{"metadata": {}}]}, "FailedNodes": Map({"n~": "full"})},
}
# The mock takes each out when it has been requested.
pending: dict[str, str] = {}


class Mock(https_server.Json):
    def do_GET(self, request: dict[str, Any] | None = None) -> None:
        path = self.path.split("?")[0]
        text = pending.pop(path, None) or grown(DOCUMENTS.get(path, {}), (), 0)
        if path == GROUP and LISTED in pending:
            text = json.dumps(
                {"resources": [{"name": "things", "kind": "T", "namespaced": True, "verbs": ["list", "delete"]}]}
            )
        if request:
            metadata = json.dumps(request.get("objects", [{}])[0].get("metadata"))
            text = text.replace("UID", request["uid"]).replace('"METADATA"', metadata, 1)
        self.send_response(200)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_POST(self) -> None:
        self.do_GET(json.loads(self.rfile.read(int(self.headers["content-length"]))).get("request"))


@functools.cache
def mock() -> tuple[int, str]:
    """Its port and CA bundle."""
    return https_server.serve(Mock, "mock")


def flags() -> list[str]:
    """The Plane of trials() needs them."""
    port, ca = mock()
    url = f"https://127.0.0.1:{port}"
    extender = {"urlPrefix": url, "filterVerb": "filter", "enableHTTPS": True, "tlsConfig": {"caData": ca}}
    extender["managedResources"] = [{"name": SEAT, "ignoredByScheduler": True}]
    scheduler = config("KubeSchedulerConfiguration", "kubescheduler.config.k8s.io/v1", extenders=[extender])
    return [
        "--set=authentication-token-webhook-config-file: " + kubeconfig("token", url + "/token", ca),
        "--set=authorization-webhook-config-file: " + kubeconfig("access", url + "/access", ca),
        "--set=authorization-mode: Node,RBAC,Webhook",
        "--set=scheduler-config: " + write("scheduler", scheduler),
    ]


def register(plane: Plane) -> int:
    """Returns the mock's port."""
    port, ca = mock()
    plane.create(
        "/api/v1/namespaces/default/services", "mock", spec={"type": "ExternalName", "externalName": "127.0.0.1"}
    )
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["limitranges"], "operations": ["CREATE"]}
    hook = {"name": "a.b.test", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    hook["clientConfig"] = {"url": f"https://127.0.0.1:{port}/admit", "caBundle": ca}
    plane.create("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", "mock", webhooks=[hook])
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    client = {"url": f"https://127.0.0.1:{port}/convert", "caBundle": ca}
    crd = {
        "group": "a.test",
        "scope": "Cluster",
        "names": {"plural": "things", "kind": "Thing"},
        "versions": [{"name": v, "served": True, "storage": v == "v1", "schema": schema} for v in ("v1", "v2")],
        "conversion": {"strategy": "Webhook", "webhook": {"clientConfig": client, "conversionReviewVersions": ["v1"]}},
    }
    plane.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "things.a.test", spec=crd)
    eventually("the CRD is served", lambda: plane.api.answers(CUSTOM))
    return port


def respond(plane: Plane, port: int, path: str, chosen: Sequence[str], emptied: bool, share: float) -> int:
    grow = functools.partial(grown, DOCUMENTS[path], chosen, emptied=emptied)
    count = ELEMENTS if len(chosen) > 1 else BYTES * 1000 // len(grow(1000))
    text = pending[path] = grow(int(share * count))
    made = None
    if path == "/admit":
        plane.post("/api/v1/namespaces/default/limitranges", {"metadata": {"name": "a"}})
    elif path == "/convert":
        made = plane.create(CUSTOM.replace("v2", "v1"), "a", apiVersion="a.test/v1", kind="Thing")
        plane.api.send("GET", CUSTOM, {}, None)
    elif path == "/token":
        # A new one each time, because the responses are cached.
        spec = {"token": str(uuid.uuid4()), "audiences": ["a1"]}
        plane.post("/apis/authentication.k8s.io/v1/tokenreviews", {"spec": spec})
    elif path == "/access":
        plane.api.send("GET", "/api/v1/pods", {"Impersonate-User": str(uuid.uuid4())}, None)
    elif path == "/filter":
        plane.add_node("seats")
        container = {"name": "c", "image": "i", "resources": {"limits": {SEAT: "1"}}}
        spec = {"containers": [container], "tolerations": [{"operator": "Exists"}]}
        made = plane.create("/api/v1/namespaces/default/pods", "seated", spec=spec)
        eventually("the extender is called", lambda: not pending, 120)
        plane.settle()
        plane.api.expect(200, "DELETE", "/api/v1/nodes/seats")
    else:
        spec = {"group": "mock.test", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
        spec |= {"insecureSkipTLSVerify": True, "service": {"namespace": "default", "name": "mock", "port": port}}
        made = plane.create("/apis/apiregistration.k8s.io/v1/apiservices", "v1.mock.test", spec=spec)
        eventually("the server is probed", lambda: "Passed" in str(plane.api.get(made)), 120)
        if path == LISTED:
            eventually(
                "the last one is gone",
                lambda: plane.post("/api/v1/namespaces", {"metadata": {"name": "listed"}}) == 201,
                120,
            )
            plane.api.expect(200, "DELETE", "/api/v1/namespaces/listed")
            eventually("it is listed", lambda: not pending, 120)
            plane.settle()
    assert not pending, f"{path} was not requested"
    if made:
        plane.api.expect(200, "DELETE", made)
    return len(text)


def trials(plane: Plane) -> Iterator[tuple[str, Trial]]:
    port = register(plane)
    for path, document in DOCUMENTS.items():
        for chosen in choices(document):
            for emptied in (False, True) if len(chosen) == 1 else (False,):
                name = f"responses {path} {' '.join(chosen)}{' emptied' * emptied}"
                yield name, functools.partial(respond, plane, port, path, chosen, emptied)
