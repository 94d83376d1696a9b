#!/usr/bin/env python3
"""Periodic work must not come as one burst, which would stall the server."""

import base64
import collections
import http.client
import itertools
import json
import select
import time

from harness import Cluster, contains, equal, eventually, main

member = Cluster("--insecure", "--members", 1, "--set", "max-txn-ops: 1000").status()["members"][0]


def send(server, path, body=None):
    connection = http.client.HTTPConnection(member[server].removeprefix("http://"), timeout=20)
    connection.request("POST" if body else "GET", path, body and json.dumps(body), {"content-type": "application/json"})
    response = connection.getresponse()
    equal(response.status // 100, 2, path)
    return response


def etcd(method, **request):
    return json.load(send("client", "/v3/" + method, request))


def key(text):
    return base64.b64encode(text.encode()).decode()


def under(directory, **options):
    return etcd("kv/range", key=key(directory + "/"), range_end=key(directory + "0"), **options)


def connections_of_one_user_get_their_bookmarks_at_different_times():
    watches = [send("api", "/api/v1/podtemplates?watch=1&allowWatchBookmarks=true") for _ in range(400)]
    first = select.select(watches, [], [], 90)[0][0]
    contains(first.readline().decode(), "BOOKMARK")
    time.sleep(1)
    served = len(select.select(watches, [], [], 0)[0])
    equal(served < 200, True, f"{served} bookmarks within a second")


def few_events_share_a_lease():
    event = {"metadata": {"generateName": "e"}, "involvedObject": {"namespace": "default"}}
    for _ in range(600):
        send("api", "/api/v1/namespaces/default/events", event).read()
    leases = collections.Counter(kv["lease"] for kv in under("/registry/events/default")["kvs"])
    equal(len(leases) <= 4 and max(leases.values()) <= 500, True, str(leases))


def leases_are_filled():
    """Their TTL outlasts a stall of the host, and passes while the next test waits for a bookmark."""
    global filled

    def fill(lease, directory, keys):
        etcd("lease/grant", ID=lease, TTL=10)
        puts = [{"request_put": {"key": key(f"{directory}/{lease}/{i}"), "lease": lease}} for i in range(keys)]
        etcd("kv/txn", success=puts)
        for earlier in range(1, lease + 1):
            etcd("lease/keepalive", ID=earlier)

    for lease in range(1, 16):
        fill(lease, "large", 1000)
    fill(16, "lock", 1)
    filled = int(under("lock")["header"]["revision"])


def large_leases_expire_in_turn_and_a_small_one_overtakes_them():
    eventually("all expire", lambda: "count" not in under("large", count_only=True) and "count" not in under("lock"))
    unlocked = next(at for at in itertools.count(filled) if "count" not in under("lock", revision=at))
    contains(under("large", revision=unlocked, count_only=True), "count")


main(
    [
        leases_are_filled,
        connections_of_one_user_get_their_bookmarks_at_different_times,
        large_leases_expire_in_turn_and_a_small_one_overtakes_them,
        few_events_share_a_lease,
    ]
)
