#!/usr/bin/env python3
"""What keeps reconnecting kubelets from repeating their requests."""

import contextlib
import http.client
import re

from harness import COXSWAIN, Cluster, equal, eventually, free_port, main, stores
from harness.api_servers import api_of

FLOW = "/apis/flowcontrol.apiserver.k8s.io/v1"
KUBELET = "system:node:n1"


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


def a_kubelets_informers_keep_their_place_in_the_queue():
    api = api_of(Cluster("--members", "1", "--set", "request-timeout: 4s"))
    queue = {"type": "Queue", "queuing": {"queues": 1, "handSize": 1, "queueLengthLimit": 10}}
    level = {"type": "Limited", "limited": {"nominalConcurrencyShares": 0, "limitResponse": queue}}
    api.expect(201, "POST", FLOW + "/prioritylevelconfigurations", {"metadata": {"name": "one"}, "spec": level})
    rule = {
        "subjects": [{"kind": "User", "user": {"name": name}} for name in (KUBELET, "alice")],
        "resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "clusterScope": True}],
    }
    schema = {"priorityLevelConfiguration": {"name": "one"}, "matchingPrecedence": 2, "rules": [rule]}
    api.expect(201, "POST", FLOW + "/flowschemas", {"metadata": {"name": "one"}, "spec": schema})

    def connect():
        connection = http.client.HTTPSConnection("127.0.0.1", api.port, context=api.context, timeout=60)
        connection.connect()
        return connection

    def is_seat_taken():
        dump = api.send("GET", "/debug/api_priority_and_fairness/dump_priority_levels", {}, None)[2].decode()
        return re.search(r"^one, +\d+, +\w+, +false, +0, +1,", dump, re.M)

    # Each request with its status. The others may wait for a second.
    requests = {
        (KUBELET, "GET", "/api/v1/services"): 200,
        (KUBELET, "GET", "/api/v1/services?watch=true&timeout=5m"): 200,
        (KUBELET, "GET", "/api/v1/services?timeout=4s"): 429,
        (KUBELET, "GET", "/api/v1/nodes/n1"): 429,
        (KUBELET, "DELETE", "/api/v1/nodes/n1"): 429,
        ("alice", "GET", "/api/v1/services"): 429,
    }
    holder, connections = connect(), {request: connect() for request in requests}
    # It keeps the level's only seat for 3 s, while the server waits for its body.
    headers = {"Impersonate-User": "alice", "Content-Type": "application/json", "Content-Length": 100}
    holder.request("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", None, headers)
    eventually("the seat is taken", is_seat_taken)
    for (user, method, path), connection in connections.items():
        connection.request(method, path, None, {"Impersonate-User": user, "Impersonate-Group": "system:nodes"})
    equal({request: connection.getresponse().status for request, connection in connections.items()}, requests)


main([a_watch_gets_429_until_the_cache_has_loaded, a_kubelets_informers_keep_their_place_in_the_queue])
