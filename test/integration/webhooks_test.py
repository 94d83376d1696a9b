#!/usr/bin/env python3
"""Admission webhooks and policies, with kubectl and a server of the test's own, on one master."""
import base64
import json
import time

from harness import Cluster, contains, equal, eventually, free_port, main
from harness.https_server import Json, serve

c = Cluster("--members", "1")
# Otherwise the first webhook may see the controllers create these.
eventually("the CA is published", lambda: c.kubectl("get", "configmaps", "-A").count("kube-root-ca.crt") == 4)
seen = []  # requests, as they came


def patching(patch):
    return {"patchType": "JSONPatch", "patch": base64.b64encode(json.dumps(patch).encode()).decode()}


class Server(Json):
    """What it answers stands in the path."""

    def say(self, thing: object, status: int = 200) -> None:
        super().say(thing, 202 if self.path.startswith("/nothing") else status)

    def answer(self, path, review):
        request = review["request"]
        path, _, query = path.partition("?")
        seen.append({"path": path, "query": query, **request})
        answer = {"uid": request["uid"], "allowed": True}
        what, _, word = path.strip("/").partition("/")
        if what == "stamp":
            notes = request["object"]["metadata"].get("annotations", {})
            stamps = notes.get("stamps", "") + word
            patch = [] if notes else [{"op": "add", "path": "/metadata/annotations", "value": {}}]
            patch.append({"op": "add", "path": "/metadata/annotations/stamps", "value": stamps})
            answer |= patching(patch)
        elif what == "limit":
            patch = [{"op": "add", "path": "/spec/containers/0/resources", "value": {"limits": {"cpu": "1", "memory": "1Gi"}}}, {"op": "add", "path": "/status", "value": {"phase": "Failed"}}]
            answer |= patching(patch)
        elif what == "null":
            patch = [{"op": "add", "path": "/" + word, "value": None}]
            answer |= patching(patch)
        elif what == "nothing":
            answer |= patching(None)
        elif what == "valueless":
            answer |= patching([{"op": "add", "path": "/data"}])
        elif what == "garbage":
            answer |= patching({"op": "add"})
        elif what == "deny":
            answer |= {"allowed": False, "status": {"message": word, "code": 403}}
        elif what == "warn":
            answer["warnings"] = [word]
        elif what == "slow":
            time.sleep(8)
        elif what == "stranger":
            answer["uid"] = "another"
        return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": answer}


port, authority = serve(Server, "hook.default.svc")


def hook(path, **more):
    rule = {"operations": ["CREATE", "UPDATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
    return {"name": path.strip("/").replace("/", "-").lower() + ".example.com", "clientConfig": {"url": f"https://127.0.0.1:{port}{path}", "caBundle": authority},
            "rules": [rule], "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 20, **more}


def configure(kind, name, *hooks):
    thing = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": f"{kind}WebhookConfiguration", "metadata": {"name": name}, "webhooks": list(hooks)}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(thing))
    seen.clear()


def clear():
    for kind in ("mutating", "validating"):
        c.kubectl("delete", f"{kind}webhookconfigurations", "--all")


def create(name, *args, **kw):
    return c.kubectl("create", "configmap", name, "--from-literal=a=b", *args, **kw)


def stamps(name):
    return json.loads(c.kubectl("get", "configmap", name, "-o", "json"))["metadata"].get("annotations", {}).get("stamps")


def mutating_ones_change_objects_in_their_order():
    configure("Mutating", "b", hook("/stamp/3"))
    configure("Mutating", "a", hook("/stamp/1"), hook("/stamp/2"))
    create("ordered")
    equal(stamps("ordered"), "123")
    first = seen[0]
    equal((first["operation"], first["name"], first["namespace"], first["oldObject"], first["dryRun"]), ("CREATE", "ordered", "default", None, False))
    equal((first["resource"], first["kind"]["kind"]), ({"group": "", "version": "v1", "resource": "configmaps"}, "ConfigMap"))
    equal((first["query"], first["options"]["kind"], first["userInfo"]["username"] != ""), ("timeout=20s", "CreateOptions", True))
    clear()


def who_asks_for_it_is_called_again_when_others_changed_the_object():
    configure("Mutating", "a", hook("/stamp/1", reinvocationPolicy="IfNeeded"), hook("/stamp/2"))
    create("again")
    equal(stamps("again"), "121")
    clear()


def what_the_server_derives_comes_after_them():
    configure("Mutating", "a", hook("/limit", rules=[{"operations": ["CREATE", "UPDATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}]))
    sent = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "p-"}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    pod = json.loads(c.kubectl("create", "-f", "-", "-o", "json", stdin=json.dumps(sent)))
    equal(seen[0]["object"]["metadata"].keys() & {"name", "uid", "generation"}, set())
    equal(pod["status"], {"phase": "Pending", "qosClass": "Guaranteed"})
    # What a webhook puts back is no change.
    pod = c.kubectl_json("patch", "pod", pod["metadata"]["name"], "--type=json", "-p", '[{"op": "remove", "path": "/spec/containers/0/resources"}]')
    equal((pod["metadata"]["generation"], pod["status"]["phase"]), (1, "Pending"))
    equal(seen[-1]["object"]["metadata"]["resourceVersion"], seen[-1]["oldObject"]["metadata"]["resourceVersion"])
    clear()


def a_null_of_theirs_is_judged_by_the_schema():
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"text": {"type": "string"}}}}}
    spec = {"group": "example.com", "scope": "Cluster", "names": {"plural": "notes", "kind": "Note"}, "versions": [version]}
    c.kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "notes.example.com"}, "spec": spec}))
    c.kubectl("wait", "--for=condition=Established", "crd/notes.example.com")
    configure("Mutating", "a", hook("/null/text", rules=[{"operations": ["CREATE"], "apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": ["notes"]}]))
    _, out = c.kubectl("create", "-f", "-", stdin=json.dumps({"apiVersion": "example.com/v1", "kind": "Note", "metadata": {"name": "n"}, "text": "t"}), check=False)
    contains(out, 'text in body must be of type string: "null"')
    clear()


def what_go_servers_send_is_understood() -> None:
    """A nil slice is null, and `omitempty` drops a null value. A patch that is no list fails the call."""
    configure("Mutating", "go", hook("/nothing"), hook("/valueless"), hook("/garbage", failurePolicy="Ignore"))
    equal(json.loads(create("go", "-o", "json")).get("data"), None)
    equal([one["path"] for one in seen], ["/nothing", "/valueless", "/garbage"])
    clear()


def validating_ones_refuse_and_warn():
    configure("Validating", "a", hook("/deny/no-such-things"))
    code, out = create("refused", check=False)
    equal(code, 1)
    contains(out, 'admission webhook "deny-no-such-things.example.com" denied the request: no-such-things')
    equal(len(seen), 1)
    configure("Validating", "a", hook("/warn//careful"))
    contains(create("warned", errors=True), "Warning: careful")
    clear()


def only_what_is_selected_is_shown():
    c.kubectl("create", "namespace", "watched"), c.kubectl("label", "namespace", "watched", "hooks=on")
    configure("Validating", "a", hook("/deny/a", namespaceSelector={"matchLabels": {"hooks": "on"}}),
              hook("/deny/b", objectSelector={"matchLabels": {"no": "way"}}),
              hook("/deny/c", matchConditions=[{"name": "by-name", "expression": "object.metadata.name == 'bad' && request.operation == 'CREATE'"}]))
    create("free")
    code, out = create("bound", "-n", "watched", check=False)
    contains(out, "deny-a.example.com")
    code, out = create("bad", check=False)
    contains(out, "deny-c.example.com")
    equal([s["path"] for s in seen], ["/deny/a", "/deny/c"])
    clear()


def one_that_fails_holds_up_only_whom_it_should():
    nobody = free_port()
    configure("Validating", "a", hook("/x", failurePolicy="Ignore", clientConfig={"url": f"https://127.0.0.1:{nobody}/", "caBundle": authority}))
    create("ignored")
    configure("Validating", "a", hook("/x", clientConfig={"url": f"https://127.0.0.1:{nobody}/", "caBundle": authority}))
    code, out = create("failed", check=False)
    contains(out, 'Internal error occurred: failed calling webhook "x.example.com": failed to call webhook: Post "https://127.0.0.1')
    c.kubectl("create", "secret", "generic", "not-its-affair")
    configure("Validating", "a", hook("/slow", timeoutSeconds=1))
    code, out = create("late", check=False)
    contains(out, "context deadline exceeded")
    configure("Validating", "a", hook("/stranger"))
    code, out = create("stranger", check=False)
    contains(out, "expected response.uid")
    clear()


def a_dry_run_asks_only_those_without_side_effects():
    configure("Validating", "a", hook("/warn/x"))
    create("dry", "--dry-run=server")
    equal(seen[0]["dryRun"], True)
    clear()


def deletions_and_updates_are_shown_once_with_what_was_there():
    create("short-lived")
    rule = {"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["configmaps"]}
    configure("Validating", "a", hook("/allow", rules=[rule]))
    c.kubectl("annotate", "configmap", "short-lived", "x=y")
    c.kubectl("delete", "configmap", "short-lived")
    ours = [s for s in seen if s["name"] == "short-lived"]
    equal([s["operation"] for s in ours], ["UPDATE", "DELETE"])
    equal((ours[0]["oldObject"]["metadata"].get("annotations"), ours[0]["object"]["metadata"]["annotations"]), (None, {"x": "y"}))
    equal((ours[1]["object"], ours[1]["oldObject"]["metadata"]["name"]), (None, "short-lived"))
    clear()


def a_service_is_found_by_its_name():
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "hook"}, "spec": {"type": "ExternalName", "externalName": "localhost"}}
    c.kubectl("apply", "-f", "-", stdin=json.dumps(service))
    configure("Validating", "a", hook("/x", clientConfig={"service": {"namespace": "default", "name": "hook", "port": port, "path": "/deny/by-service"}, "caBundle": authority}))
    code, out = create("by-service", check=False)
    contains(out, "denied the request: by-service")
    configure("Validating", "a", hook("/x", clientConfig={"service": {"namespace": "default", "name": "nobody"}, "caBundle": authority}))
    code, out = create("no-service", check=False)
    contains(out, 'service "nobody" not found')
    clear()


def policy(name, validations, **spec):
    rule = {"operations": ["CREATE", "UPDATE"], "apiGroups": ["apps"], "apiVersions": ["v1"], "resources": ["deployments"]}
    return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy", "metadata": {"name": name},
            "spec": {"matchConstraints": {"resourceRules": [rule]}, "validations": validations, **spec}}


def bind(name, **spec):
    return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": name},
            "spec": {"policyName": name, "validationActions": ["Deny"], **spec}}


def policies_judge_by_expressions():
    few = policy("few", [{"expression": "variables.wanted <= int(params.data.most)",
                          "messageExpression": "'at most ' + params.data.most + ' replicas, not ' + string(variables.wanted)"}],
                 variables=[{"name": "wanted", "expression": "object.spec.replicas"}], paramKind={"apiVersion": "v1", "kind": "ConfigMap"})
    create("limits", "--from-literal=most=3")
    owned = policy("owned", [{"expression": "has(object.metadata.labels) && 'owner' in object.metadata.labels", "message": "who owns it?", "reason": "Forbidden"}])
    things = [few, bind("few", paramRef={"name": "limits", "namespace": "default", "parameterNotFoundAction": "Deny"}), owned, bind("owned", validationActions=["Warn"])]
    for thing in things:
        c.kubectl("apply", "-f", "-", stdin=json.dumps(thing))
    contains(c.kubectl("create", "deployment", "small", "--image=a", "--replicas=2", errors=True),
             "Warning: Validation failed for ValidatingAdmissionPolicy 'owned' with binding 'owned'")
    code, out = c.kubectl("create", "deployment", "large", "--image=a", "--replicas=5", check=False)
    contains(out, "is forbidden: ValidatingAdmissionPolicy 'few' with binding 'few' denied request: at most 3 replicas, not 5")
    c.kubectl("delete", "configmap", "limits")
    code, out = c.kubectl("create", "deployment", "unknown", "--image=a", check=False)
    contains(out, "no params found for policy binding with `Deny` parameterNotFoundAction")
    c.kubectl("delete", "validatingadmissionpolicybinding", "few", "owned")


def policies_ask_what_the_writer_may():
    trusted = policy("trusted", [{"expression": "object.spec.replicas < 3 || authorizer.requestResource.check('enlarge').allowed()", "message": "too large for you"}])
    for thing in (trusted, bind("trusted")):
        c.kubectl("apply", "-f", "-", stdin=json.dumps(thing))
    c.kubectl("create", "rolebinding", "eve", "--clusterrole=edit", "--user=eve")
    c.kubectl("create", "deployment", "of-admin", "--image=a", "--replicas=3")
    c.kubectl("create", "deployment", "of-eve", "--image=a", "--replicas=2", "--as=eve")
    code, out = c.kubectl("create", "deployment", "too-large", "--image=a", "--replicas=3", "--as=eve", check=False)
    contains(out, "denied request: too large for you")
    c.kubectl("delete", "validatingadmissionpolicybinding", "trusted")


def policies_change_objects():
    rules = {"resourceRules": [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}]}
    proxy = 'Object{spec: Object.spec{initContainers: [Object.spec.initContainers{name: "mesh-proxy", image: params.data.image, restartPolicy: "Always"}]}}'
    label = '[JSONPatch{op: "add", path: "/metadata/labels/" + jsonpatch.escapeKey("example.com/mesh"), value: "on"}]'
    spec = {"matchConstraints": rules, "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"}, "reinvocationPolicy": "IfNeeded", "failurePolicy": "Fail",
            "matchConditions": [{"name": "has-none", "expression": "!has(object.spec.initContainers)"}],
            "mutations": [{"patchType": "ApplyConfiguration", "applyConfiguration": {"expression": proxy}}, {"patchType": "JSONPatch", "jsonPatch": {"expression": label}}]}
    create("mesh", "--from-literal=image=mesh/proxy:1")
    for kind, body in (("MutatingAdmissionPolicy", spec), ("MutatingAdmissionPolicyBinding", {"policyName": "mesh", "paramRef": {"name": "mesh", "parameterNotFoundAction": "Deny"}})):
        c.kubectl("apply", "-f", "-", stdin=json.dumps({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "mesh"}, "spec": body}))
    c.kubectl("run", "meshed", "--image=a")
    made = c.kubectl_json("get", "pod", "meshed")
    equal([(i["name"], i["image"], i["imagePullPolicy"]) for i in made["spec"]["initContainers"]], [("mesh-proxy", "mesh/proxy:1", "IfNotPresent")])
    equal(made["metadata"]["labels"], {"run": "meshed", "example.com/mesh": "on"})
    c.kubectl("delete", "configmap", "mesh")
    code, out = c.kubectl("run", "refused", "--image=a", check=False)
    contains(out, "policy 'mesh' with binding 'mesh' denied request: failed to configure binding: no params found for policy binding")
    c.kubectl("delete", "mutatingadmissionpolicybinding", "mesh")
    c.kubectl("run", "free", "--image=a")


main([
    mutating_ones_change_objects_in_their_order,
    who_asks_for_it_is_called_again_when_others_changed_the_object,
    what_the_server_derives_comes_after_them,
    a_null_of_theirs_is_judged_by_the_schema,
    what_go_servers_send_is_understood,
    validating_ones_refuse_and_warn,
    only_what_is_selected_is_shown,
    one_that_fails_holds_up_only_whom_it_should,
    a_dry_run_asks_only_those_without_side_effects,
    deletions_and_updates_are_shown_once_with_what_was_there,
    a_service_is_found_by_its_name,
    policies_judge_by_expressions,
    policies_ask_what_the_writer_may,
    policies_change_objects,
])
