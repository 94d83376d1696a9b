#!/usr/bin/env python3
"""Measures `coxswain simulate` on a cluster whose pods come from a trace of Jobs, or from rollouts of Deployments."""

import argparse
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import time
from typing import Any

BUILD = pathlib.Path(os.environ.get("COXSWAIN_BUILD", pathlib.Path(__file__).resolve().parents[1] / "build"))
DAY = 86400
REPLICAS = 50
ROLLOUTS_PER_DAY = 4


def jobs(directory: pathlib.Path, days: int, pods: int) -> dict[str, Any]:
    """A Job for each pod, which runs for 10 minutes to 2 hours."""
    dice = random.Random(1)
    rows = [f"{i * DAY // pods},{dice.randint(10, 120)}m,{dice.choice([1, 2, 4, 8])},4Gi" for i in range(days * pods)]
    (directory / "jobs.csv").write_text("\n".join(["at,duration,cpu,memory", *rows]))
    return {"steps": [{"jobs": {"trace": "jobs.csv"}}]}


def deployment(number: int, version: int) -> dict[str, Any]:
    labels = {"app": f"app-{number}"}
    container = {"name": "app", "image": f"app:{version}", "resources": {"requests": {"cpu": "2", "memory": "4Gi"}}}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [container]}}
    spec = {"replicas": REPLICAS, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": labels["app"]}, "spec": spec}


def rollouts(directory: pathlib.Path, days: int, pods: int) -> dict[str, Any]:
    """Each Deployment is created, and then gets a new image every six hours."""
    daily = max(pods // REPLICAS, ROLLOUTS_PER_DAY)
    count = daily // ROLLOUTS_PER_DAY
    return {"steps": [{"at": f"{i * DAY // daily}s", "apply": deployment(i % count, i)} for i in range(days * daily)]}


def idle(directory: pathlib.Path, days: int, pods: int) -> dict[str, Any]:
    return {}


LOADS = {"idle": idle, "jobs": jobs, "rollouts": rollouts}


def measure(load: str, directory: pathlib.Path, options: argparse.Namespace) -> str:
    nodes = {"name": "node", "count": options.nodes, "zones": ["a", "b", "c"]}
    scenario = {"duration": f"{options.days * 24}h", "nodes": nodes} | LOADS[load](
        directory, options.days, options.pods
    )
    (directory / "scenario.json").write_text(json.dumps(scenario))
    began = time.monotonic()
    with open(directory / "report.json", "w") as report:
        command = [str(BUILD / "tools/coxswain"), "simulate", str(directory / "scenario.json"), "-o", "json"]
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=report).pid, 0)
    elapsed = time.monotonic() - began
    if status != 0:
        sys.exit(f"the simulation of {load} failed")
    run = json.loads((directory / "report.json").read_text())["runs"][0]
    return (
        f"| {load} | {run['summary']['startedPods']:,} | {run['revisions']:,} | {elapsed:.1f} s "
        f"| {usage.ru_utime + usage.ru_stime:.1f} s | {usage.ru_maxrss // 1024} MiB |"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=list(LOADS))
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--pods", type=int, default=20000, help="pod starts per day")
    parser.add_argument("--days", type=int, default=1)
    options = parser.parse_args()
    print("| Load | Pod starts | Writes | Elapsed | CPU time | Peak memory |\n|---|---|---|---|---|---|", flush=True)
    for load in options.loads:
        with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as directory:
            print(measure(load, pathlib.Path(directory), options), flush=True)


if __name__ == "__main__":
    main()
