#!/usr/bin/env python3
"""coxctl secrets on control-plane nodes."""

import base64
import json
import os
import re
import subprocess

from harness import COXCTL, contains, equal, eventually, main, run
from harness.loopback import CLIENT_PORT, ROOT, LoopbackHost

names = []


def create_secrets(host, *new):
    items = [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": n}, "stringData": {"k": "canary-" + n}} for n in new
    ]
    host.kubectl("create", "--validate=false", "-f", "-", stdin="".join(map(json.dumps, items)))
    names.extend(new)


def check_secrets(host):
    items = json.loads(host.kubectl("get", "secrets", "-o", "json"))["items"]
    got = {item["metadata"]["name"]: base64.b64decode(item["data"]["k"]).decode() for item in items}
    equal(got, {name: "canary-" + name for name in names})


def status_of(host):
    return json.loads(host.coxctl("secrets", "status", "-o", "json"))


def check_all_use_the_current_key(host):
    status = status_of(host)
    equal(status["secrets"], {"secretbox:" + status["key"]: len(names)})


def snapshot_of(host):
    file = ROOT / "snapshot.db"
    file.unlink(missing_ok=True)
    host.coxctl("snapshot", "save", file)
    return file.read_bytes()


a, b, c, d = (LoopbackHost(name, 21 + i) for i, name in enumerate("abcd"))


def check_no_plaintext(snapshot):
    equal([text for text in (b"canary-", b"PRIVATE KEY") if text in snapshot], [])


def a_new_cluster_never_stores_plaintext():
    a.coxctl("init", *a.where, "--control-plane-nodes", 1, "--set", "shutdown-delay-duration: 0s")
    create_secrets(a, *(f"s{i}" for i in range(70)))
    check_no_plaintext(snapshot_of(a))
    check_all_use_the_current_key(a)
    contains(a.coxctl("secrets", "export"), "name: " + status_of(a)["key"])
    b.join(a, "--standby")


def restart_and_join_check_every_file_before_they_change_anything():
    first, second = LoopbackHost("e", 25), LoopbackHost("f", 26)
    secret = base64.b64encode(os.urandom(32)).decode()
    rule = {"resources": ["configmaps"], "providers": [{"aesgcm": {"keys": [{"name": "t10:00", "secret": secret}]}}]}
    files = {
        "encryption-provider-config": json.dumps({"apiVersion": "v1", "kind": "EncryptionConfig", "resources": [rule]}),
        "token-auth-file": "token,ann,1\n",
        "trusted-ca-file": (a.dir / "ca.crt").read_text(),
    }
    for flag, text in files.items():
        (ROOT / flag).write_text(text)
    settings = [*(f"{flag}: {ROOT / flag}" for flag in files), "shutdown-delay-duration: 0s"]
    first.coxctl(
        "init", *first.where, "--control-plane-nodes", 1, *(word for line in settings for word in ("--set", line))
    )
    pid = (first.dir / "state/pid").read_text()
    for flag, old, new, reason in (
        ("encryption-provider-config", secret, secret[4:], "not of the expected length"),
        ("encryption-provider-config", "t10:00", "other", "is encrypted with k8s:enc:aesgcm:v1:t10:00"),
        ("encryption-provider-config", "configmaps", "secrets", "/registry/configmaps/"),
        ("token-auth-file", ",", ";", "token-auth-file"),
        ("trusted-ca-file", "CERTIFICATE", "TEXT", "trusted-ca-file"),
    ):
        (ROOT / flag).write_text(files[flag].replace(old, new))
        contains(first.coxctl("restart", check=False)[1], reason)
        (ROOT / flag).write_text(files[flag])
    config = (first.dir / "config.yaml").read_text()
    (ROOT / "audit.yaml").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
    for path, reason in ((ROOT, "Is a directory"), (ROOT / "audit.yaml/log", "Not a directory")):
        (first.dir / "config.yaml").write_text(
            f"{config}audit-policy-file: {ROOT}/audit.yaml\naudit-log-path: {path}\n"
        )
        contains(first.coxctl("restart", check=False)[1], reason)
    (first.dir / "config.yaml").write_text(config)
    equal((first.dir / "state/pid").read_text(), pid)
    join = [*first.coxctl("token", "create").split()[1:], *second.where]
    (ROOT / "token-auth-file").unlink()
    contains(second.coxctl(*join, check=False)[1], "--token-auth-file")
    equal(first.coxctl("member", "list").count("127.0.0.26"), 0)
    (ROOT / "token-auth-file").write_text(files["token-auth-file"])
    second.coxctl(*join)
    for host in (first, second):
        host.kill()


def enabling_leaves_no_plaintext_in_the_history():
    a.coxctl("secrets", "disable")
    equal(status_of(a), {"encryption": "disabled", "key": "", "secrets": {"plaintext": 70}})
    create_secrets(a, "plain")
    equal(b"canary-plain" in snapshot_of(a), True)
    contains(a.coxctl("secrets", "rotate", check=False)[1], "run coxctl secrets enable")
    eventually("encryption is enabled", lambda: a.coxctl("secrets", "enable", errors=True))
    check_no_plaintext(snapshot_of(a))
    check_secrets(a)


def a_rotation_survives_a_kill_of_the_command_and_the_server():
    with subprocess.Popen([COXCTL, "secrets", "rotate", "--dir", a.dir], stderr=subprocess.PIPE, text=True) as rotate:
        contains(rotate.stderr.readline(), "all API servers write Secrets with the key")
        contains(rotate.stderr.readline(), "processed 32 of 71 Secrets")
        rotate.kill()
    a.kill()
    eventually("the restart", lambda: a.coxctl("start", errors=True))
    check_secrets(a)
    snapshot_of(a)
    (ROOT / "snapshot.db").rename(ROOT / "interrupted.db")
    contains(a.coxctl("rollout", "resume", errors=True), "processed 71 of 71 Secrets")


def another_member_uses_the_new_key_at_once():
    c.join(a)
    create_secrets(c, "before")
    a.coxctl("secrets", "rotate")
    create_secrets(c, "after")
    check_all_use_the_current_key(a)
    check_secrets(c)


def a_promoted_standby_has_the_keys():
    last = ("get", "/registry/secrets/default/after", "--keys-only", "--serializable")
    eventually("the standby catches up", lambda: b.coxctl(*last).strip())
    a.kill()
    c.kill()
    b.coxctl("standby", "promote", "--force", "--control-plane-nodes", 1)
    check_secrets(b)
    b.kill()


def an_older_snapshot_needs_only_the_cluster_key():
    del names[-2:]
    d.coxctl(
        "restore", ROOT / "interrupted.db", "--cluster-key", a.dir / "cluster.key", *d.where, "--control-plane-nodes", 1
    )
    check_secrets(d)
    d.coxctl("secrets", "rotate")
    check_all_use_the_current_key(d)


def keys_that_the_datastore_loses_are_restored_from_the_node():
    def saved_keys():
        metrics = run("curl", "-s", "--cacert", d.dir / "ca.crt", "--cert", d.dir / "master.pem", url)
        return int(re.search(r"^coxswain_secrets_encryption_keys (\d+)", metrics, re.M).group(1))

    url = f"https://127.0.0.24:{CLIENT_PORT}/metrics"
    older = (d.dir / "keyring").read_bytes()
    d.coxctl("secrets", "rotate")
    key = status_of(d)["key"]
    eventually("the node saves the key", lambda: saved_keys() == d.coxctl("secrets", "export").count("- name:"))
    put = [COXCTL, "put", "/coxswain/keyring", "-"]
    subprocess.run(put, input=older, check=True, capture_output=True, env={"COXSWAIN_HOST_DIR": str(d.dir)})
    eventually("the key is back", lambda: key in d.coxctl("secrets", "export"))


main(
    [
        a_new_cluster_never_stores_plaintext,
        restart_and_join_check_every_file_before_they_change_anything,
        enabling_leaves_no_plaintext_in_the_history,
        a_rotation_survives_a_kill_of_the_command_and_the_server,
        another_member_uses_the_new_key_at_once,
        a_promoted_standby_has_the_keys,
        an_older_snapshot_needs_only_the_cluster_key,
        keys_that_the_datastore_loses_are_restored_from_the_node,
    ]
)
