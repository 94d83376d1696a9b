#!/usr/bin/env python3
"""Runs short workloads on an instrumented build, and writes the profile for profile-guided optimization (PGO).

Code that these workloads never reach is compiled without a profile, so each hot path needs one. A benchmark is
flattered by a profile of its own load. So the datastore's loads have their own sizes and mixes. The control plane's are
the benchmarks', at other sizes.
"""

import argparse
import lzma
import os
import pathlib
import subprocess
import sys
import tempfile

from harness import run

BENCH = pathlib.Path(__file__).resolve().parent
MAX_PROFILE_BYTES = 2_000_000
# Arguments of coxctl bench. Together, they write enough for LevelDB to compact.
STORE_LOADS = (
    "--mix=get=35,put=25,insert=25,cas=8,range=2,delete=3,lease=2 --keys=150000 --value-bytes=700 --clients=2,160",
    "--mix=insert=70,get=30 --value-bytes=90 --clients=300 --duration=10s",
    "--mix=put=80,get=20 --keys=3000 --value-bytes=6000 --clients=24",
    "--mix=range=60,get=35,put=5 --keys=40000 --zipf --value-bytes=400 --clients=20",
    "--mix=put=60,cas=30,delete=10 --keys=5000 --watchers=9 --value-bytes=1500 --clients=30",
    "--mix=queue=50,lock=50 --keys=10 --clients=12 --duration=1s",
)


def run_benchmark(command: str, *flags: str) -> None:
    script, *words = command.split()
    subprocess.run([sys.executable, BENCH / script, *words, *flags], check=True)


def train_datastore(coxctl: pathlib.Path, scratch: pathlib.Path) -> None:
    cluster = f"--cluster={scratch}/cluster"
    run(coxctl, "cluster", "up", cluster)
    try:
        for load in STORE_LOADS:
            subprocess.run([coxctl, "bench", cluster, "--keep", *load.split()], check=True)
        for limit in range(50, 3000, 20):
            run(coxctl, "get", cluster, "--prefix", "coxctl-bench/", f"--limit={limit}", "--output=json")
        run(coxctl, "hash", cluster)
        run(coxctl, "snapshot", "save", scratch / "snapshot", cluster)
        run(coxctl, "del", cluster, "--prefix", "coxctl-bench/")
    finally:
        run(coxctl, "cluster", "down", cluster, "--remove")


def train_control_plane(build: pathlib.Path, scratch: pathlib.Path) -> None:
    programs = f"--bin={build}/tools"
    paths = [programs, f"--api-load={build}/bench/api_load", f"--plots={scratch}"]
    run_benchmark("cluster.py --scenarios=small --nodes=350 --pods-per-node=12 --idle=5 --settle=1 --churn=8", *paths)
    run_benchmark("cluster.py --scenarios=workers --nodes=80 --pods-per-node=7 --settle=1 --reads=1", *paths)
    run_benchmark("operations.py --setup=production --scale=0.15 --without-upstream", programs)
    run_benchmark("scheduler.py --schedulers=coxswain --nodes=400 --pods=100")
    run_benchmark("writes.py --requests=200 --rounds=1", f"--build={build}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="a build directory with -Dpgo=generate")
    parser.add_argument("profile", type=pathlib.Path, help="the file to write, compressed with xz")
    options = parser.parse_args()
    build = options.build.resolve()
    with tempfile.TemporaryDirectory(prefix="coxswain-train-") as name:
        scratch = pathlib.Path(name)
        # A process adds its counters to its program's file when it exits, but not when it is killed.
        os.environ.update(LLVM_PROFILE_FILE=f"{scratch}/%m.profraw", COXSWAIN_BUILD=str(build))
        train_datastore(build / "tools/coxctl", scratch)
        counters = list(scratch.glob("*.profraw"))
        if not counters:
            parser.error(f"{build} was not built with -Dpgo=generate")
        train_control_plane(build, scratch)
        # A sparse profile omits what never ran, which the compiler would otherwise take for cold.
        run("llvm-profdata", "merge", "--sparse", "-o", scratch / "merged", *scratch.glob("*.profraw"))
        packed = lzma.compress((scratch / "merged").read_bytes(), preset=9 | lzma.PRESET_EXTREME)
    if len(packed) > MAX_PROFILE_BYTES:
        sys.exit(f"train: the profile has {len(packed):,} bytes, but the limit is {MAX_PROFILE_BYTES:,}")
    options.profile.write_bytes(packed)


if __name__ == "__main__":
    main()
