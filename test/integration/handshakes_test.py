#!/usr/bin/env python3
"""New connections to a server that is busy, or near its connection limit."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import resource
import select
import signal
import socket
import ssl
import sys
import time

from harness import SOURCE, Cluster, equal, eventually, main

sys.path.insert(0, str(SOURCE / "test/conformance"))
from servers import api_of

# The server takes 60% of them as connections, and is near that limit from 570.
resource.setrlimit(resource.RLIMIT_NOFILE, (1000, 1000))
c = Cluster("--members", "1")
api = api_of(c)
MAPS = "/api/v1/namespaces/default/configmaps"


def connect():
    return socket.create_connection(("127.0.0.1", api.port), timeout=30)


@contextlib.contextmanager
def connections(count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect()) for _ in range(count)]


def is_served(plain, half_close=False):
    with api.context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
        secure.sendall(b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
        if half_close:
            socket.socket.shutdown(secure, socket.SHUT_WR)
        return secure.recv(12) == b"HTTP/1.1 200"


def gets_in():
    with contextlib.suppress(OSError):
        return is_served(connect())
    return False


def count_closed(sockets):
    return len(select.select(sockets, [], [], 0)[0])


def client_hello(name="127.0.0.1"):
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        api.context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname=name).do_handshake()
    return sent.read()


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


def a_client_that_half_closes_gets_its_response():
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        equal(set(pool.map(lambda _: is_served(connect(), half_close=True), range(200))), {True})


def idle_connections_make_room_for_a_client():
    with connections(700) as sockets:
        eventually("a client gets in", gets_in, seconds=10)
        equal(count_closed(sockets[:100]) > 0, True, "the oldest are closed")


def after_a_large_cluster_restarts_new_connections_wait_instead():
    def create(count):
        connection, body = api.new_connection(), b'{"metadata": {"generateName": "m-"}}'
        return {connection.send("POST", MAPS, {"Content-Type": "application/json"}, body)[0] for _ in range(count)}

    with concurrent.futures.ThreadPoolExecutor(15) as pool:
        equal(list(pool.map(create, [700] * 15)), [{201}] * 15)
    c.cluster("down")
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        starting = pool.submit(c.cluster, "up")
        while not starting.done():
            with contextlib.suppress(OSError):
                connect().close()
            time.sleep(0.01)
        starting.result()
    with connections(550) as oldest, connections(150) as newest:
        log = pathlib.Path(c.dir, "m1/log")
        eventually("they are delayed", lambda: "delaying connections near the limit of 600" in log.read_text())
        time.sleep(2)
        equal(count_closed(oldest + newest), 0)
        for plain in oldest:
            plain.close()
        equal(set(map(is_served, newest)), {True})


def but_not_behind_a_load_balancer():
    cluster = json.loads(c.etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]["header"]["cluster_id"]
    with connect() as check:
        check.sendall(client_hello(f"{cluster:x}.invalid"))
        check.recv(1)
    idle_connections_make_room_for_a_client()


main(
    [
        a_handshake_may_begin_late,
        abandoned_handshakes_are_skipped,
        a_client_that_half_closes_gets_its_response,
        idle_connections_make_room_for_a_client,
        after_a_large_cluster_restarts_new_connections_wait_instead,
        but_not_behind_a_load_balancer,
    ]
)
