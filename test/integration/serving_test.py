#!/usr/bin/env python3
"""What masters answer to a user who may do little, to questions about versions of a list, and without their store's majority."""
import json
import pathlib
import re

from harness import Cluster, contains, equal, eventually, main, run, scratch

c = Cluster("--members", "3")
STATUS = c.status()
MASTERS = STATUS["members"]


def certificate_of(user):
    path = f"{scratch()}/{user}"
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=" + user, "-keyout", path + ".key", "-out", path + ".csr")
    run("openssl", "x509", "-req", "-in", path + ".csr", "-CA", c.dir + "/pki/users-ca.crt", "-CAkey", c.dir + "/pki/users-ca.key", "-CAcreateserial", "-CAserial", path + ".srl", "-days", "2",
        "-out", path + ".crt")
    c.kubectl("config", "set-credentials", user, "--client-certificate", path + ".crt", "--client-key", path + ".key")
    # `create rolebinding` has a --user of its own.
    cluster = c.kubectl("config", "view", "--minify", "-o", "jsonpath={.clusters[0].name}")
    c.kubectl("config", "set-context", user, "--cluster", cluster, "--user", user)
    return "--context", user


def bob(*args, **kw):
    return c.kubectl(*BOB, *args, **kw)


def ask(path, *more, accept="application/json"):
    """As it is answered the first time: kubectl tries some things again."""
    return run("curl", "-s", "-H", "Accept: " + accept, "--cacert", STATUS["ca"], "--cert", STATUS["cert"], "--key", STATUS["key"], *more, MASTERS[0]["api"] + path)


def a_role_for_one_object_lets_it_be_listed_and_watched():
    c.kubectl("create", "configmap", "mine", "--from-literal=a=b")
    c.kubectl("create", "role", "one", "--verb=get,list,watch", "--resource=configmaps", "--resource-name=mine")
    c.kubectl("create", "rolebinding", "one", "--role=one", "--user=bob")
    eventually("the role counts on every master", lambda: bob("get", "configmap", "mine", "-o", "name") == "configmap/mine\n")
    equal(bob("get", "configmaps", "--field-selector", "metadata.name=mine", "-o", "name"), "configmap/mine\n")
    contains(bob("wait", "configmap/mine", "--for=jsonpath={.data.a}=b", "--timeout=10s"), "condition met")
    contains(bob("get", "configmaps", check=False)[1], "cannot list resource")
    contains(bob("get", "configmaps", "--field-selector", "metadata.name=other", check=False)[1], "cannot list resource")


def nobody_gives_away_more_than_he_has():
    c.kubectl("create", "role", "giver", "--verb=create,update,get,patch", "--resource=roles,rolebindings")
    c.kubectl("create", "rolebinding", "giver", "--role=giver", "--user=bob")
    eventually("the role counts on every master", lambda: bob("get", "role", "one", "-o", "name"))
    contains(bob("create", "rolebinding", "evil", "--clusterrole=cluster-admin", "--user=bob", check=False)[1], "is attempting to grant RBAC permissions not currently held")
    contains(bob("create", "role", "evil", "--verb=get", "--resource=secrets", check=False)[1], '{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}')
    more = '{"rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]}'
    contains(bob("patch", "role", "one", "--type=merge", "-p", more, check=False)[1], '{APIGroups:[""], Resources:["secrets"], Verbs:["get"]}')
    bob("create", "role", "less", "--verb=get", "--resource=configmaps", "--resource-name=mine")
    bob("create", "rolebinding", "less", "--role=less", "--user=carol")


def a_body_may_be_yaml():
    post = lambda text: json.loads(ask("/api/v1/namespaces/default/configmaps", "-H", "Content-Type: application/yaml", "--data-binary", text))
    equal(post("metadata: {name: yaml}\ndata:\n  a: |\n    two\n    lines\n")["data"], {"a": "two\nlines\n"})
    contains(post("metadata: [")["message"], "error converting YAML to JSON: yaml: line")
    c.kubectl("delete", "configmap", "yaml")


def a_list_is_of_the_version_that_is_asked_for():
    path = "/api/v1/namespaces/default/configmaps?fieldSelector=metadata.name%3Dmine&resourceVersion={}"
    version = c.kubectl("get", "configmap", "mine", "-o", "jsonpath={.metadata.resourceVersion}")
    c.kubectl("delete", "configmap", "mine")
    for more in ("&limit=5", "&resourceVersionMatch=Exact"):
        contains(ask(path.format(version) + more), '"name": "mine"')
        contains(ask(path.format(999999999) + more), "Too large resource version")
    contains(ask(path.format(version)), '"items": []')
    c.coxctl("compact", str(int(version) + 1))
    contains(ask(path.format(version) + "&limit=5"), "the provided list is too old")


def a_long_list_is_whole_in_every_form():
    path = "/api/v1/namespaces/long/configmaps?fieldSelector=metadata.name%21%3Dkube-root-ca.crt"
    c.kubectl("create", "namespace", "long")
    value = scratch() + "/value"
    pathlib.Path(value).write_text("x" * 300_000)
    names = [f"long-{i}" for i in range(5)]
    for name in names:
        c.kubectl("create", "configmap", name, "-n", "long", "--from-file=a=" + value)
    equal([(i["metadata"]["name"], len(i["data"]["a"])) for i in json.loads(ask(path))["items"]], [(n, 300_000) for n in names])
    partial = json.loads(ask(path, accept="application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"))
    equal((partial["kind"], [i["metadata"]["name"] for i in partial["items"]]), ("PartialObjectMetadataList", names))
    ask(path, "--output", value, accept="application/vnd.kubernetes.protobuf")
    protobuf = pathlib.Path(value).read_text("latin-1")
    equal((protobuf[:4], re.findall("long-[0-9]", protobuf), protobuf.count("x" * 300_000)), ("k8s\0", names, 5))


def documents_that_a_client_has_are_not_sent_again():
    for path in ("/openapi/v2", "/openapi/v3", "/openapi/v3/apis/apps/v1"):
        tag, size = ask(path, "--output", scratch() + "/value", "--write-out", "%header{etag} %{size_download}").split()
        equal(int(size) > 1000, True)
        again = ("--output", scratch() + "/value", "--write-out", "%{http_code} %{size_download}", "-H")
        equal(ask(path, *again, "If-None-Match: " + tag), "304 0")
        equal(ask(path, *again, 'If-None-Match: "another"'), "200 " + size)


def a_master_without_a_majority_is_not_ready():
    equal(ask("/readyz"), "ok")
    for m in MASTERS[1:]:
        c.cluster("kill-member", m["name"])
    contains(ask("/readyz"), "[-]etcd failed")
    # It may be stored yet: a client that tried again by itself would make a second one.
    unsure = '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "unsure-"}}'
    contains(c.kubectl("--server", MASTERS[0]["api"], "create", "-f", "-", stdin=unsure, check=False)[1], "etcdserver: request timed out")
    equal(ask("/livez"), "ok")
    equal(ask("/readyz?exclude=etcd"), "ok")
    for m in MASTERS[1:]:
        c.cluster("start-member", m["name"])
    eventually("it is ready again", lambda: ask("/readyz") == "ok")


BOB = certificate_of("bob")
main([a_role_for_one_object_lets_it_be_listed_and_watched, nobody_gives_away_more_than_he_has, a_body_may_be_yaml, a_list_is_of_the_version_that_is_asked_for,
      a_long_list_is_whole_in_every_form, documents_that_a_client_has_are_not_sent_again, a_master_without_a_majority_is_not_ready])
