#!/usr/bin/env python3
"""Compares coxswain simulate with live clusters. Exits with 1 if a required comparison fails."""

import argparse
import collections
import concurrent.futures
import fnmatch
import json
import pathlib
import sys

from conformance.simulation import autoscaler, clients, examples, failures
from conformance.simulation.live import print_row
from harness import COXSWAIN, SOURCE

# For each of its CASES, a suite's record() returns the observations of a live run. Its compare() prints rows of
# COLUMNS, and yields (what was compared, whether it agrees, whether it must).
SUITES = {"examples": examples, "failures": failures, "clients": clients, "autoscaler": autoscaler}


def run_suite(name, cases, options):
    """Returns whether the suite passed."""
    suite, root = SUITES[name], options.records.resolve() / name

    def observations(case):
        path = root / case / "live.json"
        if not options.replay:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.unlink(missing_ok=True)
            path.write_text(json.dumps(suite.record(case, path.parent, options)))
        return json.loads(path.read_text())

    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        runs = {case: pool.submit(observations, case) for case in cases}
    passed, totals = True, collections.defaultdict(list)
    print_row(name.title(), *suite.COLUMNS)
    for case, run in runs.items():
        try:
            for what, agrees, required in suite.compare(case, root / case, run.result(), options):
                totals[what].append(agrees)
                passed &= agrees or not required
        except Exception as error:
            passed = False
            print(f"{name}/{case} was not compared: {error!r}")
    for what, results in totals.items():
        print(f"{what}: {sum(results)} of {len(results)}")
    return passed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("only", nargs="*", default=SUITES, help=f"{', '.join(SUITES)}, or a pattern for SUITE/CASE.")
    parser.add_argument("--replay", action="store_true", help="Compare with the recorded live runs.")
    parser.add_argument("--jobs", type=int, default=5, help="Number of concurrent live clusters.")
    parser.add_argument("--seeds", type=int, help="Number of seeds to simulate. Default: 20 for examples, otherwise 3.")
    parser.add_argument("--simulator", default=COXSWAIN, help="The coxswain binary that simulates.")
    parser.add_argument("--records", type=pathlib.Path, default=SOURCE / ".cache/simulation")
    parser.add_argument("--kubernetes", type=pathlib.Path, default=SOURCE / ".cache/kubernetes/bin")
    parser.add_argument("--etcd", type=pathlib.Path, default=SOURCE / ".cache/etcd/etcd")
    options = parser.parse_args()
    results = []
    for name, suite in SUITES.items():
        patterns = ["*" if pattern == name else pattern for pattern in options.only]
        if cases := [case for case in suite.CASES if any(fnmatch.fnmatch(f"{name}/{case}", p) for p in patterns)]:
            results.append(run_suite(name, cases, options))
    if not results:
        parser.error("no case matches")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
