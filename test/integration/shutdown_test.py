#!/usr/bin/env python3
"""An API server that shuts down sends its clients elsewhere, instead of waiting for its drain timeout."""

import http.client
import json
import os
import signal
import time
import urllib.parse

from harness import Cluster, contains, equal, eventually, main

cluster = Cluster("--insecure", "--set", "shutdown-delay-duration: 1m")
leaving, staying, third = cluster.status()["members"]
MAPS = "/api/v1/namespaces/default/configmaps"


def port(member):
    return urllib.parse.urlsplit(member["api"]).port


def send(member, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port(member), timeout=20)
    connection.request("POST" if body else "GET", path, body and json.dumps(body), {"content-type": "application/json"})
    return connection


def call(*request):
    return json.load(send(*request).getresponse())


def endpoint_ports():
    subsets = call(staying, "/api/v1/namespaces/default/endpoints/kubernetes")["subsets"]
    return {subset["ports"][0]["port"] for subset in subsets}


def during_the_delay_watches_end_and_the_endpoint_is_withdrawn():
    eventually("all servers are endpoints", lambda: len(endpoint_ports()) == 3)
    connection = send(leaving, MAPS + "?watch=1&allowWatchBookmarks=true")
    watch = connection.getresponse()
    os.kill(leaving["pid"], signal.SIGTERM)
    equal(json.loads(watch.read().splitlines()[-1])["type"], "BOOKMARK")
    equal(connection.sock.recv(1), b"", "the keep-alive connection is closed")
    eventually("its endpoint is withdrawn", lambda: endpoint_ports() == {port(staying), port(third)})
    equal(call(leaving, MAPS)["kind"], "ConfigMapList")


def refuses_connections():
    try:
        send(leaving, "/livez").close()
    except ConnectionError:
        return True
    return False


def revision():
    return int(call(leaving, MAPS)["metadata"]["resourceVersion"])


def is_quiet():
    before = revision()
    time.sleep(1)
    return call(staying, MAPS)["items"] and revision() - before < 4


def a_watch_that_would_begin_after_the_delay_is_rejected():
    eventually("the controllers have made their first writes", is_quiet)
    ahead = 20
    version = revision() + ahead
    waiting = send(leaving, f"{MAPS}?watch=1&resourceVersion={version}")
    call(leaving, MAPS)  # by now, the server has read the watch request
    os.kill(leaving["pid"], signal.SIGTERM)
    eventually("the listener is closed", refuses_connections)
    for write in [send(staying, MAPS, {"metadata": {"generateName": "m"}}) for _ in range(ahead)]:
        equal(write.getresponse().status, 201)
    response = waiting.getresponse()
    equal((response.status, response.headers["retry-after"]), (429, "1"))
    contains(response.read().decode(), "shutting down")


try:
    main(
        [
            during_the_delay_watches_end_and_the_endpoint_is_withdrawn,
            a_watch_that_would_begin_after_the_delay_is_rejected,
        ]
    )
finally:
    # A graceful stop would wait for the delay.
    for member in (staying, third):
        os.kill(member["pid"], signal.SIGKILL)
