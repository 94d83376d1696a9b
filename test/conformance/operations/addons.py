#!/usr/bin/env python3
"""coxctl addons, on hollow nodes. nodes/tutorial.py runs the add-ons' programs."""

import atexit
import base64
import json
import subprocess

from harness import COXSWAIN, SOURCE, contains, equal, main
from harness.loopback import API_PORT, ROOT, LoopbackHost, start

node = LoopbackHost("cp", 11)
WORKLOADS = "daemonset/kube-proxy", "deployment/coredns"
INSTALL = "addons", "install", "--image-repository=registry.example"
kubelets: list[subprocess.Popen[bytes]] = []


def kubectl(*args: str) -> str:
    return node.kubectl("--namespace=kube-system", *args)


def images() -> list[str]:
    return kubectl("get", *WORKLOADS, "--ignore-not-found", "-ojsonpath={..image}").split()


def a_dry_run_and_wrong_flags_create_nothing() -> None:
    start([node], "--set=service-cluster-ip-range: 10.77.0.0/16", "--set=cluster-cidr: 10.88.0.0/16")
    contains(node.coxctl(*INSTALL, "--dry-run", errors=True), "would create DaemonSet kube-proxy")
    node.fails(*INSTALL, "dns", reason="unknown add-on dns")
    node.fails("addons", "install", "--image=a/b:1", reason="--image needs the name")
    node.fails("addons", "upgrade", reason="run coxctl addons install")
    equal(images(), [])


def the_add_ons_get_the_clusters_addresses_and_their_permissions() -> None:
    node.coxctl("addons", "install")
    equal(images()[0], "registry.k8s.io/kube-proxy:v" + (SOURCE / "api/facts/releases.tsv").read_text().split()[-1])
    command = [COXSWAIN, "hollow-nodes", "--count=2", f"--server=https://{node.address}:{API_PORT}"]
    for name, field in ("ca", "certificate-authority"), ("cert", "client-certificate"), ("key", "client-key"):
        (ROOT / name).write_bytes(
            base64.b64decode(kubectl("config", "view", "--raw", f"-ojsonpath={{..{field}-data}}"))
        )
        command.append(f"--{name}-file={ROOT / name}")
    kubelets.append(subprocess.Popen(command, stderr=subprocess.DEVNULL))
    atexit.register(kubelets[0].kill)
    for workload in reversed(WORKLOADS):
        kubectl("rollout", "status", workload)
        kubectl(
            "auth",
            "can-i",
            "watch",
            "endpointslices",
            "-A",
            f"--as=system:serviceaccount:kube-system:{workload.split('/')[1]}",
        )
    equal(json.loads(kubectl("get", "service/kube-dns", "-ojson"))["spec"]["clusterIP"], "10.77.0.10")
    for wanted in f"https://{node.address}:{API_PORT}", "10.88.0.0/16":
        contains(kubectl("get", "configmap/kube-proxy", "-ojson"), wanted)


def a_second_install_only_replaces_what_is_missing() -> None:
    kubectl("scale", "deployment/coredns", "--replicas=3")
    kubectl("delete", "service/kube-dns")
    equal(node.coxctl(*INSTALL, errors=True).count("created"), 1)
    equal(kubectl("get", "deployment/coredns", "-ojsonpath={.spec.replicas}"), "3")


def an_upgrade_raises_a_version_but_never_lowers_it() -> None:
    proxy, _ = images()
    node.coxctl("addons", "upgrade", "kube-proxy", "--image=registry.k8s.io/kube-proxy:v1.30.0")
    node.coxctl("addons", "upgrade", "coredns", "--image=mirror.example/dns:v9.0.0")
    node.coxctl("addons", "upgrade")
    equal(images(), [proxy, "mirror.example/dns:v9.0.0"])


def a_stalled_upgrade_is_undone() -> None:
    before = images()
    kubelets[0].kill()
    node.fails("addons", "upgrade", "coredns", "--image=a/b:v9.1.0", "--timeout=2s", reason="returned to " + before[1])
    equal(images(), before)


main(
    [
        a_dry_run_and_wrong_flags_create_nothing,
        the_add_ons_get_the_clusters_addresses_and_their_permissions,
        a_second_install_only_replaces_what_is_missing,
        an_upgrade_raises_a_version_but_never_lowers_it,
        a_stalled_upgrade_is_undone,
    ]
)
