#!/usr/bin/env python3
"""Measures the default release build beside upstream, and rewrites the table in README.md and docs/performance.md.

The loads are those of tools/dev bench cluster (small and upstream) and of tools/dev bench store (many-keys).
If a measurement fails, no page is changed.
"""

import argparse
import collections
import os
import pathlib
import re
import signal
import sys
from collections.abc import Iterator

from bench import cluster, store
from bench.cluster_planes import run
from bench.cluster_report import spread
from harness import Failure

# Each page, and how its table's header begins.
PAGES = {
    cluster.SOURCE / "README.md": "[Benchmark](docs/performance.md)",
    cluster.SOURCE / "docs/performance.md": "Benchmark",
}
COLUMNS = "| Coxswain | Upstream | Compared with |"
TABLE = re.compile(rf"^\|.*{re.escape(COLUMNS)}\n(\|.*\n)+", re.M)

# A row's title and peer, whether the figure is upstream's, and the figure.
Figure = tuple[tuple[str, str], bool, float]


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def control_plane_figures(options: argparse.Namespace) -> Iterator[Figure]:
    peer = f"{run(options.kubernetes / 'kube-apiserver', '--version').strip().replace(' v', ' ')}, {store.Etcd.name}"
    for name, scenario, phases, settings in cluster.planned_runs(options):
        result = cluster.new_result(name, scenario, settings, options)
        if not cluster.carry_out(result, phases, options, say):
            raise Failure(f"the {name} scenario did not finish")
        phase = result["phases"][-1]
        if phase["nodes_not_ready"] or phase["pods_evicted"]:
            raise Failure(f"in the {name} scenario, nodes became NotReady or pods were evicted")
        rows = {
            f"Time to start {result['pods']:,} pods on {result['nodes']:,} nodes (s)": phase["seconds"],
            "Control-plane CPU per pod started (ms)": 1000 * phase["cpu_s"] / result["pods"],
            "Peak memory while they start (MB)": phase["peak_mb"],
            "Requests of the nodes that failed meanwhile": phase["errors"],
        }
        for title, figure in rows.items():
            yield (title, peer), scenario == "upstream", figure


def datastore_figures(options: argparse.Namespace) -> Iterator[Figure]:
    title = f"Datastore memory with {options.keys:,} keys (MB)"
    for system in (store.Coxswain, store.Etcd):
        figures = {name: figure for name, figure, _ in store.measure_one(system, ["many-keys"], options)}
        yield (title, store.Etcd.name), system is store.Etcd, figures["resident MB with them, leader"]


def table_after_title(commit: str, runs: int, figures: list[Figure]) -> str:
    rows: dict[tuple[str, str], tuple[list[float], list[float]]] = collections.defaultdict(lambda: ([], []))
    for row, is_upstream, figure in figures:
        rows[row][is_upstream].append(figure)
    statistic = f"median (range) of {runs} runs" if runs > 1 else "one run"
    lines = [f"of {commit} on {len(os.sched_getaffinity(0))} cores, {statistic} {COLUMNS}", "|---|---|---|---|"]
    for (title, peer), (ours, theirs) in rows.items():
        lines.append(f"| {title} | {spread(ours)} | {spread(theirs)} | {peer} |")
    return "\n".join(lines) + "\n"


def around_table(page: pathlib.Path) -> tuple[str, str]:
    text = page.read_text()
    tables = list(TABLE.finditer(text))
    if len(tables) != 1:
        raise Failure(f"{page} must have exactly one table whose header ends with {COLUMNS}")
    return text[: tables[0].start()], text[tables[0].end() :]


def commit_of(programs: pathlib.Path) -> str:
    """The commit that the binary reports, with .dirty if it was built from uncommitted changes."""
    version = run(programs / "coxswain", "--version")
    commit = re.search(r"\.g([0-9a-f]+(\.dirty)?)", version)
    if commit is None:
        raise Failure(f"the binary names no commit ({version.strip()}): build it in a git checkout")
    return commit[1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=cluster.positive, default=3, help="(default: %(default)s)")
    parser.add_argument("--smoke", action="store_true", help="test this command with tiny loads, and change no page")
    options = parser.parse_args()
    # An exception, unlike the default action, stops the clusters.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    planes = cluster.parse_options(["--scenarios=small,upstream", "--phases=pods", *["--nodes=5"] * options.smoke])
    stores = store.parse_options(["--scale=0.02", "--keys=10000"] if options.smoke else [])
    commit = commit_of(planes.bin)
    for page in PAGES:
        around_table(page)  # fails before the measurements
    figures: list[Figure] = []
    for _ in range(options.runs):
        figures += [*control_plane_figures(planes), *datastore_figures(stores)]
    table = table_after_title(commit, options.runs, figures)
    print(f"| Benchmark {table}", end="")
    if not options.smoke:
        for page, title in PAGES.items():
            before, after = around_table(page)
            page.write_text(f"{before}| {title} {table}{after}")


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"headline: {failure}")
