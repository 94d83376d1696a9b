#!/usr/bin/env python3
"""Compares the CPU cost of Coxswain's scheduler and kube-scheduler on workloads of upstream's scheduler_perf.

Each scheduler runs as a process of its own, over TLS, against the same Coxswain API server. Nodes and pods are only
API objects. The measurement starts when the scheduler has loaded the cluster, and ends when all measured pods are
bound and the scheduler is idle again, so it includes watch events and the writes of Events.
"""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from typing import Any

from bench.cluster_planes import wait_until
from bench.rollouts import cpu_of
from harness import COXSWAIN, SOURCE, free_port
from harness.api import Api, Refused, tls_context

Json = dict[str, Any]
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
INITIAL, MEASURED = "sched-0", "sched-1"  # namespaces
GOAL = 10  # times the pods per CPU second of kube-scheduler


def pod(cpu: str = "100m", color: str = "", **spec: Any) -> Json:
    size = {"cpu": cpu, "memory": "500Mi"}
    container = {
        "name": "pause",
        "image": "registry.k8s.io/pause:3.10",
        "ports": [{"containerPort": 80}],
        "resources": {"requests": size, "limits": size},
    }
    # No kubelet confirms deletions, so they must take effect at once.
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"labels": {"color": color} if color else {}},
        "spec": {"containers": [container], "terminationGracePeriodSeconds": 0, **spec},
    }


@dataclasses.dataclass(frozen=True)
class Workload:
    initial: Json  # these pods are created already bound, in turn to each node
    initial_per_node: float
    measured: Json
    max_measured_per_node: float


SPREAD = {
    "maxSkew": 5,
    "topologyKey": ZONE,
    "whenUnsatisfiable": "DoNotSchedule",
    "labelSelector": {"matchLabels": {"color": "blue"}},
}
APART = {
    "topologyKey": HOSTNAME,
    "namespaces": [INITIAL, MEASURED],
    "labelSelector": {"matchLabels": {"color": "green"}},
}
GREEN = pod(color="green", affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [APART]}})
WORKLOADS = {
    "basic": Workload(pod(), 0.2, pod(), 30),
    "anti-affinity": Workload(GREEN, 0.2, GREEN, 0.8),
    "spread": Workload(pod(), 1, pod(color="blue", topologySpreadConstraints=[SPREAD]), 30),
    "preemption": Workload(pod("900m"), 4, pod("3000m", priorityClassName="high"), 1),
}


@contextlib.contextmanager
def process(log: pathlib.Path, *command: object) -> Iterator[int]:
    """Runs a command for the duration of the block, and yields its PID. Shows its log if the block fails."""
    with log.open("w") as out:
        child = subprocess.Popen([str(word) for word in command], stdout=out, stderr=out)
    try:
        yield child.pid
    except Exception:
        print(f"{log.name}:\n{log.read_text()[-2000:]}", file=sys.stderr)
        raise
    finally:
        child.terminate()
        try:
            child.wait(30)
        except subprocess.TimeoutExpired:
            child.kill()
            child.wait()


class Bench:
    """A datastore and an API server in `root`, without controllers. `stack` stops them."""

    def __init__(self, root: pathlib.Path, stack: contextlib.ExitStack, args: argparse.Namespace) -> None:
        self.root, self.args = root, args
        # One self-signed certificate is the CA, every server and the administrator.
        self.cert, self.key = str(root / "tls.crt"), str(root / "tls.key")
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:P-256",
                "-nodes",
                "-subj",
                "/O=system:masters/CN=bench",
                "-addext",
                "subjectAltName=IP:127.0.0.1",
                "-keyout",
                self.key,
                "-out",
                self.cert,
            ],
            check=True,
            capture_output=True,
        )
        self.tls = ["--ca-file", self.cert, "--cert-file", self.cert, "--key-file", self.key]
        store, peer, api = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self.url = f"https://{api}"
        self.api = Api(self.url, tls_context(self.cert, self.cert, self.key), timeout=120)
        stack.enter_context(
            process(
                root / "store.log",
                COXSWAIN,
                "store",
                *self.tls,
                "--data-dir",
                root / "data",
                "--listen-client",
                store,
                "--listen-peer",
                peer,
            )
        )
        stack.enter_context(
            process(
                root / "apiserver.log",
                COXSWAIN,
                "apiserver",
                *self.tls,
                "--store",
                store,
                "--listen-api",
                api,
                "--client-ca-file",
                self.cert,
                "--disable-admission-plugins",
                "ServiceAccount,TaintNodesByCondition",
            )
        )
        self.pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(16))
        wait_until("the API server is ready", self.is_ready, 60)

    def is_ready(self) -> bool:
        try:
            return bool(self.api.call("GET", "/api/v1/namespaces/kube-system"))
        except Refused:
            return False

    def create(self, path: str, objects: Iterable[Json]) -> None:
        for _ in self.pool.map(lambda body: bool(self.api.call("POST", path, body)), objects):
            pass

    def create_cluster(self) -> None:
        self.create("/api/v1/namespaces", ({"metadata": {"name": name}} for name in (INITIAL, MEASURED)))
        self.create("/apis/scheduling.k8s.io/v1/priorityclasses", [{"metadata": {"name": "high"}, "value": 10}])
        size = {"cpu": "4", "memory": "32Gi", "pods": "110"}
        status = {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]}
        self.create(
            "/api/v1/nodes",
            (
                {
                    "metadata": {"name": f"node-{i}", "labels": {HOSTNAME: f"node-{i}", ZONE: f"moon-{i % 3 + 1}"}},
                    "status": status,
                }
                for i in range(self.args.nodes)
            ),
        )

    def create_pods(self, namespace: str, template: Json, numbers: Iterable[int], *, bound: bool = False) -> None:
        self.create(
            f"/api/v1/namespaces/{namespace}/pods",
            (
                {
                    **template,
                    "metadata": {**template["metadata"], "name": f"pod-{i}"},
                    "spec": {**template["spec"], **({"nodeName": f"node-{i % self.args.nodes}"} if bound else {})},
                }
                for i in numbers
            ),
        )

    def clear(self, namespace: str, resource: str) -> None:
        self.api.call("DELETE", f"/api/v1/namespaces/{namespace}/{resource}")

    def items(self, namespace: str, resource: str, query: str = "") -> list[Json]:
        return list(self.api.call("GET", f"/api/v1/namespaces/{namespace}/{resource}?{query}")["items"])

    def schedule(self, template: Json, count: int) -> None:
        self.create_pods(MEASURED, template, range(count))

        def all_bound() -> bool:
            time.sleep(0.2)
            return not self.items(MEASURED, "pods", "fieldSelector=spec.nodeName%3D&limit=1")

        wait_until("all measured pods are bound", all_bound, self.args.timeout, pause=0.1)

    def command(self, scheduler: str) -> tuple[object, ...]:
        if scheduler == "coxswain":
            return (COXSWAIN, "scheduler", *self.tls, "--server", self.url)
        kubeconfig = self.root / "kubeconfig"
        kubeconfig.write_text(
            json.dumps(
                {
                    "apiVersion": "v1",
                    "kind": "Config",
                    "current-context": "bench",
                    "clusters": [
                        {"name": "bench", "cluster": {"server": self.url, "certificate-authority": self.cert}}
                    ],
                    "users": [{"name": "bench", "user": {"client-certificate": self.cert, "client-key": self.key}}],
                    "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "bench"}}],
                }
            )
        )
        return (
            self.args.kube_scheduler,
            "--kubeconfig",
            kubeconfig,
            "--secure-port",
            "0",
            "--leader-elect=false",
            "--kube-api-qps",
            "5000",
            "--kube-api-burst",
            "5000",
        )

    def measure(self, scheduler: str, workload: Workload) -> Json:
        with process(self.root / f"{scheduler}.log", *self.command(scheduler)) as pid:
            # A scheduler binds no pod before it has loaded the cluster. This one fits on any node.
            self.schedule(pod("1m"), 1)
            self.clear(MEASURED, "pods")
            before = cpu_when_idle(pid)
            for namespace in (INITIAL, MEASURED):
                self.clear(namespace, "events")
            began = time.monotonic()
            self.schedule(workload.measured, self.args.pods)
            seconds = time.monotonic() - began
            cpu = cpu_when_idle(pid) - before
            resident = int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        events = sum(len(self.items(namespace, "events")) for namespace in (INITIAL, MEASURED))
        self.clear(MEASURED, "pods")
        return {
            "pods_per_cpu_second": self.args.pods / cpu,
            "cpu_seconds": cpu,
            "seconds": seconds,
            "resident_bytes": resident,
            "events": events,
        }

    def run(self, name: str) -> Json:
        workload = WORKLOADS[name]
        initial = int(workload.initial_per_node * self.args.nodes)
        row: Json = {"workload": name, "nodes": self.args.nodes, "initial_pods": initial, "pods": self.args.pods}
        self.clear(INITIAL, "pods")
        for scheduler in self.args.schedulers:
            present = {item["metadata"]["name"] for item in self.items(INITIAL, "pods")}  # the others were preempted
            self.create_pods(
                INITIAL, workload.initial, (i for i in range(initial) if f"pod-{i}" not in present), bound=True
            )
            row[scheduler] = self.measure(scheduler, workload)
        if "coxswain" in row and "upstream" in row:
            row["ratio"] = row["coxswain"]["pods_per_cpu_second"] / row["upstream"]["pods_per_cpu_second"]
        return row


def cpu_when_idle(pid: int) -> float:
    """The CPU seconds of the process, once it has used under 1% of a core for half a second."""
    used: float = cpu_of(pid).total()
    for _ in range(120):
        time.sleep(0.5)
        before, used = used, cpu_of(pid).total()
        if used - before < 0.005:
            return used
    raise RuntimeError("the scheduler did not become idle within 60 s")


def print_table(rows: list[Json], schedulers: list[str]) -> None:
    columns = ["workload", "nodes", "initial pods", "pods"]
    for scheduler in schedulers:
        columns += [f"{scheduler}: pods per CPU second", "MB", "Events"]
    if "ratio" in rows[0]:
        columns.append(f"ratio (goal: {GOAL})")
    print(f"| {' | '.join(columns)} |\n{'|---' * len(columns)}|")
    for row in rows:
        cells = [row["workload"], row["nodes"], row["initial_pods"], row["pods"]]
        for result in (row[scheduler] for scheduler in schedulers):
            cells += [round(result["pods_per_cpu_second"]), round(result["resident_bytes"] / 1e6), result["events"]]
        if "ratio" in row:
            cells.append(f"{row['ratio']:.1f}, {'met' if row['ratio'] >= GOAL else 'missed'}")
        print(f"| {' | '.join(map(str, cells))} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=5000, help="Number of nodes. Initial pods scale with it.")
    parser.add_argument("--pods", type=int, default=1000, help="Number of measured pods in each workload.")
    parser.add_argument("--workloads", nargs="+", choices=list(WORKLOADS), default=list(WORKLOADS))
    parser.add_argument("--schedulers", nargs="+", choices=["coxswain", "upstream"], default=["coxswain", "upstream"])
    parser.add_argument(
        "--kube-scheduler",
        type=pathlib.Path,
        default=SOURCE / ".cache/kubernetes/bin/kube-scheduler",
        help="Path of the upstream binary.",
    )
    parser.add_argument("--timeout", type=int, default=900, help="Seconds to wait for the pods of one workload.")
    parser.add_argument("-o", choices=["table", "json"], default="table", help="Output format.")
    args = parser.parse_args()
    if "upstream" in args.schedulers and not args.kube_scheduler.exists():
        parser.error(f"{args.kube_scheduler} does not exist: set --kube-scheduler, or use --schedulers coxswain")
    for name in args.workloads:
        most = int(WORKLOADS[name].max_measured_per_node * args.nodes)
        if not 0 < args.pods <= most:
            parser.error(f"--pods must be between 1 and {most} for the workload {name} on {args.nodes} nodes")

    with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as root, contextlib.ExitStack() as stack:
        bench = Bench(pathlib.Path(root), stack, args)
        bench.create_cluster()
        rows = []
        for name in args.workloads:
            print(f"running {name}", file=sys.stderr)
            rows.append(bench.run(name))
    if args.o == "json":
        print(json.dumps(rows, indent=1))
    else:
        print_table(rows, args.schedulers)


if __name__ == "__main__":
    main()
