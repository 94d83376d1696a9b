#!/usr/bin/env python3
"""coxctl config and coxctl restart --all. With --long, also the cases that wait for timeouts."""

import json
import os
import pathlib
import re
import signal
import socket
import sys
from unittest import mock

from harness import contains, equal, eventually, free_port, main
from harness.loopback import ROOT, LoopbackHost, replaced, start

a, b, c = nodes = [LoopbackHost(name, 11 + i) for i, name in enumerate("abc")]
TOKEN = "a-token-from-the-specification"


def spec_with(lines: str) -> pathlib.Path:
    file = ROOT / "spec.yaml"
    file.write_text(a.coxctl("config", "get") + lines + "\n")
    return file


def state() -> list[str]:
    return [a.coxctl("config", "get"), *(node.config.read_text() for node in nodes)]


def starts() -> list[int]:
    return [(node.state / "log").read_text().count("starting coxswain") for node in nodes]


def accepts_token(node: LoopbackHost) -> None:
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": TOKEN}}
    contains(node.kubectl("create", "--validate=false", "-f-", "-o=json", stdin=json.dumps(review)), "alice")


def bad_input_changes_nothing() -> None:
    start(nodes)
    equal(b.coxctl("config", "diff"), "All nodes follow the specification.\n")
    contains(a.coxctl("start", "--dry-run", "--dir", b.dir), str(b.config))  # overrides COXSWAIN_HOST_DIR
    before = state(), starts()
    for lines, reason in (
        ("event-tll: 1h", 'unknown key "event-tll"'),
        ("event-ttl: soon", "--event-ttl"),
        ("name: x", "name differs between nodes"),
        ("audit-policy-file: $FILES/missing.yaml", "missing.yaml"),
        ("audit-policy-file: $FILES/p\naudit-log-path: '-'\n$FILES/p: 'kind: Pod'", "audit-policy-file"),
        ("encryption-provider-config: /etc/keys.yaml", "cannot be rolled out"),
        ("service-account-issuer: https://other.example.com", "invalidates the pods' tokens"),
    ):
        a.fails("config", "apply", spec_with(lines), reason=reason)
    contains(a.coxctl("config", "apply", "--dry-run", spec_with("event-ttl: 2h")), "event-ttl: unset -> 2h")
    certificate = (b.dir / "master.pem").read_text()
    a.coxctl("config", "apply", "--dry-run", spec_with("certificate-lifetime: 20s"))
    equal((b.dir / "master.pem").read_text() == certificate, True, "a check reissues no certificate")
    equal((state(), starts()), before)


def settings_and_files_reach_all_nodes_and_overrides_stay() -> None:
    a.coxctl("token", "create", "--kubeadm")
    c.config.write_text(c.config.read_text() + "# Mine.\nevent-ttl: 3h\n")
    (ROOT / "tokens.csv").write_text(f"{TOKEN},alice,1\n")
    a.coxctl("move-leader", "b")
    spec = spec_with("event-ttl: 2h\ntoken-auth-file: $FILES/tokens.csv\ncluster-cidr: 10.244.0.0/16")
    output = a.coxctl("config", "apply", spec, errors=True)
    equal((re.findall(r"restarting (\w)", output), TOKEN in output), (["a", "c", "b"], False), output)
    (ROOT / "tokens.csv").unlink()
    equal([node.flag("event-ttl") for node in nodes], ["2h", "2h", "3h"])
    for node in nodes:
        accepts_token(node)
    equal(b.coxctl("config", "diff"), "Overrides that stay on c:\n  event-ttl: 2h -> 3h\n")
    (ROOT / "short.yaml").write_text("snapshot-keep: 9")
    a.fails("config", "apply", ROOT / "short.yaml", reason="would remove cluster-cidr, ")
    before = starts()
    b.coxctl("config", "apply", "--reset-overrides", spec_with(""))
    equal((c.flag("event-ttl"), starts()[:2]), ("2h", before[:2]))
    contains(c.config.read_text(), "# Mine.")
    kubeadm = ("get", "-n=kube-system", "configmap/kubeadm-config", "-o=yaml")
    eventually("kubeadm-config follows", lambda: "podSubnet: 10.244.0.0/16" in a.kubectl(*kubeadm))


def a_node_that_does_not_start_rolls_all_back() -> None:
    before = state()
    # All nodes share this machine, so only the first can bind the port.
    port = free_port()
    spec = spec_with(f"listen-metrics-urls: http://127.0.0.1:{port}")
    output = a.fails("config", "apply", spec, reason="was rolled back")
    equal(bool(re.search(r"did not start: \S+/config.yaml:\d+: --listen-metrics-urls", output)), True, output)
    equal(state(), before)
    socket.create_server(("127.0.0.1", port)).close()
    a.is_healthy()


def a_node_that_missed_a_change_catches_up_before_it_serves() -> None:
    stale = spec_with("snapshot-keep: 4").rename(ROOT / "stale.yaml")
    (ROOT / "audit.yaml").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}")
    spec = spec_with(f"audit-policy-file: {ROOT}/audit.yaml\naudit-log-path: '-'\nsnapshot-s3-keep: 8")
    c.coxctl("stop")
    contains(a.coxctl("config", "diff", spec), "c is unavailable")
    for command in ("config", "apply", spec), ("leave", "--dry-run"), ("stop",), ("restart",):
        a.fails(*command, reason="no quorum while a is stopped")
    a.coxctl("config", "apply", "--force", spec)
    (c.dir / "overrides.yaml").write_text("snapshot-s3-keep: 9")
    with replaced(ROOT / "audit.yaml", "kind: Pod"):
        starting = c.in_background("start")
        a.names(behind="audit-policy-file")
        contains(c.kubectl("get", "--raw=/version", check=False)[1], "refused")
    equal(starting.wait(), 0)
    equal((c.flag("audit-log-path"), c.flag("snapshot-s3-keep")), ("-", "9"))
    a.is_healthy()
    b.fails("config", "apply", stale, reason="would overwrite version")
    stale.rename(spec)
    a.coxctl("config", "apply", "--dry-run", spec)
    with mock.patch.dict(a.env, SUDO_USER="another-operator"):
        a.fails("config", "apply", "--dry-run", spec, reason="would overwrite version")
    for text in "vip: 10.0.0.9", "event-tll: 1h":
        with replaced(c.dir / "overrides.yaml", text):
            c.fails("restart", reason="overrides.yaml:")
    (c.dir / "overrides.yaml").unlink()


def a_killed_rollout_continues() -> None:
    spec = spec_with("snapshot-keep: 7")
    a.run_until("config", "apply", spec, line="(2 of 3)").kill()
    b.names(rollout="coxctl config apply")
    b.fails("restart", "--all", reason="has not finished")
    b.coxctl("rollout", "resume")
    equal([node.flag("snapshot-keep") for node in nodes], ["7"] * 3)
    a.is_healthy()


def key_changes_share_the_lock_and_resume_on_another_node() -> None:
    commands = ("secrets", "rotate"), ("certs", "renew", "--rotate-ca"), ("leave",)
    keyring = (a.dir / "keyring").read_bytes()
    for command, plan in zip(commands, ("with a new key", "create new CAs", "remove member"), strict=True):
        contains(a.coxctl(*command, "--dry-run"), plan)
    equal((a.dir / "keyring").read_bytes(), keyring)
    a.coxctl("put", "/coxswain/lock", "another command")
    for process in [b.in_background(*command) for command in commands]:
        contains(process.communicate()[0], "another command is running")
    a.coxctl("del", "/coxswain/lock")
    old_ca = (a.dir / "ca.crt").read_text()
    a.run_until("revoke", "keys", line="all members have new keys").kill()
    b.names(rollout="coxctl revoke keys")
    b.fails("rollout", "undo", reason="cannot be undone")
    b.fails(*commands[1], reason="has not finished")
    key = (a.dir / "cluster.key").read_text()
    a.kubectl("create", "--raw=/api/v1/nodes", "-f-", stdin='{"metadata": {"name": "n"}}')
    b.fails("rollout", "resume", reason="add --force")
    a.kubectl("delete", "node", "n")
    equal(sorted(p.wait() for p in [node.in_background("rollout", "resume") for node in (b, c)]), [0, 1])
    equal((a.dir / "cluster.key").read_text(), key)
    a.is_healthy()
    published = "-n=kube-system", "configmap/extension-apiserver-authentication"
    a.kubectl("patch", *published, "-p", json.dumps({"data": {"client-ca-file": old_ca}}))
    eventually("it is withdrawn", lambda: old_ca.split()[3] not in a.kubectl("get", *published, "-o=json"), 150, 2)


def doctor_names_an_issuer_that_was_removed_by_force() -> None:
    token, spec = a.kubectl("create", "token", "default"), spec_with("service-account-issuer: [https://new.test]")
    a.coxctl("config", "apply", "--force", spec)
    [issuer] = (f["subject"] for f in a.findings() if f["check"] == "tokens")
    spec.write_text(spec.read_text().replace("new.test", "new.test, " + issuer))
    a.coxctl("config", "apply", spec)
    a.is_healthy()
    review = json.dumps({"spec": {"token": token.strip()}})
    contains(a.kubectl("create", "--raw=/apis/authentication.k8s.io/v1/tokenreviews", "-f-", stdin=review), ":default")


def a_node_that_starts_but_is_unhealthy_rolls_back() -> None:
    before = state()
    spec = spec_with(f"oidc-issuer-url: https://127.0.0.1:{free_port()}\noidc-client-id: k8s")
    first = a.run_until("config", "apply", "--timeout=20s", spec, line="cannot use the OIDC issuer")
    b.fails("restart", "--all", reason="coxctl config apply (pid")
    contains(first.communicate()[0], "was rolled back")
    equal((first.returncode, state()), (1, before))


def a_second_run_does_not_accept_the_fault_of_the_first() -> None:
    before = state()
    spec = spec_with(f"oidc-issuer-url: https://127.0.0.1:{free_port()}\noidc-client-id: k8s")
    a.run_until("config", "apply", spec, line="cannot use the OIDC issuer").kill()
    a.fails("config", "apply", "--timeout=8s", spec, reason="was rolled back")
    equal(state(), before)
    a.run_until("config", "apply", spec, line="cannot use the OIDC issuer").kill()
    a.coxctl("config", "apply", spec_with(""))
    equal(state(), before)


def an_unconfirmed_node_rolls_back_by_itself() -> None:
    before = state()
    spec = spec_with(f"oidc-issuer-url: https://127.0.0.1:{free_port()}\noidc-client-id: k8s")
    for crashes in False, True:
        a.run_until("config", "apply", "--timeout=10s", spec, line="cannot use the OIDC issuer").kill()
        a.names(trial="will return to its previous configuration")
        if crashes:
            node = next(node for node in nodes if "oidc" in node.config.read_text())
            node.send(signal.SIGKILL)
            eventually("it starts", lambda node=node: node.coxctl("start", errors=True))
        eventually("the file is back", lambda: state() == before, 1 if crashes else 60, 1)
        eventually("the rollout ends", lambda: a.coxctl("rollout", "undo"))
        a.is_healthy()


def all_nodes_restart_unless_one_is_down() -> None:
    before = starts()
    a.coxctl("restart", "--all")
    equal(starts(), [count + 1 for count in before])
    c.coxctl("stop")
    a.fails("restart", "--all", reason="because c is unavailable")
    c.coxctl("start")


def joining_and_restored_nodes_inherit_it() -> None:
    c.coxctl("leave")
    equal(list(c.dir.glob("*")), [])
    c.join(a)
    accepts_token(c)
    a.coxctl("snapshot", "save", ROOT / "backup.db")
    equal(TOKEN.encode() in (ROOT / "backup.db").read_bytes(), False, "the token in the snapshot")
    other = LoopbackHost("d", 14)
    other.create("restore", ROOT / "backup.db", "--cluster-key", a.dir / "cluster.key")
    accepts_token(other)


def a_full_quota_can_be_raised_and_workers_follow_a_new_address() -> None:
    node, file = LoopbackHost("e", 15), ROOT / "quota.yaml"
    start([node], "--set=quota-backend-bytes: 2000000")
    node.coxctl("addons", "install", "kube-proxy", "--image-repository=example.test")
    node.coxctl("token", "create", "--kubeadm")
    eventually("it is full", lambda: "exceeded" in node.coxctl("put", "k", os.urandom(60_000).hex(), check=False)[1])
    node.fails("restart", "--all", reason="also raise quota-backend-bytes")
    file.write_text(node.coxctl("config", "get").replace("2000000", "2000000000"))
    node.coxctl("config", "apply", "/dev/stdin", stdin=file.read_text())
    edited = file.read_text() + "event-ttl: 2h\n"
    contains(node.coxctl("config", "apply", "/dev/stdin", stdin=edited, check=False)[1], "would overwrite version 2")
    node.address = "127.0.0.16"
    node.kubectl_flags = [f"--server=https://{node.address}:{node.api_port}"]
    node.coxctl("start", "--address", node.address)
    eventually(
        "three copies follow",
        lambda: node.kubectl("get", "configmaps", "-A", "-o=yaml").count(node.address) == 3,
        pause=1,
    )
    node.is_healthy()


def an_older_file_at_the_same_path_is_rejected() -> None:
    node, file = LoopbackHost("o", 19), ROOT / "same.yaml"
    start([node])
    oldest = node.coxctl("config", "get")
    for line in "event-ttl: 2h\n", "snapshot-keep: 48\n":
        file.write_text(node.coxctl("config", "get") + line)
        node.coxctl("config", "apply", file)
    file.write_text(oldest + "event-ttl: 3h\n")
    node.fails("config", "apply", file, reason="would overwrite version 3")
    node.kill()


def manifests_are_applied_and_doctor_names_rejected_objects() -> None:
    node, file = LoopbackHost("m", 17), ROOT / "cluster.yaml"
    good = "{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: shop}, data: {a: $FILES/b}}"
    space = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"
    typo = "{apiVersion: v1, kind: ConfigMap, metadata: {name: typo}, date: {}}"
    unknown = "{apiVersion: v1, kind: Widget, metadata: {name: w}}"
    (ROOT / "shop.yaml").write_text("\n---\n".join([typo, good, space, unknown]))
    file.write_text("manifests: [$FILES/shop.yaml]\n")
    start([node], "--config", file)
    node.names(condition="2 objects failed, first shop.yaml: ConfigMap typo: ")
    equal(node.kubectl("get", "-n=shop", "configmap/c", "-o=jsonpath={.data.a}"), "$FILES/b")
    (ROOT / "shop.yaml").unlink()
    file.write_text(node.coxctl("config", "get").replace("date: {}", "data: {}").replace("Widget", "Secret"))
    node.coxctl("config", "apply", file)
    eventually("both exist", lambda: node.kubectl("get", "configmap/typo", "secret/w"), pause=0.5)
    node.is_healthy()


def manifests_are_read_as_kubectl_reads_them() -> None:
    node, file = LoopbackHost("k", 18), ROOT / "cluster.yaml"
    start([node])

    def with_manifest(*documents: str) -> pathlib.Path:
        (ROOT / "next.yaml").write_text("\n---\n".join(documents))
        file.write_text(node.coxctl("config", "get") + "manifests: [$FILES/next.yaml]\n")
        return file

    scaler = "{{apiVersion: autoscaling/{}, kind: HorizontalPodAutoscaler, metadata: {{name: h}}}}".format
    for documents, reason in (
        ([scaler("v1"), scaler("v2")], "HorizontalPodAutoscaler h occurs twice"),
        (["{apiVersion: v1, kind: List, item: []}"], "object 1 has no name"),
        (["{apiVersion: v1, kind: List, items: {a: b}}"], "items: expected a list"),
    ):
        node.fails("config", "apply", with_manifest(*documents), reason=f"next.yaml: {reason}")
    node.kubectl("create", "configmap", "saved")
    saved = node.kubectl("get", "configmap/saved", "-o=yaml", "--show-managed-fields")
    node.kubectl("delete", "configmap/saved")
    typed = "{apiVersion: v1, kind: SecretList, items: [{metadata: {name: typed}}]}"
    node.coxctl("config", "apply", with_manifest(saved, typed))
    eventually("both exist", lambda: node.kubectl("get", "configmap/saved", "secret/typed"), pause=0.5)

    printed = node.coxctl("config", "get")
    file.write_text(printed)
    beside = ROOT / "next.yaml"
    beside.write_text(beside.read_text() + "\n", newline="\r\n")
    node.coxctl("config", "diff", file)
    beside.unlink()
    node.coxctl("config", "diff", file)
    beside.write_text("{apiVersion: v1, kind: Secret, metadata: {name: edited}}")
    node.fails("config", "apply", file, reason=f"{ROOT}/next.yaml would not be applied")
    file.write_text(printed[: printed.index("\n$FILES/next.yaml: ")])
    node.coxctl("config", "apply", file)
    eventually("the cure works", lambda: node.kubectl("get", "secret/edited"), pause=0.5)


def encryption_rolls_out_in_steps_that_can_be_undone() -> None:
    base = a.coxctl("config", "get")
    plain, key = {"identity": {}}, {"aescbc": {"keys": [{"name": "k", "secret": "A" * 32}]}}
    impostor = {"aescbc": {"keys": [{"name": "k", "secret": "B" * 32}]}}

    def apply(*providers: object) -> tuple[object, ...]:
        file = {"apiVersion": "apiserver.config.k8s.io/v1", "kind": "EncryptionConfiguration"}
        rules = [{"resources": ["configmaps"], "providers": providers}]
        (ROOT / "keys").write_text(json.dumps({**file, "resources": rules}))
        (ROOT / "spec.yaml").write_text(base + ("encryption-provider-config: $FILES/keys\n" if providers else ""))
        return "config", "apply", ROOT / "spec.yaml"

    a.fails(*apply(key, plain), reason="the current configuration cannot read configmaps")
    a.coxctl(*apply(plain, key))
    a.fails(*apply(impostor, plain), reason="the current configuration cannot read configmaps")
    a.fails(*apply(key), reason='the new configuration cannot read configmaps stored as "identity"')
    a.coxctl(*apply(key, plain))
    b.kubectl("create", "configmap", "sealed")
    c.kubectl("get", "configmap", "sealed")
    a.fails(*apply(), reason="the new configuration cannot read configmaps")
    a.fails(*apply(key), reason="/registry/configmaps/")


LONG = [
    encryption_rolls_out_in_steps_that_can_be_undone,
    a_killed_rollout_continues,
    key_changes_share_the_lock_and_resume_on_another_node,
    doctor_names_an_issuer_that_was_removed_by_force,
    a_node_that_starts_but_is_unhealthy_rolls_back,
    a_second_run_does_not_accept_the_fault_of_the_first,
    an_unconfirmed_node_rolls_back_by_itself,
    all_nodes_restart_unless_one_is_down,
]
main(
    [
        bad_input_changes_nothing,
        settings_and_files_reach_all_nodes_and_overrides_stay,
        a_node_that_does_not_start_rolls_all_back,
        a_node_that_missed_a_change_catches_up_before_it_serves,
        *(LONG if "--long" in sys.argv else []),
        joining_and_restored_nodes_inherit_it,
        a_full_quota_can_be_raised_and_workers_follow_a_new_address,
        an_older_file_at_the_same_path_is_rejected,
        manifests_are_applied_and_doctor_names_rejected_objects,
        manifests_are_read_as_kubectl_reads_them,
    ]
)
