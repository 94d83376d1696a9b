"""What the overload benchmark measures with: an administrator, a Deployment, and a guard on memory."""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import json
import math
import os
import pathlib
import signal
import threading
import time
from collections.abc import Callable, Iterator

from bench.cluster_load import Json
from harness.api import Api

DAEMON_SETS = "/apis/apps/v1/namespaces/kube-system/daemonsets"
DEPLOYMENTS = "/apis/apps/v1/namespaces/team-0/deployments"
PROBE_PERIOD_S = 0.2
# The administrator has an address of their own. The nodes and the floods share 127.0.0.1.
WORKSTATION = "127.0.0.99"
GIVE_UP_S = 30
CANARY_REPLICAS = 10


@dataclasses.dataclass
class Sample:
    began: float
    seconds: float = math.inf  # until it has succeeded


def p99_ms(samples: list[Sample], since: float, until: float) -> float | None:
    """Of the samples that began in that time."""
    seconds = sorted(sample.seconds for sample in samples if since <= sample.began < until)
    return 1000 * seconds[math.ceil(0.99 * len(seconds)) - 1] if seconds else None


@contextlib.contextmanager
def repeating(period_s: float, action: Callable[[], object]) -> Iterator[None]:
    """Runs `action` on another thread. Its exception is raised at the end."""
    stopped = threading.Event()

    def repeat() -> None:
        while not stopped.wait(period_s):
            action()

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            stopped.set()
        future.result()


class Administrator:
    """Sends each request as kubectl does: on a new connection, and again after Retry-After."""

    def __init__(self, api: Api) -> None:
        self.address, self.context = api.address, api.context
        self.rejected = 0

    def send(self, method: str, path: str, body: Json | None = None) -> bytes | None:
        """Returns None unless it has succeeded within GIVE_UP_S."""
        deadline = time.monotonic() + GIVE_UP_S
        content = "application/merge-patch+json" if method == "PATCH" else "application/json"
        while (left := deadline - time.monotonic()) > 0:
            connection = http.client.HTTPSConnection(
                self.address, context=self.context, timeout=left, source_address=(WORKSTATION, 0)
            )
            try:
                with contextlib.closing(connection):
                    connection.request(method, path, json.dumps(body) if body else None, {"content-type": content})
                    response = connection.getresponse()
                    text = response.read()
            except (OSError, http.client.HTTPException):
                return None
            if response.status // 100 == 2:
                return text
            self.rejected += response.status == 429
            if not (pause := response.getheader("retry-after")):
                return None
            time.sleep(min(int(pause), left))
        return None


def pod_template(name: str) -> Json:
    return {"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "main", "image": "main:1"}]}}


class Deletions:
    """Deletes DaemonSets at a fixed rate, however long each deletion takes. They select no node."""

    def __init__(self, api: Api, administrator: Administrator) -> None:
        self.api, self.administrator = api, administrator
        self.names = (f"doomed-{time.time():.0f}-{number}" for number in itertools.count())
        self.stock: list[str] = []
        self.samples: list[Sample] = []
        self.threads: list[threading.Thread] = []

    def stock_up(self, seconds: float) -> None:
        while len(self.stock) <= seconds / PROBE_PERIOD_S:
            template = pod_template(name := next(self.names))
            template["spec"]["nodeSelector"] = {"example.com/pool": "empty"}
            spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
            self.api.until_done("POST", DAEMON_SETS, {"metadata": {"name": name}, "spec": spec})
            self.stock.append(name)

    def start_one(self) -> None:
        """The last DaemonSet is only deleted in dry runs, so that the probes go on if the stock runs out."""
        options: Json = {"propagationPolicy": "Background", "dryRun": ["All"] if len(self.stock) == 1 else []}
        name = self.stock.pop() if len(self.stock) > 1 else self.stock[0]
        self.samples.append(sample := Sample(time.monotonic()))

        def delete() -> None:
            if self.administrator.send("DELETE", f"{DAEMON_SETS}/{name}", options) is not None:
                sample.seconds = time.monotonic() - sample.began

        self.threads.append(threading.Thread(target=delete, daemon=True))
        self.threads[-1].start()

    def finish(self) -> None:
        while self.threads:
            self.threads.pop().join()


class Canary:
    """A Deployment whose rolling update needs the controllers, the scheduler and the nodes."""

    def __init__(self, api: Api, administrator: Administrator) -> None:
        self.administrator = administrator
        spec: Json = {"replicas": CANARY_REPLICAS, "selector": {"matchLabels": {"app": "canary"}}}
        deployment: Json = {"metadata": {"name": "canary"}, "spec": {**spec, "template": pod_template("canary")}}
        api.until_done("POST", DEPLOYMENTS, deployment)

    def is_rolled_out(self) -> bool:
        deployment = json.loads(self.administrator.send("GET", f"{DEPLOYMENTS}/canary") or "{}")
        status = deployment.get("status")
        if not status or status.get("observedGeneration") != deployment["metadata"]["generation"]:
            return False
        return all(status.get(key) == CANARY_REPLICAS for key in ("replicas", "updatedReplicas", "availableReplicas"))

    def roll_out(self, stopped: threading.Event) -> float | None:
        """Returns the seconds that it took, or None if `stopped` was set first."""
        began = time.monotonic()
        restart = {"spec": {"template": {"metadata": {"annotations": {"example.com/restarted": str(time.time())}}}}}
        is_started = False
        while True:
            is_started = is_started or self.administrator.send("PATCH", f"{DEPLOYMENTS}/canary", restart) is not None
            is_done = is_started and self.is_rolled_out()
            if stopped.is_set():
                return None
            if is_done:
                return time.monotonic() - began
            stopped.wait(0.25)


class MemoryGuard:
    """Tracks the peak resident memory of a server that the benchmark started, and kills it above a cap."""

    def __init__(self, pid: Callable[[], int], cap_bytes: float) -> None:
        self.pid, self.cap_bytes = pid, cap_bytes
        self.peak_bytes = 0
        self.has_killed = False

    def reset(self) -> None:
        pathlib.Path(f"/proc/{self.pid()}/clear_refs").write_text("5")
        self.peak_bytes, self.has_killed = 0, False

    def check(self) -> bool:
        """Returns whether the server is running."""
        try:
            status = pathlib.Path(f"/proc/{(pid := self.pid())}/status").read_text().split()
            peak = 1024 * int(status[status.index("VmHWM:") + 1])
        except (OSError, ValueError):
            return False
        self.peak_bytes = max(self.peak_bytes, peak)
        if peak > self.cap_bytes and not self.has_killed:
            self.has_killed = True
            os.kill(pid, signal.SIGKILL)
        return not self.has_killed
