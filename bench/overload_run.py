"""A populated cluster of the overload benchmark, and one scenario on it."""

import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import time

from bench.cluster_load import Json, Nodes, Workload, namespace_of
from bench.cluster_planes import Access, Coxswain, Upstream, key_pair, wait_until, write_kubeconfig
from bench.overload_floods import Flood, Scenario, bind, create_culprits
from bench.overload_probes import (
    PROBE_PERIOD_S,
    Administrator,
    Canary,
    Deletions,
    MemoryGuard,
    Sample,
    p99_ms,
    repeating,
)
from harness import Failure
from harness.api import PATCHES, PROTOBUF

# Half the default, so that a flood of less than a minute can make nodes NotReady.
NODE_GRACE_S = 25
CHURN_PERIOD_S = 0.05
SETUP_LIMIT_S = 1800
# Latency is normal once the p99 of a window is at most twice that before the floods, or at most this.
NORMAL_MS = 100


class FlowControlledUpstream(Upstream):
    """The controllers and the scheduler have the identities that kubeadm gives them."""

    def __init__(self, kubernetes: pathlib.Path, etcd: pathlib.Path, directory: pathlib.Path) -> None:
        super().__init__(kubernetes, etcd, directory)
        self.controller_flags = ["--use-service-account-credentials", f"--node-monitor-grace-period={NODE_GRACE_S}s"]

    def kubeconfig_of(self, component: str, access: Access) -> pathlib.Path:
        pair = key_pair(self.directory / component, f"/CN=system:{component}", ca=access.client_ca_pair)
        return write_kubeconfig(access, pair, self.directory / f"{component}.kubeconfig")


@dataclasses.dataclass
class Setup:
    programs: pathlib.Path
    flood: pathlib.Path
    nodes: int
    pods_per_node: int
    flood_s: float
    cap_bytes: float
    # How long a flood goes on after flood_s, while its first response, the rollout or its `coxctl top` row is missing.
    patience_s: float = 0
    # How long to wait for normal latency, and for how long it must be normal.
    recovery_s: float = 30
    window_s: float = 2


class Testbed:
    """Starts a control plane and its nodes, and creates whatever objects its data lacks. `stack` stops them."""

    def __init__(
        self, plane: Coxswain | Upstream, directory: pathlib.Path, setup: Setup, stack: contextlib.ExitStack
    ) -> None:
        self.plane, self.directory, self.setup = plane, directory, setup
        stack.callback(plane.close)
        self.access = plane.start()
        self.guard = MemoryGuard(plane.server_pid, setup.cap_bytes)
        stack.enter_context(repeating(0.05, self.guard.check))
        self.api = self.access.client()
        pods = setup.nodes * setup.pods_per_node
        self.workload = Workload(self.api, pods, max(1, pods // 300), None)
        self.workload.create_namespaces()
        is_populated = self.api.send("GET", "/api/v1/namespaces/monitoring")[0] == 200
        self.nodes = Nodes(setup.programs / "coxswain", self.access, setup.nodes, setup.nodes, directory / "nodes.log")
        stack.callback(self.nodes.close)
        wait_until("all nodes have joined", lambda: self.nodes["nodes"] == setup.nodes, SETUP_LIMIT_S)
        if not is_populated:
            self.workload.roll_out(self.nodes, SETUP_LIMIT_S)
        wait_until("all pods run", lambda: self.nodes["pods"] >= self.workload.pods, SETUP_LIMIT_S)
        self.tokens = create_culprits(self.api)

        group = "kubeadm:cluster-admins"
        bind(self.api, group, "cluster-admin", [{"kind": "Group", "name": group}])
        pair = key_pair(directory / "operator", f"/O={group}/CN=kubernetes-admin", ca=self.access.client_ca_pair)
        self.kubeconfig = write_kubeconfig(self.access, pair, directory / "operator.kubeconfig")
        self.administrator = Administrator(dataclasses.replace(self.access, admin_pair=pair).client())
        self.deletions = Deletions(self.api, self.administrator)
        self.canary = Canary(self.api, self.administrator)
        self.pods_path = f"/api/v1/namespaces/{namespace_of(0)}/pods"
        some_pods = self.api.read(self.pods_path + "?labelSelector=tier%3Dweb&limit=100")["items"]
        self.churned = itertools.cycle([pod["metadata"]["name"] for pod in some_pods])
        self.normal_ms = float(NORMAL_MS)

    def leases(self, since: float) -> list[Sample]:
        """The renewals that have succeeded since then."""
        return [
            Sample(ended - micros / 1e6, micros / 1e6)
            for ended, report in zip(self.nodes.report_times, self.nodes.latencies, strict=False)
            if ended >= since
            for micros in report["lease"].elements()
        ]

    def measure_baseline(self, seconds: float) -> Json:
        self.prepare(seconds)
        began = time.monotonic()
        with repeating(PROBE_PERIOD_S, self.deletions.start_one):
            time.sleep(seconds)
        self.deletions.finish()
        figures = self.latencies(began, time.monotonic())
        self.normal_ms = max(NORMAL_MS, 2 * (figures["lease_p99_ms"] or 0), 2 * (figures["delete_p99_ms"] or 0))
        return {**figures, "peak_bytes": self.guard.peak_bytes, "budget_bytes": self.budget_bytes()}

    def latencies(self, since: float, until: float) -> Json:
        deletions = [sample for sample in self.deletions.samples if since <= sample.began < until]
        return {
            "lease_p99_ms": p99_ms(self.leases(since), since, until),
            "delete_p99_ms": p99_ms(deletions, since, until),
            "deletions": len(deletions),
            "deletions_failed": sum(sample.seconds == float("inf") for sample in deletions),
        }

    def budget_bytes(self) -> float | None:
        metrics = self.api.until_done("GET", "/metrics", accept="text/plain")
        found = re.search(rb"^coxswain_memory_limit_bytes (\S+)", metrics, re.MULTILINE)
        return float(found[1]) if found else None

    def start_server(self) -> None:
        self.plane.start_member()
        wait_until("the server is ready", lambda: self.api.is_ready() or not self.guard.check(), SETUP_LIMIT_S)

    def prepare(self, seconds: float) -> None:
        """Returns once the cluster is at rest, and has DaemonSets for that long."""
        if not self.guard.check():
            self.guard.has_killed = False
            self.start_server()
        self.deletions.stock_up(seconds)

        def is_at_rest() -> bool:
            if not self.guard.check():
                raise Failure("the server ended without a flood")
            if self.nodes["watches_pending"] == 0 and self.canary.is_rolled_out():
                return True
            time.sleep(0.2)
            return False

        wait_until("the cluster is at rest", is_at_rest, 300)
        self.guard.reset()

    def crash_server(self) -> None:
        """The nodes will list everything again, as after a long outage."""
        os.kill(pid := self.plane.server_pid(), signal.SIGKILL)
        # Its files stay locked until its last thread has ended.
        threads = pathlib.Path(f"/proc/{pid}/task")
        wait_until("the server has exited", lambda: len(list(threads.glob("*"))) <= 1 and not self.guard.check(), 60)
        if isinstance(self.plane, Coxswain):
            self.plane.command("down")
        self.nodes.relist()
        self.guard.peak_bytes = 0

    def churn(self) -> None:
        touch = {"metadata": {"annotations": {"example.com/touched": str(time.time())}}}
        headers = {"Content-Type": PATCHES["merge"], "Accept": PROTOBUF}
        self.api.send("PATCH", f"{self.pods_path}/{next(self.churned)}", headers, json.dumps(touch))

    def first_row(self) -> str | None:
        """None if `coxctl top` fails."""
        command = [str(self.setup.programs / "coxctl"), "top", f"--kubeconfig={self.kubeconfig}", "-o", "json"]
        done = subprocess.run(command, capture_output=True, timeout=60)
        users = json.loads(done.stdout)["users"] if done.returncode == 0 else []
        return users[0]["name"] if users else None

    def await_normal(self, ended: float) -> float | None:
        """Returns the seconds from `ended` until the first window of normal latency began."""
        for step in range(round(self.setup.recovery_s * 2) + 1):
            since = ended + step / 2
            until = since + self.setup.window_s
            time.sleep(max(0, until + self.normal_ms / 1000 + 0.1 - time.monotonic()))
            if not self.guard.check():
                break
            if (p99_ms(self.deletions.samples + self.leases(since), since, until) or 0) <= self.normal_ms:
                return step / 2
        return None

    def endure(self, scenario: Scenario, flood: Flood, began: float) -> Json:
        """Runs the rollout and `coxctl top` during the flood, and returns when the flood is to end."""
        setup, stopped = self.setup, threading.Event()
        is_coxswain, last_end = isinstance(self.plane, Coxswain), began + setup.flood_s + setup.patience_s

        def wait(seconds: float) -> None:
            while time.monotonic() < began + seconds and self.guard.check():
                time.sleep(0.05)

        def name_culprit() -> str | None:
            row = self.first_row()
            while scenario.clients and row != scenario.culprit() and setup.patience_s and not stopped.wait(0.3):
                row = self.first_row()
            return row

        def is_served() -> bool:
            return not scenario.clients or bool(flood.outcomes().keys() & {"200", "201", "401", "403"})

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            try:
                # A cold start is over within seconds.
                wait(0 if scenario.restarts else setup.flood_s / 4)
                rollout = pool.submit(self.canary.roll_out, stopped)
                wait(min(2, setup.flood_s / 2) if scenario.restarts else setup.flood_s / 2)
                top = pool.submit(name_culprit if is_coxswain else lambda: None)
                wait(setup.flood_s)
                while not (rollout.done() and top.done() and is_served()) and time.monotonic() < last_end:
                    time.sleep(0.02)
                ended, outcomes = time.monotonic(), flood.outcomes()
            finally:
                stopped.set()
                flood.close()
        return {
            "ended": ended,
            "rollout_s": rollout.result(),
            "top": top.result(),
            "flood": dict(outcomes),
        }

    def measure(self, scenario: Scenario) -> Json:
        """Latencies are those of the requests that began during the flood, or after a restarted server was ready."""
        self.prepare(self.setup.flood_s + self.setup.window_s + 5)
        before, rejected = self.nodes.latest, self.administrator.rejected
        result: Json = {}
        if scenario.restarts:
            self.crash_server()
            crashed = time.monotonic()
            self.start_server()
            result["ready_s"] = time.monotonic() - crashed
        flood = Flood(self.setup.flood, self.access, self.directory)
        with repeating(PROBE_PERIOD_S, self.deletions.start_one), contextlib.closing(flood):
            began = time.monotonic()
            flood.start(scenario, self.setup.nodes, self.tokens)
            with repeating(CHURN_PERIOD_S, self.churn) if scenario.churns else contextlib.nullcontext():
                result |= self.endure(scenario, flood, began)
            ended = result.pop("ended")
            result["normal_s"] = self.await_normal(ended)
        self.deletions.finish()
        nodes = {key: self.nodes[key] - before.get(key, 0) for key in ("nodes_not_ready", "rejected", "errors")}
        is_running = self.guard.check()
        return {
            **result,
            **self.latencies(began, ended),
            "seconds": ended - began,
            "not_ready": nodes["nodes_not_ready"],
            "node_errors": nodes["errors"],
            "rejected": {
                "flood": result["flood"].get("429", 0),
                "nodes": nodes["rejected"],
                "administrator": self.administrator.rejected - rejected,
            },
            "peak_bytes": self.guard.peak_bytes,
            "server": "running" if is_running else "killed" if self.guard.has_killed else "crashed",
        }
