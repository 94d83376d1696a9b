#!/usr/bin/env python3
"""Privilege escalation, ways around admission, and the Kubernetes CVEs in SECURITY.md.

With the argument `upstream`, the tests in SHARED run against kube-apiserver.
"""

import base64
import concurrent.futures
import json
import pathlib
import sys
import time

from harness import Cluster, contains, equal, eventually, main, run, scratch
from harness.api_servers import api_of, judged_api
from harness.https_server import Json, serve

api = judged_api("--authorization-mode=Node", "--enable-admission-plugins=NodeRestriction,DenyServiceExternalIPs")
RBAC = "/apis/rbac.authorization.k8s.io/v1"
ADMISSION = "/apis/admissionregistration.k8s.io/v1"
NS = "/api/v1/namespaces/default"
NODE = {"Impersonate_User": "system:node:n", "Impersonate_Group": "system:nodes"}
SPDY = {"Connection": "Upgrade", "Upgrade": "SPDY/3.1"}
CONTAINERS = [{"name": "main", "image": "i"}, {"name": "vault", "image": "i"}]
seen = []  # (path, request body) of everything that reached the backend


class Backend(Json):
    """A kubelet, an aggregated API server and a webhook."""

    def redirect(self):
        self.send_response(307)
        self.send_header("location", f"https://127.0.0.1:{port}/elsewhere")
        self.send_header("content-length", "0")
        self.end_headers()

    def do_GET(self):
        seen.append((self.path, None))
        if "redirect" in self.path:
            return self.redirect()
        if "Upgrade" in self.headers:
            return self.say({}, 418)
        return self.say({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "far.test/v1", "resources": []})

    def do_POST(self):
        if not self.path.startswith("/hook"):
            return self.do_GET()
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))["request"]
        seen.append((self.path, request))
        if "redirect" in self.path:
            return self.redirect()
        response = {"uid": request["uid"], "allowed": "deny" not in self.path}
        if "shorten" in self.path:
            patch = [{"op": "replace", "path": "/spec/expirationSeconds", "value": 600}]
            response.update(patchType="JSONPatch", patch=base64.b64encode(json.dumps(patch).encode()).decode())
        return self.say({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response})


port, ca_bundle = serve(Backend, "far.default.svc")


def create(path, name, **fields):
    return api.expect(201, "POST", path, {"metadata": {"name": name}, **fields})


def soon(status, method, path, body=None, **headers):
    """For outcomes that follow a change of roles, policies or pods, which reaches the caches a moment later."""
    return eventually(f"{method} {path}", lambda: [api.expect(status, method, path, body, **headers)])[0]


def grant(user, group, resources, verbs, **rule):
    name = f"{user}-{time.monotonic_ns()}"
    create(RBAC + "/clusterroles", name, rules=[{"apiGroups": [group], "resources": resources, "verbs": verbs, **rule}])
    create(
        RBAC + "/clusterrolebindings",
        name,
        roleRef={"kind": "ClusterRole", "name": name},
        subjects=[{"kind": "User", "name": user}],
    )
    resource, _, subresource = resources[0].partition("/")
    attributes = {
        "group": group,
        "resource": resource,
        "subresource": subresource,
        "verb": verbs[0],
        "name": rule.get("resourceNames", [""])[0],
    }
    review = {"spec": {"user": user, "resourceAttributes": attributes}}
    eventually(
        "the role takes effect",
        lambda: api.expect(201, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"][
            "allowed"
        ],
    )
    return {"Impersonate_User": user}


def rule_for(resource, operation):
    return {"apiGroups": [""], "apiVersions": ["v1"], "operations": [operation], "resources": [resource]}


def require(name, resource, operation, expression):
    create(
        ADMISSION + "/validatingadmissionpolicies",
        name,
        spec={
            "matchConstraints": {"resourceRules": [rule_for(resource, operation)]},
            "validations": [{"expression": expression}],
        },
    )
    create(
        ADMISSION + "/validatingadmissionpolicybindings", name, spec={"policyName": name, "validationActions": ["Deny"]}
    )


def add_webhook(kind, path, rule):
    configurations = f"{ADMISSION}/{kind}webhookconfigurations"
    create(
        configurations,
        path,
        webhooks=[
            {
                "name": "hook.example.test",
                "sideEffects": "None",
                "admissionReviewVersions": ["v1"],
                "rules": [rule],
                "clientConfig": {"url": f"https://127.0.0.1:{port}/hook/{path}", "caBundle": ca_bundle},
            }
        ],
    )
    return f"{configurations}/{path}"


def set_up():
    create(
        "/api/v1/nodes",
        "n",
        status={
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
        },
    )
    create(NS + "/serviceaccounts", "robot")
    token = {"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "t", "audience": "vault"}}]}}
    volumes = [token, {"name": "c", "csi": {"driver": "csi.example.test"}}]
    for name, node in (("p", "n"), ("redirect", "n"), ("foreign", "m")):
        create(
            NS + "/pods",
            name,
            spec={"nodeName": node, "serviceAccountName": "robot", "containers": CONTAINERS, "volumes": volumes},
        )


def changing_the_labels_of_a_role_needs_its_permissions():
    user = grant("labeler", "rbac.authorization.k8s.io", ["clusterroles"], ["patch"])
    role = RBAC + "/clusterroles/cluster-admin?dryRun=All"
    api.expect(
        403, "PATCH", role, {"metadata": {"labels": {"rbac.authorization.k8s.io/aggregate-to-view": "true"}}}, **user
    )
    api.expect(200, "PATCH", role, {"metadata": {"finalizers": ["example.test/a"]}}, **user)


def a_node_gets_tokens_only_for_the_audiences_of_its_pods():
    uid = api.expect(200, "GET", NS + "/pods/p")["metadata"]["uid"]

    def request(status, *audiences):
        ref = {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": uid}
        soon(
            status,
            "POST",
            NS + "/serviceaccounts/robot/token",
            {"spec": {"audiences": audiences, "boundObjectRef": ref}},
            **NODE,
        )

    request(201, "vault")
    for audiences in (["storage"], ["registry"], ["vault", "storage"], []):
        request(403, *audiences)
    create("/apis/storage.k8s.io/v1/csidrivers", "csi.example.test", spec={"tokenRequests": [{"audience": "storage"}]})
    request(201, "storage")
    grant("system:node:n", "", ["registry"], ["request-serviceaccounts-token-audience"])
    request(201, "registry")


def a_node_requests_certificates_only_in_its_own_name():
    for name, status in (("n", 201), ("m", 403)):
        pem = run(
            "openssl",
            "req",
            "-new",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-keyout",
            scratch() + "/csr.key",
            "-subj",
            "/O=system:nodes/CN=system:node:" + name,
        )
        api.expect(
            status,
            "POST",
            "/apis/certificates.k8s.io/v1/certificatesigningrequests",
            {
                "metadata": {"name": name},
                "spec": {
                    "request": base64.b64encode(pem.encode()).decode(),
                    "usages": ["digital signature", "client auth"],
                    "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
                },
            },
            **NODE,
        )


def a_rejected_eviction_leaves_the_budget_alone():
    ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    api.expect(200, "PATCH", NS + "/pods/foreign/status", {"status": ready})
    budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
    create(budgets, "b", spec={"minAvailable": 0, "selector": {}})
    api.expect(200, "PATCH", budgets + "/b/status", {"status": {"observedGeneration": 1, "disruptionsAllowed": 1}})
    eviction = {"apiVersion": "policy/v1beta1", "kind": "Eviction", "metadata": {"name": "foreign"}}
    api.expect(403, "POST", NS + "/pods/foreign/eviction", eviction, **NODE)
    equal(api.expect(200, "GET", budgets + "/b")["status"]["disruptionsAllowed"], 1)
    api.expect(201, "POST", NS + "/pods/foreign/eviction", eviction)
    equal(api.expect(200, "GET", budgets + "/b")["status"]["disruptionsAllowed"], 0)


def policy_parameters_need_read_permission():
    user = grant("author", "admissionregistration.k8s.io", ["*"], ["create"])
    grant("author", "", ["configmaps"], ["get"])
    mutation = {"patchType": "JSONPatch", "jsonPatch": {"expression": "[JSONPatch{op: 'remove', path: '/a'}]"}}
    for kind, body, actions in (
        ("validating", {"validations": [{"expression": "true"}]}, {"validationActions": ["Warn"]}),
        ("mutating", {"mutations": [mutation], "reinvocationPolicy": "Never"}, {}),
    ):
        for param, status in (("Secret", 422), ("ConfigMap", 201)):
            name = param.lower()
            policy = {
                "metadata": {"name": name},
                "spec": {
                    **body,
                    "paramKind": {"apiVersion": "v1", "kind": param},
                    "matchConstraints": {"resourceRules": [rule_for("podtemplates", "CREATE")]},
                },
            }
            binding = {
                "metadata": {"name": name},
                "spec": {
                    **actions,
                    "policyName": name,
                    "paramRef": {"namespace": "kube-system", "name": "a", "parameterNotFoundAction": "Allow"},
                },
            }
            policies, bindings = (f"{ADMISSION}/{kind}admission{what}" for what in ("policies", "policybindings"))
            api.expect(status, "POST", policies + "?dryRun=All", policy, **user)
            contains(api.expect(422, "POST", bindings, binding, **user)["message"], "for all groups, versions")
            api.expect(201, "POST", policies, policy)
            api.expect(status, "POST", bindings + "?dryRun=All", binding, **user)


def token_requests_pass_admission():
    path, long_lived = NS + "/serviceaccounts/robot/token", {"spec": {"expirationSeconds": 315360000}}
    require("tokens", "serviceaccounts/token", "CREATE", "object.spec.expirationSeconds <= 3600")
    soon(422, "POST", path, long_lived)
    add_webhook("mutating", "shorten", rule_for("serviceaccounts/token", "CREATE"))
    equal(soon(201, "POST", path, long_lived)["spec"]["expirationSeconds"], 600)


def policies_see_the_options_that_the_kubelet_gets():
    require("exec", "pods/exec", "CONNECT", "object.container != 'vault'")
    require("ports", "pods/portforward", "CONNECT", "!(8200 in object.ports)")
    for query in ("exec?command=id&stdout=1&container=vault&container=main", "portforward?ports=80,8200"):
        soon(422, "POST", f"{NS}/pods/p/{query}", **SPDY)
    api.expect(418, "POST", NS + "/pods/p/exec?command=id&stdout=1&container=main&container=vault", **SPDY)
    equal(seen[-1][0].partition("?")[0], "/exec/default/p/main")
    hook = add_webhook("mutating", "deny", rule_for("pods/attach", "CONNECT"))
    soon(400, "POST", NS + "/pods/p/attach?stdout=1&container=main", **SPDY)
    api.expect(200, "DELETE", hook)


def the_kubelet_gets_the_options_that_a_policy_changed():
    for name, mutation in (
        ("apply", {"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": "Object{stderr: true}"}}),
        (
            "patch",
            {
                "patchType": "JSONPatch",
                "jsonPatch": {"expression": "[JSONPatch{op: 'add', path: '/command/0', value: 'nice'}]"},
            },
        ),
    ):
        create(
            ADMISSION + "/mutatingadmissionpolicies",
            name,
            spec={
                "matchConstraints": {"resourceRules": [rule_for("pods/exec", "CONNECT")]},
                "reinvocationPolicy": "Never",
                "mutations": [mutation],
            },
        )
        create(ADMISSION + "/mutatingadmissionpolicybindings", name, spec={"policyName": name})

    def target():
        api.expect(418, "POST", NS + "/pods/p/exec?command=id&stdout=1&container=main", **SPDY)
        return seen[-1][0]

    eventually("both policies apply", lambda: target().endswith("?output=1&error=1&command=nice&command=id"))


def a_failed_upgrade_leaves_no_tunnel():
    api.expect(418, "POST", NS + "/pods/p/exec?command=id&stdout=1&container=main", **SPDY)
    api.expect(404, "GET", "/smuggled")
    equal([path for path, _ in seen if "smuggled" in path], [])


def redirects_are_neither_followed_nor_forwarded():
    api.expect(500, "POST", NS + "/pods/redirect/exec?command=id&stdout=1&container=main", **SPDY)
    status, headers, _ = api.send("GET", NS + "/pods/redirect/log?container=main", {}, None)
    equal((status >= 400, headers["Location"]), (True, None))
    create(NS + "/services", "far", spec={"type": "ExternalName", "externalName": "localhost"})
    create(
        "/apis/apiregistration.k8s.io/v1/apiservices",
        "v1.far.test",
        spec={
            "group": "far.test",
            "version": "v1",
            "groupPriorityMinimum": 100,
            "versionPriority": 10,
            "insecureSkipTLSVerify": True,
            "service": {"namespace": "default", "name": "far", "port": port},
        },
    )
    soon(200, "GET", "/apis/far.test/v1")
    status, headers, _ = api.send("GET", "/apis/far.test/v1/redirect", {}, None)
    equal((status, headers["Location"]), (502, None))
    hook = add_webhook("validating", "redirect", rule_for("configmaps", "CREATE"))
    soon(500, "POST", NS + "/configmaps?dryRun=All", {"metadata": {"name": "c"}})
    api.expect(200, "DELETE", hook)
    equal([path for path, _ in seen if "elsewhere" in path], [])


def the_node_proxy_does_not_reach_loopback():
    create("/api/v1/nodes", "claims-hollow", spec={"providerID": "hollow://a"})
    for address in ("127.0.0.1", "localhost", "::ffff:127.0.0.1", "2130706433", "0177.0.0.1"):
        api.expect(
            200,
            "PATCH",
            "/api/v1/nodes/claims-hollow/status",
            {
                "status": {
                    "addresses": [{"type": "Hostname", "address": address}],
                    "daemonEndpoints": {"kubeletEndpoint": {"Port": port}},
                }
            },
        )
        api.expect(200, "GET", "/api/v1/nodes/claims-hollow")
        for name in ("claims-hollow", f"claims-hollow:{port}"):
            api.expect(400, "GET", f"/api/v1/nodes/{name}/proxy/inside")
    equal([path for path, _ in seen if "inside" in path], [])


def a_container_name_selects_no_other_pod():
    api.expect(400, "GET", NS + "/pods/p/log?container=../foreign/main")


def admission_sees_the_patched_object_and_the_unchanged_old_one():
    hook = add_webhook("validating", "nodes", rule_for("nodes", "UPDATE"))
    api.expect(200, "PATCH", "/api/v1/nodes/n", {"metadata": {"labels": {"a": "old"}}})
    patch = {"metadata": {"labels": {"a": "new"}}, "spec": {"unschedulable": True}}
    request = eventually(
        "the webhook is called",
        lambda: (
            api.expect(200, "PATCH", "/api/v1/nodes/n?dryRun=All", patch)
            and [r for _, r in seen if r and r["dryRun"] and r["name"] == "n"]
        ),
    )[-1]
    equal(
        [
            (o["metadata"]["labels"]["a"], o["spec"].get("unschedulable"))
            for o in (request["oldObject"], request["object"])
        ],
        [("old", None), ("new", True)],
    )
    api.expect(200, "DELETE", hook)


def external_ips_can_be_denied():
    api.expect(
        403,
        "POST",
        NS + "/services",
        {"metadata": {"name": "s"}, "spec": {"ports": [{"port": 80}], "externalIPs": ["192.0.2.1"]}},
    )


def claim_status_needs_binding_and_driver_permissions():
    claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims"
    create(claims, "c", spec={"devices": {"requests": [{"name": "d", "exactly": {"deviceClassName": "x"}}]}})
    user = grant("driver", "resource.k8s.io", ["resourceclaims/status"], ["patch"])
    device = {"driver": "a.example.test", "pool": "p", "device": "g"}
    allocation = {"status": {"allocation": {"devices": {"results": [{"request": "d", **device}]}}}}
    api.expect(422, "PATCH", claims + "/c/status", allocation, **user)
    grant("driver", "resource.k8s.io", ["resourceclaims/binding"], ["patch"])
    api.expect(200, "PATCH", claims + "/c/status", allocation, **user)
    for verb, driver, status in (
        ("arbitrary-node:patch", "b.example.test", 422),
        ("associated-node:patch", "a.example.test", 422),
        ("arbitrary-node:patch", "a.example.test", 200),
    ):
        grant("driver", "resource.k8s.io", ["resourceclaims/driver"], [verb], resourceNames=[driver])
        api.expect(status, "PATCH", claims + "/c/status", {"status": {"devices": [device]}}, **user)


def the_scale_subresource_has_a_table():
    create(
        NS + "/replicationcontrollers",
        "r",
        spec={"replicas": 3, "template": {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": CONTAINERS}}},
    )
    table = api.expect(
        200, "GET", NS + "/replicationcontrollers/r/scale", Accept="application/json;as=Table;v=v1;g=meta.k8s.io"
    )
    equal([column["name"] for column in table["columnDefinitions"]], ["Name", "Desired", "Available", "Age"])
    equal(table["rows"][0]["cells"][:3], ["r", 3, 0])


def requests_make_no_metric_series():
    api.send("GET", "/apis/canary/v1/canary", {"User-Agent": "canary"}, None)
    api.send("CANARY", NS + "/pods", {}, None)
    equal(b"canary" in api.send("GET", "/metrics", {}, None)[2].lower(), False)


def tokens_are_not_logged_at_the_most_verbose_level():
    cluster = Cluster("--members", 1, "--set", "log-level: debug")
    verbose, log = api_of(cluster), pathlib.Path(cluster.dir, "m1/log")
    verbose.expect(201, "POST", NS + "/serviceaccounts", {"metadata": {"name": "logged"}})
    request = {"spec": {"audiences": []}}
    valid = verbose.expect(201, "POST", NS + "/serviceaccounts/logged/token", request)["status"]["token"]
    request["spec"]["audiences"] = ["other"]
    foreign = verbose.expect(201, "POST", NS + "/serviceaccounts/logged/token", request)["status"]["token"]
    forged = valid.rsplit(".", 1)[0] + "." + foreign.rsplit(".", 1)[1]
    tokens = {valid: 403, foreign: 401, forged: 401, "abcdef.0123456789canary": 401, "opaque-canary": 401}
    for token, status in tokens.items():
        encoded = base64.urlsafe_b64encode(token.encode()).decode().rstrip("=")
        offered = {"Upgrade": "websocket", "Sec-WebSocket-Protocol": "base64url.bearer.authorization.k8s.io." + encoded}
        for headers in ({"Authorization": "Bearer " + token}, offered):
            equal(verbose.without_certificate().send("GET", NS + "/secrets", headers, None)[0], status)
        verbose.expect(201, "POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": token}})
    eventually("the debug lines", lambda: log.read_text().count("rejected a bearer token") >= 8)
    for token in tokens:
        encoded = base64.urlsafe_b64encode(token.encode()).decode().rstrip("=")
        equal([secret for secret in (token.split(".")[-1], encoded) if secret in log.read_text()], [])
    cluster.close()


def failed_creates_use_no_quota():
    at = "/api/v1/namespaces/kube-public"
    for name, most in (("a-wide", "100"), ("b-narrow", "10")):
        create(at + "/resourcequotas", name, spec={"hard": {"secrets": most}})
        api.expect(
            200,
            "PATCH",
            f"{at}/resourcequotas/{name}/status",
            {"status": {"hard": {"secrets": most}, "used": {"secrets": "0"}}},
        )
    api.expect(200, "GET", at + "/resourcequotas")
    for status in (201, 409, 409):
        api.expect(status, "POST", at + "/secrets", {"metadata": {"name": "same"}})
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        codes = list(
            pool.map(
                lambda i: api.new_connection().ask(
                    {"method": "POST", "path": at + "/secrets", "body": {"metadata": {"name": f"s{i}"}}}
                )["status"],
                range(24),
            )
        )
    equal(sorted(codes), [201] * 9 + [403] * 15)
    equal([q["status"]["used"]["secrets"] for q in api.expect(200, "GET", at + "/resourcequotas")["items"]], ["10"] * 2)


def what_cannot_work_gets_a_warning():
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": CONTAINERS}}
    stateful = {"selector": {"matchLabels": {"a": "b"}}, "template": template}
    for path, name, spec, wanted in (
        ("/apis/apps/v1/namespaces/default/statefulsets", "s" * 52, stateful, None),
        ("/apis/apps/v1/namespaces/default/statefulsets", "s" * 53, stateful, "controller-revision-hash"),
        ("/apis/resource.k8s.io/v1/deviceclasses", "d", {"extendedResourceName": "example.test/gpu"}, None),
    ):
        answer = api.ask({"method": "POST", "path": path, "body": {"metadata": {"name": name}, "spec": spec}})
        equal((answer["status"], [wanted in w for w in answer["warnings"]]), (201, [True] if wanted else []), path)


def a_broken_webhook_blocks_neither_startup_nor_leader_election():
    config = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"
    ours = api.expect(200, "GET", config)["data"]["requestheader-client-ca-file"]
    foreign = base64.b64decode(ca_bundle).decode()
    api.expect(
        200,
        "PATCH",
        config,
        {"data": {"requestheader-allowed-names": '["aggregator"]', "requestheader-client-ca-file": foreign}},
    )
    api.expect(200, "DELETE", RBAC + "/clusterroles/system:discovery")
    add_webhook(
        "validating", "deny-all", {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}
    )
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    soon(400, "POST", leases + "?dryRun=All", {"metadata": {"name": "other"}})
    create(leases, "kube-scheduler")
    api.restart()
    api.expect(200, "GET", RBAC + "/clusterroles/system:discovery")
    # The entries of another API server are kept.
    data = api.expect(200, "GET", config)["data"]
    equal(json.loads(data["requestheader-allowed-names"]), ["aggregator", "front-proxy-client"])
    equal(data["requestheader-client-ca-file"], foreign + ours)


SHARED = [
    set_up,
    changing_the_labels_of_a_role_needs_its_permissions,
    a_node_gets_tokens_only_for_the_audiences_of_its_pods,
    a_node_requests_certificates_only_in_its_own_name,
    a_rejected_eviction_leaves_the_budget_alone,
    policy_parameters_need_read_permission,
    token_requests_pass_admission,
    policies_see_the_options_that_the_kubelet_gets,
    a_container_name_selects_no_other_pod,
    admission_sees_the_patched_object_and_the_unchanged_old_one,
    external_ips_can_be_denied,
    claim_status_needs_binding_and_driver_permissions,
    the_scale_subresource_has_a_table,
]
OURS = [
    the_kubelet_gets_the_options_that_a_policy_changed,
    a_failed_upgrade_leaves_no_tunnel,
    redirects_are_neither_followed_nor_forwarded,
    the_node_proxy_does_not_reach_loopback,
    requests_make_no_metric_series,
    tokens_are_not_logged_at_the_most_verbose_level,
    failed_creates_use_no_quota,
    what_cannot_work_gets_a_warning,
    a_broken_webhook_blocks_neither_startup_nor_leader_election,
]
main(SHARED if sys.argv[1:] == ["upstream"] else SHARED + OURS)
