#!/usr/bin/env python3
"""Builds the libraries as docs/libraries.md says, and runs examples/replicated on them through faults.

    libraries.py [subproject] [g++] [clang++]

`subproject` fetches HEAD by its git URL, and uses this host's g++. The other two install the working tree with the
newest compiler, Meson and libraries of conda-forge. All builds are unoptimized.
"""

import functools
import os
import pathlib
import re
import shutil
import sys

from harness import SOURCE, contains, main, run, scratch
from harness.boards import survive_faults

# Without the bound, the solver prefers an old spdlog that has its own copy of fmt.
NEWEST = """meson ninja pkg-config gxx clangxx fmt spdlog>=1.16 libboost-devel libprotobuf libabseil leveldb libnghttp2
    openssl zlib libxcrypt""".split()
PATIENCE_S = 7200
JOBS = "-j" + os.environ.get("JOBS", "2")
root = pathlib.Path(scratch())
for variable in "CXX", "CXX_LD":  # tools/dev sets them for its own builds
    os.environ.pop(variable, None)


@functools.cache
def newest_tools() -> pathlib.Path:
    tools = root / "conda"
    run(
        "micromamba",
        "create",
        "-qy",
        "-p",
        tools,
        "--override-channels",
        "-c",
        "conda-forge",
        *NEWEST,
        timeout=PATIENCE_S,
    )
    for name in "meson", "gxx", "clangxx", "fmt", "libboost-devel", "libprotobuf":
        print("#", next(tools.glob(f"conda-meta/{name}-[0-9]*")).stem)
    return tools


def subproject() -> None:
    outer = root / "outer"
    (outer / "subprojects").mkdir(parents=True)
    (wrap,) = re.findall(r"^```ini\n(.*?)^```$", (SOURCE / "docs/libraries.md").read_text(), re.S | re.M)
    wrap = wrap.replace("URL of the repository", f"file://{SOURCE}")
    wrap = wrap.replace("a commit", run("git", "-C", SOURCE, "rev-parse", "HEAD").strip())
    (outer / "subprojects/coxswain.wrap").write_text(wrap)
    shutil.copy(SOURCE / "examples/replicated/board.cc", outer)
    (outer / "meson.build").write_text(
        "project('outer', 'cpp', default_options: ['cpp_std=c++20', 'debug=false'])\n"
        "executable('board', 'board.cc', dependencies: dependency('coxswain-kvstore'))\n"
    )
    run("meson", "setup", outer / "build", outer, env={"CXX": "g++"}, timeout=PATIENCE_S)
    run("ninja", JOBS, "-C", outer / "build", timeout=PATIENCE_S)
    survive_faults(outer / "build/board", outer / "data")


def installed_with(compiler: str) -> None:
    tools, work = newest_tools(), root / compiler
    env = {
        "PATH": f"{tools}/bin:{os.environ['PATH']}",
        "CXX": compiler,
        "BOOST_ROOT": str(tools),
        "CPLUS_INCLUDE_PATH": f"{tools}/include",
        "LDFLAGS": f"-L{tools}/lib -Wl,-rpath,{tools}/lib",
        "PKG_CONFIG_LIBDIR": f"{work}/lib/pkgconfig:{tools}/lib/pkgconfig:{tools}/share/pkgconfig",
    }
    options = "-Dprograms=disabled", "-Detcd_api=enabled", "-Doptimization=0", f"--prefix={work}", "--libdir=lib"
    run("meson", "setup", work / "build", SOURCE, *options, env=env, timeout=PATIENCE_S)
    run("ninja", JOBS, "-C", work / "build", "install", env=env, timeout=PATIENCE_S)
    shutil.copytree(SOURCE / "examples/replicated", work / "board")
    contains(run("make", "-C", work / "board", env=env, timeout=PATIENCE_S), compiler)
    survive_faults(work / "board/board", work / "data")


def newest_gcc() -> None:
    installed_with("g++")


def newest_clang() -> None:
    installed_with("clang++")


SUITES = {"subproject": subproject, "g++": newest_gcc, "clang++": newest_clang}
if unknown := set(sys.argv[1:]) - SUITES.keys():
    sys.exit(f"unknown build {unknown.pop()}; expected one of: {' '.join(SUITES)}")
main([SUITES[name] for name in sys.argv[1:] or SUITES])
