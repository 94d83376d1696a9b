#!/usr/bin/env python3
"""Measures a control plane under the load of hollow nodes that act as kubelets and kube-proxies on the wire.

Scenarios:
  small     one member, 200 nodes
  threads   the same with the 15 API workers of a host with 16 cores
  upstream  the same load on etcd, kube-apiserver, kube-controller-manager and kube-scheduler
  large     one member, 4,900 nodes
  failover  three members behind HAProxy, 1,000 nodes; the leader is killed during churn
  workers   CPU-bound reads with one API worker, then with two

Phases of small, threads, upstream and large, after the nodes have joined:
  idle      heartbeats only
  pods      Deployments with 30 pods a node start
  steady    heartbeats only, with those pods
  churn     pods are created and deleted
  relist    all nodes list and watch again
  restart   the member stops gracefully and starts again (not for upstream)

Prints each phase as it ends, then the goals. Exits with 1 if a phase failed, but not for a missed goal.
"""

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator

from bench import cluster_report as report
from bench.cluster_load import Json
from bench.cluster_planes import Coxswain, Upstream
from bench.cluster_run import Run
from harness import Failure

SOURCE = pathlib.Path(__file__).resolve().parents[1]
MANY_WORKERS = 15  # the default on 16 cores
NODES = {"small": 200, "threads": 200, "upstream": 200, "large": 4900, "failover": 1000, "workers": 200}
PHASES = ["idle", "pods", "steady", "churn", "relist", "restart"]


def names_from(known: list[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = text.split(",")
        for name in names:
            if name not in known:
                raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(known)}")
        return [name for name in known if name in names]

    return parse


def positive(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def absolute(text: str) -> pathlib.Path:
    return pathlib.Path(text).absolute()


def add_programs(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument
    add("--bin", type=absolute, default=SOURCE / "build/tools", help="directory of coxswain and coxctl")
    add(
        "--kubernetes", type=absolute, default=SOURCE / ".cache/kubernetes/bin", help="directory of upstream's programs"
    )
    add("--etcd", type=absolute, default=SOURCE / ".cache/etcd/etcd", help="upstream's datastore")


def require(parser: argparse.ArgumentParser, *needed: pathlib.Path) -> None:
    for program in needed:
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing: use tools/dev bench, or see --help for other paths")


def parse_options(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--scenarios", type=names_from(list(NODES)), default=list(NODES), help="comma-separated (default: all)")
    add("--phases", type=names_from(PHASES), default=PHASES, help="comma-separated (default: all)")
    add("--nodes", type=positive, help="nodes in every scenario, instead of its own number")
    add("--pods-per-node", type=positive, default=30, help="(default: %(default)s)")
    add("--services", type=int, help="number of Services (default: one for every ten Deployments of 30 pods)")
    for flag, default, text in (
        ("--idle", 60, "seconds of the idle and steady phases"),
        ("--settle", 5, "seconds to pause before them"),
        ("--churn", 60, "seconds of the churn phase"),
        ("--churn-rate", 50, "pods created, and pods deleted, each second"),
        ("--failover", 75, "seconds of churn after the leader is killed"),
        ("--reads", 30, "approximate seconds of reads in the workers scenario"),
        ("--concurrency", 200, "nodes that join or relist at a time"),
        ("--limit", 1800, "seconds after which a phase fails"),
    ):
        add(flag, type=positive, default=default, help=text + " (default: %(default)s)")
    add("--set", action="append", default=[], metavar="'KEY: VALUE'", help="a line for each member's configuration")
    add_programs(parser)
    add("--api-load", type=absolute, default=SOURCE / "build/bench/api_load", help="the client that sends the reads")
    add("--results", type=absolute, metavar="FILE", help="save the runs as JSON, and keep those that FILE already has")
    add("--plots", type=absolute, default=SOURCE / "build/bench-cluster", help="directory for an SVG file of each run")
    add("-o", "--output", choices=["table", "json"], default="table", help="with json, the tables go to stderr")
    options = parser.parse_args(arguments)
    if "pods" not in options.phases and {"steady", "churn"} & set(options.phases):
        parser.error("--phases: steady and churn need pods")
    if options.services is not None and options.services < 0:
        parser.error("--services must not be negative")
    needed = [options.bin / "coxswain", options.bin / "coxctl"]
    needed += [options.etcd, options.kubernetes / "kube-apiserver"] if "upstream" in options.scenarios else []
    needed += [options.api_load] if "workers" in options.scenarios else []
    require(parser, *needed)
    return options


def planned_runs(options: argparse.Namespace) -> Iterator[tuple[str, str, list[str], list[str]]]:
    """Yields the name of each run, its scenario, its phases after the join, and its members' settings."""
    for scenario in options.scenarios:
        if scenario == "failover":
            yield scenario, scenario, ["pods", "failover"], options.set
        elif scenario == "workers":
            for name, count in (("one worker", 1), ("two workers", 2)):
                yield name, scenario, ["pods", "settle", "reads"], [*options.set, f"api-workers: {count}"]
        else:
            phases = []
            for phase in options.phases:
                if (scenario, phase) != ("upstream", "restart"):
                    phases += ["settle", phase] if phase in ("idle", "steady") else [phase]
            own = [f"api-workers: {MANY_WORKERS}"] if scenario == "threads" else []
            yield scenario, scenario, phases, [] if scenario == "upstream" else [*options.set, *own]


def new_result(name: str, scenario: str, settings: list[str], options: argparse.Namespace) -> Json:
    nodes = options.nodes or NODES[scenario]
    pods = nodes * options.pods_per_node
    services = max(1, pods // 300) if options.services is None else options.services
    sizes = {"nodes": nodes, "pods": pods, "services": services}
    return {"name": name, "scenario": scenario, "settings": settings, **sizes, "phases": [], "samples": []}


def carry_out(result: Json, phases: list[str], options: argparse.Namespace, say: Callable[[str], None]) -> bool:
    """Returns whether all phases finished. After a failure, the logs are kept."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="coxswain-bench-"))
    plane: Coxswain | Upstream
    if result["scenario"] == "upstream":
        plane = Upstream(options.kubernetes, options.etcd, directory)
    else:
        plane = Coxswain(options.bin, directory, 3 if result["scenario"] == "failover" else 1, result["settings"])
    try:
        with contextlib.closing(plane), contextlib.closing(Run(plane, directory, result, options)) as run:
            say(report.header(result))
            for name in ["join", *phases]:
                phase = run.measure(name)
                say(report.row(phase))
                if "failure" in phase:
                    raise Failure(f"the {name} phase did not finish")
                if name == "pods":
                    result["pod_bytes"] = run.workload.pod_sizes()
    except Failure as failure:
        say(f"\n{result['name']} failed: {failure}. Its logs are in {directory}.")
        return False
    shutil.rmtree(directory)
    if sizes := result.get("pod_bytes"):
        say(f"\nPods are {min(sizes):,} to {max(sizes):,} bytes in protobuf, {sum(sizes) // len(sizes):,} on average.")
    return True


def main() -> None:
    options = parse_options(sys.argv[1:])
    # An exception, unlike the default action, stops the clusters.
    signal.signal(signal.SIGTERM, signal.default_int_handler)

    def say(text: str) -> None:
        print(text, file=sys.stderr if options.output == "json" else sys.stdout, flush=True)

    def document() -> str:
        return json.dumps({"runs": runs, "goals": list(report.goals(runs))}, indent=1)

    runs: dict[str, Json] = {}
    if options.results and options.results.exists():
        runs = json.loads(options.results.read_text())["runs"]
    finished = True
    for name, scenario, phases, settings in planned_runs(options):
        runs[name] = new_result(name, scenario, settings, options)
        try:
            finished &= carry_out(runs[name], phases, options, say)
        finally:
            if options.results:
                options.results.write_text(document())
        if len(runs[name]["samples"]) > 1 and shutil.which("gnuplot"):
            options.plots.mkdir(parents=True, exist_ok=True)
            report.plot(runs[name], path := options.plots / f"{name.replace(' ', '-')}.svg")
            say(f"\nPlot: {path}")
        else:
            say("\nNo plot: it needs gnuplot, and a run of two seconds or more.")
    say(report.goals_table(runs))
    if options.output == "json":
        print(document())
    sys.exit(0 if finished else 1)


if __name__ == "__main__":
    main()
