#!/usr/bin/env python3
"""Runs short benchmarks on an instrumented build, and writes the profile for profile-guided optimization (PGO).

The compiler optimizes less of the code that these workloads never reach, so each hot path needs one.
"""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

from bench import store

BENCH = pathlib.Path(__file__).resolve().parent


def run_benchmark(command: str, *flags: str) -> None:
    script, *words = command.split()
    subprocess.run([sys.executable, BENCH / script, *words, *flags], check=True)


def run_workloads(build: pathlib.Path, scratch: pathlib.Path) -> None:
    paths = [f"--bin={build}/tools", f"--api-load={build}/bench/api_load", f"--plots={scratch}"]
    run_benchmark("cluster.py --scenarios=small --nodes=500 --pods-per-node=10 --idle=10 --settle=1 --churn=10", *paths)
    run_benchmark("cluster.py --scenarios=workers --nodes=100 --pods-per-node=6 --settle=1 --reads=1", *paths)
    run_benchmark("scheduler.py --schedulers=coxswain --nodes=500 --pods=100")
    run_benchmark("writes.py --requests=200 --rounds=1", f"--build={build}")
    store.COXCTL = str(build / "tools/coxctl")
    store.measure_one(store.Coxswain, ["txns", "gets", "ranges", "watch"], argparse.Namespace(scale=0.1))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="a build directory with -Dpgo=generate")
    parser.add_argument("profile", type=pathlib.Path, help="the file to write")
    options = parser.parse_args()
    build = options.build.resolve()
    with tempfile.TemporaryDirectory(prefix="coxswain-train-") as name:
        scratch = pathlib.Path(name)
        # A process adds its counters to its program's file when it exits, but not when it is killed.
        os.environ.update(LLVM_PROFILE_FILE=f"{scratch}/%m.profraw", COXSWAIN_BUILD=str(build))
        run_workloads(build, scratch)
        counters = list(scratch.glob("*.profraw"))
        if not counters:
            parser.error(f"{build} was not built with -Dpgo=generate")
        partial = options.profile.with_suffix(".partial")
        subprocess.run(["llvm-profdata", "merge", "-o", partial, *counters], check=True)
        partial.rename(options.profile)


if __name__ == "__main__":
    main()
