#!/usr/bin/env python3
"""The Debian package, installed, upgraded and removed on a copy of this machine (its files behind an overlay, its own processes and network, and systemd
where there is one); and the libraries, by pkg-config from an installed prefix and as another project's subproject."""
import dataclasses
import datetime
import os
import pathlib
import re
import runpy
import shlex
import shutil
import subprocess
import sys
import threading

from harness import BUILD, COXCTL, KUBECTL, SOURCE, Missing, Skip, contains, equal, eventually, free_port, main, run
from harness.machine_copy import Machine, root
from harness.readme_blocks import INSTALL

OLD = "0.0.1"


machine = None
packages = {}


def master():
    """Its process, or none."""
    return machine.run("pgrep -f '^/usr/bin/coxswain server'", check=False)[1].split()


def install(version):
    return machine.run(f"dpkg -i /mnt/{packages[version].name}", timeout=120, errors=True)


def the_package_is_made_of_what_is_built():
    global machine
    if "INTERP" in run("readelf", "--segments", COXCTL):
        raise Missing("packages are made of the static programs of tools/dev build")
    share = root / "share"
    fast = {"DPKG_DEB_COMPRESSOR_TYPE": "none"}
    new = pathlib.Path(run(SOURCE / "packaging/make_deb", BUILD, share, env=fast, timeout=300).strip())
    version = run(COXCTL, "--version").split()[1]
    # The same, as it was before.
    run("dpkg-deb", "-R", new, root / "old")
    control = root / "old/DEBIAN/control"
    control.write_text(control.read_text().replace(f"Version: {version}\n", f"Version: {OLD}\n"))
    old = share / new.name.replace(version, OLD)
    run("dpkg-deb", "-b", root / "old", old, env=fast)
    packages.update(old=old, new=new)
    tarball = run(sys.executable, SOURCE / "packaging/make_release.py", "--tarball", new, timeout=240).strip()
    run("tar", "-xf", tarball, "-C", root)
    contains(run(root / "coxswain/coxswain", "--version"), version)
    equal(run("dpkg-deb", "-f", new, "Depends").strip(), "")
    run("dpkg", "--compare-versions", version, "gt", "0.1.0")  # of all earlier releases
    equal((root / "old/DEBIAN/conffiles").exists(), False, "configuration files, which would be the cluster's")
    machine = Machine()
    print(f"# with {'systemd' if machine.systemd else 'no systemd'}")


def it_starts_nothing_by_itself():
    machine.run(f"cd $(mktemp -d) && cp /mnt/{packages['old'].name} . && {INSTALL}", stdin="", timeout=120)
    contains(machine.run("dpkg -s coxswain"), "Status: install ok installed")
    equal(master(), [])
    contains(machine.run("cat /usr/lib/systemd/system/coxswain.service"), "ExecStart=/usr/bin/coxswain server --config /etc/coxswain/config.yaml")
    equal(machine.run("ls /etc/coxswain /var/lib/coxswain", check=False)[0] != 0, True, "directories of a cluster")


def shells_complete_its_commands():
    def bash(*words):
        line = " ".join(shlex.quote(word) for word in words)
        return machine.run(f". /usr/share/bash-completion/completions/{words[0]}; COMP_WORDS=({line}); COMP_CWORD={len(words) - 1}; _{words[0]}; "
                           'echo "${COMPREPLY[@]}"').split()
    equal(bash("coxctl", "ini"), ["init"])
    equal(bash("coxctl", "cluster", "kill"), ["kill-member"])
    equal(bash("coxctl", "get", "--output", ""), ["table", "json", "yaml"])
    equal(bash("coxctl", "get", "-o", "=", "j"), ["json"])
    equal(bash("coxctl", "snapshot", "status", ""), [], "a file's name")
    equal(bash("coxswain", "server", "--listen-a"), ["--listen-api"])
    equal(bash("coxswain", "server", "--read-mode=l"), ["--read-mode=lease"])


def each_command_has_a_manual_page():
    for program, section in (("coxctl", 1), ("coxswain", 8)):
        told = set(re.findall(r"^  ([a-z][a-z-]*)  ", machine.run(f"{program} --help"), re.M))
        pages = set(machine.run(f"cd /usr/share/man/man{section} && ls {program}-*").replace(f"{program}-", "").replace(f".{section}.gz", "").split())
        equal(pages, told, program)
    page = machine.run("zcat /usr/share/man/man1/coxctl-join.1.gz")
    contains(page, "Hash of the cluster CA")
    if machine.run("command -v man", check=False)[0] == 0:
        text = machine.run("MANWIDTH=200 man --warnings -l /usr/share/man/man8/coxswain-server.8.gz 2>&1")
        contains(text, "--listen-api ADDRESS")
        equal("warning" in text, False, text[:300])


def init_makes_a_master_of_what_is_installed():
    contains(machine.run("coxctl init --control-plane-nodes 1", errors=True), "export KUBECONFIG=/etc/coxswain/admin.kubeconfig")
    equal(len(master()), 1)
    equal(machine.run("ls /etc/systemd/system/coxswain.service", check=False)[0] != 0, True, "a unit beside the package's")
    machine.run("coxctl put greeting hello")
    if os.path.exists(KUBECTL):
        contains(machine.run("KUBECONFIG=/etc/coxswain/admin.kubeconfig /mnt/kubectl create configmap kept --from-literal=a=b"), "created")


def the_sandboxed_service_reports_readiness_and_writes_where_it_is_told():
    if not machine.systemd:
        raise Skip("no systemd")
    machine.run("echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}' >/etc/coxswain/audit.yaml; cat >>/etc/coxswain/config.yaml",
                stdin="audit-policy-file: /etc/coxswain/audit.yaml\naudit-log-path: /srv/my audit/log\n")
    machine.run("coxctl restart")
    eventually("it is active", lambda: machine.run("systemctl is-active coxswain"))
    eventually("its controllers work", lambda: "service-account-controller" in machine.run("/mnt/kubectl --kubeconfig /etc/coxswain/admin.kubeconfig get sa -A"))
    machine.run("test -s '/srv/my audit/log'")
    contains(machine.run(f"nsenter -t {master()[0]} -m -r touch /etc/passwd", check=False)[1], "Read-only file system")
    before = master()
    machine.run("systemctl kill --kill-whom=main -s KILL coxswain")
    eventually("it is restarted", lambda: master() not in ([], before) and machine.run("systemctl is-active coxswain"))


def an_upgrade_restarts_the_master_and_waits_for_it():
    before = master()
    install("new")
    contains(machine.run("coxctl get greeting"), "hello")
    now = master()
    equal((len(now), now != before), (1, True), "another process")


def an_own_unit_of_other_programs_gives_way():
    """Such as coxctl wrote it before there was a package."""
    if not machine.systemd:
        raise Skip("no systemd")
    unit = "/etc/systemd/system/coxswain.service"
    machine.run("coxctl stop; mkdir -p /opt/old; cp /usr/bin/cox* /opt/old; /opt/old/coxctl start")
    contains(machine.run(f"cat {unit}"), "ExecStart=/opt/old/coxswain")
    machine.run("coxctl restart")
    equal(machine.run(f"test -e {unit}", check=False)[0], 1)
    equal(machine.run("systemctl is-enabled coxswain").strip(), "enabled")
    equal(len(master()), 1)


def removal_leaves_the_data_and_says_where():
    machine.run("dpkg -L coxswain >/tmp/files")
    said = machine.run("dpkg --purge coxswain", errors=True)
    contains(said, "keys: /etc/coxswain")
    contains(said, "data: /var/lib/coxswain/data")
    equal(master(), [])
    equal(machine.run('while read -r file; do [ ! -f "$file" ] || echo "$file"; done </tmp/files'), "", "what is left")
    install("new")
    equal(master(), [])
    machine.run("coxctl start")
    contains(machine.run("coxctl get greeting"), "hello")


# --- the libraries

prefix = root / "prefix"
making = {}


def make_examples():
    """Outside of the checkout, by pkg-config alone."""
    try:
        run("meson", "install", "-C", BUILD, "--no-rebuild", "--tags", "devel", "--destdir", prefix, timeout=120)
        (where,) = prefix.rglob("pkgconfig")
        # ccache finds them again from another directory.
        env = {"PKG_CONFIG_SYSROOT_DIR": str(prefix), "PKG_CONFIG_PATH": str(where), "CCACHE_BASEDIR": str(root), "CCACHE_NOHASHDIR": "1",
               "CXX": "ccache g++" if shutil.which("ccache") else "g++"}
        for name in ("raft", "kvstore"):
            shutil.copytree(SOURCE / "examples" / name, root / name)
            run("make", "-C", root / name, env=env, timeout=300)
    except Exception as e:  # noqa: BLE001: told by who waits for it
        making["error"] = e


maker = threading.Thread(target=make_examples)


def installed_headers_are_whole():
    maker.join()
    if "error" in making:
        raise making["error"]
    (top,) = prefix.rglob("include/coxswain")
    missing = {include for header in top.rglob("*.h") for include in re.findall(r'^#include "([^"]+)"', header.read_text(), re.M) if not (top / include).exists()}
    equal(missing, set())


def a_counter_is_replicated():
    equal(run(root / "raft/counter", root / "alone", 1, free_port(), stdin="5\n7\n"), "5\n12\n")
    ports = [str(free_port()) for _ in range(3)]

    def start(number):
        return subprocess.Popen([root / "raft/counter", root / "counters", str(number), *ports], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def add(member, number):
        member.stdin.write(f"{number}\n")
        member.stdin.flush()
        return int(member.stdout.readline())
    members = [start(i) for i in (1, 2, 3)]
    try:
        equal([add(members[0], 5), add(members[1], 7), add(members[2], 1)], [5, 12, 13])
        members[0].kill(), members[0].wait()
        equal(add(members[1], 100), 113)
        members[0] = start(1)
        equal(add(members[0], 1), 114, "one that comes back knows what it missed")
    finally:
        for member in members:
            member.kill(), member.wait()


def a_store_is_embedded():
    def settings(*words):
        return run(root / "kvstore/settings", root / "settings", *words)
    contains(settings("colour=red", "size=3"), "size is 3 since revision 3")
    contains(settings("colour=blue"), "colour is blue since revision 4, was red")


def another_project_builds_what_it_asks_for():
    """The libraries alone: no tests, no programs, and none of what only these need."""
    outer = root / "outer"
    (outer / "subprojects").mkdir(parents=True)
    (outer / "subprojects/coxswain.wrap").write_text(f"[wrap-git]\nurl = file://{SOURCE}\nrevision = HEAD\ndepth = 1\n[provide]\ndependency_names = coxswain-raft, coxswain-kvstore\n")
    shutil.copy(SOURCE / "examples/raft/counter.cc", outer)
    (outer / "meson.build").write_text("project('outer', 'cpp', default_options: ['cpp_std=c++20'])\nexecutable('counter', 'counter.cc', dependencies: dependency('coxswain-raft'))\n")
    run("meson", "setup", outer / "build", outer, timeout=120)
    targets = run("ninja", "-C", outer / "build", "-t", "targets", "all")
    contains(targets, "libraft_core.a")
    for unwanted in ("coxctl", "raft_test", "libapi", "libcoxswain-raft.a"):
        equal(unwanted in targets, False, unwanted)


def a_release_rejects_unpinned_and_unsupported_libraries():
    module = runpy.run_path(str(SOURCE / "packaging/third_party.py"))
    linked = module["libraries"](BUILD, module["host_architecture"]())

    def error(libraries, year):
        try:
            return module["require_pinned"](libraries, datetime.date(year, 1, 1))
        except SystemExit as stop:
            return str(stop)

    equal(error(linked, 2027), None)
    contains(error(linked, 2031), "no security updates")
    contains(error([dataclasses.replace(linked[0], version="1:9.9-1~bpo12")], 2027), f"pins {linked[0].package} to")


if __name__ == "__main__":
    maker.start()
    main([the_package_is_made_of_what_is_built, it_starts_nothing_by_itself, shells_complete_its_commands, each_command_has_a_manual_page,
          init_makes_a_master_of_what_is_installed, the_sandboxed_service_reports_readiness_and_writes_where_it_is_told,
      an_upgrade_restarts_the_master_and_waits_for_it, an_own_unit_of_other_programs_gives_way,
          removal_leaves_the_data_and_says_where, installed_headers_are_whole, a_counter_is_replicated, a_store_is_embedded,
          another_project_builds_what_it_asks_for, a_release_rejects_unpinned_and_unsupported_libraries])
