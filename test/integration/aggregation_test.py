#!/usr/bin/env python3
"""Other API servers behind ours: metrics-server (`tools/dev conformance metrics-server` builds it), and one of the test's own that fails as told."""
import base64
import http.server
import json
import pathlib
import ssl
import subprocess
import threading
import time

from harness import SOURCE, Cluster, Skip, contains, equal, eventually, free_port, main, run, scratch
from harness.https_server import Json

METRICS_SERVER = SOURCE / ".cache/metrics-server/metrics-server"
c = Cluster("--members", "3", "--haproxy", "--hollow-nodes", "2")
port = free_port()
state = {"status": 200, "seen": []}
RESOURCES = [{"name": "flowers", "singularName": "flower", "namespaced": True, "kind": "Flower", "verbs": ["get", "list", "watch", "create"], "shortNames": ["fl"]}]
FLOWERS = "/apis/garden.example.com/v1/flowers"
SWAGGER = {
    "paths": {FLOWERS: {"parameters": [{"$ref": "#/parameters/limit"}], "get": {"responses": {"200": {"schema": {"$ref": "#/definitions/Flower"}}}}, "put": {"tags": 7, "parameters": [7]}},
              "/api/v1/weeds": {"get": {"responses": {"200": {"schema": {"$ref": "#/definitions/Weed"}}}}}},
    "parameters": {"limit": {"name": "limit", "in": "query", "type": "integer"}},
    "definitions": {"Flower": {"type": "object", "x-kubernetes-group-version-kind": [{"group": "garden.example.com", "version": "v1", "kind": "Flower"}],
                               "properties": {"petals": {"type": "integer", "description": "How many it has."}, "parent": {"$ref": "#/definitions/Flower"},
                                              "pot": {"$ref": "#/definitions/io.k8s.api.core.v1.Pod"}}},
                    "io.k8s.api.core.v1.Pod": {"type": "string"}, "Weed": {"$ref": "#/definitions/Nothing"}},
}


class Garden(Json):
    """Has flowers.garden.example.com, and no other."""

    def do_GET(self):
        state["seen"].append((self.path, {k.lower(): v for k, v in self.headers.items()}, self.connection.getpeercert()))
        path, _, query = self.path.partition("?")
        if state["status"] != 200:
            return self.say({"kind": "Status", "apiVersion": "v1", "status": "Failure", "message": "no water", "code": state["status"]}, state["status"])
        if path == "/apis/garden.example.com/v1":
            return self.say({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "garden.example.com/v1", "resources": RESOURCES})
        if path == "/openapi/v2":
            return self.say(SWAGGER)
        if path.startswith("/apis/metrics.k8s.io/v1beta1"):
            return self.say(metrics(path))
        if path.endswith("/flowers") and "watch=" in query:
            return self.watch()
        if path.endswith("/flowers"):
            return self.say({"kind": "FlowerList", "apiVersion": "garden.example.com/v1", "metadata": {"resourceVersion": "1"}, "items": [self.flower("rose")]})
        self.say({"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": "NotFound", "message": "no such path", "code": 404}, 404)

    def flower(self, name):
        return {"kind": "Flower", "apiVersion": "garden.example.com/v1", "metadata": {"name": name, "namespace": "default", "resourceVersion": "1"}}

    def watch(self):
        self.send_response(200)
        self.send_header("transfer-encoding", "chunked")
        self.end_headers()
        for name in ("tulip", "lily", "aster"):
            line = json.dumps({"type": "ADDED", "object": self.flower(name)}).encode() + b"\n"
            self.wfile.write(f"{len(line):x}\r\n".encode() + line + b"\r\n")
            time.sleep(0.5)
        self.wfile.write(b"0\r\n\r\n")


def metrics(path):
    """What metrics-server would make of what the kubelets say."""
    if path.endswith("/v1beta1"):
        kinds = [("nodes", "NodeMetrics", False), ("pods", "PodMetrics", True)]
        return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "metrics.k8s.io/v1beta1",
                "resources": [{"name": n, "singularName": "", "namespaced": ns, "kind": k, "verbs": ["get", "list"]} for n, k, ns in kinds]}

    def used(stats):
        return {"cpu": f"{stats['cpu']['usageNanoCores']}n", "memory": str(stats["memory"]["workingSetBytes"])}
    stats = [json.loads(c.kubectl("get", "--raw", f"/api/v1/nodes/hollow-node-{i}/proxy/stats/summary")) for i in range(2)]
    common = {"timestamp": "2026-01-01T00:00:00Z", "window": "10s"}
    if path.endswith("/nodes"):
        return {"kind": "NodeMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": {},
                "items": [{"metadata": {"name": s["node"]["nodeName"]}, "usage": used(s["node"]), **common} for s in stats]}
    return {"kind": "PodMetricsList", "apiVersion": "metrics.k8s.io/v1beta1", "metadata": {},
            "items": [{"metadata": p["podRef"], "containers": [{"name": x["name"], "usage": used(x)} for x in p["containers"]], **common} for s in stats for p in s["pods"]]}


def front_proxy_authority():
    data = c.kubectl_json("get", "configmap", "-n", "kube-system", "extension-apiserver-authentication")["data"]
    equal(json.loads(data["requestheader-allowed-names"]), ["front-proxy-client"])
    return data["requestheader-client-ca-file"]


def open_garden():
    """As garden.default.svc, to those whom the ConfigMap says to believe."""
    key, cert = pathlib.Path(scratch()) / "garden.key", pathlib.Path(scratch()) / "garden.crt"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", key, "-out", cert, "-days", "2",
        "-subj", "/CN=garden", "-addext", "subjectAltName=DNS:garden.default.svc")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(cert, key)
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_verify_locations(cadata=front_proxy_authority())
    server = http.server.ThreadingHTTPServer(("127.0.0.1", port), Garden)
    server.daemon_threads = True
    server.handle_error = lambda *_: None
    server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return base64.b64encode(cert.read_bytes()).decode()


def apply(*things):
    for thing in things:
        c.kubectl("apply", "-f", "-", stdin=json.dumps(thing))


def api_service(group, version, service, namespace, at, **spec):
    return {"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": f"{version}.{group}"},
            "spec": {"group": group, "version": version, "groupPriorityMinimum": 100, "versionPriority": 100,
                     "service": {"name": service, "namespace": namespace, "port": at}, **spec}}


def external(name, namespace):
    """A service that leads to this host."""
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": namespace}, "spec": {"type": "ExternalName", "externalName": "localhost"}}


def available(name):
    return next((f"{x['status']} {x['reason']}" for x in c.kubectl_json("get", "apiservice", name).get("status", {}).get("conditions", [])), "")


def another_server_has_its_place():
    name, bundle = "v1.garden.example.com", open_garden()
    apply(api_service("garden.example.com", "v1", "garden", "default", port, caBundle=bundle))
    eventually("its service is missed", lambda: available(name) == "False ServiceNotFound")
    code, out = c.kubectl("get", "--raw", "/apis/garden.example.com/v1/flowers", check=False)
    equal(code, 1)
    contains(out, "the server is currently unable to handle the request")
    apply(external("garden", "default"))
    eventually("it answers", lambda: available(name) == "True Passed")
    eventually("discovery lists it", lambda: "flowers   fl" in c.kubectl("api-resources", "--api-group=garden.example.com"))
    contains(c.kubectl("get", "apiservices", name), "default/garden   True")
    equal(c.kubectl("get", "flowers", "-o", "name"), "flower.garden.example.com/rose\n")


def its_own_part_of_openapi_joins_ours():
    eventually("kubectl reads it", lambda: "How many it has." in c.kubectl("explain", "flowers.petals", "--output=plaintext-openapiv2"))
    whole = json.loads(eventually("it is there", lambda: FLOWERS in (text := c.kubectl("get", "--raw", "/openapi/v2")) and text))
    equal(whole["paths"][FLOWERS]["parameters"], [SWAGGER["parameters"]["limit"]])
    equal(("/api/v1/weeds" in whole["paths"], "Weed" in whole["definitions"], whole["definitions"]["io.k8s.api.core.v1.Pod"]["type"]), (False, False, "object"))


def it_is_told_who_asks():
    state["seen"].clear()
    c.kubectl("get", "--raw", "/apis/garden.example.com/v1/namespaces/default/flowers", "--as=jane", "--as-group=system:masters")
    path, headers, peer = next(s for s in state["seen"] if s[0].endswith("/flowers"))
    equal((headers["x-remote-user"], "authorization" in headers, "impersonate-user" in headers), ("jane", False, False))
    contains(headers["x-remote-group"], "system:")
    contains(str(peer["subject"]), "front-proxy-client")
    code, out = c.kubectl("get", "flowers", "--as=nobody", check=False)
    contains(out, 'User "nobody" cannot list resource "flowers" in API group "garden.example.com"')


def watches_stream():
    process = subprocess.Popen(["curl", "-sSN", "--cacert", c.status()["ca"], "--cert", c.status()["cert"], "--key", c.status()["key"],
                                c.status()["members"][0]["api"] + "/apis/garden.example.com/v1/flowers?watch=1"], stdout=subprocess.PIPE, text=True)
    times = []
    for name in ("tulip", "lily", "aster"):
        equal(json.loads(process.stdout.readline())["object"]["metadata"]["name"], name)
        times.append(time.monotonic())
    equal(times[2] - times[0] > 0.7, True, "each came when it happened")
    equal(process.wait(timeout=10), 0)


def one_that_fails_takes_nothing_with_it():
    state["status"] = 500
    eventually("that is noticed", lambda: available("v1.garden.example.com") == "False FailedDiscoveryCheck", seconds=60)
    code, out = c.kubectl("get", "flowers", check=False)
    equal(code, 1)
    c.kubectl("get", "pods")
    c.kubectl("get", "deployments")
    state["status"] = 200
    eventually("and its recovery, too", lambda: available("v1.garden.example.com") == "True Passed")


def top_tells_what_pods_use():
    bundle = c.kubectl_json("get", "apiservice", "v1.garden.example.com")["spec"]["caBundle"]
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "busy", "annotations": {"hollow/cpu": "250m", "hollow/memory": "100Mi"}},
           "spec": {"containers": [{"name": "main", "image": "any"}]}}
    apply(pod, api_service("metrics.k8s.io", "v1beta1", "garden", "default", port, caBundle=bundle))
    eventually("it answers", lambda: available("v1beta1.metrics.k8s.io") == "True Passed")
    eventually("the pod runs", lambda: c.kubectl("top", "pods", "--no-headers").split() == ["busy", "250m", "100Mi"])
    contains(c.kubectl("top", "nodes"), "hollow-node-1")
    c.kubectl("delete", "apiservice", "v1beta1.metrics.k8s.io", "v1.garden.example.com")
    eventually("it is gone", lambda: "garden" not in c.kubectl("api-versions"))


def so_does_metrics_server():
    if not METRICS_SERVER.exists():
        raise Skip("no metrics-server: tools/dev conformance metrics-server builds it")
    at = free_port()
    with open(c.root + "/metrics-server.log", "w") as log:
        process = subprocess.Popen([METRICS_SERVER, f"--kubeconfig={c.kubeconfig}", f"--authentication-kubeconfig={c.kubeconfig}", f"--authorization-kubeconfig={c.kubeconfig}",
                                    f"--secure-port={at}", f"--cert-dir={scratch()}", "--kubelet-insecure-tls", "--kubelet-use-node-status-port",
                                    "--kubelet-preferred-address-types=InternalIP", "--metric-resolution=10s", "--kubelet-request-timeout=5s"], stderr=log)
    try:
        apply(external("metrics-server", "kube-system"), api_service("metrics.k8s.io", "v1beta1", "metrics-server", "kube-system", at, insecureSkipTLSVerify=True))
        eventually("it answers", lambda: available("v1beta1.metrics.k8s.io") == "True Passed", seconds=60)
        top = eventually("it has looked twice", lambda: c.kubectl("top", "pods", "--no-headers"), seconds=90, pause=1).split()
        equal((top[0], top[2]), ("busy", "100Mi"))
        equal(240 <= int(top[1].removesuffix("m")) <= 260, True, top[1])
        contains(c.kubectl("top", "nodes"), "hollow-node-1")
        contains(c.kubectl("api-resources", "--api-group=metrics.k8s.io"), "NodeMetrics")
        contains(c.kubectl("explain", "podmetrics", "--api-version=metrics.k8s.io/v1beta1"), "PodMetrics")
    finally:
        process.kill()
        process.wait()
    eventually("its end is noticed", lambda: available("v1beta1.metrics.k8s.io") == "False FailedDiscoveryCheck", seconds=60)
    code, out = c.kubectl("top", "pods", check=False)
    equal(code, 1)


main([
    another_server_has_its_place, its_own_part_of_openapi_joins_ours,
    it_is_told_who_asks,
    watches_stream,
    one_that_fails_takes_nothing_with_it,
    top_tells_what_pods_use,
    so_does_metrics_server,
])
