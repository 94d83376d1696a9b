"""The memory check of a long run. One member is never restarted, so that whatever it leaks adds up."""

import json
import pathlib
import statistics
import threading
import time

from chaos.load import prepare
from harness import Failure, eventually
from harness.api import Credentials

ENDS_PROCESS = ("kill", "power", "restart", "rolling-restart", "slow-kill", "old-disk")
HISTORY_EVENTS = 4096  # that the watch cache keeps of each resource
SAMPLE_SECONDS = 5
WINDOWS = 4
TOLERANCE = 0.05
# A memtable fills and is flushed every few minutes. Shorter windows would measure that.
SHORTEST_WINDOW_SECONDS = 240


def fill_histories(api):
    """The watch cache's history is bounded, but under a light load it would grow for most of an hour."""
    at = "namespaces/warm-up"
    prepare(api, "warm-up")
    api.request("POST", f"/api/v1/{at}/services", {"metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}})
    api.request("POST", f"/apis/coordination.k8s.io/v1/{at}/leases", {"metadata": {"name": "web"}})
    collections = [f"/api/v1/{at}/{resource}" for resource in ("pods", "services", "events", "configmaps")]
    collections += [f"/apis/apps/v1/{at}/{resource}" for resource in ("replicasets", "deployments")]
    collections += [f"/apis/coordination.k8s.io/v1/{at}/leases", "/apis/networking.k8s.io/v1/ipaddresses"]
    for path in collections:
        items = eventually(f"there is an object in {path}", lambda path=path: api.request("GET", path)[1]["items"])
        for number in range(HISTORY_EVENTS):
            patch = {"metadata": {"labels": {"warm-up": str(number)}}}
            name = items[0]["metadata"]["name"]
            status, response = api.request("PATCH", f"{path}/{name}", patch, "application/merge-patch+json")
            if status != 200:
                raise Failure(f"{path}/{name}: {status} {response}")
    api.request("DELETE", f"/api/v1/{at}")


class Soak:
    def __init__(self, cluster):
        self.survivor, self.samples = cluster.masters[0], []
        began = time.monotonic()
        fill_histories(Credentials(cluster.kubeconfig).client(f"{self.survivor.address}:6443"))
        print(f"# the watch caches are full after {time.monotonic() - began:.0f} s", flush=True)
        self.pids = self.processes().keys()
        threading.Thread(target=self.sample, daemon=True).start()

    def spares(self, host, fault):
        return fault in ENDS_PROCESS and host in (self.survivor, None)

    def processes(self):
        """By ID, the name and the anonymous resident memory in MB of the server and its children."""
        found, namespace = {}, pathlib.Path(f"/proc/{self.survivor.init_pid}/ns/pid").readlink()
        for process in pathlib.Path("/proc").glob("[0-9]*"):
            try:
                words = (process / "status").read_text().split()
                if words[1].startswith("coxswain") and (process / "ns/pid").readlink() == namespace:
                    found[process.name] = words[1], int(words[words.index("RssAnon:") + 1]) * 1024 / 1e6
            except (OSError, ValueError):
                continue  # it has ended
        return found

    def sample(self):
        while True:
            self.samples.append(dict(self.processes().values()))
            time.sleep(SAMPLE_SECONDS)

    def finish(self, directory):
        """Prints the memory, and returns the violations by guarantee. The first third of the run is warm-up."""
        samples = list(self.samples)
        (directory / "memory.json").write_text(json.dumps({"seconds": SAMPLE_SECONDS, "megabytes": samples}))
        size = len(samples) * 2 // 3 // WINDOWS
        restarted = [] if self.processes().keys() == self.pids else [f"a process of {self.survivor.name} ended"]
        if size == 0:
            return {"no crash": restarted}
        totals = [sum(sample.values()) for sample in samples[-WINDOWS * size :]]
        means = [statistics.mean(totals[i * size : (i + 1) * size]) for i in range(WINDOWS)]
        series = ", ".join(f"{mean:.1f}" for mean in means)
        print(f"# memory of {self.survivor.name} after warm-up, each {size * SAMPLE_SECONDS} s: {series} MB")
        if size * SAMPLE_SECONDS < SHORTEST_WINDOW_SECONDS:
            print("# memory is not judged: that needs --minutes 25 or more")
            return {"no crash": restarted}
        growth = max(means) / means[0] - 1
        return {"no crash": restarted, "flat memory": [f"it grew by {growth:.1%}"] if growth > TOLERANCE else []}
