"""Fails or drains nodes of generated clusters on upstream's control plane. No simulated PASS may fail there.

The simulator gets only a dump and the steps, so it must derive sidecars and start times from the pods.
"""

import base64
import collections
import http.server
import json
import ssl
import threading
import time

from conformance.simulation.clusters import SIDECAR_CPU, VICTIM, container, generate, manifest
from conformance.simulation.live import LiveCluster, print_row, seconds, simulate
from harness import eventually

CASES = [str(seed) for seed in range(1, 21)]
COLUMNS = ["Cluster", "Live", "Simulated, by seed", "Differences"]
SEEDS = 3
EXPECT = ["no-outage", "no-missing-pods", "no-pending-pods", "pdbs-hold", "steps-finish"]
SETTLE_SECONDS = 30
DOWNTIME_TOLERANCE_SECONDS = 15  # the periods of heartbeats and of the node monitor
WEBHOOK_KIND = "admissionregistration.k8s.io/v1", "MutatingWebhookConfiguration"


class Reviewer(http.server.BaseHTTPRequestHandler):
    """A webhook. A subclass's respond() returns more fields of the response, or None to drop the connection."""

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if (fields := self.respond(review["request"])) is None:
            return
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": True, **fields}
        body = json.dumps(review).encode()
        self.send_response_only(200)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", len(body))
        self.end_headers()
        self.wfile.write(body)


class SidecarInjector(Reviewer):
    def respond(self, request: dict) -> dict:
        patch = json.dumps([{"op": "add", "path": "/spec/containers/-", "value": container("mesh", SIDECAR_CPU)}])
        return {"patchType": "JSONPatch", "patch": base64.b64encode(patch.encode()).decode()}


def serve_webhook(cluster: LiveCluster, reviewer: type[Reviewer]) -> dict:
    """Returns its entry for a configuration, which covers the creation of pods."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster.directory / "server.crt", cluster.directory / "server.key")
    server = cluster.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), reviewer))
    server.socket.listen(128)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    cluster.callback(server.shutdown)
    ca = base64.b64encode((cluster.directory / "ca.crt").read_bytes()).decode()
    return {
        "name": "pods.webhook.test",
        "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}", "caBundle": ca},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"], "operations": ["CREATE"]}],
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }


def inject_sidecars(cluster):
    conditions = [{"name": "inject", "expression": "object.metadata.?annotations['mesh/inject'].hasValue()"}]
    webhook = serve_webhook(cluster, SidecarInjector) | {"matchConditions": conditions}
    cluster.apply([manifest(*WEBHOOK_KIND, "mesh", webhooks=[webhook])])
    probe = ["run", "probe", "--image=probe", "--annotations=mesh/inject=true", "--dry-run=server", "-o", "yaml"]
    eventually("the webhook is called", lambda: "image: mesh" in cluster.kubectl(*probe), 120, 1)


class Judge:
    """Evaluates the expectations on the watch events of a live cluster."""

    def __init__(self, objects, failed_nodes=()):
        workloads = [one for one in objects if "replicas" in one.get("spec", {})]
        self.desired = {one["metadata"]["name"]: one["spec"]["replicas"] for one in workloads}
        self.failed_nodes = failed_nodes
        self.down, self.since = [], time.monotonic()
        self.down_seconds, self.violated_pdbs = collections.Counter(), set()

    def serves(self, pod):
        ready = any((c["type"], c["status"]) == ("Ready", "True") for c in pod["status"].get("conditions", []))
        return ready and pod["spec"]["nodeName"] not in self.failed_nodes

    def count(self, pods):
        found = collections.Counter(pod["metadata"]["labels"]["app"] for pod in pods)
        return {name: found[name] for name in self.desired}

    def observe_pods(self, pods):
        now = time.monotonic()
        self.down_seconds.update(dict.fromkeys(self.down, now - self.since))
        self.pods = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        self.ready = self.count(filter(self.serves, self.pods))
        self.down, self.since = [name for name, ready in self.ready.items() if not ready], now

    def observe_pdbs(self, pdbs):
        for pdb in pdbs:
            if pdb["status"]["currentHealthy"] < pdb["status"]["desiredHealthy"]:
                self.violated_pdbs.add(pdb["metadata"]["name"])

    def conclude(self, timed_out_drains):
        self.observe_pods(self.pods)
        offenders = {
            "no-outage": sorted(self.down_seconds),
            "no-missing-pods": [name for name, count in self.count(self.pods).items() if count < self.desired[name]],
            "no-pending-pods": [pod["metadata"]["name"] for pod in self.pods if pod["status"]["phase"] == "Pending"],
            "pdbs-hold": sorted(self.violated_pdbs),
            "steps-finish": timed_out_drains,
        }
        return {"offenders": offenders, "ready": self.ready, "downSeconds": dict(self.down_seconds)}


def roll_out(cluster, objects):
    def is_ready():
        judge.observe_pods(cluster.api.read("/api/v1/pods")["items"])
        return judge.ready == judge.desired and all(map(judge.serves, judge.pods))

    judge = Judge(objects)
    cluster.apply(objects)
    eventually("all pods are ready", is_ready, 180, 2)


def record(case, directory, options):
    scenario, objects = generate(int(case))
    with LiveCluster(scenario) as cluster:
        cluster.start(options)
        inject_sidecars(cluster)
        roll_out(cluster, objects[:-1])
        roll_out(cluster, objects[-1:])
        at_risk = cluster.api.read("/api/v1/pods?labelSelector=app=" + objects[-2]["metadata"]["name"])["items"]
        cluster.kubectl("label", "node", at_risk[0]["spec"]["nodeName"], VICTIM)
        (directory / "dump.yaml").write_text(cluster.dump())
        failure = scenario["steps"][0].get("fail")
        judge = Judge(objects, [node["metadata"]["name"] for node in cluster.nodes(**failure)] if failure else [])
        cluster.watch("/apis/policy/v1/poddisruptionbudgets", judge.observe_pdbs)
        cluster.watch("/api/v1/pods", judge.observe_pods)
        cluster.zero = time.monotonic()
        cluster.perform_steps()
        end = max(seconds(scenario["duration"]), round(cluster.now()) + SETTLE_SECONDS)
        cluster.sleep_until(end)
        cluster.check_watches()
        observed = judge.conclude(cluster.timed_out_drains)
        (directory / "end.yaml").write_text(cluster.dump())
    return observed | {"scenario": {"name": scenario["name"], "duration": f"{end}s", "steps": scenario["steps"]}}


def details(live, run):
    """Yields (what was compared, its subject, the live value, the simulated value, the tolerance)."""
    holds = {row["expect"]: row["holds"] for row in run["expectations"]}
    health = {row["name"].split("/")[1]: row for row in run["health"]}
    for name in EXPECT:
        yield "Expectations with the same result", name, not live["offenders"][name], holds[name], 0
    for name, ready in live["ready"].items():
        yield "Workloads that end with as many serving pods", f"{name} ready", ready, health[name]["ready"], 0
        down = live["downSeconds"].get(name, 0), health[name]["downSeconds"]
        if any(down):
            tolerance = DOWNTIME_TOLERANCE_SECONDS if all(down) else 0
            yield f"Outages that match within {DOWNTIME_TOLERANCE_SECONDS} s", f"{name} down", *down, tolerance


def compare(case, directory, live, options):
    failed = [name for name in EXPECT if live["offenders"][name]]
    verdict = "FAIL" if failed else "PASS"
    scenario = live["scenario"] | {"cluster": "dump.yaml", "expect": EXPECT}
    runs = [simulate(options, directory, scenario, seed + 1) for seed in range(options.seeds or SEEDS)]
    differences = []
    for seed, run in enumerate(runs, 1):
        yield "Verdicts that match", run["verdict"] == verdict, False
        yield "Verdicts that are PASS or FAIL", run["verdict"] != "INCONCLUSIVE", False
        if run["verdict"] == "PASS":
            yield "Simulated PASS verdicts that pass live", not failed, True
        for what, subject, wanted, got, tolerance in details(live, run):
            agrees = abs(wanted - got) <= tolerance
            differences += [] if agrees else [f"seed {seed}: {subject} {got:.3g}, live {wanted:.3g}"]
            yield what, agrees, False
    verdicts = " ".join(run["verdict"] for run in runs)
    print_row(case, scenario["name"], " ".join([verdict, *failed]), verdicts, "; ".join(differences))
