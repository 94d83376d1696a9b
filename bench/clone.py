#!/usr/bin/env python3
"""Measures how long a test waits for a local cluster with one member: a new one, or a clone of a running one.

A clone's time ends when it has returned the list of all pods. Exits with 1 if that list is not the original's pods, all
of them ready, but not for a missed goal.
"""

import argparse
import contextlib
import dataclasses
import json
import math
import pathlib
import re
import shutil
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator

from bench.cluster import SOURCE, absolute, positive
from bench.cluster_load import REPLICAS, Workload
from bench.cluster_planes import Access, Coxswain, wait_until
from bench.cluster_report import spread
from harness import Failure
from harness.api import Api

EMPTY_GOAL_S = 0.3
GOAL_PODS, GOAL_S = 10_000, 1.0
PODS_PER_NODE = 100


def list_pods(api: Api) -> bytes:
    """The table that kubectl get pods --all-namespaces prints."""
    return api.until_done(
        "GET", "/api/v1/pods?includeObject=None", accept="application/json;as=Table;g=meta.k8s.io;v=v1"
    )


def ready_pods(table: bytes) -> set[str]:
    rows = (row["cells"] for row in json.loads(table)["rows"] or [])
    return {name for name, ready, status, *_ in rows if status == "Running" and re.fullmatch(r"(\d+)/\1", ready)}


@contextlib.contextmanager
def temporary_cluster(programs: pathlib.Path) -> Iterator[Coxswain]:
    """A cluster that is not started yet. After a failure, its logs are kept."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="coxswain-bench-"))
    with contextlib.closing(Coxswain(programs, directory, 1, [])) as cluster:
        try:
            yield cluster
        except Failure as failure:
            sys.exit(f"{failure}. The logs are in {directory}.")
    shutil.rmtree(directory)


def up_seconds(programs: pathlib.Path) -> float:
    with temporary_cluster(programs) as cluster:
        began = time.monotonic()
        cluster.command("up", *cluster.flags)
        return time.monotonic() - began


def clone_seconds(original: Coxswain, access: Access, pods: set[str]) -> float:
    with temporary_cluster(original.coxctl.parent) as clone:
        began = time.monotonic()
        original.command("clone", "--to", str(clone.directory))
        (url,) = re.findall(r"https://[\d.:]+", (clone.directory / "admin.kubeconfig").read_text())
        table = list_pods(dataclasses.replace(access, url=url).client())
        seconds = time.monotonic() - began
        if url == access.url or ready_pods(table) != pods:
            raise Failure(f"the clone at {url} has {len(ready_pods(table)):,} of {len(pods):,} ready pods")
        return seconds


def populate(cluster: Coxswain, pods: int) -> Access:
    """Starts the cluster with the Deployments of the cluster benchmark. Returns when at least `pods` are ready."""
    deployments = math.ceil(pods / REPLICAS)
    cluster.flags.append(f"--hollow-nodes={math.ceil(deployments * REPLICAS / PODS_PER_NODE)}")
    access = cluster.start()
    api = access.client()
    workload = Workload(api, deployments * REPLICAS, deployments // 10, None)
    workload.create_namespaces()
    for number in range(deployments):
        workload.deploy(number)

    def all_ready() -> bool:
        time.sleep(2)  # a list is not free
        return len(ready_pods(list_pods(api))) == deployments * REPLICAS

    wait_until("all pods are ready", all_ready, 900)
    return access


def print_row(what: str, seconds: list[float], goal_s: float | None) -> None:
    goal = "" if goal_s is None else f"{goal_s:g}: {'met' if statistics.median(seconds) <= goal_s else 'missed'}"
    print(f"| {what} | {spread(seconds)} | {goal} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=positive, default=5, help="(default: %(default)s)")
    parser.add_argument("--pods", type=positive, default=GOAL_PODS, help="rounded up to Deployments of 30")
    parser.add_argument("--bin", type=absolute, default=SOURCE / "build/tools", help="directory of coxswain and coxctl")
    options = parser.parse_args()
    # An exception, unlike the default action, stops the clusters.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    runs = range(options.runs)
    print("| Operation | Seconds: median (range) | Goal |\n|---|---|---|")
    print_row("Start an empty cluster", [up_seconds(options.bin) for _ in runs], EMPTY_GOAL_S)
    for count in (0, options.pods):
        with temporary_cluster(options.bin) as original:
            access = populate(original, count)
            pods = ready_pods(list_pods(access.client()))
            seconds = [clone_seconds(original, access, pods) for _ in runs]
        what = f"a cluster with {len(pods):,} ready pods" if pods else "an empty cluster"
        print_row(f"Clone {what}", seconds, {0: EMPTY_GOAL_S, GOAL_PODS: GOAL_S}.get(count))


if __name__ == "__main__":
    main()
