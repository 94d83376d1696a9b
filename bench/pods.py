#!/usr/bin/env python3
"""How long deployments take until all of their pods are ready, on hollow nodes and one master.

    tools/dev bench pods [--nodes 1000] [--pods 1000,10000,30000] [--build build] [-o json]

Prints a table: seconds, pods a second, and seconds of CPU of the master's threads. Everything runs on this machine.
"""
import argparse
import collections
import json
import pathlib
import subprocess
import tempfile
import time

from harness.api import Api

SOURCE = pathlib.Path(__file__).resolve().parents[1]


def cpu_of(pid):
    """Seconds of CPU by the names of the process's threads, those of its role processes included."""
    out = collections.Counter()
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        try:
            for child in (task / "children").read_text().split():
                out += cpu_of(child)
            name, nanoseconds = (task / "comm").read_text().strip(), (task / "schedstat").read_text().split()[0]
        except (FileNotFoundError, ProcessLookupError):
            continue
        out[name] += int(nanoseconds) / 1e9
    return out


def deployment(name, pods):
    labels = {"app": name}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"replicas": pods, "selector": {"matchLabels": labels},
                     "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "example.test/a"}]}}}}


def wait(what, done, seconds):
    until = time.monotonic() + seconds
    while not done():
        if time.monotonic() > until:
            raise RuntimeError(f"not within {seconds} s: {what}")
        time.sleep(0.1)


def measure(api, pid, pods, limit):
    at = "/apis/apps/v1/namespaces/default/deployments"
    before = cpu_of(pid)
    began = time.monotonic()
    api.call("POST", at, deployment("d", pods))
    ready = lambda: api.call("GET", at + "/d").get("status", {}).get("readyReplicas", 0)
    wait("all pods are ready", lambda: ready() == pods, limit)
    seconds = time.monotonic() - began
    cpu = cpu_of(pid)
    cpu.subtract(before)
    api.call("DELETE", at + "/d")
    began = time.monotonic()
    # A list of one says how many more there are.
    wait("all pods are gone", lambda: not api.call("GET", "/api/v1/namespaces/default/pods?limit=1")["items"], limit)
    return {"pods": pods, "seconds": seconds, "deleted in": time.monotonic() - began, "cpu": dict(cpu)}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, default=1000)
    parser.add_argument("--pods", default="1000,10000,30000")
    parser.add_argument("--build", default="build")
    parser.add_argument("--limit", type=int, default=600, help="seconds for one deployment")
    parser.add_argument("-o", choices=["table", "json"], default="table")
    args = parser.parse_args()
    coxctl = str(SOURCE / args.build / "tools/coxctl")
    rows = []
    with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as root:
        cluster = root + "/c"
        subprocess.run([coxctl, "cluster", "up", "--dir", cluster, "--members", "1", "--hollow-nodes", str(args.nodes)], check=True, capture_output=True)
        try:
            status = json.loads(subprocess.run([coxctl, "cluster", "status", "--dir", cluster, "-o", "json"], check=True, capture_output=True).stdout)
            api = Api.of_cluster(status, timeout=120)
            wait("all nodes are there", lambda: len(api.call("GET", "/api/v1/nodes")["items"]) == args.nodes, 300)
            time.sleep(2)
            for pods in map(int, args.pods.split(",")):
                rows.append(measure(api, status["members"][0]["pid"], pods, args.limit))
        finally:
            subprocess.run([coxctl, "cluster", "down", "--dir", cluster], capture_output=True)
    if args.o == "json":
        return print(json.dumps(rows, indent=1))
    print("| pods | ready in s | pods a second | deleted in s | CPU s | of which |\n|---|---|---|---|---|---|")
    for r in rows:
        threads = ", ".join(f"{name} {cpu:.1f}" for name, cpu in sorted(r["cpu"].items(), key=lambda e: -e[1]) if cpu >= 0.1)
        print(f"| {r['pods']} | {r['seconds']:.1f} | {r['pods'] / r['seconds']:.0f} | {r['deleted in']:.1f} | {sum(r['cpu'].values()):.1f} | {threads} |")


if __name__ == "__main__":
    main()
