#!/usr/bin/env python3
"""No empty, partial or foreign data directory splits a cluster, and a member whose data differs repairs itself."""

import contextlib
import http.client
import itertools
import json
import pathlib
import re
import shutil
import threading
import urllib.parse

from harness import contains, equal, eventually, main
from harness.api import Credentials
from harness.loopback import API_PORT, PEER_PORT, LoopbackHost
from harness.stores import Etcd, Store, coxctl, endpoints, hashes, initial_cluster, root, wait_for_voters


def new_host(name, number):
    host = LoopbackHost(name, number)
    host.kubectl_flags = ["--request-timeout=5s"]
    return host


def status_of(host, method, path, content_type, body):
    with contextlib.closing(Credentials(host.kubeconfig).client(f"{host.address}:{API_PORT}", timeout=10)) as api:
        return api.exchange(method, path, {"Content-Type": content_type, "Accept": "application/yaml"}, body)[0]


def oversized_requests():
    """(method, path, content type, body, status) of requests that build far more than they send."""
    deep = "a0: &a0 0\n" + "".join(f"a{i + 1}: &a{i + 1} {'[' * 500}*a{i}{']' * 500}\n" for i in range(200))
    wide = f"a: &a {'x' * 100_000}\nb: [{','.join(['*a'] * 4000)}]\n"
    wrap = [
        {"op": "add", "path": "/b", "value": json.loads("[" * 500 + "]" * 500)},
        {"op": "move", "from": "/a", "path": "/b" + "/0" * 500},
        {"op": "move", "from": "/b", "path": "/a"},
    ]
    patch = json.dumps([{"op": "add", "path": "/a", "value": 0}, *wrap * 200])
    pods = "/api/v1/namespaces/default/pods"
    return [
        ("GET", "/api/v1/nodes/" + urllib.parse.quote(deep, safe="[]*&:"), "", None, 404),
        ("POST", pods, "application/yaml", deep, 400),
        ("POST", pods, "application/yaml", wide, 400),
        ("PATCH", "/api/v1/namespaces/default", "application/json-patch+json", patch, 413),
        ("POST", pods, "application/json", '{"spec":{"containers":[' + ",".join(["{}"] * 900_000) + "]}}", 413),
    ]


def a_single_node_without_its_data_stops():
    host = new_host("single", 21)
    try:
        host.create("init", "--set", "shutdown-delay-duration: 0s")
        host.coxctl("stop")
        # As earlier releases wrote it.
        with (host.dir / "config.yaml").open("a") as config:
            config.write(f"initial-cluster: single=https://{host.address}:{PEER_PORT}\n")
        data = host.state / "data"
        kept = data.rename(host.dir / "unmounted")
        contains(host.coxctl("start", check=False)[1], "is empty, and this node knows no other member")
        (host.dir / "peers").unlink()
        contains(host.coxctl("start", check=False)[1], "is empty, and this node knows no other member")
        kept.replace(data)
        host.coxctl("start")
    finally:
        host.coxctl("stop", check=False)


def each_host_in_turn_loses_its_disk_and_no_write_is_lost():
    hosts = [new_host(f"host{i}", 10 + i) for i in (1, 2, 3)]
    acknowledged, done = set(), threading.Event()

    def write():
        for i in range(1_000_000):
            if done.wait(0.05):
                return
            if hosts[i % 3].kubectl("create", "configmap", f"write-{i}", check=False)[0] == 0:
                acknowledged.add(f"configmap/write-{i}")

    requests, rejected = oversized_requests(), set()

    def send_oversized():
        for host, (i, (*request, status)) in zip(itertools.cycle(hosts), itertools.cycle(enumerate(requests))):
            if done.wait(0.1):
                return
            with contextlib.suppress(OSError, http.client.HTTPException):
                if status_of(host, *request) == status:
                    rejected.add(i)

    writer = threading.Thread(target=write)
    try:
        told = hosts[0].create("init", "--set", "shutdown-delay-duration: 0s")
        for host in hosts[1:]:
            host.create(*re.search(r"^coxctl (join .*)$", told, re.M).group(1).split())
        writer.start()
        threading.Thread(target=send_oversized).start()
        for host in hosts:
            before = len(acknowledged)
            eventually("writes", lambda before=before: len(acknowledged) > before + 3)
            host.coxctl("stop")
            shutil.rmtree(host.state / "data")
            host.coxctl("start")
            eventually("the repair", lambda host=host: "repair complete" in host.read("state/log"))
        eventually("each oversized request is rejected", lambda: len(rejected) == len(requests))
        done.set()
        writer.join()
        for host in hosts:
            equal(" crash: " in host.read("state/log"), False, host.name)
            equal(acknowledged - set(host.kubectl("get", "configmaps", "-o", "name").split()), set(), host.name)
        equal(hosts[0].coxctl("alarm", "list"), "")
    finally:
        done.set()
        for host in hosts:
            host.coxctl("stop", "--force", check=False)


def is_refused(store, *texts):
    equal(store.start().process.wait(30), 1)
    for text in texts:
        contains(store.said().splitlines()[-1], text)


def a_directory_of_etcd_is_refused_with_the_command_that_converts_it():
    etcd = Etcd("etcd").start()
    etcd.ready()
    etcd.etcdctl("put", "key", "value")
    etcd.etcdctl("snapshot", "save", f"{root}/etcd.db")
    etcd.stop()
    store, converted = Store("on-etcd"), Store("converted")
    etcd.etcdctl("snapshot", "restore", f"{root}/etcd.db", "--data-dir", store.directory)
    file = f"{store.directory}/member/snap/db"
    is_refused(store, "holds etcd's files", "coxctl snapshot restore", file)
    equal([entry.name for entry in pathlib.Path(store.directory).iterdir()], ["member"])
    restore = ("--data-dir", converted.directory, "--name", converted.name, "--skip-hash-check")
    coxctl("snapshot", "restore", file, *restore, "--initial-cluster", initial_cluster([converted]))
    converted.start().ready()
    contains(converted.etcdctl("get", "key"), "value")
    converted.stop()


def a_part_of_a_directory_is_refused():
    whole = Store("whole").start()
    whole.ready()
    whole.stop()
    for kept, missing in (
        (["identity"], "the Raft log"),
        (["identity", "db"], "the Raft log"),
        (["db", "log"], "the identity file"),
        (["db"], "the identity file"),
    ):
        part = Store("-".join(kept))
        ignored = {"identity", "db", "log"} - set(kept)
        shutil.copytree(whole.directory, part.directory, ignore=shutil.ignore_patterns(*ignored))
        is_refused(part, f"{missing} is missing")


def has_repaired_itself(member, members, lost):
    """It holds the cluster's data again, and `lost` is in the file that it kept."""
    all_of = ("--endpoints", endpoints(members))
    eventually("the alarm", lambda: "DIVERGED" in coxctl("alarm", "list", *all_of, check=False)[1], seconds=60)
    eventually("the repair", lambda: "repair complete" in member.said())
    member.etcdctl("put", "after", "the repair")
    eventually("equal hashes", lambda: len(hashes(members)) == 1)
    contains(coxctl("status", *all_of), "DIVERGED")
    eventually("the metric", lambda: 'coxswain_alarm_active{alarm="DIVERGED"} 1' in member.http("/metrics")[1])
    equal(member.http("/health")[0], 200)
    (file,) = pathlib.Path(member.directory).glob("diverged-*.db")
    reader = Store(member.name + "-reader")
    restore = ("--data-dir", reader.directory, "--name", reader.name)
    coxctl("snapshot", "restore", file, *restore, "--initial-cluster", initial_cluster([reader]))
    reader.start().ready()
    contains(reader.etcdctl("get", "key"), lost)
    equal(lost in member.etcdctl("get", "key"), False)
    for store in (reader, *members):
        store.kill()


def a_founder_with_its_own_flags_gives_up_its_second_cluster():
    members = [Store(f"grown{i}") for i in range(3)]
    founder = members[0].start()
    founder.ready()
    for count, member in enumerate(members[1:], 2):
        at_founder = ("--endpoints", endpoints([founder]))
        coxctl("member", "add", "--peer-urls", f"http://{member.peer}", *at_founder)
        member.start("--join", endpoints([founder])).ready()
        wait_for_voters(founder, count)
    founder.etcdctl("put", "key", "real")
    for member in members:
        member.stop()
    shutil.rmtree(founder.directory)
    founder.start().ready()
    founder.etcdctl("put", "key", "astray")
    for member in members[1:]:
        member.start()
    has_repaired_itself(founder, members, "astray")


def a_member_with_other_data_is_found_by_its_hash():
    # Two sources with the same revisions, and another value.
    for value in ("common", "differs"):
        source = Store(f"source-{value}").start()
        source.ready()
        source.etcdctl("put", "key", value)
        coxctl("snapshot", "save", f"{root}/{value}.db", "--endpoints", endpoints([source]))
        source.stop()
    members = [Store(f"hashed{i}") for i in range(3)]

    def restore(value, member, directory):
        flags = ("--data-dir", directory, "--name", member.name, "--initial-cluster", initial_cluster(members))
        coxctl("snapshot", "restore", f"{root}/{value}.db", *flags)

    for member in members:
        restore("common", member, member.directory)
    odd = members[1]
    restore("differs", odd, f"{root}/odd")
    shutil.rmtree(f"{odd.directory}/db")
    shutil.move(f"{root}/odd/db", odd.directory)
    # It does not serve again before it has saved its data, for which these files leave no room.
    earlier = [pathlib.Path(odd.directory, f"diverged-2020010{day}T000000Z.db") for day in (1, 2, 3)]
    for file in earlier:
        file.touch()
    for member in members:
        member.start()
    equal(odd.process.wait(60), 1)
    is_refused(odd, "diverged repeatedly")
    for file in earlier:
        file.unlink()
    odd.start()
    has_repaired_itself(odd, members, "differs")
    equal([m.name for m in members if "differs from that of a quorum" in m.said()], [odd.name])


main(
    [
        a_single_node_without_its_data_stops,
        each_host_in_turn_loses_its_disk_and_no_write_is_lost,
        a_directory_of_etcd_is_refused_with_the_command_that_converts_it,
        a_part_of_a_directory_is_refused,
        a_founder_with_its_own_flags_gives_up_its_second_cluster,
        a_member_with_other_data_is_found_by_its_hash,
    ]
)
