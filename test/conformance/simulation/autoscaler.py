"""Compares the sizes of node pools with Cluster Autoscaler's, on its KWOK provider and with its default timers."""

import collections
import json
import time

from conformance.simulation.clusters import TAINT, anti_affinity, daemon_set, manifest, pdb, pool, spread, workload
from conformance.simulation.live import HOST, LiveCluster, as_list, print_row, simulate
from harness import SOURCE, Failure, eventually

PROGRAM = SOURCE / ".cache/cluster-autoscaler/cluster-autoscaler"
COLUMNS = ["Pool", "Live nodes at the checkpoints", "Simulated, for each distinct result"]
SEEDS = 3
# In seconds. A node is removed after 10 minutes of being unneeded.
CHECKPOINTS = [50, 120, 630, 840, 1140]


def scale(name, replicas):
    return {"at": "60s", "scale": {"kind": "Deployment", "name": name, "replicas": replicas}}


def underused(*objects):
    """Fills six nodes, adds the objects, and then leaves only those."""
    return [{"apply": [daemon_set(200), workload("peak", 6, 2200)]}, {"at": "20s", "apply": objects}, scale("peak", 0)]


SCENARIOS = {
    "scale-up": {
        "nodes": [pool("general", 1, 4000, min=1, max=20)],
        "steps": [
            # Without a priority, the DaemonSet would race with the pending pods for the room on each new node.
            {"apply": [daemon_set(500, priorityClassName="system-node-critical")]},
            {"at": "20s", "apply": [workload("web", 9, 1000)]},
            scale("web", 23),
        ],
    },
    "limits": {
        "nodes": [pool("general", 2, 4000, min=2, max=5)],
        "steps": [{"apply": [workload("web", 20, 1500), workload("too-large", 1, 5000)]}, scale("web", 0)],
    },
    "three-pools": {
        "nodes": [
            pool("small", 1, 4000, min=1, max=10),
            pool("large", 0, 16000, min=0, max=10),
            pool("tainted", 0, 8000, min=0, max=10, taints=[TAINT]),
        ],
        "steps": [
            {"apply": [workload("web", 3, 3000, **anti_affinity("web")), workload("analytics", 0, 7000)]},
            {"apply": [workload("train", 4, 3000, nodeSelector={"pool": "tainted"}, tolerations=[TAINT])]},
            scale("analytics", 4),
            scale("train", 0),
        ],
    },
    "scale-down": {
        "nodes": [pool("general", 6, 4000, min=1, max=10)],
        "steps": underused(workload("web", 6, 1400, **spread("web", HOST))),
    },
    "blocked": {
        "nodes": [pool("general", 6, 4000, min=1, max=10)],
        "steps": underused(
            workload("guarded", 2, 900),
            pdb("guarded", maxUnavailable=0),
            workload("pinned", 1, 900, annotations={"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}),
            workload("scratch", 1, 900, volumes=[{"name": "scratch", "emptyDir": {}}]),
            workload("web", 2, 900),
        ),
    },
}
CASES = list(SCENARIOS)


class AutoscaledCluster(LiveCluster):
    def new_node(self, index, name, **pool):
        """A node as the KWOK provider creates it."""
        group = {"name": name, "min-count": pool["min"], "desired-count": pool.pop("min"), "max-count": pool.pop("max")}
        node = {"apiVersion": "v1", "kind": "Node"} | super().new_node(index, name, **pool)
        annotations = {f"cluster-autoscaler.kwok.nodegroup/{key}": str(value) for key, value in group.items()}
        node["metadata"]["annotations"] = annotations | {"kwok.x-k8s.io/node": "fake"}
        node["spec"]["providerID"] = "kwok:" + node["metadata"]["name"]
        node["status"]["allocatable"] = node["status"]["capacity"]
        return node

    def start_autoscaler(self, log):
        templates = [self.new_node(pool.pop("count"), **pool) for pool in map(dict, self.scenario["nodes"])]
        config = {
            "readNodesFrom": "configmap",
            "configmap": {"name": "templates"},
            "nodegroups": {"fromNodeLabelKey": "pool"},
            "nodes": {"skipTaint": True},
        }
        self.apply([manifest("v1", "ConfigMap", "templates", data={"templates": as_list(templates)})])
        self.apply([manifest("v1", "ConfigMap", "kwok-provider-config", data={"config": json.dumps(config)})])
        flags = {
            "cloud-provider": "kwok",
            "kubeconfig": self.kubeconfig,
            "address": "127.0.0.1:0",
            "leader-elect": "false",
            "enable-csi-node-aware-scheduling": "false",  # hollow nodes have no CSINode
            "v": 4,
        }
        env = {"KWOK_PROVIDER_MODE": "local", "KUBECONFIG": self.kubeconfig, "POD_NAMESPACE": "default"}
        process = self.spawn([PROGRAM], flags, env=env, stderr=self.enter_context(log.open("w")))
        eventually(f"Cluster Autoscaler starts, see {log}", lambda: "No unschedulable pods" in log.read_text(), 90, 1)
        return process


def record(case, directory, options):
    changes = []  # (seconds, nodes by pool)

    def observe(nodes):
        sizes = collections.Counter(node["metadata"]["labels"]["pool"] for node in nodes)
        if not changes or sizes != changes[-1][1]:
            changes.append((round(cluster.now()), sizes))

    with AutoscaledCluster(SCENARIOS[case]) as cluster:
        cluster.start(options)
        autoscaler = cluster.start_autoscaler(directory / "autoscaler.log")
        cluster.zero = time.monotonic()
        cluster.watch("/api/v1/nodes", observe)
        cluster.perform_steps()
        cluster.sleep_until(CHECKPOINTS[-1])
        cluster.check_watches()
        if autoscaler.poll() is not None:
            raise Failure(f"Cluster Autoscaler exited, see {directory}")
    return {"scenario": SCENARIOS[case], "changes": changes}


def compare(case, directory, live, options):
    def simulated(at, seed):
        run = simulate(options, directory, live["scenario"] | {"nodes": pools, "duration": f"{at}s"}, seed)
        return {pool["name"]: pool["nodes"] for pool in run["pools"]}

    # The KWOK provider creates nodes immediately.
    pools = [pool | {"bootTime": "1s"} for pool in live["scenario"]["nodes"]]
    observed = [[sizes for since, sizes in live["changes"] if since <= at][-1] for at in CHECKPOINTS]
    runs = [[simulated(at, seed + 1) for at in CHECKPOINTS] for seed in range(options.seeds or SEEDS)]
    for name in (one["name"] for one in pools):
        wanted, *got = (tuple(sizes.get(name, 0) for sizes in run) for run in (observed, *runs))
        print_row(case, name, wanted, " ".join(map(str, sorted(set(got)))))
        for counts in zip(wanted, *got, strict=True):
            yield "Pool sizes that every seed matches", len(set(counts)) == 1, True
