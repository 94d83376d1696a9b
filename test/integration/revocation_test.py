#!/usr/bin/env python3
"""coxctl revoke, token and kubeconfig. The revocations are the commands of the runbook's pages."""

import atexit
import base64
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import ssl

from configured_api import certificate
from harness import COXCTL, contains, equal, eventually, free_port, kubectl, main, run, scratch

root = pathlib.Path(scratch())
API, STORE = free_port(), free_port()
PORTS = ("--api-port", API, "--client-port", STORE, "--peer-port", free_port())
STORE_CA = certificate("datastore-clients")
SECRETS = "/api/v1/namespaces/default/secrets"


class Member:
    def __init__(self, name, number):
        self.dir, self.address = root / name, f"127.0.0.{number}"
        self.where = ("--name", name, "--address", self.address, *PORTS)
        atexit.register(self.kill)

    def kill(self):
        with contextlib.suppress(OSError):
            os.kill(int(self.read("state/pid")), signal.SIGKILL)

    def read(self, name):
        return (self.dir / name).read_text()

    def coxctl(self, *args, **how):
        return run(COXCTL, *args, env={"COXSWAIN_HOST_DIR": str(self.dir)}, timeout=200, cwd=root, **how)

    def kubectl(self, *args, **how):
        return kubectl(*args, config=str(self.dir / "admin.kubeconfig"), **how)

    def join(self, *kind):
        self.coxctl(*a.coxctl("token", "create", *kind).split()[1:], *self.where)

    def get(self, credentials, path=SECRETS, port=API, body=None):
        """`credentials` is a kubeconfig, a PEM key pair or a token. The client trusts only the first CA."""
        tls, headers = ssl.create_default_context(cafile=root / "first-ca.crt"), {}
        pem = "".join(base64.b64decode(x).decode() for x in re.findall(r"client-\S+-data: (\S+)", credentials))
        if pem or "BEGIN" in credentials:
            (root / "client.pem").write_text(pem or credentials)
            tls.load_cert_chain(root / "client.pem")
        else:
            headers["Authorization"] = "Bearer " + credentials.strip()
        connection = http.client.HTTPSConnection(self.address, port, context=tls, timeout=30)
        connection.request("POST" if body else "GET", path, body, headers)
        return connection.getresponse()

    def responds(self, status, *request):
        def has_status():
            try:
                return self.get(*request).status == status
            except OSError:
                return status is None

        eventually(f"{self.dir.name} returns {status}", has_status)


a, b, c, standby, new = (Member(name, 11 + i) for i, name in enumerate(("a", "b", "c", "standby", "new")))


def follow(page, **words):
    """Runs the page's commands on a. Returns the output of the last one."""
    for step in json.loads(a.coxctl("runbook", page, "-o", "json"))["pages"][0]["steps"]:
        if step["command"]:
            command = re.sub(r"\b[A-Z]+\b", lambda found: words[found[0]], step["command"])
            output = a.coxctl(*command.split()[1:], errors=True)
            contains(output, step["prints"])
    return output


def fails(reason, *args):
    code, output = a.coxctl(*args, check=False)
    equal(code, 1, output)
    contains(output, reason)


def ends_before(watch, name, encoded=None):
    equal(watch.status, 200)
    a.kubectl("create", "secret", "generic", name)
    with contextlib.suppress(ConnectionError, http.client.IncompleteRead, ssl.SSLError):
        for line in watch:
            equal((encoded or name).encode() in line, False, "an event after the revocation")


def issue(user):
    return a.coxctl("kubeconfig", "create", "--user", user, "--group", "system:masters", "--ttl", "1h")


def tokens_are_listed_and_deleted():
    a.coxctl(
        "init",
        *a.where,
        "--masters=1",
        "--set",
        "shutdown-delay-duration: 0s",
        "--set",
        "trusted-ca-file: " + STORE_CA[0],
    )
    (root / "first-ca.crt").write_text(a.read("ca.crt"))
    join, worker = (a.coxctl("token", "create", flag).split() for flag in ("--uses=2", "--node"))
    listed = json.loads(a.coxctl("token", "list", "-o", "json"))["tokens"]
    equal([(t["id"], t.get("usesLeft")) for t in listed], [(join[4][:6], 2), (worker[4][:6], None)])
    a.responds(403, worker[4])
    a.coxctl("token", "delete", join[4][:6])
    a.coxctl("token", "delete", worker[4])
    a.responds(401, worker[4])
    contains(b.coxctl(*join[1:], *b.where, check=False)[1], "token is unknown")
    fails("there is no token", "token", "delete", "")
    b.join()
    c.join()
    standby.join("--standby")


def wrong_input_is_rejected():
    fails("--ttl", "kubeconfig", "create", "--user=ann", "--ttl=0s")
    fails("--user", "kubeconfig", "create", "--user=a\nb")
    fails("the control plane itself", "revoke", "user", "system:coxswain:b")
    fails("there is no old CA", "revoke", "old-cas")
    fails("is this node", "revoke", "node", "a")
    fails("has no member d", "revoke", "node", "c", "d")
    a.kubectl("create", "-f", "-", stdin='{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n1"}}')
    fails("add --force", "revoke", "keys")
    key = a.read("cluster.key")
    contains(a.coxctl("revoke", "node", "c", "--force", "--dry-run"), "remove member c")
    a.coxctl("put", "/coxswain/lock", "a rollout")
    fails("a rollout is running", "revoke", "keys", "--force")
    a.coxctl("del", "/coxswain/lock")
    equal(a.read("cluster.key"), key)


def one_kubeconfig_is_revoked_with_its_watch():
    leaked, other = issue("ann"), issue("ann")
    (root / "leaked").write_text(leaked)
    watch = b.get(leaked, SECRETS + "?watch=1")
    a.coxctl("revoke", "kubeconfig", "leaked")
    b.responds(401, leaked)
    ends_before(watch, "after-ann")
    b.responds(200, other)


def a_datastore_client_is_revoked_with_its_watch():
    def sign(user):
        new_key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-")
        return run("openssl", "req", *new_key, "-subj", "/CN=" + user, "-CA", STORE_CA[0], "-CAkey", STORE_CA[1])

    leaked, other = sign("backup"), sign("backup")
    data = base64.b64encode(leaked.encode()).decode()
    (root / "leaked").write_text(re.sub(r"(client-\S+-data: )\S+", r"\g<1>" + data, issue("backup")))
    key = base64.b64encode(b"/registry/secrets/default/after-backup").decode()
    watch = b.get(leaked, "/v3/watch", STORE, json.dumps({"create_request": {"key": key}}))
    contains(watch.readline().decode(), "created")
    a.coxctl("revoke", "kubeconfig", "leaked")
    for member in (a, b, c, standby):
        member.responds(None, leaked, "/version", STORE)
        member.responds(200, other, "/version", STORE)
    ends_before(watch, "after-backup", key)


def the_administrator_is_never_locked_out():
    leaked = [member.read("admin.kubeconfig") for member in (a, b, c)]
    c.coxctl("stop")
    fails("member c does not respond", "revoke", "keys", "--force")
    a.responds(403, follow("leaked-kubeconfig", USER="kubernetes-admin"))
    c.coxctl("start")
    for member, old in zip((a, b, c), leaked, strict=True):
        member.responds(401, old)
        # A member writes the revocation list first.
        eventually("a new kubeconfig", lambda member=member, old=old: member.read("admin.kubeconfig") != old)
        member.responds(200, member.read("admin.kubeconfig"))


def an_old_ca_is_revoked():
    user, node, token = issue("bob"), b.read("master.pem"), a.kubectl("create", "token", "default")
    follow("old-ca")
    b.responds(401, user)
    b.responds(None, node, "/version", STORE)
    b.responds(200, b.read("master.pem"), "/version", STORE)
    b.responds(403, token)
    b.responds(200, follow("worker-credentials", NODE="n1"), "/api/v1/nodes/n1")


def nothing_on_a_stolen_disk_works():
    def published_cas():
        found = a.kubectl("get", "-n=kube-system", "configmap/extension-apiserver-authentication", "-o=json")
        return set(re.findall("BEGIN CERTIFICATE-----(.*?)-----", found))

    c.responds(200, c.read("admin.kubeconfig"))
    c.kill()
    (root / "haproxy.cfg").write_text(eventually("a leader", lambda: a.coxctl("haproxy-config")))
    token, cas = eventually("a token", lambda: a.kubectl("create", "token", "default")), published_cas()
    watch = b.get(c.read("master.pem"), SECRETS + "?watch=1")
    follow("stolen-node", NAME="c", SNAPSHOT="after.db")
    ends_before(watch, "after-c")
    for member in (a, b):
        for credentials in (token, c.read("master.pem"), c.coxctl("kubeconfig", "create", "--user=thief")):
            member.responds(401, credentials)
        member.responds(403, a.kubectl("create", "token", "default"))
        contains(member.kubectl("get", "secrets"), "after-ann")
    for member in (a, b, standby):
        member.responds(200, a.read("master.pem"), "/version", STORE)
        member.responds(None, c.read("master.pem"), "/version", STORE)
        equal(member.read("cluster.key"), a.read("cluster.key"))
    eventually("only new CAs are published", lambda: len(published_cas()) == 3 and not published_cas() & cas)
    equal(json.loads(a.coxctl("token", "list", "-o", "json"))["tokens"], [])


def a_node_with_revoked_keys_does_not_found_a_cluster() -> None:
    [finding] = json.loads(c.coxctl("doctor", "-o", "json", "--timeout=20s", check=False)[1])["findings"]
    equal((finding["check"], "recover" in finding["cure"]), ("isolated", False))
    contains(finding["cure"], "coxctl leave --force here, and join")  # as the next test does
    contains(c.coxctl("recover", check=False)[1], "has quorum")


def join_and_restore_use_the_new_keys():
    c.coxctl("leave", "--force")
    c.join()
    c.kubectl("create", "secret", "generic", "joined")
    restore = ("restore", "after.db", *new.where, "--cluster-key")
    [old_key] = a.dir.glob("cluster.key.before-*")
    contains(new.coxctl(*restore, old_key, check=False)[1], "--cluster-key")
    new.coxctl(*restore, a.dir / "cluster.key")
    contains(new.kubectl("get", "secrets"), "after-ann")


def a_restore_publishes_no_revoked_ca() -> None:
    def published_cas() -> set[str]:
        found = new.kubectl("get", "-n=kube-system", "configmap/extension-apiserver-authentication", "-o=json")
        return set(re.findall("BEGIN CERTIFICATE-----(.*?)-----", found))

    revoked = published_cas()
    new.coxctl("revoke", "keys", "--force")
    new.coxctl("restore", "--in-place", "after.db", "--cluster-key", a.dir / "cluster.key")
    equal((len(revoked), published_cas() & revoked), (3, set()))


main(
    [
        tokens_are_listed_and_deleted,
        wrong_input_is_rejected,
        one_kubeconfig_is_revoked_with_its_watch,
        a_datastore_client_is_revoked_with_its_watch,
        the_administrator_is_never_locked_out,
        an_old_ca_is_revoked,
        nothing_on_a_stolen_disk_works,
        a_node_with_revoked_keys_does_not_found_a_cluster,
        join_and_restore_use_the_new_keys,
        a_restore_publishes_no_revoked_ca,
    ]
)
