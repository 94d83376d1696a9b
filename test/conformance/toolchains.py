#!/usr/bin/env python3
"""Runs `TOOLCHAIN=conda tools/dev test` on HEAD without root, with the newest version of each package of conda-forge.

    toolchains.py [clang++] [g++]

The clone and its builds stay in .cache/toolchains, so a second run compiles only what has changed. Remove that
directory to get newer packages.
"""

import os
import re
import subprocess
import sys

from harness import SOURCE, equal, main, run

HOME = (SOURCE / ".cache/toolchains").resolve()
CLONE = HOME / "coxswain"
USER = 65534 if os.getuid() == 0 else os.getuid()
# These are no part of the build, or set the oldest glibc. Without its version, the solver prefers an old spdlog.
PINNED = "kubernetes-client", "python", "spdlog", "sysroot_linux-64"
# What tools/dev has set for Debian's toolchain.
OWN_VARIABLES = "CXX", "CCACHE_", "PYTHON", "COXSWAIN_", "XDG_"


def update_clone() -> None:
    CLONE.mkdir(parents=True, exist_ok=True)
    git = "git", "-c", "safe.directory=*", "-C", CLONE
    run(*git, "init", "--quiet")
    run(*git, "fetch", "--quiet", "--depth=1", SOURCE, "HEAD")
    run(*git, "reset", "--quiet", "--hard", "FETCH_HEAD")
    packages = CLONE / "tools/environment.yml"
    text = re.sub(
        r"(?m)^  - (\S+)=.*$", lambda row: row[0] if row[1] in PINNED else f"  - {row[1]}", packages.read_text()
    )
    packages.write_text(text.replace("spdlog=", "spdlog>="))
    run("chown", "-R", USER, HOME, timeout=1800)


def run_tests(compiler: str) -> None:
    update_clone()
    env = {name: value for name, value in os.environ.items() if not name.startswith(OWN_VARIABLES)}
    env |= {"HOME": str(HOME), "TOOLCHAIN": "conda", "CXX": f"ccache {compiler}"}
    env["PATH"] = ":".join(path for path in env["PATH"].split(":") if path != f"{SOURCE}/tools")
    account = {"user": USER, "group": USER, "extra_groups": []} if os.getuid() == 0 else {}
    done = subprocess.run([CLONE / "tools/dev", "test"], env=env, stdout=sys.stderr, check=False, **account)
    for name in "meson", "gxx", "clangxx", "fmt", "libboost-devel", "libprotobuf":
        for record in CLONE.glob(f".cache/conda/conda-meta/{name}-[0-9]*"):
            print("#", record.stem)
    equal(done.returncode, 0)


def newest_clang() -> None:
    run_tests("clang++")


def newest_gcc() -> None:
    run_tests("g++")


SUITES = {"clang++": newest_clang, "g++": newest_gcc}
if unknown := set(sys.argv[1:]) - SUITES.keys():
    sys.exit(f"unknown compiler {unknown.pop()}; expected one of: {' '.join(SUITES)}")
main([SUITES[name] for name in sys.argv[1:] or SUITES])
