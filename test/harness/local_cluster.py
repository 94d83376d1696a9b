"""A cluster of `coxctl cluster up` in a temporary directory, which is removed when the program ends."""

import atexit
import json
import pathlib
import re
import shutil
import subprocess
import tempfile

from harness.checks import Failure
from harness.commands import COXCTL, SANITIZER_REPORT, kubectl, run
from harness.tap import after_each, require

# A supervised role's crash, and a controller's request that its role does not permit: retries hide both.
ROLE_CRASH = re.compile(r"supervisor: the \w+ process")
ROLE_FORBIDDEN = re.compile(
    r'forbidden: User "system:(serviceaccount:kube-system:|kube-scheduler|kube-controller-manager)'
)


class Cluster:
    expects_crashes = False

    def __init__(self, *flags, program=COXCTL):
        if "--haproxy" in flags:
            require("haproxy")
        self.log_offsets = {}
        after_each.append(self.check_logs)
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
        return run(
            "etcdctl",
            "--endpoints",
            endpoints,
            "--cacert",
            s["ca"],
            "--cert",
            s["cert"],
            "--key",
            s["key"],
            *args,
            env={"ETCDCTL_API": "3"},
            **kw,
        )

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
                if (
                    ROLE_FORBIDDEN.search(line)
                    or SANITIZER_REPORT.search(line)
                    or (ROLE_CRASH.search(line) and not self.expects_crashes)
                ):
                    raise Failure(f"{log}: {line}")

    def close(self):
        atexit.unregister(self.close)
        subprocess.run([COXCTL, "cluster", "down", "--dir", self.dir], capture_output=True, timeout=90)
        shutil.rmtree(self.root, ignore_errors=True)
