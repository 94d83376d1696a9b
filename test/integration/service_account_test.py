#!/usr/bin/env python3
"""Service accounts as clients in a cluster use them: their tokens, what pods get of them, and what goes with them; impersonation, priorities and limits."""
import base64
import json
import os
import pathlib

from harness import Cluster, contains, equal, eventually, kubectl, main, run, scratch

c = Cluster("--members", "3", "--hollow-nodes", "1")
STATUS = c.status()
MASTERS = STATUS["members"]
REVIEW = '{{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {{"token": "{}", "audiences": {}}}}}'


def with_token(token, *args, master=0, **kw):
    """Nothing but the token says who asks."""
    return kubectl("--server", MASTERS[master]["api"], "--certificate-authority", STATUS["ca"], "--token", token, *args, config=os.devnull, **kw)


def claims(token):
    body = token.split(".")[1]
    return json.loads(base64.urlsafe_b64decode(body + "=" * (-len(body) % 4)))


def refused(token, master=0):
    return "Unauthorized" in with_token(token, "auth", "whoami", master=master, check=False)[1]


def the_first_pod_may_come_at_once():
    c.kubectl("run", "first", "--image=busybox:1")


def a_token_is_its_account_on_every_master():
    c.kubectl("create", "serviceaccount", "robot")
    token = c.kubectl("create", "token", "robot", "--duration=20m").strip()
    equal(claims(token)["sub"], "system:serviceaccount:default:robot")
    equal(claims(token)["exp"] - claims(token)["iat"], 1200)
    for master in range(3):
        who = with_token(token, "auth", "whoami", master=master)
        contains(who, "system:serviceaccount:default:robot")
        contains(who, "system:serviceaccounts:default")
    contains(with_token(token, "get", "pods", check=False)[1], 'User "system:serviceaccount:default:robot" cannot list resource "pods"')
    c.kubectl("create", "rolebinding", "robot", "--clusterrole=view", "--serviceaccount=default:robot")
    eventually("the role counts", lambda: "pod/first" in with_token(token, "get", "pods", "-o", "name"))
    contains(c.kubectl("create", "token", "robot", "--duration=5m", check=False)[1], "may not specify a duration less than 10 minutes")
    contains(c.kubectl("create", "token", "nobody", check=False)[1], 'serviceaccounts "nobody" not found')


def a_request_may_be_protobuf():
    def field(number, content):
        return bytes([number << 3 | 2, len(content)]) + content

    spec = bytes([4 << 3]) + b"\xb0\x09"  # expirationSeconds: 1200
    body = b"k8s\0" + field(1, field(1, b"authentication.k8s.io/v1") + field(2, b"TokenRequest")) + field(2, field(2, spec))
    path = pathlib.Path(scratch(), "request")
    path.write_bytes(body)
    made = json.loads(run("curl", "-s", "--cacert", STATUS["ca"], "--cert", STATUS["cert"], "--key", STATUS["key"], "-H", "Content-Type: application/vnd.kubernetes.protobuf",
                          "--data-binary", f"@{path}", MASTERS[0]["api"] + "/api/v1/namespaces/default/serviceaccounts/robot/token"))
    equal((made["kind"], made["metadata"]["name"], made["spec"]["expirationSeconds"]), ("TokenRequest", "robot", 1200))
    contains(with_token(made["status"]["token"], "auth", "whoami"), "default:robot")


def a_token_ends_with_its_account():
    token = c.kubectl("create", "token", "robot").strip()
    with_token(token, "auth", "whoami", master=1)
    c.kubectl("delete", "serviceaccount", "robot")
    eventually("it is refused", lambda: refused(token, 1))
    c.kubectl("create", "serviceaccount", "robot")
    eventually("the new account is there", lambda: c.kubectl("create", "token", "robot"))
    equal(refused(token, 1), True, "the account has another uid")


def a_token_ends_with_its_pod():
    c.kubectl("run", "home", "--image=busybox:1")
    c.kubectl("wait", "--for=condition=Ready", "pod/home", "--timeout=20s")
    bound = ("--bound-object-kind=Pod", "--bound-object-name=home")
    contains(c.kubectl("create", "token", "robot", *bound, check=False)[1], "running with different serviceaccount name")
    contains(c.kubectl("create", "token", "default", *bound, "--bound-object-uid=x", check=False)[1], "does not match the UID in record")
    token = c.kubectl("create", "token", "default", *bound).strip()
    equal(claims(token)["kubernetes.io"]["node"]["name"], "hollow-node-0")
    contains(with_token(token, "auth", "whoami"), "authentication.kubernetes.io/pod-name")
    c.kubectl("delete", "pod", "home", "--now", "--timeout=20s")
    eventually("it is refused", lambda: refused(token))


def a_node_gets_tokens_for_its_own_pods():
    path = scratch() + "/node"
    run("openssl", "req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/O=system:nodes/CN=system:node:hollow-node-0", "-keyout", path + ".key", "-out", path + ".csr")
    run("openssl", "x509", "-req", "-in", path + ".csr", "-CA", c.dir + "/pki/users-ca.crt", "-CAkey", c.dir + "/pki/users-ca.key", "-CAcreateserial", "-CAserial", path + ".srl", "-days", "2", "-out", path + ".crt")
    c.kubectl("config", "set-credentials", "node", "--client-certificate", path + ".crt", "--client-key", path + ".key")

    def ask(*args, **kw):
        return c.kubectl("--user", "node", "create", "token", "default", *args, **kw)

    c.kubectl("run", "here", "--image=busybox:1")
    c.kubectl("run", "elsewhere", "--image=busybox:1", "--overrides", '{"spec": {"nodeName": "another"}}')
    c.kubectl("wait", "--for=condition=Ready", "pod/here", "--timeout=20s")

    def bound(pod):
        return "--bound-object-kind=Pod", "--bound-object-name=" + pod, "--bound-object-uid=" + c.kubectl("get", "pod", pod, "-o", "jsonpath={.metadata.uid}")

    equal(claims(ask(*bound("here")))["kubernetes.io"]["pod"]["name"], "here")
    contains(ask(*bound("elsewhere"), check=False)[1], "node requested token bound to a pod scheduled on a different node")
    contains(ask(check=False)[1], "node requested token not bound to a pod")
    c.kubectl("delete", "pod", "elsewhere", "--force")


def an_earlier_clusters_roles_get_what_is_new():
    c.kubectl("patch", "clusterrole", "system:service-account-issuer-discovery", "--type=json", "-p", '[{"op": "remove", "path": "/rules"}]')
    c.kubectl("annotate", "--overwrite", "clusterrole", "system:auth-delegator", "rbac.authorization.kubernetes.io/autoupdate=false")
    c.kubectl("patch", "clusterrole", "system:auth-delegator", "--type=json", "-p", '[{"op": "remove", "path": "/rules/1"}]')
    c.cluster("stop-member", "m3")
    c.cluster("start-member", "m3")
    eventually("it is complete", lambda: c.kubectl_json("get", "clusterrole", "system:service-account-issuer-discovery")["rules"])
    equal(len(c.kubectl_json("get", "clusterrole", "system:auth-delegator")["rules"]), 1, "as its owner wants it")


def pods_find_what_they_need():
    c.kubectl("run", "client", "--image=busybox:1")
    pod = c.kubectl_json("get", "pod", "client")["spec"]
    equal(pod["serviceAccountName"], "default")
    mount = pod["containers"][0]["volumeMounts"][0]
    equal(mount["mountPath"], "/var/run/secrets/kubernetes.io/serviceaccount")
    sources = next(v for v in pod["volumes"] if v["name"] == mount["name"])["projected"]["sources"]
    equal([next(iter(s)) for s in sources], ["serviceAccountToken", "configMap", "downwardAPI"])
    with open(STATUS["ca"]) as f:
        authority = f.read()
    for namespace in ("default", "kube-system"):
        equal(c.kubectl_json("get", "configmap", "kube-root-ca.crt", "-n", namespace)["data"], {"ca.crt": authority})
    c.kubectl("delete", "configmap", "kube-root-ca.crt")
    eventually("it is there again", lambda: c.kubectl_json("get", "configmap", "kube-root-ca.crt")["data"] == {"ca.crt": authority})
    unknown = '{"spec": {"serviceAccountName": "nobody"}}'
    contains(c.kubectl("run", "lost", "--image=busybox:1", "--overrides", unknown, check=False)[1],
             'pods "lost" is forbidden: error looking up service account default/nobody: serviceaccount "nobody" not found')


def a_new_namespace_runs_pods_at_once():
    manifest = """
apiVersion: v1
kind: Namespace
metadata: {name: fresh}
---
apiVersion: v1
kind: Pod
metadata: {name: first, namespace: fresh}
spec: {containers: [{name: c, image: "busybox:1"}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: fresh}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: c, image: "nginx:1"}]}
"""
    c.kubectl("create", "-f", "-", stdin=manifest)
    c.kubectl("rollout", "status", "deployment/web", "-n", "fresh", "--timeout=20s")


def a_secret_holds_a_token_for_good():
    secret = ('{{"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",'
              ' "metadata": {{"name": "old", "annotations": {{{}}}}}}}')
    contains(c.kubectl("create", "-f", "-", stdin=secret.format(""), check=False)[1], "metadata.annotations[kubernetes.io/service-account.name]: Required value")
    c.kubectl("create", "-f", "-", stdin=secret.format('"kubernetes.io/service-account.name": "robot"'))
    data = eventually("a token", lambda: c.kubectl_json("get", "secret", "old")["data"])
    equal(sorted(data), ["ca.crt", "namespace", "token"])
    token = base64.b64decode(data["token"]).decode()
    equal("exp" in claims(token), False)
    contains(with_token(token, "auth", "whoami"), "system:serviceaccount:default:robot")
    eventually("its use is noted", lambda: c.kubectl_json("get", "secret", "old")["metadata"]["labels"]["kubernetes.io/legacy-token-last-used"])
    c.kubectl("patch", "serviceaccount", "robot", "-p", '{"secrets": [{"name": "old"}]}')
    eventually("a generated one warns", lambda: "instead of auto-generated" in with_token(token, "auth", "whoami", check=False)[1])
    c.kubectl("delete", "serviceaccount", "robot")
    eventually("the secret goes with its account", lambda: "NotFound" in c.kubectl("get", "secret", "old", check=False)[1])
    eventually("it is refused", lambda: refused(token))


def others_can_check_tokens():
    token = c.kubectl("create", "token", "default", "--audience=vault").strip()
    equal(refused(token), True, "it is for somebody else")

    def review(audiences):
        return json.loads(c.kubectl("create", "--raw", "/apis/authentication.k8s.io/v1/tokenreviews", "-f", "-", stdin=REVIEW.format(token, json.dumps(audiences))))["status"]

    good = review(["vault", "other"])
    equal((good["authenticated"], good["audiences"], good["user"]["username"]), (True, ["vault"], "system:serviceaccount:default:default"))
    equal(review(["other"]).get("authenticated", False), False)
    own = c.kubectl("create", "token", "default").strip()
    found = json.loads(with_token(own, "get", "--raw", "/.well-known/openid-configuration"))
    equal(found["issuer"], claims(own)["iss"])
    keys = json.loads(with_token(own, "get", "--raw", "/openid/v1/jwks"))["keys"]
    head = own.split(".")[0]
    equal([k["kid"] for k in keys], [json.loads(base64.urlsafe_b64decode(head + "=" * (-len(head) % 4)))["kid"]])


def one_may_act_as_others():
    equal(c.kubectl("auth", "can-i", "delete", "pods", "--as", "ann", check=False), (1, "no\n"))
    equal(c.kubectl("auth", "can-i", "delete", "pods", "--as", "ann", "--as-group", "system:masters"), "yes\n")
    who = c.kubectl("auth", "whoami", "--as", "ann", "--as-group", "dev", "--as-uid", "7")
    for part in ("ann", "7", "[dev system:authenticated]"):
        contains(who, part)
    contains(c.kubectl("auth", "whoami", "--as", "system:serviceaccount:default:default"), "system:serviceaccounts:default")
    token = c.kubectl("create", "token", "default").strip()
    contains(with_token(token, "get", "pods", "--as", "ann", check=False)[1], 'cannot impersonate-on:user-info:list')


def pods_have_the_priority_of_their_class():
    contains(c.kubectl("get", "priorityclass", "system-node-critical"), "2000001000")
    c.kubectl("create", "priorityclass", "high", "--value=1000")
    c.kubectl("run", "important", "--image=busybox:1", "--overrides", '{"spec": {"priorityClassName": "high"}}')
    equal(c.kubectl("get", "pod", "important", "-o", "jsonpath={.spec.priority} {.spec.preemptionPolicy}"), "1000 PreemptLowerPriority")
    contains(c.kubectl("run", "odd", "--image=busybox:1", "--overrides", '{"spec": {"priorityClassName": "none"}}', check=False)[1], "no PriorityClass with name none was found")


def limit_ranges_fill_in_and_refuse():
    c.kubectl("create", "-f", "-", stdin="""
apiVersion: v1
kind: LimitRange
metadata: {name: limits, namespace: fresh}
spec: {limits: [{type: Container, default: {cpu: 200m}, defaultRequest: {cpu: 100m}, max: {cpu: "1"}}]}
""")
    eventually("it counts", lambda: "100m" in c.kubectl("run", "small", "--image=busybox:1", "-n", "fresh", "--dry-run=server", "-o", "jsonpath={.spec.containers[0].resources}"))
    big = '{"spec": {"containers": [{"name": "c", "image": "i", "resources": {"limits": {"cpu": "2"}}}]}}'
    contains(c.kubectl("run", "big", "--image=busybox:1", "-n", "fresh", "--overrides", big, check=False)[1], "maximum cpu usage per Container is 1, but limit is 2")


main([the_first_pod_may_come_at_once, a_token_is_its_account_on_every_master, a_request_may_be_protobuf, a_token_ends_with_its_account, a_token_ends_with_its_pod, a_node_gets_tokens_for_its_own_pods, pods_find_what_they_need,
      a_new_namespace_runs_pods_at_once, a_secret_holds_a_token_for_good, others_can_check_tokens, one_may_act_as_others,
      pods_have_the_priority_of_their_class, limit_ranges_fill_in_and_refuse, an_earlier_clusters_roles_get_what_is_new])
