"""Control-plane nodes from coxctl init and join, each on its own loopback address."""

import atexit
import contextlib
import os
import pathlib
import signal
from collections.abc import Iterator, Sequence

from harness import free_port, scratch
from harness.host import Host

ROOT = pathlib.Path(scratch())
API_PORT, CLIENT_PORT, PEER_PORT = free_port(), free_port(), free_port()
PORTS = ("--api-port", API_PORT, "--client-port", CLIENT_PORT, "--peer-port", PEER_PORT)


class LoopbackHost(Host):
    """Its server is killed when the program ends. kubectl uses this node's own API server."""

    def __init__(self, name: str, number: int) -> None:
        super().__init__(name, f"127.0.0.{number}", ROOT / name, API_PORT)
        self.config, self.state = self.dir / "config.yaml", self.dir / "state"
        self.kubectl_flags = [f"--server=https://{self.address}:{API_PORT}"]
        atexit.register(self.kill)

    @property
    def where(self) -> Sequence[object]:
        return "--name", self.name, "--address", self.address, *PORTS

    def pid(self) -> int:
        return int((self.state / "pid").read_text())

    def send(self, number: int) -> None:
        with contextlib.suppress(OSError, ValueError):
            os.kill(self.pid(), number)

    def kill(self) -> None:
        self.send(signal.SIGKILL)


def start(nodes: list[LoopbackHost], *init_flags: object) -> None:
    nodes[0].create("init", "--set=shutdown-delay-duration: 0s", *init_flags)
    for node in nodes[1:]:
        node.join(nodes[0])


@contextlib.contextmanager
def replaced(file: pathlib.Path, text: str) -> Iterator[None]:
    before = file.read_bytes()
    file.write_text(text)
    try:
        yield
    finally:
        file.write_bytes(before)
