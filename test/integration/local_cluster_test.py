#!/usr/bin/env python3
"""Local clusters as test fixtures: manifests, clones, copied directories, and an empty root."""

import atexit
import copy
import json
import os
import pathlib
import re
import shutil
import socket
import threading

from harness import COXCTL, COXSWAIN, Cluster, Skip, contains, equal, eventually, main, run, scratch
from harness.empty_root import command_in, new_root, three_members_roll_out

MANIFESTS = pathlib.Path(scratch(), "manifests")
MANIFESTS.mkdir()
(MANIFESTS / "README").write_text("not a manifest: {")
(MANIFESTS / "a.yaml").write_text("""
{apiVersion: example.com/v1, kind: Widget, metadata: {name: w, namespace: team}}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: team}}
- {apiVersion: v1, kind: Pod, metadata: {name: once}, spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}
- {apiVersion: v1, kind: Pod, metadata: {name: web}, spec: {containers: [{name: c, image: i}]}}
""")
(MANIFESTS / "b.yml").write_text("""
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
""")
original = Cluster(
    "--hollow-nodes=1", "--haproxy", f"--manifests={MANIFESTS}", "--set=event-ttl: 7h", "--tls-san=a.test"
)


def beside(name):
    other = copy.copy(original)
    other.dir = f"{original.root}/{name}"
    other.kubeconfig = other.dir + "/admin.kubeconfig"
    atexit.register(other.cluster, "down", check=False)
    return other


def members(cluster):
    return json.loads(cluster.coxctl("status", "-o", "json"))["members"]


def check_independent(other):
    other.kubectl("get", "widget/w", "-n", "team")
    other.kubectl("create", "deployment", "own", "--image=a")
    other.kubectl("rollout", "status", "deployment/own")
    equal(original.kubectl("get", "deployments", "-o", "name"), "")
    equal(members(other)[0]["cluster"] == members(original)[0]["cluster"], False)
    equal(sum(member["leader"] for member in other.status()["members"]), 1)
    for path in pathlib.Path(other.dir).glob("*/config.yaml"):
        equal(original.dir + "/" in path.read_text(), False, path)
    contains(pathlib.Path(other.dir, "m2/config.yaml").read_text(), "event-ttl: 7h")
    other.cluster("down")


def manifests_apply_in_any_order():
    original.kubectl("get", "widget/w", "-n", "team", "--tls-server-name=a.test")
    (MANIFESTS / "c.json").write_text('{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "dta": {}}')
    code, text = original.cluster("up", "--manifests", MANIFESTS, check=False)
    equal(code, 1)
    contains(text, "c.json: Secret s")
    contains(text, "dta")


def a_pod_that_runs_once_ends():
    original.kubectl("wait", "pod/once", "--for=jsonpath={.status.phase}=Succeeded")
    original.kubectl("wait", "pod/web", "--for=condition=Ready")


def every_place_names_the_release():
    version = run(COXSWAIN, "--version").split()[1]
    equal([member["version"] for member in members(original)], [version] * 3)
    contains(pathlib.Path(original.dir, "m1/log").read_text(), version)
    commit = json.loads(original.kubectl("get", "--raw", "/version"))["gitCommit"]
    contains(version, ".g" + commit[:8] if commit else "unknown")
    contains(original.kubectl("get", "--raw", "/metrics"), f'_info{{commit="{commit}",version="{version}"}} 1')


def a_clone_is_independent():
    clone = beside("a clone")
    original.coxctl("put", "/last", "acknowledged")
    original.cluster("clone", "--to", clone.dir)
    contains(clone.coxctl("get", "/last"), "acknowledged")
    contains(original.cluster("clone", "--to", clone.dir, check=False)[1], "is not empty")
    eventually("its own kubelet serves logs", lambda: clone.kubectl("logs", "web") is not None)
    check_independent(clone)


def a_clone_leaves_out_clusters_inside_the_original():
    nested = pathlib.Path(original.dir, "nested")
    nested.mkdir()
    for name in "cluster.yaml", "admin.kubeconfig":
        shutil.copy(f"{original.dir}/{name}", nested)
    clone = beside("outer")
    original.cluster("clone", "--to", clone.dir)
    equal(os.path.exists(clone.dir + "/nested"), False)
    clone.cluster("down")


def a_clone_that_does_not_fit_leaves_nothing():
    if os.getuid() != 0:
        raise Skip("mounting requires root")
    small = beside("small").dir
    os.mkdir(small)
    script = 'mount -t tmpfs -o size=32k none "$2" && ! "$0" cluster clone --dir "$1" --to "$2" 2>&1 && ls -A "$2"'
    (error,) = run("unshare", "--mount", "sh", "-c", script, COXCTL, original.dir, small).splitlines()
    contains(error, "No space left")


def a_copy_of_an_earlier_releases_directory_is_independent_and_complete():
    original.cluster("kill-member", "m1")
    eventually("a write that m1 lacks", lambda: original.coxctl("put", "/late", "write") is not None)
    original.cluster("down")
    other = beside("copy")
    run("cp", "-a", original.dir, other.dir)
    index = pathlib.Path(other.dir, "cluster.yaml")
    index.write_text(re.sub("directory: .*", "", index.read_text()))
    original.cluster("up")
    contains(other.coxctl("put", "/k", "v", check=False)[1], "was moved or copied")
    # The first attempt fails after it has begun to rewrite the files.
    settings = pathlib.Path(other.dir, "m3/config.yaml")
    aside = settings.rename(settings.with_name("aside"))
    contains(other.cluster("up", check=False)[1], "m3/config.yaml")
    aside.rename(settings)
    other.cluster("up")
    contains(other.coxctl("get", "/late"), "write")
    check_independent(other)


def programs_alone():
    if b"ld-linux" in pathlib.Path(COXSWAIN).read_bytes()[:4096]:
        raise Skip("this build is not static")
    root = new_root()
    for program in COXSWAIN, COXCTL:
        shutil.copy(program, root)
    return root


def names_resolve_whatever_plugins_the_host_names():
    root = programs_alone()
    port = original.status()["members"][0]["client"].rsplit(":", 1)[1]
    files = ["--cacert=/pki/ca.crt", "--cert=/pki/admin.crt", "--key-file=/pki/admin.key"]
    command = command_in(root, "/coxctl", "get", "/late", f"--endpoints=https://a.test:{port}", *files)
    shutil.copytree(original.dir + "/pki", root / "pki")
    os.mkdir(root / "etc")
    (root / "etc/nsswitch.conf").write_text("hosts: resolve [UNAVAIL=return] dns\n")
    (root / "etc/resolv.conf").write_text("nameserver 127.0.53.1\n")
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.53.1", 53))

    def serve():
        while True:
            query, client = server.recvfrom(512)
            record = bytes.fromhex("c00c 0001 0001 00000001 0004 7f000001") if query[-3] == 1 else b""
            header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, bool(record), 0, 0, 0, 0])
            server.sendto(header + query[12:] + record, client)

    threading.Thread(target=serve, daemon=True).start()
    contains(run(*command), "write")


def an_empty_root_runs_three_members():
    original.cluster("down")
    three_members_roll_out(programs_alone(), "/coxctl")


main(
    [
        manifests_apply_in_any_order,
        a_pod_that_runs_once_ends,
        every_place_names_the_release,
        a_clone_is_independent,
        a_clone_leaves_out_clusters_inside_the_original,
        a_clone_that_does_not_fit_leaves_nothing,
        a_copy_of_an_earlier_releases_directory_is_independent_and_complete,
        names_resolve_whatever_plugins_the_host_names,
        an_empty_root_runs_three_members,
    ]
)
