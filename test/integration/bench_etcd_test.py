#!/usr/bin/env python3
"""coxctl bench on a stock etcd, and beside it."""

import json
import re
import shlex
import subprocess

from harness import COXCTL, contains, equal, eventually, main, run, stores

etcd, store = stores.Etcd("etcd").start(), stores.Store("store").start()
etcd.ready()
store.ready()
SMALL = "--operations", "100", "--clients", "1,10", "--watchers", "3"


def keys(server):
    return server.etcdctl("get", "--prefix", "", "--keys-only").split()


def two_clusters_are_compared_only_with_versus():
    code, output = run(COXCTL, "bench", "--endpoints", f"{store.client},{etcd.client}", check=False)
    equal(code, 1)
    before = [server.revision() for server in (store, etcd)]
    targets = json.loads(run(COXCTL, "bench", *SMALL, "-o", "json", *output.split(", use ")[1].split()))["targets"]
    for server, revision, target in zip((store, etcd), before, targets, strict=True):
        equal((target["name"], target["members"], target["tls"]), (server.client, 1, False))
        equal([row["count"] for row in target["rows"]], [100, 100, 100, 100, 300, 300])
        equal(server.revision() - revision, 401, "the puts, and one deletion")
        equal(keys(server), [])


def keys_that_cannot_be_removed_have_a_cure():
    command = [COXCTL, "bench", "put", "--endpoints", store.client, "--duration", "10m", "--clients", "1"]
    bench = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    eventually("the first keys", lambda: keys(store))
    store.kill()
    table, errors = bench.communicate(timeout=100)
    equal((bench.returncode, table), (1, ""))
    store.start().ready()
    cure = re.search(r"remove them with coxctl (del --prefix \S+/)", errors)[1]
    run(COXCTL, *shlex.split(cure), "--endpoints", store.client)
    equal(keys(store), [])


def a_timed_row_stays_below_the_quota():
    small = stores.Store("small", "--quota-backend-bytes", "8000000").start()
    small.ready()
    large = "--endpoints", small.client, "--value-bytes", "100000", "--clients", "5,5,5", "--duration", "10m"
    equal(run(COXCTL, "bench", "put", *large, errors=True).count("ended early"), 3)
    small.etcdctl("put", "still", "writable")


def a_full_datastore_has_a_cure():
    old = stores.Etcd("old", "--quota-backend-bytes", "4000000").start()
    old.ready()
    at = "--endpoints", old.client
    code, output = run(COXCTL, "bench", "put", *at, "--value-bytes", "100000", "--duration", "10m", check=False)
    equal((code, re.findall(r"coxctl (\w+(?: disarm)?)", output)), (1, ["compact", "status", "defrag", "alarm disarm"]))
    revision = re.search(r"revision=(\d+)", run(COXCTL, "status", *at, check=False)[1])[1]
    for command in f"compact {revision}", "defrag", "alarm disarm":
        run(COXCTL, *command.split(), *at)
    old.etcdctl("put", "writable", "again")


def a_user_needs_only_the_prefix():
    for command in (
        "user add root:secret",
        "user grant-role root root",
        "role add bench",
        "role grant-permission bench --prefix readwrite coxctl-bench/",
        "user add ann:secret",
        "user grant-role ann bench",
        "auth enable",
    ):
        etcd.etcdctl(*command.split())
    both = "--endpoints", store.client, "--versus", etcd.client
    equal(run(COXCTL, "bench", *SMALL, *both, check=False)[0], 1)
    contains(run(COXCTL, "bench", *SMALL, *both, "--versus-user", "ann:secret"), "watch")
    equal(etcd.etcdctl("get", "--prefix", "", "--user", "root:secret"), "")


main(
    [
        two_clusters_are_compared_only_with_versus,
        keys_that_cannot_be_removed_have_a_cure,
        a_timed_row_stays_below_the_quota,
        a_full_datastore_has_a_cure,
        a_user_needs_only_the_prefix,
    ]
)
