#!/usr/bin/env python3
"""Two control-plane nodes and an arbiter, through failures and through the operations on a cluster."""

import json
import re

from harness import contains, equal, eventually, main
from harness.ha_cluster import PROGRAMS
from harness.host_lab import SHARED, UPGRADE, isolate, nodes
from harness.namespaces import FLOATING

isolate()
m1, m2, arbiter = nodes
written = set()


def write(host):
    """Through the VIP. It also checks that no earlier write is lost."""
    body = '{"metadata": {"generateName": "w-"}}'
    create = "create", "--raw=/api/v1/namespaces/default/secrets", "-f-"
    made = eventually("a write", lambda: host.kubectl(*create, stdin=body), 60)
    written.add("secret/" + re.search(r'"name":"(.*?)"', made)[1])
    equal(written - set(eventually("a list", lambda: host.kubectl("get", "secrets", "-o=name")).split()), set())


def leads(host):
    return host.store()["leader"]


def doctor_prints_the_command_for_an_arbiter():
    for node in nodes:
        node.install(PROGRAMS)
    m1.create("init", "--vip", FLOATING, "--set=shutdown-delay-duration: 0s")
    m2.join(m1)
    [cure] = [finding["cure"] for finding in m1.findings() if "not highly available" in finding["problem"]]
    line = m1.coxctl(*re.search(r"coxctl (token create --arbiter)", cure)[1].split()).split()[1:]
    arbiter.fails(*line, "--worker", reason="excludes")
    contains(arbiter.create(*line, errors=True), "m3 is voting in the cluster as an arbiter")
    m1.is_healthy()
    arbiter.is_healthy()


def it_runs_only_the_datastore():
    members = json.loads(m1.coxctl("member", "list", "-o", "json"))["members"]
    equal([m["name"] for m in members if m.get("arbiter") and not m["learner"]], ["m3"])
    equal(set(re.findall(r":(\d+) ", arbiter.run("ss", "-Hltn"))), {"2379", "2380"})
    equal(arbiter.pkill(0, "keepalived"), False)
    equal(arbiter.address in m1.coxctl("haproxy-config"), False)
    arbiter.fails("token", "create", reason="this host is an arbiter")


def it_hands_leadership_on():
    def term():
        return max(node.store()["term"] for node in nodes)

    before = term()
    eventually("the arbiter is elected", lambda: (m1.coxctl("move-leader", "m3", check=False), term() > before)[1])
    eventually("a server leads again", lambda: term() >= before + 2 and (leads(m1) or leads(m2)))


def any_one_of_the_three_can_be_lost():
    for lost in nodes:
        survivor = m2 if lost is m1 else m1
        lost.power_off()
        write(survivor)
        eventually("a server leads", lambda lost=lost: any(leads(node) for node in (m1, m2) if node is not lost))
        if lost is arbiter:
            contains(str(m1.findings()), "coxctl token create --arbiter --replace m3")
        lost.boot()
        lost.coxctl("start")
        survivor.is_healthy()


def it_takes_part_in_rollouts_upgrades_key_changes_and_restores():
    (SHARED / "spec.yaml").write_text(m1.coxctl("config", "get") + "snapshot-keep: 3\n")
    contains(m1.coxctl("config", "apply", SHARED / "spec.yaml", errors=True), "restarting m3")
    equal(m1.interrupted("coxctl " + UPGRADE), 0)
    m1.coxctl("revoke", "keys")
    equal(arbiter.read("cluster.key"), m1.read("cluster.key"))
    m1.coxctl("snapshot", "save", SHARED / "backup.db")
    m1.coxctl("restore", "--in-place", SHARED / "backup.db")
    m1.is_healthy()
    write(m1)


def the_last_server_cannot_leave_an_arbiter_alone():
    m2.coxctl("leave")
    m1.fails("leave", reason="only an arbiter would remain")


def a_recovery_turns_it_into_a_control_plane_node():
    m1.power_off()
    arbiter.coxctl("recover")
    write(arbiter)
    eventually("it is no arbiter", lambda: "arbiter" not in arbiter.coxctl("member", "list"))


main(
    [
        doctor_prints_the_command_for_an_arbiter,
        it_runs_only_the_datastore,
        it_hands_leadership_on,
        any_one_of_the_three_can_be_lost,
        it_takes_part_in_rollouts_upgrades_key_changes_and_restores,
        the_last_server_cannot_leave_an_arbiter_alone,
        a_recovery_turns_it_into_a_control_plane_node,
    ]
)
