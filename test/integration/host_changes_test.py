#!/usr/bin/env python3
"""coxctl init, join, restore and leave are killed half-way, and changes of members wait for other operations."""

import json
import os
from collections.abc import Callable, Sequence

from harness import contains, equal, eventually, main
from harness.loopback import ROOT, LoopbackHost

a, b, c, spare = (LoopbackHost(name, 11 + i) for i, name in enumerate(["a", "b", "c", "spare"]))
INIT = "init", "--set=shutdown-delay-duration: 0s"
LOCK = "/coxswain/lock"


def kill_when(host: LoopbackHost, command: Sequence[object], has_reached: Callable[[], object]) -> None:
    """At the latest, the command stops where it opens the server's log."""
    host.state.mkdir(parents=True)
    os.mkfifo(host.state / "log")
    process = host.in_background(*command, *host.where)
    eventually("the command is that far", has_reached, 60, 0.001)
    process.kill()
    process.wait()
    (host.state / "log").unlink()


def is_prepared(host: LoopbackHost) -> bool:
    return (host.dir / "unfinished").exists() and json.loads(host.read("unfinished"))["isPrepared"]


def a_second_init_completes_the_first() -> None:
    kill_when(a, INIT, lambda: is_prepared(a))
    key = a.read("cluster.key")
    a.fails("init", *a.where, "--set=event-ttl: 2h", reason="already a control-plane node")
    a.fails(*INIT, *a.where, "--state-dir", ROOT / "elsewhere", reason="already a control-plane node")
    contains(a.create(*INIT, errors=True), "only its start remains")
    equal(a.read("cluster.key"), key)
    a.is_healthy()
    a.fails(*INIT, *a.where, reason="already a control-plane node")


def a_join_that_has_not_added_its_member_begins_again_with_the_same_token() -> None:
    a.coxctl("put", LOCK, "coxctl upgrade")
    join = a.coxctl("token", "create").split()[1:]
    process = b.in_background(*join, *b.where)
    eventually("it has its files", (b.dir / "admin.kubeconfig").exists, 60)
    b.fails("leave", "--force", reason="another coxctl command is changing")
    process.kill()
    process.wait()
    for command in ["start"], ["rollout", "resume"], ["recover"], ["doctor", "--timeout=1s"]:
        b.fails(*command, reason="repeat that command")
    a.coxctl("del", LOCK)
    (b.state / "data/db").mkdir(parents=True)
    contains(b.create(*join, errors=True), "left incomplete files")
    equal(len(list(b.state.glob("data-*/db"))), 1, "a database that someone has put there")
    b.names(redundancy="two voting members")


def doctor_names_a_join_that_was_killed_before_its_start() -> None:
    kill_when(c, a.coxctl("token", "create").split()[1:], lambda: is_prepared(c))
    c.names(rollout="coxctl join has not finished")
    contains(c.coxctl("rollout", "resume", errors=True), "coxctl join is complete")
    c.is_healthy()


def a_change_of_members_has_a_dry_run_and_takes_the_lock() -> None:
    contains(a.coxctl("member", "remove", "c", "--dry-run"), "remove member")
    a.coxctl("put", LOCK, "coxctl upgrade")
    a.fails("member", "remove", "c", reason="coxctl upgrade is running")
    equal(len(json.loads(a.coxctl("member", "list", "-o=json"))["members"]), 3)
    a.coxctl("member", "remove", "c", "--force")
    a.coxctl("del", LOCK)


def a_node_whose_member_is_removed_leaves_without_force() -> None:
    c.coxctl("leave")
    equal(c.dir.exists(), False)


def a_join_that_is_given_up_leaves_no_key() -> None:
    a.coxctl("put", LOCK, "coxctl upgrade")
    process = c.in_background(*a.coxctl("token", "create").split()[1:], *c.where)
    eventually("it has its files", (c.dir / "admin.kubeconfig").exists, 60)
    process.kill()
    process.wait()
    a.coxctl("del", LOCK)
    c.coxctl("leave", "--force")
    equal(list(c.dir.glob("*")), [])


def a_killed_restore_never_starts_an_empty_cluster() -> None:
    a.kubectl("create", "configmap", "kept")
    a.coxctl("snapshot", "save", ROOT / "backup.db")
    restore = "restore", ROOT / "backup.db", "--drill", "--cluster-key", a.dir / "cluster.key"
    kill_when(spare, restore, spare.config.exists)
    if not is_prepared(spare):
        spare.fails("start", reason="coxctl restore has not finished")
    spare.create(*restore)
    contains(spare.kubectl("get", "configmaps"), "kept")
    spare.is_healthy()


main(
    [
        a_second_init_completes_the_first,
        a_join_that_has_not_added_its_member_begins_again_with_the_same_token,
        doctor_names_a_join_that_was_killed_before_its_start,
        a_change_of_members_has_a_dry_run_and_takes_the_lock,
        a_node_whose_member_is_removed_leaves_without_force,
        a_join_that_is_given_up_leaves_no_key,
        a_killed_restore_never_starts_an_empty_cluster,
    ]
)
