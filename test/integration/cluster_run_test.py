#!/usr/bin/env python3
"""`coxctl cluster run`, and what a test fixture needs from `up` and `clone`."""

import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import threading

from harness import COXCTL, SOURCE, Cluster, Skip, contains, equal, eventually, free_port, kubectl, main, run
from simulations import HERE, ZONE, deployed, manifest, node, service, tools_environment, workload, write

TEMPORARY = HERE / "temporary"
TEMPORARY.mkdir()
os.environ |= tools_environment() | {"TMPDIR": str(TEMPORARY)}
RUN = [COXCTL, "cluster", "run"]


def leftovers() -> list[pathlib.Path]:
    found = list(TEMPORARY.glob("coxswain-run-*"))
    for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            found += [path] * (bytes(TEMPORARY) in path.read_bytes())
    return found


def the_command_gets_a_ready_cluster_and_its_own_arguments() -> None:
    words = ["[a,b]", "", "--members", "--", "a b", "up", "++", "%%"]
    script = 'kubectl get nodes,serviceaccounts -o name | wc -l; printf "%s\\n" "$@"; exit 7'
    code, text = run(*RUN, "--hollow-nodes", 20, "--", "sh", "-c", script, "sh", *words, check=False)
    equal((code, text.splitlines(), leftovers()), (7, ["21", *words], []))
    equal(run(*RUN, "--set=controllers: deployment", "--", "/absent", check=False)[0], 127)
    contains(run(*RUN, "--", check=False)[1], "--until-eof")


def a_failed_start_names_its_cause_and_leaves_nothing() -> None:
    chart = write("chart/Chart.yaml", "name: a").parent
    for flag, error in {
        "--set=no-such-flag: 1": "no-such-flag",
        f"--manifests={chart}": "helm template",
        "--node-pool={name: a, count: 1, capacity: {cpus: 1}}": "capacity.cpus",
        "--node-pool={name: a, count: 1, taints: [{key: a, effect: Never}]}": "Never",
        "--node-pool={name: a, max: 3}": "no autoscaler",
    }.items():
        code, text = run(*RUN, flag, "--", "true", check=False)
        equal((code, error in text, leftovers()), (125, True, []), text)
    wrong = write("wrong.json", manifest("v1", "ConfigMap", "Not_Valid"))
    code, _ = run(COXCTL, "cluster", "up", "--members=1", "--dir", TEMPORARY / "c", "--manifests", wrong, check=False)
    equal((code, leftovers()), (1, []))


def it_needs_little_space_and_reports_a_full_disk() -> None:
    if os.getuid() != 0:
        raise Skip("mounting a small disk needs root")
    script = 'mount -t tmpfs -o size=$0 none $TMPDIR && exec "$@" -- true'
    run("unshare", "-m", "sh", "-c", script, "64m", *RUN)
    code, text = run("unshare", "-m", "sh", "-c", script, "128k", *RUN, check=False)
    equal((code, "has 0 MiB of free space" in text), (125, True), text)


def nothing_outlives_its_owner() -> None:
    waiting = [*RUN, "--", "sh", "-c", 'echo; exec tail -f "$KUBECONFIG"']
    foreground = [COXCTL, "cluster", "up", "--members=1", "--foreground", "--dir", TEMPORARY / "foreground"]
    for command, kill, number, code in (
        (waiting, os.kill, signal.SIGTERM, 143),
        (waiting, os.kill, signal.SIGKILL, -9),
        (waiting, os.killpg, signal.SIGKILL, -9),
        (foreground, os.kill, signal.SIGKILL, -9),
    ):
        with subprocess.Popen(command, stdout=subprocess.PIPE, start_new_session=True) as owner:
            assert owner.stdout.readline()
            kill(owner.pid, number)
            equal(owner.wait(), code)
            eventually("all is gone", lambda: not leftovers())


def a_chosen_port_is_never_free() -> None:
    with subprocess.Popen([*RUN, "--until-eof"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as owner:
        while not (configs := list(TEMPORARY.glob("coxswain-run-*/m1/config.yaml"))):
            assert owner.poll() is None
        with socket.socket() as other:
            with contextlib.suppress(OSError):
                other.bind(("127.0.0.1", int(re.search(r"listen-api: .*:(\d+)", configs[0].read_text())[1])))
            contains(owner.communicate()[0].decode(), "admin.kubeconfig")


def a_stopped_cluster_with_pools_and_a_dump_is_cloned() -> None:
    secret = manifest("v1", "Secret", "login", stringData={"a": "b"})
    secret["metadata"]["namespace"] = "implied"
    nested = write("config/crd/secret.json", secret).parents[1]
    dump = write("dump.json", [node("old", 3), *deployed("web", ["old"] * 2), service("web", clusterIP="192.0.2.1")])
    pool = "{name: gpu, count: 2, zones: [a, b], capacity: {cpu: 8}, taints: [{key: gpu, effect: NoSchedule}]}"
    base = Cluster("--members=1", "--node-pool", pool, "--manifests", nested, "--manifests", dump)
    base.cluster("down")
    cached = shutil.move(base.dir, HERE / "cached")
    status = json.loads(run(COXCTL, "cluster", "clone", "--dir", cached, "--to", TEMPORARY / "clone", "-o", "json"))
    try:
        base.kubeconfig = status["kubeconfig"]
        base.kubectl("rollout", "status", "deployment/web")
        base.kubectl("get", "secret/login", "-n", "implied")
        eventually("its kubelet serves logs", lambda: base.kubectl("logs", "service/web") is not None)
        equal(base.kubectl("get", "pods", "-o", "jsonpath={..nodeName}"), "old old")
        nodes = json.loads(base.kubectl("get", "nodes", "-o", "json"))["items"]
        shapes = [(one["metadata"]["labels"].get(ZONE), one["status"]["allocatable"]["cpu"]) for one in nodes]
        equal(shapes, [("a", "8"), ("b", "8"), (None, "3")])
    finally:
        run(COXCTL, "cluster", "down", "--dir", TEMPORARY / "clone")


def whatever_kubectl_creates_is_applied_again_and_again() -> None:
    web = workload("web", 1)
    web["spec"]["template"]["spec"]["containers"][0]["env"] = [{"name": "A", "value": v} for v in "12"]
    write("app/objects.json", [web, {"apiVersion": "v1", "kind": "Secret", "metadata": {"generateName": "once-"}}])
    app = write("app/kustomization.yaml", "resources: [objects.json]").parent
    cluster = Cluster("--members=1", "--manifests", app)
    cluster.cluster("up", "--manifests", app)
    equal(cluster.kubectl("get", "deployment/web", "-o", "jsonpath={..env[*].value}"), "1 2")
    equal(cluster.kubectl("get", "secrets", "-o", "name").count("secret/once-"), 2)
    certificate = write("certificate.json", manifest("cert-manager.io/v1", "Certificate", "tls"))
    error = cluster.cluster("up", "--manifests", certificate, check=False)[1]
    contains(error, 'the CRD for the kind "Certificate" in "cert-manager.io/v1" is missing')
    cluster.cluster("down")


class Webhook(http.server.BaseHTTPRequestHandler):
    """Converts custom resources, and rejects all other requests with its path."""

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        review["response"] = {"uid": request["uid"], "allowed": False, "status": {"message": "no: " + self.path}}
        if self.path.startswith("/convert"):
            objects = [one | {"apiVersion": request["desiredAPIVersion"]} for one in request["objects"]]
            review["response"] = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": objects}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


def webhooks_reach_a_local_port() -> None:
    def client(path: str) -> dict:
        return {"clientConfig": {"service": {"namespace": "system", "name": "hooks", "path": path}}}

    rule = {"apiGroups": ["example.com"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["trees"]}
    hook = {"name": "a.example.com", "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    kind = "admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration"
    schema = {"served": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "example.com", "scope": "Namespaced", "names": {"plural": "trees", "kind": "Tree"}}
    spec["versions"] = [schema | {"name": name, "storage": name == "v1"} for name in ("v1", "v2")]
    spec["conversion"] = {"strategy": "Webhook", "webhook": client("/convert") | {"conversionReviewVersions": ["v1"]}}
    objects = [manifest(*kind, "hooks", webhooks=[hook | client("/validate")])]
    objects.append(manifest("example.com/v1", "Tree", "sample"))
    objects.append(manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", "trees.example.com", spec=spec))
    script = 'echo "$KUBECONFIG $COXCTL_WEBHOOK_PORT $COXCTL_WEBHOOK_CERT_DIR"; cat'
    flags = ["--manifests", write("operator.json", objects), f"--webhook-port={free_port()}", "--hollow-nodes=0"]
    command = [*RUN, *flags, "--", "sh", "-c", script]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as owner:
        config, port, certificates = owner.stdout.readline().split()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificates + "/tls.crt", certificates + "/tls.key")
        server = http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Webhook)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        contains(kubectl("get", "trees.v2.example.com/sample", "-o", "yaml", config=config), "example.com/v2")
        tree = json.dumps(manifest("example.com/v1", "Tree", "second"))
        contains(kubectl("create", "-f", "-", config=config, stdin=tree, check=False)[1], "no: /validate")


def a_failed_run_can_keep_its_cluster() -> None:
    run(*RUN, "--keep-on-failure", "--", "true")
    equal(leftovers(), [])
    code, text = run(
        *RUN, "--keep-on-failure", "--", "sh", "-c", "kubectl create secret generic clue; exit 3", check=False
    )
    [kept] = leftovers()
    equal((code, f"coxctl cluster up --cluster {kept}" in text, (kept / "m1/log").exists()), (3, True, True), text)
    try:
        run(COXCTL, "cluster", "up", "--cluster", kept)
        kubectl("get", "secret/clue", config=str(kept / "admin.kubeconfig"))
    finally:
        run(COXCTL, "cluster", "down", "--cluster", kept, "--remove")


def a_start_that_times_out_shows_its_log() -> None:
    # Its elections take too long for a member to become ready.
    flags = ["--members=3", "--set=election-ms: 40000", "--timeout=1s", "--keep-on-failure"]
    code, text = run(*RUN, *flags, "--", "true", check=False)
    [kept] = leftovers()
    shutil.rmtree(kept)
    equal((code, "is not ready after 1s" in text, f"the end of {kept}/m1/log" in text), (125, True, True), text)


def example(*command: str) -> str:
    if not shutil.which(command[0]):
        raise Skip(f"{command[0]} is not installed")
    directory = shutil.copytree(SOURCE / "examples/test-clusters", HERE / command[0])
    output = run(*RUN, "--manifests", "manifests.yaml", "--", *command, cwd=directory, timeout=300)
    equal(leftovers(), [])
    return output


def the_pytest_example_passes() -> None:
    contains(example("pytest"), "2 passed")


def the_node_example_passes() -> None:
    contains(example("node", "--test"), "pass 2")


def the_go_example_passes() -> None:
    equal(example("go", "test", "-v", "-vet=off", "cluster_test.go").count("--- PASS"), 3)


main(
    [
        the_command_gets_a_ready_cluster_and_its_own_arguments,
        a_failed_start_names_its_cause_and_leaves_nothing,
        it_needs_little_space_and_reports_a_full_disk,
        nothing_outlives_its_owner,
        a_chosen_port_is_never_free,
        a_stopped_cluster_with_pools_and_a_dump_is_cloned,
        whatever_kubectl_creates_is_applied_again_and_again,
        webhooks_reach_a_local_port,
        a_failed_run_can_keep_its_cluster,
        a_start_that_times_out_shows_its_log,
        the_pytest_example_passes,
        the_node_example_passes,
        the_go_example_passes,
    ]
)
