"""One run of the cluster benchmark: a control plane, its load, and the phases that are measured."""

import argparse
import concurrent.futures
import pathlib
import statistics
import threading
import time
import urllib.parse
import uuid
from collections.abc import Callable

from bench.cluster_load import Json, Nodes, Workload, p99_ms
from bench.cluster_planes import Coxswain, Meter, Upstream, Usage, run, wait_until
from harness import Failure

SAMPLE_PERIOD_S = 1
READERS = 8
READS_IN_FLIGHT = 32
READ_ROUNDS = 7


def scan_path() -> str:
    """Matches no pod, so the server does the work and the client next to none. api_load replaces # with the number
    of the request, because equal scans would share their result."""
    return "/api/v1/pods?labelSelector=" + urllib.parse.quote(f"tier notin (web,{uuid.uuid4().hex}-#)", safe="#")


class Run:
    """A method named phase_NAME carries out a phase, and returns the figures that only it has."""

    def __init__(self, plane: Coxswain | Upstream, directory: pathlib.Path, result: Json, options: argparse.Namespace):
        """`result` has the run's sizes. Its phases and samples are added to it."""
        self.plane, self.directory, self.result, self.options = plane, directory, result, options
        self.access = plane.start()
        self.api = self.access.client()
        # With the default of five minutes, no failover of this length could evict a pod.
        tolerance_s = 1 if result["scenario"] == "failover" else None
        self.workload = Workload(self.api, result["pods"], result["services"], tolerance_s)
        result.update(pods=self.workload.pods, services=self.workload.services)
        self.workload.create_namespaces()
        self.meter = Meter(lambda: plane.pids)
        self.load_meter = Meter(lambda: [self.nodes.process.pid])
        self.began = time.monotonic()
        self.peak_mb = 0.0
        self.closed = threading.Event()
        self.nodes = Nodes(
            options.bin / "coxswain", self.access, result["nodes"], options.concurrency, directory / "nodes.log"
        )
        self.sampler = threading.Thread(target=self.sample, daemon=True)
        self.sampler.start()

    def close(self) -> None:
        self.closed.set()
        self.sampler.join()
        self.nodes.close()

    def usage(self) -> Usage:
        usage = self.meter.read()
        self.peak_mb = max(self.peak_mb, usage.rss_mb)
        return usage

    def sample(self) -> None:
        then, cpu_then, mark = time.monotonic(), sum(self.usage().cpu.values()), 0
        while not self.closed.wait(SAMPLE_PERIOD_S):
            usage, now = self.usage(), time.monotonic()
            cpu = sum(usage.cpu.values())
            self.result["samples"].append(
                {
                    "s": now - self.began,
                    "pods": self.nodes.latest.get("pods", 0),
                    "cores": (cpu - cpu_then) / (now - then),
                    "rss_mb": usage.rss_mb,
                    "lease_p99_ms": self.nodes.p99_ms(mark, "lease"),
                    "api_p99_ms": self.nodes.p99_ms(mark, "lease", "call", "list"),
                }
            )
            then, cpu_then, mark = now, cpu, len(self.nodes.latencies)

    def measure(self, name: str) -> Json:
        """A phase that fails has its reason under "failure"."""
        work: Callable[[], Json] = getattr(self, "phase_" + name)
        self.peak_mb, self.nodes.last_error = 0, ""
        before, load_before = self.usage(), sum(self.load_meter.read().cpu.values()) + time.process_time()
        counters, mark, began = self.nodes.latest, len(self.nodes.latencies), time.monotonic()
        try:
            own = work()
        except Failure as failure:
            own = {"failure": str(failure)}
        seconds, after, load = time.monotonic() - began, self.usage(), self.load_meter.read()
        threads = {thread: cpu - before.cpu.get(thread, 0) for thread, cpu in after.cpu.items()}
        totals = ("requests", "watch_events", "received_bytes", "errors", "nodes_not_ready", "pods_evicted")
        phase = {
            "phase": name,
            "began_s": began - self.began,
            "seconds": seconds,
            "cpu_s": sum(threads.values()),
            "threads": threads,
            "rss_mb": after.rss_mb,
            "peak_mb": self.peak_mb,
            "load_cpu_s": sum(load.cpu.values()) + time.process_time() - load_before,
            "load_rss_mb": load.rss_mb,
            "lease_p99_ms": self.nodes.p99_ms(mark, "lease"),
            "api_p99_ms": self.nodes.p99_ms(mark, "lease", "call", "list"),
            "last_error": self.nodes.last_error,
            **{key: self.nodes.latest.get(key, 0) for key in ("pods", "watches")},
            **{key: self.nodes.latest.get(key, 0) - counters.get(key, 0) for key in totals},
            **own,
        }
        self.result["phases"].append(phase)
        return phase

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        wait_until(what, condition, self.options.limit)

    def coxswain(self) -> Coxswain:
        assert isinstance(self.plane, Coxswain)
        return self.plane

    def phase_join(self) -> Json:
        self.wait("all nodes have joined", lambda: self.nodes["nodes"] == self.result["nodes"])
        return {}

    def phase_settle(self) -> Json:
        """Keeps the end of the previous phase's work out of the idle phase that follows."""
        time.sleep(self.options.settle)
        return {}

    def phase_idle(self) -> Json:
        time.sleep(self.options.idle)
        return {}

    def phase_pods(self) -> Json:
        self.workload.roll_out(self.nodes, self.options.limit)
        return {}

    def phase_steady(self) -> Json:
        return self.phase_idle()

    def churn(self, seconds: float) -> Json:
        mark = len(self.nodes.latencies)
        calls = self.workload.churn(self.options.churn_rate, seconds)
        self.wait("only the Deployments' pods run", lambda: self.nodes["pods"] == self.workload.pods)
        time.sleep(0.2)  # for the last report
        return {
            "client_p99_ms": p99_ms([calls]),
            "startup_p99_ms": self.nodes.p99_ms(mark, "startup"),
            "created": calls.total() // 2,
            "started": sum(report["startup"].total() for report in self.nodes.latencies[mark:]),
        }

    def phase_churn(self) -> Json:
        return {"rate": self.options.churn_rate, **self.churn(self.options.churn)}

    def phase_relist(self) -> Json:
        wanted, began = self.nodes["nodes_relisted"] + self.result["nodes"], time.monotonic()
        self.nodes.relist()
        self.wait("all nodes watch again", lambda: self.nodes["nodes_relisted"] == wanted)
        done = time.monotonic()
        # A renewal counts when it ends, so those that the relist delayed may still be open.
        time.sleep(1)
        return {"relist_s": done - began}

    def phase_restart(self) -> Json:
        self.usage()
        began = time.monotonic()
        self.coxswain().command("stop-member", "m1")
        stopped = time.monotonic()
        self.coxswain().start_member()
        self.wait("the member is ready", self.api.is_ready)
        ready = time.monotonic()
        time.sleep(0.2)  # for a report from after the stop
        self.wait("all watches have resumed", lambda: self.nodes["watches_pending"] == 0)
        return {"stop_s": stopped - began, "ready_s": ready - stopped, "watching_s": time.monotonic() - stopped}

    def phase_failover(self) -> Json:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            load = pool.submit(self.churn, 5 + self.options.failover)
            time.sleep(5)
            killed = self.coxswain().command("kill-member", "leader").strip()
            return {"killed": killed, "observed_s": self.options.failover, **load.result()}

    def phase_reads(self) -> Json:
        """Compares many connections with one, which uses one worker. Short alternating rounds cancel out drift."""

        def reads_per_second(requests: int, connections: int) -> float:
            pair, port = self.access.admin_pair, urllib.parse.urlsplit(self.access.url).port
            flags = [f"--port={port}", f"--cert={pair}.crt", f"--key={pair}.key", f"--path={scan_path()}"]
            flags += [f"--in-flight={READS_IN_FLIGHT}", f"--streams-per-connection={READS_IN_FLIGHT // connections}"]
            return float(run(self.options.api_load, *flags, f"--requests={requests}"))

        count, round_s = READS_IN_FLIGHT, self.options.reads / READ_ROUNDS
        while (seconds := count / reads_per_second(count, READERS)) < round_s / 2:
            count = round(count * min(10, round_s / seconds))
        rounds = [(reads_per_second(count, READERS), reads_per_second(count, 1)) for _ in range(READ_ROUNDS)]
        return {
            "reads_per_s": statistics.median(many for many, _ in rounds),
            "gain_over_one_connection": statistics.median(many / one for many, one in rounds),
        }
