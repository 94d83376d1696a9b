"""The control planes of the cluster benchmark, on loopback, and what their processes use."""

import collections
import dataclasses
import json
import os
import pathlib
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from harness import Failure
from harness.api import Api, tls_context

LIFTED_LIMITS = ["--kube-api-qps=2000", "--kube-api-burst=4000"]


def run(*command: object) -> str:
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))}: {done.stderr.strip()}")
    return done.stdout


def wait_until(what: str, condition: Callable[[], object], seconds: float, pause: float = 0.02) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"timed out after {seconds:.0f} s waiting until {what}")
        time.sleep(pause)


@dataclasses.dataclass
class Access:
    """How to reach an API server. Each pair is the path of a .crt and a .key file, without the suffix."""

    url: str
    server_ca: str
    client_ca_pair: str
    admin_pair: str

    def client(self) -> Api:
        return Api(self.url, tls_context(self.server_ca, self.admin_pair + ".crt", self.admin_pair + ".key"))


def key_pair(path: pathlib.Path, subject: str, *flags: str, ca: str = "", is_rsa: bool = False) -> str:
    """Without `ca`, the certificate is a self-signed CA."""
    pair = str(path)
    kind = ["rsa:2048"] if is_rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    key = ["-newkey", *kind, "-nodes", "-keyout", pair + ".key"]
    signed = ["-CA", ca + ".crt", "-CAkey", ca + ".key", "-addext", "basicConstraints=CA:FALSE"] if ca else []
    run("openssl", "req", "-x509", *key, "-subj", subject, "-out", pair + ".crt", *signed, *flags)
    return pair


def write_kubeconfig(access: Access, pair: str, path: pathlib.Path) -> pathlib.Path:
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "c", "cluster": {"server": access.url, "certificate-authority": access.server_ca}}],
        "users": [{"name": "u", "user": {"client-certificate": pair + ".crt", "client-key": pair + ".key"}}],
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "c",
    }
    path.write_text(json.dumps(config))
    return path


class Coxswain:
    """A cluster of `coxctl cluster up`. Several members get HAProxy in front of them."""

    def __init__(self, programs: pathlib.Path, directory: pathlib.Path, members: int, settings: list[str]) -> None:
        self.coxctl, self.directory = programs / "coxctl", directory / "cluster"
        self.flags = [f"--members={members}", *(f"--set={setting}" for setting in settings)]
        self.flags += ["--haproxy"] if members > 1 else []
        self.pids: list[int] = []

    def command(self, verb: str, *words: str) -> str:
        return run(self.coxctl, "cluster", verb, "--dir", self.directory, *words)

    def start(self) -> Access:
        self.command("up", *self.flags)
        status = json.loads(self.command("status", "-o", "json"))
        self.pids = [process["pid"] for process in (*status["members"], status["haproxy"]) if process]
        pki = self.directory / "pki"
        url = (status["haproxy"] or status["members"][0])["api"]
        return Access(url, status["ca"], str(pki / "users-ca"), str(pki / "kubernetes-admin"))

    def server_pid(self) -> int:
        return self.pids[0]

    def start_member(self) -> None:
        self.command("start-member", "m1")
        # The member may not respond yet. Without a quorum, the command prints the status and exits with 1.
        command = [str(self.coxctl), "cluster", "status", f"--dir={self.directory}", "--output=json"]
        status = json.loads(subprocess.run(command, capture_output=True, check=False).stdout)
        self.pids = [member["pid"] for member in status["members"]]

    def close(self) -> None:
        subprocess.run([self.coxctl, "cluster", "down", "--dir", self.directory], capture_output=True)


class Upstream:
    """etcd, kube-apiserver, kube-controller-manager and kube-scheduler, with their client rate limits lifted."""

    def __init__(self, kubernetes: pathlib.Path, etcd: pathlib.Path, directory: pathlib.Path) -> None:
        self.kubernetes, self.etcd, self.directory = kubernetes, etcd, directory
        self.processes: list[subprocess.Popen[bytes]] = []
        self.pids: list[int] = []
        self.controller_flags: list[str] = []
        self.api_flags: list[str] = []
        self.members = 1  # of etcd, each with a kube-apiserver. Clients use the first.

    def spawn(self, program: pathlib.Path, *flags: str) -> None:
        with open(self.directory / f"{program.name}.log", "a") as log:
            self.processes.append(subprocess.Popen([program, *flags], cwd=self.directory, stdout=log, stderr=log))
        self.pids.append(self.processes[-1].pid)

    def server_pid(self) -> int:
        return self.server.pid

    def start_member(self) -> None:
        """Starts kube-apiserver, or replaces one that was killed."""
        self.spawn(self.kubernetes / "kube-apiserver", *self.server_flags)
        self.server: subprocess.Popen[bytes] = self.processes[-1]

    def kubeconfig_of(self, component: str, access: Access) -> pathlib.Path:
        """As a member of system:masters, the component is exempt from flow control."""
        return write_kubeconfig(access, access.admin_pair, self.directory / f"{component}.kubeconfig")

    def start(self) -> Access:
        ca = key_pair(self.directory / "ca", "/CN=kubernetes")
        key_pair(self.directory / "server", "/CN=kube-apiserver", "-addext", "subjectAltName=IP:127.0.0.1", ca=ca)
        admin = key_pair(self.directory / "admin", "/O=system:masters/CN=admin", ca=ca)
        key_pair(self.directory / "accounts", "/CN=accounts")
        listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(3 * self.members)]
        ports = [listener.getsockname()[1] for listener in listeners]
        for listener in listeners:
            listener.close()
        clients, peers = ([f"http://127.0.0.1:{port}" for port in ports[first::3]] for first in (0, 1))
        api_port, *other_ports = ports[2::3]
        for number, (client, peer) in enumerate(zip(clients, peers, strict=True)):
            self.spawn(
                self.etcd,
                f"--name=m{number}",
                "--quota-backend-bytes=8000000000",
                f"--listen-client-urls={client}",
                f"--advertise-client-urls={client}",
                f"--listen-peer-urls={peer}",
                f"--initial-advertise-peer-urls={peer}",
                "--initial-cluster=" + ",".join(f"m{n}={url}" for n, url in enumerate(peers)),
                "--log-level=error",
            )
        self.server_flags = (
            f"--etcd-servers={','.join(clients)}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            f"--secure-port={api_port}",
            "--tls-cert-file=server.crt",
            "--tls-private-key-file=server.key",
            "--client-ca-file=ca.crt",
            "--authorization-mode=Node,RBAC",
            "--enable-admission-plugins=NodeRestriction",
            "--service-cluster-ip-range=10.96.0.0/12",
            "--service-account-key-file=accounts.crt",
            "--service-account-signing-key-file=accounts.key",
            "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
            *self.api_flags,
        )
        self.start_member()
        access = Access(f"https://127.0.0.1:{api_port}", ca + ".crt", ca, admin)
        api = access.client()
        wait_until("kube-apiserver is ready", api.is_ready, 120)
        for port in other_ports:
            self.spawn(self.kubernetes / "kube-apiserver", *self.server_flags, f"--secure-port={port}")
        common = ["--secure-port=0", "--leader-elect=false", *LIFTED_LIMITS]
        scheduler = self.kubeconfig_of("kube-scheduler", access)
        self.spawn(self.kubernetes / "kube-scheduler", f"--kubeconfig={scheduler}", *common)
        self.spawn(
            self.kubernetes / "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig_of('kube-controller-manager', access)}",
            *common,
            *self.controller_flags,
            "--service-account-private-key-file=accounts.key",
            "--root-ca-file=ca.crt",
            "--concurrent-replicaset-syncs=20",
            "--concurrent-deployment-syncs=20",
        )
        return access

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


@dataclasses.dataclass
class Usage:
    rss_mb: float
    # CPU seconds so far, by thread name. All threads of a child process count as "NAME (child)".
    cpu: dict[str, float]


class Meter:
    """Sums up processes and their descendants. Threads that have ended keep the CPU time last seen."""

    def __init__(self, pids: Callable[[], list[int]]) -> None:
        self.pids = pids
        self.threads: dict[str, tuple[str, int]] = {}
        self.lock = threading.Lock()

    def visit(self, pid: int, is_child: bool) -> Iterator[int]:
        """Yields the resident pages of each process. A child runs its parent's program, whose pages count once."""
        process = pathlib.Path(f"/proc/{pid}")
        try:
            resident, from_files = map(int, (process / "statm").read_text().split()[1:3])
            yield resident - from_files if is_child else resident
            child_name = (process / "comm").read_text().strip() + " (child)"
            tasks = list((process / "task").iterdir())
        except OSError:
            return
        for task in tasks:
            try:
                name = child_name if is_child else (task / "comm").read_text().strip()
                self.threads[str(task)] = name, int((task / "schedstat").read_text().split()[0])
                children = (task / "children").read_text().split()
            except OSError:
                continue
            for child in children:
                yield from self.visit(int(child), True)

    def read(self) -> Usage:
        with self.lock:
            pages = sum(pages for pid in self.pids() for pages in self.visit(pid, False))
            cpu: dict[str, float] = collections.defaultdict(float)
            for name, nanoseconds in self.threads.values():
                cpu[name] += nanoseconds / 1e9
        return Usage(pages * os.sysconf("SC_PAGE_SIZE") / 1e6, cpu)
