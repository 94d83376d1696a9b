#!/usr/bin/env python3
"""Which requests admission sees, and that it sees objects as a client would.

With KUBE_APISERVER, it runs against upstream's server, except where a test says that Coxswain differs.
"""

import base64
import contextlib
import json

from harness import COXSWAIN, Skip, contains, equal, eventually, main
from harness.configured_api import NS, PROGRAM, ConfiguredApi
from harness.https_server import Json, serve

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
EVERYTHING = {"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"]}
FIELDS = {"example.test/v1": "banned", "example.test/v2": "denied"}
seen = []
patches = {}  # by resource


class Hook(Json):
    def answer(self, path, review):
        request = review["request"]
        response = {"uid": request["uid"], "allowed": True}
        if path.startswith("/convert"):
            version = request["desiredAPIVersion"]
            objects = [
                {**one, "apiVersion": version, "spec": {FIELDS[version]: one["spec"][FIELDS[one["apiVersion"]]]}}
                for one in request["objects"]
            ]
            response = {"uid": request["uid"], "result": {"status": "Success"}, "convertedObjects": objects}
        else:
            seen.append(request)
            if patch := patches.get(request["resource"]["resource"]):
                response |= {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}
        return {"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}


port, ca = serve(Hook, "hook.default.svc")
api = ConfiguredApi("scope")
api.expect(201, "POST", NS + "/serviceaccounts", {"metadata": {"name": "default"}})


def ask(method, path, body=None):
    media = "application/merge-patch+json" if method == "PATCH" else "application/json"
    return api.ask({"method": method, "path": path, "body": body, "type": media})


def becomes(status, method, path, body=None):
    eventually(f"{method} {path} returns {status}", lambda: api.expect(status, method, path, body))


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def pod(name, resources=None, **spec):
    return named(name, spec={"containers": [{"name": "c", "image": "web:1", "resources": resources}], **spec})


@contextlib.contextmanager
def created(path, body):
    api.expect(201, "POST", path, body)
    try:
        yield f"{path}/{body['metadata']['name']}"
    finally:
        ask("DELETE", f"{path}/{body['metadata']['name']}")


@contextlib.contextmanager
def policy(rule, binding, kind="validating", **spec):
    rules = {"resourceRules": [{**EVERYTHING, **rule}]}
    with (
        created(f"{ADMISSION}/{kind}admissionpolicies", named("p", spec={"matchConstraints": rules, **spec})),
        created(f"{ADMISSION}/{kind}admissionpolicybindings", named("p", spec={"policyName": "p", **binding})),
    ):
        yield


def denying(rule, expression, binding=None, **spec):
    binding = {"validationActions": ["Deny"], **(binding or {})}
    return policy(rule, binding, validations=[{"expression": expression}], **spec)


@contextlib.contextmanager
def webhook():
    hook = {
        "name": "all.example.test",
        "clientConfig": {"url": f"https://127.0.0.1:{port}/", "caBundle": ca},
        "rules": [EVERYTHING],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    with created(ADMISSION + "/mutatingwebhookconfigurations", named("all", webhooks=[hook])) as path:
        seen.clear()
        eventually("it is called", lambda: ask("POST", NS + "/secrets?dryRun=All", named("s")) and seen)
        yield path


def define(plural, kind, versions, **spec):
    def version(name, properties):
        schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": properties}}}
        return {"name": name, "served": True, "storage": name == "v1", "schema": {"openAPIV3Schema": schema}}

    spec |= {"group": "example.test", "scope": "Namespaced", "names": {"plural": plural, "kind": kind}}
    body = named(plural + ".example.test", spec={**spec, "versions": [version(*one) for one in versions.items()]})
    if ask("POST", CRDS, body)["status"] != 201:
        api.expect(200, "PATCH", f"{CRDS}/{plural}.example.test", body)
    path = "/apis/example.test/v1/namespaces/default/" + plural
    becomes(200, "GET", path)
    return path


def each_request_reaches_the_guards_that_it_reaches_upstream():
    api.expect(201, "POST", NS + "/pods", pod("p"))
    binding = named("p", target={"kind": "Node", "name": "n"})
    review = {"spec": {"nonResourceAttributes": {"path": "/", "verb": "get"}}}
    label = {"metadata": {"labels": {"a": "b"}}}
    warning = policy({}, {"validationActions": ["Warn"]}, validations=[{"expression": "false", "message": "seen"}])
    with webhook() as configuration, warning:
        eventually("the policy is in force", lambda: ask("POST", NS + "/secrets?dryRun=All", named("s"))["warnings"])
        for method, path, body, guards in [
            ("POST", NS + "/bindings?dryRun=All", binding, "bindings: webhook policy"),
            ("POST", NS + "/pods/p/binding?dryRun=All", binding, "pods/binding: webhook policy"),
            ("POST", NS + "/pods/p/eviction?dryRun=All", named("p"), "pods/eviction: webhook policy"),
            ("POST", NS + "/serviceaccounts/default/token", {"spec": {}}, "serviceaccounts/token: webhook policy"),
            ("GET", NS + "/pods/p/exec", None, "pods/exec: webhook policy"),
            ("POST", NS + "/pods/p/attach", None, "pods/attach: webhook policy"),
            ("POST", NS + "/pods/p/portforward", None, "pods/portforward: webhook policy"),
            ("GET", NS + "/pods/missing/proxy", None, "pods/proxy: webhook policy"),
            ("GET", NS + "/services/missing/proxy", None, "services/proxy: webhook policy"),
            ("GET", "/api/v1/nodes/missing/proxy", None, "nodes/proxy: webhook policy"),
            ("GET", NS + "/pods/p/log", None, "pods/log:"),
            ("PATCH", NS + "/pods/p/status", label, "pods/status: webhook policy"),
            ("PATCH", NS + "/pods/p/resize", label, "pods/resize: webhook policy"),
            ("DELETE", NS + "/pods?dryRun=All", None, "pods: webhook policy"),
            ("PATCH", configuration, label, "mutatingwebhookconfigurations: policy"),
            ("PATCH", ADMISSION + "/validatingadmissionpolicies/p", label, "validatingadmissionpolicies:"),
            ("PATCH", ADMISSION + "/validatingadmissionpolicybindings/p", label, "validatingadmissionpolicybindings:"),
            # Since 1.37.
            ("POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", review, "reviews:"),
        ]:
            seen.clear()
            warned = any("seen" in text for text in ask(method, path, body)["warnings"])
            resource = guards.partition(":")[0]
            called = [f"{r['resource']['resource']}/{r.get('subResource', '')}".rstrip("/") for r in seen]
            hooked = any(one.endswith(resource) for one in called)
            equal(f"{resource}:{' webhook' * hooked}{' policy' * warned}", guards)
        patches["bindings"] = [{"op": "replace", "path": "/target/name", "value": "other"}]
        api.expect(201, "POST", NS + "/bindings", binding)
        equal(api.expect(200, "GET", NS + "/pods/p")["spec"]["nodeName"], "other")


def a_namespace_is_in_itself_and_keeps_its_labels_for_subresources():
    path = "/api/v1/namespaces/kept"
    api.expect(201, "POST", "/api/v1/namespaces", {"metadata": {"name": "kept", "labels": {"guarded": "yes"}}})
    guarded = {"matchResources": {"namespaceSelector": {"matchLabels": {"guarded": "yes"}}}}
    with denying({"resources": ["namespaces/*"]}, "request.?namespace.orValue('') != 'kept'", guarded):
        becomes(422, "DELETE", path + "?dryRun=All")
        api.expect(422, "PATCH", path + "/status", {"metadata": {"labels": {"guarded": None}}})


def a_terminating_namespace_gets_no_new_tokens():
    accounts = "/api/v1/namespaces/ending/serviceaccounts"
    with created("/api/v1/namespaces", named("ending")):
        api.expect(201, "POST", accounts, named("a"))
        api.expect(201, "POST", accounts + "/a/token", {"spec": {}})
    becomes(403, "POST", accounts + "/a/token", {"spec": {}})


def a_policy_sees_the_options_of_a_deletion():
    rule = {"resources": ["pods"], "operations": ["DELETE"]}
    api.expect(201, "POST", NS + "/pods", pod("bound", nodeName="n"))
    with denying(rule, "!has(request.options.gracePeriodSeconds) || request.options.gracePeriodSeconds > 0"):
        becomes(422, "DELETE", NS + "/pods/bound?dryRun=All&gracePeriodSeconds=0")
        api.expect(200, "DELETE", NS + "/pods/bound?dryRun=All")


def parameters_and_deleted_objects_have_their_defaults():
    path = define("rules", "Rule", {"v1": {}})
    api.expect(201, "POST", path, named("r", apiVersion="example.test/v1", kind="Rule", spec={}))
    define("rules", "Rule", {"v1": {"denied": {"type": "string", "default": "x"}}})
    eventually("the default", lambda: api.expect(200, "GET", path + "/r")["spec"])
    check_parameter_denies_x("v1", "Rule")
    with denying({"resources": ["rules"]}, "!has(oldObject.spec.denied)"):
        becomes(422, "DELETE", path + "/r?dryRun=All")


def check_parameter_denies_x(version, kind):
    with denying(
        {"resources": ["secrets"]},
        "!has(params.spec.denied) || params.spec.denied != object.metadata.name",
        {"paramRef": {"name": "r", "parameterNotFoundAction": "Allow"}},
        paramKind={"apiVersion": "example.test/" + version, "kind": kind},
    ):
        becomes(422, "POST", NS + "/secrets?dryRun=All", named("x"))
        becomes(201, "POST", NS + "/secrets?dryRun=All", named("y"))


def define_bans(converter_port):
    client = {"url": f"https://127.0.0.1:{converter_port}/convert", "caBundle": ca}
    conversion = {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client}}
    versions = {"v1": {"banned": {"type": "string"}}, "v2": {"denied": {"type": "string"}}}
    return define("bans", "Ban", versions, conversion=conversion)


def parameters_are_converted():
    body = named("r", apiVersion="example.test/v1", kind="Ban", spec={"banned": "x"})
    api.expect(201, "POST", define_bans(port), body)
    check_parameter_denies_x("v2", "Ban")


def a_failed_conversion_hides_nothing_from_a_policy():
    if PROGRAM != COXSWAIN:
        raise Skip("upstream cannot delete such an object")
    path = define_bans(1).replace("/v1/", "/v2/") + "/r"
    becomes(500, "GET", path)
    with denying({"resources": ["bans"]}, "!has(oldObject.spec)"):
        api.expect(422, "DELETE", path)


def limit_ranges_apply_to_the_final_pod():
    limits = [{"type": "Container", "max": {"memory": "1Gi"}}, {"type": "Pod", "max": {"memory": "2Gi"}}]
    small, large = ({"requests": {"memory": "1Mi"}, "limits": {"memory": size}} for size in ("1Gi", "8Gi"))
    with created(NS + "/limitranges", named("l", spec={"limits": limits})):
        becomes(403, "POST", NS + "/pods?dryRun=All", pod("a", large))
        api.expect(201, "POST", NS + "/pods", pod("a", small))
        api.expect(403, "PATCH", NS + "/pods/a/resize", pod("a", large))
        whole = pod("b", small)
        whole["spec"]["resources"] = large
        contains(api.expect(403, "POST", NS + "/pods", whole)["message"], "per Pod is 2Gi, but limit is 8Gi")
        grow = '[JSONPatch{op: "replace", path: "/spec/containers/0/resources/limits/memory", value: "2Gi"}]'
        with mutating_pods(grow):
            becomes(403, "POST", NS + "/pods?dryRun=All", pod("c", small))


def a_limit_range_checks_only_a_changed_size_of_a_pvc() -> None:
    claims = NS + "/persistentvolumeclaims"
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "5Gi"}}}
    api.expect(201, "POST", claims, named("older", spec=spec))
    with created(
        NS + "/limitranges", named("l", spec={"limits": [{"type": "PersistentVolumeClaim", "max": {"storage": "1Gi"}}]})
    ):
        becomes(403, "POST", claims + "?dryRun=All", named("newer", spec=spec))
        api.expect(200, "PATCH", claims + "/older", {"metadata": {"labels": {"a": "b"}}})


@contextlib.contextmanager
def mutating_pods(expression):
    if not api.answers(ADMISSION + "/mutatingadmissionpolicies"):
        raise Skip("no MutatingAdmissionPolicy")
    mutations = [{"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}]
    rule = {"resources": ["pods"], "operations": ["CREATE"]}
    with policy(rule, {}, "mutating", mutations=mutations, reinvocationPolicy="Never"):
        yield


def the_service_account_of_the_final_pod_must_exist():
    api.configure("--disable-admission-plugins=DefaultTolerationSeconds")  # enables ServiceAccount
    with created(NS + "/serviceaccounts", named("brief")):
        api.expect(201, "POST", NS + "/pods", pod("debugged", serviceAccountName="brief"))
    debug = {"spec": {"ephemeralContainers": [{"name": "d", "image": "sh"}]}}
    becomes(403, "PATCH", NS + "/pods/debugged/ephemeralcontainers?dryRun=All", debug)
    with mutating_pods('[JSONPatch{op: "replace", path: "/spec/serviceAccountName", value: "brief"}]'):
        becomes(403, "POST", NS + "/pods?dryRun=All", pod("d"))


main(
    [
        each_request_reaches_the_guards_that_it_reaches_upstream,
        a_namespace_is_in_itself_and_keeps_its_labels_for_subresources,
        a_terminating_namespace_gets_no_new_tokens,
        a_policy_sees_the_options_of_a_deletion,
        parameters_and_deleted_objects_have_their_defaults,
        parameters_are_converted,
        a_failed_conversion_hides_nothing_from_a_policy,
        limit_ranges_apply_to_the_final_pod,
        a_limit_range_checks_only_a_changed_size_of_a_pvc,
        the_service_account_of_the_final_pod_must_exist,
    ]
)
