#!/usr/bin/env python3
"""Injects faults into three control-plane nodes behind HAProxy. coxctl doctor must name each."""

import atexit
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import signal
import socket
import ssl
import subprocess
import tarfile
import threading
import time
from collections.abc import Iterator
from typing import Any

from harness import HAPROXY_USER, contains, equal, eventually, free_port, https_server, main, run
from harness.loopback import API_PORT, CLIENT_PORT, ROOT, LoopbackHost, replaced, start

a, b, c = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("abc")]
ENDPOINT = f"127.0.0.10:{free_port()}"
TOKEN = "a-static-token-that-must-not-leak"
CRASH = "deployment-controller: syncing default/poison"
os.environ["COXSWAIN_FAILPOINT"] = "abort:" + CRASH
balancers: list[subprocess.Popen[bytes]] = []


class Issuer(https_server.Json):
    status = 200

    def do_GET(self) -> None:
        self.say({"issuer": URL, "jwks_uri": URL + "/keys", "keys": []}, self.status)


PORT, CA = https_server.serve(Issuer, "hook.default.svc")
URL = f"https://127.0.0.1:{PORT}"


def balance(without: str = "none") -> None:
    for old in balancers:
        old.kill()
        old.wait()
    config = a.coxctl("haproxy-config", "--bind", ENDPOINT, "--patience=3s", *HAPROXY_USER)
    (ROOT / "haproxy.cfg").write_text(re.sub(rf" +server {without} .*\n", "", config.split("# Health check")[0]))
    balancers.append(subprocess.Popen(["/usr/sbin/haproxy", "-q", "-db", "-f", ROOT / "haproxy.cfg"]))
    atexit.register(balancers[-1].kill)


@contextlib.contextmanager
def created(version: str, kind: str, name: str, **fields: Any) -> Iterator[None]:
    text = json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})
    a.kubectl("create", "--validate=false", "-f-", stdin=text)
    try:
        yield
    finally:
        a.kubectl("delete", "-f-", stdin=text)


def webhook(**client: Any) -> contextlib.AbstractContextManager[None]:
    hook = {"name": "a.example.com", "clientConfig": client, "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    return created("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "hook", webhooks=[hook])


@contextlib.contextmanager
def suspended(*pids: int) -> Iterator[None]:
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def post(path: str, body: str) -> str:
    tls = ("--cacert", a.dir / "ca.crt", "--cert", a.dir / "master.pem")
    return run("curl", "-s", "-w", " %{http_code}", *tls, "-d", body, f"https://{a.address}:{CLIENT_PORT}{path}")


def a_missing_load_balancer_and_a_missing_backend() -> None:
    (ROOT / "issuer.crt").write_bytes(base64.b64decode(CA))
    (ROOT / "tokens.csv").write_text(f"{TOKEN},user,1\n")
    (ROOT / "spec.yaml").write_text(
        f"oidc-issuer-url: {URL}\noidc-client-id: k8s\noidc-ca-file: $FILES/issuer.crt\n"
        "token-auth-file: $FILES/tokens.csv\n"
    )
    start(nodes, "--api-address", ENDPOINT, "--config", ROOT / "spec.yaml")
    LoopbackHost("empty", 19).names(host="does not contain a control-plane node")
    a.names(endpoint=ENDPOINT)
    balance(without="c")
    a.names(backend="sends no connections to c")
    balance()


def a_healthy_cluster_gets_no_warning() -> None:
    a.is_healthy()
    with webhook(url=URL + "/hook", caBundle=CA):
        for node in nodes:
            began = time.monotonic()
            equal(node.coxctl("doctor", "--timeout=30s"), "The cluster is healthy.\n")
            print(f"# {time.monotonic() - began:.2f} s")
    equal(a.kubectl("get", "pods,replicasets", "-A", "-o=name"), "", "canaries")


def the_bundle_has_no_secrets() -> None:
    with (a.dir / "state/log").open("a") as log:
        print(f'Post "{URL}/{TOKEN}?timeout=10s": connection refused', file=log)
    with webhook(url=f"{URL}/{TOKEN}", caBundle=CA):
        a.coxctl("doctor", "--timeout=30s", "--bundle", ROOT / "bundle.tar.gz")
    with tarfile.open(ROOT / "bundle.tar.gz") as archive:
        equal([pathlib.Path(name).name for name in archive.getnames()], ["findings.json", "facts.json", "log"])
    text = run("tar", "-xzOf", ROOT / "bundle.tar.gz")
    contains(text, "etcd_server_has_leader")
    contains(text, "starting coxswain")
    contains(text, f'Post "{URL}": connection refused')
    for secret in TOKEN, "PRIVATE KEY", (a.dir / "cluster.key").read_text().strip():
        equal(secret in text, False, secret)
    a.fails("doctor", "--bundle", ROOT / "missing/file", reason="--bundle")


def a_datastore_certificate_does_not_open_the_agent() -> None:
    contains(post("/coxswain/v1/node/config-read", "{}"), " 403")


def unreachable_webhooks_and_issuers() -> None:
    with webhook(url=f"https://127.0.0.1:{free_port()}", caBundle=CA):
        a.names(webhook="refused")
    with webhook(url=URL, caBundle=base64.b64encode((a.dir / "ca.crt").read_bytes()).decode()):
        a.names(webhook="certificate")
    with webhook(service={"namespace": "default", "name": "hook", "port": PORT}, caBundle=CA):
        a.names(webhook="the Service default/hook has no ready endpoint")
        with created("v1", "Service", "hook", spec={"type": "ExternalName", "externalName": "localhost"}):
            a.is_healthy()
    Issuer.status = 503
    a.names(issuer=f"c cannot use the OIDC issuer {URL}: HTTP status 503")
    Issuer.status = 200


def a_webhook_that_requires_a_client_certificate_is_reachable() -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ROOT / "hook.crt")
    tls.load_cert_chain(ROOT / "hook.crt", ROOT / "hook.key")
    tls.verify_mode = ssl.CERT_REQUIRED
    listener = socket.create_server(("127.0.0.1", free_port()))
    rejected = []

    def reject() -> None:
        while True:
            # It stays open, because a reset could overtake the alert.
            rejected.append(tls.wrap_socket(listener.accept()[0], server_side=True, do_handshake_on_connect=False))
            with contextlib.suppress(OSError):
                rejected[-1].do_handshake()

    threading.Thread(target=reject, daemon=True).start()
    with webhook(url=f"https://127.0.0.1:{listener.getsockname()[1]}", caBundle=CA):
        a.is_healthy()
    equal(len(rejected) >= len(nodes), True, "probes")


def an_old_kubelet_and_a_dead_api_service() -> None:
    with created("v1", "Node", "old", status={"nodeInfo": {"kubeletVersion": "v1.31.2"}}):
        a.names(kubelet="v1.31.2")
    spec = {"group": "example.com", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    service = {"namespace": "default", "name": "gone"}
    with created("apiregistration.k8s.io/v1", "APIService", "v1.example.com", spec={**spec, "service": service}):
        a.names(apiservice="v1.example.com")


def faults_in_another_nodes_files() -> None:
    with replaced(b.config, b.config.read_text() + "audit-polcy-file: x\n"):
        a.names(config='unknown key "audit-polcy-file"', edited="on b")
    with replaced(next(b.dir.glob("spec-files/*/tokens.csv")), "other,user,1\n"):
        a.names(settings="token-auth-file")
    with replaced(c.dir / "cluster.key", base64.b64encode(bytes(32)).decode()):
        a.names(keys="c has another cluster.key")


def faults_in_another_nodes_settings() -> None:
    extra = f"event-ttl: 2h\nproxy-client-cert-file: {ROOT}/hook.crt\nproxy-client-key-file: {ROOT}/hook.key\n"
    with replaced(c.config, re.sub("snapshot-schedule: .*", 'snapshot-schedule: ""', c.config.read_text()) + extra):
        c.coxctl("restart")
        a.names(settings="2h on c; unset on a, b", certificate="expires in 48 hours", backup="c takes no snapshots")
    c.coxctl("restart")


def an_object_without_its_key() -> None:
    a.coxctl("put", "/registry/secrets/default/lost", "k8s:enc:aescbc:v1:gone:" + "x" * 32)
    a.names(config="/registry/secrets/default/lost")
    a.coxctl("del", "/registry/secrets/default/lost")


def old_and_damaged_snapshots() -> None:
    file = b.state / "snapshots/b-20200101T000000Z.db"
    file.parent.mkdir(exist_ok=True)
    b.coxctl("snapshot", "save", file)
    os.utime(file, (0, time.time() - 3 * 86400))
    a.names(backup="b has saved no snapshot for 72.0 hours")
    file.write_bytes(file.read_bytes()[:-1000])
    a.names(backup="The newest snapshot of b would not restore")
    cure = next(f["cure"] for f in a.findings() if f["check"] == "backup")
    b.coxctl(*re.fullmatch(r"Run coxctl (.*) on b\.", cure)[1].split())
    a.is_healthy()


def an_alarm_and_a_member_that_never_started() -> None:
    post("/v3/maintenance/alarm", '{"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 7}')
    a.names(alarm="NOSPACE")
    a.coxctl("alarm", "disarm")
    a.coxctl("member", "add", "--peer-urls", f"https://127.0.0.1:{free_port()}", "--learner")
    a.names(member="has never started")
    a.coxctl("member", "remove", next(f["subject"] for f in a.findings() if f["check"] == "member"))


def an_object_that_crashes_a_controller_costs_only_itself() -> None:
    a.kubectl("create", "deployment", "poison", "--image=a", "--replicas=0")
    a.names("--timeout=2s", quarantine=CRASH)
    a.kubectl("create", "deployment", "other", "--image=a", "--replicas=0")
    a.kubectl("rollout", "status", "deployment/other")
    equal(a.kubectl("get", "replicasets", "-l=app=poison", "-o=name"), "", "the skipped Deployment's ReplicaSets")
    a.kubectl("delete", "deployment", "poison")
    cure = next(f["cure"] for f in a.findings() if f["check"] == "quarantine")
    a.coxctl("del", cure.split("'")[1])
    a.is_healthy()


def hung_controllers_and_schedulers() -> None:
    lists = [file for node in nodes for file in pathlib.Path(f"/proc/{node.pid()}/task").glob("*/children")]
    with suspended(*(int(pid) for file in lists for pid in file.read_text().split())):
        a.names("--timeout=5s", controllers="did not act", scheduler="did not act")


def the_cause_of_an_exit() -> None:
    c.coxctl("stop")
    with socket.create_server((c.address, CLIENT_PORT)):
        c.fails("start", reason=f"(pid {os.getpid()})")
    (c.state / "log").unlink()
    c.names(member="its server has exited: ")
    c.coxctl("start")
    equal((c.dir / "last-error").exists(), False)


def a_server_without_file_descriptors_is_not_ready() -> None:
    tls = ssl.create_default_context(cafile=c.dir / "ca.crt")
    tls.load_cert_chain(c.dir / "master.pem")
    check = http.client.HTTPSConnection(c.address, API_PORT, context=tls)

    def readiness() -> str:
        check.request("GET", "/readyz")
        return check.getresponse().read().decode()

    eventually("it is ready", lambda: readiness() == "ok")
    limits = resource.prlimit(c.pid(), resource.RLIMIT_NOFILE)
    resource.prlimit(c.pid(), resource.RLIMIT_NOFILE, (3, limits[1]))
    try:
        with socket.create_connection((c.address, API_PORT)):
            eventually("it is not ready", lambda: "[-]listener failed" in readiness())
            c.names("--timeout=3s", member="has reached its limit of 3 open files")
    finally:
        resource.prlimit(c.pid(), resource.RLIMIT_NOFILE, limits)
    eventually("it is ready again", lambda: readiness() == "ok")


def a_hung_member_and_a_lost_quorum() -> None:
    with suspended(c.pid()):
        contains(str(c.findings()), "c does not respond")
        a.fails("status", "--timeout-ms=500", reason="name=c")
        c.fails("recover", reason="has quorum")
        contains(b.coxctl("stop", "--force", errors=True), "c does not respond")
        a.names("--timeout=2s", quorum="no quorum", member="b does not respond")
    b.coxctl("start")
    a.is_healthy()


main(
    [
        a_missing_load_balancer_and_a_missing_backend,
        a_healthy_cluster_gets_no_warning,
        the_bundle_has_no_secrets,
        a_datastore_certificate_does_not_open_the_agent,
        unreachable_webhooks_and_issuers,
        a_webhook_that_requires_a_client_certificate_is_reachable,
        an_old_kubelet_and_a_dead_api_service,
        faults_in_another_nodes_files,
        faults_in_another_nodes_settings,
        an_object_without_its_key,
        old_and_damaged_snapshots,
        an_alarm_and_a_member_that_never_started,
        hung_controllers_and_schedulers,
        a_server_without_file_descriptors_is_not_ready,
        the_cause_of_an_exit,
        a_hung_member_and_a_lost_quorum,
        an_object_that_crashes_a_controller_costs_only_itself,
    ]
)
