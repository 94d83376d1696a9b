#!/usr/bin/env python3
"""Floods a one-member control plane on loopback, and measures what its other clients get meanwhile.

Scenarios:
  lists       every node lists all pods in a loop, as a service account in kube-system
  watches     every node watches all pods, while 20 of them change each second
  stalled     one client for each node requests all pods, and never reads
  anonymous   no token, forged tokens, bare TLS handshakes and idle connections, without backoff
  hot-loop    a controller patches a Service and lists pods with 50 workers, without backoff
  events      every node creates Events as fast as it can
  writes      one client for each node writes ConfigMaps of 1 MB
  cold-start  the server is killed and starts again, and all nodes list and watch again at once

The other floods obey Retry-After. During each, an administrator who is not in system:masters deletes five DaemonSets a
second, each on a new connection from another address, and rolls out a Deployment.
Nodes turn NotReady after 25 s, half the default.

Prints a Markdown table for each server. Exits with 1 if a run could not finish, but not for bad figures.
"""

import argparse
import contextlib
import json
import math
import os
import pathlib
import shutil
import signal
import sys
import tempfile

from bench.cluster import SOURCE, absolute, names_from, positive
from bench.cluster_load import Json
from bench.cluster_planes import Coxswain, Upstream, run
from bench.overload_floods import SCENARIOS
from bench.overload_run import NODE_GRACE_S, FlowControlledUpstream, Setup, Testbed
from harness import Failure

NODES = {"coxswain": 1000, "upstream": 200}
BASELINE_S = 5
COLUMNS = [
    "Scenario",
    "NotReady",
    "Lease p99",
    "Deletion p99",
    "Rollout",
    "Peak memory",
    "Normal after",
    "Served",
    "429s",
    "First row of `coxctl top`",
]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--servers", type=names_from(list(NODES)), default=list(NODES), help="coxswain, upstream or both (default)")
    add("--scenarios", type=names_from(list(SCENARIOS)), default=list(SCENARIOS), help="comma-separated (default: all)")
    add("--nodes", type=positive, help="(default: 1,000 for coxswain, 200 for upstream)")
    add("--pods-per-node", type=positive, default=30, help="(default: %(default)s)")
    add("--seconds", type=positive, default=40, help="duration of each flood (default: %(default)s)")
    add("--memory-limit", default="2Gi", help="Coxswain's memory budget (default: %(default)s)")
    add("--kill-at", type=float, default=8, metavar="GB", help="kill a server that uses more (default: %(default)s)")
    add("--data", type=absolute, metavar="DIR", help="keep each populated cluster here, and start later runs from it")
    add("--set", action="append", default=[], metavar="'KEY: VALUE'", help="a line for Coxswain's configuration")
    add("--bin", type=absolute, default=SOURCE / "build/tools", help="directory of coxswain and coxctl")
    add("--flood", type=absolute, default=SOURCE / "build/bench/flood", help="the program that sends the floods")
    add("--kubernetes", type=absolute, default=SOURCE / ".cache/kubernetes/bin", help="directory of kube-apiserver")
    add("--etcd", type=absolute, default=SOURCE / ".cache/etcd/etcd", help="upstream's datastore")
    add("--results", type=absolute, metavar="FILE", help="save all figures as JSON")
    options = parser.parse_args()
    needed = [options.bin / "coxswain", options.bin / "coxctl", options.flood]
    needed += [options.etcd, options.kubernetes / "kube-apiserver"] if "upstream" in options.servers else []
    for program in needed:
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing: run tools/dev bench overload, or see --help for other paths")
    return options


def milliseconds(value: float | None) -> str:
    return "none" if value is None else "failed" if math.isinf(value) else f"{value:,.0f} ms"


def row(title: str, figures: Json) -> str:
    memory = f"{figures['peak_bytes'] / 1e9:.2f} GB"
    cells = [title, "", milliseconds(figures["lease_p99_ms"]), milliseconds(figures["delete_p99_ms"]), "", memory]
    if figures["deletions_failed"]:
        cells[3] += f" ({figures['deletions_failed']} of {figures['deletions']} failed)"
    if "flood" in figures:
        flood, rejected = figures["flood"], figures["rejected"]
        served = sum(count for status, count in flood.items() if status.isdigit() and status != "429")
        cells[0] += f" (ready after {figures['ready_s']:.1f} s)" if "ready_s" in figures else ""
        cells[1] = f"{figures['not_ready']:,}"
        cells[4] = "no" if figures["rollout_s"] is None else f"{figures['rollout_s']:.1f} s"
        cells[5] = memory if figures["server"] == "running" else f"{figures['server']} at {memory}"
        cells += [
            "never" if figures["normal_s"] is None else f"{figures['normal_s']:.1f} s",
            f"{served:,} requests, {flood['bytes'] / 1e9:.2f} GB" if flood else "",
            ", ".join(f"{count:,} {who}" for who, count in rejected.items() if count) or "0",
            f"`{figures['top']}`" if figures["top"] else "",
        ]
    return "| " + " | ".join(cells + [""] * (len(COLUMNS) - len(cells))) + " |"


def start(
    server: str, root: pathlib.Path, setup: Setup, options: argparse.Namespace, stack: contextlib.ExitStack
) -> Testbed:
    """With --data, it starts from a copy of root/populated, which it creates first if need be."""
    directory, populated = root / "run", root / "populated"
    settings = [f"node-grace-seconds: {NODE_GRACE_S}", *options.set]
    if "--memory-limit" in run(options.bin / "coxswain", "server", "--help"):
        settings.append(f"memory-limit: {options.memory_limit}")

    def plane(settings: list[str]) -> Coxswain | Upstream:
        if server == "upstream":
            return FlowControlledUpstream(options.kubernetes, options.etcd, directory)
        return Coxswain(options.bin, directory, 1, settings)

    plane([]).close()  # an interrupted run may have left it running
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    if not options.data:
        return Testbed(plane(settings), directory, setup, stack)
    if not populated.exists():
        with contextlib.ExitStack() as first_run:
            Testbed(plane([]), directory, setup, first_run)
        directory.rename(populated)
    shutil.copytree(populated, directory, dirs_exist_ok=True)
    if server == "coxswain":
        with (directory / "cluster/m1/config.yaml").open("a") as config:
            config.writelines(setting + "\n" for setting in settings)
    return Testbed(plane([]), directory, setup, stack)


def measure(server: str, options: argparse.Namespace, results: Json) -> bool:
    """Prints each row as its scenario ends. Returns whether all did. After a failure, the logs are kept."""
    nodes = options.nodes or NODES[server]
    setup = Setup(options.bin, options.flood, nodes, options.pods_per_node, options.seconds, options.kill_at * 1e9)
    name = f"{server}-{nodes}x{options.pods_per_node}"
    root = options.data / name if options.data else pathlib.Path(tempfile.mkdtemp(prefix="coxswain-bench-"))
    try:
        with contextlib.ExitStack() as stack:
            testbed = start(server, root, setup, options, stack)
            results["baseline"] = baseline = testbed.measure_baseline(min(BASELINE_S, options.seconds))
            budget = f"a budget of {baseline['budget_bytes'] / 1e9:.2f} GB" if baseline["budget_bytes"] else "no budget"
            print(f"\n{server}: {nodes:,} nodes, {testbed.workload.pods:,} pods, {options.seconds} s each, {budget}\n")
            print("| " + " | ".join(COLUMNS) + " |\n" + "|---" * len(COLUMNS) + "|")
            print(row("No flood", baseline), flush=True)
            for scenario in options.scenarios:
                results[scenario] = testbed.measure(SCENARIOS[scenario])
                print(row(SCENARIOS[scenario].title, results[scenario]), flush=True)
    except Failure as failure:
        print(f"\n{server} failed: {failure}. Its logs are in {root / 'run'}.", file=sys.stderr)
        return False
    if not options.data:
        shutil.rmtree(root)
    return True


def main() -> None:
    options = parse_options()
    # An exception, unlike the default action, stops the cluster and the floods.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results: Json = {server: {} for server in options.servers}
    try:
        finished = [measure(server, options, results[server]) for server in options.servers]
    finally:
        if options.results:
            options.results.write_text(json.dumps(results, indent=1))
    sys.exit(0 if all(finished) else 1)


if __name__ == "__main__":
    main()
