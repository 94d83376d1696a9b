"""Hosts in namespaces on which a kubelet can run without changing this machine. Nothing on them is set up for
Kubernetes: that is coxctl's job."""

import atexit
import base64
import contextlib
import json
import os
import pathlib
import re
import sys
import time
from collections.abc import Iterator
from typing import Any

from conformance.nodes.images import Archive, busybox, layer
from harness import SOURCE, Skip, contains, eventually, require, run
from harness.namespaces import DISKS, OWN, NamespaceHost

PACKAGE = SOURCE / os.environ.get("COXSWAIN_NODE_PACKAGE", ".cache/node/package/usr/lib/coxswain-node")
STATE = "/var/lib/coxswain-worker"
BUSYBOX = "example.test/busybox:1"
WAIT = ["/bin/sh", "-c", "trap exit TERM INT; while :; do sleep 10000 & wait; done"]
SERVE = ["sh", "-c", "hostname >/tmp/index.html; echo serving; httpd -p 8080 -h /tmp; " + WAIT[2]]
# A kubelet sets these for the whole machine, so it gets files that have its values.
KERNEL = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1000000,
    "kernel/keys/root_maxbytes": 25000000,
}
WEBHOOK = """
import http.server, json, socketserver, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["content-length"])))
        review["response"] = {"uid": review["request"]["uid"], "allowed": True, "warnings": ["seen by the webhook"]}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("/mnt/hook.crt", "/mnt/hook.key")
server = socketserver.ThreadingTCPServer(("", 8080), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
"""


def own_control_groups() -> Iterator[tuple[str, str, str, pathlib.Path]]:
    """The mount point, the type, the options and this process's directory of each hierarchy."""
    own = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        _, where, kind, options, *_ = line.split()
        if kind.startswith("cgroup"):
            names = next((n for n in own if n.split(",")[0] in options.split(",")), "")
            yield where, kind, names or "rw", pathlib.Path(where + own[names])


class NodeHost(NamespaceHost):
    """It has its own /etc, /var/lib and the like, and takes control groups below this process's for the machine's."""

    def __init__(self, name: str, number: int) -> None:
        if not os.access("/sys/fs/cgroup/memory", os.W_OK):
            raise Skip("a kubelet in namespaces needs root and cgroup v1")
        self.groups: list[pathlib.Path] = []
        atexit.register(self.remove)
        for _, _, options, parent in own_control_groups():
            self.groups.append(parent / f"coxswain-{name}-{time.time_ns()}")
            self.groups[-1].mkdir()
            for file in ("cpuset.cpus", "cpuset.mems") if options == "cpuset" else ():
                (self.groups[-1] / file).write_text((parent / file).read_text())
        super().__init__(name, number, disk_mb=4096)
        self.dir, self.env = self.disk / "etc/coxswain", {}

    def inside(self, command: Any) -> list[str]:
        enter = "".join(f"echo $$ >{group}/cgroup.procs; " for group in self.groups)
        return ["sh", "-ec", enter + 'exec unshare --cgroup "$@"', "sh", *super().inside(command)]

    def power_on(self) -> None:
        # A boot leaves none of the pods' groups, and the kubelet would wait for each one.
        self.remove_groups(below=True)
        super().power_on()
        script = [
            f"cd {self.disk}",
            "for d in etc usr/lib; do mkdir -p $d $d.w",
            "mount -t overlay -o lowerdir=/$d,upperdir=$d,workdir=$d.w o /$d; done",
            "for d in var/lib var/log opt usr/libexec; do mkdir -p $d; mount --bind $d /$d; done",
            f"rm -f /etc/resolv.conf; echo nameserver {OWN} >/etc/resolv.conf",
            *(f"echo {v} >/run/{i}; mount --bind /run/{i} /proc/sys/{k}" for i, (k, v) in enumerate(KERNEL.items())),
            *(f"umount {at}; mount -t {kind} -o {how} cgroup {at}" for at, kind, how, _ in own_control_groups()),
            "mount --bind /dev/null /dev/kmsg",
            "mount --make-rshared /",  # as systemd does
            "echo 0 >/proc/sys/net/ipv4/ip_forward",
        ]
        self.sh("\n".join(script))

    def remove_groups(self, below: bool = False) -> None:
        def are_gone() -> bool:
            found = (pathlib.Path(f) for group in self.groups for f, _, _ in os.walk(group, topdown=False))
            folders = [folder for folder in found if not below or folder not in self.groups]
            for folder in folders:
                with contextlib.suppress(OSError):
                    folder.rmdir()
            return not folders

        eventually("its control groups are gone", are_gone)

    def remove(self) -> None:
        if self.holder.poll() is None:
            self.power_off()
        self.remove_groups()

    def sh(self, script: str, **how: Any) -> Any:
        return self.run("sh", "-ec", script, **how)

    def write(self, path: str, text: str) -> None:
        self.run("sh", "-c", 'mkdir -p "${0%/*}" && cat >"$0"', path, stdin=text)

    def kubectl(self, *args: object, **how: Any) -> Any:
        return super().kubectl(*args, timeout=200, **how)

    def field(self, path: str, *what: str) -> Any:
        return self.kubectl("get", *what, f"-o=jsonpath={{{path}}}")

    def add_images(self, name: str, images: Archive) -> None:
        folder = self.disk / STATE[1:] / "images"
        folder.mkdir(parents=True, exist_ok=True)
        images.write(folder / name)
        (folder / name).rename(folder / f"{name}.tar")

    def import_images(self, name: str, images: Archive) -> None:
        """On a running worker."""
        self.add_images(name, images)
        eventually("the images are imported", lambda: self.sh(f"grep {name}.tar {STATE}/containerd/imported"), 300, 1)

    def install(self, has_package: bool = True) -> "NodeHost":
        """Gives it an image for tests, and the package coxswain-node or else a pause image."""
        images, base = Archive(), layer(busybox())
        images.add(BUSYBOX, [base], Cmd=WAIT)
        if has_package:
            require(PACKAGE)
            self.run("ln", "-s", PACKAGE, "/usr/lib/")
        else:
            images.add("registry.k8s.io/pause:3.10.2", [base], Entrypoint=WAIT)
        self.add_images("test", images)
        return self

    def serve(self, name: str, container: dict[str, Any] | None = None, **spec: object) -> None:
        """Starts a pod that returns its name, behind a Service of that name."""
        containers = [{"name": name, "image": BUSYBOX, "command": SERVE, **(container or {})}]
        pod = json.dumps({"spec": {"containers": containers, **spec}})
        eventually("the namespace is ready", lambda: self.kubectl("get", "serviceaccount/default"), 60, 0.5)
        self.kubectl("run", name, "--image", BUSYBOX, "--port=8080", "--expose", "--overrides", pod)
        self.kubectl("wait", "pod", name, "--for=condition=Ready", "--timeout=180s")

    def fetch(self, pod: str, host: str) -> Any:
        get = "exec", pod, "--", "timeout", 5, "wget", "-qO-", f"{host}:8080"
        return eventually(f"{pod} reaches {host}", lambda: self.kubectl(*get).strip(), 90, 0.5)

    def add_webhook(self, node: str) -> None:
        """For the ConfigMaps with the label hooked. Its pod runs the host's Python."""
        request = (
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout hook.key -out hook.crt -subj /CN=h"
        )
        run("openssl", *request.split(), "-addext", "subjectAltName=DNS:hook.default.svc", cwd=DISKS)
        container = {
            "command": ["chroot", "/host", sys.executable, "-Bc", WEBHOOK],
            "volumeMounts": [{"name": "host", "mountPath": "/host", "mountPropagation": "HostToContainer"}],
        }
        self.serve("hook", container, nodeName=node, volumes=[{"name": "host", "hostPath": {"path": "/"}}])
        hook = {
            "name": "hook.example.test",
            "clientConfig": {
                "service": {"namespace": "default", "name": "hook", "port": 8080},
                "caBundle": base64.b64encode((DISKS / "hook.crt").read_bytes()).decode(),
            },
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"], "operations": ["*"]}],
            "objectSelector": {"matchLabels": {"hooked": ""}},
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        self.create_object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "hook", webhooks=[hook])

    def call_webhook(self) -> None:
        fields = {"metadata": {"generateName": "a", "labels": {"hooked": ""}}, "data": {"a": "x" * 300_000}}
        eventually(
            "it is called", lambda: "by the webhook" in self.create_object("v1", "ConfigMap", "", **fields), 90, 0.5
        )

    def create_object(self, version: str, kind: str, name: str, **fields: object) -> Any:
        text = json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})
        return self.kubectl("create", "--validate=false", "-f-", stdin=text, errors=True)

    def await_doctor(self, text: str = "is healthy") -> None:
        def says() -> bool:
            contains(self.coxctl("doctor", "--timeout=30s", check=False)[1], text)
            return True

        eventually("doctor says it", says, 120, 1)


def join_line(output: str, flag: str) -> list[str]:
    """The arguments of the printed command that ends with this flag."""
    return re.findall(rf"^coxctl (join .* {flag})$", output, re.M)[0].split()


def start_cluster(members: int, workers: int = 0) -> list[NodeHost]:
    """With the package, by the commands that coxctl init prints. Each member is a worker too."""
    nodes = [NodeHost(f"n{i}", 10 + i).install() for i in range(1, members + workers + 1)]
    for node in nodes:
        node.sh("rm -f /etc/alternatives/ip*tables*")  # Debian's base system has none
    printed = nodes[0].coxctl("init", "--worker", "--control-plane-nodes", members)
    for i, node in enumerate(nodes[1:], 1):
        node.coxctl(*join_line(printed, "--worker" if i < members else "--worker-only"))
    return nodes
