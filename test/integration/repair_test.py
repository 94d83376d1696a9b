#!/usr/bin/env python3
"""A repair costs no more than the damage, and needs only the peer port: docs/fault-model.md."""

import contextlib
import json
import pathlib
import re
import shutil
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from harness import contains, equal, eventually, free_port, grpc, main, run
from harness.stores import Store, coxctl, endpoints, hashes, initial_cluster, root


def snapshot_with(value):
    file = pathlib.Path(root, value + ".db")
    if not file.exists():
        source = Store("source-" + value).start()
        source.ready()
        source.etcdctl("put", "key", value)
        coxctl("snapshot", "save", file, "--endpoints", source.client)
        source.stop()
    return file


def restored(name, *values):
    """Members of one cluster, whose databases hold these values. Their logs cannot rebuild them."""
    members = [Store(f"{name}{i}") for i in range(len(values))]
    for member, value in zip(members, values, strict=True):
        flags = ("--name", member.name, "--initial-cluster", initial_cluster(members), "--data-dir")
        coxctl("snapshot", "restore", snapshot_with("right"), *flags, member.directory)
        coxctl("snapshot", "restore", snapshot_with(value), *flags, member.directory + ".other")
        lose_database(member)
        shutil.move(member.directory + ".other/db", member.directory)
    return members


def lose_database(member):
    shutil.rmtree(member.directory + "/db")


def start(*members):
    for member in members:
        member.start()
    for member in members:
        member.ready()


def kill(*members):
    for member in members:
        member.kill()


def value_of(member):
    return member.etcdctl("get", "key", "--print-value-only").strip()


def has_metric(member, line):
    return f"\n{line}\n" in member.http("/metrics")[1]


def leader_first(members):
    return sorted(members, key=lambda member: not has_metric(member, "etcd_server_is_leader 1"))


def a_member_with_an_old_disk_catches_up():
    members = restored("old", "right", "right", "right")
    start(*members)
    leader, old, _ = leader_first(members)
    old.stop()
    shutil.copytree(old.directory, f"{root}/copy")
    start(old)
    old.etcdctl("put", "key", "acknowledged")
    old.kill()
    shutil.rmtree(old.directory)
    shutil.move(f"{root}/copy", old.directory)
    start(old)
    equal([value_of(old), value_of(leader)], ["acknowledged"] * 2)
    kill(*members)


def has_commit_record(segment, index):
    """Whether the segment has a record of one byte, of type 2, for this index. Format: raft/wal/record.h."""
    return re.search(rb"(?s)\x01\x00\x00\x00.{12}\x02" + re.escape(bytes([index])), segment.read_bytes())


def a_write_that_a_rollback_has_cost_is_saved_by_the_member_that_had_it():
    members = restored("fork", "right", "right", "right")
    start(*members)
    leader, old, behind = leader_first(members)
    kill(old, behind)
    shutil.copytree(old.directory, f"{root}/fork-copy")
    old.start()
    eventually("a write of two members", lambda: leader.etcdctl("put", "key", "lost"))
    kill(old)

    def commit_index():
        with contextlib.suppress(OSError):
            return int(re.search(r"\netcd_server_proposals_committed_total (\d+)", leader.http("/metrics")[1])[1])

    # No entry follows that could carry the commit index.
    before = commit_index()
    segment = max(pathlib.Path(leader.directory).glob("log/*.wal"))
    eventually("the commit record", lambda: has_commit_record(segment, before))
    kill(leader)
    leader.start()
    equal(eventually("the restart", commit_index), before, "the commit index")
    kill(leader)
    shutil.rmtree(old.directory)
    shutil.move(f"{root}/fork-copy", old.directory)
    start(old, behind)
    behind.etcdctl("put", "key", "later")
    leader.start()
    eventually("the saved data", lambda: list(pathlib.Path(leader.directory).glob("diverged-*.db")))
    eventually("one history", lambda: [value_of(member) for member in members] == ["later"] * 3)
    kill(*members)


def a_write_is_dropped_if_its_client_leaves_before_there_is_a_leader():
    alone, *others = members = restored("left", "right", "right", "right")
    start(*members)
    kill(*others)
    eventually("no leader", lambda: has_metric(alone, "etcd_server_has_leader 0"))
    alone.refused("deadline exceeded", "put", "key", "late", "--command-timeout=500ms")
    start(*others)
    alone.etcdctl("put", "other", "value")
    equal(value_of(alone), "right")
    kill(*members)


def two_lost_databases_are_fetched_from_a_member_whose_log_is_behind():
    a, b, behind = members = restored("two", "right", "right", "right")
    start(a, b)
    a.etcdctl("put", "key", "acknowledged")
    kill(a, b)
    for member in a, b:
        lose_database(member)
        member.start()
    status = ("status", "--endpoints", a.client)
    eventually("the warning", lambda: "has lost its database" in coxctl(*status, check=False)[1])
    a.refused("has lost its database", "get", "key", "--consistency=s", "--command-timeout=2s")
    a.refused("has lost its database", "member", "add", "new", "--learner", "--peer-urls=http://127.0.0.1:1")
    start(behind)
    eventually("the repair", lambda: [value_of(member) for member in members] == ["acknowledged"] * 3)
    eventually("equal hashes", lambda: len(hashes(members)) == 1)
    kill(*members)


def a_copy_of_wrong_data_does_not_outvote_the_good_member():
    bad, copy, good = members = restored("copy", "wrong", "right", "right")
    lose_database(copy)
    start(bad, copy)
    kill(bad, copy)
    start(*members)
    eventually("the dispute", lambda: has_metric(good, 'coxswain_hash_checks_total{result="disputed"} 1'), seconds=120)
    equal([value_of(member) for member in members], ["wrong", "wrong", "right"])
    # As docs/troubleshooting.md says.
    kill(bad, copy)
    for member in bad, copy:
        lose_database(member)
    start(bad, copy)
    equal([value_of(member) for member in members], ["right"] * 3)
    kill(*members)


def nothing_is_replaced_until_the_alarm_is_disarmed():
    odd, alarmed, _ = members = restored("held", "wrong", "right", "right")
    pathlib.Path(alarmed.directory, "diverged-20200101T000000Z.db").touch()
    start(*members)
    eventually("the log line", lambda: "run coxctl alarm disarm" in odd.said(), seconds=90)
    equal(value_of(odd), "wrong")
    coxctl("alarm", "disarm", "--endpoints", endpoints(members))
    odd.stop()  # A start brings the next check forward.
    odd.start()
    eventually("the repair", lambda: value_of(odd) == "right", seconds=90)
    kill(*members)


def a_restarted_member_replays_its_log_before_it_responds():
    member = Store("replay")
    start(member)

    def revision(path, **request):
        with urllib.request.urlopen(f"http://{member.client}/v3/{path}", json.dumps(request).encode(), 20) as response:
            return int(json.load(response)["header"]["revision"])

    for _ in range(300):
        last = revision("kv/put", key="aw==")
    member.kill()
    member.start()
    first = 0
    while not first and member.process.poll() is None:
        with contextlib.suppress(OSError):
            first = revision("maintenance/status")
    # The log does not record the commit of its last entry.
    equal(first >= last - 1, True, first)
    member.kill()


def a_new_member_serves_nothing_until_it_has_caught_up():
    """The leader dials the peer URL that the new member has registered, but it listens elsewhere at first."""
    old, new = Store("has-data"), Store("lacks-data")
    start(old)
    for command in "put key secret", "user add root:pw", "user grant-role root root":
        old.etcdctl(*command.split())
    old.etcdctl("member", "add", "lacks-data", "--learner", "--peer-urls", "http://" + new.peer)
    registered, new.peer = new.peer, f"127.0.0.1:{free_port()}"
    new.start("--join", endpoints([old]), "--advertise-peer", "http://" + registered)
    eventually("it listens", lambda: run("curl", "-s", "--noproxy", "*", f"{new.client}/livez") == "ok\n")
    old.etcdctl("auth", "enable")

    read = "KV/Range", b"\x0a\x03key\x38\x01"
    calls = [read, ("Maintenance/Snapshot", None), ("Watch/Watch", None), ("Lease/LeaseLeases", b"")]

    def response_to(call):
        return grpc(new.client, "/etcdserverpb." + call[0], call[1])

    def is_unavailable(response):
        equal(response[:2], ([], 14))
        contains(response[2], "has not caught up")

    # The first calls wait for the data in vain, and later ones fail at once.
    watch = '{"create_request": {"key": "a2V5"}}'
    with ThreadPoolExecutor() as pool:
        held = pool.submit(run, "curl", "-sm30", "--noproxy", "*", f"{new.client}/v3/watch", "-d", watch, check=False)
        for response in pool.map(response_to, calls[:2]):
            is_unavailable(response)
        contains(held.result()[1], "has not caught up")
        equal("created" in held.result()[1], False)
    for call in calls:
        is_unavailable(response_to(call))
    equal(response_to(("Maintenance/Status", b""))[1], 0)

    new.stop()
    new.peer = registered
    new.start()
    get = "get", "key", "--consistency=s", "--print-value-only"
    eventually("it has caught up", lambda: "user name is empty" in response_to(read)[2])
    eventually("it has published itself", lambda: new.client in old.etcdctl("member", "list", "--user=root:pw"))
    old.etcdctl("auth", "disable", "--user=root:pw")
    eventually("it follows", lambda: new.etcdctl(*get) == "secret\n")
    # From now on it needs no leader.
    new.stop()
    old.kill()
    new.start()
    eventually("a stale read", lambda: new.etcdctl(*get) == "secret\n")
    new.kill()


def followers_forward_over_the_peer_port():
    members = restored("closed", "right", "right", "right")
    for member in members:
        member.flags = ("--advertise-client", f"http://127.0.0.1:{free_port()}")
    start(*members)
    follower = leader_first(members)[-1]
    lease = follower.etcdctl("lease", "grant", "60").split()[1]
    contains(follower.etcdctl("lease", "keep-alive", "--once", lease), "TTL(60)")
    contains(follower.etcdctl("lease", "timetolive", lease), "granted with TTL(60s)")
    added = follower.etcdctl("member", "add", "new", "--learner", f"--peer-urls=http://127.0.0.1:{free_port()}")
    follower.refused("in sync with leader", "member", "promote", added.split()[1])
    follower.etcdctl("member", "remove", added.split()[1])
    kill(*members)


main(
    [
        a_member_with_an_old_disk_catches_up,
        a_write_that_a_rollback_has_cost_is_saved_by_the_member_that_had_it,
        a_write_is_dropped_if_its_client_leaves_before_there_is_a_leader,
        two_lost_databases_are_fetched_from_a_member_whose_log_is_behind,
        a_copy_of_wrong_data_does_not_outvote_the_good_member,
        nothing_is_replaced_until_the_alarm_is_disarmed,
        a_restarted_member_replays_its_log_before_it_responds,
        a_new_member_serves_nothing_until_it_has_caught_up,
        followers_forward_over_the_peer_port,
    ]
)
