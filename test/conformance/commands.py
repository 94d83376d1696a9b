#!/usr/bin/env python3
"""Upstream's test/cmd: kubectl's shell tests, on Coxswain under upstream's program names.

Arguments select functions by their middle, such as `pod` for run_pod_tests.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from conformance.operators.programs import Program, apart, go
from harness import BUILD, COXSWAIN, SOURCE, eventually, run, scratch

# That of the kubectl which tools/dev installs for this suite.
VERSION = "1.34.3"
CLIENTS = SOURCE / ".cache/kubernetes-client/bin"
SERVER = "https://127.0.0.1:6443"
EXPECTED_FAILURES = {
    "run_swagger_tests": "it looks for three sentences of upstream's descriptions",
}
# What upstream's setup() and test-cmd.sh do after they have built and started the programs.
DRIVER = """
source hack/lib/init.sh; source hack/lib/test.sh; source test/cmd/legacy-script.sh
trap stop-proxy EXIT
kube::util::ensure-temp-dir; kube::util::ensure-gnu-sed
HOME=$KUBE_TEMP CONTEXT=test SUPPORTED_RESOURCES=("*")
kubectl config set-credentials test-admin --token admin-token
kubectl config set-cluster local --insecure-skip-tls-verify --server "$SERVER"
kubectl config set-context test --user test-admin --cluster local
kubectl config use-context test
kubectl create -f node.json
runTests
"""


def upstream_source() -> pathlib.Path:
    return pathlib.Path(json.loads(go("mod", "download", "-json", f"k8s.io/kubernetes@v{VERSION}"))["Dir"])


def copy_suite(root: pathlib.Path) -> None:
    source = upstream_source()
    for folder in "hack", "test/cmd", "test/fixtures", "test/e2e/testing-manifests", "third_party/forked/shell2junit":
        shutil.copytree(source / folder, root / folder, copy_function=shutil.copyfile)
    run("chmod", "-R", "u+w", root)
    # A module's files are not executable.
    for path in (root / "test/fixtures").rglob("*"):
        if path.is_file() and path.read_bytes().startswith(b"#!"):
            path.chmod(0o755)
    (root / "_output").mkdir()
    (root / "_output/bin").symlink_to(CLIENTS)
    # One test would download a file that is here too.
    script = root / "test/cmd/generic-resources.sh"
    script.write_text(re.sub(r"https://raw\S+/(hack/\S+)", r"\1", script.read_text()))
    node = {
        "metadata": {"name": "127.0.0.1", "annotations": {"save-managers": "true"}},
        "status": {"capacity": {"memory": "1Gi"}},
    }
    (root / "node.json").write_text(json.dumps({"apiVersion": "v1", "kind": "Node", **node}))


def start_control_plane() -> list[Program]:
    """With the flags of hack/make-rules/test-cmd.sh, in the current directory."""
    for name in "etcd", "kube-apiserver", "kube-controller-manager":
        os.symlink(COXSWAIN, name)
    run("openssl", "genrsa", "-out", "accounts.key", "2048")
    version = "--emulated-version=" + VERSION.rpartition(".")[0]
    disabled = (
        "ServiceAccount,DefaultStorageClass,DefaultTolerationSeconds,StorageObjectInUseProtection,"
        "MutatingAdmissionWebhook,ValidatingAdmissionWebhook"
    )
    programs = [
        Program(
            "./etcd",
            "--data-dir=store",
            "--listen-client-urls=http://127.0.0.1:2379",
            "--advertise-client-urls=http://127.0.0.1:2379",
        ),
        Program(
            "./kube-apiserver",
            version,
            "--bind-address=127.0.0.1",
            "--secure-port=6443",
            "--authorization-mode=RBAC,AlwaysAllow",
            "--enable-admission-plugins=LimitRanger,ResourceQuota",
            f"--disable-admission-plugins={disabled}",
            "--etcd-servers=http://127.0.0.1:2379",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
            "--service-account-issuer=https://kubernetes.default.svc",
            f"--cert-dir={scratch()}",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--client-ca-file=hack/testdata/ca/ca.crt",
            "--token-auth-file=hack/testdata/auth-tokens.csv",
        ),
    ]
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": SERVER, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "u", "user": {"token": "admin-token"}}],
    }
    pathlib.Path("manager.conf").write_text(json.dumps(kubeconfig))

    def has(*what: str) -> bool:
        for program in programs:
            program.said()
        return bool(run(CLIENTS / "kubectl", "--kubeconfig=manager.conf", "--cache-dir=cache", "get", *what))

    eventually("the API server is ready", lambda: has("--raw", "/readyz"), seconds=120)
    programs.append(
        Program(
            "./kube-controller-manager",
            version,
            "--kubeconfig=manager.conf",
            "--cluster-signing-cert-file=hack/testdata/ca/ca.crt",
            "--cluster-signing-key-file=hack/testdata/ca/ca.key",
        )
    )
    eventually("the controllers run", lambda: has("serviceaccount/default"), seconds=120)
    return programs


def main() -> int:
    apart(upstream_source)
    root = pathlib.Path(scratch(), "kubernetes")
    copy_suite(root)
    os.chdir(root)
    programs = start_control_plane()
    env = {key: value for key, value in os.environ.items() if key != "KUBECONFIG"}
    env |= {
        "PATH": f"{CLIENTS}:{env['PATH']}",
        "SERVER": SERVER,
        "ALLOW_SKEW": "1",
        "GOGC": "off",
        "GOMEMLIMIT": "1GiB",
        "WHAT": " ".join(sys.argv[1:]),
        "TMPDIR": str(scratch()),
    }
    log = BUILD / "commands.log"
    with log.open("w") as output:
        code = subprocess.call(
            ["bash", "-c", DRIVER],
            env=env | {"KUBE_JUNIT_REPORT_DIR": str(root / "results")},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
    for program in programs:
        program.said()
    text = log.read_text(errors="replace")
    ran, failed = (
        set(re.findall(rf"^{prefix} (run_\w+)$", text, re.M)) for prefix in ("Recording:", "Error when running")
    )
    for name in sorted(failed):
        print(f"{name} fails: {EXPECTED_FAILURES.get(name, 'UNEXPECTED')}")
    print(f"{len(ran - failed)} of {len(ran)} functions pass. The log is {log}")
    # A command between two functions can end the script early.
    has_ended = code == 0 or "FAILED TESTS: run_" in text
    return int(not ran or not has_ended or failed != EXPECTED_FAILURES.keys() & ran)


sys.exit(main())
