#!/usr/bin/env python3
"""coxctl restore --in-place, on three control-plane nodes and a standby. With --long, also interruptions."""

import json
import os
import re
import shutil
import signal
import sys
import time

from harness import contains, equal, eventually, main
from harness.loopback import ROOT, LoopbackHost, start

a, b, c = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("abc")]
standby = LoopbackHost("spare", 14)
BACKUP = ROOT / "backup.db"
SYSTEM = "--namespace", "kube-system"
RESTORE = ("restore", "--in-place")


def secrets_are(name: str) -> None:
    for node in nodes:
        equal(node.kubectl("get", "secrets", "-o=name"), f"secret/{name}\n", node.name)
    equal(a.kubectl(*SYSTEM, "get", "secrets", "-o=name"), "secret/bootstrap-token-after\n", "tokens stay as they are")


def status() -> dict[str, int]:
    return json.loads(a.coxctl("status", "--output=json"))["members"][0]


def bad_snapshots_change_nothing() -> None:
    start(nodes)
    standby.join(a, "--standby")
    a.kubectl("create", "secret", "generic", "before")
    a.kubectl(*SYSTEM, "create", "secret", "generic", "bootstrap-token-before")
    a.coxctl("snapshot", "save", BACKUP)
    a.kubectl(*SYSTEM, "delete", "secret", "bootstrap-token-before")
    a.kubectl(*SYSTEM, "create", "secret", "generic", "bootstrap-token-after")
    a.kubectl("delete", "secret", "before")
    a.kubectl("create", "secret", "generic", "after")
    (ROOT / "short.db").write_bytes(BACKUP.read_bytes()[:-32])
    a.fails(*RESTORE, ROOT / "short.db", reason="short.db is truncated")
    other = LoopbackHost("other", 15)
    start([other], "--set=emulated-version: 1.36")
    other.fails(*RESTORE, BACKUP, "--cluster-key", a.dir / "cluster.key", reason="1.37, but the cluster runs 1.36")
    other.kubectl("create", "secret", "generic", "foreign")
    other.coxctl("snapshot", "save", ROOT / "other.db")
    other.coxctl("stop")
    a.fails(*RESTORE, ROOT / "other.db", reason="is of another cluster")
    a.fails(*RESTORE, ROOT / "other.db", "--cluster-key", other.dir / "cluster.key", reason="is encrypted")
    contains(a.coxctl(*RESTORE, BACKUP, "--dry-run"), "replace the data of 4 members")
    secrets_are("after")


def it_restores_objects_but_not_keys_and_can_be_undone() -> None:
    a.coxctl("secrets", "rotate")
    keys, before = a.coxctl("secrets", "export"), status()
    for node in b, c:
        node.send(signal.SIGSTOP)
        shutil.copytree(node.state / "data", node.state / "data.old")
        node.send(signal.SIGCONT)
    output = b.coxctl(*RESTORE, BACKUP, errors=True)
    secrets_are("before")
    equal((a.coxctl("secrets", "export"), status()["cluster"]), (keys, before["cluster"]))
    contains(a.kubectl("get", f"--raw=/api/v1/secrets?watch=1&resourceVersion={before['revision']}"), '"code":410')
    a.is_healthy()
    a.coxctl("put", "greeting", "hello")
    eventually("the standby follows", lambda: "hello" in standby.coxctl("get", "greeting"))
    members = json.loads(a.coxctl("member", "list", "--output=json"))["members"]
    equal([m["name"] for m in members if m["learner"]], ["spare"])
    b.coxctl(*re.search(r"To return to it, run coxctl (.*)", output)[1].split())
    secrets_are("after")


def a_quorum_whose_disks_return_to_before_the_restore_stops() -> None:
    for source, target in ("", ".new"), (".old", ""):
        for node in b, c:
            node.kill()
            eventually("it has ended", lambda node=node: not os.path.exists(f"/proc/{node.pid()}/fd/0"))
            (node.state / f"data{source}").rename(node.state / f"data{target}")
    for process in [node.in_background("start") for node in (b, c)]:
        contains(process.communicate()[0], "has replaced the data that this node has")
    contains(b.findings()[0]["cure"], "coxctl token create --replace")
    for node in b, c:
        eventually("it stops", lambda node=node: not os.path.exists(f"/proc/{node.pid()}/fd/0"))
        shutil.rmtree(node.state / "data")
        (node.state / "data.new").rename(node.state / "data")
        node.coxctl("start")
    secrets_are("after")


def a_restored_member_with_an_empty_disk_is_repaired() -> None:
    c.coxctl("stop")
    shutil.rmtree(c.state / "data")
    c.coxctl("start")
    eventually("the repair", lambda: "repair complete" in (c.state / "log").read_text())
    secrets_are("after")


def doctor_names_a_member_that_waits_for_a_database() -> None:
    for node in (standby, *nodes):
        node.coxctl("stop", "--force")
    for node in a, b:
        shutil.rmtree(node.state / "data/db")
    starts = [node.in_background("start") for node in (a, b)]
    eventually("the finding", lambda: "has lost its database" in str(a.findings("--timeout=3s")), seconds=60)
    for node in c, standby:
        node.coxctl("start")
    for process in starts:
        equal(process.wait(120), 0)
    secrets_are("after")


def a_member_that_misses_the_commit_serves_nothing_until_a_second_run() -> None:
    command = b.run_until(*RESTORE, BACKUP, line="preparing the data on c")
    a.send(signal.SIGKILL)
    contains(command.communicate()[0], "the restore is incomplete")
    with a.in_background("start"):
        b.names("--timeout=3s", restore="a has prepared a restore", isolated="a runs")
        equal(a.kubectl("get", "--raw=/api/v1/secrets", "--request-timeout=1s", check=False)[0], 1)
        contains(c.coxctl("rollout", "resume", errors=True), "this run completes it")
    secrets_are("before")
    a.is_healthy()


def writes_after_an_interruption_are_saved_too() -> None:
    command = c.run_until(*RESTORE, BACKUP, line="preparing the data on spare")
    for node in a, b:
        (node.state / "data/restore.staged").rename(node.state / "hidden")
    contains(command.communicate()[0], "the restore is incomplete")
    for node in a, b:
        (node.state / "hidden").rename(node.state / "data/restore.staged")
    eventually("the old members serve", lambda: a.kubectl("create", "configmap", "written-meanwhile"))
    name = "--add-name=added-meanwhile.test"
    eventually("they change the keyring", lambda: a.coxctl("certs", "renew", name), 60)
    other = next(b.state.glob("before-restore-*.db"))
    output = a.fails(*RESTORE, other, reason="that restore was of another snapshot")
    contains(a.kubectl("get", "configmap", "written-meanwhile", check=False)[1], "NotFound")
    contains(c.coxctl("certs", "renew", "--rotate-ca", "--dry-run"), "added-meanwhile.test")
    a.coxctl(*RESTORE, re.search("saved the current data in (.*)", output)[1])
    a.kubectl("get", "configmap", "written-meanwhile")


def a_second_run_after_the_commit_keeps_newer_writes() -> None:
    a.kubectl("create", "configmap", "before-the-restore")
    command = a.run_until(*RESTORE, BACKUP, line="restarting the members")
    while list(ROOT.glob("**/restore.staged")):
        time.sleep(0.01)
    command.kill()
    eventually("it has restored", lambda: "before-the-restore" not in a.kubectl("get", "configmaps"))
    eventually("the members serve", lambda: a.kubectl("create", "configmap", "after-the-restore"))
    b.names(rollout="coxctl restore --in-place")
    b.fails("rollout", "undo", reason="the restore is committed")
    c.coxctl("leave")
    c.join(a)
    contains(b.coxctl(*RESTORE, BACKUP, errors=True), ".db on a")
    a.kubectl("get", "configmap", "after-the-restore")
    a.is_healthy()


def another_node_ends_a_restore_that_was_killed_before_its_commit() -> None:
    for verb, code in ("undo", 0), ("resume", 1):
        a.run_until(*RESTORE, BACKUP, line="preparing the data on b").kill()
        b.names(rollout="coxctl restore --in-place")
        equal(b.coxctl("rollout", verb, check=False)[0], code)
        secrets_are("after")
        a.is_healthy()


def each_call_ends_one_of_two_interrupted_operations() -> None:
    a.run_until(*RESTORE, BACKUP, line="preparing the data on b").kill()
    eventually("the lock expires", lambda: a.run_until("restart", "--all", line="(2 of "), pause=1).kill()
    for node in nodes:
        eventually("it is ready", lambda node=node: node.kubectl("get", "--raw=/readyz"))
    b.fails("rollout", "resume", reason="the restore was discarded")
    b.names(rollout="coxctl restart --all")
    b.coxctl("rollout", "resume")
    a.is_healthy()


def a_standby_catches_up_with_the_specification() -> None:
    standby.coxctl("stop")
    (ROOT / "spec.yaml").write_text(a.coxctl("config", "get") + "event-ttl: 7h\n")
    a.coxctl("config", "apply", ROOT / "spec.yaml")
    equal(standby.coxctl("start", errors=True), "spare is replicating the cluster as a standby\n")
    contains(standby.config.read_text(), "7h")
    a.is_healthy()


def the_saved_data_restores_without_the_record() -> None:
    new = LoopbackHost("new", 16)
    new.create("restore", next(b.state.glob("before-restore-*.db")), "--cluster-key", b.dir / "cluster.key")
    new.is_healthy()
    new.coxctl("stop")


LONG = [
    each_call_ends_one_of_two_interrupted_operations,
    the_saved_data_restores_without_the_record,
    a_standby_catches_up_with_the_specification,
    a_second_run_after_the_commit_keeps_newer_writes,
    a_member_that_misses_the_commit_serves_nothing_until_a_second_run,
    writes_after_an_interruption_are_saved_too,
]
main(
    [
        bad_snapshots_change_nothing,
        it_restores_objects_but_not_keys_and_can_be_undone,
        a_quorum_whose_disks_return_to_before_the_restore_stops,
        a_restored_member_with_an_empty_disk_is_repaired,
        doctor_names_a_member_that_waits_for_a_database,
        another_node_ends_a_restore_that_was_killed_before_its_commit,
        *(LONG if "--long" in sys.argv else []),
    ]
)
