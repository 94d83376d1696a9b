#!/usr/bin/env python3
"""Hosts that were given up come back, and the last copy of the data leaves."""

import json
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from harness import contains, equal, eventually, main, namespaces
from harness.ha_cluster import PROGRAMS
from harness.host_lab import SHARED, LabHost, isolate, nodes, start

isolate()
m1, m2, m3 = nodes
spare = LabHost(4)
spare.install(PROGRAMS)
SNAPSHOT, KEY = SHARED / "backup.db", SHARED / "cluster.key"


def together(hosts, line):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda host: host.shell(line), hosts))


def write(host, name):
    apply = "apply", "-f-", "--validate=false"
    thing = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
    eventually(
        f"{name} is written", lambda: host.kubectl("-s", f"https://{host.address}:6443", *apply, stdin=thing), 60
    )


def config_maps(host):
    return eventually("the API responds", lambda: host.kubectl("get", "configmaps"), 60)


def has_stepped_down(host, successor):
    eventually(f"{host.name} stops", lambda: not host.pkill(0, "coxswain") and not host.pkill(0, "keepalived"), 60)
    equal(host.has_address(), False)
    [finding] = host.findings()
    equal(finding["check"], "replaced")
    contains(finding["problem"], successor)
    host.fails("start", reason=successor)


def wipe(host):
    host.boot()
    host.coxctl("leave", "--force", "--delete-cluster")


def lost_hosts_that_return_after_a_recovery_stop():
    start()
    write(m1, "before")
    m2.power_off(), m3.power_off()
    m1.coxctl("recover")
    contains(m1.coxctl("get", "/coxswain/lineage"), "coxctl recover")
    write(m1, "after")
    m2.boot(), m3.boot()
    for code, output in together([m2, m3], "coxctl start"):
        equal(code, 1, output)
    for host in m2, m3:
        has_stepped_down(host, "coxctl recover on m1")
    contains(config_maps(m1), "after")
    m2.fails("recover", reason="Recover from a node of that cluster")


def a_replaced_node_saves_its_data_and_joins_the_successor():
    saved = re.search(r"(?s)saved in (\S+)\. .*kept cluster.key as (\S+),", m2.coxctl("leave", "--force", errors=True))
    shutil.copy(saved[1], SHARED / "left.db"), shutil.copy(saved[2], SHARED / "left.key")
    wipe(m3)
    for host in m2, m3:
        host.join(m1)
    m1.is_healthy()
    equal(re.findall("saved|kept", m3.coxctl("leave", errors=True)), [], "the others have the data and the key")
    m2.fails("leave", "--force", reason="would lose it without this node")
    m3.join(m1)


def report_each_other(*hosts):
    for host in hosts:
        host.names(condition="serves beside a second cluster")
        equal("leave --force" in str(host.findings()), False, host.findings())


def a_quorum_behind_a_partition_keeps_serving_until_the_other_cluster_is_chosen():
    m2.isolate()
    m2.coxctl("recover")
    write(m1, "split")
    namespaces.mend()
    report_each_other(m1, m2, m3)
    eventually("the VIP stays with the quorum", lambda: not m2.pkill(0, "keepalived"))
    contains(config_maps(m2), "split")
    m1.fails("leave", "--force", reason="would lose it without this node")
    m2.coxctl("revoke", "keys")
    m1.fails("recover", "--keep-this-cluster", reason="its keys were replaced")
    eventually("m2 is kept", lambda: m2.coxctl("recover", "--keep-this-cluster") == "")
    for host in m1, m3:
        has_stepped_down(host, "coxctl recover --keep-this-cluster on m2")
    equal("split" in config_maps(m2), False)
    m2.fails("recover", "--keep-this-cluster", reason="knows of no second cluster")


def a_forced_recovery_takes_the_cluster_back():
    m2.coxctl("stop", "--force")
    m1.coxctl("recover", "--force")
    contains(config_maps(m1), "split")
    wipe(m2), wipe(m3)
    for host in m2, m3:
        host.join(m1)


def restore(*flags):
    return spare.create("restore", SNAPSHOT, "--cluster-key", KEY, *flags, errors=True)


def is_inert(output):
    """Both clusters run side by side, and the spare host is wiped again."""
    equal(re.findall(r"coxctl join|--force|haproxy", output), [], output)
    contains(spare.read("admin.kubeconfig"), f"server: https://{spare.address}:6443")
    equal(re.findall(r"(?m)^vip:", spare.coxctl("config", "get")), [])
    addresses = "get", "endpoints/kubernetes", "-o=jsonpath={..ip}"
    eventually("pods would reach only the drill", lambda: spare.kubectl(*addresses) == spare.address)
    write(spare, "only-in-the-drill")
    equal("only-in-the-drill" in config_maps(m1), False)
    spare.coxctl("snapshot", "save", SHARED / "drill.db")
    again = spare.coxctl("recover", "--force", errors=True)
    equal(re.findall(r"coxctl join|--force|haproxy|old cluster", again), [], again)
    spare.coxctl("leave", "--delete-cluster")


def save_snapshot():
    m1.coxctl("token", "create")
    m1.coxctl("snapshot", "save", SNAPSHOT)
    shutil.copy(m1.dir / "cluster.key", KEY)


def a_drill_is_inert():
    save_snapshot()
    spare.fails("restore", SNAPSHOT, "--cluster-key", KEY, reason="To test the snapshot, add --drill")
    is_inert(restore("--drill"))
    spare.fails("restore", SHARED / "drill.db", "--cluster-key", KEY, reason="was taken of a drill on m4")
    m1.fails("restore", "--in-place", SHARED / "drill.db", reason="was taken of a drill on m4")
    spare.create("restore", SHARED / "drill.db", "--cluster-key", KEY, "--force", "--control-plane-nodes=1")
    spare.coxctl("snapshot", "save", SHARED / "real.db")
    wipe(spare)
    spare.create("restore", SHARED / "real.db", "--cluster-key", KEY, "--dry-run")


def a_restore_beside_a_cluster_behind_its_firewall_is_a_drill():
    (SHARED / "spec.yaml").write_text(re.sub(r"(?m)^(vip|proxy-protocol-port):.*\n", "", m1.coxctl("config", "get")))
    m1.coxctl("config", "apply", "--force", SHARED / "spec.yaml")
    save_snapshot()
    for host in nodes:
        host.block(2379, source=spare.address)
    output = restore()
    contains(output, "so this is a drill")
    is_inert(output)


def a_cluster_that_a_restore_has_missed_can_be_kept():
    """With a member that was down at the time."""
    spare.isolate()
    m3.coxctl("stop", "--force")
    restore()
    namespaces.mend()
    m3.coxctl("start")
    report_each_other(*nodes, spare)
    m3.coxctl("recover", "--keep-this-cluster")
    has_stepped_down(spare, "coxctl recover --keep-this-cluster on m3")
    m1.is_healthy()
    wipe(spare)


def a_restore_on_a_new_host_reaches_the_old_ones_behind_their_firewall():
    m2.power_off(), m3.power_off()  # m1 keeps running without a quorum
    contains(restore("--dry-run"), "stop the old members at https://")
    contains(restore("--control-plane-nodes=1"), "belongs to the old cluster")
    equal(spare.coxctl("token", "list", "-o", "json"), '{"tokens":[]}\n', "the old cluster may have deleted them")
    for host in nodes:
        host.boot()
        host.block(2379, source=spare.address)
    together(nodes, "coxctl start")
    for host in nodes:
        has_stepped_down(host, "coxctl restore on m4")
    wipe(spare)


def what_leave_has_saved_can_be_restored():
    for host in nodes:
        host.drop(f"TCP to {host.address}:2379", None)
        wipe(host)
    m1.create("restore", SHARED / "left.db", "--cluster-key", SHARED / "left.key")
    contains(config_maps(m1), "before")


def a_promoted_standby_stops_members_whose_disks_were_rolled_back():
    spare.join(m1, "--standby")
    m1.take_image()
    m1.power_off()
    spare.coxctl("standby", "promote")
    for _ in range(2):
        m1.boot()
        m1.fails("start", reason="coxctl standby promote on m4")
        m1.revert_to_image()
    wipe(m1)


def nodes_that_leave_together_keep_a_copy():
    for host in m1, m2:
        host.join(spare)
    write(m1, "last")
    results = together([spare, m1, m2], "coxctl leave --force --delete-cluster")
    equal([code for code, _ in results], [0] * 3, results)
    equal(sum("kept cluster.key as" in output for _, output in results) >= 2, True, f"a quorum of copies: {results}")


def unreadable_data_is_set_aside_as_it_is():
    m1.create("init")
    m1.coxctl("stop")
    (m1.dir / "state/data/identity").write_text("damaged")
    kept = re.search(r"it is saved in (\S+)\. ", m1.coxctl("leave", "--force", "--delete-cluster", errors=True))[1]
    m1.run("test", "-d", f"{kept}/db", "-a", "-s", f"{kept}.key")


def the_advice_for_a_lost_disk_keeps_every_key():
    m2.run("find", m2.disk, "-mindepth", 1, "-delete")
    m2.create("init")
    keys = {m2.read("cluster.key")}
    m2.coxctl("revoke", "keys")
    keys.add(m2.read("cluster.key"))
    m2.coxctl("stop")
    shutil.rmtree(m2.dir / "state/data")
    m2.fails("start", reason="run coxctl leave --force")
    m2.coxctl("leave", "--force")
    equal({file.read_text() for file in m2.dir.glob("state/before-leave-*")}, keys)


main(
    [
        lost_hosts_that_return_after_a_recovery_stop,
        a_replaced_node_saves_its_data_and_joins_the_successor,
        a_quorum_behind_a_partition_keeps_serving_until_the_other_cluster_is_chosen,
        a_forced_recovery_takes_the_cluster_back,
        a_drill_is_inert,
        a_restore_beside_a_cluster_behind_its_firewall_is_a_drill,
        a_cluster_that_a_restore_has_missed_can_be_kept,
        a_restore_on_a_new_host_reaches_the_old_ones_behind_their_firewall,
        what_leave_has_saved_can_be_restored,
        a_promoted_standby_stops_members_whose_disks_were_rolled_back,
        nodes_that_leave_together_keep_a_copy,
        unreadable_data_is_set_aside_as_it_is,
        the_advice_for_a_lost_disk_keeps_every_key,
    ]
)
