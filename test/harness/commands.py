"""The programs under test and their clients, and how a test runs them."""
import atexit
import functools
import os
import pathlib
import re
import shutil
import struct
import subprocess
import tempfile
import urllib.parse

from harness.checks import Failure
from harness.tap import Skip, require

SOURCE = pathlib.Path(os.environ.get("COXSWAIN_SOURCE", pathlib.Path(__file__).resolve().parents[2]))
BUILD = pathlib.Path(os.environ.get("COXSWAIN_BUILD", SOURCE / "build"))
COXCTL = str(BUILD / "tools/coxctl")
COXSWAIN = str(BUILD / "tools/coxswain")
KUBECTL = str(SOURCE / ".cache/kubectl/kubectl")
# Without one of these, a test program is skipped from its first use on.
TOOLS = {"curl", "etcd", "etcdctl", "haproxy", "helm", "kubectl", "nghttp", "node", "openssl"}
SANITIZER_REPORT = re.compile(r"ERROR: \w+Sanitizer|:\d+:\d+: runtime error: ")
os.environ.pop("COXCTL_CLUSTER_DIR", None)  # the developer's own cluster
HAPROXY_USER = [] if os.getuid() == 0 else ["--user", ""]  # of coxctl haproxy-config: only root can switch users


def run(*command, check=True, stdin=None, env=None, timeout=60, errors=False, cwd=None):
    """Runs a command; its standard output, and with errors=True what it said there. With check=False: (exit code, output and errors)."""
    if os.path.basename(command[0]) in TOOLS:
        require(command[0])
    done = subprocess.run([str(c) for c in command], input=stdin, capture_output=True, text=True, timeout=timeout,
                          env={**os.environ, **(env or {})}, cwd=cwd)
    if not check and not SANITIZER_REPORT.search(done.stderr):
        return done.returncode, done.stdout + done.stderr
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))}\n  exit code {done.returncode}\n  {done.stdout}\n  {done.stderr}")
    return done.stdout + done.stderr if errors else done.stdout


@functools.cache
def scratch():
    """A directory for what the clients keep, removed at the end."""
    path = tempfile.mkdtemp(prefix="coxswain-test-")
    atexit.register(shutil.rmtree, path, ignore_errors=True)
    return path


def kubectl_env(config):
    """The user's own configuration and caches are neither read nor written. Without Go's collector, kubectl starts a third faster."""
    require(KUBECTL)
    return {"KUBECONFIG": config, "KUBECACHEDIR": scratch(), "HOME": scratch(), "GOGC": "off", "GOMEMLIMIT": "1GiB"}


def kubectl(*args, config=os.devnull, **kw):
    return run(KUBECTL, *args, env=kubectl_env(config), **kw)


def grpc(client, path, message=b"", **metadata):
    """One gRPC call of a server in clear text, by curl: the answer's messages, its status and the error's text. Without a message (None) the stream is
    only opened: an answer that ends before the message is sent leaves curl waiting."""
    if shutil.which("curl") is None:
        raise Skip("no curl")
    head, ask = (tempfile.mktemp(dir=scratch()) for _ in range(2))
    body = ["-X", "POST"]
    if message is not None:
        pathlib.Path(ask).write_bytes(b"\0" + struct.pack(">I", len(message)) + message)
        body = ["--data-binary", "@" + ask]
    headers = {"content-type": "application/grpc", "te": "trailers", **metadata}
    out = subprocess.run(["curl", "-s", "--http2-prior-knowledge", "-D", head, *(w for k, v in headers.items() for w in ("-H", f"{k}: {v}")),
                          *body, f"http://{client}{path}"], capture_output=True, timeout=60).stdout
    messages = []
    while out:
        size = struct.unpack(">I", out[1:5])[0]
        messages.append(out[5:5 + size])
        out = out[5 + size:]
    told = dict(line.strip().split(": ", 1) for line in pathlib.Path(head).read_text().splitlines() if line.startswith("grpc-") and ": " in line)
    return messages, int(told["grpc-status"]), urllib.parse.unquote(told.get("grpc-message", ""))
