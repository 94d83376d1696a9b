#!/usr/bin/env python3
"""Migrates one kubeadm node on which systemd runs Coxswain in its sandbox, and rolls it back."""

import re
import shutil
import sys
import types

from harness import BUILD, SOURCE, Skip, contains, equal, eventually, main
from harness.kubeadm_cluster import ENCRYPTION, PROGRAMS, documented, stop_at_failure
from harness.machine_copy import Machine, root

KUBEADM = """apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
encryptionAlgorithm: ECDSA-P256
apiServer: {extraArgs: [{name: encryption-provider-config, value: /etc/encryption.yaml}]}
"""
state = types.SimpleNamespace(secrets=[])


def shell(script, **how):
    prelude = "set -e; export PATH=/mnt:$PATH KUBECONFIG=/etc/kubernetes/super-admin.conf\n"
    return state.machine.run(prelude + script, timeout=400, **how)


def accepts_writes(name):
    eventually("it is ready", lambda: shell("kubectl get --raw=/readyz"), 180, 1)
    shell("kubectl create secret generic " + name)
    state.secrets.append("secret/" + name)
    equal(shell("kubectl get secrets -o name").split(), sorted(state.secrets))


def a_stock_node_runs():
    if not (PROGRAMS / "kubeadm").exists():
        raise Skip(f"{PROGRAMS} has no Kubernetes binaries")
    state.machine = Machine()
    if not state.machine.systemd:
        raise Skip("no systemd")
    share = root / "share"
    for file in (BUILD / "tools/coxswain", BUILD / "tools/coxctl", PROGRAMS / "kubeadm", PROGRAMS / "kube-apiserver"):
        shutil.copy(file, share)
    shutil.copy(SOURCE / "test/integration/static_pod_runner.py", share)
    shutil.copy(shutil.which("etcdutl") or shutil.which("etcdctl"), share / "etcdutl")
    (share / "kubeadm.yaml").write_text(KUBEADM)
    shell("cat >/etc/encryption.yaml; ip route add default via 10.0.0.2", stdin=ENCRYPTION)
    for phase in ("certs all", "kubeconfig all", "etcd local", "control-plane all"):
        shell(f"kubeadm init phase {phase} --config /mnt/kubeadm.yaml")
    shell(f"systemd-run -E PATH {sys.executable} /mnt/static_pod_runner.py etcd kube-apiserver")
    accepts_writes("stock")


def it_migrates_to_an_enabled_service():
    print("#", *re.findall("accepts writes again.*", shell(*documented("Migrate"), errors=True)))
    accepts_writes("migrated")
    equal(shell("systemctl is-enabled coxswain"), "enabled\n")
    eventually("it is active", lambda: shell("systemctl is-active coxswain"))
    eventually("the controllers work", lambda: shell("kubectl get serviceaccount default"), 90, 1)


def the_data_can_belong_to_the_user_etcd():
    """CIS 1.1.12."""
    row = re.search(r"\| 1\.1\.12 .*", (SOURCE / "docs/security.md").read_text())[0]
    shell("userdel etcd || true\n" + "\n".join(re.findall("`((?:useradd|chown) .*?)`", row)) + "; coxctl restart")
    accepts_writes("owned")
    equal(shell("stat -c '%U:%G %a' /var/lib/coxswain/data"), "etcd:etcd 700\n")


def the_rollback_removes_the_service():
    shell(*documented("Roll back"))
    accepts_writes("returned")
    contains(shell("kubectl get --raw=/version"), "v1.34")
    equal(shell("find /etc/ -path '/etc/systemd/*coxswain*' -o -name coxswain; pidof coxswain || true"), "")


TESTS = [a_stock_node_runs, it_migrates_to_an_enabled_service, the_data_can_belong_to_the_user_etcd]
main(stop_at_failure([*TESTS, the_rollback_removes_the_service], []))
