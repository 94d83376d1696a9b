"""What the integration tests share: a cluster in a temporary directory, commands, waiting, and TAP output."""
import atexit
import functools
import json
import os
import pathlib
import random
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
import traceback
import urllib.parse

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


class Failure(Exception):
    pass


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


def eventually(what, condition, seconds=30, pause=0.05):
    """Waits until condition() is true (an exception counts as not yet); fails with the last reason."""
    began = time.monotonic()
    until = began + seconds
    last = None
    while True:
        try:
            value = condition()
            if value:
                return value
            last = value
        except (Failure, subprocess.TimeoutExpired, json.JSONDecodeError, KeyError, IndexError) as e:
            last = e
        if time.monotonic() > until:
            raise Failure(f"not within {seconds} s: {what}; last: {last}")
        # A long wait polls less often, and leaves the CPU to what it waits for.
        time.sleep(min(max(pause, (time.monotonic() - began) / 8), 10 * pause, pause + 0.5))


def equal(got, wanted, what=""):
    if got != wanted:
        raise Failure(f"{what}: got {got!r}, wanted {wanted!r}")


def contains(text, wanted):
    if wanted not in text:
        raise Failure(f"{wanted!r} is not in {text!r}")


class Skip(Exception):
    """The machine cannot do what the test needs."""


class Missing(Skip):
    """The same, and the later tests, which would go on from this one, cannot run either."""


absent = []  # each Missing that was raised, in any thread


def require(*paths):
    for path in paths:
        if not (os.path.exists(path) if os.path.isabs(path) else shutil.which(path, path=os.environ["PATH"] + ":/usr/sbin")):
            absent.append(Missing(f"{path} is not installed; run tools/dev setup"))
            raise absent[-1]


def skip_program(kind, error, trace):
    """For a Skip before the first test."""
    if isinstance(error, Skip):
        print(f"1..0 # SKIP {error}")
        sys.exit(0)
    sys.__excepthook__(kind, error, trace)


if "COXSWAIN_MAY_SKIP" in os.environ:
    sys.excepthook = skip_program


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


# A supervised role's crash, and a controller's request that its role does not permit: retries hide both.
ROLE_CRASH = re.compile(r"supervisor: the \w+ process")
ROLE_FORBIDDEN = re.compile(r'forbidden: User "system:(serviceaccount:kube-system:|kube-scheduler|kube-controller-manager)')
clusters = []


class Cluster:
    expects_crashes = False

    def __init__(self, *flags, program=COXCTL):
        if "--haproxy" in flags:
            require("haproxy")
        self.log_offsets = {}
        clusters.append(self)
        self.root = tempfile.mkdtemp(prefix="coxswain-test-")
        self.dir = self.root + "/c"
        atexit.register(self.close)
        self.kubeconfig = self.dir + "/admin.kubeconfig"
        run(program, "cluster", "up", "--dir", self.dir, *flags, timeout=90)

    def status(self):
        """Also of a cluster without a quorum, for which coxctl adds an error and exits with 1."""
        code, output = self.cluster("status", "-o", "json", check=False)
        if code != 0 and "coxctl: the cluster has no quorum" not in output:
            raise Failure(f"coxctl cluster status: exit code {code}\n  {output}")
        return json.loads(output.splitlines()[0])

    def coxctl(self, *args, **kw):
        return run(COXCTL, *args, "--cluster", self.dir, **kw)

    def cluster(self, *args, **kw):
        return run(COXCTL, "cluster", args[0], "--cluster", self.dir, *args[1:], **kw)

    def kubectl(self, *args, **kw):
        return kubectl(*args, config=self.kubeconfig, **kw)

    def kubectl_json(self, *args):
        return json.loads(self.kubectl(*args, "-o", "json"))

    def etcdctl(self, *args, endpoint=None, **kw):
        s = self.status()
        endpoints = endpoint or ",".join(m["client"] for m in s["members"])
        return run("etcdctl", "--endpoints", endpoints, "--cacert", s["ca"], "--cert", s["cert"], "--key", s["key"], *args,
                   env={"ETCDCTL_API": "3"}, **kw)

    def healthy(self):
        return all(m["healthy"] for m in self.status()["members"])

    def check_logs(self):
        """Fails on a hidden fault since the last call."""
        for log in pathlib.Path(self.dir).glob("*/log"):
            with log.open(errors="replace") as file:
                file.seek(self.log_offsets.get(log, 0))
                lines = file.read().splitlines()
                self.log_offsets[log] = file.tell()
            for line in lines:
                if ROLE_FORBIDDEN.search(line) or SANITIZER_REPORT.search(line) or (ROLE_CRASH.search(line) and not self.expects_crashes):
                    raise Failure(f"{log}: {line}")

    def close(self):
        subprocess.run([COXCTL, "cluster", "down", "--dir", self.dir], capture_output=True, timeout=90)
        shutil.rmtree(self.root, ignore_errors=True)


def main(tests):
    """Runs the functions in order; later ones go on where earlier ones left the cluster."""
    if last := os.environ.get("COXSWAIN_LAST_TEST"):
        tests = tests[: [test.__name__ for test in tests].index(last) + 1]
    print(f"1..{len(tests)}")
    bad, missing = False, None
    for i, test in enumerate(tests, 1):
        began = time.monotonic()
        try:
            if missing:
                raise missing
            test()
            for cluster in clusters:
                cluster.check_logs()
            print(f"ok {i} - {test.__name__} ({time.monotonic() - began:.1f} s)", flush=True)
        except Skip as e:
            missing = e if isinstance(e, Missing) else None
            print(f"ok {i} - {test.__name__} # SKIP {e}", flush=True)
        except Exception:  # noqa: BLE001: whatever it is, the test failed
            if absent:  # another thread has ended for that reason
                missing = absent[0]
                print(f"ok {i} - {test.__name__} # SKIP {missing}", flush=True)
                continue
            bad = True
            print(f"not ok {i} - {test.__name__}", flush=True)
            for line in traceback.format_exc().splitlines():
                print(f"# {line}", flush=True)
    sys.exit(1 if bad else 0)
