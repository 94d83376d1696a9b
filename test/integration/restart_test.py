#!/usr/bin/env python3
"""What keeps reconnecting kubelets from repeating their requests."""

import contextlib
import http.client
import json
import re
import sys
import time

import stores
from harness import COXSWAIN, SOURCE, Cluster, equal, eventually, free_port, main

sys.path.insert(0, str(SOURCE / "test/conformance"))
from servers import api_of

FLOW = "/apis/flowcontrol.apiserver.k8s.io/v1"
REVIEW = json.dumps({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}).encode()
KUBELET = "system:node:n1"
TIMEOUT_S = 6


def a_watch_gets_429_until_the_cache_has_loaded():
    """client-go's reflector keeps its resourceVersion after 429, and after no other status."""
    port = free_port()
    flags = ["--insecure", f"--store=127.0.0.1:{free_port()}", f"--listen-api=127.0.0.1:{port}"]
    stores.spawn([COXSWAIN, "apiserver", *flags], "loading.log")

    def send(path):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        with contextlib.suppress(ConnectionRefusedError):
            connection.request("GET", path)
            return connection

    watch = eventually("the server listens", lambda: send("/api/v1/pods?watch=true&resourceVersion=7"))
    listing = send("/api/v1/pods")
    rejection = watch.getresponse()
    equal((rejection.status, rejection.getheader("Retry-After")), (429, "3"))
    equal(listing.getresponse().status, 503)


def a_kubelets_request_keeps_its_place_beyond_the_timeout():
    api = api_of(Cluster("--members", "1", "--set", f"request-timeout: {TIMEOUT_S}s"))
    queue = {"type": "Queue", "queuing": {"queues": 1, "handSize": 1, "queueLengthLimit": 10}}
    level = {"type": "Limited", "limited": {"nominalConcurrencyShares": 0, "limitResponse": queue}}
    api.expect(201, "POST", FLOW + "/prioritylevelconfigurations", {"metadata": {"name": "one"}, "spec": level})
    rule = {
        "subjects": [{"kind": "User", "user": {"name": name}} for name in (KUBELET, "alice")],
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "clusterScope": True}],
    }
    schema = {"priorityLevelConfiguration": {"name": "one"}, "matchingPrecedence": 2, "rules": [rule]}
    api.expect(201, "POST", FLOW + "/flowschemas", {"metadata": {"name": "one"}, "spec": schema})

    def begin(user, query=""):
        """Once it has the level's only seat, it keeps that while the server waits for its body."""
        connection = http.client.HTTPSConnection("127.0.0.1", api.port, context=api.context, timeout=60)
        headers = {"Impersonate-User": user, "Content-Type": "application/json", "Content-Length": len(REVIEW)}
        connection.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews" + query, None, headers)
        return connection

    def requests_in_level():
        dump = api.send("GET", "/debug/api_priority_and_fairness/dump_priority_levels", {}, None)[2].decode()
        return sum(map(int, re.search(r"^one, +\d+, +\w+, +false, +(\d+), +(\d+),", dump, re.M).groups()))

    patient = []
    for _ in range(6):
        patient.append(begin(KUBELET))
        eventually("it has arrived", lambda: requests_in_level() == len(patient))
    others = [begin("alice"), begin(KUBELET, "?timeout=5s")]
    for connection in patient:
        time.sleep(TIMEOUT_S / 4)
        connection.send(REVIEW)
        equal(connection.getresponse().status, 201)
    equal([connection.getresponse().status for connection in others], [429, 429])


main([a_watch_gets_429_until_the_cache_has_loaded, a_kubelets_request_keeps_its_place_beyond_the_timeout])
