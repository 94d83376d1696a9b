#!/usr/bin/env python3
"""Faults of hosts and of their network. coxctl doctor must name each, and its cures must end it."""

import json
import re
import shutil
import subprocess
import sys

from harness import contains, equal, eventually, main, namespaces, run
from harness.host_lab import SHARED, VIP, LabHost, cure_all, isolate, nodes, start

isolate()
a, b, c = nodes


def names(text: str, here: LabHost = a) -> None:
    def check() -> bool:
        report = str(here.diagnosis())
        contains(report, text)
        equal("coxctl recover" in report, False, report)
        return True

    eventually("doctor names the fault", check, 60, 1)


def cures(text: str, here: LabHost = a) -> None:
    names(text, here)
    cure_all(here)


def blocked_ports_of_one_node() -> None:
    start()
    for port in 2379, 2380, 6445, 6446:
        b.block(port)
        cures(f"Allow TCP to {b.address}:{port}")


def a_blocked_vip_seen_from_its_holder() -> None:
    holder = next(node for node in nodes if node.has_address())
    holder.block(6443, VIP.split(":")[0])
    cures(f"The VIP {VIP} is unreachable", holder)


def followers_that_cannot_reach_each_other() -> None:
    a.coxctl("move-leader", a.name)
    b.block(2380, source=c.address)
    c.block(2380, source=b.address)
    contains(a.shell("script -qec 'coxctl stop' /dev/null")[1], "add --force")
    cures("m2 is unreachable")


def all_peer_ports_blocked() -> None:
    for node in nodes:
        node.block(2380)
    names("Enough members are running")
    contains(a.shell("coxctl recover")[1], "could split the cluster")
    cure_all(a)


def dropped_vrrp_and_dropped_large_packets() -> None:
    for node in nodes:
        node.drop("VRRP", "ip protocol 112")
    cures("hold the VIP at the same time")
    b.drop("large packets", "ip length > 600")
    cures("MTU")


def packet_loss_and_a_wrong_route() -> None:
    b.drop("loss", "numgen random mod 100 < 10")
    reports = [a.shell("coxctl doctor")[1] for _ in range(6)]
    contains(str(reports), "The network loses packets")
    equal([text for text in ("is unreachable at", "MTU") if text in str(reports)], [], reports)
    b.drop("loss", None)
    b.run("ip", "route", "add", "blackhole", a.address)
    names("m2 reaches none of m1's ports", c)
    b.run("ip", "route", "del", "blackhole", a.address)
    cure_all(a)


def a_leftover_vip_and_a_forgotten_load_balancer() -> None:
    spare, vip = next(node for node in nodes if not node.has_address()), VIP.split(":")[0]
    spare.run("ip", "address", "add", vip + "/24", "dev", "eth0")
    names("remove it there with ip address del")
    spare.run("ip", "address", "del", vip + "/24", "dev", "eth0")
    router = namespaces.NamespaceHost("router", 50)
    config = (a.dir / "state/vip/keepalived/config").read_text()
    same = "".join(re.findall(r"^ *(?:version|virtual_router_id|advert_int|interface) .*\n", config, re.M))
    (SHARED / "router").write_text(
        "global_defs {\nvrrp_version 3\n}\n"
        f"vrrp_instance other {{\n{same}priority 254\nvirtual_ipaddress {{\n{vip}\n}}\n}}\n"
    )
    router.start("keepalived", "--dont-fork", "-f", SHARED / "router")
    names("Stop keepalived there")
    router.pkill("TERM", "keepalived")
    cure_all(a)


def open_keys_and_an_empty_certificate() -> None:
    b.shell(f"coxctl stop; chmod -R 777 {b.dir}; : >{b.dir}/master.pem")
    names("master.pem has no readable certificate; coxctl certs renew", b)
    b.coxctl("certs", "renew")
    b.coxctl("start")
    cures(f"Every user of m2 can read or write {b.dir}/cluster.key")


def a_deleted_binding_and_deleted_data() -> None:
    a.kubectl("delete", "clusterrolebinding", "coxswain:cluster-admins")
    cures("has no permissions")
    shutil.rmtree(b.dir / "state/data")
    cures("was deleted while m2 runs")
    for damage in "rm log/*.wal", "truncate -s0 log/*.wal", "rm -r db/*/":
        b.shell(f"cd {b.dir}/state/data; {damage}")
        cures("was deleted while m2 runs")


def a_copied_configuration_a_deleted_kubeconfig_and_a_full_audit_disk() -> None:
    config = b.dir / "config.yaml"
    own = config.read_text()
    config.write_text(own.replace(b.address, c.address))
    names(f"this host does not have the address {c.address}")
    contains(b.shell("coxctl restart")[1], "Correct the file")
    config.write_text(own)
    (b.dir / "admin.kubeconfig").unlink()
    equal("Allow TCP" in str(b.diagnosis()), False)
    cure_all(b)
    audit, overrides = SHARED / "audit", b.dir / "overrides.yaml"
    (SHARED / "policy").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
    overrides.write_text(f"audit-log-path: {audit}/log\naudit-policy-file: {SHARED}/policy\n")
    b.shell(f"mkdir {audit}; mount -t tmpfs -o size=20m none {audit}; coxctl restart; cat /dev/zero >{audit}/old")
    names("m2 loses audit events")
    b.run("rm", audit / "old")
    cure_all(a)
    overrides.unlink()
    b.coxctl("restart")


def restore_until_m3_prepares() -> "subprocess.Popen[bytes]":
    a.coxctl("snapshot", "save", SHARED / "half.db")
    restore = a.start("coxctl", "restore", "--in-place", SHARED / "half.db", env=a.env, stderr=subprocess.PIPE)
    next(line for line in restore.stderr if b"preparing the data on m3" in line)
    return restore


def a_restore_that_loses_a_member_before_its_commit() -> None:
    restore = restore_until_m3_prepares()
    c.pkill("KILL", "coxswain")
    equal(restore.wait(), 1)
    names("coxctl restore --in-place is still running, or was interrupted")
    cure_all(a)
    (staged := b.dir / "state/data/restore.staged").mkdir()
    (staged / "restore-id").write_text("from an image")
    cures("run rm -r")


def a_removed_member() -> None:
    a.coxctl("member", "remove", c.name)
    names("Run coxctl leave --force here. It can then join again", c)
    cure_all(a)


def a_node_that_was_replaced_before_a_recovery() -> None:
    start()
    a.coxctl("member", "remove", c.name)
    eventually("it stops", lambda: not c.pkill(0, "coxswain"))
    b.power_off()
    a.coxctl("recover")
    code, output = c.shell("coxctl start")
    equal((code, "member add" in output), (1, False), output)
    contains(output, "this node was removed from the cluster; run coxctl leave --force here")
    names("This node was removed from the cluster", c)


def a_restore_that_only_one_member_has_committed() -> None:
    staged = [node.dir / "state/data/restore.staged" for node in (a, b)]
    restore = restore_until_m3_prepares()
    for path in staged:
        path.rename(path.with_name("hidden"))
    equal(restore.wait(), 1)
    for path in staged:
        path.with_name("hidden").rename(path)
    names("A restore has reached only some members")
    equal("leave --force" in str(a.diagnosis()), False)
    cure_all(a)


def a_read_only_disk() -> None:
    b.shell(f"mount --bind {b.disk} {b.disk}; mount -o remount,bind,ro {b.disk}")
    names("m2 has a read-only file system")
    b.coxctl("stop")
    b.run("umount", "--lazy", b.disk)
    cure_all(a)


def strangers_on_the_api_port_and_on_the_vip() -> None:
    b.coxctl("stop")
    b.start(
        sys.executable, "-c", f"import socket, time; s = socket.create_server(('{b.address}', 6443)); time.sleep(99)"
    )
    names("its port 6443 is used by python", b)
    b.power_off()
    cure_all(a)
    stranger = namespaces.NamespaceHost("stranger", 9)
    greet = "; ".join(f"echo >/dev/udp/{node.address}/9" for node in nodes)
    stranger.start("bash", "-c", f"while sleep 0.3; do ip neighbor flush all; {greet}; done")
    names("Several hosts respond to ARP for the address")
    stranger.power_off()
    cure_all(a)


def a_lost_cluster_key_and_a_lost_configuration() -> None:
    (SHARED / "ann").write_text(a.coxctl("kubeconfig", "create", "--user=ann"))
    (b.dir / "cluster.key").unlink()
    names("cluster.key")
    a.coxctl("revoke", "user", "ann")
    contains(a.shell(f"kubectl --kubeconfig {SHARED}/ann -s https://{b.address}:6443 get --raw /api")[1], "logged in")
    (b.dir / "config.yaml").write_text("")
    names("config.yaml", b)
    moved = (b.dir / "state").rename(b.disk / "elsewhere")
    contains(b.shell("coxctl leave --force")[1], "copy it from another node")
    moved.rename(b.dir / "state")
    b.coxctl("leave", "--force")
    b.join(a, "--replace", b.name)
    cure_all(a)


def a_stopped_node_that_would_restore_the_quorum() -> None:
    a.coxctl("stop")
    c.power_off()
    eventually("recover refuses", lambda: "could split the cluster" in a.shell("coxctl recover")[1], 60)
    cure_all(a)


def a_new_router_id_and_snapshots_that_fail() -> None:
    spec = a.coxctl("config", "get")
    (SHARED / "spec").write_text(spec.replace(": 0s", ": 3s") + "vip-router-id: 77\nsnapshot-schedule: '* * * * *'\n")
    a.coxctl("config", "apply", SHARED / "spec", timeout=300)
    directory = b.dir / "state/snapshots"
    b.shell(f"mkdir -p {directory}; mount -t tmpfs -o ro none {directory}")
    eventually("doctor names it", lambda: "m2 cannot save snapshots" in str(a.diagnosis()), 120, 3)
    b.run("umount", directory)
    eventually("it has tried again", lambda: a.diagnosis()["verdict"] == "healthy", 120, 3)
    (SHARED / "spec").write_text(spec)
    a.coxctl("config", "apply", SHARED / "spec", timeout=300)


def no_free_inodes() -> None:
    run("mount", "-o", f"remount,nr_inodes={len(list(b.disk.rglob('*'))) + 60}", b.disk)
    names("no free inodes")
    run("mount", "-o", "remount,nr_inodes=100000", b.disk)


def a_stranger_with_the_lease_and_a_node_that_is_not_ready() -> None:
    lease = "-n=kube-system", "lease/kube-scheduler"
    held = {"metadata": {"annotations": None}, "spec": {"holderIdentity": "other", "leaseDurationSeconds": 3600}}
    a.kubectl("patch", *lease, "-p", json.dumps(held))
    names("which is not a member")
    a.kubectl("delete", *lease)
    node = {"metadata": {"name": "w"}, "status": {"conditions": [{"type": "Ready", "status": "False"}]}}
    a.kubectl("create", "--raw=/api/v1/nodes", "-f-", stdin=json.dumps(node))
    names("1 of 1 Node is not ready")
    a.kubectl("patch", "node/w", "--subresource=status", "-p", json.dumps(node).replace("False", "True"))
    a.kubectl("cordon", "w")
    names("Run kubectl uncordon w.")
    a.kubectl("uncordon", "w")
    equal("cordoned" in str(a.diagnosis()), False)
    a.kubectl("delete", "node", "w")
    cure_all(a)


def a_disk_from_before_a_restore() -> None:
    c.take_image()
    a.coxctl("snapshot", "save", SHARED / "a.db")
    c.block(2380)
    output = SHARED / "output"
    restore = a.start("sh", "-c", f"coxctl restore --in-place {SHARED}/a.db 2>{output}", env=a.env)
    eventually("it names the member", lambda: "waiting: m3" in run("cat", output), 60)
    c.drop(f"TCP to {c.address}:2380", None)
    equal(restore.wait(), 0)
    c.revert_to_image()
    c.boot()
    c.shell("timeout 5 coxctl start")
    contains(str(c.diagnosis()), "has replaced the data that this node has")
    cure_all(a)


def a_disk_from_before_a_revocation() -> None:
    c.take_image()
    a.coxctl("revoke", "keys")
    c.revert_to_image()
    c.boot()
    c.shell("timeout 5 coxctl start")
    cures("but TLS fails")


def a_changed_address_and_a_changed_vip() -> None:
    c.shell("coxctl stop; ip address flush eth0; ip address add 10.77.0.23/24 dev eth0")
    names("coxctl start --address NEW here", c)
    c.coxctl("start", "--address=10.77.0.23")
    cure_all(a)
    a.coxctl("token", "create", "--kubeadm")
    contains(a.shell(f"coxctl certs renew --remove-name {VIP}")[1], "cuts off the clients")
    (SHARED / "spec").write_text(a.coxctl("config", "get").replace("10.77.0.9", "10.77.0.8"))
    contains(a.shell(f"coxctl config apply {SHARED}/spec")[1], "cuts off the clients")
    a.coxctl("config", "apply", "--force", SHARED / "spec", timeout=300)
    eventually("all follow", lambda: "10.77.0.9" not in b.kubectl("get", "configmaps", "-A", "-o=yaml"), 60, 1)
    cure_all(a)


def a_restore_into_another_subnet() -> None:
    a.coxctl("snapshot", "save", SHARED / "b.db")
    restore = f"coxctl restore {SHARED}/b.db --cluster-key {shutil.copy(a.dir / 'cluster.key', SHARED)}"
    for node in nodes:
        node.coxctl("leave", "--force", "--delete-cluster")
    b.run("ip", "address", "add", "10.77.0.8/24", "dev", "eth0")
    contains(c.shell(restore)[1], "another host already uses it")
    c.shell("ip address flush eth0; ip address add 10.78.0.13/24 dev eth0; ip route add default via 10.78.0.1")
    c.shell(restore)
    names("Set vip to such an address", c)
    (SHARED / "spec").write_text(c.coxctl("config", "get").replace("10.77.0.8", "10.78.0.9"))
    c.coxctl("config", "apply", "--force", SHARED / "spec", timeout=300)
    cure_all(c)


def a_recovery_on_a_dedicated_disk() -> None:
    data = a.dir / "state/data"
    a.shell(f"mkdir -p {data}; mount -t tmpfs data {data}; mkdir {data}/lost+found; touch {a.dir}/encryption.yaml")
    a.create("init")
    b.join(a)
    b.power_off()
    eventually("the last resort", lambda: "coxctl recover" in str(a.diagnosis()))
    a.coxctl("recover")
    cure_all(a)
    a.coxctl("leave", "--force", "--delete-cluster")
    equal(a.run("ls", data), "lost+found\n")


def a_rolled_back_data_directory_and_a_dedicated_log_disk() -> None:
    a.power_off()
    a.boot()
    a.create("init")
    a.save_disk()
    (SHARED / "spec").write_text(a.version_comment() + "event-ttl: 2h\n")
    a.coxctl("config", "apply", SHARED / "spec")
    a.revert_disk()
    eventually("the change is back", lambda: "event-ttl: 2h" in a.coxctl("config", "get"))
    a.kubectl("create", "namespace", "kept")
    a.coxctl("snapshot", "save", SHARED / "c.db")
    log = a.dir / "state/data/log"
    a.run("mount", "--bind", log, log)
    contains(a.shell(f"coxctl restore --in-place {SHARED}/c.db")[1], "log is a mount point")
    contains(a.shell("coxctl recover --force")[1], "log is a mount point")
    a.coxctl("stop")
    a.run("umount", log)
    contains(a.shell("coxctl recover")[1], "moved the old data to")
    a.kubectl("get", "namespace", "kept")


def a_survivor_without_its_log() -> None:
    start()
    a.coxctl("restart")  # its database then has the membership
    for node in nodes:
        node.power_off()
    a.boot()
    a.shell(f"rm {a.dir}/state/data/log/*.wal")
    contains(a.shell("coxctl recover")[1], "may lack acknowledged writes")
    a.coxctl("recover", "--force")


def the_only_nodes_data_is_deleted() -> None:
    c.shell(f"kubectl --kubeconfig {c.dir}/admin.kubeconfig create namespace kept")
    shutil.rmtree(c.dir / "state/data")
    contains(c.shell("coxctl restart")[1], "can lose the cluster's data")
    cure = re.search("Do not stop it. Run (.*?) FILE", str(c.diagnosis()))[1]
    equal(c.shell(f"{cure} {SHARED}/last.db")[0], 0)
    key = shutil.copy(c.dir / "cluster.key", SHARED)
    c.coxctl("leave", "--force", "--delete-cluster")
    c.coxctl("restore", SHARED / "last.db", "--cluster-key", key)
    contains(c.shell(f"kubectl --kubeconfig {c.dir}/admin.kubeconfig get namespace kept")[1], "Active")


main(
    [
        a_survivor_without_its_log,
        a_node_that_was_replaced_before_a_recovery,
        blocked_ports_of_one_node,
        a_blocked_vip_seen_from_its_holder,
        followers_that_cannot_reach_each_other,
        all_peer_ports_blocked,
        dropped_vrrp_and_dropped_large_packets,
        packet_loss_and_a_wrong_route,
        a_leftover_vip_and_a_forgotten_load_balancer,
        open_keys_and_an_empty_certificate,
        a_deleted_binding_and_deleted_data,
        a_copied_configuration_a_deleted_kubeconfig_and_a_full_audit_disk,
        a_restore_that_loses_a_member_before_its_commit,
        a_removed_member,
        a_restore_that_only_one_member_has_committed,
        a_read_only_disk,
        strangers_on_the_api_port_and_on_the_vip,
        a_lost_cluster_key_and_a_lost_configuration,
        a_stopped_node_that_would_restore_the_quorum,
        a_new_router_id_and_snapshots_that_fail,
        no_free_inodes,
        a_stranger_with_the_lease_and_a_node_that_is_not_ready,
        a_disk_from_before_a_restore,
        a_disk_from_before_a_revocation,
        a_changed_address_and_a_changed_vip,
        a_restore_into_another_subnet,
        the_only_nodes_data_is_deleted,
        a_recovery_on_a_dedicated_disk,
        a_rolled_back_data_directory_and_a_dedicated_log_disk,
    ]
)
