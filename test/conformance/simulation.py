#!/usr/bin/env python3
"""Plays the first ten minutes of the simulation examples in real time, on hollow nodes, and compares the pod counts.

kubectl performs the steps. The simulation starts from a dump of the live cluster, because the course of a drain depends
on where the scheduler's random ties have put the pods. For some seed, it must give exactly the live counts.
"""

import argparse
import collections
import concurrent.futures
import contextlib
import csv
import http.client
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import yaml

SOURCE = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(SOURCE / "bench"), str(SOURCE / "test/integration")]
from cluster_planes import Api, Coxswain, Upstream, write_kubeconfig
from harness import BUILD, COXSWAIN, eventually, kubectl, run

DIRECTORY = SOURCE / "examples/simulate"
EXAMPLES = ["zone-outage/scenario.yaml", "pool-upgrade/scenario.yaml", "batch/spread.yaml", "batch/pack.yaml"]
CHECKPOINTS = [300, 570]  # seconds
COUNTS = ["runningPods", "pendingPods", "evictedPods", "preemptedPods"]
CAUSES = {
    "EvictionByEvictionAPI": "evictedPods",
    "DeletionByTaintManager": "evictedPods",
    "PreemptionByScheduler": "preemptedPods",
}


def seconds(text):
    return int(text) if text.isdigit() else int(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]


class ConfiguredUpstream(Upstream):
    scheduler_config = None

    def spawn(self, program, *flags):
        if program.name == "kube-scheduler" and self.scheduler_config:
            config = yaml.safe_load(self.scheduler_config.read_text())
            config["clientConnection"] = {"kubeconfig": flags[0].removeprefix("--kubeconfig=")}
            (self.directory / "scheduler.json").write_text(json.dumps(config))
            flags += ("--config=scheduler.json",)
        super().spawn(program, *flags)


class LiveRun:
    """Knows the steps and fields that the examples use."""

    def __init__(self, path, access, kubeconfig):
        self.path, self.scenario = path, yaml.safe_load(path.read_text())
        self.api, self.kubeconfig = Api(access), str(kubeconfig)
        self.disrupted = {}  # the cause, by UID

    def kubectl(self, *args):
        return kubectl(*args, config=self.kubeconfig, timeout=CHECKPOINTS[-1])

    def sleep_until(self, at):
        time.sleep(max(0, self.zero + at - time.monotonic()))

    def watch_disruptions(self):
        connection = http.client.HTTPSConnection(self.api.address, context=self.api.context)
        connection.request("GET", "/api/v1/pods?watch=true")
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in connection.getresponse():
                pod = json.loads(line)["object"]
                for condition in pod["status"].get("conditions", []):
                    if condition["type"] == "DisruptionTarget" and "deletionTimestamp" in pod["metadata"]:
                        self.disrupted.setdefault(pod["metadata"]["uid"], CAUSES.get(condition.get("reason")))

    def counts(self):
        pods = [pod for pod in self.api.get("/api/v1/pods")["items"] if "deletionTimestamp" not in pod["metadata"]]
        found = collections.Counter([pod["status"]["phase"].lower() + "Pods" for pod in pods])
        found.update(list(self.disrupted.values()))
        return [found[name] for name in COUNTS]

    def nodes(self, selector):
        return self.api.get("/api/v1/nodes?labelSelector=" + selector)["items"]

    def addNodes(self, name, count, zones=(), labels=(), capacity=None, like=None):
        status = {"capacity": capacity or self.nodes(like)[0]["status"]["allocatable"]}
        for i in range(count):
            own = {"kubernetes.io/hostname": f"{name}-{i}", **dict(labels)}
            own |= {"topology.kubernetes.io/zone": zones[i % len(zones)]} if zones else {}
            node = {"metadata": {"name": f"{name}-{i}", "labels": own}, "status": status}
            self.api.call("POST", "/api/v1/nodes", node)

    def fail(self, selector):
        self.kubectl("annotate", "nodes", "-l", selector, "hollow/failed=true")

    def recover(self, selector):
        self.kubectl("annotate", "nodes", "-l", selector, "hollow/failed-")

    def cordon(self, selector):
        self.kubectl("cordon", "-l", selector)

    def drain(self, selector, parallel, then):
        def drain_one(node):
            self.kubectl("drain", "--ignore-daemonsets", node["metadata"]["name"])
            self.kubectl(then, "node/" + node["metadata"]["name"])

        with concurrent.futures.ThreadPoolExecutor(parallel) as pool:
            list(pool.map(drain_one, self.nodes(selector)))

    def jobs(self, trace):
        lines = (self.path.parent / trace).read_text().splitlines()
        for row in csv.DictReader(line for line in lines if not line.startswith("#")):
            if seconds(row["at"]) >= CHECKPOINTS[-1]:
                return
            self.sleep_until(seconds(row["at"]))
            resources = {"limits": {"cpu": row["cpu"], "memory": row["memory"]}}
            pod = {"restartPolicy": "Never", "containers": [{"name": "job", "image": "job", "resources": resources}]}
            template = {"metadata": {"annotations": {"hollow/run-for": row["duration"]}}, "spec": pod}
            spec = {"parallelism": int(row["pods"]), "completions": int(row["pods"]), "template": template}
            job = {"metadata": {"generateName": "job-"}, "spec": spec}
            self.api.call("POST", "/apis/batch/v1/namespaces/default/jobs", job)

    def perform_steps(self):
        for step in self.scenario["steps"]:
            self.sleep_until(seconds(step.pop("at", "0")))
            time.sleep(seconds(step.pop("after", "0")))
            [(verb, fields)] = step.items()
            getattr(self, verb)(**fields)

    def play(self):
        for pool in self.scenario["nodes"]:
            self.addNodes(**pool)
        eventually("the nodes are ready", lambda: not any(n["spec"].get("taints") for n in self.nodes("")), 180, 1)
        if "cluster" in self.scenario:
            self.kubectl("create", "--validate=false", "-f", self.path.parent / self.scenario["cluster"])
            for name in self.kubectl("get", "deployments,statefulsets", "-o", "name").split():
                self.kubectl("rollout", "status", name)
        dump = self.kubectl("get", "all,nodes,controllerrevisions,pdb,pc", "-A", "-o", "yaml")
        threading.Thread(target=self.watch_disruptions, daemon=True).start()
        self.zero = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            steps = pool.submit(self.perform_steps)
            counts = [self.sleep_until(at) or self.counts() for at in CHECKPOINTS]
            steps.result()
        return dump, counts


def live(path, plane_name, options):
    scenario = yaml.safe_load(path.read_text())
    config = path.parent / scenario["schedulerConfig"] if "schedulerConfig" in scenario else None
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="coxswain-test-")))
        if plane_name == "upstream":
            plane = ConfiguredUpstream(options.kubernetes, options.etcd, directory)
            plane.scheduler_config = config
        else:
            plane = Coxswain(BUILD / "tools", directory, 1, [f"scheduler-config: {config}"] if config else [])
        stack.callback(plane.close)
        with options.starting:
            access = plane.start()
        flags = {
            "adopt": "kubernetes.io/hostname",
            "start-delay-ms": 1000 * seconds(scenario.get("podStartTime", "2s")),
            "server": access.url,
            "ca-file": access.server_ca,
            "cert-file": access.admin_pair + ".crt",
            "key-file": access.admin_pair + ".key",
            "log-level": "error",
        }
        nodes = subprocess.Popen([COXSWAIN, "hollow-nodes", *(f"--{name}={value}" for name, value in flags.items())])
        stack.callback(stack.enter_context(nodes).kill)
        return LiveRun(path, access, write_kubeconfig(access, access.admin_pair, directory / "kubeconfig")).play()


def simulated(path, dump, at, seed):
    scenario = yaml.safe_load(path.read_text())
    steps = [step for step in scenario["steps"] if seconds(step.get("at", "0")) < at]
    scenario |= {"cluster": "dump.yaml", "nodes": [], "duration": f"{at}s", "steps": steps, "expect": []}
    with tempfile.TemporaryDirectory(prefix="coxswain-test-") as directory:
        example = shutil.copytree(path.parent, pathlib.Path(directory, "example"))
        (example / "dump.yaml").write_text(dump)
        (example / path.name).write_text(json.dumps(scenario))
        report = json.loads(run(COXSWAIN, "simulate", example / path.name, "-o", "json", "--seed", seed))
    return [report["runs"][0]["summary"][name] for name in COUNTS]


def compare(name, plane, dump, checkpoints, seeds):
    """Prints a row for each checkpoint, and returns how many of them no seed reproduces."""
    differences = 0
    for at, counts in zip(CHECKPOINTS, checkpoints, strict=True):
        tried = []
        while len(tried) < seeds and counts not in tried:
            tried.append(simulated(DIRECTORY / name, dump, at, len(tried) + 1))
        differences += counts not in tried
        cells = " | ".join(" / ".join(map(str, one)) for one in (counts, tried[0]))
        print(f"| {name} | {at} s | {plane} | {cells} | {len(tried) if counts in tried else 'none'} |", flush=True)
    return differences


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--examples", nargs="+", choices=EXAMPLES, default=EXAMPLES)
    parser.add_argument("--planes", nargs="+", choices=["coxswain", "upstream"], default=["coxswain", "upstream"])
    parser.add_argument("--seeds", type=int, default=20)
    parser.add_argument("--kubernetes", type=pathlib.Path, default=SOURCE / ".cache/kubernetes/bin")
    parser.add_argument("--etcd", type=pathlib.Path, default=SOURCE / ".cache/etcd/etcd")
    options = parser.parse_args()
    # One control plane starts at a time, so that no two choose the same port.
    options.starting = threading.Lock()
    pairs = [(name, plane) for name in options.examples for plane in options.planes]
    with concurrent.futures.ThreadPoolExecutor(len(pairs)) as pool:
        runs = {(name, plane): pool.submit(live, DIRECTORY / name, plane, options) for name, plane in pairs}
    print("Pods running / pending / evicted / preempted")
    print("| Example | At | Control plane | Live | Simulated with seed 1 | First seed that matches |")
    differences = 0
    for (name, plane), one in runs.items():
        if one.exception():
            differences += 1
            print(f"{name} failed on {plane}: {one.exception()}")
        else:
            differences += compare(name, plane, *one.result(), options.seeds)
    sys.exit(1 if differences else 0)


if __name__ == "__main__":
    main()
