#!/usr/bin/env python3
"""Writes the manual's pictures from real runs: docs/chaos.svg from `coxctl cluster chaos`, docs/top.svg from
`coxctl top`, and docs/simulation.png from `coxswain simulate`.

Usage: tools/generate_pictures.py [DIRECTORY], where DIRECTORY holds coxswain and coxctl (default: build/bin).
It needs chromium. The figures in the first two differ in every run, so each is replaced only if its headings or its
checks have changed. Delete the file to replace it anyway.
"""

import contextlib
import dataclasses
import html
import http.client
import json
import os
import pathlib
import pty
import re
import secrets
import select
import shutil
import ssl
import subprocess
import sys
import tempfile
import termios
import threading
import time
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[1]
CLUSTER = ROOT / "examples/simulate/shop"
# The picture is an excerpt: the answer, and the workloads of the worst trial.
REPORT_STYLE = "<style>section:not([aria-label=Trial], [aria-label=Workloads]) { display: none }</style>"
REPORT_SIZE = "1280,724"
COLUMNS, LINES = 132, 13
CELL_WIDTH, CELL_HEIGHT, MARGIN = 7.2, 18, 12
CHAOS_COLUMNS = 92
# The recording plays this much faster than the run, and then shows the result for a while.
SPEED, HOLD_S = 3, 8
NODES, PODS = 50, 500
# The client that floods the API.
EXPORTER = "system:serviceaccount:monitoring:exporter"
MANIFESTS = [
    {
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": "exporter"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "ServiceAccount", "namespace": "monitoring", "name": "exporter"}],
    },
    {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"namespace": "default", "name": "web"},
        "spec": {
            "replicas": PODS,
            "selector": {"matchLabels": {"app": "web"}},
            "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "web", "image": "nginx"}]},
            },
        },
    },
]
# One line as tools/coxctl/top/terminal.cc draws it: its number, its SGR style and its text.
DRAWN_LINE = re.compile(r"\x1b\[(\d+);1H\x1b\[2K\x1b\[([\d;]+)m(.*?)\x1b\[0m")
STYLES = {"0": "plain", "7": "heading", "1;31": "warning"}


class Failure(Exception):
    pass


@dataclasses.dataclass(frozen=True)
class Line:
    style: str
    text: str
    at_s: float = 0  # when it appeared, in a recording


def run(*command: str | pathlib.Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, timeout=180)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))} exited with {done.returncode}:\n{done.stdout}{done.stderr}")


@contextlib.contextmanager
def running(*command: str | pathlib.Path, terminal: int = subprocess.DEVNULL) -> Iterator[None]:
    environment = {**os.environ, "TERM": "xterm", "NO_COLOR": ""}
    with subprocess.Popen(command, stdin=terminal, stdout=terminal, stderr=terminal, env=environment) as process:
        try:
            yield
        finally:
            process.terminate()


class Exporter:
    """A client that lists all pods again and again."""

    def __init__(self, address: str, ca_file: pathlib.Path, token: str) -> None:
        self.connection = http.client.HTTPSConnection(
            address, timeout=30, context=ssl.create_default_context(cafile=ca_file)
        )
        self.headers = {"Authorization": f"Bearer {token}"}

    def list_pods(self) -> bytes:
        self.connection.request("GET", "/api/v1/pods", headers=self.headers)
        return self.connection.getresponse().read()

    def wait_for_pods(self) -> None:
        deadline = time.monotonic() + 120
        while (count := self.list_pods().count(b'"phase":"Running"')) < PODS:
            if time.monotonic() > deadline:
                raise Failure(f"only {count} of {PODS} pods are running")
            time.sleep(1)

    @contextlib.contextmanager
    def flooding(self) -> Iterator[None]:
        stop = threading.Event()

        def flood() -> None:
            while not stop.is_set():
                self.list_pods()

        thread = threading.Thread(target=flood)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


def last_screen(*command: str | pathlib.Path, seconds: float) -> list[Line]:
    """What the command shows on a terminal after that time."""
    reader, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (LINES, COLUMNS))
    output = b""
    with running(*command, terminal=terminal):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if select.select([reader], [], [], 0.1)[0]:
                output += os.read(reader, 1 << 16)
    os.close(reader)
    os.close(terminal)
    drawn = DRAWN_LINE.findall(output.decode())
    ends = [index + 1 for index, (number, _, _) in enumerate(drawn) if int(number) == LINES]
    if not ends:
        raise Failure(f"{' '.join(map(str, command))} drew no screen: {output[-500:]!r}")
    return [Line(STYLES[style], text) for _, style, text in drawn[ends[-1] - LINES : ends[-1]]]


def capture_top(binaries: pathlib.Path, work: pathlib.Path) -> list[Line]:
    """`coxctl top` on three members with wire-mode nodes, while one client floods the API."""
    coxctl, cluster, manifests, token = binaries / "coxctl", work / "cluster", work / "manifests", secrets.token_hex()
    pki = cluster / "pki"
    (work / "tokens").write_text(f"{token},{EXPORTER},1,system:serviceaccounts\n")
    manifests.mkdir()
    for number, manifest in enumerate(MANIFESTS):
        (manifests / f"{number}.json").write_text(json.dumps(manifest))
    with contextlib.ExitStack() as stack:
        stack.callback(lambda: subprocess.run([coxctl, "cluster", "down", "--dir", cluster], capture_output=True))
        settings = ("--set", f"token-auth-file: {work}/tokens", "--set", "memory-limit: 2Gi")
        run(coxctl, "cluster", "up", "--dir", cluster, "--manifests", manifests, *settings)
        address = re.findall(r"https://([\w.:]+)", (cluster / "admin.kubeconfig").read_text())[0]
        nodes = ("hollow-nodes", "--wire", f"--count={NODES}", f"--server=https://{address}")
        keys = (f"--ca-file={pki}/ca.crt", f"--cert-file={pki}/users-ca.crt", f"--key-file={pki}/users-ca.key")
        stack.enter_context(running(binaries / "coxswain", *nodes, *keys))
        exporter = Exporter(address, pki / "ca.crt", token)
        exporter.wait_for_pods()
        stack.enter_context(exporter.flooding())
        # Long enough for the rates to forget the start of the pods.
        screen = last_screen(coxctl, "top", "--cluster", cluster, seconds=12)
    if any(line.style == "warning" for line in screen) or not any(EXPORTER in line.text for line in screen):
        raise Failure("the cluster is unhealthy, or lacks the flood:\n" + "\n".join(line.text for line in screen))
    return screen


def record_chaos(binaries: pathlib.Path) -> list[Line]:
    lines, start = [Line("plain", "$ coxctl cluster chaos")], time.monotonic()
    command = [str(binaries / "coxctl"), "cluster", "chaos"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        for text in process.stdout or ():
            style = {"FAULT": "heading", "PASS": "pass"}.get(text.partition(" ")[0], "plain")
            lines.append(Line(style, text.rstrip(), time.monotonic() - start))
    if process.returncode != 0:
        raise Failure("the chaos test has failed:\n" + "\n".join(line.text for line in lines))
    return lines


def animation(screen: list[Line]) -> str:
    """CSS that shows each line from its time on. It begins with the result, which is also the still picture."""
    length_s = screen[-1].at_s / SPEED + HOLD_S
    rules = "".join(
        f"@keyframes l{number}{{0%{{opacity:0}}{100 * line.at_s / SPEED / length_s:.1f}%{{opacity:1}}}}"
        f"#l{number}{{animation:l{number} {length_s:.1f}s step-end {HOLD_S / 2 - length_s:.1f}s infinite}}\n"
        for number, line in enumerate(screen)
        if line.at_s and line.text
    )
    return f"@media (prefers-reduced-motion:no-preference){{\n{rules}}}" if rules else ""


def svg(screen: list[Line], columns: int) -> str:
    width, height = round(columns * CELL_WIDTH) + 2 * MARGIN, len(screen) * CELL_HEIGHT + 2 * MARGIN
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"'
        ' font-family="ui-monospace,Menlo,Consolas,DejaVu Sans Mono,monospace" font-size="12" fill="#e5e9ef">',
        f"<style>text{{white-space:pre}}.heading{{fill:#11151b}}.pass{{fill:#7ee787}}{animation(screen)}</style>",
        '<rect width="100%" height="100%" rx="8" fill="#11151b"/>',
    ]
    for number, line in enumerate(screen):
        if not line.text:
            continue
        top, length = MARGIN + number * CELL_HEIGHT, round(len(line.text) * CELL_WIDTH)
        bar = f'<rect x="{MARGIN}" y="{top}" width="{length}" height="{CELL_HEIGHT}" fill="#c9d1dc"/>'
        # textLength keeps the columns aligned, whatever the width of the reader's font.
        place = f'x="{MARGIN}" y="{top + 13}" textLength="{length}" xml:space="preserve"'
        text = f'<text {place} class="{line.style}">{html.escape(line.text)}</text>'
        parts.append(f'<g id="l{number}">{bar if line.style == "heading" else ""}{text}</g>')
    return "\n".join([*parts, "</svg>\n"])


def wording(picture: str) -> list[list[str]]:
    """Of the headings and the checks, without their figures."""
    return [re.findall(r"[A-Za-z]+", text) for text in re.findall(r'class="(?:heading|pass)">(.*)</text>', picture)]


def write_svg(picture: str, target: pathlib.Path) -> None:
    if not target.exists() or wording(target.read_text()) != wording(picture):
        target.write_text(picture)


def write_report(binaries: pathlib.Path, work: pathlib.Path, target: pathlib.Path) -> None:
    report, screenshot = work / "report.html", work / "report.png"
    check = [str(binaries / "coxswain"), "simulate", "check", str(CLUSTER), f"--html={report}"]
    if subprocess.run(check, stdout=subprocess.DEVNULL, check=False).returncode != 1:
        raise Failure("coxswain simulate check has not found the example's weaknesses")
    report.write_bytes(report.read_bytes() + REPORT_STYLE.encode())
    flags = ["--headless", "--disable-gpu", "--hide-scrollbars", f"--user-data-dir={work}/chromium"]
    # The report is self-contained, so the browser needs no network.
    flags += ["--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND", "--no-proxy-server"]
    if os.geteuid() == 0:
        flags.append("--no-sandbox")  # Chromium does not start as root with its sandbox.
    run("chromium", *flags, f"--window-size={REPORT_SIZE}", f"--screenshot={screenshot}", report.as_uri())
    shutil.copyfile(screenshot, target)


def main(binaries: pathlib.Path) -> None:
    for program in (f"{binaries}/coxswain", f"{binaries}/coxctl", "chromium"):
        if not shutil.which(program):
            raise Failure(f"{program} is missing")
    with tempfile.TemporaryDirectory() as work:
        write_report(binaries, pathlib.Path(work), ROOT / "docs/simulation.png")
        write_svg(svg(capture_top(binaries, pathlib.Path(work)), COLUMNS), ROOT / "docs/top.svg")
    write_svg(svg(record_chaos(binaries), CHAOS_COLUMNS), ROOT / "docs/chaos.svg")


if __name__ == "__main__":
    try:
        main(pathlib.Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else ROOT / "build/bin")
    except Failure as failure:
        sys.exit(f"{sys.argv[0]}: {failure}")
