#!/usr/bin/env python3
"""kwokctl, kine, and Konnectivity's server and agent, built from their Go modules and unmodified."""

import atexit
import json
import pathlib
import shutil
import sys

from conformance.operators.programs import CACHE, QUICKLY, apart, go, installed
from harness import COXSWAIN, KUBECTL, SOURCE, contains, equal, eventually, kubectl, main, run, scratch

PROGRAMS = CACHE / "launchers"
PACKAGES = [
    *(f"sigs.k8s.io/kwok/cmd/{name}@v0.8.0" for name in ("kwok", "kwokctl")),
    *(f"sigs.k8s.io/apiserver-network-proxy/cmd/{name}@v0.36.0" for name in ("agent", "server")),
]
HOME = pathlib.Path(scratch())
KUBECONFIG = str(HOME / "kubeconfig")


def kine():
    return installed("github.com/k3s-io/kine", "v0.17.8")


def build():
    kine()
    # The others are in one module, so that they share their libraries.
    if (PROGRAMS / "server").exists():
        return
    PROGRAMS.mkdir(parents=True, exist_ok=True)
    client = "sigs.k8s.io/apiserver-network-proxy/konnectivity-client"
    (PROGRAMS / "go.mod").write_text(f"module launchers\ngo 1.26.0\nreplace {client} => {client} v0.36.0\n")
    go("get", *PACKAGES, cwd=PROGRAMS)
    go("build", *QUICKLY, "-o", PROGRAMS, *(name.split("@")[0] for name in PACKAGES), cwd=PROGRAMS)


def kwokctl(*args):
    names = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
    binaries = dict.fromkeys(names, COXSWAIN)
    binaries |= {"controller": PROGRAMS / "kwok", "kubectl": KUBECTL}
    env = {f"KWOK_{name.upper().replace('-', '_')}_BINARY": str(path) for name, path in binaries.items()}
    return run(PROGRAMS / "kwokctl", *args, env=env | {"HOME": str(HOME), "KUBECONFIG": KUBECONFIG}, timeout=300)


def client(line):
    return kubectl(*line.split(), config=KUBECONFIG, timeout=120)


def prepare_for_kwokctl():
    # kube-apiserver needs an address to advertise. Both ends of this link are in the test's own network namespace.
    link = "link add v0 type veth peer name v1\nlink set v0 up\nlink set v1 up\n"
    run("ip", "-batch", "-", stdin=link + "address add 192.0.2.1/24 dev v0\nroute add default dev v0\n")
    # These two have no environment variables.
    options = dict.fromkeys(("etcdctlBinary", "etcdutlBinary"), shutil.which("etcdctl"))
    config = {"apiVersion": "config.kwok.x-k8s.io/v1alpha1", "kind": "KwokctlConfiguration", "options": options}
    (HOME / ".kwok").mkdir()
    (HOME / ".kwok/kwok.yaml").write_text(json.dumps(config))


def kwokctl_creates_and_scales_a_cluster():
    prepare_for_kwokctl()
    atexit.register(kwokctl, "delete", "cluster")
    # After a restore, kwok waits until its previous Node Leases expire, by default for 200 s.
    leases = "--node-lease-duration-seconds=4"
    kwokctl("create", "cluster", "--runtime=binary", "--wait=60s", "--disable-qps-limits", leases)
    contains(client("get --raw /version"), "coxswain")
    kwokctl("scale", "node", "--replicas=20")
    client("create deployment web --image=a --replicas=100")
    client("rollout status deployment/web")


def kwokctl_restores_a_snapshot():
    kwokctl("snapshot", "save", "--path", HOME / "snapshot")
    client("delete deployment/web")
    client("create deployment later --image=a")
    kwokctl("snapshot", "restore", "--path", HOME / "snapshot")
    equal(eventually("the API is back", lambda: client("get deployments -o name")), "deployment.apps/web\n")
    client("scale deployment/web --replicas=110")
    client("rollout status deployment/web")


def konnectivity_carries_logs_and_exec():
    run(sys.executable, SOURCE / "test/integration/egress_test.py", env={"KONNECTIVITY": str(PROGRAMS)}, timeout=600)


def the_api_server_runs_on_kine():
    for suite in "kubectl", "custom_resources":
        run(
            sys.executable, SOURCE / f"test/integration/{suite}_test.py", "kine", env={"KINE": str(kine())}, timeout=600
        )


apart(build)
main(
    [
        kwokctl_creates_and_scales_a_cluster,
        kwokctl_restores_a_snapshot,
        konnectivity_carries_logs_and_exec,
        the_api_server_runs_on_kine,
    ]
)
