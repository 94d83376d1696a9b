#!/usr/bin/env python3
"""What depends on a pod's node: certificates that it asks for, and features that it declares. With the argument `upstream`, kube-apiserver is asked the same."""
import ssl
import time

from harness import contains, eventually, main, run, scratch
from harness.api_servers import judged_api

DEFAULT = "/api/v1/namespaces/default"
REQUESTS = "/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests"
KEY = scratch() + "/pod.key"
api = judged_api("--authorization-mode=Node", "--enable-admission-plugins=NodeRestriction")


def make(path, name, **fields):
    return api.expect(201, "POST", path, {"metadata": {"name": name}, **fields})["metadata"]["uid"]


def as_node(name):
    return {"Impersonate_User": "system:node:" + name, "Impersonate_Group": "system:nodes"}


def stub(*key):
    return "".join(run("openssl", "req", "-new", "-nodes", "-subj", "/", "-keyout", KEY, "-newkey", *key).splitlines()[1:-1])


def moment(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


def issued(key=("-key", KEY), days=1, name="a.test"):
    pem = run("openssl", "req", "-x509", *key, "-subj", "/CN=pod", "-days", days, "-addext", "subjectAltName=DNS:" + name)
    begins, ends = (ssl.cert_time_to_seconds(line.partition("=")[2]) for line in run("openssl", "x509", "-noout", "-dates", stdin=pem).splitlines())
    return {"conditions": [{"type": "Issued", "status": "True", "reason": "Signed", "lastTransitionTime": moment(begins)}],
            "certificateChain": pem, "notBefore": moment(begins), "notAfter": moment(ends), "beginRefreshAt": moment(begins + 3600)}


def a_node_asks_for_its_own_pods_only():
    volume = {"name": "v", "projected": {"sources": [{"podCertificate": {"signerName": "example.test/a", "keyType": "ED25519", "keyPath": "key"}}]}}
    pod = {"nodeName": "n1", "serviceAccountName": "a", "containers": [{"name": "c", "image": "i"}], "volumes": [volume]}
    spec = {"signerName": "example.test/a", "maxExpirationSeconds": 100_000, "nodeName": "n1", "nodeUID": make("/api/v1/nodes", "n1"), "serviceAccountName": "a",
            "serviceAccountUID": make(DEFAULT + "/serviceaccounts", "a"), "podName": "p", "podUID": make(DEFAULT + "/pods", "p", spec=pod), "stubPKCS10Request": stub("ed25519")}

    def ask(status, **other):
        return api.expect(status, "POST", REQUESTS, {"metadata": {"name": "r"}, "spec": {**spec, **other}}, **as_node("n1"))
    for status, other, said in (
            (403, {"nodeName": "n2"}, "not the requesting node"),
            (403, {"podName": "q", "podUID": make(DEFAULT + "/pods", "q", spec={**pod, "nodeName": "n2"})}, "is not running on node"),
            (403, {"serviceAccountName": "b"}, "serviceAccountName"),
            (403, {"signerName": "example.test/b"}, "does not mount"),
            *((500, {uid: "other"}, "UID") for uid in ("podUID", "nodeUID", "serviceAccountUID")),
            (422, {"stubPKCS10Request": stub("rsa:2048")}, '"2048-bit modulus"'),
            (422, {"stubPKCS10Request": stub("ec", "-pkeyopt", "ec_paramgen_curve:P-224")}, '"curve P-224"'),
            (422, {"stubPKCS10Request": stub("ed448")}, "unknown public key type")):
        contains(eventually(said, lambda: ask(status, **other))["message"], said)
    ask(201, stubPKCS10Request=stub("ec", "-pkeyopt", "ec_paramgen_curve:P-256"))
    for path in ("/r", "?fieldSelector=spec.nodeName=n1"):
        eventually("it reads its own", lambda: api.expect(200, "GET", REQUESTS + path, **as_node("n1")))
        api.expect(403, "GET", REQUESTS + path, **as_node("n2"))
    api.expect(403, "PATCH", REQUESTS + "/r/status", {"status": issued()}, **as_node("n1"))


def its_signer_answers_once_with_what_was_asked_for():
    def answer(code, status, **who):
        return api.expect(code, "PATCH", REQUESTS + "/r/status", {"status": status}, **who)
    right = issued()
    for other, said in (
            ({"certificateChain": "x"}, "at least one certificate"),
            (issued(("-newkey", "ed25519", "-nodes", "-keyout", KEY + "2")), "not issued to the requested public key"),
            (issued(days=2), "must be <= spec.maxExpirationSeconds (100000)"),
            (issued(name="a..test"), "should not contain '..'"),
            ({"notAfter": None}, "status.notAfter: Required value"),
            ({"notAfter": right["notBefore"]}, "NotAfter time encoded"),
            ({"beginRefreshAt": right["notAfter"]}, "10 minutes before"),
            ({"conditions": [{**right["conditions"][0], "type": "Denied"}]}, "must be empty")):
        contains(answer(422, {**right, **other})["message"], said)
    rbac = "/apis/rbac.authorization.k8s.io/v1/"
    make(rbac + "clusterroles", "a", rules=[{"apiGroups": ["*"], "resources": ["*"], "verbs": ["patch"]}])
    make(rbac + "clusterrolebindings", "a", roleRef={"kind": "ClusterRole", "name": "a"}, subjects=[{"kind": "User", "name": "jane"}])
    contains(eventually("she may write", lambda: answer(422, right, Impersonate_User="jane"))["message"], 'User "jane" is not permitted to "sign"')
    answer(200, right)
    contains(answer(422, {"certificateChain": "x"})["message"], "immutable after")


def a_pod_is_resized_as_its_node_declares():
    def init(cpu):
        return {"initContainers": [{"name": "i", "image": "i", "resources": {"requests": {"cpu": cpu}}}]}
    feature, resize = "InPlacePodVerticalScalingInitContainers", ("PATCH", DEFAULT + "/pods/sized/resize", {"spec": init("2")})
    make(DEFAULT + "/pods", "sized", spec={"nodeName": "n1", "containers": [{"name": "c", "image": "i"}], **init("1")})
    contains(api.expect(403, *resize)["message"], f'requires features {feature} which are not available on node "n1"')
    api.expect(200, "PATCH", "/api/v1/nodes/n1/status", {"status": {"declaredFeatures": [feature], "allocatable": {"cpu": "4"}}})
    eventually("it may", lambda: api.expect(200, *resize))


main([a_node_asks_for_its_own_pods_only, its_signer_answers_once_with_what_was_asked_for, a_pod_is_resized_as_its_node_declares])
