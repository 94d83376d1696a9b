"""TCP ports for the servers that a test starts."""

import random
import socket

held = []  # ports of this test, which no other one takes while their servers are not running


def free_port():
    """Below the range of the source ports of connections, as coxctl chooses them."""
    while True:
        s = socket.socket()
        try:
            s.bind(("127.0.0.1", random.randint(10300, 32000)))
        except OSError:
            s.close()
            continue
        # From now on a server may listen there that says so itself, but nobody finds the port free.
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.append(s)
        return s.getsockname()[1]
