"""The scenarios of the overload benchmark, and the processes that send their floods."""

import collections
import contextlib
import dataclasses
import json
import pathlib
import subprocess
import threading
import urllib.parse

from bench.cluster_load import Json
from bench.cluster_planes import Access
from harness import Failure
from harness.api import PROTOBUF, Api

TENANT = "tenant"
BLOBS = 20
ALL_PODS = "/api/v1/pods"
WATCH_PODS = ALL_PODS + "?watch=true&allowWatchBookmarks=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"
PATCH = ("--method=PATCH", "--type=application/merge-patch+json")
# By namespace and name. Each is bound to the same ClusterRole.
AGENT = ("kube-system", "agent")
EXPORTER = ("monitoring", "exporter")
OPERATOR = (TENANT, "operator")
UPLOADER = (TENANT, "uploader")
Account = tuple[str, str]
# A few watches are no flood: they cost the server less than the writes that they follow.
MIN_WATCHING_NODES = 300


@dataclasses.dataclass(frozen=True)
class Clients:
    """Clients of one kind: `share` connections for each node, and at least one. See `flood --help` for the flags."""

    share: float
    flags: tuple[str, ...]
    body: Json | None = None
    forges_token: bool = False


@dataclasses.dataclass(frozen=True)
class Scenario:
    title: str
    account: Account | None
    clients: tuple[Clients, ...]
    churns: bool = False  # pods change meanwhile, so that watches have events
    restarts: bool = False

    def culprit(self) -> str:
        """The name that `coxctl top` should show first, if there are flooding clients."""
        return "system:serviceaccount:" + ":".join(self.account) if self.account else "system:unauthenticated"


EVENT = {
    "metadata": {"generateName": "storm-"},
    "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": EXPORTER[0], "name": "exporter-#"},
    "reason": "Unhealthy",
    "message": "Readiness probe failed: dial tcp 10.244.0.7:8080: connect: connection refused",
    "type": "Warning",
    "source": {"component": "exporter"},
    "count": 1,
}

# Those that leave much data behind come late. The cold start is last, because it synchronizes the heartbeats.
SCENARIOS = {
    "lists": Scenario(
        "Every node lists all pods in a loop",
        AGENT,
        (Clients(0.5, (f"--path={ALL_PODS}",)), Clients(0.5, (f"--path={ALL_PODS}", f"--accept={PROTOBUF}"))),
    ),
    "watches": Scenario(
        "Every node watches all pods",
        EXPORTER,
        (
            Clients(0.5, ("--mode=watch", f"--path={WATCH_PODS}")),
            Clients(0.5, ("--mode=watch", f"--path={WATCH_PODS}", f"--accept={PROTOBUF}")),
        ),
        churns=True,
    ),
    "stalled": Scenario(
        "Clients that never read",
        AGENT,
        (
            Clients(0.5, ("--mode=stall", f"--path={ALL_PODS}")),
            Clients(0.25, ("--mode=stall", f"--path={ALL_PODS}", "--http1")),
            Clients(0.25, ("--mode=stall", f"--path={WATCH_PODS}")),
        ),
        churns=True,
    ),
    "anonymous": Scenario(
        "A flood without credentials",
        None,
        (
            Clients(0.5, ("--no-backoff", f"--path={ALL_PODS}")),
            Clients(0.5, ("--no-backoff", f"--path={ALL_PODS}"), forges_token=True),
            Clients(0.5, ("--mode=handshake",)),
            Clients(2, ("--mode=idle",)),
        ),
    ),
    # Each change of the Service goes to the kubelet and the kube-proxy of every node.
    "hot-loop": Scenario(
        "A controller in a hot loop",
        OPERATOR,
        (
            Clients(
                0,
                ("--no-backoff", "--workers=25", *PATCH, f"--path=/api/v1/namespaces/{TENANT}/services/operated"),
                {"metadata": {"annotations": {"example.com/reconciled": "#"}}},
            ),
            Clients(0, ("--no-backoff", "--workers=25", f"--path={ALL_PODS}?labelSelector=app%3Dapp-0")),
        ),
    ),
    "events": Scenario(
        "An Event storm",
        EXPORTER,
        (Clients(1, ("--method=POST", f"--path=/api/v1/namespaces/{EXPORTER[0]}/events"), EVENT),),
    ),
    "writes": Scenario(
        "A flood of 1 MB writes",
        UPLOADER,
        (
            Clients(
                1,
                (*PATCH, f"--path=/api/v1/namespaces/{TENANT}/configmaps/blob-#", f"--objects={BLOBS}"),
                {"data": {"blob": "#" + "x" * 1_000_000}},
            ),
        ),
    ),
    "cold-start": Scenario("All nodes reconnect during a cold start", None, (), restarts=True),
}


def bind(api: Api, name: str, role: str, subjects: list[Json]) -> None:
    binding = {"metadata": {"name": name}, "roleRef": {"kind": "ClusterRole", "name": role}, "subjects": subjects}
    api.until_done("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)


def create_culprits(api: Api) -> dict[Account, str]:
    """Creates the service accounts and the objects that they change. Returns their tokens."""
    accounts = [AGENT, EXPORTER, OPERATOR, UPLOADER]
    tokens = {}
    for namespace, name in accounts:
        api.until_done("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts"
        api.until_done("POST", path, {"metadata": {"name": name}})
        request = {"spec": {"expirationSeconds": 86400}}
        response = api.until_done("POST", f"{path}/{name}/token", request, accept="application/json")
        tokens[namespace, name] = json.loads(response)["status"]["token"]
    resources, verbs = ["pods", "events", "services", "configmaps"], ["list", "watch", "create", "patch"]
    role = {"metadata": {"name": "culprit"}, "rules": [{"apiGroups": [""], "resources": resources, "verbs": verbs}]}
    api.until_done("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles", role)
    bind(api, "culprits", "culprit", [{"kind": "ServiceAccount", "namespace": ns, "name": n} for ns, n in accounts])
    service = {"metadata": {"name": "operated"}, "spec": {"ports": [{"port": 80}]}}
    api.until_done("POST", f"/api/v1/namespaces/{TENANT}/services", service)
    for number in range(BLOBS):
        api.until_done("POST", f"/api/v1/namespaces/{TENANT}/configmaps", {"metadata": {"name": f"blob-{number:08}"}})
    return tokens


class Flood:
    """The processes of one scenario. They run at a lower priority than the probes and the server."""

    def __init__(self, program: pathlib.Path, access: Access, directory: pathlib.Path) -> None:
        port = urllib.parse.urlsplit(access.url).port
        self.command = ["nice", "-n", "10", str(program), f"--port={port}", f"--ca={access.server_ca}"]
        self.directory = directory
        self.processes: list[subprocess.Popen[bytes]] = []
        self.latest: dict[int, Json] = {}

    def start(self, scenario: Scenario, nodes: int, tokens: dict[Account, str]) -> None:
        if scenario.churns:
            nodes = max(nodes, MIN_WATCHING_NODES)
        for number, clients in enumerate(scenario.clients):
            flags = [*clients.flags, f"--clients={max(1, round(clients.share * nodes))}"]
            if scenario.account:
                flags.append(f"--token={tokens[scenario.account]}")
            if clients.forges_token:
                # Only the signature is wrong, and no two are the same, so the server must verify each.
                signed, signature = tokens[AGENT].rsplit(".", 1)
                flags.append(f"--token={signed}.{signature[:8]}#{signature[16:]}")
            if clients.body:
                (body := self.directory / f"body-{number}.json").write_text(json.dumps(clients.body))
                flags.append(f"--body-file={body}")
            process = subprocess.Popen([*self.command, *flags], stdout=subprocess.PIPE, start_new_session=True)
            self.processes.append(process)
            # Where the kernel schedules by session, nice(1) has no effect relative to the server.
            with contextlib.suppress(OSError):
                pathlib.Path(f"/proc/{process.pid}/autogroup").write_text("10")
            threading.Thread(target=self.read, args=(process,), daemon=True).start()

    def read(self, process: "subprocess.Popen[bytes]") -> None:
        assert process.stdout is not None
        with process.stdout:
            for line in process.stdout:
                self.latest[process.pid] = json.loads(line)

    def outcomes(self) -> collections.Counter[str]:
        """Responses by status, "failed", "broken", "connected" and "bytes". Fails on malformed requests."""
        total: collections.Counter[str] = collections.Counter()
        for process in self.processes:
            if process.poll() is not None:
                raise Failure(f"a flood process exited with status {process.returncode}")
            total.update(self.latest.get(process.pid, {}))
        if total.keys() & {"400", "404", "405", "415", "422"}:
            raise Failure(f"the server does not understand the flood's requests: {dict(total)}")
        return total

    def close(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
