"""Plays the first ten minutes of the simulation examples, and compares the pod counts.

The simulation starts from a dump of the live cluster, because the course of a drain depends on where the scheduler's
random ties have put the pods. For some seed, it must give exactly the live counts.
"""

import collections
import concurrent.futures
import shutil
import time

import yaml

from conformance.simulation.live import LiveCluster, print_row, simulate
from harness import SOURCE

EXAMPLES = ["zone-outage/scenario", "pool-upgrade/scenario", "batch/spread", "batch/pack"]
CASES = [f"{plane}/{example}" for example in EXAMPLES for plane in ("coxswain", "upstream")]
COLUMNS = ["At", "Live pods running / pending / evicted / preempted", "With seed 1", "First seed that matches"]
SEEDS = 20
CHECKPOINTS = [300, 570]  # seconds
COUNTS = ["runningPods", "pendingPods", "evictedPods", "preemptedPods"]
CAUSES = {
    "EvictionByEvictionAPI": "evictedPods",
    "DeletionByTaintManager": "evictedPods",
    "PreemptionByScheduler": "preemptedPods",
}


def record(case, directory, options):
    plane, example = case.split("/", 1)
    path = SOURCE / f"examples/simulate/{example}.yaml"
    shutil.copytree(path.parent, directory, dirs_exist_ok=True)
    scenario = yaml.safe_load(path.read_text()) | {"duration": f"{CHECKPOINTS[-1]}s"}
    disrupted = {}  # the cause, by UID

    def observe(pods):
        for pod in pods:
            for condition in pod["status"].get("conditions", []):
                if condition["type"] == "DisruptionTarget" and "deletionTimestamp" in pod["metadata"]:
                    disrupted.setdefault(pod["metadata"]["uid"], CAUSES.get(condition.get("reason")))

    def counts(at):
        cluster.sleep_until(at)
        pods = [pod for pod in cluster.api.read("/api/v1/pods")["items"] if "deletionTimestamp" not in pod["metadata"]]
        found = collections.Counter([pod["status"]["phase"].lower() + "Pods" for pod in pods])
        found.update(list(disrupted.values()))
        return [found[name] for name in COUNTS]

    with LiveCluster(scenario, directory) as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        cluster.start(options, plane)
        if "cluster" in scenario:
            cluster.kubectl("create", "--validate=false", "-f", directory / scenario["cluster"])
            for name in cluster.kubectl("get", "deployments,statefulsets", "-o", "name").split():
                cluster.kubectl("rollout", "status", name)
        (directory / "dump.yaml").write_text(cluster.dump())
        cluster.watch("/api/v1/pods", observe)
        cluster.zero = time.monotonic()
        steps = pool.submit(cluster.perform_steps)
        checkpoints = [counts(at) for at in CHECKPOINTS]
        steps.result()
        cluster.check_watches()
    return {"scenario": scenario | {"cluster": "dump.yaml", "nodes": [], "expect": []}, "counts": checkpoints}


def compare(case, directory, live, options):
    for at, counts in zip(CHECKPOINTS, live["counts"], strict=True):
        tried = []
        while len(tried) < (options.seeds or SEEDS) and counts not in tried:
            run = simulate(options, directory, live["scenario"] | {"duration": f"{at}s"}, len(tried) + 1)
            tried.append([run["summary"][name] for name in COUNTS])
        cells = (" / ".join(map(str, one)) for one in (counts, tried[0]))
        print_row(case, f"{at} s", *cells, len(tried) if counts in tried else "none")
        yield "Checkpoints that some seed matches", counts in tried, True
