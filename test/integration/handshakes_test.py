#!/usr/bin/env python3
"""New connections to a server that is busy, or near its connection limit."""

import contextlib
import os
import pathlib
import re
import resource
import select
import signal
import socket
import ssl
import sys
import time

from harness import SOURCE, Cluster, contains, equal, eventually, main, run, scratch

sys.path.insert(0, str(SOURCE / "test/conformance"))
from servers import api_of

# The server takes 60% of them as connections, and is near that limit from 570.
resource.setrlimit(resource.RLIMIT_NOFILE, (1000, 1000))
c = Cluster("--members", "1")
api = api_of(c)


def connect():
    return socket.create_connection(("127.0.0.1", api.port), timeout=30)


@contextlib.contextmanager
def connections(count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect()) for _ in range(count)]


def is_served(plain, context=api.context):
    with context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
        secure.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
        return secure.recv(12) == b"HTTP/1.1 200"


def count_closed(sockets):
    return len(select.select(sockets, [], [], 0)[0])


def client_hello():
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        api.context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="127.0.0.1").do_handshake()
    return sent.read()


def kubelet_context():
    key, certificate, pki = scratch() + "/key", scratch() + "/certificate", c.dir + "/pki"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/O=system:nodes/CN=system:node:n1",
        "-CA", pki + "/users-ca.crt", "-CAkey", pki + "/users-ca.key", "-keyout", key, "-out", certificate)  # fmt: skip
    context = ssl.create_default_context(cafile=api.ca)
    context.load_cert_chain(certificate, key)
    return context


def a_handshake_may_begin_late():
    plain = connect()
    time.sleep(12)
    equal(is_served(plain), True)


def abandoned_handshakes_are_skipped():
    def got_server_hello(plain):
        with contextlib.suppress(ConnectionResetError):
            return plain.recv(1) != b""
        return False

    hello, pid = client_hello(), c.status()["members"][0]["pid"]
    with connections(400) as sockets:
        os.kill(pid, signal.SIGSTOP)
        try:
            for plain in sockets:
                plain.sendall(hello)
                plain.shutdown(socket.SHUT_WR)
        finally:
            os.kill(pid, signal.SIGCONT)
        answered = sum(map(got_server_hello, sockets))
    equal(answered < len(sockets) / 2, True, f"{answered} were answered")


def idle_connections_make_room_for_a_client():
    def gets_in():
        with contextlib.suppress(OSError):
            return is_served(connect())
        return False

    with connections(700) as sockets:
        eventually("a client gets in", gets_in, seconds=10)
        equal(count_closed(sockets[:100]) > 0, True, "the oldest are closed")


def while_kubelets_reconnect_new_connections_wait_instead():
    def was_taken(action):
        metrics = api.send("GET", "/metrics", {}, None)[2].decode()
        return re.search(rf'^coxswain_overload_actions_total{{action="{action}"}} [1-9]', metrics, re.M)

    def reconnect():
        equal([is_served(connect(), kubelet) for _ in range(20)], [True] * 20)
        return was_taken("favor_handshakes")

    kubelet = kubelet_context()
    eventually("the reconnects are noticed", reconnect)
    time.sleep(2)
    with connections(550) as oldest, connections(400) as newest:
        eventually("connections are deferred", lambda: was_taken("defer_connections"))
        equal(count_closed(oldest), 0)
        for plain in oldest:
            plain.close()
        equal(is_served(newest[-1], kubelet), True)
    contains(pathlib.Path(c.dir, "m1/log").read_text(), "the limit of 600")


main(
    [
        a_handshake_may_begin_late,
        abandoned_handshakes_are_skipped,
        idle_connections_make_room_for_a_client,
        while_kubelets_reconnect_new_connections_wait_instead,
    ]
)
