#!/usr/bin/env python3
"""Many renewals on one keep-alive stream: they share their confirmations, and the responses keep their order."""

import contextlib
import http.client
import json
import re
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

from harness import contains, equal, eventually, main
from harness.signals import pause
from harness.stores import Store, initial_cluster

# A leader that hears nobody stays for an election timeout.
members = [Store(f"m{i}", "--election-ms", "3000") for i in range(3)]
LEASES = range(1, 21)


def post(member, method, body):
    with contextlib.closing(http.client.HTTPConnection(member.client, timeout=60)) as connection:
        connection.request("POST", "/v3/" + method, body)
        return [json.loads(line) for line in connection.getresponse()]


def call(member, method, **fields):
    return post(member, method, json.dumps(fields))[0]


def requests(ids):
    return "".join(json.dumps({"ID": lease}) for lease in ids)


def is_leader(member):
    status = call(member, "maintenance/status")
    return status.get("leader") == status["header"]["member_id"]


def leader_first():
    leader = eventually("a leader", lambda: next(filter(is_leader, members), None))
    return sorted(members, key=lambda member: member is not leader)


def received(member):
    counter = r'grpc_server_msg_received_total\{[^}]*"LeaseKeepAlive"[^}]*\} (\d+)'
    return sum(map(int, re.findall(counter, member.http("/metrics")[1])))


@contextlib.contextmanager
def paused(some):
    for member in some:
        pause(member.process.pid)
    try:
        yield
    finally:
        for member in some:
            member.process.send_signal(signal.SIGCONT)


def start():
    for member in members:
        member.start("--initial-cluster", initial_cluster(members))
    for member in members:
        member.ready()
    for lease in LEASES:
        call(members[0], "lease/grant", ID=lease, TTL=1000 + lease)


def expect_in_order(responses, ids):
    got = [(int(r["result"]["ID"]), int(r["result"].get("TTL", 0))) for r in responses]
    equal(got == [(lease, 1000 + lease if lease in LEASES else 0) for lease in ids], True, str(got[:50]))


def a_stream_is_read_while_its_first_renewal_waits():
    leader, *followers = leader_first()
    ids, before = [*LEASES, 99], received(leader)
    with ThreadPoolExecutor(1) as pool:
        with paused(followers):
            responses = pool.submit(post, leader, "lease/keepalive", requests(ids))
            eventually("all are read", lambda: received(leader) == before + len(ids))
            equal(responses.done(), False)
        expect_in_order(responses.result(), ids)


def responses_keep_their_order_on_each_member():
    """There are more than a stream may have unanswered."""
    ids = [n % 23 + 1 for n in range(17_000)]
    for member in leader_first()[:2]:
        expect_in_order(post(member, "lease/keepalive", requests(ids)), ids)


def a_bad_request_ends_the_stream_after_the_earlier_responses():
    *responses, last = post(leader_first()[1], "lease/keepalive", requests(LEASES) + '{"ID": []}' + requests([1]))
    expect_in_order(responses, LEASES)
    contains(last, "error")


def a_failed_renewal_ends_a_stream_that_is_still_open():
    member, *others = members
    with paused(others), socket.create_connection(member.client.split(":"), timeout=60) as stream:
        head = b"POST /v3/lease/keepalive HTTP/1.1\r\nHost: 127.0.0.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        stream.sendall(head + b'10\r\n{"ID":1}{"ID":2}\r\n')
        contains(stream.recv(4096).decode(), "request timed out")
    member.stop()
    equal(member.process.returncode, 0)


main(
    [
        start,
        a_stream_is_read_while_its_first_renewal_waits,
        responses_keep_their_order_on_each_member,
        a_bad_request_ends_the_stream_after_the_earlier_responses,
        a_failed_renewal_ends_a_stream_that_is_still_open,
    ]
)
