#!/usr/bin/env python3
"""Migrates a cluster from `kubeadm init` and `kubeadm join` under load, and rolls it back: three control-plane nodes
with real kubelets and containerd, encrypted Secrets, dual-stack Services, a Helm release and cert-manager. Unless
etcdutl is on the PATH, it builds the etcd that kubeadm expects."""

import argparse
import json
import os
import pathlib
import re
import shutil
import types

from conformance.nodes.images import Archive, busybox, layer, with_libraries
from conformance.nodes.node_host import BUSYBOX, WAIT
from conformance.nodes.real_cluster import PAUSE, Node, RealCluster
from conformance.operators import cert_manager_parts as cert_manager
from conformance.operators.programs import QUICKLY, go
from harness import SOURCE, contains, equal, eventually, kubectl_env, main, run
from harness import kubeadm_cluster as cluster
from harness.kubeadm_cluster import KUBECONFIG, documented, execute, file_of, kubectl, on_each
from harness.namespaces import DISKS, OWN

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--pods", type=int, default=0, help="unscheduled pods to store before the second migration")
parser.add_argument("--max-pause", type=float, default=5, help="seconds for which that migration may pause writes")
options = parser.parse_args()
nodes = []
state = types.SimpleNamespace()
CHART = f"""apiVersion: apps/v1
kind: %s
metadata: {{name: %s}}
spec:
  selector: {{matchLabels: &labels {{app: %s}}}}
  template:
    metadata: {{labels: *labels}}
    spec: {{containers: [{{name: main, image: "{BUSYBOX}"}}]}}
"""


def build_etcd():
    directory = SOURCE / ".cache/etcd-3.6.5"
    modules = {"etcd": "go.etcd.io/etcd/server/v3", "etcdutl": "go.etcd.io/etcd/etcdutl/v3"}
    if not (directory / "etcdutl").exists():
        directory.mkdir(exist_ok=True)
        (directory / "go.mod").write_text(
            "module etcd\ngo 1.24\n" + "".join(f"require {m} v3.6.5\n" for m in modules.values())
        )
        for name, module in modules.items():
            go("build", "-mod=mod", *QUICKLY, "-buildvcs=false", "-o", name, module, cwd=directory)
    return directory


def load_images():
    base, images = layer(busybox()), Archive()
    images.add(BUSYBOX, [base], Cmd=WAIT)
    images.add(PAUSE, [base], Entrypoint=WAIT)
    for image in nodes[0].run("kubeadm", "config", "images", "list", "--config", DISKS / "kubeadm.yaml").split():
        if found := re.search(r"/(etcd|kube-apiserver|kube-controller-manager|kube-scheduler):", image):
            path = pathlib.Path(shutil.which(found[1]))
            images.add(image, [base, layer({**with_libraries("true"), f"/usr/local/bin/{found[1]}": path})])
    RealCluster.load(types.SimpleNamespace(workers=nodes), images)


def helm_upgrade():
    run(
        SOURCE / ".cache/kubectl/helm",
        "upgrade",
        "-i",
        "shop",
        DISKS / "shop",
        "--wait",
        env=kubectl_env(str(KUBECONFIG)),
        timeout=300,
    )


def kubeadm_creates_the_cluster():
    nodes.extend(Node(f"cp{i}", 10 + i) for i in (1, 2, 3))
    (DISKS / "kubeadm.yaml").write_text(cluster.CLUSTER)
    load_images()
    cluster.start_balancer(nodes)
    for node in nodes:
        node.write("/etc/encryption/config.yaml", cluster.ENCRYPTION)
    init = ("init", "--config", DISKS / "kubeadm.yaml", "--upload-certs", "--skip-phases=preflight,addon")
    output = nodes[0].run("kubeadm", *init, timeout=400).replace("\\\n", "")
    shutil.copy(file_of(nodes[0], "/etc/kubernetes/admin.conf"), KUBECONFIG)
    for node in nodes[1:]:
        node.run(
            *re.search("kubeadm join .*--control-plane.*", output)[0].split(), "--skip-phases=preflight", timeout=400
        )
    for node in nodes:
        cidr = eventually("a CIDR", lambda n=node: kubectl("get", "node", n.name, "-o=jsonpath={.spec.podCIDR}"), 90, 1)
        RealCluster.connect(None, node, cidr)
    kubectl("taint", "nodes", "--all", "node-role.kubernetes.io/control-plane-")
    kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=180s")


def pod_token():
    return kubectl("exec", "db-0", "--", "cat", "/var/run/secrets/kubernetes.io/serviceaccount/token")


def create_for_cert_manager(kind, name, spec, **how):
    body = {"apiVersion": "cert-manager.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
    return kubectl("create", "-n=cert-manager", "--validate=false", "-f", "-", stdin=json.dumps(body), **how)


def cert_manager_issues(name):
    """The same processes validate and issue a new certificate, and have issued no earlier one again."""
    spec = {"secretName": name, "commonName": name, "issuerRef": {"name": "self"}}
    contains(create_for_cert_manager("Certificate", name, {**spec, "duration": "1s"}, check=False)[1], "denied")
    create_for_cert_manager("Certificate", name, spec)
    kubectl("wait", "-n=cert-manager", "certificate/" + name, "--for=jsonpath={.status.revision}", "--timeout=180s")
    equal(set(kubectl("get", "certificates", "-A", "-o=jsonpath={.items[*].status.revision}").split()), {"1"})
    for program in state.programs:
        program.said()


def cert_manager_runs():
    """From its chart, but beside the load balancer instead of in pods, with the tokens of its service accounts."""
    api = types.SimpleNamespace(
        kubeconfig=str(KUBECONFIG),
        kubectl=kubectl,
        kubectl_json=lambda *args: json.loads(kubectl(*args, "-o=json")),
        status=lambda: {"members": [{"api": f"https://{OWN}:6443"}], "ca": str(DISKS / "ca.crt")},
    )
    shutil.copy(file_of(nodes[0], "/etc/kubernetes/pki/ca.crt"), DISKS)
    cert_manager.install(api, "--no-hooks", "--set=replicaCount=0,webhook.replicaCount=0,cainjector.replicaCount=0")
    state.programs = cert_manager.start(api, OWN)
    eventually("the webhook responds", lambda: create_for_cert_manager("Issuer", "self", {"selfSigned": {}}), 90, 1)
    cert_manager_issues("stock")


def workloads_run():
    (DISKS / "shop/templates").mkdir(parents=True)
    (DISKS / "shop/Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    for kind, name in (("Deployment", "web"), ("StatefulSet", "db"), ("DaemonSet", "agent")):
        (DISKS / f"shop/templates/{name}.yaml").write_text(CHART % (kind, name, name))
    helm_upgrade()
    kubectl("wait", "pods", "--all", "--for=condition=Ready", "--timeout=180s")
    kubectl("expose", "deployment/web", "--port=80", '--overrides={"spec":{"ipFamilyPolicy":"RequireDualStack"}}')
    state.token = pod_token()
    state.workloads, state.load = cluster.workload_state(), cluster.Load()


def nothing_changed(name):
    state.pause = state.load.verify()
    cluster.check_controllers(name, BUSYBOX)
    cert_manager_issues(name)
    equal(cluster.workload_state(), state.workloads)
    cluster.check_token(state.token)
    equal(kubectl("exec", "db-0", "--", "hostname"), "db-0\n")
    helm_upgrade()
    before, state.workloads = state.workloads, cluster.workload_state()
    equal(len(state.workloads[0]), len(before[0]) + 1, "Helm adds only its release's Secret")


def it_migrates():
    execute(nodes[0], documented("Check")[0])
    on_each(nodes, lambda node: execute(node, documented("Migrate")[0]))
    nothing_changed("migrated")
    equal(len(json.loads(nodes[0].run("coxctl", "member", "list", "-o", "json"))["members"]), 3)


def it_rolls_back():
    on_each(nodes, lambda node: execute(node, documented("Roll back")[0]))
    nothing_changed("returned")
    contains(kubectl("get", "--raw=/version"), "v1.34")


def it_migrates_again():
    state.load.store_pods(options.pods)
    state.load.verify()
    on_each(nodes, lambda node: execute(node, documented("Migrate")[0]))
    nothing_changed("again")


def kubelets_return_after_a_revocation():
    """By the runbook's page worker-credentials."""
    execute(nodes[0], "coxctl revoke keys --force")
    shutil.copy(file_of(nodes[0], "/etc/coxswain/admin.kubeconfig"), KUBECONFIG)
    script = """cd /etc/kubernetes; cp /etc/coxswain/users-ca.crt pki/ca.crt
        coxctl kubeconfig create --user system:node:$(hostname) --group system:nodes --ttl 1h >bootstrap-kubelet.conf
        rm -f kubelet.conf /var/lib/kubelet/pki/kubelet-client-*; kill $(pidof kubelet)"""
    on_each(nodes, lambda node: execute(node, script))
    cluster.check_controllers("revoked", BUSYBOX)
    eventually("the pod has a new token", lambda: cluster.check_token(pod_token()) is None, 120, 2)
    equal(cluster.workload_state()[0], state.workloads[0])


def the_pause_was_short():
    equal(state.pause <= options.max_pause, True, f"writes paused for {state.pause:.1f} s")


cert_manager.prepare()
if not shutil.which("etcdutl"):
    os.environ["PATH"] = f"{build_etcd()}:{os.environ['PATH']}"
cluster.enter()
TESTS = [kubeadm_creates_the_cluster, cert_manager_runs, workloads_run, it_migrates, it_rolls_back]
main(
    cluster.stop_at_failure([*TESTS, it_migrates_again, kubelets_return_after_a_revocation, the_pause_was_short], nodes)
)
