#!/usr/bin/env python3
"""Runs the integration tests of Kubernetes against Coxswain, and compares the results with expected.txt."""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time

from conformance.integration import suite
from conformance.integration.expectations import Expectations
from harness import upstream

BUILD = pathlib.Path(os.environ.get("COXSWAIN_BUILD", suite.SOURCE / "build")).resolve()
GATES = (suite.SOURCE / "hosts/upstream_flags/feature_gates.tsv").read_text().splitlines()
# Ending the PID namespace ends all that a test has started, and the mount namespace takes its files along.
ISOLATED = [
    *"unshare --net --pid --kill-child --mount-proc".split(),
    *(["--map-root-user"] if os.geteuid() else []),
    suite.SOURCE / "test/integration/in_own_network",
    *("sh", "-ec", 'mount -t tmpfs tmpfs /dev/shm; "$@"; true', "sh"),
]


def run(name, options, programs, ignores_gates):
    """Runs one test function, and returns the path of its log."""
    package, function = name.split(":")
    log = (
        BUILD
        / ("integration-control" if options.upstream else "integration")
        / upstream.MINOR
        / package
        / f"{function}.log"
    )
    log.parent.mkdir(parents=True, exist_ok=True)
    env = os.environ | {
        "PATH": f"{programs}:{os.environ['PATH']}",
        "TMPDIR": "/dev/shm",
        "GOGC": "400",
        "SHIM_TEST": name,
        "SHIM_GATES": " ".join(row.split("\t")[1] for row in GATES if row.startswith("both\t")),
        "SHIM_KEYS": str(suite.KEYS),
        "SHIM_CONTROL": "1" if options.upstream else "",
        "SHIM_IGNORE_GATES": "1" if ignores_gates else "",
    }
    flags = ["-test.v", "-test.parallel=1", f"-test.timeout={options.timeout}", f"-test.run=/{options.subtest}"]
    with log.open("w") as out:
        command = [*ISOLATED, program_name(name), *flags]
        subprocess.run(command, cwd=suite.DIRECTORY / suite.TESTS / package, env=env, stdout=out, stderr=out)
    return log


def program_name(name):
    """The name that `go test` would give the program. Tests expect it as their field manager."""
    return os.path.basename(name.split(":")[0]).replace("apiextensions", "integration") + ".test"


def link_programs(directory, names):
    # A copy, so that a rebuild does not change a run.
    shutil.copy(BUILD / "tools/coxswain", directory)
    for name in "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler":
        os.symlink("coxswain", f"{directory}/{name}")
    for name in set(map(program_name, names)):
        os.symlink(suite.PROGRAM, f"{directory}/{name}")


def select(names, wanted):
    def matching(one):
        found = [name for name in names if name == one or name.startswith((one + ":", one + "/"))]
        return found or sys.exit(f"no package or function is named {one}")

    return list(dict.fromkeys(name for one in wanted for name in matching(one))) or names


def main():
    parser = argparse.ArgumentParser(description=__doc__, prog="tools/dev conformance integration")
    parser.add_argument("tests", nargs="*", metavar="PACKAGE[:FUNCTION]", help="default: all")
    parser.add_argument("--subtest", default="", metavar="REGEXP", help="run only these subtests")
    parser.add_argument("--upstream", action="store_true", help="a control: use upstream's components, except etcd")
    parser.add_argument("--jobs", type=int, default=4 * os.cpu_count(), help="concurrent tests; most of them wait")
    parser.add_argument("--timeout", default="10m", help="for each function")
    options = parser.parse_args()
    releases = [minor for minor in reversed(upstream.RELEASES) if upstream.MINOR <= minor < upstream.NEWEST]
    lists = [suite.HERE / name for name in ("expected.txt", *(f"expected-{minor}.txt" for minor in releases))]
    if not lists[-1].exists():
        sys.exit(f"the tests of {upstream.MINOR} have no list of expected results: {lists[-1]}")
    expected = Expectations(*(file.read_text() for file in lists))
    every = suite.build(expected.excludes)
    if stale := expected.unknown(every):
        sys.exit(f"expected.txt lists tests that do not exist: {' '.join(stale)}")
    names = select(every, options.tests)

    def judge(name):
        if verdict := expected.excludes(name):
            return verdict
        if inherited := expected.inherited_verdict(name):
            return inherited + " in a later release"
        began = time.monotonic()
        log = run(name, options, programs, expected.ignores_gates(name))
        verdict, details = expected.judge(name, log.read_text(errors="replace"), is_control=options.upstream)
        lines = [f"{verdict}: {name} ({time.monotonic() - began:.0f} s)", *details[:5], *([str(log)] * bool(details))]
        print("\n    ".join(lines) + "\n", end="", flush=True)
        return verdict

    with tempfile.TemporaryDirectory() as programs, concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        link_programs(programs, names)
        counts = collections.Counter(pool.map(judge, names))
    print(", ".join(f"{count} {verdict}" for verdict, count in counts.most_common()))
    return "UNEXPECTED" in counts


if __name__ == "__main__":
    sys.exit(main())
