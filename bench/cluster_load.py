"""The load of the cluster benchmark: wire-mode hollow nodes, Deployments, and pods that come and go."""

import collections
import concurrent.futures
import json
import math
import pathlib
import signal
import subprocess
import threading
import time
from collections.abc import Iterable
from typing import Any

from bench.cluster_planes import Access, wait_until
from harness import Failure
from harness.api import Api

Json = dict[str, Any]
Histogram = collections.Counter[int]  # counts by microseconds
REPLICAS = 30
DEPLOYMENTS_PER_NAMESPACE = 100
# As a deployer that waits for its rollouts, at most so many pods are on their way.
PODS_IN_FLIGHT = 300
CHURN_LIFETIME_S = 5


def p99_ms(histograms: Iterable[Histogram]) -> float | None:
    merged: Histogram = collections.Counter()
    for histogram in histograms:
        merged.update(histogram)
    rank = math.ceil(0.99 * merged.total())
    for micros in sorted(merged):
        rank -= merged[micros]
        if rank <= 0:
            return micros / 1000
    return None


class Nodes:
    """A `coxswain hollow-nodes --wire` process and its reports."""

    def __init__(self, program: pathlib.Path, access: Access, count: int, concurrency: int, log: pathlib.Path) -> None:
        flags = {
            "server": access.url,
            "ca-file": access.server_ca,
            "cert-file": access.client_ca_pair + ".crt",
            "key-file": access.client_ca_pair + ".key",
            "count": count,
            "start-delay-ms": 0,
            "wire-concurrency": concurrency,
            "wire-report-ms": 100,
        }
        command = [str(program), "hollow-nodes", "--wire", *(f"--{flag}={value}" for flag, value in flags.items())]
        with log.open("w") as errors:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors)
        self.log = log
        self.latest: Json = {}
        self.last_error = ""
        # One entry a report: histograms by kind.
        self.latencies: list[dict[str, Histogram]] = []
        self.report_times: list[float] = []
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            report = json.loads(line)
            kinds = report["latency_us"].items()
            self.report_times.append(time.monotonic())
            self.latencies.append({kind: collections.Counter({int(k): n for k, n in h.items()}) for kind, h in kinds})
            self.last_error = report["last_error"] or self.last_error
            self.latest = report

    def __getitem__(self, counter: str) -> int:
        if self.process.poll() is not None:
            raise Failure(f"the hollow nodes exited with status {self.process.returncode}: {self.log.read_text()}")
        return int(self.latest.get(counter, 0))

    def p99_ms(self, since: int, *kinds: str) -> float | None:
        """`since` is an index into `latencies`."""
        return p99_ms(report[kind] for report in self.latencies[since:] for kind in kinds)

    def relist(self) -> None:
        self.process.send_signal(signal.SIGUSR1)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def container(name: str, app: str, port: int, variables: int) -> Json:
    probe = {"httpGet": {"path": "/healthz", "port": port}}
    env: list[Json] = [{"name": f"APP_SETTING_{i}", "value": f"value-of-setting-{i}"} for i in range(variables)]
    env.append({"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}})
    env.append({"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": app, "key": "password"}}})
    return {
        "name": name,
        "image": "registry.example/team/app-1:v1.2.3",
        "args": ["--config=/etc/app/app.yaml"],
        "ports": [{"name": name, "containerPort": port}],
        "env": env,
        "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
        "readinessProbe": probe,
        "livenessProbe": probe,
        "volumeMounts": [{"name": "config", "mountPath": "/etc/app"}],
    }


def namespace_of(number: int) -> str:
    return f"team-{number // DEPLOYMENTS_PER_NAMESPACE}"


class Workload:
    """Deployments of 30 pods, each with a ConfigMap and a Secret. Nine in ten of those are immutable, as in
    clusterloader2. The Services are spread evenly over the Deployments."""

    def __init__(self, api: Api, pods: int, services: int, tolerance_s: int | None) -> None:
        """`tolerance_s`: how long the pods tolerate a node that is not ready, instead of the default 300 s."""
        self.api, self.tolerance_s = api, tolerance_s
        self.deployments = max(1, pods // REPLICAS)
        self.pods = self.deployments * REPLICAS
        self.services = min(services, self.deployments)

    def template(self, number: int) -> Json:
        """One in ten has a sidecar and many more variables."""
        app = f"app-{number}"
        containers = [container("main", app, 8080, 1)]
        if number % 10 == 5:
            containers = [container("main", app, 8080, 20), container("sidecar", app, 8081, 8)]
        spec: Json = {"volumes": [{"name": "config", "configMap": {"name": app}}], "containers": containers}
        if self.tolerance_s is not None:
            toleration = {"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": self.tolerance_s}
            spec["tolerations"] = [
                {"key": f"node.kubernetes.io/{k}", **toleration} for k in ("not-ready", "unreachable")
            ]
        labels = {"app": app, "app.kubernetes.io/part-of": "shop", "app.kubernetes.io/version": "1.2.3", "tier": "web"}
        return {"metadata": {"labels": labels, "annotations": {"prometheus.io/scrape": "true"}}, "spec": spec}

    def create_namespaces(self) -> None:
        """Returns once the controllers have set them up."""
        names = sorted({namespace_of(number) for number in range(self.deployments)})
        for name in names:
            self.api.until_done("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        needed = ("serviceaccounts/default", "configmaps/kube-root-ca.crt")
        paths = [f"/api/v1/namespaces/{name}/{what}" for name in names for what in needed]
        wait_until("the controllers run", lambda: all(self.api.send("GET", path)[0] == 200 for path in paths), 120)

    def deploy(self, number: int) -> None:
        app, at = f"app-{number}", f"namespaces/{namespace_of(number)}"
        named: Json = {"metadata": {"name": app}}
        source: Json = {**named, "immutable": number % 10 != 0}
        self.api.until_done("POST", f"/api/v1/{at}/configmaps", {**source, "data": {"app.yaml": "key: value\n" * 50}})
        self.api.until_done("POST", f"/api/v1/{at}/secrets", {**source, "stringData": {"password": "x" * 32}})
        if number * self.services % self.deployments < self.services:
            service = {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": "main"}]}
            self.api.until_done("POST", f"/api/v1/{at}/services", {**named, "spec": service})
        spec = {"replicas": REPLICAS, "selector": {"matchLabels": {"app": app}}, "template": self.template(number)}
        self.api.until_done("POST", f"/apis/apps/v1/{at}/deployments", {**named, "spec": spec})

    def roll_out(self, nodes: Nodes, limit_s: float) -> None:
        deadline = time.monotonic() + limit_s

        def await_pods(count: int) -> None:
            while nodes["pods"] < count:
                if time.monotonic() > deadline:
                    raise Failure(f"{nodes['pods']:,} of {self.pods:,} pods were running after {limit_s:.0f} s")
                for future in [future for future in pending if future.done()]:
                    pending.remove(future)
                    future.result()
                time.sleep(0.02)

        pending: list[concurrent.futures.Future[None]] = []
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            for number in range(self.deployments):
                await_pods(number * REPLICAS - PODS_IN_FLIGHT)
                pending.append(pool.submit(self.deploy, number))
            await_pods(self.pods)

    def pod_sizes(self) -> list[int]:
        """Bytes in protobuf of one pod of each of the first ten Deployments."""
        pods = f"/api/v1/namespaces/{namespace_of(0)}/pods?limit=1&labelSelector=app%3Dapp-"
        names = [self.api.read(f"{pods}{n}")["items"][0]["metadata"]["name"] for n in range(min(10, self.deployments))]
        return [len(self.api.until_done("GET", f"/api/v1/namespaces/{namespace_of(0)}/pods/{name}")) for name in names]

    def churn(self, rate: float, seconds: float) -> Histogram:
        """Creates `rate` pods a second, which no Service selects, and deletes each a few seconds later. Returns the
        latencies of these calls. They count from when a call was due, so a slow server does not lower the load."""
        began, wall = time.monotonic(), time.time()

        def create(number: int, due: float) -> None:
            pod = self.template(number % self.deployments)
            pod["metadata"]["name"] = f"churn-{wall:.0f}-{number}"
            pod["metadata"]["labels"]["app"] = "churn"
            pod["metadata"]["annotations"]["hollow/created-at"] = str(int((wall + due) * 1e6))
            self.api.until_done("POST", f"/api/v1/namespaces/{namespace_of(number % self.deployments)}/pods", pod)

        def delete(number: int, _due: float) -> None:
            creations[number].result()
            at = f"/api/v1/namespaces/{namespace_of(number % self.deployments)}/pods"
            self.api.until_done("DELETE", f"{at}/churn-{wall:.0f}-{number}")

        def timed(is_creation: bool, number: int, due: float) -> int:
            (create if is_creation else delete)(number, due)
            return math.ceil((time.monotonic() - began - due) * 1e6)

        numbers = range(round(rate * seconds))
        schedule = [(n / rate, True, n) for n in numbers] + [
            ((n + 0.5) / rate + CHURN_LIFETIME_S, False, n) for n in numbers
        ]
        creations: list[concurrent.futures.Future[int]] = []
        deletions: list[concurrent.futures.Future[int]] = []
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            for due, is_creation, number in sorted(schedule):
                time.sleep(max(0, began + due - time.monotonic()))
                (creations if is_creation else deletions).append(pool.submit(timed, is_creation, number, due))
        return collections.Counter(future.result() for future in creations + deletions)
