"""Runs the console blocks of the manual, and compares what the commands print with what the pages show.

In a block, `HOST# ` or `HOST$ ` starts a command on that host, and `$ ` one on this machine. The lines up to the next
command are its output on a terminal, in which `...` stands for lines that the page leaves out. A command must succeed,
unless its comment says `exits with N` or `Ctrl-C`. Any other block whose first line is `# PATH` is a file, which is
written on the host of the next command. In output, `~` stands for the home directory.

With COXSWAIN_RECORD=1, output that is missing or differs is written to the page instead of failing the test.
"""

import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import shlex
import subprocess
import time
from collections.abc import Iterator

from harness.checks import Failure, equal
from harness.commands import BUILD, KUBECTL, SOURCE, run, scratch
from harness.host import Host
from harness.namespaces import NamespaceHost

PROMPT = re.compile(r"(?:([a-z]+\d*)[#$]|\$) (.*)")
# These change nothing, so they are repeated until the cluster has caught up.
READS = re.compile(
    r"coxctl (doctor|top|status|standby status|explain)|kubectl (--kubeconfig \S+ )?(get|auth|logs|exec|top)"
    r"|curl |grep |tail "
)
ABBREVIATIONS = {r"--token \S+": "--token TOKEN", r"sha256:[0-9a-f]{64}": "sha256:HASH"}
IS_RECORDING = os.environ.get("COXSWAIN_RECORD") == "1"


def shape(line: str) -> str:
    """The line without what differs between runs: numbers, IDs, paths, and which member leads or fails."""
    line = re.sub(r"\b(kill|pause) (leader|follower)\b|\b(true|false)\b", "#", line.replace(" (new)", ""))
    return " ".join(re.sub(r"\S*(\d|/coxswain/)\S*", "#", line).split())


def missing_lines(shown: list[str], printed: list[str]) -> set[str]:
    return set(map(shape, shown)) - {"..."} - set(map(shape, printed))


def as_script(command: str, shown: list[str]) -> str:
    """A command that needs Ctrl-C is stopped once it has printed as many lines as are shown."""
    if "Ctrl-C" not in command:
        return command
    return f"coproc {{ exec {command.split(' #')[0]}; }}; head -{len(shown)} <&$COPROC; kill $COPROC_PID"


@dataclasses.dataclass
class Step:
    section: str
    host: str  # "" for this machine
    command: str
    files: dict[str, str]
    indent: str
    lines: slice  # of the output in the page
    shown: list[str]
    has_run: bool = False

    def is_shown(self, printed: list[str]) -> bool:
        return bool(self.shown) == bool(printed) and not missing_lines(self.shown, printed)


class Shell:
    """A login on one host. It keeps its exports from one command to the next."""

    def __init__(self, host: Host | None = None) -> None:
        self.inside = host.inside if host else lambda words: list(map(str, words))
        self.home = pathlib.Path(scratch(), f"home-{host.address if host else 'local'}")
        self.home.mkdir()
        self.exports = ""

    def write(self, path: str, text: str) -> None:
        run(
            *self.inside(["env", "-C", self.home, "sh", "-c", 'mkdir -p "$(dirname "$0")"; cat >"$0"', path]),
            stdin=text,
        )

    def _login(self) -> list[object]:
        path = f"{BUILD.resolve() / 'tools'}:{pathlib.Path(KUBECTL).parent}:{os.environ['PATH']}"
        return [
            "env",
            "-iC",
            self.home,
            f"HOME={self.home}",
            f"PATH={path}",
            "SHELL=/bin/bash",
            "TERM=dumb",
            "NO_COLOR=1",
        ]

    @contextlib.contextmanager
    def running(self, command: str) -> Iterator[None]:
        """A command that stays in the foreground, as in a second terminal. It is killed afterwards."""
        words = self.inside([*self._login(), "bash", "-c", f"exec {command}"])
        with subprocess.Popen(words, stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()

    def run(self, command: str) -> tuple[int, list[str]]:
        """The exit code, and the lines on the terminal."""
        if command.startswith("export "):
            self.exports += command + "\n"
        terminal = ["script", "-qec", f"set -o pipefail\n{self.exports}{command}", os.devnull]
        done = subprocess.run(
            self.inside(self._login() + terminal), input=b"", capture_output=True, timeout=400, check=False
        )
        lines = re.split(r"\r?\n", (done.stdout + done.stderr).decode())
        # After a carriage return, as in a progress display, a line is written over.
        text = "\n".join(line.rpartition("\r")[2].rstrip() for line in lines)
        return done.returncode, text.rstrip().splitlines()


shells: dict[str, Shell] = {}  # by the name in the prompt
_addresses: dict[str, Shell] = {}
_printed: dict[str, str] = {}  # each abbreviated line, as it was last printed in full


def log_in(host: Host) -> None:
    shells[host.name] = _addresses[host.address] = Shell(host)


def new_host(name: str, number: int) -> NamespaceHost:
    """An empty host without a kubelet. It needs namespaces.isolate()."""
    host = NamespaceHost(name, number, disk_mb=1024)
    host.use_default_paths()
    host.run("mount", "-t", "tmpfs", "log", "/var/log")
    host.run("mkdir", "/var/lib/haproxy")  # as its package does
    log_in(host)
    return host


def _execute(step: Step) -> tuple[int, list[str]]:
    shell = shells[step.host]
    if copy := re.fullmatch(r"scp root@([\d.]+):(\S+) (\S+)", step.command):  # the hosts have no SSH server
        source = _addresses[copy[1]]
        between = pathlib.Path(scratch(), "copied")
        equal(source.run(f"cp {copy[2]} {between}"), (0, []))
        return shell.run(f"mv {between} {copy[3]}")
    command = as_script(step.command, step.shown)
    if "--token TOKEN" in command:
        if command not in _printed:
            raise Failure(f"no earlier command has printed {command!r}, only {list(_printed)}")
        command = _printed[command]
    code, lines = shell.run(command)
    for number, line in enumerate(lines):
        lines[number] = line.replace(str(shell.home), "~")
        for pattern, short in ABBREVIATIONS.items():
            lines[number] = re.sub(pattern, short, lines[number])
        if "--token TOKEN" in lines[number]:
            _printed[lines[number].strip()] = shlex.join(line.split())
    return code, lines


class Page:
    def __init__(self, name: str) -> None:
        self.path = SOURCE / "docs" / name
        text = self.path.read_text()
        self.lines = text.splitlines()
        self.steps: list[Step] = []
        self.scripts: dict[str, str] = {}  # the last `sh` block under each heading
        section, files = "", {}
        for match in re.finditer(r"^#+ ([^\n]*)|^( *)```(\w*)\n(.*?)^ *```$", text, re.S | re.M):
            heading, indent, language, body = match.groups()
            if heading:
                section = heading
                continue
            lines = [line.removeprefix(indent) for line in body.splitlines()]
            if language == "sh":
                self.scripts[section] = "\n".join(lines)
            if language != "console":
                if path := re.fullmatch(r"# (\S+)", lines[0]):
                    files[path[1]] = "\n".join([*lines[1:], ""])
                continue
            for number, line in enumerate(lines, text.count("\n", 0, match.start()) + 2):
                if prompt := PROMPT.fullmatch(line):
                    self.steps.append(
                        Step(section, prompt[1] or "", prompt[2], files, indent, slice(number, number), [])
                    )
                    files = {}
                    continue
                step = self.steps[-1]
                if step.command.endswith("\\"):
                    step.command += "\n" + line
                    step.lines = slice(number, number)
                else:
                    step.shown.append(line)
                    step.lines = slice(step.lines.start, number)

    def section(self, heading: str) -> list[Step]:
        steps = [step for step in self.steps if step.section == heading]
        equal(bool(steps), True, f"{self.path} has commands under {heading!r}")
        return steps

    def run(self, *headings: str) -> None:
        """The commands under these headings, or else all that have not run."""
        chosen = [step for heading in headings for step in self.section(heading)]
        for step in chosen or [step for step in self.steps if not step.has_run]:
            self.run_step(step)

    def run_step(self, step: Step) -> None:
        for path, text in step.files.items():
            shells[step.host].write(path, text)
        expected = int(match[1]) if (match := re.search(r"# exits with (\d+)", step.command)) else 0
        deadline = time.monotonic() + (60 if READS.match(step.command) else 0)
        while True:
            code, printed = _execute(step)
            is_new = IS_RECORDING and not step.shown
            if (code == expected and (is_new or step.is_shown(printed))) or time.monotonic() > deadline:
                break
            time.sleep(1)
        if code != expected:
            raise Failure("\n".join([f"{self.path}:{step.lines.start}: {step.command} exits with {code}", *printed]))
        self.compare(step, printed)

    def compare(self, step: Step, printed: list[str]) -> None:
        """Also for a test that runs the step's command in its own way."""
        step.has_run = True
        if step.is_shown(printed):
            return
        if not IS_RECORDING:
            raise Failure(
                f"{self.path}:{step.lines.start}: {step.command} prints this. "
                f"Missing: {missing_lines(step.shown, printed)}\n" + "\n".join(printed)
            )
        step.shown = printed
        lines = list(self.lines)
        for one in reversed(self.steps):
            lines[one.lines] = [(one.indent + line).rstrip() for line in one.shown]
        self.path.write_text("\n".join([*lines, ""]))


_pages: list[Page] = []


@functools.cache
def page(name: str) -> Page:
    """`name` is relative to docs/."""
    _pages.append(Page(name))
    return _pages[-1]


def no_command_was_left_out() -> None:
    """A test, for the end of a program: of the pages that it has opened."""
    equal([f"{one.path.name}: {step.command}" for one in _pages for step in one.steps if not step.has_run], [])
