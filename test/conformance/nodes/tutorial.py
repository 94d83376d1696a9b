#!/usr/bin/env python3
"""Executes docs/tutorial.md on hosts made of namespaces, without systemd. The images are made of local programs."""

import base64
import json
import os
import re
import shutil

from real_cluster import NODE_PROGRAMS, PAUSE, WAIT, Node, addon_images, coredns

# isort: split
from cluster import PROGRAMS
from harness import COXCTL, COXSWAIN, KUBECTL, SOURCE, contains, equal, eventually, main, run
from hosts import DISKS, NETWORK, Host, isolate
from images import Archive, busybox, layer, with_libraries

REGISTRY = "example.test"
PAGE = (SOURCE / "docs/tutorial.md").read_text().replace("10.0.0.", NETWORK + ".").replace("REGISTRY", REGISTRY)
STEPS = re.findall(r"^# ((?:cp\d ?)+|worker)\n(.*?)(?=^# |^```)", PAGE, re.M | re.S)


def kubectl(*args: str, stdin: str = "") -> str:
    return cp1.run("kubectl", "--kubeconfig=/etc/coxswain/admin.kubeconfig", *args, stdin=stdin, timeout=200)


def image_of(workload: str) -> str:
    return kubectl("get", "-n=kube-system", workload, "-o=jsonpath={..image}")


def load(images: Archive) -> None:
    images.write(DISKS / "images.tar")
    worker.run("ctr", "-n", "k8s.io", "images", "import", DISKS / "images.tar", timeout=300)


def prepare_worker() -> None:
    images, base = addon_images(image_of("daemonset/kube-proxy"), image_of("deployment/coredns")), layer(busybox())
    images.add(PAUSE, [base], Entrypoint=WAIT)
    images.add("busybox:stable", [base])
    images.add("nginx:stable", [base, layer({"/index.html": b"Welcome"})], Cmd=["httpd", "-f"])
    load(images)
    # The size of the conntrack table is the whole machine's, and the image has no iptables.
    config = kubectl("get", "-n=kube-system", "configmap/kube-proxy", r"-o=jsonpath={.data.config\.conf}")
    patch = {"data": {"config.conf": config + "mode: nftables\nconntrack: {maxPerCore: 0}\n"}}
    kubectl("patch", "-n=kube-system", "configmap/kube-proxy", "-p", json.dumps(patch))


def ten_commands_serve_traffic() -> None:
    equal(len(STEPS), 10)
    outputs: list[str] = []
    for names, written in STEPS:
        command = written
        if "TOKEN" in written:
            command = re.search(re.sub("TOKEN|HASH", r"\\S+", written.strip()), outputs[-1])[0]
        if command.startswith("kubeadm"):
            prepare_worker()
            command += " --ignore-preflight-errors=SystemVerification"
        print("#", names, written.splitlines()[0], flush=True)
        outputs += [Host.all[name].run("bash", "-ec", command, timeout=200) for name in names.split()]
    contains(outputs[-2], "Welcome")
    equal(outputs[-1], "The cluster is healthy.\n")


def the_route_reaches_a_webhook_in_a_pod() -> None:
    pem = DISKS / "hook.pem"
    names = ("-subj", "/CN=hook", "-addext", "subjectAltName=DNS:hook.default.svc")
    certificate = run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", pem, *names)
    files = {**with_libraries("openssl"), "/server.pem": (pem.read_text() + certificate).encode()}
    images = Archive()
    images.add("hook:1", [layer(files)], Cmd=["openssl", "s_server", "-www", "-accept", "443"])
    load(images)
    kubectl("run", "hook", "--image=hook:1", "--port=443", "--expose")
    client = {
        "service": {"namespace": "default", "name": "hook"},
        "caBundle": base64.b64encode(certificate.encode()).decode(),
    }
    hook = {"name": "a.example.com", "clientConfig": client, "sideEffects": "None", "admissionReviewVersions": ["v1"]}
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    kubectl("create", "-f-", stdin=json.dumps({**kind, "metadata": {"name": "hook"}, "webhooks": [hook]}))
    eventually("all nodes reach it", lambda: cp1.run("coxctl", "doctor"), 60, 1)
    contains(kubectl("get", "--raw=/api/v1/namespaces/default/services/https:hook:443/proxy/"), "s_server")
    Host.all["cp3"].run("ip", "route", "del", "10.244.0.0/24")
    output = cp1.run("coxctl", "doctor", check=False)[1]
    equal(bool(re.search("a.example.com is unreachable: [^;]* on cp3", output)), True, output)


def addons_upgrade_and_return_from_a_bad_image() -> None:
    contains(cp1.run("coxctl", "addons", "install", "--image-repository=other.test", errors=True), "already installed")
    for workload in "daemonset/kube-proxy", "deployment/coredns":
        image, upgrade = image_of(workload), ("coxctl", "addons", "upgrade", workload.split("/")[1])
        old = image.split(":")[0] + ":v1.9.0"
        worker.run("ctr", "-n", "k8s.io", "images", "tag", image, old)
        cp1.run(*upgrade, "--image", old)
        cp1.run(*upgrade, "--dry-run")
        contains(cp1.run(*upgrade, "--image=hook:1", "--timeout=15s", check=False)[1], f"returned to {old}")
        equal(image_of(workload), old)
        cp1.run(*upgrade)
        equal(image_of(workload), image)
    eventually(
        "traffic flows", lambda: "Welcome" in kubectl("exec", "web", "--", "timeout", "3", "wget", "-qO-", "web")
    )


coredns()
isolate()
PROGRAMS.mkdir()
for program in COXCTL, COXSWAIN, KUBECTL:
    shutil.copy(program, PROGRAMS)
os.environ.update(PATH=f"{PROGRAMS}:{NODE_PROGRAMS}:{os.environ['PATH']}", KUBECACHEDIR=str(DISKS / "cache"))
for i in 1, 2, 3:
    host = Host(f"cp{i}", 10 + i, disk_mb=1024)
    overlay = "mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work etc /etc; mount --bind lib /var/lib"
    host.run("sh", "-ec", f"cd {host.disk}; mkdir -p etc work lib/haproxy; {overlay}")
cp1, worker = Host.all["cp1"], Node("worker", 21)
main([ten_commands_serve_traffic, the_route_reaches_a_webhook_in_a_pod, addons_upgrade_and_return_from_a_bad_image])
