#!/usr/bin/env python3
"""What each release has stored opens whole: a local cluster, and a control-plane node's directory if it had those.

`--write COXCTL NAME` saves the fixture of another release, with the help of that release's programs. Its
keys protect nothing.
"""

import atexit
import functools
import json
import pathlib
import sys
import tarfile

from harness import COXCTL, SOURCE, contains, equal, eventually, kubectl, main, run, scratch

FIXTURES = SOURCE / "test/data/releases"
WRITTEN_IN = "/tmp/coxswain-fixture"
KINDS = "configmaps,secrets,deployments,replicasets,pods,services,widgets"
CRD = """
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
"""
WIDGET = "{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}, spec: {size: 3, ratio: 0.5}}"
OWN_RULE = {"apiGroups": ["example.com"], "resources": ["widgets"], "verbs": ["get"]}


def client_of(directory):
    return lambda *args, **how: kubectl("-n", "saved", *args, config=str(directory / "admin.kubeconfig"), **how)


def objects(client):
    items = json.loads(client("get", KINDS, "-o", "json"))["items"]
    return {o["metadata"]["uid"]: {k: o[k] for k in ("kind", "data", "spec") if k in o} for o in items}


def fill(directory):
    client = client_of(directory)
    client("create", "namespace", "saved")
    client("create", "configmap", "c", "--from-literal=k=café")
    client("create", "secret", "generic", "s", "--from-literal=k=v")
    client("create", "deployment", "web", "--image=nginx", "--replicas=2")
    client("create", "service", "clusterip", "web", "--tcp=80")
    client("create", "--validate=false", "-f", "-", stdin=CRD)
    eventually("the CRD is served", lambda: client("create", "--validate=false", "-f", "-", stdin=WIDGET))
    eventually("the pods exist", lambda: client("get", "pods", "-o", "name").count("\n") == 2)
    admin = json.loads(client("get", "clusterrole", "admin", "-o", "json"))
    if "aggregationRule" not in admin:
        admin["rules"].append(OWN_RULE)
        client("replace", "--validate=false", "-f", "-", stdin=json.dumps(admin))
    (directory / "objects.json").write_text(json.dumps(objects(client)))


def write(coxctl, name):
    root = pathlib.Path(WRITTEN_IN)
    root.mkdir()
    local, host = root / "local", root / "host"
    # Without TLS, because a local cluster's certificates would expire.
    run(coxctl, "cluster", "up", "--dir", local, "--members", 1, "--insecure")
    fill(local)
    run(coxctl, "cluster", "down", "--dir", local)
    if " init " in run(coxctl, "--help"):
        where = ["--name", "m1", "--address", "127.0.0.1", "--control-plane-nodes", 1]
        old_forms = ["--set", "no-anonymous-auth: enable", "--set", "audit-log-maxage: ''"]
        run(coxctl, "init", "--dir", host, *where, *old_forms)
        fill(host)
        run(coxctl, "stop", "--dir", host, "--force")
    with tarfile.open(FIXTURES / f"{name}.tar.xz", "w:xz") as archive:
        is_log = lambda entry: entry.isfile() and entry.name.endswith(("/log", "/ballast"))  # noqa: E731
        archive.add(root, ".", filter=lambda entry: None if is_log(entry) else entry)


@functools.cache
def extracted(name):
    root = pathlib.Path(scratch()) / name
    with tarfile.open(FIXTURES / f"{name}.tar.xz") as archive:
        archive.extractall(root)
    return root


def is_within(saved, served):
    """A later release may add defaults."""
    if isinstance(saved, dict):
        return isinstance(served, dict) and all(k in served and is_within(v, served[k]) for k, v in saved.items())
    if isinstance(saved, list):
        return isinstance(served, list) and len(saved) == len(served) and all(map(is_within, saved, served))
    return saved == served


def check_objects(directory):
    client = client_of(directory)
    saved, served = json.loads((directory / "objects.json").read_text()), objects(client)
    equal({o["kind"] for o in saved.values()} >= {"ConfigMap", "Secret", "Pod", "Service", "Widget"}, True)
    for uid, one in saved.items():
        equal(is_within(one, served.get(uid)), True, f"{one} is served as {served.get(uid)}")
    client("scale", "deployment", "web", "--replicas=3")
    eventually("the controllers go on", lambda: client("get", "pods", "-o", "name").count("\n") == 3)
    return client


def open_local_cluster(name):
    local = extracted(name) / "local"
    atexit.register(run, COXCTL, "cluster", "down", "--dir", local, check=False)
    run(COXCTL, "cluster", "up", "--dir", local)
    return check_objects(local)


def a_local_cluster_of_791e897_opens_and_its_roles_are_migrated():
    client = open_local_cluster("791e897")

    def stored(kind, name):
        return json.loads(client("get", kind, name, "-o", "json"))

    contains(stored("clusterrole", "system:aggregate-to-admin")["rules"], OWN_RULE)
    eventually("admin has the user's rule", lambda: OWN_RULE in stored("clusterrole", "admin")["rules"])
    equal([rule for rule in stored("clusterrole", "admin")["rules"] if rule["resources"] == ["*"]], [])
    equal(stored("clusterrolebinding", "system:node").get("subjects"), None)


def a_local_cluster_of_56655553_opens():
    open_local_cluster("56655553")


def a_node_of_56655553_starts_and_its_settings_keep_their_meaning():
    host = extracted("56655553") / "host"
    for file in (host / "config.yaml", host / "config.applied", host / "admin.kubeconfig"):
        file.write_text(file.read_text().replace(WRITTEN_IN, str(host.parent)))
    atexit.register(run, COXCTL, "stop", "--dir", host, "--force", check=False)
    run(COXCTL, "start", "--dir", host)
    client = check_objects(host)
    contains(client("get", "--raw=/flagz"), "anonymous-auth=false")
    contains(run(COXCTL, "config", "get", "--dir", host), "no-anonymous-auth: true")


if sys.argv[1:2] == ["--write"]:
    write(*sys.argv[2:])
else:
    main(
        [
            a_local_cluster_of_791e897_opens_and_its_roles_are_migrated,
            a_local_cluster_of_56655553_opens,
            a_node_of_56655553_starts_and_its_settings_keep_their_meaning,
        ]
    )
