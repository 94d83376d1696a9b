#!/usr/bin/env python3
"""All members of a running cluster are replaced, one by one, while it is written to; stores of their own, in clear text."""
import json
from concurrent.futures import ThreadPoolExecutor

from harness import COXCTL, COXSWAIN, contains, equal, eventually, free_port, grpc, main, run, stores
from harness.stores import Load, Store, hashes, initial_cluster, root

olds = [Store(f"m{i}") for i in range(3)]
news = [Store(f"n{i}") for i in range(3)]
living = list(olds)


def endpoints():
    return stores.endpoints(living)


def coxctl(*args, **kw):
    return run(COXCTL, *args, "--endpoints", endpoints(), **kw)


def etcdctl(*args, **kw):
    return stores.etcdctl(endpoints(), *args, **kw)


def members():
    return json.loads(coxctl("member", "list", "-o", "json"))["members"]


def start():
    # Each host has the list in an order of its own.
    for i, s in enumerate(olds):
        s.start("--initial-cluster", initial_cluster(olds[i:] + olds[:i]))
    eventually("the members publish themselves", lambda: len(members()) == 3 and all(m["client_urls"] for m in members()))


def refusals_in_etcds_words():
    for args, text in [(("member", "add", "x", "--peer-urls", "http://" + olds[0].peer), "Peer URLs already exists"),
                       (("member", "remove", "1234"), "member not found"),
                       (("member", "promote", members()[0]["id"]), "can only promote a learner member"),
                       (("member", "update", members()[0]["id"], "--peer-urls", "http://" + olds[0].peer + ",http://" + olds[1].peer),
                        "Peer URLs already exists")]:
        code, out = etcdctl(*args, check=False)
        equal(code != 0, True, args)
        contains(out, text)
    code, out = run(COXSWAIN, "store", "--insecure", "--name", "no", "--data-dir", f"{root}/no", "--listen-peer",
                    f"127.0.0.1:{free_port()}", "--join", "http://" + olds[0].client, check=False)
    equal(code, 1)
    contains(out, "has no member with the peer URL")


def a_removal_does_not_count_on_a_member_that_has_just_stopped():
    leads = next(s["id"] for s in json.loads(coxctl("status", "-o", "json"))["members"] if s["leader"])
    ids = {m["name"]: m["id"] for m in members()}
    leader, stopped, running = sorted(olds, key=lambda s: ids[s.name] != leads)
    stopped.kill()
    contains(run(COXCTL, "member", "remove", ids[running.name], "--endpoints", "http://" + leader.client, check=False)[1], "unhealthy cluster")
    contains(stores.etcdctl(leader.client, "put", "quorum", "kept"), "OK")
    stopped.start().ready()


def concurrent_additions_cannot_share_a_url():
    with ThreadPoolExecutor() as pool:
        results = sorted(pool.map(lambda _: coxctl("member", "add", "--learner", "--peer-urls", "http://127.0.0.1:1", "-o", "json", check=False), range(3)))
    equal([code for code, _ in results], [0, 1, 1], results)
    coxctl("member", "remove", json.loads(results[0][1])["id"])


def a_learner_serves_little(learner):
    """As etcd's: its state, snapshots, and ranges that need no leader."""
    refusal = ([], 9, "etcdserver: rpc not supported for learner")
    for path in ("KV/Put", "Lease/LeaseGrant", "Lease/LeaseTimeToLive", "Lease/LeaseLeases", "Cluster/MemberList", "Maintenance/Alarm",
                 "Maintenance/HashKV", "Maintenance/Defragment", "Auth/Authenticate"):
        equal(grpc(learner.client, "/etcdserverpb." + path), refusal, path)
    for path in ("KV/RangeStream", "Watch/Watch", "Lease/LeaseKeepAlive"):
        equal(grpc(learner.client, "/etcdserverpb." + path, None), refusal, path)
    equal(grpc(learner.client, "/grpc.health.v1.Health/Check")[1], 9)
    equal(grpc(learner.client, "/etcdserverpb.KV/Range", b"\x0a\x01x")[1], 9)
    equal(grpc(learner.client, "/etcdserverpb.KV/Range", b"\x0a\x01x\x38\x01")[1], 0, "a serializable range")
    equal(grpc(learner.client, "/etcdserverpb.Maintenance/Status")[1], 0)
    equal(grpc(learner.client, "/etcdserverpb.Maintenance/Snapshot", None)[1], 0)
    # coxctl asks another member, or says what it is.
    everyone = stores.endpoints([learner, *living])
    contains(run(COXCTL, "member", "list", "--endpoints", everyone), learner.peer)
    contains(run(COXCTL, "lease", "list", "--endpoints", everyone), "")
    contains(run(COXCTL, "status", "--endpoints", everyone), learner.client)
    rows = json.loads(run(COXCTL, "hash", "--endpoints", everyone, "-o", "json"))["members"]
    equal([row.get("learner", False) for row in rows], [True] + [False] * len(living))


load = Load(lambda: living)


def all_members_are_replaced_under_load():
    load.start()
    for old, new in zip(olds, news):
        learner = new is not news[0]
        added = json.loads(coxctl("member", "add", "--peer-urls", "http://" + new.peer, *(["--learner"] if learner else []), "-o", "json"))
        new.start("--join", endpoints())
        eventually(f"{new.name} is there", lambda: any(m["id"] == added["id"] and m["client_urls"] for m in members()))
        if learner:
            a_learner_serves_little(new)
            code, out = run(COXCTL, "get", "x", "--endpoints", "http://" + new.client, check=False)
            contains(out, "rpc not supported for learner")
            code, out = coxctl("member", "add", "--learner", "--peer-urls", "http://127.0.0.1:1", check=False)
            contains(out, "too many learner members in cluster")
            eventually(f"{new.name} is promoted", lambda: coxctl("member", "promote", added["id"]))
        living.append(new)
        at = load.done
        eventually("the load goes on", lambda: load.done > at + 5 or load.failed, seconds=60)
        coxctl("member", "remove", old.name)
        living.remove(old)
        eventually(f"{old.name} ends by itself", lambda: old.process.poll() is not None)
        equal(old.process.returncode, 0, "its exit code")
        contains(old.said(), "this member was removed from the cluster")
    load.end()
    equal(sorted(m["name"] for m in members()), ["n0", "n1", "n2"])


def nothing_is_lost_and_all_agree():
    load.held()
    eventually("the hashes agree", lambda: len(hashes(living)) == 1)


def a_member_that_joined_restarts_from_its_own_directory():
    n = news[1]
    n.stop()
    n.start()  # no --join: who it is stands in its directory
    eventually("it is back", lambda: run(COXCTL, "get", "load/000000", "--endpoints", "http://" + n.client).endswith("\n0\n"))


def a_leader_gets_another_address():
    """First the others are told, as etcd's guide has it; until it is started there all goes on."""
    status = json.loads(stores.coxctl("status", "--endpoints", endpoints(), "-o", "json"))["members"]
    leads = next(s["id"] for s in status if s["leader"])
    leader = next(n for n in living if next(m["id"] for m in members() if m["name"] == n.name) == leads)
    leader.peer = f"127.0.0.1:{free_port()}"
    coxctl("member", "update", leads, "--peer-urls", "http://" + leader.peer)
    for i in range(20):
        run(COXCTL, "put", "moved", str(i), "--endpoints", "http://" + leader.client)
    leader.stop()
    leader.start()
    eventually("it is back", lambda: run(COXCTL, "get", "moved", "--endpoints", "http://" + leader.client).endswith("\n19\n"))


def a_removed_member_does_not_start_again():
    old = olds[0]
    old.start()
    equal(old.process.wait(20), 1)
    contains(old.said(), "this member was removed from the cluster; to add it again, run coxctl member add")


def a_store_alone_becomes_a_cluster():
    """It serves all the while, though a majority of two would need the second."""
    grown = [Store(f"g{i}") for i in range(3)]
    grown[0].start().ready()
    load = Load(lambda: grown[:1])
    load.start()
    for n, new in enumerate(grown[1:], 2):
        stores.etcdctl(grown[0].client, "member", "add", new.name, "--peer-urls", "http://" + new.peer)
        new.start("--join", "http://" + grown[0].client)
        stores.wait_for_voters(grown[0], n)
    load.end()
    load.held()
    grown[0].kill()
    eventually("the others go on", lambda: "OK" in stores.etcdctl(stores.endpoints(grown[1:]), "put", "x", "y"))


if __name__ == "__main__":
    main([start, refusals_in_etcds_words, a_removal_does_not_count_on_a_member_that_has_just_stopped, concurrent_additions_cannot_share_a_url,
          all_members_are_replaced_under_load, nothing_is_lost_and_all_agree,
          a_member_that_joined_restarts_from_its_own_directory, a_leader_gets_another_address, a_store_alone_becomes_a_cluster, a_removed_member_does_not_start_again])
