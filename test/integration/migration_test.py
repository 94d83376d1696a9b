#!/usr/bin/env python3
"""Executes docs/migration.md under load, on kubeadm's manifests with the real kube-apiserver and etcd, and hollow
nodes. One node's commands are killed at each step. The first argument is the number of control-plane nodes. With the
second, --chain, the CA is an intermediate, and ca.crt also holds its root. With --raise, the cluster is then upgraded
to the newest Kubernetes version instead of rolled back. With --external-ca, no CA has a key."""

import contextlib
import json
import re
import shutil
import subprocess
import sys
import types

from harness import SOURCE, contains, equal, eventually, main
from harness import kubeadm_cluster as cluster
from harness.kubeadm_cluster import KUBECONFIG, documented, execute, file_of, kubectl, on_each
from harness.manual import log_in, page
from harness.namespaces import DISKS, OWN, NamespaceHost

COUNT = int(sys.argv[1]) if sys.argv[1:] else 2
IS_EXTERNAL = "--external-ca" in sys.argv
IS_AS_ON_THE_PAGE = COUNT == 2 and not sys.argv[2:]
PKI = "/etc/kubernetes/pki"
MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
[CHECK], [MIGRATE], [ROLL_BACK] = map(documented, ("Check", "Migrate", "Roll back"))
KUBEADM_CONFIG = ("configmap", "kubeadm-config", "--namespace=kube-system")
DEAD_WEBHOOKS = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: dead}
webhooks:
- {name: a.example.com, clientConfig: {url: "https://127.0.0.1:1"}, sideEffects: None, admissionReviewVersions: [v1]}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: things, kind: Thing}
  conversion: {strategy: Webhook, webhook: {clientConfig: {url: "https://127.0.0.1:1"}, conversionReviewVersions: [v1]}}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
  - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object}}}
"""
nodes = []
state = types.SimpleNamespace()


def set_up(node):
    execute(
        node,
        f"cd {node.disk}; mkdir etc work lib log\n"
        "mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work etc /etc\n"
        f"mount --bind lib /var/lib; mount --bind log /var/log; mkdir -p {PKI}/etcd /etc/encryption",
    )
    file_of(node, "/etc/encryption/config.yaml").write_text(cluster.ENCRYPTION)
    if "--chain" in sys.argv and node is nodes[0]:
        new_ca = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3000"
        execute(
            node,
            f"cd {node.disk}; {new_ca} -subj /CN=root -keyout root.key -out root.crt\n"
            f"{new_ca} -subj /CN=kubernetes -CA root.crt -CAkey root.key -keyout {PKI}/ca.key -out {PKI}/ca.crt\n"
            f"cat root.crt >>{PKI}/ca.crt",
        )
    for pattern in ("**/*ca.*", "sa.*") if node is not nodes[0] else ():
        for file in file_of(nodes[0], PKI).glob(pattern):
            shutil.copy(file, file_of(node, PKI) / file.relative_to(file_of(nodes[0], PKI)))
    members = ",".join(f"{n.name}=https://{n.address}:2380" for n in nodes)
    # There are no containers, and so no mounts.
    config = cluster.CLUSTER.replace(" /encryption", " /etc/encryption") + "encryptionAlgorithm: ECDSA-P256\n"
    config += f'etcd: {{local: {{extraArgs: [{{name: initial-cluster, value: "{members}"}}]}}}}\n'
    file_of(node, "/etc/kubeadm.yaml").write_text(config)
    for phase in ("certs all", "kubeconfig all", "etcd local", "control-plane all"):
        node.run("kubeadm", "init", "phase", *phase.split(), "--config", "/etc/kubeadm.yaml")
    if "--chain" in sys.argv:
        # kube-controller-manager's signer takes a single certificate.
        node.run("openssl", "x509", "-in", f"{PKI}/ca.crt", "-out", f"{PKI}/signer.crt")
        node.run("sed", "-i", "/signing-cert/s/ca.crt/signer.crt/", MANIFEST.replace("apiserver", "controller-manager"))
    if IS_EXTERNAL:
        node.run("sed", "-i", "/--cluster-signing/s/=.*/=/", MANIFEST.replace("apiserver", "controller-manager"))
    pods = ["etcd", "kube-apiserver", *(["kube-controller-manager", "kube-scheduler"] if node is nodes[-1] else [])]
    node.start(sys.executable, SOURCE / "test/integration/static_pod_runner.py", *pods)


def etcdctl(*args, **how):
    identity = f"{PKI}/etcd/healthcheck-client"
    tls = ("--cacert", f"{PKI}/etcd/ca.crt", "--cert", identity + ".crt", "--key", identity + ".key")
    return nodes[0].run("etcdctl", "--endpoints", f"https://{nodes[0].address}:2379", *tls, *args, **how)


def is_rejected(script, reason):
    code, output = nodes[0].run("bash", "-c", script.strip() + " >/dev/null", check=False)
    contains(output, reason)
    equal((code, output.count("\n")), (1, 1), output)


@contextlib.contextmanager
def edited(path, old, new):
    file = file_of(nodes[0], path)
    before = file.read_text()
    file.write_text(before.replace(old or before, new))
    yield
    file.write_text(before)


def the_page_shows(heading, output):
    if IS_AS_ON_THE_PAGE:
        page("migration.md").compare(*page("migration.md").section(heading), output.splitlines())


def nothing_is_lost():
    state.load.verify()
    equal(eventually("the API responds", cluster.workload_state), state.workloads)
    cluster.check_token(state.token)


def has_no_faults() -> bool:
    report = json.loads(nodes[0].run("coxctl", "doctor", "-o", "json", "--timeout=20s", check=False)[1])
    # The hollow kubelets listen on the loopback addresses of another host.
    found = [f["check"] for f in report["findings"] if "cannot connect to 127.16." not in f["problem"]]
    equal((found, report["unfinished"]), (["redundancy"] * (COUNT == 2), []), report)
    return True


def check_version(minor):
    for node in nodes:
        contains(
            kubectl("get", "--raw=/version", f"--server=https://{node.address}:6443"), f'"emulationMinor":"{minor}"'
        )
    contains(kubectl("get", *KUBEADM_CONFIG, "-o=yaml"), f"kubernetesVersion: v1.{minor}.")


def a_stock_cluster_runs():
    nodes.extend(NamespaceHost(f"cp{i}", 10 + i, disk_mb=2048) for i in range(1, COUNT + 1))
    for node in nodes:
        set_up(node)
    shutil.copy(file_of(nodes[0], "/etc/kubernetes/super-admin.conf"), KUBECONFIG)
    cluster.start_balancer(nodes)
    for address in [*(node.address for node in nodes), OWN]:
        eventually("ready", lambda a=address: kubectl("get", "--raw=/readyz", f"--server=https://{a}:6443"), 180, 1)
    state.load = cluster.Load()
    tls = ("--ca-file", file_of(nodes[0], PKI + "/ca.crt"), "--cert-file", state.load.pem, "--key-file", state.load.pem)
    flags = ("--count=2", "--log-level=off", "--emulated-version=1.34", f"--server=https://{OWN}:6443")
    subprocess.Popen(["coxswain", "hollow-nodes", *flags, *tls])
    kubectl("create", *KUBEADM_CONFIG, "--from-literal=ClusterConfiguration=kubernetesVersion: v1.34.3")
    kubectl("create", "secret", "generic", "password", "--from-literal=a=b")
    kubectl("create", "deployment", "web", "--image=web", "--replicas=3")
    kubectl("expose", "deployment/web", "--port=80", '--overrides={"spec":{"ipFamilyPolicy":"RequireDualStack"}}')
    kubectl("rollout", "status", "deployment/web", "--timeout=180s")
    state.token, state.workloads = kubectl("create", "token", "default").strip(), cluster.workload_state()


def blockers_stop_it_before_any_change():
    contains(execute(nodes[0], CHECK), 'encryption-provider-config: "/etc/encryption/config.yaml"')
    other_key = file_of(nodes[0], PKI + "/apiserver.key").read_text()
    for path, old, new, reason in (
        (MANIFEST, "--allow-privileged=true", "--etcd-prefix=/other", "--etcd-prefix=/other"),
        (PKI + "/ca.key", None, other_key, "ca.key does not match"),
        (PKI + "/sa.key", None, other_key, "sa.key does not match"),
        ("/etc/encryption/config.yaml", "key1", "key2", "/registry/secrets/default/password"),
        ("/etc/encryption/config.yaml", "aescbc", "rot13", 'unknown field "resources[0].providers[0].rot13"'),
        ("/etc/encryption/config.yaml", "secret: ", "secret: YWJj", "keys[0].secret: Invalid value"),
        (MANIFEST, "--allow-privileged=true", "--oidc-username-prefix=sso:", "is not a string; quote it"),
    ):
        with edited(path, old, new):
            is_rejected(MIGRATE, reason)
    with edited(MANIFEST, "--allow-privileged=true", "--authentication-config=/etc/encryption/config.yaml"):
        code, output = nodes[0].run("bash", "-c", CHECK, check=False)
        equal((code, "AuthenticationConfiguration" in output), (1, True), output)
    with edited(MANIFEST, "hostNetwork: true", "hostNetwork: true\n  hostAliases: [{ip: 192.0.2.7, hostnames: [a]}]"):
        contains(execute(nodes[0], CHECK), "kube-apiserver: its hostAliases")
    with edited("/etc/kubernetes/manifests/etcd.yaml", "--snapshot-count=", "--max-request-bytes=400"):
        contains(nodes[0].run("bash", "-c", CHECK), 'max-request-bytes: "400')
    issuer = "--oidc-issuer-url=https://127.0.0.1:1\n    - --oidc-client-id=k8s"
    with edited(MANIFEST, "--allow-privileged=true", issuer):
        code, output = nodes[0].run("bash", "-c", CHECK, check=False)
        equal((code, "cannot reach the OIDC issuer" in output), (1, True), output)
    proxy = "    env: [{name: HTTPS_PROXY, value: 'a:sesame@127.0.0.1:2'}, {name: no_proxy, value: .svc}]\n    image:"
    outside = issuer.replace("127.0.0.1", "idp.test")
    with edited(MANIFEST, "    image:", proxy), edited(MANIFEST, "--allow-privileged=true", outside):
        output = nodes[0].run("bash", "-c", CHECK, check=False)[1]
        found = [text in output for text in ("proxy: cannot connect to 127.0.0.1:2", 'no-proxy: ".svc"', "sesame")]
        equal(found, [True, True, False], output)
    nodes[0].run("cp", MANIFEST, MANIFEST + ".bak")
    is_rejected(MIGRATE, ".bak also defines the pod kube-apiserver")
    nodes[0].run("rm", MANIFEST + ".bak")
    old_node = "apiVersion: v1\nkind: Node\nmetadata: {name: old}\nstatus: {nodeInfo: {kubeletVersion: v1.30.2}}"
    kubectl("create", "--validate=false", "-f", "-", stdin=old_node)
    is_rejected(MIGRATE, "the kubelet of Node old")
    kubectl("delete", "node", "old")
    key = "/registry/podsecuritypolicy/old"
    etcdctl("put", key, stdin="k8s\0\n\x23\n\x0epolicy/v1beta1\x12\x11PodSecurityPolicy")
    is_rejected(CHECK, "stored as policy/v1beta1 PodSecurityPolicy")
    etcdctl("put", key, stdin='{"apiVersion": "policy/v1beta1", "kind": "PodDisruptionBudget"}')
    is_rejected(CHECK, "stored as JSON of a beta version")
    etcdctl("del", key)
    execute(nodes[0], "mkdir /run/small; mount -t tmpfs -o size=8m small /run/small")
    is_rejected("coxctl migrate --state-dir /run/small/state", "has 8 MiB free")
    contains(nodes[0].run("coxctl", "migrate", "chekc", check=False)[1], 'unknown command "chekc"')
    equal(file_of(nodes[0], "/etc/coxswain").exists(), False)
    equal(etcdctl("get", "--prefix", "/coxswain/"), "")


def the_rehearsal_finds_what_the_flags_do_not_show():
    output = execute(nodes[0], CHECK)
    equal(("Warnings" in output, int(re.search(r"read (\d+) objects", output)[1]) > 200), (False, True), output)
    the_page_shows("Check", output)
    kubectl("create", "--validate=false", "-f", "-", stdin=DEAD_WEBHOOKS)
    key = "/registry/example.com/things/one"
    etcdctl("put", key, stdin='{"apiVersion": "example.com/v1", "kind": "Thing", "metadata": {"name": "one"}}')
    code, output = nodes[0].run("coxctl", "migrate", "check", "--etcdutl=/missing", check=False)
    for text in "rollback would fail", "cannot reach the webhook a.example.com", "/example.com/v2/things":
        contains(output, text)
    contains(nodes[0].run("bash", "-ec", MIGRATE, check=False)[1], "/example.com/v2/things")
    etcdctl("del", key)
    kubectl("delete", "-f", "-", stdin=DEAD_WEBHOOKS)
    copy = re.search("a copy of the data in (.*)", output)[1]
    equal((code, file_of(nodes[0], copy).exists(), nodes[0].pkill(0, "coxswain")), (1, False, False))
    equal(etcdctl("get", "--prefix", "/coxswain/"), "")


def the_cas_become_external():
    for node in nodes:
        node.run("rm", PKI + "/ca.key", PKI + "/front-proxy-ca.key", PKI + "/etcd/ca.key")
    contains(execute(nodes[0], CHECK), "it is an external CA")


def the_external_ca_can_be_replaced():
    renew = "coxctl certs renew --external-ca "
    is_rejected(renew + PKI + "/etcd/ca.crt --force", "--external-ca")
    execute(nodes[0], f"cat {PKI}/ca.crt {PKI}/etcd/ca.crt >/run/both.crt; {renew} /run/both.crt")
    eventually("all nodes trust it", lambda: "etcd-ca" in nodes[-1].run("coxctl", "certs", "status"), pause=0.5)
    is_rejected(renew + PKI + "/ca.crt", "add --force")
    execute(nodes[0], renew + PKI + "/ca.crt --force")


def one_node_runs_beside_kube_apiserver_and_returns():
    execute(nodes[0], MIGRATE, kill_at="stopping kube-apiserver")
    execute(nodes[0], MIGRATE, kill_at="Coxswain serves")
    for command in "doctor", "status":
        contains(nodes[0].run("coxctl", command, check=False)[1], "still serves from etcd")
    nothing_is_lost()
    execute(nodes[0], ROLL_BACK)
    equal(file_of(nodes[0], "/etc/coxswain").exists(), False)
    equal(etcdctl("get", "--prefix", "/coxswain/"), "")


def a_cut_over_can_be_abandoned():
    execute(nodes[0], MIGRATE, kill_at="etcd no longer accepts writes")
    nodes[0].run("coxctl", "leave", "--force")
    etcdctl("alarm", "disarm")
    etcdctl("del", "--prefix", "/coxswain/")
    execute(nodes[0], "mv /etc/kubernetes/manifests-before-coxswain/* /etc/kubernetes/manifests/")
    nothing_is_lost()


def the_migration_survives_kills():
    def migrate(node):
        if node is nodes[0]:
            execute(node, MIGRATE, kill_at="copying etcd's data")
            execute(node, MIGRATE, kill_at="etcd no longer accepts writes")
            contains(etcdctl("del", "/registry/secrets/default/password", check=False)[1], "corrupt cluster")
            is_rejected(ROLL_BACK, "the cut-over has begun")
            execute(node, MIGRATE, kill_at="starting the datastore")
        output = execute(node, MIGRATE)
        contains(output, "the migration is complete")
        equal(list(file_of(node, "/etc/kubernetes/manifests").iterdir()), [])
        return output

    the_page_shows("Migrate", on_each(nodes, migrate)[-1])
    nothing_is_lost()
    if IS_AS_ON_THE_PAGE:
        log_in(nodes[0])
        page("migration.md").run("Check the result")
    cluster.check_controllers("migrated", "web")
    check_version(34)
    if "--chain" in sys.argv:
        nodes[0].run("curl", "-sf", "--cacert", nodes[0].disk / "root.crt", f"https://{nodes[0].address}:6443/livez")
    contains(nodes[0].run("coxctl", "certs", "status"), "front-proxy-client." + ("crt" if IS_EXTERNAL else "pem"))
    eventually("doctor finds no fault", has_no_faults, pause=1)

    def hashes_agree():
        hashes = re.findall(r"hash=(\w+)", nodes[0].run("coxctl", "hash"))
        return len(hashes) == COUNT and len(set(hashes)) == 1

    with state.load.lock:
        eventually("all members have the same data", hashes_agree, pause=0.5)


def only_the_new_ca_opens_the_datastore():
    for pem, opens in (("/etc/coxswain/master.pem", True), (state.load.pem, False)):
        curl = ("curl", "-sf", "--cacert", "/etc/coxswain/ca.crt", "--cert", pem, "-d", '{"key":"eA=="}')
        equal(nodes[0].run(*curl, f"https://{nodes[0].address}:2479/v3/kv/range", check=False)[0] == 0, opens, pem)


def the_version_rises_one_release_at_a_time():
    for minor in 35, 36, 37:
        command = f"coxctl upgrade --kubernetes 1.{minor}"
        if minor == 36:
            execute(nodes[0], command, kill_at="(2 of")
        execute(nodes[0], command)
        check_version(minor)
        nothing_is_lost()
        cluster.check_controllers(f"raised-{minor}", "web")
    eventually("the new controllers run", lambda: kubectl("get", "clustertrustbundles", "-o=name"), pause=0.5)
    eventually("doctor finds no fault", has_no_faults, pause=1)


def the_rollback_survives_kills():
    is_rejected("coxctl migrate rollback --etcdutl /missing", "--etcdutl /missing failed")
    with edited("/etc/coxswain/config.yaml", "/etc/encryption/config.yaml", PKI + "/ca.crt"):
        is_rejected(ROLL_BACK, "kube-apiserver could not read all objects")

    def roll_back(node):
        kills = ("no longer accepts writes", "waiting for the kubelet") if node is nodes[0] else ()
        output = "".join(execute(node, ROLL_BACK, kill_at=line) for line in kills)
        if kills and IS_AS_ON_THE_PAGE:
            the_page_shows("Roll back", output + execute(node, ROLL_BACK))
        else:
            # As when SSH drops: after its first line, the command gets SIGHUP and its output is closed.
            hang_up = "{ read -r pid; read -r; kill -HUP $pid || true; }"
            execute(node, f"set -o pipefail; sh -c 'echo $$; exec {ROLL_BACK.strip()}' 2>&1 | {hang_up}")
        equal(file_of(node, "/etc/coxswain").exists(), False)

    on_each(nodes, roll_back)
    nothing_is_lost()
    contains(kubectl("get", "--raw=/version"), "v1.34")
    contains(kubectl("get", *KUBEADM_CONFIG, "-o=yaml"), "kubernetesVersion: v1.34.3")
    equal("coxswain:cluster-admins" in kubectl("get", "clusterrolebindings"), False)
    equal(etcdctl("get", "--prefix", "/coxswain/"), "")


def the_offline_form_gives_a_whole_cluster():
    stop_writers, save, stop_etcd, init = documented("Migrate offline")
    first, second = nodes[:2]
    on_each(nodes, lambda node: execute(node, stop_writers))
    execute(first, save)
    on_each(nodes, lambda node: execute(node, stop_etcd))
    with edited(MANIFEST.replace("manifests", "manifests-before-coxswain"), ":v1.34.3", ":v1.30.0"):
        is_rejected(init, "from 1.34 to")
    with edited("/etc/encryption/config.yaml", "key1", "key2"):
        code, output = first.run("bash", "-c", init.strip() + " --dry-run", check=False)
        equal((code, "/registry/secrets/default/password is encrypted" in output), (1, True), output)
    other = DISKS / "other"
    first.run("cp", "-r", "/etc/kubernetes", other)
    shutil.rmtree(other / "pki")
    first.run("kubeadm", "init", "phase", "certs", "all", "--cert-dir", other / "pki", "--kubernetes-version=v1.34.3")
    shutil.copy(other / "pki/ca.crt", other / "pki/signer.crt")
    is_rejected(init.replace("/etc/kubernetes", str(other)), "does not belong to the cluster")
    equal(file_of(first, "/etc/coxswain").exists(), False)
    second.run(*first.run("bash", "-ec", init).splitlines()[-1].split())
    second.run("coxctl", "certs", "renew", "--rotate-ca")
    first.run("coxctl", "leave", "--force", "--delete-cluster")
    second.run("coxctl", "recover", "--force")
    nothing_is_lost()
    output = execute(second, "coxctl revoke keys --force")
    if IS_EXTERNAL:
        contains(output, "an external CA stay valid")
    else:
        eventually(
            "kubeadm's CA is revoked", lambda: "logged in" in kubectl("get", "--raw=/api", check=False)[1], pause=0.5
        )
    contains(kubectl("--kubeconfig", file_of(second, "/etc/coxswain/admin.kubeconfig"), "get", "secrets"), "password")


cluster.enter()
TESTS = [
    a_stock_cluster_runs,
    *(
        [the_cas_become_external]
        if IS_EXTERNAL
        else [blockers_stop_it_before_any_change, the_rehearsal_finds_what_the_flags_do_not_show]
    ),
    one_node_runs_beside_kube_apiserver_and_returns if COUNT > 1 else a_cut_over_can_be_abandoned,
    the_migration_survives_kills,
    only_the_new_ca_opens_the_datastore,
    *([the_external_ca_can_be_replaced] if IS_EXTERNAL else []),
    the_rollback_survives_kills,
    *([the_offline_form_gives_a_whole_cluster] if COUNT > 1 else []),
]
if "--raise" in sys.argv:
    TESTS = [a_stock_cluster_runs, the_migration_survives_kills, the_version_rises_one_release_at_a_time]
main(cluster.stop_at_failure(TESTS, nodes))
