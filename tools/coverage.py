#!/usr/bin/env python3
"""Runs tests in a build with -Dcoverage=true, and reports the product's executed lines.

Usage: coverage.py BUILD-DIRECTORY [NAME...], with names as for run_tests.py. LLVM's tools must be in PATH.
"""

import collections
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from tools import run_tests

EVERYTHING = ["suite:unit", "suite:sim", "suite:integration"]
LARGEST = 25


def print_table(title: str, names: list[str], lines: dict[str, int], missed: dict[str, int]) -> None:
    print(f"\n| {title} | Lines | Not executed | Executed |\n|---|---|---|---|")
    for name in names:
        print(f"| {name} | {lines[name]:,} | {missed[name]:,} | {1 - missed[name] / lines[name]:.0%} |")


def report(build: pathlib.Path, programs: list[pathlib.Path], profile: pathlib.Path) -> None:
    inputs = [str(programs[0]), *(f"-object={path}" for path in programs[1:]), f"-instr-profile={profile}"]
    inputs += [f"-compilation-dir={build}", r"-ignore-filename-regex=\.pb\.(h|cc)$"]
    summary = json.loads(subprocess.check_output(["llvm-cov", "export", "-summary-only", *inputs]))
    lines: collections.Counter[str] = collections.Counter()
    missed: collections.Counter[str] = collections.Counter()
    for file in summary["data"][0]["files"]:
        path, counts = pathlib.Path(os.path.relpath(file["filename"], run_tests.ROOT)), file["summary"]["lines"]
        if counts["count"] and path.parts[0] not in ("..", "test", "bench", build.name):
            for name in str(path), f"{path.parent}/", "./":
                lines[name] += counts["count"]
                missed[name] += counts["count"] - counts["covered"]
    print_table("Folder", sorted(name for name in lines if name.endswith("/")), lines, missed)
    print_table("File", [name for name, _ in missed.most_common() if not name.endswith("/")][:LARGEST], lines, missed)
    subprocess.run(["llvm-cov", "show", "-show-instantiations=false", f"-o={build}/report", *inputs], check=True)
    print(f"\nThe count of each line is in {build}/report.")


def main(build: pathlib.Path, names: list[str]) -> int:
    chosen = run_tests.select(run_tests.read_tests(build), set(names))
    profile = build / "tests.profdata"
    with tempfile.TemporaryDirectory() as counters:
        # All processes of a program count in one mapped file.
        os.environ["LLVM_PROFILE_FILE"] = f"{counters}/%m%c.profraw"
        status = subprocess.run([sys.executable, run_tests.__file__, str(build), *names], check=False).returncode
        if not os.listdir(counters):
            sys.exit("tools/dev: no instrumented program ran")
        subprocess.run(["llvm-profdata", "merge", "-sparse", counters, "-o", str(profile)], check=True)
    built = {build / target for test, _ in chosen for target in test.targets}
    report(build, sorted(path for path in built if path.is_file() and os.access(path, os.X_OK)), profile)
    return status


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve(), sys.argv[2:] or EVERYTHING))
