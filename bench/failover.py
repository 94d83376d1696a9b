#!/usr/bin/env python3
"""Measures what a rolling restart and a crash of one of three members cost nodes that use client-go.

Paths:
  haproxy  all nodes share one HAProxy
  workers  each node has the balancer of a worker
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import pathlib
import re
import resource
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from bench import cluster
from bench.cluster_planes import Access, Coxswain, run, wait_until
from harness import Failure
from harness.api import Api

PATHS = ["haproxy", "workers"]
FAULTS = ["restart", "kill"]
LEASE_PERIOD_S = 10
# As `coxctl init` sets it.
SHUTDOWN_DELAY = "shutdown-delay-duration: 2s"
HEADER = """| Path | Event | Moves | Handshakes per move | Failed requests | Longest renewal (s) | By member (%) |
|---|---|---|---|---|---|---|"""


@contextlib.contextmanager
def running(*command: object, stderr: int | None = None) -> Iterator[subprocess.Popen[str]]:
    words = [str(word) for word in command]
    process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr, text=True)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


class Nodes:
    """The reports of bench/kubelets."""

    def __init__(self, process: subprocess.Popen[str], urls: list[str]) -> None:
        assert process.stdin and process.stdout
        self.process = process
        self.reports: list[dict[str, Any]] = []
        with process.stdin:
            process.stdin.write("\n".join(urls))
        threading.Thread(target=self.reports.extend, args=[map(json.loads, process.stdout)], daemon=True).start()

    def settle(self, at_least_s: float) -> None:
        """Waits until all watches are open."""

        def is_watching() -> bool:
            if self.process.poll() is not None:
                raise Failure(f"bench/kubelets has exited with status {self.process.returncode}")
            return bool(self.reports) and self.reports[-1]["missing_watches"] == 0

        time.sleep(at_least_s)
        wait_until("all nodes watch", is_watching, 300)


def heartbeat_shares(members: list[Api]) -> str:
    def renewals() -> list[float]:
        series = re.compile(r'^apiserver_request_total\{(?=.*resource="leases")(?=.*verb="PUT").*\} (\S+)$', re.M)
        return [sum(map(float, series.findall(member.until_done("GET", "/metrics").decode()))) for member in members]

    before = renewals()
    time.sleep(LEASE_PERIOD_S)
    grown = [now - then for now, then in zip(renewals(), before, strict=True)]
    return "; ".join(f"{100 * count / sum(grown):.0f}" for count in grown)


@dataclasses.dataclass
class Trial:
    """A new cluster whose nodes are spread evenly, and have one connection each."""

    path: str
    plane: Coxswain
    members: list[Api]
    nodes: Nodes
    node_count: int

    @contextlib.contextmanager
    def event(self, name: str, has_all_members: bool = True) -> Iterator[None]:
        """Prints a row for what happens inside, and during the next Lease period."""
        first = len(self.nodes.reports) - 1
        yield
        shares = heartbeat_shares(self.members) if has_all_members else ""
        self.nodes.settle(0 if has_all_members else LEASE_PERIOD_S)
        reports = self.nodes.reports[first:]
        moves, handshakes, failures = (
            reports[-1][key] - reports[0][key] for key in ("connections", "handshakes", "failures")
        )
        longest_s = max(report["longest_renewal_ms"] for report in reports[1:]) / 1000
        each = f"{handshakes / moves:.2f}" if moves else ""
        print(f"| {self.path} | {name} | {moves} | {each} | {failures} | {longest_s:.2f} | {shares} |", flush=True)
        if failures:
            print("The last failure:", reports[-1]["last_failure"], file=sys.stderr)

    def restart(self) -> None:
        with self.event("A rolling restart"):
            for number, member in enumerate(self.members, 1):
                self.plane.command("stop-member", f"m{number}")
                self.plane.command("start-member", f"m{number}")
                wait_until(f"m{number} is ready", member.is_ready, 120)
                self.nodes.settle(3)
        # Each member begins after 35 s at most, and moves ten clients in a second.
        with self.event("The clients spread again"):
            time.sleep(35 + self.node_count * 2 / 3 / 10 + LEASE_PERIOD_S)

    def kill(self) -> None:
        with self.event("The leader is killed", has_all_members=False):
            self.plane.command("kill-member", "leader")


def run_trial(path: str, fault: str, directory: pathlib.Path, options: argparse.Namespace) -> None:
    plane = Coxswain(options.bin, directory, 3, [SHUTDOWN_DELAY, *options.set])
    if path == "workers":
        plane.flags.remove("--haproxy")
    with contextlib.closing(plane), contextlib.ExitStack() as stack:
        access = plane.start()
        servers = [member["api"] for member in json.loads(plane.command("status", "-o", "json"))["members"]]
        urls = [access.url] * options.nodes
        if path == "workers":
            addresses = (server.removeprefix("https://") for server in servers)
            command = options.balancers, options.nodes, access.server_ca, *addresses
            output = stack.enter_context(running(*command, stderr=subprocess.DEVNULL)).stdout
            assert output
            urls = [output.readline().strip() for _ in urls]
        flags = f"-server-ca={access.server_ca}", f"-client-ca={access.client_ca_pair}"
        load = stack.enter_context(running(directory.parent / "kubelets", *flags))
        members = [Access(url, access.server_ca, "", access.admin_pair).client() for url in servers]
        trial = Trial(path, plane, members, Nodes(load, urls), options.nodes)
        trial.nodes.settle(0)
        # Each node has renewed its Lease after this.
        time.sleep(LEASE_PERIOD_S)
        getattr(trial, fault)()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--paths", type=cluster.names_from(PATHS), default=PATHS, help="comma-separated (default: all)")
    add("--faults", type=cluster.names_from(FAULTS), default=FAULTS, help="comma-separated (default: all)")
    add("--nodes", type=cluster.positive, default=500, help="(default: %(default)s)")
    add("--set", action="append", default=[], metavar="'KEY: VALUE'", help="a line for each member's configuration")
    add("--bin", type=cluster.absolute, default=cluster.SOURCE / "build/tools", help="directory of coxswain and coxctl")
    add("--balancers", type=cluster.absolute, default=cluster.SOURCE / "build/bench/balancers")
    options = parser.parse_args()
    cluster.require(parser, options.bin / "coxctl", options.balancers)
    # An exception, unlike the default action, stops the clusters.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as name:
        run("go", "build", "-C", cluster.SOURCE / "bench/kubelets", "-buildvcs=false", "-o", f"{name}/kubelets")
        print(HEADER, flush=True)
        for path, fault in itertools.product(options.paths, options.faults):
            (directory := pathlib.Path(name, f"{path}-{fault}")).mkdir()
            run_trial(path, fault, directory, options)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(str(failure))
