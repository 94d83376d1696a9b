#!/usr/bin/env python3
"""coxctl init --vip on hosts made of namespaces: the backends follow every change of the membership."""

import json
import pathlib
import re
import shutil
import sys
import time

from harness import COXCTL, COXSWAIN, contains, equal, eventually, kubectl, main, namespaces, run
from harness.ha_cluster import PROGRAMS, Master
from harness.namespaces import FLOATING

namespaces.isolate()
PROGRAMS.mkdir()
for program in COXCTL, COXSWAIN:
    shutil.copy(program, PROGRAMS)
a, b, c = nodes = [Master(f"m{i}", 10 + i) for i in (1, 2, 3)]
KUBECONFIG, BACKUP = namespaces.DISKS / "admin.kubeconfig", namespaces.DISKS / "backup.db"


def read_through_vip() -> str:
    return kubectl("get", "--raw=/api/v1/namespaces/kept", "--request-timeout=1s", config=str(KUBECONFIG))


def is_healthy(node: Master, voters: int) -> None:
    def check() -> bool:
        findings = json.loads(node.coxctl("doctor", "-o", "json", check=False)[1])["findings"]
        equal([f["check"] for f in findings], ["redundancy"] * (voters == 2), findings)
        return True

    eventually("doctor finds no fault", check, pause=0.5)


def served_by(*members: Master) -> None:
    def backends(node: Master) -> set[str]:
        return set(re.findall(r"^ +server (\w+) \S+:", (node.dir / "state/vip/haproxy/config").read_text(), re.M))

    eventually("all have the backends", lambda: all(backends(m) == {n.name for n in members} for m in members))
    eventually("one node has the VIP", lambda: sum(node.has_address() for node in nodes) == 1)
    is_healthy(members[0], len(members))
    eventually("the first kubeconfig works", read_through_vip, 10)


def bad_addresses_change_nothing() -> None:
    for vip, reason in (
        ("10.77.0.9/24", "prefix length"),
        ("192.0.2.1", "subnets"),
        ("10.77.0.255", "subnets"),
        (a.address, "one other IP"),
        (b.address, "already uses it"),
    ):
        code, output = a.coxctl("init", "--vip", vip, check=False)
        equal((code, reason in output, a.dir.exists()), (1, True, False), output)


def init_and_join() -> None:
    a.create("init", "--vip", FLOATING)
    shutil.copy(a.dir / "admin.kubeconfig", KUBECONFIG)
    contains(KUBECONFIG.read_text(), FLOATING)
    kubectl("create", "namespace", "kept", config=str(KUBECONFIG))
    contains(b.coxctl("init", "--vip", FLOATING, check=False)[1], "already uses it")
    b.join(a)
    c.join(a)
    served_by(a, b, c)
    equal("haproxy-config" in a.coxctl("runbook"), False)


def the_holder_loses_power() -> None:
    holder = next(node for node in nodes if node.has_address())
    holder.power_off()
    began = time.monotonic()
    eventually("another node serves the VIP", read_through_vip, 10)
    print(f"# {time.monotonic() - began:.1f} s")
    holder.power_on()
    holder.start_again()
    served_by(a, b, c)


def a_node_without_its_peers_gives_the_vip_up() -> None:
    holder = next(node for node in nodes if node.has_address())
    namespaces.cut([holder], nodes)
    namespaces.cut(nodes, [holder])
    eventually("it has given it up", lambda: not holder.has_address())
    eventually("another node serves the VIP", read_through_vip, 10)
    namespaces.mend()
    served_by(a, b, c)


def killed_processes_return_or_are_named() -> None:
    for name in "haproxy", "keepalived":
        holder = next(node for node in nodes if node.has_address())
        holder.run("sh", "-c", f"kill -KILL $(cat {holder.dir}/state/vip/{name}/pid)")
        time.sleep(3)
        served_by(a, b, c)
    b.run("sh", "-c", f"kill $(cat {b.dir}/state/vip/pid)")
    eventually("doctor names it", lambda: "m2 cannot serve the VIP" in a.coxctl("doctor", check=False)[1])
    eventually("it has ended", lambda: not re.search("haproxy|coxctl", b.run("ps", "-e")))
    b.start_again()
    served_by(a, b, c)


def hung_processes_are_named_and_replaced() -> None:
    holder, other, here = sorted(nodes, key=lambda node: not node.has_address())
    holder.pkill("STOP", "keepalived")
    other.pkill("STOP", "haproxy")
    for node, name in (holder, "keepalived"), (other, "haproxy"):
        text = f"{node.name} cannot serve the VIP: {name} does not respond"
        eventually(text, lambda text=text: text in here.coxctl("doctor", check=False)[1])
    eventually("both have ended", lambda: all("T" not in node.run("ps", "-eo", "state=") for node in nodes), 60, 1)
    served_by(a, b, c)


def the_service_follows_an_upgrade() -> None:
    holder = next(node for node in nodes if node.has_address())
    pathlib.Path(shutil.copy(COXCTL, PROGRAMS / "new")).rename(PROGRAMS / "coxctl")
    program = f"readlink /proc/$(cat {holder.dir}/state/vip/pid)/exe"
    eventually("it runs the new program", lambda: holder.run("sh", "-c", program).endswith("coxctl\n"))
    served_by(a, b, c)
    equal(holder.has_address(), True)


def a_lost_reload_is_repeated() -> None:
    # On all nodes, because a reload on busy cores can move the VIP.
    configs = {}
    for node in nodes:
        node.run("sh", "-c", f"kill -KILL $(cat {node.dir}/state/vip/pid)")
        file = node.dir / "state/vip/haproxy/config"
        configs[file] = file.read_text()
        file.write_text(re.sub(".*(server m3|/digest).*\n", "", configs[file]))

    def reload() -> bool:
        for holder in filter(Master.has_address, nodes):  # this signal can be lost too
            holder.run("sh", "-c", f"kill -USR2 $(cat {holder.dir}/state/vip/haproxy/pid)")
        return contains(a.coxctl("doctor", "--timeout=20s", check=False)[1], "no connections to m3") is None

    eventually("HAProxy lacks m3", reload, 90)
    for file, config in configs.items():
        file.write_text(config)
    for node in nodes:
        node.start_again()
    served_by(a, b, c)


def doctor_names_a_partition_and_a_full_disk() -> None:
    b.run("nft", "add table ip t; add chain ip t c { type filter hook input priority 0; tcp dport 2380 drop; }")
    eventually("the partition", lambda: "m2 runs, but is not in contact" in a.coxctl("doctor", check=False)[1])
    b.run("nft", "delete table ip t")
    run("fallocate", "-l", shutil.disk_usage(c.disk).free - (200 << 20), c.disk / "filler")
    contains(a.coxctl("doctor", check=False)[1], "m3 has only")
    (c.disk / "filler").unlink()
    served_by(a, b, c)


def a_rolling_restart_and_a_restore_in_place() -> None:
    a.coxctl("snapshot", "save", BACKUP)
    a.coxctl("restart", "--all", timeout=200)
    a.coxctl("restore", "--in-place", BACKUP)
    served_by(a, b, c)


def leave_recover_and_restore() -> None:
    c.coxctl("leave")
    equal(re.findall("haproxy|keepalived|cox", c.run("ps", "-e")), [])
    served_by(a, b)
    contains(c.coxctl("restore", BACKUP, "--cluster-key", a.dir / "cluster.key", check=False)[1], "serves the VIP")
    a.coxctl("leave", "--force", "--delete-cluster")
    b.coxctl("recover")
    served_by(b)
    a.join(b)
    served_by(a, b)
    key = (a.dir / "cluster.key").read_text().strip()
    for node in a, b:
        node.coxctl("leave", "--force", "--delete-cluster")
    c.create("restore", BACKUP, "--cluster-key", key)
    a.join(c)
    served_by(a, c)


def a_cluster_without_a_vip_gets_one() -> None:
    for node in a, c:
        node.coxctl("leave", "--force", "--delete-cluster")
    a.create("init")
    b.join(a)
    (namespaces.DISKS / "spec.yaml").write_text(a.coxctl("config", "get") + f"vip: {FLOATING}\n")
    a.coxctl("config", "apply", namespaces.DISKS / "spec.yaml")
    for node in a, b:
        node.start_again()
    a.coxctl("certs", "renew", "--add-name", FLOATING)
    shutil.copy(a.dir / "admin.kubeconfig", KUBECONFIG)
    contains(KUBECONFIG.read_text(), FLOATING)
    eventually("the VIP works", lambda: kubectl("create", "namespace", "kept", config=str(KUBECONFIG)))
    served_by(a, b)


def an_ipv6_vip() -> None:
    for i, node in enumerate((a, b), 1):
        node.coxctl("leave", "--force", "--delete-cluster")
        node.run("ip", "address", "add", f"fd77::{i}/64", "dev", "eth0", "nodad")
    contains(a.coxctl("init", "--address=fd77::1", "--vip=fd77::2", check=False)[1], "already uses it")
    a.coxctl(
        "init",
        "--address=fd77::1",
        "--vip=fd77::9",
        "--set=service-cluster-ip-range: fd78::/112",
        "--set=vip-patience: 999ms",
    )
    contains((a.dir / "state/vip/haproxy/config").read_text(), "inter 333ms")
    b.coxctl(*a.coxctl("token", "create").split()[1:])
    is_healthy(b, 2)
    contains((b.dir / "admin.kubeconfig").read_text(), "[fd77::9]:6443")
    stats = "import socket as s; c = s.socket(s.AF_UNIX); c.connect('/run/coxswain-haproxy.sock')"
    stats += r"; c.send(b'show stat\n'); print(c.makefile().read())"
    eventually(
        "both take the PROXY protocol",
        lambda: len(re.findall(r"^masters,m.*,UP,", a.run(sys.executable, "-c", stats), re.M)) == 2,
    )


def a_joining_node_inherits_the_wildcard_that_kube_vip_needs() -> None:
    for node in a, b:
        node.coxctl("leave", "--force", "--delete-cluster")
    a.create("init")
    config = a.dir / "config.yaml"
    config.write_text(re.sub("listen-api: .*", "listen-api: 0.0.0.0:6443", config.read_text()))
    a.coxctl("restart")
    b.join(a)
    equal(b.run("curl", "-s", "--cacert", b.dir / "ca.crt", "https://127.0.0.1:6443/readyz"), "ok")


main(
    [
        bad_addresses_change_nothing,
        init_and_join,
        the_holder_loses_power,
        a_node_without_its_peers_gives_the_vip_up,
        killed_processes_return_or_are_named,
        hung_processes_are_named_and_replaced,
        the_service_follows_an_upgrade,
        a_lost_reload_is_repeated,
        doctor_names_a_partition_and_a_full_disk,
        a_rolling_restart_and_a_restore_in_place,
        leave_recover_and_restore,
        a_cluster_without_a_vip_gets_one,
        an_ipv6_vip,
        a_joining_node_inherits_the_wildcard_that_kube_vip_needs,
    ]
)
