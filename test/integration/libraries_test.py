#!/usr/bin/env python3
"""The replicated store in other programs, which are built outside the checkout from the installed libraries."""

import pathlib
import re
import shutil
import subprocess

from harness import BUILD, SOURCE, contains, equal, eventually, free_port, main, require, run, scratch
from harness.boards import survive_faults

root = pathlib.Path(scratch())
prefix = root / "prefix"
# With these, ccache finds the objects again from another directory.
env = {"CCACHE_BASEDIR": str(root), "CCACHE_NOHASHDIR": "1", "CXX": "ccache g++", "PKG_CONFIG_SYSROOT_DIR": str(prefix)}


def pkg_config_env() -> dict[str, str]:
    return env | {"PKG_CONFIG_PATH": str(next(prefix.rglob("pkgconfig")))}


def three_members_survive_their_leader_and_replace_it() -> None:
    require("ccache", "g++", "make")
    run("meson", "install", "-C", BUILD, "--no-rebuild", "--tags", "devel", "--destdir", prefix, timeout=120)
    shutil.copytree(SOURCE / "examples/replicated", root / "board")
    run("make", "-C", root / "board", env=pkg_config_env(), timeout=300)
    survive_faults(root / "board/board", root / "boards")


def the_program_in_the_manual_runs() -> None:
    (text,) = re.findall(r"^```cpp\n(.*?)^```$", (SOURCE / "docs/libraries.md").read_text(), re.S | re.M)
    for port in "7001", "7002", "7003":
        text = text.replace(f"127.0.0.1:{port}", f"127.0.0.1:{free_port()}")
    (root / "board/board.cc").write_text(text)
    run("make", "-B", "-C", root / "board", env=pkg_config_env(), timeout=300)
    members = [
        subprocess.Popen([root / "board/board", name], cwd=root, stdout=subprocess.PIPE, text=True) for name in "abc"
    ]
    try:
        for member in members:
            equal({member.stdout.readline() for _ in members}, {f"here/{name}\n" for name in "abc"})
    finally:
        for member in members:
            member.kill()


def a_cmake_project_serves_the_etcd_api() -> None:
    require("cmake")
    shutil.copytree(SOURCE / "examples/etcd-server", root / "server")
    (prefix / "usr/include").mkdir(exist_ok=True)  # pkg-config prefixes this one too, and CMake requires that it exists
    package = next(prefix.rglob("CoxswainConfig.cmake")).parent
    run("cmake", "-S", root / "server", "-B", root / "cmake", f"-DCoxswain_DIR={package}", env=env, timeout=120)
    run("cmake", "--build", root / "cmake", env=env, timeout=300)
    peer, client = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    with subprocess.Popen([root / "cmake/server", root / "data", peer, client], stdin=subprocess.PIPE) as server:
        eventually("etcdctl reads it", lambda: "hello" in run("etcdctl", "--endpoints", client, "get", "greeting"))
        eventually("it is listed", lambda: client in run("etcdctl", "--endpoints", client, "member", "list"))
        contains(run("curl", "-s", client + "/health"), "true")
    equal(server.returncode, 0)


main(
    [
        three_members_survive_their_leader_and_replace_it,
        the_program_in_the_manual_runs,
        a_cmake_project_serves_the_etcd_api,
    ]
)
