#!/usr/bin/env python3
"""Executes README's two commands that build the packages. Each must write the file that its comment names."""

import pathlib
import time

from harness import SOURCE, contains, equal, main, run
from harness.readme_blocks import NODE_PACKAGE, PACKAGE

BUILD_SECONDS = 2 * 3600


def build(line: str, name: str, *programs: str) -> None:
    """Runs the line, and checks that it has written the package `name`, with these files."""
    pattern = line.split("#")[1].split(",")[0].strip()
    began = time.time()
    package = pathlib.Path(run("sh", "-ec", line, cwd=SOURCE, timeout=BUILD_SECONDS).splitlines()[-1])
    equal(package in SOURCE.resolve().glob(pattern), True, f"{package} matches {pattern}")
    equal(package.stat().st_mtime >= int(began), True, f"{package} is new")
    equal(run("dpkg-deb", "--field", package, "Package").strip(), name)
    contents = run("dpkg-deb", "--contents", package, timeout=600)
    for program in programs:
        contains(contents, f" .{program}\n")


def package_builds_the_control_plane() -> None:
    build(PACKAGE, "coxswain", "/usr/bin/coxswain", "/usr/bin/coxctl")


def node_builds_the_programs_of_a_worker() -> None:
    build(NODE_PACKAGE, "coxswain-node", *(f"/usr/lib/coxswain-node/bin/{name}" for name in ("kubelet", "containerd")))


main([package_builds_the_control_plane, node_builds_the_programs_of_a_worker])
