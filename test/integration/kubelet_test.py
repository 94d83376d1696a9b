#!/usr/bin/env python3
"""What kubelets answer, through the API server: logs, exec, attach, port-forward, cp and proxies, asked for by kubectl of hollow nodes."""
import base64
import concurrent.futures
import http.server
import io
import json
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import tarfile
import threading
import time
import urllib.parse

from harness import COXSWAIN, KUBECTL, Cluster, Skip, contains, equal, eventually, free_port, kubectl_env, main, run, scratch

c = Cluster("--members", "1")
status = c.status()
api = urllib.parse.urlparse(status["members"][0]["api"])
log, said = pathlib.Path(scratch()) / "log", pathlib.Path(scratch()) / "said"
log.write_text("one\ntwo\nthree\n")
said.write_text("as you wish\n")
port = free_port()  # of this test's own server, where ports of pods lead
SPDY = {"KUBECTL_REMOTE_COMMAND_WEBSOCKETS": "false", "KUBECTL_PORT_FORWARD_WEBSOCKETS": "false"}
PAGE = '<a href="{prefix}/b">/c</a><img src="d"><a href="http://example.com/e"></a>'


class Server(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        if self.path == "/old":
            self.send_response(302)
            self.send_header("location", "/new")
            self.send_header("content-length", "0")
            return self.end_headers()
        if self.path == "/page":
            return self.answer(PAGE.format(prefix="").encode(), "text/html")
        self.answer(b"x" * 3_000_000 if self.path == "/large" else json.dumps({"path": self.path, "headers": dict(self.headers.items())}).encode())

    def do_POST(self):
        if "chunked" in self.headers.get("transfer-encoding", ""):
            size = 0
            while n := int(self.rfile.readline(), 16):
                size += len(self.rfile.read(n + 2)) - 2
            self.rfile.readline()
        else:
            size = len(self.rfile.read(int(self.headers["content-length"])))
        self.answer(str(size).encode())

    def answer(self, body, content_type="text/plain"):
        self.send_response(200)
        self.send_header("content-type", content_type)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


def serve(address, at):
    server = http.server.ThreadingHTTPServer((address, at), Server)
    server.daemon_threads = True
    server.handle_error = lambda *_: None  # clients that gave up
    threading.Thread(target=server.serve_forever, daemon=True).start()


def start_nodes():
    flags = {"server": status["members"][0]["api"], "ca-file": status["ca"], "cert-file": status["cert"], "key-file": status["key"], "count": 2, "start-delay-ms": 10,
             "logs-file": log, "exec-file": said, "port-forward-to": port}
    return subprocess.Popen([COXSWAIN, "hollow-nodes", *(f"--{name}={value}" for name, value in flags.items())], stderr=open(c.root + "/hollow.log", "a"))


serve("127.0.0.1", port)
nodes = start_nodes()


def pod(name, *containers):
    spec = {"containers": [{"name": n, "image": "any"} for n in containers or ("main",)]}
    c.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}))
    c.kubectl("wait", "--for=condition=Ready", f"pod/{name}", "--timeout=30s")


def start(*args, **env):
    return subprocess.Popen([KUBECTL, *args], env={**os.environ, **kubectl_env(c.kubeconfig), **env}, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                            stderr=subprocess.STDOUT, text=True)


def connect(server=None):
    """A connection to the API server, as an administrator."""
    tls = ssl.create_default_context(cafile=status["ca"])
    tls.load_cert_chain(status["cert"], status["key"])
    return tls.wrap_socket(socket.create_connection((api.hostname, api.port), timeout=30), server_hostname="localhost")


def logs_are_shown_as_they_are_asked_for():
    eventually("the nodes are there", lambda: c.kubectl("get", "nodes", "--no-headers").count(" Ready ") == 2)
    pod("web")
    pod("two", "a", "b")
    equal(c.kubectl("logs", "web"), "one\ntwo\nthree\n")
    equal(c.kubectl("logs", "web", "--tail=1"), "three\n")
    equal(c.kubectl("logs", "web", "--limit-bytes=5"), "one\nt")
    contains(c.kubectl("logs", "web", "--timestamps", "--tail=1"), "Z three")
    equal(c.kubectl("logs", "two", "--all-containers"), 2 * "one\ntwo\nthree\n")
    for args, wanted in ((("web", "-p"), 'previous terminated container "main" in pod "web" not found'), (("web", "-c", "x"), "container x is not valid for pod web"),
                         (("nobody",), 'pods "nobody" not found')):
        code, out = c.kubectl("logs", *args, check=False)
        equal(code, 1)
        contains(out, wanted)
    code, out = c.kubectl("get", "--raw", "/api/v1/namespaces/default/pods/two/log", check=False)
    contains(out, "a container name must be specified for pod two, choose one of: [a b]")


def logs_come_by_websocket():
    for protocol, wanted in ("binary.k8s.io", (0x82, b"three\n")), ("base64.binary.k8s.io", (0x81, base64.b64encode(b"three\n"))):
        with connect() as s:
            s.sendall("GET /api/v1/namespaces/default/pods/web/log?tailLines=1 HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                      f"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: {protocol}\r\n\r\n".encode())
            stream = s.makefile("rb")
            contains(stream.readline(), b" 101 ")
            list(iter(stream.readline, b"\r\n"))
            frames = []
            while (head := stream.read(2))[0] != 0x88:
                frames.append((head[0], stream.read(head[1])))
            equal(frames, [(wanted[0], b""), wanted])


def logs_are_followed():
    follower = start("logs", "-f", "web", "--tail=1")
    equal(follower.stdout.readline(), "three\n")
    with log.open("a") as f:
        f.write("four\n")
    equal(follower.stdout.readline(), "four\n")
    c.kubectl("delete", "pod", "web", "--now")
    equal(follower.wait(timeout=20), 0)
    pod("web")


def commands_run_by_websocket_and_by_spdy():
    for env in ({}, SPDY):
        equal(run(KUBECTL, "exec", "web", "--", "ls", "-l", env={**kubectl_env(c.kubeconfig), **env}), "as you wish\n")
        process = start("exec", "-i", "web", "--", "cat", **env)
        equal(process.communicate("x" * 300_000, timeout=30)[0], "as you wish\n")
        equal(process.returncode, 0)
        equal(start("attach", "web", **env).communicate(timeout=30)[0].splitlines()[-1], "as you wish")
    out = c.kubectl("exec", "web", "-v=8", "--", "ls", errors=True)
    contains(out, "v5.channel.k8s.io")
    code, out = c.kubectl("exec", "web", "-c", "x", "--", "ls", check=False)
    contains(out, "container x is not valid for pod web")


def files_are_copied():
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        entry = tarfile.TarInfo("etc/motd")
        entry.size = 2_000_000
        tar.addfile(entry, io.BytesIO(b"m" * entry.size))
    said.write_bytes(packed.getvalue())
    target = pathlib.Path(scratch()) / "motd"
    c.kubectl("cp", "web:/etc/motd", target)
    equal(target.read_bytes(), b"m" * 2_000_000)
    said.write_text("")
    c.kubectl("cp", target, "web:/tmp/motd")
    said.write_text("as you wish\n")


def ports_are_forwarded():
    for env in ({}, SPDY):
        local = free_port()
        process = start("port-forward", "pod/web", f"{local}:80", **env)
        contains(process.stdout.readline(), "Forwarding from")

        def get(i):
            return run("curl", "-sS", f"http://127.0.0.1:{local}/{'large' if i % 5 == 0 else i}")
        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            answers = list(pool.map(get, range(30)))
        equal([len(a) == 3_000_000 if i % 5 == 0 else json.loads(a)["path"] == f"/{i}" for i, a in enumerate(answers)], [True] * 30)
        process.send_signal(signal.SIGINT)
        process.wait(timeout=10)


def ports_are_forwarded_over_websocket_channels():
    s = connect()
    s.sendall(b"GET /api/v1/namespaces/default/pods/web/portforward?ports=80,443 HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
              b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n")
    stream = s.makefile("rb")
    contains(stream.readline(), b" 101 ")
    list(iter(stream.readline, b"\r\n"))
    for request in b"\0GET /large HTTP/1.0\r\n\r\n", b"\2GET /second HTTP/1.0\r\n\r\n":
        s.sendall(bytes([0x82, 0x80 | len(request), 0, 0, 0, 0]) + request)
    channels = [b""] * 4
    while (head := stream.read(2))[0] != 0x88:
        message = stream.read(head[1] if head[1] < 126 else int.from_bytes(stream.read(2), "big"))
        channels[message[0]] += message[1:]
    equal([channel[:6] for channel in channels], [b"P\0HTTP", b"P\0", b"\xbb\1HTTP", b"\xbb\1"])
    equal((channels[0].endswith(b"\n" + b"x" * 3_000_000), b"/second" in channels[2]), (True, True))
    s.close()


def kubelets_are_asked_through_their_nodes():
    raw = "/api/v1/nodes/hollow-node-0/proxy"
    equal(c.kubectl("get", "--raw", f"{raw}/healthz"), "ok")
    contains(c.kubectl("get", "--raw", f"{raw}/metrics/resource"), "node_cpu_usage_seconds_total")
    equal(json.loads(c.kubectl("get", "--raw", f"{raw}/stats/summary"))["node"]["nodeName"], "hollow-node-0")
    pods = [json.loads(c.kubectl("get", "--raw", f"/api/v1/nodes/hollow-node-{i}/proxy/pods"))["items"] for i in range(2)]
    equal(sorted(p["metadata"]["name"] for p in pods[0] + pods[1]), ["two", "web"])
    code, out = c.kubectl("get", "--raw", f"/api/v1/nodes/hollow-node-0:{port}/proxy/", check=False)
    contains(out, "address not allowed")  # of this host, only a kubelet's port is
    code, out = c.kubectl("get", "--raw", "/api/v1/nodes/nobody/proxy/", check=False)
    contains(out, 'nodes "nobody" not found')


def own_address():
    """Of this host, on any interface but loopback's."""
    for word in run("hostname", "-I").split():
        if ":" not in word and not word.startswith("127."):
            return word
    raise Skip("this host has loopback only")


def pods_and_services_are_reached_by_http():
    address, at = own_address(), free_port()
    serve(address, at)
    # Bound to nobody: the test says how it is.
    thing = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": {"schedulerName": "none", "containers": [{"name": "a", "image": "a", "ports": [{"containerPort": at}]}]}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(thing))

    def move(ip):
        c.kubectl("patch", "pod", "app", "--subresource=status", "--type=merge", "-p", json.dumps({"status": {"podIP": ip, "podIPs": [{"ip": ip}]}}))
    move("127.0.0.1")
    code, out = c.kubectl("get", "--raw", f"/api/v1/namespaces/default/pods/app:{port}/proxy/", check=False)
    contains(out, "address not allowed")
    move(address)

    def curl(path, *args):
        return run("curl", "-sS", "--cacert", status["ca"], "--cert", status["cert"], "--key", status["key"], *args, status["members"][0]["api"] + path)
    base = "/api/v1/namespaces/default/pods/app/proxy"
    equal(json.loads(c.kubectl("get", "--raw", base + "/hi"))["path"], "/hi")
    seen = json.loads(curl(base + "/a%2Fb/?x=1"))
    equal(seen["path"], "/a%2Fb/?x=1")
    headers = {k.lower(): v for k, v in seen["headers"].items()}
    equal((headers["x-forwarded-uri"], "authorization" in headers, headers["host"]), (base + "/a%2Fb/", False, f"{address}:{at}"))

    equal(curl(base + "/page"), PAGE.format(prefix=base))
    contains(curl(base + "/old", "-i").lower(), f"location: {base}/new")
    contains(curl(base, "-i").lower(), f"location: {base}/")
    large = pathlib.Path(scratch()) / "large"
    large.write_bytes(b"b" * 20_000_000)
    for way in ("--http2", "--http1.1"):
        equal(curl(base + "/", way, "--data-binary", f"@{large}"), "20000000")
        equal(curl(base + "/", way, "-H", "transfer-encoding: chunked", "--data-binary", f"@{large}") if way == "--http1.1" else "20000000", "20000000")
        equal(len(curl(base + "/large", way)), 3_000_000)

    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "app"}, "spec": {"ports": [{"name": "http", "port": 80}]}}
    ready = {"addresses": [address], "targetRef": {"kind": "Pod", "namespace": "default", "name": "app"}}
    slice_ = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"name": "app", "labels": {"kubernetes.io/service-name": "app"}}, "addressType": "IPv4",
              "endpoints": [{"addresses": [address]}], "ports": [{"name": "http", "port": at}]}
    for one in (service, slice_):
        c.kubectl("apply", "-f", "-", stdin=json.dumps(one))
    path = "/api/v1/namespaces/default/services/app:http/proxy/hi"
    code, out = c.kubectl("get", "--raw", path, check=False)  # the endpoint is no pod's
    contains(out, 'no endpoints available for service "app"')
    c.kubectl("apply", "-f", "-", stdin=json.dumps({**slice_, "endpoints": [ready]}))
    equal(json.loads(eventually("the service has a pod", lambda: c.kubectl("get", "--raw", path)))["path"], "/hi")
    equal(json.loads(c.kubectl("get", "--raw", path.replace("app:http", "app:80")))["path"], "/hi")
    code, out = c.kubectl("get", "--raw", path.replace("app:http", "app:81"), check=False)
    contains(out, 'no service port 81 found for service "app"')
    c.kubectl("delete", "pod/app", "service/app", "endpointslice/app", "--now")


def who_may_read_may_not_run():
    c.kubectl("create", "serviceaccount", "reader")
    c.kubectl("create", "rolebinding", "reader", "--clusterrole=view", "--serviceaccount=default:reader")
    c.kubectl("create", "role", "getter", "--verb=get", "--resource=pods/exec")
    c.kubectl("create", "rolebinding", "getter", "--role=getter", "--serviceaccount=default:reader")
    reader = ("--as=system:serviceaccount:default:reader",)
    equal(c.kubectl("logs", "web", "--tail=1", *reader), "four\n")
    for env in ({}, SPDY):
        done = subprocess.run([KUBECTL, "exec", "web", *reader, "--", "ls"], env={**os.environ, **kubectl_env(c.kubeconfig), **env}, capture_output=True, text=True)
        contains(done.stderr, 'cannot create resource "pods/exec"')
    # A WebSocket comes as a GET, and wants the right to create all the same.
    token = c.kubectl("create", "token", "reader").strip()
    out = run("curl", "-sS", "--http1.1", "--cacert", status["ca"], "-H", f"Authorization: Bearer {token}", "-H", "Connection: Upgrade", "-H", "Upgrade: websocket",
              status["members"][0]["api"] + "/api/v1/namespaces/default/pods/web/exec?command=ls&stdout=1")
    contains(out, 'cannot create resource')


def policies_see_who_connects():
    rule = {"operations": ["CONNECT"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods/exec", "pods/portforward"]}
    spec = {"matchConstraints": {"resourceRules": [rule]}, "validations": [
        {"expression": "request.kind.kind != 'PodExecOptions' || object.command[0] != 'rm'", "message": "nothing is removed here"},
        {"expression": "request.kind.kind != 'PodExecOptions' || object.stdout && !has(object.stdin) && object.container == 'main'", "message": "what did it ask for?"}]}
    for kind, body in (("ValidatingAdmissionPolicy", spec), ("ValidatingAdmissionPolicyBinding", {"policyName": "tidy", "validationActions": ["Deny"]})):
        c.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "tidy"}, "spec": body}))
    for env in ({}, SPDY):
        done = subprocess.run([KUBECTL, "exec", "web", "--", "rm", "x"], env={**os.environ, **kubectl_env(c.kubeconfig), **env}, capture_output=True, text=True)
        contains(done.stderr, "nothing is removed here")
        equal(run(KUBECTL, "exec", "web", "-c", "main", "--", "ls", env={**kubectl_env(c.kubeconfig), **env}), "as you wish\n")
    c.kubectl("delete", "validatingadmissionpolicybinding", "tidy")


def watches_come_by_websocket():
    s = connect()
    path = "/api/v1/namespaces/default/configmaps?watch=1&fieldSelector=metadata.name%3Dseen"
    s.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
              f"Sec-WebSocket-Key: {base64.b64encode(os.urandom(16)).decode()}\r\nSec-WebSocket-Protocol: base64.binary.k8s.io\r\n\r\n".encode())
    stream = s.makefile("rb")
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += stream.readline()
    contains(head.decode(), "101 Switching Protocols")
    c.kubectl("create", "configmap", "seen", "--from-literal=a=b")
    first, size = stream.read(2)
    equal((first, size), (0x81, 126))
    event = json.loads(stream.read(int.from_bytes(stream.read(2), "big")))
    equal((event["type"], event["object"]["data"]), ("ADDED", {"a": "b"}))
    s.sendall(b"\x88\x80\0\0\0\0")  # good-bye
    equal(stream.read(2)[0], 0x88)
    s.close()


def a_thousand_follow_at_a_time():
    streams = []
    for _ in range(1000):
        s = connect()
        s.sendall(b"GET /api/v1/namespaces/default/pods/web/log?follow=true&tailLines=1 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        streams.append(s.makefile("rb"))
    for stream in streams:
        while b"four\n" != stream.readline():
            pass
    with log.open("a") as f:
        f.write("five\n")
    began = time.monotonic()
    for stream in streams:
        while b"five\n" != stream.readline():
            pass
    print(f"# a line reached 1000 followers within {time.monotonic() - began:.1f} s")
    equal(c.kubectl("logs", "web", "--tail=1"), "five\n")
    for stream in streams:
        stream.close()


def a_kubelet_that_dies_is_told():
    global nodes
    follower, command = start("logs", "-f", "web"), start("port-forward", "pod/web", f"{free_port()}:80")
    follower.stdout.readline()
    command.stdout.readline()
    nodes.kill()
    nodes.wait()
    follower.wait(timeout=20)
    command.wait(timeout=20)
    code, out = c.kubectl("logs", "web", check=False)
    contains(out, "Connection refused")
    code, out = c.kubectl("exec", "web", "--", "ls", check=False)
    contains(out, "error dialing backend")
    code, out = c.kubectl("get", "--raw", "/api/v1/nodes/hollow-node-0/proxy/healthz", check=False)
    contains(out, "error trying to reach service")
    nodes = start_nodes()
    eventually("its successor answers", lambda: c.kubectl("logs", "web", "--tail=1") == "five\n")
    nodes.terminate()
    equal(nodes.wait(timeout=20), 0)


try:
    main([
        logs_are_shown_as_they_are_asked_for, logs_come_by_websocket,
        logs_are_followed,
        commands_run_by_websocket_and_by_spdy,
        files_are_copied,
        ports_are_forwarded,
        ports_are_forwarded_over_websocket_channels,
        kubelets_are_asked_through_their_nodes,
        pods_and_services_are_reached_by_http,
        who_may_read_may_not_run,
        policies_see_who_connects,
        watches_come_by_websocket,
        a_thousand_follow_at_a_time,
        a_kubelet_that_dies_is_told,
    ])
finally:
    nodes.kill()
