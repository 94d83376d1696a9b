"""Compares `simulate check` with what clients see on upstream's control plane: the ready endpoints of each Service.

Each layout has its own namespace in one cluster. Hollow pods serve nothing, so a webhook runs on loopback, and fails
while its Service has no endpoint. The simulator's copy of that webhook names the Service.
"""

import argparse
import json
import pathlib
import subprocess
from collections.abc import Iterable, Iterator

from conformance.simulation.clusters import ZONES, database, manifest, pdb, pool, spread, workload
from conformance.simulation.failures import WEBHOOK_KIND, Reviewer, serve_webhook
from conformance.simulation.live import HOST, ZONE, LiveCluster, as_list, print_row
from harness import eventually

TRIALS = {"zone": "zone a fails", "drain": "pool general is upgraded"}
CASES = list(TRIALS)
COLUMNS = ["Layout", "Live", "Simulated"]
TOLERATION = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}


def service(name: str, selector: dict | None = None) -> dict:
    return manifest("v1", "Service", name, spec={"selector": selector or {"app": name}, "ports": [{"port": 80}]})


def replicated(name: str, replicas: int = 3, **pod: object) -> list[dict]:
    pod = pod or spread(name, ZONE, "DoNotSchedule", nodeTaintsPolicy="Honor")
    return [workload(name, replicas, 100, **pod), pdb(name, maxUnavailable=1), service(name)]


def layouts() -> dict[str, tuple[int, list[dict]]]:
    """By namespace: the endpoints that the clients of its Service "app" need, and its objects."""
    cells = [workload("cell-" + zone, 2, 100, nodeSelector={ZONE: zone}) for zone in ZONES]
    for cell in cells:
        cell["spec"]["template"]["metadata"]["labels"]["tier"] = "cell"
    tier, in_a = {"tier": "cell"}, {"nodeSelector": {ZONE: "a"}}
    lopsided = database("zookeeper", HOST, ["general-0", "general-3", "general-1"])
    first = {"statefulset.kubernetes.io/pod-name": "db-0"}
    return {
        "quorum-even": (2, [*database("etcd", ZONE, ZONES), service("app", {"app": "etcd"})]),
        "quorum-lopsided": (2, [*lopsided, service("app", {"app": "zookeeper"})]),
        "primary": (1, [*database("db", ZONE, ZONES), service("app", first)]),
        "daemons": (1, [workload("app", None, 100, "DaemonSet"), service("app")]),
        "daemons-one-zone": (1, [workload("app", None, 100, "DaemonSet", **in_a), service("app")]),
        "cells": (4, [*cells, pdb("app", minAvailable=4, selector={"matchLabels": tier}), service("app", tier)]),
        "webhook-spread": (2, replicated("app") + replicated("hook")),
        "webhook-one-zone": (2, replicated("app") + replicated("hook", 2, **in_a)),
        "webhook-single": (2, replicated("app") + replicated("hook", 1, **in_a)),
    }


class Endpoints:
    """The ready endpoints of each Service that are not on a failed node, by namespace and name."""

    def __init__(self) -> None:
        self.failed, self.now, self.fewest = [], {}, {}

    def observe(self, slices: Iterable[dict]) -> None:
        now = dict.fromkeys(self.now, 0)
        for one in slices:
            key = one["metadata"]["namespace"], one["metadata"]["labels"]["kubernetes.io/service-name"]
            reachable = [each for each in one["endpoints"] or [] if each.get("nodeName") not in self.failed]
            now[key] = now.get(key, 0) + sum(each["conditions"]["ready"] for each in reachable)
        self.now, self.fewest = now, {key: min(count, self.fewest.get(key, count)) for key, count in now.items()}


def install(cluster: LiveCluster) -> None:
    def is_ready() -> bool:
        pods = cluster.api.read("/api/v1/pods")["items"]
        sets = cluster.api.read("/apis/apps/v1/statefulsets")["items"]
        return all(pod["status"]["phase"] == "Running" for pod in pods) and all(
            one["status"].get("readyReplicas") == one["spec"]["replicas"] for one in sets
        )

    for namespace, (_, objects) in layouts().items():
        for one in objects:
            one["metadata"]["namespace"] = namespace
            if one["kind"] in ("Deployment", "StatefulSet"):
                one["spec"]["template"]["spec"]["tolerations"] = [TOLERATION | {"tolerationSeconds": 10}]
        cluster.apply([manifest("v1", "Namespace", namespace), *objects])
    cluster.sleep_until(cluster.now() + 10)
    eventually("all pods are ready", is_ready, 180, 2)


def install_webhooks(cluster: LiveCluster, endpoints: Endpoints) -> list[dict]:
    """Returns the simulator's copies."""

    class Guard(Reviewer):
        def respond(self, request: dict) -> dict | None:
            return {} if endpoints.now[request["namespace"], "hook"] else None

    served, copies = serve_webhook(cluster, Guard), []
    for name in (name for name in layouts() if name.startswith("webhook")):
        hook = served | {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": name}}}
        cluster.apply([manifest(*WEBHOOK_KIND, name, webhooks=[hook])])
        hook["clientConfig"] = {"service": {"namespace": name, "name": "hook"}}
        copies.append(manifest(*WEBHOOK_KIND, name, webhooks=[hook]))
    return copies


def record(case: str, directory: pathlib.Path, options: argparse.Namespace) -> dict[str, bool]:
    """Whether each layout's Service kept its floor, and behind a webhook also got all its pods back."""
    with LiveCluster({"nodes": [pool("general", 6, 16000, zones=ZONES)]}) as cluster:
        cluster.start(options)
        install(cluster)
        cluster.sleep_until(cluster.now() + 10)
        (directory / "dump.yaml").write_text(cluster.dump())
        endpoints = Endpoints()
        if case == "zone":
            endpoints.failed = [node["metadata"]["name"] for node in cluster.nodes(f"{ZONE}=a")]
        cluster.watch("/apis/discovery.k8s.io/v1/endpointslices", endpoints.observe)
        (directory / "webhooks.json").write_text(as_list(install_webhooks(cluster, endpoints)))
        if case == "zone":
            cluster.fail(f"{ZONE}=a")
        else:
            for node in cluster.nodes():
                cluster.drain(f"{HOST}={node['metadata']['name']}", 1, "uncordon", "25s")
                cluster.kubectl("uncordon", node["metadata"]["name"])
        cluster.sleep_until(cluster.now() + (120 if case == "zone" else 20))
        cluster.check_watches()
        return {
            name: endpoints.fewest[name, "app"] >= floor and ("webhook" not in name or endpoints.now[name, "app"] == 3)
            for name, (floor, _) in layouts().items()
        }


def compare(case: str, directory: pathlib.Path, live: dict[str, bool], options: argparse.Namespace) -> Iterator[tuple]:
    command = [options.simulator, "simulate", "check", directory / "dump.yaml", directory / "webhooks.json"]
    output = subprocess.run([*command, "--no-verify", "--nodes=1", "-ojson"], stdout=subprocess.PIPE).stdout
    [trial] = [run for run in json.loads(output)["runs"] if run["name"] == TRIALS[case]]
    # The webhook's own outage would hide whether its victims are found.
    rows = [row for group in trial["causes"] for row in group["workloads"] if not row["name"].endswith("/hook")]
    for name, holds in live.items():
        passes = all(row["level"] == "note" for row in rows if f" {name}/" in row["name"])
        print_row(case, name, *("PASS" if verdict else "FAIL" for verdict in (holds, passes)))
        yield "Verdicts that match", passes == holds, False
        if passes:
            yield "Simulated PASS verdicts that pass live", holds, True
