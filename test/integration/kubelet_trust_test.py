#!/usr/bin/env python3
"""What the API server presents to a kubelet, which kubelets it verifies, and where hollow nodes may run."""

import json
import pathlib
import subprocess

from harness import COXSWAIN, Cluster, contains, equal, eventually, free_port, kubectl, main, run
from harness.https_server import Json, serve
from harness.loopback import LoopbackHost, start
from harness.stores import spawn

cluster = Cluster("--members=1", "--hollow-nodes=0")
status = cluster.status()
pki = pathlib.Path(cluster.dir, "pki")
MEMBER = f"--ca-file={pki}/ca.crt", f"--cert-file={pki}/m1.crt", f"--key-file={pki}/m1.key"
HOLLOW = COXSWAIN, "hollow-nodes", "--server=" + status["members"][0]["api"]


class Kubelet(Json):
    """Its certificate is self-signed."""

    def do_GET(self):
        self.say({"has a client certificate": bool(self.connection.getpeercert())})


port, _ = serve(Kubelet, "kubelet", client_ca=pki / "ca.crt")


def node(name, **labels):
    where = {
        "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
    }
    return json.dumps(
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "status": where}
    )


def add_node_with_pod(client, name, **labels):
    client("create", "-f-", stdin=node(name, **labels))
    overrides = json.dumps({"spec": {"nodeName": name}})
    eventually("the pod exists", lambda: client("run", name, "--image=any", "--overrides=" + overrides))


def kubelets_never_see_the_datastores_certificate():
    address = f"127.0.0.1:{free_port()}"
    store = "--store=" + status["members"][0]["client"]
    users = f"--client-ca-file={pki}/users-ca.crt"
    server = spawn([COXSWAIN, "apiserver", store, f"--listen-api={address}", users, *MEMBER], "api.log")
    add_node_with_pod(cluster.kubectl, "plain")
    logs = eventually(
        "it serves", lambda: kubectl(f"--server=https://{address}", "logs", "plain", config=cluster.kubeconfig)
    )
    server.kill()
    equal(json.loads(logs), {"has a client certificate": False})
    equal(json.loads(cluster.kubectl("logs", "plain")), {"has a client certificate": True})


def only_the_kubelets_of_workers_are_verified():
    host = LoopbackHost("cp", 11)
    start([host], f"--set=kubelet-client-certificate: {pki}/m1.crt", f"--set=kubelet-client-key: {pki}/m1.key")
    add_node_with_pod(host.kubectl, "of-kubeadm")
    contains(host.kubectl("logs", "of-kubeadm"), "client certificate")
    add_node_with_pod(host.kubectl, "worker", **{"coxswain-worker": "true"})
    for flags in [], ["--insecure-skip-tls-verify-backend"]:
        contains(host.kubectl("logs", "worker", *flags, check=False)[1], "certificate verify failed")
    as_node = "--as=system:node:worker", "--as-group=system:nodes"
    denied = host.kubectl("label", "node/worker", "coxswain-worker-", *as_node, check=False)[1]
    contains(denied, "not allowed to remove the label coxswain-worker")
    host.kill()


def hollow_nodes_leave_a_cluster_with_a_real_node():
    with subprocess.Popen([*HOLLOW, *MEMBER], stderr=subprocess.PIPE, text=True) as nodes:
        try:
            eventually("a Node without a kubelet is no obstacle", lambda: cluster.kubectl("get", "node/hollow-node-0"))
            eventually("their class exists", lambda: cluster.kubectl("get", "storageclass/hollow"))
            cluster.kubectl("create", "-f-", "--field-manager=kubelet", stdin=node("real", os="linux"))
            contains(nodes.communicate(timeout=20)[1], "the Node real has a real kubelet")
            equal(nodes.returncode, 1)
        finally:
            nodes.kill()
    equal(cluster.kubectl("get", "nodes,storageclasses", "-oname").split(), ["node/plain", "node/real"])
    wire = "--wire", MEMBER[0], f"--cert-file={pki}/users-ca.crt", f"--key-file={pki}/users-ca.key"
    for flags in MEMBER, wire, [*MEMBER, "--adopt=!absent"]:
        code, output = run(*HOLLOW, *flags, check=False, timeout=20)
        equal((code, "has a real kubelet" in output), (1, True), output)
    equal(cluster.kubectl("get", "nodes", "-oname").split(), ["node/plain", "node/real"])


main(
    [
        kubelets_never_see_the_datastores_certificate,
        only_the_kubelets_of_workers_are_verified,
        hollow_nodes_leave_a_cluster_with_a_real_node,
    ]
)
