#!/usr/bin/env python3
"""Front proxies, the token, authorization and audit webhooks, and constrained impersonation."""

import collections
import concurrent.futures
import json
import pathlib
import threading

from harness import Cluster, contains, equal, eventually, main, run
from harness.configured_api import NS, RBAC, ConfiguredApi, bearer, certificate, config, kubeconfig, write
from harness.https_server import Json, serve

AUTHN = "authentication.k8s.io"
AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
MAPS = NS + "/configmaps"
received = collections.defaultdict(list)  # by path
failures = collections.Counter()  # by path: how many of the next requests fail
verdicts = {}  # by (user, verb)
released = threading.Event()


class Hooks(Json):
    disable_nagle_algorithm = True

    def do_GET(self):
        """An aggregated API server that returns who called it."""
        if self.path == "/apis" and self.headers["accept"] == AGGREGATED:
            versions = [{"version": "v1", "resources": [{"resource": "echoes", "verbs": ["get"]}]}]
            return self.say({"items": [{"metadata": {"name": "echo.test"}, "versions": versions}]})
        self.say({"headers": {k.lower(): v for k, v in self.headers.items()}, "peer": self.connection.getpeercert()})

    def do_POST(self):
        path, body = self.path.split("?")[0], json.loads(self.rfile.read(int(self.headers["content-length"])))
        if failures[path] > 0 or self.headers["authorization"] != "Bearer hook":
            failures[path] -= 1
            return self.say({}, 500)
        received[path].append(body)
        spec = body.get("spec", {})
        if path == "/audit" and "stall=" + body["items"][0]["stage"] in body["items"][0]["requestURI"]:
            threading.Event().wait(60)
        if path == "/token":
            if spec["token"] == "slow":
                released.wait(60)
            user = {"username": spec["token"], "uid": "1", "groups": ["hooked"], "extra": {"k": ["v"]}}
            audiences = ["vault"] if spec["token"] == "for-vault" else []
            status = {"authenticated": spec["token"] != "wrong", "user": user, "audiences": audiences}
        else:
            status = verdicts.get((spec.get("user"), spec.get("resourceAttributes", {}).get("verb")), {})
        self.say({**body, "status": status})


PROXY, STRANGER = certificate("proxy"), certificate("stranger")
port, ca = serve(Hooks, "hooks.default.svc", client_ca=PROXY[0])
hook = {
    name: kubeconfig(name, f"https://127.0.0.1:{port}/{name}", ca, token="hook")
    for name in ("token", "access", "audit")
}
TOKENS = "--authentication-token-webhook-config-file=" + hook["token"]
ALLOW, DENY = {"allowed": True}, {"denied": True, "reason": "not today"}
api = ConfiguredApi("access", TOKENS)


def request(user, status, method, path, body=None, **headers):
    return api.guest.expect(status, method, path, body, **bearer(user), **headers)


def chain_flag(file="chain.yaml", rest=("RBAC",), **fields):
    webhook = {"timeout": "20s", "subjectAccessReviewVersion": "v1", "failurePolicy": "Deny"}
    webhook |= {"cacheAuthorizedRequests": False, "cacheUnauthorizedRequests": False}
    webhook |= {"connectionInfo": {"type": "KubeConfigFile", "kubeConfigFile": hook["access"]}}
    webhook |= {"matchConditionSubjectAccessReviewVersion": "v1", **fields}
    chain = [{"type": "Webhook", "name": "policy", "webhook": webhook}, *({"type": t, "name": t.lower()} for t in rest)]
    return "--authorization-config=" + write(file, config("AuthorizationConfiguration", authorizers=chain))


def the_token_webhook_is_retried_and_cached():
    failures["/token"] = 1
    for _ in range(2):
        wanted = {"username": "ann", "uid": "1", "groups": ["hooked", "system:authenticated"], "extra": {"k": ["v"]}}
        equal([api.whoami(bearer(token)) for token in ("ann", "wrong", "for-vault")], [wanted, 401, 401])
    equal([review["apiVersion"] for review in received["/token"]], [AUTHN + "/v1beta1"] * 3)
    equal(received["/token"][0]["spec"], {"token": "ann", "audiences": ["https://example.test"]})
    review = {"spec": {"token": "for-vault", "audiences": ["vault"]}}
    equal(api.expect(201, "POST", f"/apis/{AUTHN}/v1/tokenreviews", review)["status"]["audiences"], ["vault"])


def a_slow_token_locks_out_no_other_user():
    clients = [api.guest.new_connection() for _ in range(257)]
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        equal(set(pool.map(lambda client: client.get("/livez")["status"], clients)), {200})
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        calls = [pool.submit(api.whoami, bearer("slow"), client) for client in clients]
        first = next(concurrent.futures.as_completed(calls)).result()
        others = [api.whoami(bearer(token)) for token in ("ann", "not-cached")]
        released.set()
    equal([first, *(user["username"] for user in others)], [429, "ann", "not-cached"])
    equal(sum(review["spec"]["token"] == "slow" for review in received["/token"]), 1)


def health_checks_are_authorized():
    def statuses():
        return [api.guest.get(path)["status"] for path in ("/version", "/livez", "/livez/ping", "/readyz?balancer")]

    equal(statuses(), [200, 200, 403, 200])
    binding = RBAC + "/clusterrolebindings/system:public-info-viewer"
    subjects = api.expect(200, "GET", binding)["subjects"]
    api.expect(200, "PATCH", binding, {"subjects": []})
    eventually("only the load balancer's check is left", lambda: statuses() == [403, 403, 403, 200])
    api.expect(200, "PATCH", binding, {"subjects": subjects})


def a_certificate_may_have_one_uid():
    # Without a name for the attribute, OpenSSL leaves it out.
    names = write("oids.cnf", "oid_section = oids\n[oids]\nkubernetesUid = 1.3.6.1.4.1.57683.2\n")
    one, two = ((write(f"uids{count}.crt", ""), write(f"uids{count}.key", "")) for count in (1, 2))
    for count, (cert, key) in enumerate((one, two), 1):
        subject = f"/CN=uids{count}" + "/kubernetesUid=7" * count
        run("openssl", "req", "-x509", "-nodes", "-config", names, "-subj", subject, "-out", cert, "-keyout", key)
    cas = "".join(pathlib.Path(file).read_text() for file in (api.ca, one[0], two[0]))
    api.configure("--client-ca-file=" + write("clients.crt", cas))
    equal(api.whoami({}, api.with_certificate(one))["uid"], "7")
    equal(api.whoami({}, api.with_certificate(two)), 401)


def a_front_proxy_names_the_user():
    cas = write("proxies.crt", pathlib.Path(PROXY[0]).read_text() + pathlib.Path(STRANGER[0]).read_text())
    settings = [f"client-ca-file={cas}", "allowed-names=proxy", "username-headers=X-Login,X-Remote-User"]
    settings += ["group-headers=X-Remote-Group", "uid-headers=X-Remote-Uid", "extra-headers-prefix=X-Remote-Extra-"]
    api.configure(
        *("--requestheader-" + one for one in settings),
        f"--proxy-client-cert-file={PROXY[0]}",
        f"--proxy-client-key-file={PROXY[1]}",
    )
    headers = {"X-Login": "ann", "X-Remote-Group": "dev", "X-Remote-Uid": "7", "X-Remote-Extra-A%2fb": "c"}
    wanted = {"username": "ann", "uid": "7", "groups": ["dev", "system:authenticated"], "extra": {"a/b": ["c"]}}
    equal(api.whoami(headers, api.with_certificate(PROXY)), wanted)
    equal(api.whoami({}, api.with_certificate(PROXY)), 401, "the proxy's CA signs no users")
    equal(api.whoami(headers, api.with_certificate(STRANGER)), 401)
    equal(api.whoami(headers, api)["username"], "admin")
    equal(api.whoami(headers), 403, "anonymous")
    data = api.expect(200, "GET", "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication")[
        "data"
    ]
    contains(data["requestheader-client-ca-file"], pathlib.Path(cas).read_text())
    contains(data["requestheader-allowed-names"], '"proxy"')

    api.expect(
        201,
        "POST",
        NS + "/services",
        {"metadata": {"name": "hooks"}, "spec": {"type": "ExternalName", "externalName": "localhost"}},
    )
    spec = {"group": "echo.test", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1, "caBundle": ca}
    spec["service"] = {"namespace": "default", "name": "hooks", "port": port}
    services = "/apis/apiregistration.k8s.io/v1/apiservices"
    api.expect(201, "POST", services, {"metadata": {"name": "v1.echo.test"}, "spec": spec})
    seen = eventually("it is available", lambda: api.expect(200, "GET", "/apis/echo.test/v1/x", **headers))
    equal(seen["peer"]["subject"], [[["commonName", "proxy"]]])
    equal((seen["headers"]["x-remote-user"], seen["headers"].get("x-login")), ("admin", None))
    contains(str(api.expect(200, "GET", "/apis", Accept=AGGREGATED)), "echoes")
    contains(api.expect(200, "GET", "/")["paths"], "/apis/echo.test")
    api.expect(200, "DELETE", services + "/v1.echo.test")


def the_authorization_webhook_follows_rbac():
    api.configure(TOKENS, "--authorization-mode=RBAC,Webhook", "--authorization-webhook-config-file=" + hook["access"])
    verdicts["ann", "list"] = ALLOW
    for _ in range(2):
        request("ann", 200, "GET", MAPS + "?labelSelector=a!%3Db&fieldSelector=metadata.name%3Dx")
        request("ann", 403, "GET", MAPS + "/x?labelSelector=a")
        request("ann", 200, "GET", "/api")
    listed, got = (review["spec"] for review in received["/access"])
    attributes = {"namespace": "default", "verb": "get", "version": "v1", "resource": "configmaps", "name": "x"}
    user = {"user": "ann", "uid": "1", "group": ["hooked", "system:authenticated"], "extra": {"k": ["v"]}}
    equal(got, {"resourceAttributes": attributes, **user})
    equal(
        listed["resourceAttributes"]["labelSelector"],
        {"requirements": [{"key": "a", "operator": "NotIn", "values": ["b"]}]},
    )
    equal(listed["resourceAttributes"]["fieldSelector"]["requirements"][0]["values"], ["x"])
    rules = request(
        "ann", 201, "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", {"spec": {"namespace": "x"}}
    )
    equal(rules["status"]["incomplete"], True)


def a_reviews_selectors_reach_the_webhook():
    def sent(**selectors):
        spec = {"user": "bob", "resourceAttributes": {"verb": "list", "resource": "pods", **selectors}}
        api.expect(201, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": spec})
        attributes = received["/access"][-1]["spec"]["resourceAttributes"]
        return [attributes.get(name, {}).get("requirements") for name in selectors]

    fields = [
        {"key": "z", "operator": "In", "values": ["x,spec.nodeName=n"]},
        {"key": "a", "operator": "NotIn", "values": ["b"]},
    ]
    labels = [{"key": "z", "operator": "In", "values": ["b", "a"]}, fields[1]]
    unknown = {"key": "x", "operator": "Unknown"}
    equal(
        sent(fieldSelector={"requirements": [*fields, unknown]}, labelSelector={"requirements": [*labels, unknown]}),
        [fields, labels],
    )
    equal([one["key"] for one in sent(fieldSelector={"rawSelector": "z=1,a=2"})[0]], ["a", "z"])


def every_check_goes_through_the_chain():
    api.configure(TOKENS, chain_flag(), "--enable-admission-plugins=OwnerReferencesPermissionEnforcement")
    verdicts["bob", "patch"] = ALLOW

    def needs(verb, statuses, *call, **headers):
        for verdict, status in zip((DENY, ALLOW), statuses, strict=True):
            verdicts["bob", verb] = verdict
            eventually(verb, lambda status=status: request("bob", status, *call, **headers), seconds=10)

    applied = config("ConfigMap", "v1", metadata={"name": "m"})
    needs(
        "create", (403, 201), "PATCH", MAPS + "/m?fieldManager=t", applied, Content_Type="application/apply-patch+yaml"
    )
    role = {"metadata": {"name": "r"}, "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]}
    needs("escalate", (403, 201), "POST", RBAC + "/clusterroles", role)
    needs("impersonate", (403, 200), "GET", MAPS, Impersonate_User="ann", Impersonate_Group="dev")
    owned = {"metadata": {"ownerReferences": [config("Pod", "v1", name="p", uid="1")]}}
    needs("delete", (403, 200), "PATCH", MAPS + "/m", owned)
    policies = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}
    check = {"expression": "['patch', 'seal'].all(v, authorizer.requestResource.check(v).allowed())"}
    api.expect(
        201,
        "POST",
        policies + "ies",
        {"metadata": {"name": "p"}, "spec": {"matchConstraints": {"resourceRules": [rule]}, "validations": [check]}},
    )
    api.expect(
        201,
        "POST",
        policies + "ybindings",
        {"metadata": {"name": "p"}, "spec": {"policyName": "p", "validationActions": ["Deny"]}},
    )
    needs("seal", (422, 201), "POST", NS + "/secrets?dryRun=All", {"metadata": {"name": "s"}})

    api.grant("bob", "get", "configmaps")
    request("bob", 200, "GET", MAPS + "/m")
    verdicts["bob", "get"] = verdicts["admin", "get"] = DENY
    contains(request("bob", 403, "GET", MAPS + "/m")["message"], "not today")
    api.expect(200, "GET", MAPS + "/m")
    review = {
        "spec": {"user": "bob", "extra": {"x": ["y"]}, "resourceAttributes": {"verb": "get", "resource": "configmaps"}}
    }
    equal(
        api.expect(201, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"],
        {"allowed": False, **DENY},
    )
    equal(received["/access"][-1]["spec"]["extra"], {"x": ["y"]})


def failure_policies_and_match_conditions_are_reloaded():
    failures["/access"] = 10**6
    conditions = [
        {"expression": "has(request.resourceAttributes)"},
        {"expression": "request.resourceAttributes.namespace == 'default'"},
    ]
    api.configure(TOKENS, chain_flag(timeout="100ms", matchConditions=conditions))
    equal(api.guest.send("GET", MAPS + "/m", bearer("bob"), None)[0], 500)
    request("bob", 404, "GET", "/api/v1/namespaces/other/configmaps/m")
    request("bob", 200, "GET", "/api")
    chain_flag(timeout="100ms", failurePolicy="NoOpinion")
    eventually("RBAC decides", lambda: request("bob", 200, "GET", MAPS + "/m"))
    failures.clear()
    chain_flag(rest=())
    eventually("RBAC cannot be removed", lambda: "requires a restart" in api.log())


def controllers_in_the_same_process_go_through_the_chain():
    user = "system:serviceaccount:kube-system:service-account-controller"
    verdicts[user, "create"] = ALLOW
    path = chain_flag("cluster.yaml", matchConditions=[{"expression": f"request.user == '{user}'"}]).split("=")[1]
    cluster = Cluster("--set", "role-isolation: none", "--set", f"authorization-config: {path}")
    eventually("the controller works", lambda: cluster.kubectl("get", "serviceaccount", "default"))
    equal(received["/access"][-1]["spec"]["user"], user)
    cluster.close()


def audit_flags(*settings, omit=("RequestReceived",)):
    rules = [{"level": "Request", "resources": [{"resources": ["configmaps"]}], "namespaces": ["default"]}]
    policy = write("policy.yaml", config("Policy", "audit.k8s.io/v1", omitStages=omit, rules=rules))
    received["/audit"].clear()
    return [
        f"--audit-policy-file={policy}",
        *("--audit-webhook-" + one for one in ("config-file=" + hook["audit"], *settings)),
    ]


def audit_events():
    return [event for batch in received["/audit"] for event in batch["items"]]


def audit_events_are_batched_retried_and_flushed():
    api.configure(
        *audit_flags(
            "batch-max-size=2",
            "batch-max-wait=1h",
            "initial-backoff=50ms",
            "truncate-enabled",
            "truncate-max-event-size=5000",
        )
    )
    failures["/audit"] = 2
    for name, size in (("a", 1), ("b", 9000), ("c", 1)):
        api.expect(201, "POST", MAPS, {"metadata": {"name": name}, "data": {"k": "x" * size}})
    small, large = eventually("a full batch is sent", audit_events)
    equal((small["requestObject"]["data"], large.get("requestObject")), ({"k": "x"}, None))
    equal(large["annotations"]["audit.k8s.io/truncated"], "true")
    api.restart()
    equal([event["objectRef"]["name"] for event in audit_events()], ["a", "b", "c"])
    api.configure(*audit_flags("batch-max-size=1", "batch-buffer-size=2", "initial-backoff=1h"))
    failures["/audit"] = 1
    for _ in range(10):
        api.expect(200, "GET", MAPS)
    eventually("lost events are counted", lambda: 'apiserver_audit_error_total{plugin="webhook"} 7' in api.metrics())


def requests_wait_for_a_blocking_audit_webhook():
    for mode, status in (("blocking", 201), ("blocking-strict", 500)):
        api.configure(*audit_flags("mode=" + mode, "initial-backoff=1ms", omit=()))
        received["/audit"].clear()  # what the previous server has flushed
        failures["/audit"] = 2
        api.expect(404, "GET", f"{MAPS}/{mode}")
        equal([event["stage"] for event in audit_events()], ["RequestReceived", "ResponseComplete"])
        equal(audit_events()[1]["responseStatus"]["code"], 404)
        failures["/audit"] = 5
        api.expect(status, "POST", MAPS, {"metadata": {"name": mode}})
        api.expect(200 if status == 201 else 404, "GET", f"{MAPS}/{mode}")
    contains(api.metrics(), "apiserver_audit_requests_rejected_total 1")
    api.expect(504, "DELETE", MAPS + "/blocking?timeout=1s&stall=RequestReceived")
    api.expect(504, "GET", MAPS + "/blocking?timeout=1s&stall=ResponseComplete")
    api.expect(200, "DELETE", MAPS + "/blocking")
    # The next restart has to end this request.
    threading.Thread(target=api.new_connection().get, args=[MAPS + "?stall=RequestReceived&last"], daemon=True).start()
    eventually("it waits", lambda: "&last" in str(audit_events()))


def impersonation_can_be_constrained():
    api.configure(TOKENS, *audit_flags("batch-max-wait=10ms"))
    api.expect(201, "POST", NS + "/serviceaccounts", {"metadata": {"name": "agent"}})
    api.expect(201, "POST", "/api/v1/nodes", {"metadata": {"name": "n1"}})
    bound = {"spec": {"boundObjectRef": config("Node", "v1", name="n1")}}
    token = api.expect(201, "POST", NS + "/serviceaccounts/agent/token", bound)["status"]["token"]
    agent, account = "system:serviceaccount:default:agent", "system:serviceaccount:x:"
    modes = [
        ("user-info", "users", ["eve"], "eve", "fay"),
        ("serviceaccount", "serviceaccounts", ["a"], account + "a", account + "b"),
        ("associated-node", "nodes", [], "system:node:n1", "system:node:n2"),
        ("arbitrary-node", "nodes", ["n3"], "system:node:n3", "system:node:n4"),
    ]
    for mode, resource, names, allowed, other in modes:
        for user in (allowed, other):
            api.grant(user, "*", "configmaps")
        api.grant(agent, "impersonate:" + mode, resource, AUTHN, names)
        request(token, 403, "GET", MAPS, Impersonate_User=allowed)
        api.grant(agent, f"impersonate-on:{mode}:list", "configmaps")
        request(token, 200, "GET", MAPS, Impersonate_User=allowed)
        request(token, 403, "GET", MAPS + "/m", Impersonate_User=allowed)
        request(token, 403, "GET", MAPS, Impersonate_User=other)
        request(token, 403, "GET", MAPS, Impersonate_User=allowed, Impersonate_Group="dev")
    events = eventually(
        "all are audited", lambda: len(found := [e for e in audit_events() if "impersonatedUser" in e]) == 4 and found
    )
    equal(
        [e["authenticationMetadata"]["impersonationConstraint"] for e in events], ["impersonate:" + m[0] for m in modes]
    )
    equal(events[-1]["impersonatedUser"]["groups"], ["system:nodes", "system:authenticated"])
    api.grant(agent, "impersonate:user-info", "groups", AUTHN)
    request(token, 200, "GET", MAPS, Impersonate_User="eve", Impersonate_Group="dev")
    request(token, 403, "GET", MAPS, Impersonate_User="eve", Impersonate_Group="system:masters")


def always_allow_turns_anonymous_access_off():
    api.configure(TOKENS, "--authorization-mode=AlwaysAllow")
    request("nobody", 200, "GET", NS + "/secrets")
    api.guest.expect(401, "GET", NS + "/secrets")


def errors_name_the_flag():
    api.rejects(
        "set --requestheader-allowed-names",
        f"--requestheader-client-ca-file={api.ca}",
        "--requestheader-allowed-names=",
    )
    api.rejects("does not match", f"--proxy-client-cert-file={PROXY[0]}", f"--proxy-client-key-file={STRANGER[1]}")
    api.rejects('--authorization-mode: Unsupported value: "ABAC"', "--authorization-mode=ABAC")
    api.rejects("--authorization-webhook-config-file: Required", "--authorization-mode=Webhook")
    api.rejects("requires Webhook", "--authorization-webhook-config-file=" + hook["access"])
    api.rejects("excludes --authorization-mode", chain_flag(), "--authorization-mode=RBAC")
    api.rejects("authorizers[0].webhook.timeout", chain_flag(timeout="1m"))
    api.rejects("matchConditions[0].expression", chain_flag(matchConditions=[{"expression": "request.usr == ''"}]))
    api.rejects("--authentication-token-webhook-config-file", TOKENS + ".missing")
    api.rejects("--audit-webhook-config-file", audit_flags()[0], "--audit-webhook-config-file=" + PROXY[0])
    api.rejects("--audit-webhook-mode", "--audit-webhook-mode=strict")


main(
    [
        the_token_webhook_is_retried_and_cached,
        a_slow_token_locks_out_no_other_user,
        health_checks_are_authorized,
        a_certificate_may_have_one_uid,
        a_front_proxy_names_the_user,
        the_authorization_webhook_follows_rbac,
        a_reviews_selectors_reach_the_webhook,
        every_check_goes_through_the_chain,
        failure_policies_and_match_conditions_are_reloaded,
        controllers_in_the_same_process_go_through_the_chain,
        audit_events_are_batched_retried_and_flushed,
        requests_wait_for_a_blocking_audit_webhook,
        impersonation_can_be_constrained,
        always_allow_turns_anonymous_access_off,
        errors_name_the_flag,
    ]
)
