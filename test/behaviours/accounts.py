"""Who somebody is, and what he may."""
import base64
import json
import subprocess

from behaviour import behaviour, condition, eventually, refused, true
from harness import equal, scratch
from harness.api import tls_context
from objects import lives, pod
from things import DiscoveringApi


def request(p, name):
    """For a certificate of a user of this name."""
    key = f"{scratch()}/{name}.key"
    made = subprocess.run(["openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", key, "-subj", f"/CN={name}"],
                          capture_output=True, check=True).stdout
    return {"spec": {"request": base64.b64encode(made).decode(), "signerName": "kubernetes.io/kube-apiserver-client", "usages": ["client auth"], "expirationSeconds": 3600}}


@behaviour("CertificateSigningRequest API")
def certificates(p):
    things = p.things("certificatesigningrequests")
    lives(p, "certificatesigningrequests", lambda name: request(p, name))
    made = things.create({"metadata": {"name": p.name}, **request(p, p.name)})
    true("system:masters" in made["spec"]["groups"], "it says who asks")
    approved = {"type": "Approved", "status": "True", "reason": "E2E", "message": "Set from a test"}
    things.change(p.name, lambda c: c.setdefault("status", {}).setdefault("conditions", []).append(approved), "approval")
    equal(condition(things.get(p.name, "approval"), "Approved"), ("True", "E2E"))
    signed = eventually("it is signed", lambda: things.get(p.name)["status"].get("certificate"))
    true(base64.b64decode(signed).startswith(b"-----BEGIN CERTIFICATE-----"), "a PEM")
    patched = things.patch(p.name, {"metadata": {"annotations": {"patchedstatus": "true"}}}, sub="status")
    equal(patched["metadata"]["annotations"]["patchedstatus"], "true")
    refused(422, things.patch, p.name, {"status": {"certificate": base64.b64encode(b"other").decode()}}, sub="status")
    things.delete(p.name)


@behaviour("Service account tokens auto mount optionally")
def mounts(p):
    accounts, pods = p.things("serviceaccounts"), p.things("pods")
    accounts.create({"metadata": {"name": "mount"}, "automountServiceAccountToken": True})
    accounts.create({"metadata": {"name": "nomount"}, "automountServiceAccountToken": False})
    # Of the account and of the pod, the pod's word counts.
    for account, of_pod, wanted in (("mount", None, True), ("mount", True, True), ("mount", False, False),
                                    ("nomount", None, False), ("nomount", True, True), ("nomount", False, False)):
        said = {} if of_pod is None else {"automountServiceAccountToken": of_pod}
        made = pods.create(pod("x", serviceAccountName=account, **said), dryRun="All")
        paths = [m["mountPath"] for m in made["spec"]["containers"][0].get("volumeMounts", [])]
        equal("/var/run/secrets/kubernetes.io/serviceaccount" in paths, wanted, f"{account}, {of_pod}")


def token_of(p, name, **spec):
    return p.api.call("POST", p.things("serviceaccounts").at(name, "token"), {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec})


@behaviour("ServiceAccount, create and review token")
def tokens(p):
    account = p.things("serviceaccounts").create({"metadata": {"name": "user"}})
    made = token_of(p, "user", expirationSeconds=3600)
    true(made["status"]["expirationTimestamp"], "it says until when")
    review = lambda token: p.api.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview",
                                                                                              "spec": {"token": token}})["status"]
    found = review(made["status"]["token"])
    equal((found["authenticated"], found["user"]["username"], found["user"]["uid"]), (True, f"system:serviceaccount:{p.ns}:user", account["metadata"]["uid"]))
    equal(sorted(found["user"]["groups"]), sorted(["system:serviceaccounts", f"system:serviceaccounts:{p.ns}", "system:authenticated"]))
    equal(review(made["status"]["token"] + "x").get("authenticated", False), False)
    p.things("serviceaccounts").delete("user")
    eventually("it ends with its account", lambda: not review(made["status"]["token"]).get("authenticated"))


@behaviour("RootCA ConfigMap test")
def root_ca(p):
    maps = p.things("configmaps")
    get = lambda: maps.get("kube-root-ca.crt")["data"]["ca.crt"]
    certificate = eventually("it is there", get)
    with open(p.cluster.status()["ca"]) as file:
        equal(certificate.strip(), file.read().strip())
    maps.delete("kube-root-ca.crt")
    equal(eventually("it comes back", get), certificate)
    maps.patch("kube-root-ca.crt", {"data": {"ca.crt": "wrong"}})
    eventually("it is put right", lambda: get() == certificate)


@behaviour("ServiceAccount lifecycle test")
def lifecycle(p):
    lives(p, "serviceaccounts", lambda name: {}, lambda x: x.update(automountServiceAccountToken=False))
    eventually("each namespace has one", lambda: "default" in p.things("serviceaccounts").names())


@behaviour("ServiceAccount, update a ServiceAccount")
def update(p):
    things = p.things("serviceaccounts")
    equal(things.create({"metadata": {"name": "x"}, "automountServiceAccountToken": False})["automountServiceAccountToken"], False)
    equal(things.change("x", lambda a: a.update(automountServiceAccountToken=True))["automountServiceAccountToken"], True)


@behaviour("SubjectReview, API Operations")
def reviews(p):
    group = "/apis/authorization.k8s.io/v1"

    def ask(kind, path, api=p.api, **spec):
        attributes = {"group": "apps", "version": "v1", "resource": "deployments", "verb": "list", "namespace": p.ns}
        return api.call("POST", path, {"apiVersion": "authorization.k8s.io/v1", "kind": kind, "metadata": {"namespace": p.ns} if "Local" in kind else {},
                                       "spec": {"resourceAttributes": attributes, **spec}})["status"]["allowed"]
    p.things("serviceaccounts").create({"metadata": {"name": "user"}})
    user = {"user": f"system:serviceaccount:{p.ns}:user", "groups": ["system:authenticated"]}
    token = token_of(p, "user")["status"]["token"]
    himself = DiscoveringApi(p.api.address, tls_context(p.cluster.status()["ca"]), headers={"authorization": f"Bearer {token}"})
    all_ways = lambda: (ask("SubjectAccessReview", f"{group}/subjectaccessreviews", **user),
                        ask("LocalSubjectAccessReview", f"{group}/namespaces/{p.ns}/localsubjectaccessreviews", **user),
                        ask("SelfSubjectAccessReview", f"{group}/selfsubjectaccessreviews", himself))
    equal(all_ways(), (False, False, False))
    refused(403, himself.things("deployments", p.ns).names)
    p.things("rolebindings").create({"metadata": {"name": "view"}, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
                                     "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": p.ns}]})
    eventually("all say the same", lambda: all_ways() == (True, True, True))
    equal(himself.things("deployments", p.ns).names(), [])
    rules = himself.call("POST", f"{group}/selfsubjectrulesreviews", {"apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectRulesReview", "spec": {"namespace": p.ns}})
    true("deployments" in json.dumps(rules["status"]["resourceRules"]), "what he may is told")
