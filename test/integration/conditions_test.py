#!/usr/bin/env python3
"""Standing conditions on one control-plane node: each appears with its fault, and ends with it."""

import atexit
import json
import socket
import subprocess
import urllib.error
import urllib.request
from typing import Any

from fake_kms import FakeKms
from harness import COXSWAIN, contains, equal, eventually, free_port, https_server, kubectl, main
from harness.loopback import ROOT, LoopbackHost, replaced, start

a = LoopbackHost("a", 11)
SECRET = "text-that-must-not-leak"
# No decision may depend on these.
DISABLED = "[coxswain_keyring_serial, coxswain_build_info, coxswain_raft_repairing, coxswain_secrets_encryption_keys]"
kms = FakeKms(str(ROOT / "kms.sock"))
squatter = socket.create_server((a.address, 10259))


class Hook(https_server.Json):
    broken = {"/" + SECRET, "/convert"}

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"]))).get("request", {})
        if self.path.partition("?")[0] in self.broken:
            return self.say({"echo": SECRET}, 500)
        objects = [{**one, "apiVersion": request["desiredAPIVersion"]} for one in request.get("objects", [])]
        response = {"uid": request.get("uid"), "result": {"status": "Success"}, "convertedObjects": objects}
        return self.say({"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview", "response": response})


PORT, CA = https_server.serve(Hook, "hook.default.svc")
URL = f"https://127.0.0.1:{PORT}"


def create(version: str, kind: str, name: str, check: bool = True, **fields: Any) -> Any:
    text = json.dumps({"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields})
    return a.kubectl("create", "--validate=false", "-f-", stdin=text, check=check)


def begin(node: LoopbackHost, files: dict[str, Any], *settings: str) -> None:
    for name, content in files.items():
        (ROOT / name).write_text(content if isinstance(content, str) else json.dumps(content))
    (ROOT / "spec.yaml").write_text("\n".join(settings) + "\n")
    start([node], "--config", ROOT / "spec.yaml")


def finding(node: LoopbackHost, kind: str) -> dict[str, str]:
    """Waits for the finding of the condition of that type."""
    wanted = [node.name, kind]
    found = eventually(kind, lambda: [f for f in node.findings() if f["subject"].split()[:2] == wanted], 60, 0.3)
    equal((found[0]["check"], SECRET in str(found)), ("condition", False), found)
    return found[0]


def a_port_of_the_supervised_scheduler() -> None:
    kms_provider = {"apiVersion": "v2", "name": "fake", "endpoint": f"unix://{ROOT}/kms.sock", "timeout": "1s"}
    encryption = {
        "apiVersion": "apiserver.config.k8s.io/v1",
        "kind": "EncryptionConfiguration",
        "resources": [{"resources": ["podtemplates"], "providers": [{"kms": kms_provider}]}],
    }
    authentication = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration"}
    begin(
        a,
        {"encryption.yaml": encryption, "authentication.yaml": authentication},
        f"encryption-provider-config: {ROOT}/encryption.yaml",
        f"authentication-config: {ROOT}/authentication.yaml",
        "service-cluster-ip-range: 10.96.0.0/29",
        "service-node-port-range: 30000-30001",
        "cluster-cidr: 10.244.0.0/24",
        "allocate-node-cidrs: true",
        f"disabled-metrics: {DISABLED}",
    )
    try:
        contains(finding(a, "port")["problem"], f"a cannot listen on a port ({a.address}:10259) since 20")
        contains(a.kubectl("get", "--raw=/statusz"), "Standing conditions: 1\n  port: cannot listen")
        contains(a.kubectl("get", "--raw=/metrics"), 'coxswain_standing_conditions{type="port"} 1')
    finally:
        squatter.close()
    a.is_healthy()
    contains(a.kubectl("get", "--raw=/metrics"), 'coxswain_standing_conditions{type="port"} 0')


def disabled_metrics_affect_no_decision() -> None:
    equal("coxswain_keyring_serial" in a.kubectl("get", "--raw=/metrics"), False)
    ann = ROOT / "ann.kubeconfig"
    ann.write_text(a.coxctl("kubeconfig", "create", "--user", "ann"))
    contains(kubectl("auth", "whoami", config=str(ann)), "ann")
    a.coxctl("revoke", "user", "ann")
    contains(kubectl("auth", "whoami", config=str(ann), check=False)[1], "Unauthorized")
    contains(a.coxctl("status"), "version=" + a.coxctl("--version").split()[1])


def a_full_service_range() -> None:
    results = [create("v1", "Service", f"s{n}", check=False, spec={"ports": [{"port": 80}]}) for n in range(7)]
    try:
        contains(results[-1][1], "range is full")
        contains(finding(a, "service-ips")["problem"], "no free cluster IP")
    finally:
        a.kubectl("delete", "services", "--field-selector=metadata.name!=kubernetes")
    a.is_healthy()


def full_ranges_of_node_ports_and_pod_cidrs() -> None:
    ports = [{"name": "a", "port": 80}, {"name": "b", "port": 81}]
    create("v1", "Service", "both", spec={"type": "NodePort", "ports": ports})
    for name in "n1", "n2":
        create("v1", "Node", name)
    try:
        contains(finding(a, "node-ports")["problem"], "30000-30001")
        contains(finding(a, "pod-cidrs")["problem"], "--cluster-cidr is full")
    finally:
        a.kubectl("delete", "service/both", "node/n1", "node/n2")
    a.is_healthy()


def an_admission_webhook_that_accepts_connections_but_fails() -> None:
    hook = {
        "name": "a.example.com",
        "clientConfig": {"url": f"{URL}/{SECRET}", "caBundle": CA},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["limitranges"]}],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    create("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "hook", webhooks=[hook])
    try:
        contains(create("v1", "LimitRange", "a", check=False)[1], SECRET)
        contains(finding(a, "admission-webhook")["problem"], "a.example.com in the validating configuration hook")
    finally:
        a.kubectl("delete", "validatingwebhookconfiguration", "hook")
    a.is_healthy()


def a_conversion_webhook() -> None:
    schema = {"openAPIV3Schema": {"type": "object"}}
    client = {"url": URL + "/convert", "caBundle": CA}
    spec = {
        "group": "example.com",
        "names": {"plural": "ws", "kind": "W"},
        "scope": "Namespaced",
        "versions": [{"name": v, "served": True, "storage": v == "v1", "schema": schema} for v in ("v1", "v2")],
        "conversion": {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client}},
    }
    create("apiextensions.k8s.io/v1", "CustomResourceDefinition", "ws.example.com", spec=spec)
    eventually("the CRD is served", lambda: create("example.com/v1", "W", "a"))
    try:
        contains(a.kubectl("get", "ws.v2.example.com", check=False)[1], "conversion webhook")
        contains(finding(a, "conversion-webhook")["problem"], "(ws.example.com)")
    finally:
        Hook.broken.remove("/convert")
    contains(a.kubectl("get", "ws.v2.example.com", "-o=name"), "w.example.com/a")
    a.is_healthy()


def a_kms_plugin() -> None:
    kms.hangs = True
    try:
        equal(finding(a, "kms-plugin")["severity"], "error")
    finally:
        kms.hangs = False
    a.is_healthy()


def a_file_that_does_not_reload() -> None:
    with replaced(ROOT / "authentication.yaml", SECRET + ": 1\n"):
        a.names(reload="--authentication-config")
        equal(SECRET in a.kubectl("get", "--raw=/statusz"), False)
    a.is_healthy()


def a_blocking_audit_webhook() -> None:
    b = LoopbackHost("b", 12)
    rules = [{"level": "None", "nonResourceURLs": ["/readyz*", "/livez*"]}, {"level": "Metadata"}]
    collector = {
        "clusters": [{"name": "c", "cluster": {"server": URL + "/audit", "certificate-authority-data": CA}}],
        "contexts": [{"name": "c", "context": {"cluster": "c"}}],
        "current-context": "c",
    }
    a.coxctl("stop")
    begin(
        b,
        {"policy.yaml": {"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules}, "audit.yaml": collector},
        "audit-webhook-mode: blocking-strict",
        "audit-webhook-initial-backoff: 10ms",
        f"audit-policy-file: {ROOT}/policy.yaml",
        f"audit-webhook-config-file: {ROOT}/audit.yaml",
    )
    Hook.broken.add("/audit")
    try:
        cure = finding(b, "blocking-audit-webhook")["cure"]
        equal([f["cure"] for f in b.findings() if f["check"] == "endpoint"], [cure])
    finally:
        Hook.broken.remove("/audit")
    b.is_healthy()
    b.coxctl("stop")


def a_bucket_and_a_directory_without_details_for_an_anonymous_caller() -> None:
    client, metrics = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    (ROOT / "file").touch()
    (ROOT / "s3").write_text("[default]\naws_access_key_id = KEY\naws_secret_access_key = SECRET\n")
    flags = {
        "data-dir": ROOT / "store",
        "listen-client": client.removeprefix("http://"),
        "listen-peer": f"127.0.0.1:{free_port()}",
        "listen-metrics-urls": metrics,
        "snapshot-schedule": "* * * * *",
        "snapshot-dir": ROOT / "file/snapshots",
        "snapshot-s3-url": "s3://backups/a",
        "snapshot-s3-endpoint": f"http://127.0.0.1:{free_port()}",
        "snapshot-s3-credentials-file": ROOT / "s3",
    }
    with (ROOT / "store.log").open("w") as log:
        command = [COXSWAIN, "store", "--insecure", *(f"--{name}={value}" for name, value in flags.items())]
        atexit.register(subprocess.Popen(command, stderr=log).kill)

    def conditions(url: str) -> list[tuple[str, str]]:
        try:
            with urllib.request.urlopen(url + "/coxswain/v1/status", timeout=5) as response:
                return [(one["type"], one["error"]) for one in json.load(response)["conditions"]]
        except urllib.error.URLError:
            return []

    eventually("both stand", lambda: conditions(client) == [("backup", ""), ("upload", "")], 90, 0.3)
    equal(conditions(metrics), [])


main(
    [
        a_port_of_the_supervised_scheduler,
        disabled_metrics_affect_no_decision,
        a_full_service_range,
        full_ranges_of_node_ports_and_pod_cidrs,
        an_admission_webhook_that_accepts_connections_but_fails,
        a_conversion_webhook,
        a_kms_plugin,
        a_file_that_does_not_reload,
        a_blocking_audit_webhook,
        a_bucket_and_a_directory_without_details_for_an_anonymous_caller,
    ]
)
