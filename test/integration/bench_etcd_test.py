#!/usr/bin/env python3
"""coxctl bench on a stock etcd, and beside it."""

import json
import pathlib
import re
import shlex
import shutil
import signal
import subprocess

from harness import COXCTL, Skip, contains, equal, eventually, main, run, scratch, stores

etcd, store = stores.Etcd("etcd").start(), stores.Store("store").start()
etcd.ready()
store.ready()
PAGE = pathlib.Path(scratch(), "report.html")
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


def each_operation_writes_as_often_as_the_manual_says():
    writes = dict(get=0, range=0, put=1, insert=1, create=1, cas=1, rmw=1, watch=1, lease=2, queue=2, lock=2)
    flags = "--keys", "3", "--zipf", "--operations", "40", "--clients", "4", "--threads", "2", "--keep", "-o", "json"
    for server in store, etcd:
        for operation, count in writes.items():
            before = server.revision()
            report = run(COXCTL, "bench", "--mix", f"{operation}=1", "--endpoints", server.client, *flags)
            [row] = json.loads(report)["targets"][0]["rows"]
            filled = operation in ("get", "range", "put", "cas", "rmw", "watch")
            equal((row["count"], row["errors"], server.revision() - before), (40, {}, filled + 40 * count), operation)
            equal(len(keys(server)), 40 if operation in ("insert", "create") else 3 * filled, operation)
            server.etcdctl("del", "--prefix", "coxctl-bench/")


def every_operation_works_on_both():
    mix = ",".join(f"{name}=1" for name in "get put insert create cas rmw range delete lease watch queue lock".split())
    flags = "--mix", mix, "--keys", "5", "--watchers", "2", "--rate", "100,200", "--operations", "200", "-o", "json"
    both = "--endpoints", store.client, "--versus", etcd.client, "--timeout-ms", "60000"
    for target in json.loads(run(COXCTL, "bench", *flags, *both, "--report", PAGE))["targets"]:
        equal([(row["count"], row["errors"]) for row in target["rows"]], [(200, {})] * 2, target["name"])
    equal(keys(store) + keys(etcd), [])


def a_browser_draws_the_report_and_shows_a_servers_text_as_text():
    if not shutil.which("chromium"):
        raise Skip("chromium is not installed")
    PAGE.write_text(PAGE.read_text().replace('"version":"', '"version":"\\u003cimg src=x>'))
    flags = ["--headless", "--no-sandbox", "--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND"]
    page = run("chromium", *flags, "--dump-dom", PAGE.as_uri(), env={"HOME": scratch()}, timeout=120)
    drawn = page[page.index("<main>") : page.index("</main>")]
    contains(drawn, "version &lt;img src=x&gt;3.4")
    equal([drawn.count(text) for text in ("<svg", "<img", "NaN", "undefined")], [4, 0, 0, 0])


def keys_that_cannot_be_removed_have_a_cure():
    command = [COXCTL, "bench", "put", "--endpoints", store.client, "--duration", "10m", "--clients", "1"]
    bench = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    eventually("the first keys", lambda: keys(store))
    store.kill()
    bench.send_signal(signal.SIGINT)
    errors = bench.communicate(timeout=100)[1]
    equal(bench.returncode, 1)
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
        each_operation_writes_as_often_as_the_manual_says,
        every_operation_works_on_both,
        a_browser_draws_the_report_and_shows_a_servers_text_as_text,
        keys_that_cannot_be_removed_have_a_cure,
        a_timed_row_stays_below_the_quota,
        a_full_datastore_has_a_cure,
        a_user_needs_only_the_prefix,
    ]
)
