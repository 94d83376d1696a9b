#!/usr/bin/env python3
"""Who may do what: the roles that come with the server, a namespace's admin, nodes, roles that collect others; and how far a request reaches."""
import base64
import csv
import json
import os
import pathlib

from harness import SOURCE, Cluster, contains, equal, eventually, kubectl, main, run, scratch

c = Cluster("--members", "1", "--hollow-nodes", "1")
STATUS = c.status()
API = STATUS["members"][0]["api"]
VERBS = {"read": ["get", "list", "watch"], "write": ["create", "delete", "deletecollection", "patch", "update"]}
COLLECT = "rbac.authorization.k8s.io/aggregate-to-"


def request(method, path, body=None, as_user=None):
    """An answer's status and its JSON."""
    out = run("curl", "-s", "-w", "\n%{http_code}", "-X", method, "--cacert", STATUS["ca"], "--cert", STATUS["cert"], "--key", STATUS["key"], "-H", "Content-Type: application/json",
              *(("-H", f"Impersonate-User: {as_user}") if as_user else ()), *(("--data-binary", json.dumps(body)) if body is not None else ()), API + path)
    text, _, code = out.rpartition("\n")
    return int(code), json.loads(text) if text.strip().startswith("{") else text


def upstreams_roles():
    """{name: (labels that collect it, rules)}, from the table of facts."""
    roles = {}
    with open(SOURCE / "api/facts/kube-policy.tsv") as f:
        for row in csv.DictReader(f, delimiter="\t", quoting=csv.QUOTE_NONE):
            name, _, collector = row["role"].partition(" +")
            labels, rules = roles.setdefault(name, ({COLLECT + collector} if collector else set(), []))
            if row["verbs"] == "aggregates":
                continue
            rule = {"verbs": sorted({v for w in row["verbs"].split() for v in VERBS.get(w, [w])})}
            if row["groups"]:
                rule.update(apiGroups=["" if g == "core" else g for g in row["groups"].split()], resources=row["resources"].split())
            else:
                rule["nonResourceURLs"] = row["resources"].split()
            if row["names"]:
                rule["resourceNames"] = row["names"].split()
            rules.append(rule)
    for collector in ("view", "edit", "admin"):
        for name in sorted(roles):
            if COLLECT + collector in roles[name][0]:
                roles[collector][1].extend(r for r in roles[name][1] if r not in roles[collector][1])
    return roles


def the_roles_are_upstreams():
    wanted = upstreams_roles()
    stored = {r["metadata"]["name"]: r for r in c.kubectl_json("get", "clusterroles", "-l", "kubernetes.io/bootstrapping=rbac-defaults")["items"]}
    stored.update({f"{r['metadata']['namespace']}/{r['metadata']['name']}": r
                   for r in c.kubectl_json("get", "roles", "-A", "-l", "kubernetes.io/bootstrapping=rbac-defaults")["items"]})
    equal(sorted(stored), sorted(wanted))
    for name, (labels, rules) in wanted.items():
        equal(stored[name]["rules"], rules, name)
        equal({label for label in stored[name]["metadata"]["labels"] if label.startswith(COLLECT)}, labels, name)


def a_namespaces_admin_changes_neither_its_limits_nor_itself():
    c.kubectl("create", "namespace", "team")
    c.kubectl("create", "quota", "q", "-n", "team", "--hard=pods=1")
    c.kubectl("create", "rolebinding", "adm", "-n", "team", "--clusterrole=admin", "--user=ann")
    eventually("the role counts", lambda: c.kubectl("create", "configmap", "mine", "-n", "team", "--as=ann"))
    for refused in (("patch", "quota", "q", "-n", "team", "--type=merge", "-p", '{"spec": {"hard": {"pods": "1000"}}}'),
                    ("label", "namespace", "team", "pod-security.kubernetes.io/enforce=privileged"), ("delete", "namespace", "team")):
        contains(c.kubectl(*refused, "--as=ann", check=False)[1], "Forbidden")
    equal(c.kubectl("auth", "can-i", "get", "quota", "-n", "team", "--as=ann").strip(), "yes")


def a_put_makes_nothing_without_the_right_to_create():
    c.kubectl("create", "role", "changer", "-n", "team", "--verb=update,get", "--resource=leases.coordination.k8s.io")
    c.kubectl("create", "rolebinding", "changer", "-n", "team", "--role=changer", "--user=bob")
    path = "/apis/coordination.k8s.io/v1/namespaces/team/leases/l"
    lease = {"metadata": {"name": "l"}}
    eventually("the role counts", lambda: request("GET", path, as_user="bob")[0] == 404)
    code, status = request("PUT", path, lease, as_user="bob")
    equal(code, 403)
    contains(status["message"], 'cannot create resource "leases"')
    equal(request("PUT", path, lease)[0], 201)


def a_collection_is_deleted_in_one_namespace():
    for namespace in ("default", "team"):
        c.kubectl("create", "configmap", "wiped", "-n", namespace)
        c.kubectl("label", "configmap", "wiped", "-n", namespace, "wipe=1")
    equal(request("DELETE", "/api/v1/configmaps?labelSelector=wipe%3D1")[0], 405)
    equal(request("POST", "/api/v1/configmaps", {"metadata": {"name": "x", "namespace": "default"}})[0], 405)
    equal(len(c.kubectl_json("get", "configmaps", "-A", "-l", "wipe=1")["items"]), 2)
    code, gone = request("DELETE", "/api/v1/namespaces/team/configmaps?labelSelector=wipe%3D1")
    equal((code, gone["kind"], [o["metadata"]["name"] for o in gone["items"]]), (200, "ConfigMapList", ["wiped"]))
    equal(len(c.kubectl_json("get", "configmaps", "-A", "-l", "wipe=1")["items"]), 1)


def no_more_is_deleted_than_was_asked_for():
    for i in range(5):
        c.kubectl("create", "configmap", f"some-{i}", "-n", "team")
        c.kubectl("label", "configmap", f"some-{i}", "-n", "team", "some=1")
    equal(request("DELETE", "/api/v1/namespaces/team/configmaps?labelSelector=some%3D1&limit=2")[0], 200)
    equal(len(c.kubectl_json("get", "configmaps", "-n", "team", "-l", "some=1")["items"]), 3)


def a_node_reads_and_writes_what_is_its_own():
    path = scratch() + "/node"
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/O=system:nodes/CN=system:node:hollow-node-0", "-keyout", path + ".key", "-out", path + ".csr")
    run("openssl", "x509", "-req", "-in", path + ".csr", "-CA", c.dir + "/pki/users-ca.crt", "-CAkey", c.dir + "/pki/users-ca.key", "-CAcreateserial", "-CAserial", path + ".srl", "-days", "2", "-out", path + ".crt")

    def node(*args):
        return kubectl("--server", API, "--certificate-authority", STATUS["ca"], "--client-certificate", path + ".crt", "--client-key", path + ".key", *args, config=os.devnull, check=False)

    for secret in ("used", "other"):
        c.kubectl("create", "secret", "generic", secret, "--from-literal=a=b")
    c.kubectl("run", "here", "--image=busybox:1", "--overrides",
              '{"spec": {"nodeName": "hollow-node-0", "volumes": [{"name": "s", "secret": {"secretName": "used"}}]}}')
    equal(node("get", "secret", "used")[0], 0)
    contains(node("get", "secret", "other")[1], "no relationship found between node 'hollow-node-0' and this object")
    contains(node("get", "secrets", "-A")[1], "Forbidden")
    equal(node("get", "node", "hollow-node-0")[0], 0)
    contains(node("label", "node", "hollow-node-0", "node-role.kubernetes.io/control-plane=")[1], "is not allowed to modify labels")
    contains(node("run", "mine", "--image=busybox:1")[1], "can only create mirror pods")
    equal(node("get", "pods", "-A", "--field-selector=spec.nodeName=hollow-node-0")[0], 0)
    c.kubectl("delete", "pod", "here", "--now")


def a_role_collects_others():
    role = {"metadata": {"name": "widgets"}, "rules": [{"apiGroups": ["example.com"], "resources": ["widgets"], "verbs": ["get", "list"]}]}
    equal(request("POST", "/apis/rbac.authorization.k8s.io/v1/clusterroles", role)[0], 201)

    def ann_may():
        ask = {"spec": {"user": "ann", "resourceAttributes": {"namespace": "team", "verb": "list", "group": "example.com", "resource": "widgets"}}}
        return request("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", ask)[1]["status"]["allowed"]

    equal(ann_may(), False)
    c.kubectl("label", "clusterrole", "widgets", COLLECT + "view=true")
    eventually("view has it, and so has admin", ann_may)


def a_signed_request_opens_the_api():
    key, csr, crt = (f"{scratch()}/ann.{kind}" for kind in ("key", "csr", "crt"))
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key, "-subj", "/CN=ann/O=team", "-out", csr)
    asked = base64.b64encode(pathlib.Path(csr).read_bytes()).decode()
    body = {"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": "ann"},
            "spec": {"signerName": "kubernetes.io/kube-apiserver-client", "usages": ["client auth"], "expirationSeconds": 3600, "request": asked}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(body))
    c.kubectl("certificate", "approve", "ann")
    signed = eventually("it is signed", lambda: c.kubectl_json("get", "csr", "ann")["status"].get("certificate"))
    pathlib.Path(crt).write_bytes(base64.b64decode(signed))
    ask = {"kind": "SelfSubjectReview", "apiVersion": "authentication.k8s.io/v1"}
    who = json.loads(run("curl", "-s", "--cacert", STATUS["ca"], "--cert", crt, "--key", key, "-H", "Content-Type: application/json", "--data-binary", json.dumps(ask),
                         API + "/apis/authentication.k8s.io/v1/selfsubjectreviews"))["status"]["userInfo"]
    equal((who["username"], "team" in who["groups"]), ("ann", True))


def the_masters_are_found_where_proxies_look():
    port = int(API.rsplit(":", 1)[1])
    for kind, key in (("endpoints", "subsets"), ("endpointslice", "endpoints")):
        found = c.kubectl_json("get", kind, "kubernetes")
        contains(json.dumps(found[key]), "127.0.0.1")
        contains(json.dumps(found), str(port))
    data = c.kubectl_json("get", "configmap", "extension-apiserver-authentication", "-n", "kube-system")["data"]
    with open(c.dir + "/pki/users-ca.crt") as f:
        contains(data["client-ca-file"], f.read())


main([the_roles_are_upstreams, a_namespaces_admin_changes_neither_its_limits_nor_itself, a_put_makes_nothing_without_the_right_to_create, a_collection_is_deleted_in_one_namespace,
      no_more_is_deleted_than_was_asked_for, a_node_reads_and_writes_what_is_its_own, a_role_collects_others, a_signed_request_opens_the_api, the_masters_are_found_where_proxies_look])
