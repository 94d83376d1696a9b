#!/usr/bin/env python3
"""The installed HAProxy and keepalived check each generated file before anything changes."""

import contextlib
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator

from harness import COXCTL, COXSWAIN, contains, equal, eventually, kubectl, main, namespaces, run
from harness.ha_cluster import PROGRAMS, Master
from harness.https_server import Json, serve
from harness.namespaces import DISKS, FLOATING

namespaces.isolate()
PROGRAMS.mkdir()
for program in COXCTL, COXSWAIN:
    shutil.copy(program, PROGRAMS)
# coxctl looks here first. The hosts inherit the mount.
LOCAL = pathlib.Path("/usr/local/sbin")
INSTALLED = {name: shutil.which(name, path="/usr/sbin:/usr/bin") for name in ("haproxy", "keepalived")}
run("mount", "-t", "tmpfs", "-o", "mode=755", "programs", LOCAL)
a, b = Master("m1", 11), Master("m2", 12)
REJECTS = "rejects the new configuration"


@contextlib.contextmanager
def lacking(name: str, keyword: str) -> Iterator[None]:
    """Installs a release that does not know `keyword`. Its check sees a misspelled copy of the file."""
    (DISKS / "wrapper").write_text(f"""#!/bin/bash
case $1 in -c | -t) sed -i 's/{keyword}/not_{keyword}/' "${{@: -1}}" ;; esac
exec {INSTALLED[name]} "$@"
""")
    (DISKS / "wrapper").chmod(0o755)
    shutil.copy(DISKS / "wrapper", LOCAL / "new")
    (LOCAL / "new").rename(LOCAL / name)
    try:
        yield
    finally:
        (LOCAL / name).unlink()


def serves() -> None:
    ready = ("get", "--raw=/readyz", "--request-timeout=5s", f"--server=https://{FLOATING}:6443")
    eventually("the VIP serves", lambda: kubectl(*ready, config=str(a.kubeconfig)), 60)


def init_changes_nothing() -> None:
    for name, keyword in ("haproxy", "hard-stop-after"), ("keepalived", "garp_master_refresh"):
        with lacking(name, keyword):
            for flags in [], ["--dry-run"]:
                contains(a.fails("init", "--vip", FLOATING, *flags, reason=REJECTS), f"not_{keyword}")
                equal(a.dir.exists(), False)


def join_and_config_apply_change_nothing() -> None:
    a.create("init", "--vip", FLOATING, "--set=shutdown-delay-duration: 0s")
    before = a.read("config.yaml")
    (DISKS / "spec.yaml").write_text(a.coxctl("config", "get").replace(FLOATING, FLOATING + "9"))
    with lacking("haproxy", "hard-stop-after"):
        b.fails(*a.coxctl("token", "create").split()[1:], reason=REJECTS)
        a.fails("config", "apply", "--force", DISKS / "spec.yaml", reason=REJECTS)
    equal((a.read("config.yaml"), "m2" in a.coxctl("member", "list")), (before, False))


def the_service_and_haproxy_sync_keep_a_working_file() -> None:
    own, separate, kubeconfig = a.dir / "state/vip/haproxy/config", DISKS / "haproxy.cfg", DISKS / "lb.kubeconfig"
    separate.write_text(a.coxctl("haproxy-config"))
    kubeconfig.write_text(a.coxctl("kubeconfig", "create", "--user=lb", "--group=coxswain:load-balancers"))
    sync = ("haproxy-sync", separate, "--kubeconfig", kubeconfig, "--reload=echo reloaded")
    before = separate.read_text()
    with lacking("haproxy", "server m2"):
        b.join(a)
        eventually("doctor names it", lambda: contains(a.coxctl("doctor", check=False)[1], REJECTS) is None, 60, 0.5)
        for flags in [], ["--dry-run"]:
            equal("reloaded" in a.fails(*sync, *flags, reason=REJECTS), False)
        # The service may have seen m2 under its ID, before it had published its name.
        equal(("server m2" in own.read_text(), separate.read_text()), (False, before))
        contains(a.coxctl(*sync, "--force"), "reloaded")
        # Only m1 has a file, so its HAProxy must restart with the old one.
        pid = (own.parent / "pid").read_text()
        a.run("kill", "-KILL", "--", f"-{int(pid)}")
        eventually("HAProxy restarts", lambda: (own.parent / "pid").read_text() != pid, 60)
        serves()
    eventually("the file follows once HAProxy accepts it", lambda: "server m2" in own.read_text(), 60)


def the_client_table_has_both_ends_of_a_connection() -> None:
    """coxctl wake-clients parses these keys."""
    show = "import socket as s; c = s.socket(s.AF_UNIX); c.connect('/run/coxswain-haproxy.sock')"
    show += r"; c.send(b'show table balancers/clients\n'); print(c.makefile().read())"

    def has_key() -> bool:
        serves()
        table = "".join(host.run("python3", "-c", show) for host in (a, b))
        return re.search(rf"key={FLOATING}-6443-{namespaces.OWN}-\d+ ", table) is not None

    eventually("the key", has_key, 60)


def a_degraded_server_gets_connections_only_if_all_are_degraded() -> None:
    """The generated file, in front of two servers that send only the API server's header."""
    degraded: set[int] = set()

    class Server(Json):
        def do_GET(self) -> None:
            self.say(self.connection.getsockname()[1])

        def end_headers(self) -> None:
            if self.connection.getsockname()[1] in degraded:
                self.send_header("coxswain-degraded", "decryption")
            super().end_headers()

    first, second = ports = [serve(Server, "api")[0] for _ in range(2)]
    text = a.coxctl("haproxy-config", "--user=", "--bind=127.0.0.1:7443")
    text = re.sub(r"(    server m\d .*\n)+", "".join(f"    server s{p} 127.0.0.1:{p}\n" for p in ports), text)
    (DISKS / "mock.cfg").write_text(text.replace("dst_port 6443", f"dst_port {first} {second}"))

    def reached() -> set[int]:
        return {int(run("curl", "-sSk", "https://127.0.0.1:7443")) for _ in range(8)}

    with subprocess.Popen(["haproxy", "-db", "-f", DISKS / "mock.cfg"], stderr=subprocess.DEVNULL) as haproxy:
        try:
            for state, wanted in ({first}, {second}), ({first, second}, {first, second}), ({second}, {first}):
                degraded.clear()
                degraded.update(state)
                eventually(f"only {wanted} are reached", lambda wanted=wanted: reached() == wanted)
        finally:
            haproxy.kill()


main(
    [
        init_changes_nothing,
        join_and_config_apply_change_nothing,
        the_service_and_haproxy_sync_keep_a_working_file,
        the_client_table_has_both_ends_of_a_connection,
        a_degraded_server_gets_connections_only_if_all_are_degraded,
    ]
)
