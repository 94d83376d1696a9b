"""A host on which a test runs coxctl, whatever keeps it apart from the other hosts."""

import atexit
import functools
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from harness.api import Api, Credentials
from harness.checks import contains, equal, eventually
from harness.commands import COXCTL, kubectl, run


class Host:
    """LoopbackHost and NamespaceHost say where its commands run. A test may change the attributes."""

    def __init__(self, name: str, address: str, directory: pathlib.Path, api_port: int = 6443) -> None:
        self.name, self.address, self.api_port = name, address, api_port
        self.dir = directory  # coxctl's host directory, as the test sees it
        self.program: str | pathlib.Path = COXCTL
        self.env = {"COXSWAIN_HOST_DIR": str(directory)}  # of coxctl
        self.kubectl_flags: Sequence[str] = ()

    @property
    def kubeconfig(self) -> pathlib.Path:
        return self.dir / "admin.kubeconfig"

    @property
    def where(self) -> Sequence[object]:
        """The flags of init, join and restore that coxctl cannot work out on this host."""
        return ()

    @functools.cached_property
    def api(self) -> Api:
        """A client of this node's own API server, with the credentials that the node has at the first use."""
        return Credentials(self.kubeconfig).client(f"{self.address}:{self.api_port}", timeout=5)

    def inside(self, command: Sequence[object]) -> list[str]:
        """The command line that runs `command` on this host."""
        return [str(word) for word in command]

    def run(self, *command: object, **how: Any) -> Any:
        return run(*self.inside(command), **how)

    def start(self, *command: object, **how: Any) -> "subprocess.Popen[Any]":
        return subprocess.Popen(self.inside(command), **how)

    def read(self, name: str) -> str:
        """A file in the host directory."""
        return (self.dir / name).read_text()

    def coxctl(self, *args: object, program: str = "", **how: Any) -> Any:
        return self.run(program or self.program, *args, **{"env": self.env, "timeout": 300, **how})

    def kubectl(self, *args: object, **how: Any) -> Any:
        return kubectl(*self.kubectl_flags, *args, **{"config": str(self.kubeconfig), **how})

    def create(self, *args: object, **how: Any) -> Any:
        """Runs coxctl init, join or restore."""
        return self.coxctl(*args, *self.where, **how)

    def join(self, other: "Host", *token_flags: str, **how: Any) -> Any:
        return self.create(*other.coxctl("token", "create", *token_flags).split()[1:], **how)

    def fails(self, *args: object, reason: str) -> str:
        code, output = self.coxctl(*args, check=False)
        contains(output, reason)
        equal(code != 0, True, output)
        return str(output)

    def in_background(self, *args: object) -> subprocess.Popen[str]:
        pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        process = self.start(self.program, *args, env={**os.environ, **self.env}, **pipes)
        atexit.register(process.kill)
        return process

    def run_until(self, *args: object, line: str) -> subprocess.Popen[str]:
        """Returns the running coxctl once it has printed `line`."""
        process = self.in_background(*args)
        equal(any(line in text for text in process.stdout or ()), True, line)
        return process

    def version_comment(self) -> str:
        """The line with which a specification may remove keys from the current one."""
        return str(self.coxctl("config", "get").splitlines(keepends=True)[0])

    def flag(self, name: str) -> str:
        """Its value in the running server."""
        return str(re.findall(rf"^{name}[=: ]+(.*)$", self.kubectl("get", "--raw=/flagz"), re.M)[0])

    def findings(self, *flags: str) -> list[dict[str, str]]:
        code, output = self.coxctl("doctor", "-o", "json", *flags, check=False)
        report = json.loads(output)
        equal(code, {"healthy": 0, "error": 1, "warning": 2, "incomplete": 3}[report["verdict"]], output)
        return list(report["findings"])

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
