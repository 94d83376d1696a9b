#!/usr/bin/env python3
"""coxctl revoke, token and kubeconfig. The revocations are the commands of the runbook's pages."""

import base64
import contextlib
import http.client
import json
import os
import re
import ssl

from harness import contains, equal, eventually, main, run
from harness.api import Api, tls_context
from harness.configured_api import certificate
from harness.loopback import API_PORT, CLIENT_PORT, ROOT, LoopbackHost

os.chdir(ROOT)  # the runbook's commands take relative paths
STORE_CA = certificate("datastore-clients")
SECRETS = "/api/v1/namespaces/default/secrets"


def get(member, credentials, path=SECRETS, port=API_PORT, body=None):
    """`credentials` is a kubeconfig, a PEM key pair or a token. The client trusts only the first CA."""
    tls, headers = tls_context(ROOT / "first-ca.crt"), {}
    pem = "".join(base64.b64decode(x).decode() for x in re.findall(r"client-\S+-data: (\S+)", credentials))
    if pem or "BEGIN" in credentials:
        (ROOT / "client.pem").write_text(pem or credentials)
        tls.load_cert_chain(ROOT / "client.pem")
    else:
        headers["Authorization"] = "Bearer " + credentials.strip()
    return Api(f"{member.address}:{port}", tls, 30, headers).stream(path, body)


def responds(member, status, *request):
    def has_status():
        try:
            return get(member, *request).status == status
        except OSError:
            return status is None

    eventually(f"{member.name} returns {status}", has_status)


a, b, c, standby, new = (LoopbackHost(name, 11 + i) for i, name in enumerate(("a", "b", "c", "standby", "new")))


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
        "--control-plane-nodes=1",
        "--set",
        "shutdown-delay-duration: 0s",
        "--set",
        "trusted-ca-file: " + STORE_CA[0],
    )
    (ROOT / "first-ca.crt").write_text(a.read("ca.crt"))
    join, worker = (a.coxctl("token", "create", flag).split() for flag in ("--uses=2", "--kubeadm"))
    listed = json.loads(a.coxctl("token", "list", "-o", "json"))["tokens"]
    equal([(t["id"], t.get("usesLeft")) for t in listed], [(join[4][:6], 2), (worker[4][:6], None)])
    responds(a, 403, worker[4])
    a.coxctl("token", "delete", join[4][:6])
    a.coxctl("token", "delete", worker[4])
    responds(a, 401, worker[4])
    contains(b.coxctl(*join[1:], *b.where, check=False)[1], "token is unknown")
    fails("there is no token", "token", "delete", "")
    b.join(a)
    c.join(a)
    standby.join(a, "--standby")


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
    (ROOT / "leaked").write_text(leaked)
    watch = get(b, leaked, SECRETS + "?watch=1")
    a.coxctl("revoke", "kubeconfig", "leaked")
    responds(b, 401, leaked)
    ends_before(watch, "after-ann")
    responds(b, 200, other)


def a_datastore_client_is_revoked_with_its_watch():
    def sign(user):
        new_key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-")
        return run("openssl", "req", *new_key, "-subj", "/CN=" + user, "-CA", STORE_CA[0], "-CAkey", STORE_CA[1])

    leaked, other = sign("backup"), sign("backup")
    data = base64.b64encode(leaked.encode()).decode()
    (ROOT / "leaked").write_text(re.sub(r"(client-\S+-data: )\S+", r"\g<1>" + data, issue("backup")))
    key = base64.b64encode(b"/registry/secrets/default/after-backup").decode()
    watch = get(b, leaked, "/v3/watch", CLIENT_PORT, json.dumps({"create_request": {"key": key}}))
    contains(watch.readline().decode(), "created")
    a.coxctl("revoke", "kubeconfig", "leaked")
    for member in (a, b, c, standby):
        responds(member, None, leaked, "/version", CLIENT_PORT)
        responds(member, 200, other, "/version", CLIENT_PORT)
    ends_before(watch, "after-backup", key)


def the_administrator_is_never_locked_out():
    leaked = [member.read("admin.kubeconfig") for member in (a, b, c)]
    c.coxctl("stop")
    fails("member c does not respond", "revoke", "keys", "--force")
    responds(a, 403, follow("leaked-kubeconfig", USER="kubernetes-admin"))
    c.coxctl("start")
    for member, old in zip((a, b, c), leaked, strict=True):
        responds(member, 401, old)
        # A member writes the revocation list first.
        eventually("a new kubeconfig", lambda member=member, old=old: member.read("admin.kubeconfig") != old)
        responds(member, 200, member.read("admin.kubeconfig"))


def an_old_ca_is_revoked():
    user, node, token = issue("bob"), b.read("master.pem"), a.kubectl("create", "token", "default")
    follow("old-ca")
    responds(b, 401, user)
    responds(b, None, node, "/version", CLIENT_PORT)
    responds(b, 200, b.read("master.pem"), "/version", CLIENT_PORT)
    responds(b, 403, token)
    responds(b, 200, follow("worker-credentials", NODE="n1"), "/api/v1/nodes/n1")


def nothing_on_a_stolen_disk_works():
    def published_cas():
        found = a.kubectl("get", "-n=kube-system", "configmap/extension-apiserver-authentication", "-o=json")
        return set(re.findall("BEGIN CERTIFICATE-----(.*?)-----", found))

    responds(c, 200, c.read("admin.kubeconfig"))
    c.kill()
    (ROOT / "haproxy.cfg").write_text(eventually("a leader", lambda: a.coxctl("haproxy-config")))
    token, cas = eventually("a token", lambda: a.kubectl("create", "token", "default")), published_cas()
    watch = get(b, c.read("master.pem"), SECRETS + "?watch=1")
    follow("stolen-node", NAME="c", SNAPSHOT="after.db")
    ends_before(watch, "after-c")
    for member in (a, b):
        for credentials in (token, c.read("master.pem"), c.coxctl("kubeconfig", "create", "--user=thief")):
            responds(member, 401, credentials)
        responds(member, 403, a.kubectl("create", "token", "default"))
        contains(member.kubectl("get", "secrets"), "after-ann")
    for member in (a, b, standby):
        responds(member, 200, a.read("master.pem"), "/version", CLIENT_PORT)
        responds(member, None, c.read("master.pem"), "/version", CLIENT_PORT)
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
    c.join(a)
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
