#!/usr/bin/env python3
"""What writes to the Kubernetes API cost, beside another build of it: two masters each, the same requests in turns.

    tools/dev bench writes [--beside DIR] [--requests 300] [--rounds 5] [-o json]

DIR is a build directory, such as that of an earlier commit. Prints, for each kind of write, the median over the rounds of the
master's CPU and of the time a request takes, in microseconds. Everything runs on this machine.
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import tempfile
import time

from bench.rollouts import cpu_of, deployment
from harness.api import PATCHES, Api

SOURCE = pathlib.Path(__file__).resolve().parents[1]
TURN = 50
# Of CPU in 30 ms: timers alone take less.
IDLE_S = 0.002
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
PODS = "/api/v1/namespaces/default/pods"
WIDGETS = "/apis/example.test/v1/namespaces/default/widgets"
DEFINITION = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.example.test"},
              "spec": {"group": "example.test", "scope": "Namespaced", "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
                       "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {
                           "type": "object", "properties": {"spec": {"type": "object", "properties": {"size": {"type": "integer", "minimum": 0}}}}}}}]}}


class Master:
    def __init__(self, build, root):
        self.coxctl = str(pathlib.Path(build).resolve() / "tools/coxctl")
        self.dir = root
        self.run("up", "--members", "1")
        status = json.loads(self.run("status", "-o", "json"))
        self.pid = status["members"][0]["pid"]
        self.api = Api.of_cluster(status, timeout=120)
        self.api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", DEFINITION)
        time.sleep(2)

    def cpu(self):
        return sum(cpu_of(self.pid).values())

    def settle(self):
        """Until its controllers have done what the writes asked of them."""
        before = 0
        while (now := self.cpu()) - before > IDLE_S:
            before = now
            time.sleep(0.03)

    def run(self, command, *args):
        return subprocess.run([self.coxctl, "cluster", command, "--dir", self.dir, *args], check=True, capture_output=True, text=True).stdout


def config_map(name, value="1"):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"a": value, "b": "x" * 200}}


def pod(name):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": deployment(name, 0)["spec"]["template"]["spec"]}


def widget(name):
    return {"apiVersion": "example.test/v1", "kind": "Widget", "metadata": {"name": name}, "spec": {"size": 1}}


# What is done: method, path and body of the nth request of a round.
WRITES = {
    "create a config map": lambda n: ("POST", CONFIG_MAPS, config_map(n)),
    "patch it": lambda n: ("PATCH", f"{CONFIG_MAPS}/{n}", {"data": {"a": "2"}}),
    "apply to it": lambda n: ("PATCH", f"{CONFIG_MAPS}/{n}?fieldManager=bench&force=true", config_map(n, "3"), PATCHES["apply"]),
    "replace it": lambda n: ("PUT", f"{CONFIG_MAPS}/{n}", config_map(n, "4")),
    "delete it": lambda n: ("DELETE", f"{CONFIG_MAPS}/{n}", None),
    "create a pod": lambda n: ("POST", PODS, pod(n)),
    "patch its labels": lambda n: ("PATCH", f"{PODS}/{n}", {"metadata": {"labels": {"a": "2"}}}),
    "delete it at once": lambda n: ("DELETE", f"{PODS}/{n}?gracePeriodSeconds=0", None),
    "create a deployment without pods": lambda n: ("POST", DEPLOYMENTS, deployment(n, 0)),
    "create a custom object": lambda n: ("POST", WIDGETS, widget(n)),
    "patch that": lambda n: ("PATCH", f"{WIDGETS}/{n}", {"spec": {"size": 2}}),
    "apply to that": lambda n: ("PATCH", f"{WIDGETS}/{n}?fieldManager=bench&force=true", widget(n), PATCHES["apply"]),
}


def measure(masters, write, count, round_):
    """For each master: microseconds of its CPU, and of time, for one. They take short turns, since the machine's speed changes."""
    before, seconds = [master.cpu() for master in masters], [0] * len(masters)
    for first in range(0, count, TURN):
        for i, master in enumerate(masters):
            began = time.monotonic()
            for n in range(first, min(first + TURN, count)):
                master.api.call(*write(f"n{round_}-{n}"))
            seconds[i] += time.monotonic() - began
            master.settle()
    return [((master.cpu() - cpu) * 1e6 / count, took * 1e6 / count) for master, cpu, took in zip(masters, before, seconds)]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=str(SOURCE / "build"))
    parser.add_argument("--beside", help="another build directory")
    parser.add_argument("--requests", type=int, default=300)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("-o", choices=["table", "json"], default="table")
    args = parser.parse_args()
    builds = [b for b in (args.build, args.beside) if b]
    figures = {name: [[] for _ in builds] for name in WRITES}
    with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as root:
        masters = []
        try:
            # Of two equal masters the first one takes a little longer: each build has an early and a late place.
            for i, build in enumerate(builds + builds[::-1]):
                masters.append(Master(build, f"{root}/{i}"))
            for round_ in range(args.rounds):
                for name, write in WRITES.items():
                    for kept, figure in zip(figures[name] + figures[name][::-1], measure(masters, write, args.requests, round_)):
                        kept.append(figure)
        finally:
            for master in masters:
                master.run("down")
    rows = {name: [[statistics.median(column) for column in zip(*of_build)] for of_build in both] for name, both in figures.items()}
    if args.o == "json":
        return print(json.dumps(rows, indent=1))
    print("| write | CPU us | time us |" + (" CPU us beside | time us beside | CPU, times | time, times |" if args.beside else ""))
    print("|---|---|---|" + ("---|---|---|---|" if args.beside else ""))
    for name, (own, *other) in rows.items():
        print(f"| {name} | {own[0]:.0f} | {own[1]:.0f} |" + "".join(f" {o[0]:.0f} | {o[1]:.0f} | {own[0] / o[0]:.2f} | {own[1] / o[1]:.2f} |" for o in other))


if __name__ == "__main__":
    main()
