"""A live cluster with hollow nodes, on which kubectl performs the steps of a scenario, and its simulated twin."""

import concurrent.futures
import contextlib
import csv
import http.client
import json
import pathlib
import subprocess
import tempfile
import threading
import time

import yaml

from bench.cluster_planes import Coxswain, Upstream, write_kubeconfig
from harness import BUILD, COXSWAIN, Failure, eventually, kubectl

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
# One control plane starts at a time, so that no two choose the same port.
starting = threading.Lock()


def seconds(text):
    return int(text) if text.isdigit() else int(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]


def as_list(objects):
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})


def print_row(*cells):
    print("|", " | ".join(map(str, cells)), "|", flush=True)


class ConfiguredUpstream(Upstream):
    scheduler_config = None

    def spawn(self, program, *flags):
        if program.name == "kube-scheduler" and self.scheduler_config:
            config = yaml.safe_load(self.scheduler_config.read_text())
            config["clientConnection"] = {"kubeconfig": flags[0].removeprefix("--kubeconfig=")}
            (self.directory / "scheduler.json").write_text(json.dumps(config))
            flags += ("--config=scheduler.json",)
        super().spawn(program, *flags)


class LiveCluster(contextlib.ExitStack):
    """Knows the steps and fields that the comparisons use. The scenario's paths are relative to `base`."""

    def __init__(self, scenario, base=None):
        super().__init__()
        self.scenario, self.base = scenario, base
        self.directory = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="coxswain-test-")))
        self.zero = time.monotonic()
        self.watches, self.timed_out_drains = [], []

    def start(self, options, plane_name="upstream"):
        config = self.base / self.scenario["schedulerConfig"] if "schedulerConfig" in self.scenario else None
        if plane_name == "upstream":
            plane = ConfiguredUpstream(options.kubernetes, options.etcd, self.directory)
            plane.scheduler_config = config
        else:
            settings = ["emulated-version: 1.34", *([f"scheduler-config: {config}"] if config else [])]
            plane = Coxswain(BUILD / "tools", self.directory, 1, settings)
        self.callback(plane.close)
        with starting:
            access = plane.start()
        self.api = access.client()
        self.kubeconfig = str(write_kubeconfig(access, access.admin_pair, self.directory / "kubeconfig"))
        flags = {
            "adopt": HOST,
            "start-delay-ms": 1000 * seconds(self.scenario.get("podStartTime", "2s")),
            "server": access.url,
            "ca-file": access.server_ca,
            "cert-file": access.admin_pair + ".crt",
            "key-file": access.admin_pair + ".key",
            "log-level": "error",
        }
        self.spawn([COXSWAIN, "hollow-nodes"], flags)
        for pool in self.scenario["nodes"]:
            self.addNodes(**pool)
        eventually("the nodes are ready", lambda: "node.kubernetes.io/not-ready" not in str(self.nodes()), 180, 1)

    def spawn(self, command, flags, **options):
        process = subprocess.Popen([*command, *(f"--{name}={value}" for name, value in flags.items())], **options)
        self.callback(self.enter_context(process).kill)
        return process

    def kubectl(self, *args, **options):
        return kubectl(*args, config=self.kubeconfig, timeout=600, **options)

    def dump(self):
        return self.kubectl("get", "all,nodes,ns,controllerrevisions,pdb,pc,pv,pvc,sc", "-A", "-o", "yaml")

    def nodes(self, selector=""):
        return self.api.read("/api/v1/nodes?labelSelector=" + selector)["items"]

    def now(self):
        return time.monotonic() - self.zero

    def sleep_until(self, at):
        time.sleep(max(0, at - self.now()))

    def watch(self, path, observe):
        """Calls observe(objects) immediately, and on another thread after each change."""
        listed = self.api.read(path)
        objects = {one["metadata"]["uid"]: one for one in listed["items"]}
        observe(objects.values())
        connection = http.client.HTTPSConnection(self.api.address, context=self.api.context)
        connection.request("GET", f"{path}?watch=true&resourceVersion={listed['metadata']['resourceVersion']}")

        def follow():
            with contextlib.suppress(OSError, http.client.HTTPException):
                for event in map(json.loads, connection.getresponse()):
                    uid = event["object"]["metadata"]["uid"]
                    objects[uid] = event["object"]
                    if event["type"] == "DELETED":
                        del objects[uid]
                    observe(objects.values())

        self.watches.append(threading.Thread(target=follow, daemon=True))
        self.watches[-1].start()

    def check_watches(self):
        if not all(watch.is_alive() for watch in self.watches):
            raise Failure("a watch ended early, so the observations are incomplete")

    def perform_steps(self):
        for step in map(dict, self.scenario["steps"]):
            self.sleep_until(seconds(step.pop("at", "0")))
            time.sleep(seconds(step.pop("after", "0")))
            [(verb, fields)] = step.items()
            if verb == "apply":
                self.apply(fields)
            else:
                getattr(self, verb)(**fields)

    def apply(self, objects):
        self.kubectl("create", "--validate=false", "-f", "-", stdin=as_list(objects))

    def scale(self, kind, name, replicas):
        self.kubectl("scale", kind, name, f"--replicas={replicas}")

    def new_node(self, index, name, zones=(), labels=(), capacity=None, taints=(), like=None):
        labels = {HOST: f"{name}-{index}", **dict(labels)} | ({ZONE: zones[index % len(zones)]} if zones else {})
        return {
            "metadata": {"name": labels[HOST], "labels": labels},
            "spec": {"taints": taints},
            "status": {"capacity": capacity or self.nodes(like)[0]["status"]["allocatable"]},
        }

    def addNodes(self, count, **pool):
        for index in range(count):
            self.api.until_done("POST", "/api/v1/nodes", self.new_node(index, **pool))

    def fail(self, selector):
        self.kubectl("annotate", "nodes", "-l", selector, "hollow/failed=true")

    def recover(self, selector):
        self.kubectl("annotate", "nodes", "-l", selector, "hollow/failed-")

    def cordon(self, selector):
        self.kubectl("cordon", "-l", selector)

    def drain(self, selector, parallel, then, timeout="0s"):
        def drain_one(name):
            code, output = self.kubectl("drain", "--ignore-daemonsets", "--timeout", timeout, name, check=False)
            if code == 0:
                self.kubectl(then, "node/" + name)
            elif "global timeout reached" in output or "context deadline" in output:
                self.timed_out_drains.append(name)
            else:
                raise Failure(output)

        with concurrent.futures.ThreadPoolExecutor(parallel) as pool:
            list(pool.map(drain_one, [node["metadata"]["name"] for node in self.nodes(selector)]))

    def jobs(self, trace):
        lines = (self.base / trace).read_text().splitlines()
        for row in csv.DictReader(line for line in lines if not line.startswith("#")):
            if seconds(row["at"]) >= seconds(self.scenario["duration"]):
                return
            self.sleep_until(seconds(row["at"]))
            resources = {"limits": {"cpu": row["cpu"], "memory": row["memory"]}}
            pod = {"restartPolicy": "Never", "containers": [{"name": "job", "image": "job", "resources": resources}]}
            template = {"metadata": {"annotations": {"hollow/run-for": row["duration"]}}, "spec": pod}
            spec = {"parallelism": int(row["pods"]), "completions": int(row["pods"]), "template": template}
            job = {"metadata": {"generateName": "job-"}, "spec": spec}
            self.api.until_done("POST", "/apis/batch/v1/namespaces/default/jobs", job)


def simulate(options, directory, scenario, seed):
    """Returns the report's run. Leaves the scenario in `directory`, without the steps after its end."""
    steps = [step for step in scenario["steps"] if seconds(step.get("at", "0")) < seconds(scenario["duration"])]
    path = directory / "simulated.yaml"
    path.write_text(json.dumps(scenario | {"steps": steps}))
    command = [options.simulator, "simulate", path, "-o", "json", f"--seed={seed}"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    if done.returncode not in (0, 1, 3):
        raise Failure(f"{path}: exit code {done.returncode}: {done.stderr}")
    return json.loads(done.stdout)["runs"][0]
