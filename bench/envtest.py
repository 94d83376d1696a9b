#!/usr/bin/env python3
"""How long envtest's two programs take until they answer, and how much memory they take: envtest.py [PAIRS AT ONCE…], of the release build."""
import http.client
import os
import pathlib
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from harness import COXSWAIN, free_port

ANY = ssl.create_default_context()
ANY.check_hostname = False
ANY.verify_mode = ssl.CERT_NONE


def answers(port, path, tls):
    connection = http.client.HTTPSConnection("127.0.0.1", port, context=ANY) if tls else http.client.HTTPConnection("127.0.0.1", port)
    try:
        connection.request("GET", path, headers={"Authorization": "Bearer secret"})
        return connection.getresponse().status == 200
    except OSError:
        return False
    finally:
        connection.close()


def until(process, port, path, tls=False):
    while not answers(port, path, tls):
        if process.poll() is not None:
            raise SystemExit(f"{process.args[0]} has ended")
        time.sleep(0.001)


def memory(process):
    """Resident, in MB; what is not shared with others; and that with its part of what is shared."""
    fields = dict(line.split(":") for line in pathlib.Path(f"/proc/{process.pid}/smaps_rollup").read_text().splitlines()[1:])
    return [int(fields[f].split()[0]) / 1024 for f in ("Rss", "Anonymous", "Pss")]


class Pair:
    def __init__(self, root, name):
        self.dir = root / name
        self.dir.mkdir()
        (self.dir / "tokens").write_text("secret,admin,1,system:masters\n")
        self.programs = []

    def start(self):
        store, port = free_port(), free_port()
        began = time.monotonic()
        etcd = self.run("etcd", f"--data-dir={self.dir}/data", f"--listen-client-urls=http://127.0.0.1:{store}", "--listen-peer-urls=http://127.0.0.1:0", "--unsafe-no-fsync")
        until(etcd, store, "/health")
        self.store = time.monotonic() - began
        api = self.run("kube-apiserver", f"--etcd-servers=http://127.0.0.1:{store}", f"--secure-port={port}", f"--cert-dir={self.dir}", f"--token-auth-file={self.dir}/tokens")
        until(api, port, "/healthz", tls=True)
        self.api = time.monotonic() - began - self.store
        until(api, port, "/api/v1/namespaces/default", tls=True)
        self.whole = time.monotonic() - began

    def run(self, program, *flags):
        with open(self.dir / program, "w") as log:
            self.programs.append(subprocess.Popen([self.dir.parent / program, *flags], stderr=log))
        return self.programs[-1]

    def stop(self):
        began = time.monotonic()
        for program in reversed(self.programs):
            program.terminate()
            program.wait()
        self.end = time.monotonic() - began


def measure(count):
    with tempfile.TemporaryDirectory(prefix="coxswain-bench-") as root:
        root = pathlib.Path(root)
        for program in "etcd", "kube-apiserver":
            os.symlink(COXSWAIN, root / program)
        pairs = [Pair(root, f"pair{i}") for i in range(count)]
        threads = [threading.Thread(target=pair.start) for pair in pairs]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        sizes = [[memory(program) for program in pair.programs] for pair in pairs]
        for pair in pairs:
            pair.stop()
    ms = lambda what: f"{1000 * statistics.median(getattr(p, what) for p in pairs):6.0f} ms"
    size = lambda program, which: max(s[program][which] for s in sizes)
    print(f"{count:3} at once: etcd answers after{ms('store')}, kube-apiserver after{ms('api')}, with the namespace default after{ms('whole')} in all; both have ended after{ms('end')}; "
          f"etcd takes {size(0, 0):.0f} MB, {size(0, 1):.0f} of them its own, kube-apiserver {size(1, 0):.0f} and {size(1, 1):.0f}; "
          f"a pair, with what is shared counted once, {size(0, 2) + size(1, 2):.0f}", flush=True)


for n in map(int, sys.argv[1:] or ["1", "1", "1", "20"]):
    measure(n)
