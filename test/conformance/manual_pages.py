#!/usr/bin/env python3
"""Runs the console blocks of the manual's task pages, in the order in which a reader might. docs_test.py and the
pages' own tests have the rest. Each story starts with empty hosts. Name one to run only that."""

import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import sys
import threading

from conformance.nodes.images import layer, with_libraries
from conformance.nodes.node_host import NodeHost
from conformance.nodes.registry import REGISTRY, Registry, busybox_image, start_registry
from conformance.operators.programs import CACHE, QUICKLY, go, installed
from harness import COXCTL, COXSWAIN, SOURCE, contains, equal, eventually, main, run
from harness.manual import Shell, log_in, new_host, no_command_was_left_out, page, shells
from harness.namespaces import DISKS, INSIDE, OWN, NamespaceHost, isolate

EXPORT_KUBECONFIG = "export KUBECONFIG=/etc/coxswain/admin.kubeconfig"
CA_FILES = {
    "cp1": "/etc/coxswain/ca.crt",
    "w1": "<(sed -n 's/.*certificate-authority-data: //p' /etc/kubernetes/kubelet.conf | base64 -d)",
}
GREETER = CACHE / "greeter"
SETUP_ENVTEST = "sigs.k8s.io/controller-runtime/tools/setup-envtest", "v0.25.3"
EXPORTER = "system:serviceaccount:monitoring:exporter"
WIDGETS = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
"""
SILENT_WEBHOOK = f"""
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {{name: policy}}
webhooks:
- name: policy.example.com
  clientConfig: {{url: "https://{OWN}:8443"}}
  rules: [{{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [namespaces]}}]
  failurePolicy: Ignore
  timeoutSeconds: 2
  sideEffects: None
  admissionReviewVersions: [v1]
"""


def power_off(*names: str) -> None:
    for name in names:
        NamespaceHost.all[name].power_off()


def three_nodes_are_installed() -> None:
    for name, number in {"cp1": 11, "cp2": 12, "cp3": 13, "laptop": 100}.items():
        new_host(name, number)
    page("install.md").run("2. Create the cluster", "3. Join the other hosts", "4. Check the cluster")


def they_are_used_and_watched() -> None:
    for name in "kubectl.md", "monitoring.md", "load-balancer.md", "doctor.md":
        page(name).run()
    NamespaceHost.all["cp1"].kubectl("apply", "-f-", stdin=WIDGETS)
    NamespaceHost.all["cp1"].kubectl("wait", "--for=condition=Established", "crd/widgets.example.com")
    page("authorization.md").run()
    NamespaceHost.all["cp1"].kubectl("delete", "-f-", stdin=WIDGETS)


def a_client_is_found_and_throttled() -> None:
    first = NamespaceHost.all["cp1"]
    first.kubectl("create", "namespace", "monitoring")
    first.kubectl("create", "serviceaccount", "exporter", "-n=monitoring")
    first.kubectl("create", "clusterrolebinding", "exporter", "--clusterrole=view", f"--user={EXPORTER}")
    token = first.kubectl("create", "token", "exporter", "-n=monitoring").strip()
    curl = ["curl", "-s", "--noproxy", "*", "--cacert", first.dir / "ca.crt", "--oauth2-bearer", token]
    url = f"https://{first.address}:6443/api/v1/configmaps?n=[1-1000000]"
    with subprocess.Popen([*curl, "--rate", "500/s", url], stdout=subprocess.DEVNULL) as flood:
        try:
            eventually("the flood is first", lambda: heaviest_user(first)["name"] == EXPORTER, 60, 1)
            page("top.md").run()
            page("overload.md").run("Find the client", "Throttle a client")
            eventually("it is throttled", lambda: "throttled" in heaviest_user(first).values(), 60, 1)
            page("overload.md").run()
        finally:
            flood.kill()


def heaviest_user(host: NamespaceHost) -> dict[str, object]:
    return dict(json.loads(host.coxctl("top", "-o=json"))["users"][0])


def faults_are_diagnosed() -> None:
    first, troubleshooting = NamespaceHost.all["cp1"], page("troubleshooting.md")
    troubleshooting.run("Troubleshoot")
    with socket.create_server((OWN, 8443)):  # it never responds
        first.kubectl("apply", "-f-", stdin=SILENT_WEBHOOK)
        eventually("the webhook is called", lambda: "policy.example.com" in create_a_slow_namespace(first))
        troubleshooting.run("Debug a slow request", "Check webhooks and aggregated API servers")
    first.kubectl("delete", "-f-", stdin=SILENT_WEBHOOK)
    troubleshooting.run("Check the datastore", "Use etcdctl on a control-plane node", "The disk is full")
    first.kubectl("create", "namespace", "shop")
    for resource in "configmaps", "secrets":
        first.coxctl("put", f"/registry/{resource}/shop/db", "garbage")
    troubleshooting.run()
    first.kubectl("delete", "namespace", "shop")


def create_a_slow_namespace(host: NamespaceHost) -> str:
    """Returns the log."""
    host.kubectl("create", "namespace", "slow", "--dry-run=server")
    return str(host.run("cat", "/var/lib/coxswain/log"))


def they_are_configured() -> None:
    page("audit.md").run()
    page("configuration.md").run()


def their_keys_are_changed() -> None:
    new_host("first", 41)
    page("encryption.md").run()
    power_off("first")
    new_host("w1", 42).run("mkdir", "-p", "/etc/kubernetes/pki")
    kubelet = NamespaceHost.all["cp1"].coxctl("kubeconfig", "create", "--user=system:node:w1", "--group=system:nodes")
    shells["w1"].write("/etc/kubernetes/kubelet.conf", kubelet)
    page("certificates.md").run()
    cas = [shells[name].run("cat " + file) for name, file in CA_FILES.items()]
    equal(cas[0], cas[1], "the kubelet's kubeconfig has the new CA")


def a_mistake_is_undone() -> None:
    page("backup-and-restore.md").run()


def nodes_are_replaced() -> None:
    page("install.md").run()
    NamespaceHost.all["cp3"].join(NamespaceHost.all["cp1"])
    power_off("cp3")
    new_host("cp4", 14)
    new_host("cp5", 15)
    page("replace-node.md").run()


def disasters_are_survived() -> None:
    recovery = page("disaster-recovery.md")
    power_off("cp2", "cp4")
    recovery.run("Recover from a surviving node")
    new_host("new1", 21)
    new_host("site2", 31)
    shells["cp1"].run(f"cp backup.db /etc/coxswain/cluster.key {shells['new1'].home}")
    power_off("cp1")
    recovery.run("Restore from a snapshot", "Keep a standby")
    power_off("new1")
    recovery.run()


def two_servers_and_an_arbiter_share_a_vip() -> None:
    for name, number in {"cp1": 11, "cp2": 12, "small": 13}.items():
        new_host(name, number)
    page("high-availability.md").run()


def the_kubernetes_version_is_raised() -> None:
    new_host("cp1", 11).coxctl("init", "--set=emulated-version: 1.35")
    shells["cp1"].run(EXPORT_KUBECONFIG)
    page("kubernetes-versions.md").run()


def a_cluster_is_hardened() -> None:
    new_host("cp1", 11)
    page("security.md").run()


def stand_in_for_ssh_and_apt() -> None:
    """The hosts have no SSH server. `ssh ADDRESS ...` restarts that host's node with this build instead."""
    request, response, ssh = DISKS / "ssh-request", DISKS / "ssh-response", DISKS / "bin/ssh"
    ssh.parent.mkdir()
    ssh.write_text(f'#!/bin/sh\necho "$1" >{request}\nexit "$(cat {response})"\n')
    ssh.chmod(0o755)
    os.environ["PATH"] = f"{ssh.parent}:{os.environ['PATH']}"
    run("mkfifo", request, response)

    def serve() -> None:
        while True:
            address = request.read_text().strip()
            (host,) = (host for host in NamespaceHost.all.values() if host.address == address)
            response.write_text(str(shells[host.name].run("coxctl stop && coxctl start")[0]))

    threading.Thread(target=serve, daemon=True).start()


def a_release_is_rolled_out() -> None:
    """The earlier release is this build with another version. Of the new package, only the version is read."""
    version = run(COXSWAIN, "--version").split()[1]
    for program in COXCTL, COXSWAIN:
        copy = pathlib.Path(shutil.copy(program, DISKS))
        copy.write_bytes(copy.read_bytes().replace(version.encode(), b"0.0.9" + version[5:].encode()))
    first, *others = hosts = [new_host(f"cp{number}", 10 + number) for number in (1, 2, 3)]
    for host in hosts:
        host.program = DISKS / "coxctl"
    first.coxctl("init")
    for host in others:
        host.join(first)
    control = f"Package: coxswain\nVersion: {version}\nArchitecture: all\nMaintainer: none\nDescription: none\n"
    shells["cp1"].write("new/DEBIAN/control", control)
    equal(shells["cp1"].run("dpkg-deb --build new")[0], 0)
    stand_in_for_ssh_and_apt()
    page("upgrade.md").run()


def clusters_are_used_in_tests() -> None:
    shells[""] = Shell()
    (shells[""].home / "examples").symlink_to(SOURCE / "examples")
    (shells[""].home / "stage").symlink_to(SOURCE / ".cache/kwok/stage")
    for name in "local-clusters.md", "hollow-nodes.md", "reference/hollow-nodes.md", "scenarios.md", "chaos.md":
        shells[""].exports = ""
        page(name).run()


def download_the_operators_modules() -> None:
    GREETER.mkdir(parents=True, exist_ok=True)
    shutil.copy(SOURCE / "examples/envtest/greeter_test.go", GREETER)
    module = "module example.com/greeter\ngo 1.26.0\nrequire sigs.k8s.io/controller-runtime v0.25.0\n"
    (GREETER / "go.mod").write_text(module)
    go("mod", "tidy", cwd=GREETER)
    installed(*SETUP_ENVTEST)


def an_operator_is_tested() -> None:
    shells[""] = Shell()
    shutil.copytree(GREETER, shells[""].home / "greeter")
    variables = json.loads(go("env", "-json", "GOCACHE", "GOMODCACHE")) | {"GOFLAGS": f"'{QUICKLY[0]}' -vet=off"}
    shells[""].run("export " + shlex.join(f"{name}={value}" for name, value in variables.items()))
    page("envtest.md").run()


def setup_envtest_installs_an_archive() -> None:
    (block,) = re.findall(r"^```sh\n(.*?)\n```", page("envtest.md").path.read_text(), re.M | re.S)
    build, serve, use = block.splitlines()
    run("bash", "-c", build, cwd=SOURCE, timeout=1800)
    server = subprocess.Popen(shlex.split(serve.removesuffix("&")), cwd=SOURCE)
    env = {"PATH": f"{installed(*SETUP_ENVTEST).parent}:/usr/bin", "XDG_DATA_HOME": str(DISKS)}
    assets = eventually("the index is served", lambda: run("bash", "-c", use, env=env))
    server.terminate()
    equal(pathlib.Path(assets, "emulated-version").read_text(), "1.34\n")
    contains(run(f"{assets}/kube-apiserver", "--version"), "Kubernetes")


def new_worker(name: str, number: int) -> NodeHost:
    os.environ["PATH"] += f":{SOURCE}/.cache/kubernetes/bin:{SOURCE}/.cache/coredns/bin"
    host = NodeHost(name, number).install(has_package=False)
    log_in(host)
    return host


def end_the_tutorial() -> None:
    for step in page("tutorial.md").section("Add a second host"):
        step.has_run = True  # by nodes/tutorial.py, whose hosts have flannel
    page("tutorial.md").run()


def an_application_is_reached_from_outside() -> None:
    new_worker("cp1", 11).add_images("tutorial", busybox_image("busybox:stable"))
    new_host("laptop", 100)
    page("tutorial.md").run("Create the cluster", "Run a workload", "Check the result")
    page("expose.md").run()
    end_the_tutorial()


def traefik_routes_a_host_name() -> None:
    host, traefik, images = (
        new_worker("cp1", 11),
        SOURCE / ".cache/traefik/bin/traefik",
        busybox_image("busybox:stable"),
    )
    images.add("traefik:v3.7.1", [layer(with_libraries(str(traefik), "true"))], Entrypoint=[str(traefik)])
    host.add_images("tutorial", images)
    new_host("laptop", 100)
    page("tutorial.md").run("Create the cluster", "Run a workload", "Check the result")
    page("ingress.md").run()
    end_the_tutorial()


def a_worker_pulls_private_images() -> None:
    new_host("cp1", 11).coxctl("init")
    shells["cp1"].run(EXPORT_KUBECONFIG)
    worker = new_worker("w1", 21)
    start_registry(shells["cp1"].home / "registry-ca.crt")
    worker.sh(f"echo {OWN} {REGISTRY} >>/etc/hosts")
    shells["cp1"].write("password.txt", Registry.PASSWORD)
    busybox_image("example.com/offline:1").write(shells["w1"].home / "offline.tar")
    page("nodes.md").run("Requirements", "Add a worker", "Label and taint a worker", "Configure a worker")
    eventually("pods can be created", lambda: shells["cp1"].run("kubectl get serviceaccount default")[0] == 0)
    page("registries.md").run()
    page("manifests.md").run()
    page("nodes.md").run("Look inside a worker", "Give a pod a volume")
    shells["cp1"].run("kubectl delete pods --all")
    page("nodes.md").run()


STORIES = {
    "control-plane": [
        three_nodes_are_installed,
        they_are_used_and_watched,
        a_client_is_found_and_throttled,
        faults_are_diagnosed,
        they_are_configured,
        their_keys_are_changed,
        a_mistake_is_undone,
        nodes_are_replaced,
        disasters_are_survived,
    ],
    "vip": [two_servers_and_an_arbiter_share_a_vip],
    "version": [the_kubernetes_version_is_raised],
    "hardening": [a_cluster_is_hardened],
    "upgrade": [a_release_is_rolled_out],
    "local": [clusters_are_used_in_tests],
    "envtest": [an_operator_is_tested, setup_envtest_installs_an_archive],
    "tutorial": [an_application_is_reached_from_outside],
    "ingress": [traefik_routes_a_host_name],
    "worker": [a_worker_pulls_private_images],
}

if len(sys.argv) == 1:
    sys.exit(max(subprocess.run([sys.executable, __file__, story], check=False).returncode != 0 for story in STORIES))
if sys.argv[1] not in STORIES:
    sys.exit(f"unknown story {sys.argv[1]!r}; the stories are {', '.join(STORIES)}")
if sys.argv[1] == "envtest" and INSIDE not in os.environ:
    download_the_operators_modules()
isolate()
main([*STORIES[sys.argv[1]], no_command_was_left_out])
