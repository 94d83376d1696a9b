#!/usr/bin/env python3
"""A member exits exactly when its removal has committed. One without data asks its peers before it founds a cluster."""

import contextlib
import json
import math
import os
import shutil
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from harness import COXCTL, contains, equal, eventually, free_port, grpc, main, run
from harness.stores import Store, coxctl, endpoints, initial_cluster, root, start_cluster, wait_for_voters

REMOVED = "this member was removed from the cluster"


class Network:
    """Relays the peers' connections, until those of the member `suspect` have carried a text or a number of bytes."""

    def __init__(self):
        self.healed = threading.Event()
        self.heal()

    def heal(self):
        self.suspect, self.is_isolated = None, False
        self.healed.set()

    def isolate(self, member, at=None, after_bytes=math.inf):
        self.healed.clear()
        self.trigger, self.budget, self.suspect = at, after_bytes, int(member, 16)

    def url_of(self, store):
        listener = socket.create_server(("127.0.0.1", free_port()))

        def accept():
            while True:
                threading.Thread(target=self.connect, args=(listener.accept()[0], store), daemon=True).start()

        threading.Thread(target=accept, daemon=True).start()
        return f"http://127.0.0.1:{listener.getsockname()[1]}"

    def connect(self, dialer, store):
        host, port = store.peer.split(":")
        with contextlib.suppress(OSError, struct.error), dialer, socket.create_connection((host, port)) as dialed:
            # The frame's header, and the Hello's cluster, sender and receiver.
            ends = struct.unpack("<19xQxQ", dialer.recv(36, socket.MSG_PEEK).ljust(36, b"\0"))
            threading.Thread(target=self.relay, args=(dialed, dialer, ends), daemon=True).start()
            self.relay(dialer, dialed, ends)

    def relay(self, source, target, ends):
        seen = b""
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                seen = seen[-100:] + data
                if self.suspect in ends:
                    self.budget -= len(data)
                    if self.is_isolated or self.budget < 0 or (self.trigger and self.trigger in seen):
                        self.is_isolated = True
                        # Closing now would reset the connection, and discard what the receiver has not read yet.
                        self.healed.wait()
                        break
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


network = Network()


def relayed(name):
    store = Store(name)
    store.url = network.url_of(store)
    store.flags = ("--advertise-peer", store.url)
    return store


def at(member, *args, **kw):
    return coxctl(*args, "--endpoints", endpoints([member]), **kw)


def status(member):
    return json.loads(member.etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]


def id_of(member):
    return f"{status(member)['header']['member_id']:x}"


def add(member, url):
    return json.loads(at(member, "member", "add", "--peer-urls", url, "-o", "json"))["id"]


def cluster(name):
    members = start_cluster([Store(f"{name}{i}") for i in range(3)])
    wait_for_voters(members[0], 3)
    return members


def restored_cluster(name):
    source = Store(name).start()
    source.ready()
    source.etcdctl("put", "key", "restored")
    at(source, "snapshot", "save", f"{root}/{name}.db")
    source.kill()
    members = [Store(f"{name}{i}") for i in range(3)]
    for m in members:
        flags = ("--data-dir", m.directory, "--name", m.name, "--initial-cluster", initial_cluster(members))
        run(COXCTL, "snapshot", "restore", f"{root}/{name}.db", *flags)
    start_cluster(members)
    wait_for_voters(members[0], 3)
    return members


def lose_disk(member):
    member.kill()
    shutil.rmtree(member.directory)


def start_with_first_flags(member, members, *flags):
    return member.start("--initial-cluster", initial_cluster(members), *flags)


def kill(*members):
    for member in members:
        member.kill()


def socket_is_open(member):
    host, port = member.client.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def exit_code(member):
    eventually(f"{member.name} exits", lambda: member.process.poll() is not None)
    return member.process.returncode


def a_removal_that_is_not_committed_changes_nothing():
    members = [relayed(f"void{i}") for i in range(3)]
    for member in members:
        member.start("--initial-cluster", ",".join(f"{m.name}={m.url}" for m in members))
    wait_for_voters(members[0], 3)
    leader, other, _ = sorted(members, key=lambda m: int(id_of(m), 16) != status(m)["leader"])
    own = id_of(leader)
    network.isolate(own, at=other.url.encode())
    with ThreadPoolExecutor() as pool:
        removal = pool.submit(at, leader, "member", "remove", own, check=False)
        eventually("the entry is sent", lambda: network.is_isolated)
        contains(grpc(leader.client, "/etcdserverpb.Cluster/MemberList")[0][0], leader.url.encode())
    equal(removal.result()[0], 1)
    equal(REMOVED in leader.said(), False)
    other.etcdctl("put", "key", "value")
    leader.stop()
    leader.start()
    eventually("it starts", lambda: status(leader))
    network.heal()
    leader.ready()
    wait_for_voters(leader, 3)
    kill(*members)


def a_new_member_is_not_removed_by_the_past_and_serves_no_stream():
    network.heal()
    first, new = relayed("replay0").start(), relayed("replay1")
    first.ready()
    for i in range(4):
        first.etcdctl("put", f"large{i}", stdin="x" * 900_000)
    network.isolate(add(first, new.url), after_bytes=3_000_000)
    new.start("--join", endpoints([first]))
    eventually("it starts", lambda: socket_is_open(new))
    progress_request = b"\x1a\x00"
    equal(grpc(new.client, "/etcdserverpb.Watch/Watch", progress_request)[:2], ([], 14))
    eventually("it has only the past", lambda: network.is_isolated and status(new)["raftIndex"] > 1)
    new.stop()
    new.start()
    eventually("it starts", lambda: socket_is_open(new))
    network.heal()
    wait_for_voters(first, 2)
    equal(REMOVED in new.said(), False)
    kill(first, new)


def a_member_that_lags_does_not_remove_a_new_one():
    members = cluster("lag")
    first, second, lagging = members
    new = Store("lag3")
    lagging.stop()
    added = json.loads(at(first, "member", "add", "--learner", "--peer-urls", "http://" + new.peer, "-o", "json"))
    new.start("--join", endpoints([first]))
    eventually("it has caught up", lambda: new.etcdctl("get", "key", "--consistency=s") == "")
    kill(first, second, new)
    lagging.start()
    new.start()
    eventually(
        "the first ping", lambda: socket_is_open(new) and "round_trip_time_seconds_count{" in new.http("/metrics")[1]
    )
    first.start().ready()
    eventually("it is promoted", lambda: at(first, "member", "promote", added["id"]))
    new.ready()
    kill(new, *members)


def a_member_that_was_away_exits_and_stays_down():
    members = cluster("away")
    first, second, away = members
    gone = id_of(away)
    away.stop()
    shutil.copytree(away.directory, f"{root}/old-disk")
    eventually("the removal", lambda: at(first, "member", "remove", gone))
    equal(exit_code(away.start()), 0)
    contains(away.said(), REMOVED)
    # It needs nobody to tell it again.
    kill(first, second)
    equal(exit_code(away.start()), 1)
    contains(away.said().splitlines()[-1], REMOVED)
    # systemd's unit does not restart it with this status.
    with mock.patch.dict(os.environ, NOTIFY_SOCKET=f"{root}/no-socket"):
        equal(exit_code(away.start()), os.EX_CONFIG)

    # With an old disk, it knows only an address that another member has taken since, and there is no quorum.
    first.start()
    second.start().ready()
    at(first, "member", "remove", id_of(second))
    equal(exit_code(second), 0)
    shutil.rmtree(second.directory)
    add(first, "http://" + second.peer)
    second.start("--join", endpoints([first]))
    wait_for_voters(first, 2)
    first.kill()
    shutil.rmtree(away.directory)
    shutil.move(f"{root}/old-disk", away.directory)
    equal(exit_code(away.start()), 0)
    second.kill()


def a_joint_change_ends_the_running_and_the_absent():
    members = cluster("joint")
    stays, running, absent = members
    gone = f"{id_of(running)},{id_of(absent)}"
    absent.stop()
    eventually("the change", lambda: at(stays, "member", "change", "--remove", gone) is not None)
    equal(exit_code(running), 0)
    equal(exit_code(absent.start()), 0)
    stays.etcdctl("put", "key", "value")
    stays.kill()


def an_emptied_member_starts_only_as_what_the_cluster_lists():
    members = cluster("listed")
    first, _, emptied = members
    gone = id_of(emptied)
    lose_disk(emptied)
    eventually("the removal", lambda: at(first, "member", "remove", gone))
    equal(exit_code(start_with_first_flags(emptied, members)), 1)
    contains(emptied.said().splitlines()[-1], "has no member with the peer URL")
    added = eventually("the addition", lambda: add(first, "http://" + emptied.peer))
    start_with_first_flags(emptied, members).ready()
    equal(id_of(emptied), added)
    kill(*members)


def an_emptied_member_of_a_restored_cluster_is_repaired():
    members = restored_cluster("restored")
    lose_disk(members[0])
    start_with_first_flags(members[0], members).ready()
    contains(members[0].etcdctl("get", "key"), "restored")
    equal([m.name for m in members if "mismatch" in m.said()], [])
    kill(*members)


def it_is_also_repaired_if_it_starts_before_its_peers():
    emptied, *others = members = restored_cluster("early")
    kill(*others)
    lose_disk(emptied)
    start_with_first_flags(emptied, members)
    eventually("it starts", lambda: socket_is_open(emptied))
    for member in others:
        member.start()
    emptied.ready()
    contains(emptied.etcdctl("get", "key"), "restored")
    equal(at(emptied, "alarm", "list"), "")

    # Another token asks for another cluster.
    lose_disk(emptied)
    start_with_first_flags(emptied, members, "--cluster-token", "another")
    own = eventually("it starts", lambda: status(emptied))["header"]["cluster_id"]
    equal(own == status(others[0])["header"]["cluster_id"], False, "it has joined")
    kill(*members)


main(
    [
        a_removal_that_is_not_committed_changes_nothing,
        a_new_member_is_not_removed_by_the_past_and_serves_no_stream,
        a_member_that_lags_does_not_remove_a_new_one,
        a_member_that_was_away_exits_and_stays_down,
        a_joint_change_ends_the_running_and_the_absent,
        an_emptied_member_starts_only_as_what_the_cluster_lists,
        an_emptied_member_of_a_restored_cluster_is_repaired,
        it_is_also_repaired_if_it_starts_before_its_peers,
    ]
)
