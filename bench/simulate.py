#!/usr/bin/env python3
"""Measures `coxswain simulate` on a cluster whose pods come from a trace of Jobs, or from rollouts of Deployments,
and `coxswain simulate check` on a dump."""

import argparse
import contextlib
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
    if load == "check":
        arguments = ["check", str(write_dump(directory, options.check_nodes))]
    else:
        nodes = {"name": "node", "count": options.nodes, "zones": ["a", "b", "c"]}
        steps = LOADS[load](directory, options.days, options.pods)
        (directory / "scenario.json").write_text(json.dumps({"duration": f"{options.days}d", "nodes": nodes} | steps))
        arguments = [str(directory / "scenario.json")]
    began = time.monotonic()
    with open(directory / "report.json", "w") as report:
        command = [str(BUILD / "tools/coxswain"), "simulate", *arguments, "-o", "json"]
        _, status, usage = os.wait4(subprocess.Popen(command, stdout=report).pid, 0)
    elapsed = time.monotonic() - began
    if os.waitstatus_to_exitcode(status) not in (0, 1):
        sys.exit(f"the simulation of {load} failed")
    runs = json.loads((directory / "report.json").read_text())["runs"]
    return (
        f"| {load} | {len(runs)} | {sum(run['summary']['startedPods'] for run in runs):,} | {elapsed:.1f} s "
        f"| {usage.ru_utime + usage.ru_stime:.1f} s | {usage.ru_maxrss // 1024} MiB |"
    )


def application(number: int, replicas: int) -> list[dict[str, Any]]:
    """A Deployment with probes and variables, its Service and, for most, a PDB."""
    app = deployment(number, 1)
    name, labels = app["metadata"]["name"], app["spec"]["selector"]["matchLabels"]
    app["spec"]["replicas"] = replicas
    probe = {"httpGet": {"path": "/healthz", "port": 8080}, "initialDelaySeconds": 10}
    app["spec"]["template"]["spec"]["containers"][0] |= {
        "resources": {"requests": {"cpu": "250m", "memory": "512Mi"}},
        "env": [{"name": f"SETTING_{i}", "value": f"value-{i}"} for i in range(10)],
        "readinessProbe": probe,
        "livenessProbe": probe,
    }
    service = {"apiVersion": "v1", "kind": "Service", "spec": {"selector": labels, "ports": [{"port": 8080}]}}
    budget = {"selector": app["spec"]["selector"], "maxUnavailable": 1}
    pdb = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "spec": budget}
    metadata = {"name": name, "namespace": f"team-{number % 20}"}
    return [one | {"metadata": metadata} for one in [app, service] + [pdb] * (replicas > 2)]


def write_dump(directory: pathlib.Path, nodes: int) -> pathlib.Path:
    """From a local cluster with 30 pods per node, in three zones and two managed pools."""
    dice, objects, left = random.Random(1), [], 30 * nodes
    for i in range(nodes):
        labels = {"kubernetes.io/hostname": f"node-{i}", "topology.kubernetes.io/zone": "abc"[i % 3]}
        metadata = {"name": f"node-{i}", "labels": labels | {"eks.amazonaws.com/nodegroup": f"pool-{i % 2}"}}
        status = {"capacity": {"cpu": 16, "memory": "64Gi"}}
        objects.append({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status})
    objects += [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": f"team-{i}"}} for i in range(20)]
    first = len(objects)
    while left > 0:
        replicas = min(dice.choice([1, 2, 3, 3, 5, 10, 20, 50]), left)
        objects += application(len(objects), replicas)
        left -= replicas

    def output(*command: object, text: str = "") -> str:
        return subprocess.check_output(list(map(str, command)), input=text, text=True)

    cluster, where = [BUILD / "bin/coxctl", "cluster"], f"--dir={directory}/cluster"
    with contextlib.ExitStack() as stack:
        output(*cluster, "up", where, "--members=1")
        stack.callback(output, *cluster, "down", where)
        access = json.loads(output(*cluster, "status", where, "-o", "json"))
        kubectl = ["kubectl", "--kubeconfig", access["kubeconfig"]]
        command = [
            str(BUILD / "bin/coxswain"),
            "hollow-nodes",
            "--adopt=!real",
            "--server",
            access["members"][0]["api"],
        ]
        command += [f"--{name}-file={access[name]}" for name in ("ca", "cert", "key")]
        stack.callback(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)).kill)
        for part, kind, field, wanted in (
            (objects[:first], "nodes", ".spec.taints", 0),
            (objects[first:], "pods", ".status.podIP", 30 * nodes),
        ):
            output(*kubectl, "create", "--validate=false", "-f-", text="\n".join(map(json.dumps, part)))
            while len(output(*kubectl, "get", kind, "-A", f"-ojsonpath={{.items[*]{field}}}").split()) != wanted:
                time.sleep(2)
        (directory / "dump.json").write_text(output(*kubectl, "get", "all,nodes,ns,pdb", "-A", "-ojson"))
    return directory / "dump.json"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--loads", nargs="+", choices=[*LOADS, "check"], default=[*LOADS, "check"])
    parser.add_argument("--check-nodes", type=int, default=200)
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--pods", type=int, default=20000, help="pod starts per day")
    parser.add_argument("--days", type=int, default=1)
    options = parser.parse_args()
    print("| Load | Runs | Pod starts | Elapsed | CPU time | Peak memory |\n|---|---|---|---|---|---|", flush=True)
    for load in options.loads:
        with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as directory:
            print(measure(load, pathlib.Path(directory), options), flush=True)


if __name__ == "__main__":
    main()
