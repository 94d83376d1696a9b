#!/usr/bin/env python3
"""coxctl secrets on control-plane nodes. With COXSWAIN_OLD, the directory of an earlier release's programs, it also
checks that they are kept away from encrypted data."""

import atexit
import base64
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess

from harness import COXCTL, Skip, contains, equal, eventually, free_port, kubectl, main, run, scratch

root = pathlib.Path(scratch())
PORTS = ("--api-port", free_port(), "--client-port", free_port(), "--peer-port", free_port())
OLD = os.environ.get("COXSWAIN_OLD", "")
names = []


class Host:
    def __init__(self, name, number):
        self.dir = root / name
        self.where = ("--name", name, "--address", f"127.0.0.{number}", *PORTS)
        atexit.register(self.signal, signal.SIGKILL)

    def coxctl(self, *args, program=COXCTL, **how):
        return run(program, *args, env={"COXSWAIN_HOST_DIR": str(self.dir)}, timeout=90, **how)

    def kubectl(self, *args, **how):
        return kubectl(*args, config=str(self.dir / "admin.kubeconfig"), **how)

    def signal(self, number):
        with contextlib.suppress(OSError):
            os.kill(int((self.dir / "state/pid").read_text()), number)

    def create(self, *new):
        items = [
            {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": n}, "stringData": {"k": "canary-" + n}}
            for n in new
        ]
        self.kubectl("create", "--validate=false", "-f", "-", stdin="".join(map(json.dumps, items)))
        names.extend(new)

    def check_secrets(self):
        items = json.loads(self.kubectl("get", "secrets", "-o", "json"))["items"]
        got = {item["metadata"]["name"]: base64.b64decode(item["data"]["k"]).decode() for item in items}
        equal(got, {name: "canary-" + name for name in names})

    def status(self):
        return json.loads(self.coxctl("secrets", "status", "-o", "json"))

    def check_all_use_the_current_key(self):
        status = self.status()
        equal(status["secrets"], {"secretbox:" + status["key"]: len(names)})

    def snapshot(self):
        file = root / "snapshot.db"
        file.unlink(missing_ok=True)
        self.coxctl("snapshot", "save", file)
        return file.read_bytes()

    def join(self, other, *kind, **how):
        return self.coxctl(*other.coxctl("token", "create", *kind).split()[1:], *self.where, **how)


a, b, c, d = (Host(name, 21 + i) for i, name in enumerate("abcd"))


def check_no_plaintext(snapshot):
    equal([text for text in (b"canary-", b"PRIVATE KEY") if text in snapshot], [])


def a_new_cluster_never_stores_plaintext():
    a.coxctl("init", *a.where, "--masters", 1, "--set", "shutdown-delay-duration: 0s")
    a.create(*(f"s{i}" for i in range(70)))
    check_no_plaintext(a.snapshot())
    a.check_all_use_the_current_key()
    contains(a.coxctl("secrets", "export"), "name: " + a.status()["key"])
    b.join(a, "--standby")


def restart_and_join_check_every_file_before_they_change_anything():
    first, second = Host("e", 25), Host("f", 26)
    secret = base64.b64encode(os.urandom(32)).decode()
    rule = {"resources": ["configmaps"], "providers": [{"aesgcm": {"keys": [{"name": "t10:00", "secret": secret}]}}]}
    files = {
        "encryption-provider-config": json.dumps({"apiVersion": "v1", "kind": "EncryptionConfig", "resources": [rule]}),
        "token-auth-file": "token,ann,1\n",
        "trusted-ca-file": (a.dir / "ca.crt").read_text(),
    }
    for flag, text in files.items():
        (root / flag).write_text(text)
    settings = [*(f"{flag}: {root / flag}" for flag in files), "shutdown-delay-duration: 0s"]
    first.coxctl("init", *first.where, "--masters", 1, *(word for line in settings for word in ("--set", line)))
    pid = (first.dir / "state/pid").read_text()
    for flag, old, new, reason in (
        ("encryption-provider-config", secret, secret[4:], "not of the expected length"),
        ("encryption-provider-config", "t10:00", "other", "is encrypted with k8s:enc:aesgcm:v1:t10:00"),
        ("encryption-provider-config", "configmaps", "secrets", "/registry/configmaps/"),
        ("token-auth-file", ",", ";", "token-auth-file"),
        ("trusted-ca-file", "CERTIFICATE", "TEXT", "trusted-ca-file"),
    ):
        (root / flag).write_text(files[flag].replace(old, new))
        contains(first.coxctl("restart", check=False)[1], reason)
        (root / flag).write_text(files[flag])
    config = (first.dir / "config.yaml").read_text()
    (root / "audit.yaml").write_text("{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}")
    for path, reason in ((root, "Is a directory"), (root / "audit.yaml/log", "Not a directory")):
        (first.dir / "config.yaml").write_text(
            f"{config}audit-policy-file: {root}/audit.yaml\naudit-log-path: {path}\n"
        )
        contains(first.coxctl("restart", check=False)[1], reason)
    (first.dir / "config.yaml").write_text(config)
    equal((first.dir / "state/pid").read_text(), pid)
    join = [*first.coxctl("token", "create").split()[1:], *second.where]
    (root / "token-auth-file").unlink()
    contains(second.coxctl(*join, check=False)[1], "--token-auth-file")
    equal(first.coxctl("member", "list").count("127.0.0.26"), 0)
    (root / "token-auth-file").write_text(files["token-auth-file"])
    second.coxctl(*join)
    for host in (first, second):
        host.signal(signal.SIGKILL)


def enabling_needs_every_member_and_leaves_no_plaintext_in_the_history():
    encrypting = (a.dir / "keyring").read_bytes()
    a.coxctl("secrets", "disable")
    equal((a.dir / "keyring").read_bytes() != encrypting, True, "the node's file is written before the command ends")
    equal(a.status(), {"encryption": "disabled", "key": "", "secrets": {"plaintext": 70}})
    a.create("plain")
    equal(b"canary-plain" in a.snapshot(), True)
    contains(a.coxctl("secrets", "rotate", check=False)[1], "run coxctl secrets enable")
    b.coxctl("stop")
    contains(a.coxctl("secrets", "enable", check=False)[1], "cannot check that member b supports encryption")
    b.coxctl("start")
    eventually("encryption is enabled", lambda: a.coxctl("secrets", "enable", errors=True))
    check_no_plaintext(a.snapshot())
    a.check_secrets()


def earlier_releases_are_kept_out():
    if not OLD:
        raise Skip("COXSWAIN_OLD names no earlier release")
    old = OLD + "/coxctl"
    b.coxctl("stop")
    contains(b.coxctl("start", program=old, check=False)[1], "cannot parse the keyring")
    contains(d.join(a, program=old, check=False)[1], "cannot parse the keyring")
    b.coxctl("start")
    a.coxctl("secrets", "disable")
    eventually("the keyring arrives", lambda: b.coxctl("certs", "status", program=old))
    b.coxctl("restart", program=old)
    contains(a.coxctl("secrets", "enable", check=False)[1], "member b runs a release without encryption at rest")
    b.coxctl("restart")
    eventually("encryption is enabled", lambda: a.coxctl("secrets", "enable", errors=True))


def a_rotation_survives_a_kill_of_the_command_and_the_server():
    with subprocess.Popen([COXCTL, "secrets", "rotate", "--dir", a.dir], stderr=subprocess.PIPE, text=True) as rotate:
        contains(rotate.stderr.readline(), "all API servers write Secrets with the key")
        contains(rotate.stderr.readline(), "processed 32 of 71 Secrets")
        rotate.kill()
    a.signal(signal.SIGKILL)
    eventually("the restart", lambda: a.coxctl("start", errors=True))
    a.check_secrets()
    a.snapshot()
    (root / "snapshot.db").rename(root / "interrupted.db")
    contains(a.coxctl("rollout", "resume", errors=True), "processed 71 of 71 Secrets")


def another_member_uses_the_new_key_at_once():
    c.join(a)
    c.create("before")
    a.coxctl("secrets", "rotate")
    c.create("after")
    a.check_all_use_the_current_key()
    c.check_secrets()


def a_promoted_standby_has_the_keys():
    last = ("get", "/registry/secrets/default/after", "--keys-only", "--serializable")
    eventually("the standby catches up", lambda: b.coxctl(*last).strip())
    a.signal(signal.SIGKILL)
    c.signal(signal.SIGKILL)
    b.coxctl("standby", "promote", "--force", "--masters", 1)
    b.check_secrets()
    b.signal(signal.SIGKILL)


def an_older_snapshot_needs_only_the_cluster_key():
    del names[-2:]
    d.coxctl("restore", root / "interrupted.db", "--cluster-key", a.dir / "cluster.key", *d.where, "--masters", 1)
    d.check_secrets()
    d.coxctl("secrets", "rotate")
    d.check_all_use_the_current_key()


def keys_that_the_datastore_loses_are_restored_from_the_node():
    def saved_keys():
        metrics = run("curl", "-s", "--cacert", d.dir / "ca.crt", "--cert", d.dir / "master.pem", url)
        return int(re.search(r"^coxswain_secrets_encryption_keys (\d+)", metrics, re.M).group(1))

    url = f"https://127.0.0.24:{PORTS[3]}/metrics"
    older = (d.dir / "keyring").read_bytes()
    d.coxctl("secrets", "rotate")
    key = d.status()["key"]
    eventually("the node saves the key", lambda: saved_keys() == d.coxctl("secrets", "export").count("- name:"))
    put = [COXCTL, "put", "/coxswain/keyring", "-"]
    subprocess.run(put, input=older, check=True, capture_output=True, env={"COXSWAIN_HOST_DIR": str(d.dir)})
    eventually("the key is back", lambda: key in d.coxctl("secrets", "export"))


main(
    [
        a_new_cluster_never_stores_plaintext,
        restart_and_join_check_every_file_before_they_change_anything,
        enabling_needs_every_member_and_leaves_no_plaintext_in_the_history,
        earlier_releases_are_kept_out,
        a_rotation_survives_a_kill_of_the_command_and_the_server,
        another_member_uses_the_new_key_at_once,
        a_promoted_standby_has_the_keys,
        an_older_snapshot_needs_only_the_cluster_key,
        keys_that_the_datastore_loses_are_restored_from_the_node,
    ]
)
