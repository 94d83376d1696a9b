#!/usr/bin/env python3
"""The set-up of tools/dev removes no package, and waits for apt's lock.

The real apt-get runs, in simulation, on a package database and a repository of this test.
"""

import fcntl
import os
import pathlib
import shutil
import subprocess

from harness import SOURCE, contains, equal, main, require, scratch

require("apt-get")
root = pathlib.Path(scratch())


def package(name, extra=""):
    return f"Package: {name}\nArchitecture: all\nVersion: 1\nMaintainer: none\nDescription: none\n{extra}\n"


for directory in "repository", "lists/partial", "cache", "empty", "bin":
    (root / directory).mkdir(parents=True)
available = "containerd", "runc", "containernetworking-plugins", "iptables", "busybox-static"
(root / "repository/Packages").write_text("".join(package(n, f"Filename: {n}.deb\nSize: 1\n") for n in available))
INSTALLED = "Status: install ok installed\n"
(root / "status").write_text(
    package("containerd.io", INSTALLED + "Provides: containerd, runc\nConflicts: containerd, runc\n")
    + package("docker-ce", INSTALLED + "Depends: containerd.io\n")
)
(root / "sources.list").write_text(f"deb [trusted=yes] file:{root}/repository ./\n")
(root / "apt.conf").write_text(f"""
    Dir::State "{root}"; Dir::State::status "{root}/status"; Dir::Cache "{root}/cache";
    Dir::Etc::sourcelist "{root}/sources.list"; Dir::Etc::sourceparts "{root}/empty"; Dir::Etc::parts "{root}/empty";
    APT::Sandbox::User "root";""")
for name, script in {
    "apt-get": f'[ "$1" = update ] || set -- -s "$@"; exec {shutil.which("apt-get")} "$@"',
    # Nothing here needs root, and the host's policy-rc.d stays as it is.
    "unprivileged": 'case $1 in tee) cat ;; chmod | rm) ;; *) exec "$@" ;; esac',
    "containerd": "",
    "runc": "",
}.items():
    (root / "bin" / name).write_text(f"#!/bin/sh\n{script}\n")
    (root / "bin" / name).chmod(0o755)


def start(command):
    script = f"""set -e; say() {{ echo "$*"; }}; fail() {{ echo "$*"; exit 1; }}
        . {SOURCE}/tools/dev.d/install.sh; sudo=unprivileged; {command}"""
    env = {"APT_CONFIG": f"{root}/apt.conf", "DPKG_ADMINDIR": str(root), "PATH": f"{root}/bin:{os.environ['PATH']}"}
    return subprocess.Popen(
        ["bash", "-c", script], env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


def a_conflict_stops_the_installation():
    setup = start("need containerd")
    output = setup.communicate(timeout=60)[0]
    equal((setup.returncode, "Remv " in output), (1, False), output)
    contains(output, "cannot install containerd")
    contains(output, "docker-ce")


def dockers_containerd_is_used():
    setup = start("need @containers")
    output = setup.communicate(timeout=60)[0]
    equal((setup.returncode, "Remv " in output), (0, False), output)
    contains(output, "Inst iptables")


def the_setup_waits_for_the_lock():
    with (root / "lists/lock").open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        setup = start("need iptables")
        equal(any("waiting for another program" in line for line in setup.stdout), True, "it says that it waits")
    contains(setup.stdout.read(), "Inst iptables")
    equal(setup.wait(60), 0)


def another_distribution_is_told_to_use_conda():
    setup = start("LLVM=; need iptables")
    output = setup.communicate(timeout=60)[0]
    equal((setup.returncode, "Inst " in output), (1, False), output)
    contains(output, "TOOLCHAIN=conda tools/dev up")


main(
    [
        another_distribution_is_told_to_use_conda,
        a_conflict_stops_the_installation,
        dockers_containerd_is_used,
        the_setup_waits_for_the_lock,
    ]
)
