#!/usr/bin/env python3
"""--egress-selector-config-file and --https-proxy: which connections go through which proxy."""

import asyncio
import base64
import contextlib
import os
import socket
import ssl
import threading
import time
import unittest.mock

from harness import contains, equal, eventually, free_port, main, scratch
from harness.configured_api import NS, ConfiguredApi, bearer, certificate, config, kubeconfig, write
from harness.https_server import Json, serve
from konnectivity import konnectivity

LOG = os.urandom(12 << 20)
IDENTITY = certificate("egress")
routes = {}  # by the source port of an open tunnel: the proxy's name
seen = {}  # by the first segment of a path: the route of its last request
loop = asyncio.new_event_loop()


class Backend(Json):
    """A kubelet, an OIDC issuer, an aggregated API server and all webhooks."""

    def parse_request(self):
        result = super().parse_request()
        seen[self.path.split("?")[0].split("/")[1]] = routes.get(self.client_address[1], "direct")
        return result

    def do_GET(self):
        if self.path.startswith("/exec"):
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n")
            self.wfile.write(self.rfile.read(len(LOG)))
        elif self.path.startswith("/containerLogs"):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n" % len(LOG) + LOG)
        else:
            return self.say({})
        self.close_connection = True

    def answer(self, path, review):
        request = review.pop("request", {})
        response = {"uid": request.get("uid"), "allowed": True}
        return {**review, "response": response, "status": {"authenticated": True, "user": {"username": "ann"}}}


async def copy(reader, writer):
    with contextlib.closing(writer), contextlib.suppress(OSError):
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()


def start_proxy(name, listen, *address, **how):
    async def tunnel(reader, writer):
        head = await reader.readuntil(b"\r\n\r\n")
        host = b"backend.default.svc" if b"\r\nProxy-Authorization: Basic YTpzZXNhbWU=\r\n" in head else b"localhost"
        if head.split()[:2] != [b"CONNECT", b"%s:%d" % (host, port)]:
            writer.write(b"HTTP/1.1 503 No agent\r\n\r\n")
            return writer.close()
        source, sink = await asyncio.open_connection("127.0.0.1", port)
        own = sink.get_extra_info("sockname")[1]
        routes[own] = name
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        await asyncio.gather(copy(reader, sink), copy(source, writer))
        del routes[own]

    loop.run_until_complete(listen(tunnel, *address, **how))


def egress_flag(protocol="HTTPConnect", **transports):
    selections = [
        {"name": name, "connection": {"proxyProtocol": protocol if one else "Direct", "transport": one}}
        for name, one in transports.items()
    ]
    file = config("EgressSelectorConfiguration", "apiserver.k8s.io/v1beta1", egressSelections=selections)
    return "--egress-selector-config-file=" + write("egress.yaml", file)


def tcp(ca=IDENTITY[0]):
    files = {"caBundle": ca, "clientCert": IDENTITY[0], "clientKey": IDENTITY[1]}
    return {"tcp": {"url": f"https://127.0.0.1:{proxy_port}", "tlsConfig": files}}


def issuer_flag():
    issuer = {"url": URL + "/issuer", "audiences": ["a"], "egressSelectorType": "cluster"}
    issuer["certificateAuthority"] = base64.b64decode(ca).decode()
    jwt = {"issuer": issuer, "claimMappings": {"username": {"claim": "sub", "prefix": ""}}}
    return "--authentication-config=" + write("authn.yaml", config("AuthenticationConfiguration", jwt=[jwt]))


port, ca = serve(Backend, "backend.default.svc")
proxy_port, URL, UDS = free_port(), f"https://localhost:{port}", {"uds": {"udsName": scratch() + "/proxy.sock"}}
tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=IDENTITY[0])
tls.verify_mode = ssl.CERT_REQUIRED
tls.load_cert_chain(*IDENTITY)
start_proxy("tcp", asyncio.start_server, "127.0.0.1", proxy_port, ssl=tls)
start_proxy("uds", asyncio.start_unix_server, UDS["uds"]["udsName"])
https_port = free_port()
start_proxy("https", asyncio.start_server, "127.0.0.1", https_port)
threading.Thread(target=loop.run_forever, daemon=True).start()
api = ConfiguredApi("egress", egress_flag(cluster=tcp()))


def create(path, name, **fields):
    api.expect(201, "POST", path, {"metadata": {"name": name}, **fields})


def pod_at(name, host):
    status = {
        "addresses": [{"type": "Hostname", "address": host}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
    }
    create("/api/v1/nodes", name, status=status)
    create(NS + "/pods", name, spec={"nodeName": name, "containers": [{"name": "c", "image": "i"}]})


def logs(name):
    return api.send("GET", f"{NS}/pods/{name}/log", {}, None)[2]


def streams_arrive_whole_and_their_tunnels_close():
    pod_at("p", "localhost")
    check_streams("tcp")


def check_streams(route):
    equal(logs("p") == LOG, True)
    for is_abandoned in (False, True):
        plain = socket.create_connection(("127.0.0.1", api.port), 60)
        with api.context.wrap_socket(plain, server_hostname="127.0.0.1") as client, client.makefile("rb") as reader:
            head = "Host: api\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n"
            client.sendall(f"GET {NS}/pods/p/exec?command=cat&stdin=1&stdout=1 HTTP/1.1\r\n{head}".encode())
            contains(b"".join(iter(reader.readline, b"\r\n")).decode(), " 101 ")
            client.sendall(LOG)
            time.sleep(0.5)  # the buffers fill
            equal(is_abandoned or reader.read(len(LOG)) == LOG, True)
    equal(seen, {"containerLogs": route, "exec": route})
    eventually("no tunnel is left", lambda: not routes)


def a_failing_proxy_is_not_bypassed():
    pod_at("refused", "127.0.0.1")
    contains(logs("refused").decode(), "503 No agent")
    pod_at("broken", f"localhost:{port} HTTP/1.1\r\nX: y")
    contains(logs("broken").decode(), "neither a DNS name nor an IP address")
    for transport in (tcp(ca=api.ca), {"uds": {"udsName": scratch() + "/missing"}}):
        api.configure(egress_flag(cluster=transport))
        contains(logs("p").decode(), "egress proxy: cannot connect")


def konnectivity_relays_in_grpc_mode():
    path = scratch() + "/konnectivity.sock"
    api.configure(egress_flag("GRPC", cluster={"uds": {"udsName": path}}))
    contains(logs("p").decode(), "egress proxy: cannot connect")
    with konnectivity(path, IDENTITY) as open_tunnels:
        eventually("the agent has connected", lambda: logs("p") == LOG)
        check_streams("direct")  # not through the proxies of this file
        eventually("no tunnel is left", lambda: open_tunnels() == 0)
        pod_at("closed", "127.0.0.2")
        contains(logs("closed").decode().lower(), "refused")


def each_destination_has_its_selection():
    create(NS + "/services", "backend", spec={"type": "ExternalName", "externalName": "localhost"})
    service = {"namespace": "default", "name": "backend", "port": port}
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["secrets"], "operations": ["CREATE"]}
    common = {"rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    hooks = [
        {"name": key + ".example.com", "clientConfig": {key: value, "caBundle": ca}, **common}
        for key, value in (("url", URL + "/url"), ("service", {**service, "path": "/service"}))
    ]
    create("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations", "hooks", webhooks=hooks)
    spec = {"group": "a.test", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1, "caBundle": ca}
    create("/apis/apiregistration.k8s.io/v1/apiservices", "v1.a.test", spec={**spec, "service": service})
    kinds = ("authentication-token", "authorization", "audit")
    flags = [f"--{kind}-webhook-config-file={kubeconfig(kind, f'{URL}/{kind}', ca)}" for kind in kinds]
    policy = write("policy.yaml", config("Policy", "audit.k8s.io/v1", rules=[{"level": "Metadata", "users": ["ann"]}]))
    flags += ["--audit-policy-file=" + policy, "--audit-webhook-mode=blocking", "--authorization-mode=RBAC,Webhook"]
    for cluster, control_plane in (("tcp", "uds"), ("uds", "direct")):
        transports = {"tcp": tcp(), "uds": UDS, "direct": None}
        selections = egress_flag(cluster=transports[cluster], controlplane=transports[control_plane], etcd=None)
        api.configure(selections, issuer_flag(), *flags)
        create(NS + "/secrets", cluster)
        api.guest.expect(403, "GET", NS + "/secrets", **bearer("ann"))
        wanted = dict.fromkeys(("service", "apis", "issuer"), cluster) | dict.fromkeys(("url", *kinds), control_plane)
        eventually("all are called", lambda w=wanted: equal({key: seen.get(key) for key in w}, w) or True)


def the_https_proxy_takes_calls_that_leave_the_cluster():
    proxy, outside = f"a:sesame@127.0.0.1:{https_port}", f"https://backend.default.svc:{port}"
    flags = [f"--oidc-issuer-url={outside}/oidc", "--oidc-client-id=a", f"--oidc-ca-file={scratch()}/hook.crt"]
    flags.append("--authentication-token-webhook-config-file=" + kubeconfig("token", outside + "/token", ca))
    wanted = {"oidc": "https", "token": "https", "service": "direct", "url": "direct"}  # the last is on loopback
    for name, environment, more in ("variable", proxy, []), ("flag", "127.0.0.1:1", ["--https-proxy=" + proxy]):
        seen.clear()
        with unittest.mock.patch.dict(os.environ, HTTPS_PROXY=environment, NO_PROXY="other.test"):
            api.configure(*flags, *more)
        create(NS + "/secrets", name)
        api.whoami(bearer("ann"))
        eventually("all are called", lambda: equal({key: seen.get(key) for key in wanted}, wanted) or True, 10)
        equal("sesame" in api.log() + api.send("GET", "/flagz", {}, None)[2].decode(), False)


def errors_name_the_field():
    api.rejects("--https-proxy: expected", "--https-proxy=socks5://127.0.0.1:1")
    api.rejects("GRPC requires uds", egress_flag("GRPC", cluster=tcp()))
    api.rejects("egressSelections[0].name", egress_flag(nodes=UDS))
    api.rejects("egressSelections[1].name: Duplicate", egress_flag(master=UDS, controlplane=UDS))
    api.rejects("must be Direct for etcd", egress_flag(etcd=UDS))
    api.rejects("exactly one of tcp and uds", egress_flag(cluster={**UDS, **tcp()}))
    api.rejects("tcp.url", egress_flag(cluster={"tcp": {"url": "localhost:1"}}))
    api.rejects("missing.crt", egress_flag(cluster=tcp(ca="missing.crt")))
    api.rejects("egressSelectorType", issuer_flag())


main(
    [
        streams_arrive_whole_and_their_tunnels_close,
        a_failing_proxy_is_not_bypassed,
        konnectivity_relays_in_grpc_mode,
        each_destination_has_its_selection,
        the_https_proxy_takes_calls_that_leave_the_cluster,
        errors_name_the_field,
    ]
)
