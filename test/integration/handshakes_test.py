#!/usr/bin/env python3
"""New connections to a server that is busy, or near its connection limit."""

import contextlib
import os
import resource
import select
import signal
import socket
import ssl
import time

from harness import Cluster, equal, eventually, main
from harness.api_servers import api_of
from harness.signals import pause

# The server takes 60% of them as connections, and is near that limit from 570.
resource.setrlimit(resource.RLIMIT_NOFILE, (1000, 1000))
c = Cluster("--members", "1")
api = api_of(c)
REQUEST = b"GET /version HTTP/1.1\r\nHost: a\r\n\r\n"
CROWD = 400  # enough handshakes at once to keep the server busy


def connect():
    return socket.create_connection(("127.0.0.1", api.port), timeout=30)


@contextlib.contextmanager
def connections(count):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(connect()) for _ in range(count)]


def is_served(plain):
    with api.context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
        secure.sendall(REQUEST)
        return secure.recv(12) == b"HTTP/1.1 200"


def gets_in():
    with contextlib.suppress(OSError):
        return is_served(connect())
    return False


def count_closed(sockets):
    return len(select.select(sockets, [], [], 0)[0])


def client_hello():
    sent = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        api.context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="127.0.0.1").do_handshake()
    return sent.read()


def send_and_hang_up(messages):
    """Sends each message on its socket while the server is stopped, so that they all wait for a turn."""
    pid = c.status()["members"][0]["pid"]
    pause(pid)
    try:
        for plain, message in messages:
            plain.sendall(message)
            plain.shutdown(socket.SHUT_WR)
    finally:
        os.kill(pid, signal.SIGCONT)


class Handshake:
    """Runs a TLS handshake except for the client's last flight, which `unsent` holds with the request."""

    def __init__(self, plain, protocol, request):
        self.plain, self.received, sent = plain, ssl.MemoryBIO(), ssl.MemoryBIO()
        context = api.without_certificate().context
        context.set_alpn_protocols([protocol])
        self.tls = context.wrap_bio(self.received, sent, server_hostname="127.0.0.1")
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                self.tls.do_handshake()
                break
            plain.sendall(sent.read())
            self.receive()
        self.tls.write(request)
        self.unsent = sent.read()

    def receive(self):
        if data := self.plain.recv(1 << 16):
            self.received.write(data)
        else:
            self.received.write_eof()

    def is_answered(self):
        with contextlib.suppress(ssl.SSLEOFError, ConnectionResetError):
            while True:
                with contextlib.suppress(ssl.SSLWantReadError):
                    return self.tls.read(1) != b""
                self.receive()
        return False


def count_answers_after_hang_up(protocol, request):
    with connections(CROWD) as sockets:
        handshakes = [Handshake(plain, protocol, request) for plain in sockets]
        send_and_hang_up((one.plain, one.unsent) for one in handshakes)
        return sum(one.is_answered() for one in handshakes)


def a_handshake_may_begin_late():
    plain = connect()
    time.sleep(12)
    equal(is_served(plain), True)


def abandoned_handshakes_are_skipped():
    def got_server_hello(plain):
        with contextlib.suppress(ConnectionResetError):
            return plain.recv(1) != b""
        return False

    hello = client_hello()
    with connections(CROWD) as sockets:
        send_and_hang_up((plain, hello) for plain in sockets)
        answered = sum(map(got_server_hello, sockets))
    equal(answered < CROWD / 2, True, f"{answered} were answered")


def an_http2_client_may_also_abandon_the_end_of_its_handshake():
    answered = count_answers_after_hang_up("h2", b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
    equal(answered < CROWD / 2, True, f"{answered} were answered")


def an_http1_client_that_half_closes_gets_its_response():
    equal(count_answers_after_hang_up("http/1.1", REQUEST), CROWD)


def idle_connections_make_room_for_a_client():
    with connections(700) as sockets:
        eventually("a client gets in", gets_in, seconds=10)
        equal(count_closed(sockets[:100]) > 0, True, "the oldest are closed")


main(
    [
        a_handshake_may_begin_late,
        abandoned_handshakes_are_skipped,
        an_http2_client_may_also_abandon_the_end_of_its_handshake,
        an_http1_client_that_half_closes_gets_its_response,
        idle_connections_make_room_for_a_client,
    ]
)
