"""A whole control plane, what a trial costs each of its processes, and the oracle for that cost."""

import concurrent.futures
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import time
from collections.abc import Callable
from typing import Any

from harness import Cluster, eventually
from harness.api_servers import api_of

# A trial gets the share of its full size, and returns how many bytes it has fed to the control plane.
Trial = Callable[[float], int]
# Eight times the size takes 8 times as long, or 64. Below half a second, noise would decide.
NOTABLE_SECONDS, MAX_RATIO = 0.5, 24
MAX_WAIT_SECONDS = 0.25
FIXED_BYTES, BYTES_PER_BYTE = 160 << 20, 4


@dataclasses.dataclass
class Cost:
    seconds: float
    peak_bytes: int


class Plane:
    def __init__(self, *flags: str) -> None:
        # Pages that jemalloc keeps from one trial would hide the growth of the next.
        os.environ["MALLOC_CONF"] = "dirty_decay_ms:0"
        self.cluster = Cluster("--members=1", "--hollow-nodes=0", *flags)
        self.api = api_of(self.cluster)
        server = pathlib.Path("/proc", str(self.cluster.status()["members"][0]["pid"]))

        def children() -> list[str]:
            return [pid for file in server.glob("task/*/children") for pid in file.read_text().split()]

        eventually("the scheduler and the controllers run", lambda: len(children()) == 2)
        self.processes = {"server": server}
        for child in (server.with_name(pid) for pid in children()):
            self.processes["scheduler" if "scheduler" in (child / "cmdline").read_text() else "controllers"] = child

    def create(self, collection: str, name: str, **content: Any) -> str:
        self.api.expect(201, "POST", collection, {"metadata": {"name": name}, **content})
        return f"{collection}/{name}"

    def post(self, collection: str, body: object) -> int:
        return self.api.send("POST", collection, {"Content-Type": "application/json"}, json.dumps(body))[0]

    def add_namespace(self, name: str) -> str:
        path = self.create("/api/v1/namespaces", name)
        eventually(f"{name} has its ServiceAccount", lambda: self.api.answers(path + "/serviceaccounts/default"), 90)
        return path

    def add_node(self, name: str) -> None:
        status = {"capacity": {"pods": "100"}, "conditions": [{"type": "Ready", "status": "True"}]}
        self.create("/api/v1/nodes", name, status=status)

    def usage(self) -> dict[str, Cost]:
        out = {}
        for name, process in self.processes.items():
            ticks = sum(map(int, (process / "stat").read_text().split()[13:15]))
            peak = re.findall(r"VmHWM:\s+(\d+)", (process / "status").read_text())[0]
            out[name] = Cost(ticks / os.sysconf("SC_CLK_TCK"), int(peak) << 10)
        return out

    def settle(self) -> None:
        """Waits until no thread has been runnable for a moment, or for ten seconds."""
        end, quiet = time.monotonic() + 10, 0
        while quiet < 4 and time.monotonic() < end:
            time.sleep(0.04)
            threads = (file for process in self.processes.values() for file in process.glob("task/*/stat"))
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread has ended
                quiet = 0 if any(") R " in file.read_text() for file in threads) else quiet + 1

    def measure(self, trial: Trial, share: float) -> tuple[int, dict[str, Cost]]:
        for process in self.processes.values():
            (process / "clear_refs").write_text("5")  # resets the peak
        before, size = self.usage(), trial(share)
        self.settle()
        return size, {
            name: Cost(now.seconds - before[name].seconds, now.peak_bytes - before[name].peak_bytes)
            for name, now in self.usage().items()
        }

    def stalls(self, trial: Trial, share: float = 1) -> list[str]:
        """Whether another client waits too long, in CPU time of the API loop. The server must have one worker."""
        threads = self.processes["server"].glob("task/*")
        [loop] = (thread for thread in threads if (thread / "comm").read_text() == "api\n")

        def seconds() -> float:
            return int((loop / "schedstat").read_text().split()[0]) / 1e9

        other, longest = self.api.new_connection(), 0.0
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            running = pool.submit(self.faults, trial, share, is_timed=False)
            while not running.done():
                before = seconds()
                other.expect(200, "GET", "/api/v1/namespaces/default")
                longest = max(longest, seconds() - before)
                time.sleep(0.02)
        return running.result() + ([f"another client waits for {longest:.2f} s"] if longest > MAX_WAIT_SECONDS else [])

    def faults(self, trial: Trial, share: float = 1, is_timed: bool = True) -> list[str]:
        size, large = self.measure(trial, share)
        out = [
            f"{size} bytes take {cost.peak_bytes >> 20} MiB in the {name}"
            for name, cost in large.items()
            if cost.peak_bytes > FIXED_BYTES + BYTES_PER_BYTE * size
        ]
        if out or not is_timed or all(cost.seconds < NOTABLE_SECONDS for cost in large.values()):
            return out
        small = self.measure(trial, share / 8)[1]
        limits = {name: max(NOTABLE_SECONDS, MAX_RATIO * cost.seconds) for name, cost in small.items()}
        slow = [name for name, cost in large.items() if cost.seconds > limits[name]]
        # The server's background work may have fallen into the first measurement.
        again = self.measure(trial, share)[1] if slow else {}
        return [
            f"{size} bytes take {again[name].seconds:.2f} s in the {name}, and an eighth {small[name].seconds:.2f} s"
            for name in slow
            if again[name].seconds > limits[name]
        ]
