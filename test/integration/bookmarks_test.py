#!/usr/bin/env python3
"""Periodic bookmarks must not come as one burst, which would stall the server."""

import http.client
import select
import time
import urllib.parse

from harness import Cluster, contains, equal, main


def connections_of_one_user_get_their_bookmarks_at_different_times():
    cluster = Cluster("--insecure", "--members", 1)
    address = urllib.parse.urlsplit(cluster.status()["members"][0]["api"]).netloc
    watches = []
    for _ in range(400):
        connection = http.client.HTTPConnection(address, timeout=20)
        connection.request("GET", "/api/v1/podtemplates?watch=1&allowWatchBookmarks=true")
        watches.append(connection.getresponse())
    first = select.select(watches, [], [], 90)[0][0]
    contains(first.readline().decode(), "BOOKMARK")
    time.sleep(1)
    served = len(select.select(watches, [], [], 0)[0])
    equal(served < 200, True, f"{served} bookmarks within a second")


main([connections_of_one_user_get_their_bookmarks_at_different_times])
