#!/usr/bin/env python3
"""The requests by which kubeadm and a kubelet make a node of a host, and those of kube-proxy, replayed. The real programs: test/conformance/nodes."""
import atexit
import base64
import hashlib
import hmac
import json
import pathlib
import re

from harness import COXCTL, contains, equal, eventually, free_port, kubectl, main, run, scratch

root = pathlib.Path(scratch())
NODE = "/api/v1/nodes/n1"
REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
AS_NODE = ("--cert", root / "n1.crt", "--key", root / "n1.key")


def coxctl(*args, **kw):
    return run(COXCTL, *args, env={"COXSWAIN_HOST_DIR": str(root / "master")}, **kw)


def admin(*args, **kw):
    return kubectl(*args, config=str(root / "master/admin.kubeconfig"), **kw)


def bearer(text):
    return "-H", f"Authorization: Bearer {text}"


def ask(who, method, path, body=None, status=None):
    """The answer, which is a success unless `status` says what it is."""
    kind = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
    trust = ("--cacert", root / "ca.crt") if who else ("--insecure",)
    text, _, code = run("curl", "-sS", *trust, *who, "-X", method, "-H", "Content-Type: " + kind, *(("-d", json.dumps(body)) if body else ()),
                        "-w", "\n%{http_code}", f"https://{address}{path}").rpartition("\n")
    equal(int(code), status or (201 if method == "POST" else 200), f"{method} {path}: {text}")
    return json.loads(text)


def get_certificate(who, name):
    request = run("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-keyout", root / "next.key", "-subj", "/O=system:nodes/CN=system:node:n1")
    spec = {"signerName": "kubernetes.io/kube-apiserver-client-kubelet", "usages": ["digital signature", "client auth"], "request": base64.b64encode(request.encode()).decode()}
    ask(who, "POST", REQUESTS, {"metadata": {"name": name}, "spec": spec})
    (root / "n1.crt").write_bytes(base64.b64decode(eventually("it is signed", lambda: ask(who, "GET", f"{REQUESTS}/{name}")["status"]["certificate"])))
    (root / "next.key").rename(root / "n1.key")


def a_host_finds_out_whom_to_believe():
    name, secret = token.split(".")
    info = lambda: ask((), "GET", "/api/v1/namespaces/kube-public/configmaps/cluster-info")["data"]
    head, _, signature = eventually("it is signed", lambda: info()["jws-kubeconfig-" + name]).split(".")
    encoded = lambda data: base64.urlsafe_b64encode(data).decode().rstrip("=")
    equal(signature, encoded(hmac.digest(secret.encode(), f"{head}.{encoded(info()['kubeconfig'].encode())}".encode(), "sha256")))
    (root / "ca.crt").write_bytes(base64.b64decode(re.search(r"authority-data: (\S+)", info()["kubeconfig"])[1]))
    key = "".join(run("openssl", "x509", "-pubkey", "-noout", "-in", root / "ca.crt").splitlines()[1:-1])
    equal(digest, "sha256:" + hashlib.sha256(base64.b64decode(key)).hexdigest())


def the_token_reads_the_settings_and_little_else():
    contains(ask(bearer(token), "GET", "/api/v1/namespaces/kube-system/configmaps/kubelet-config")["data"]["kubelet"], "clusterDNS: [10.50.0.10]")
    ask(bearer(token), "GET", NODE, status=404)
    contains(ask(bearer(token), "GET", "/api/v1/namespaces/kube-system/secrets", status=403)["message"], f'User "system:bootstrap:{token[:6]}"')
    ask(bearer(token[:7] + "0" * 16), "GET", NODE, status=401)


def a_kubelet_gets_a_certificate_and_renews_it():
    get_certificate(bearer(token), "first")
    get_certificate(AS_NODE, "second")


def it_registers_and_gets_a_pod_for_its_device():
    ask(AS_NODE, "POST", "/api/v1/nodes", {"metadata": {"name": "n2"}}, status=403)
    ask(AS_NODE, "POST", "/api/v1/nodes", {"metadata": {"name": "n1", "labels": {"kubernetes.io/hostname": "n1"}}})
    ask(AS_NODE, "POST", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", {"metadata": {"name": "n1"}, "spec": {"holderIdentity": "n1", "leaseDurationSeconds": 40}})
    room = {"cpu": "2", "memory": "1Gi", "pods": "10", "example.com/gpu": "1"}
    ask(AS_NODE, "PATCH", NODE + "/status", {"status": {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}})
    for name in ("used", "other"):
        admin("create", "secret", "generic", name)
    container = {"name": "c", "image": "i", "envFrom": [{"secretRef": {"name": "used"}}], "resources": {"limits": {"example.com/gpu": "1"}}}
    admin("run", "p", "--image=i", "--overrides", json.dumps({"spec": {"containers": [container]}}))
    eventually("it has the pod", lambda: ask(AS_NODE, "GET", "/api/v1/pods?fieldSelector=spec.nodeName%3Dn1")["items"])
    ask(AS_NODE, "GET", "/api/v1/namespaces/default/secrets/used")
    ask(AS_NODE, "GET", "/api/v1/namespaces/default/secrets/other", status=403)
    ask(AS_NODE, "PATCH", "/api/v1/namespaces/default/pods/p/status", {"status": {"phase": "Running"}})


def kube_proxy_finds_the_api():
    listed = admin("get", "services,endpointslices", "-A", "-l", "!service.kubernetes.io/service-proxy-name", "--as=system:kube-proxy", "-o", "name")
    equal(listed.split(), ["service/kubernetes", "endpointslice.discovery.k8s.io/kubernetes"])


def another_token_leaves_changed_settings_alone():
    admin("patch", "configmap", "kubelet-config", "-n", "kube-system", "-p", '{"data": {"kubelet": "mine"}}')
    coxctl("token", "create", "--kubeadm")
    equal(admin("get", "configmap", "kubelet-config", "-n", "kube-system", "-o", "jsonpath={.data.kubelet}"), "mine")


def a_token_is_what_its_secret_says():
    for change, status in (({"auth-extra-groups": "system:masters"}, 401), ({"auth-extra-groups": "system:bootstrappers:other"}, 403), ({"expiration": "9999-01-01T00:00:00Z"}, 403),
                           ({"usage-bootstrap-authentication": "false"}, 401), ({"usage-bootstrap-authentication": "true", "expiration": "2001-01-01T00:00:00Z"}, 401)):
        admin("patch", "secret", "bootstrap-token-" + token[:6], "-n", "kube-system", "-p", json.dumps({"stringData": change}))
        ask(bearer(token), "GET", NODE, status=status)


atexit.register(coxctl, "stop", check=False)
coxctl("init", "--name", "m", "--address", "127.0.0.1", *(f"--{port}-port={free_port()}" for port in ("api", "client", "peer")), "--set", "service-cluster-ip-range: 10.50.0.0/16")
address, token, digest = re.fullmatch(r"kubeadm join (\S+) --token (\S+) --discovery-token-ca-cert-hash (\S+)\n", coxctl("token", "create", "--kubeadm")).groups()
main([a_host_finds_out_whom_to_believe, the_token_reads_the_settings_and_little_else, a_kubelet_gets_a_certificate_and_renews_it, it_registers_and_gets_a_pod_for_its_device,
      kube_proxy_finds_the_api, another_token_leaves_changed_settings_alone, a_token_is_what_its_secret_says])
