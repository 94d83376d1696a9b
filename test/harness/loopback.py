"""Control-plane nodes from coxctl init and join, each on its own loopback address."""

import atexit
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

from harness import COXCTL, contains, equal, eventually, free_port, kubectl, run, scratch

ROOT = pathlib.Path(scratch())
API_PORT, CLIENT_PORT = free_port(), free_port()
PORTS = ("--api-port", API_PORT, "--client-port", CLIENT_PORT, "--peer-port", free_port())


class Node:
    def __init__(self, name: str, number: int) -> None:
        self.name, self.address, self.dir = name, f"127.0.0.{number}", ROOT / name
        self.config, self.state = self.dir / "config.yaml", self.dir / "state"
        self.program = COXCTL
        self.env = {"COXSWAIN_HOST_DIR": str(self.dir)}
        atexit.register(self.send, signal.SIGKILL)

    def coxctl(self, *args: object, **how: Any) -> Any:
        return run(self.program, *args, env=self.env, timeout=240, **how)

    def fails(self, *args: object, reason: str) -> str:
        code, output = self.coxctl(*args, check=False)
        contains(output, reason)
        equal(code != 0, True, output)
        return output

    def in_background(self, *args: object) -> subprocess.Popen[str]:
        pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        process = subprocess.Popen([self.program, *map(str, args)], env={**os.environ, **self.env}, **pipes)
        atexit.register(process.kill)
        return process

    def run_until(self, *args: object, line: str) -> subprocess.Popen[str]:
        """Returns the running coxctl once it has printed `line`."""
        process = self.in_background(*args)
        equal(any(line in text for text in process.stdout), True, line)
        return process

    def create(self, *args: object, **how: Any) -> Any:
        return self.coxctl(*args, "--name", self.name, "--address", self.address, *PORTS, **how)

    def join(self, other: "Node", *token_flags: str) -> None:
        self.create(*other.coxctl("token", "create", *token_flags).split()[1:])

    def kubectl(self, *args: object, **how: Any) -> Any:
        server = f"--server=https://{self.address}:{API_PORT}"
        return kubectl(server, *args, config=str(self.dir / "admin.kubeconfig"), **how)

    def flag(self, name: str) -> str:
        """Its value in the running server."""
        return re.search(rf"^{name}[=: ]+(.*)$", self.kubectl("get", "--raw=/flagz"), re.M)[1]

    def pid(self) -> int:
        return int((self.state / "pid").read_text())

    def send(self, number: int) -> None:
        with contextlib.suppress(OSError):
            os.kill(self.pid(), number)

    def findings(self, *flags: str) -> list[dict[str, str]]:
        code, output = self.coxctl("doctor", "-o", "json", *flags, check=False)
        report = json.loads(output)
        equal(code, {"healthy": 0, "error": 1, "warning": 2, "incomplete": 3}[report["verdict"]], output)
        return report["findings"]

    def names(self, *flags: str, **wanted: str) -> None:
        """Waits until coxctl doctor reports each check, with that text in its problem."""

        def has_all() -> bool:
            found = self.findings(*flags)
            for check, text in wanted.items():
                equal(any(f["check"] == check and text in f["problem"] for f in found), True, f"{check} in {found}")
            return True

        eventually("doctor names the faults", has_all, pause=0.3)

    def is_healthy(self) -> None:
        eventually("doctor finds nothing", lambda: equal(self.findings(), []) is None, 60, 0.3)


def start(nodes: list[Node], *init_flags: object) -> None:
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
