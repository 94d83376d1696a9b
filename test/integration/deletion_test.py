#!/usr/bin/env python3
"""Nothing is deleted, or left behind, because it cannot be seen: aggregated APIs, corrupt and encrypted values."""

import copy
import json
import threading
import time

from harness import Cluster, contains, equal, eventually, main
from harness.https_server import Json, serve

GROUP = "rules.example.com"
ANNOTATION = "coxswain/has-deletable-resources"
c = Cluster("--members", "1", "--hollow-nodes", "0")
rules = {}  # by (namespace, name)
state = {"down": False}


class RuleServer(Json):
    """Serves rules.rules.example.com. Its watches end at once, so clients see changes by listing again."""

    def handle_request(self):
        body = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")
        path, _, query = self.path.partition("?")
        words = path.split("/")[4:]
        if state["down"]:
            return self.say({}, 500)
        if path == f"/apis/{GROUP}/v1":
            verbs = ["get", "list", "watch", "patch", "delete"]
            return self.say({"resources": [{"name": "rules", "kind": "Rule", "namespaced": True, "verbs": verbs}]})
        if "watch=" in query:
            return self.say({"kind": "Status", "status": "Failure", "code": 500}, 500)
        if words[-1:] == ["rules"]:
            items = [rule for key, rule in list(rules.items()) if words[1:2] in ([], [key[0]])]
            return self.say({"metadata": {"resourceVersion": "1"}, "items": items})
        key = tuple(words[1::2])
        if key not in rules:
            return self.say({"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}, 404)
        if self.command == "PATCH":
            rules[key]["metadata"].update(body["metadata"], resourceVersion=str(time.monotonic_ns()))
        rule = copy.deepcopy(rules.pop(key) if self.command == "DELETE" else rules[key])
        if self.command == "GET":
            time.sleep(1)  # the response is stale when it arrives, and this server checks no precondition
        return self.say(rule)

    do_GET = do_DELETE = do_PATCH = handle_request


def create(thing):
    return json.loads(c.kubectl("create", "-f", "-", "-o", "json", stdin=json.dumps(thing)))


def reference_to(thing):
    return {
        "apiVersion": thing["apiVersion"],
        "kind": thing["kind"],
        "name": thing["metadata"]["name"],
        "uid": thing["metadata"]["uid"],
    }


def config_map(name, *owners):
    metadata = {"name": name, "ownerReferences": [reference_to(owner) for owner in owners]}
    return create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})


def add_rule(namespace, name, *owners):
    metadata = {
        "namespace": namespace,
        "name": name,
        "uid": "uid-" + name,
        "resourceVersion": "1",
        "ownerReferences": [reference_to(owner) for owner in owners],
    }
    rules[namespace, name] = {"apiVersion": GROUP + "/v1", "kind": "Rule", "metadata": metadata}
    return rules[namespace, name]


def exists(*what):
    return c.kubectl("get", *what, "--ignore-not-found", "-o", "name") != ""


def register(group, service, port):
    create(
        {
            "apiVersion": "apiregistration.k8s.io/v1",
            "kind": "APIService",
            "metadata": {"name": "v1." + group},
            "spec": {
                "group": group,
                "version": "v1",
                "groupPriorityMinimum": 100,
                "versionPriority": 100,
                "insecureSkipTLSVerify": True,
                "service": {"namespace": "default", "name": service, "port": port},
            },
        }
    )


def owner_references_cross_into_an_aggregated_api():
    port, _ = serve(RuleServer, "rules.default.svc")
    add_rule("default", "collected", config_map("deleted"))
    add_rule("default", "orphaned", config_map("orphaning"))
    config_map("child", add_rule("default", "parent"))
    c.kubectl("create", "service", "externalname", "rules", "--external-name", "localhost")
    register(GROUP, "rules", port)
    register("dead.example.com", "missing", port)
    service = ("get", "apiservice", "v1." + GROUP)
    eventually("discovery", lambda: c.kubectl_json(*service)["metadata"]["annotations"][ANNOTATION])
    c.kubectl("delete", "configmap", "deleted")
    eventually("the dependent is collected", lambda: ("default", "collected") not in rules)
    c.kubectl("delete", "configmap", "orphaning", "--cascade=orphan")
    time.sleep(2)  # for the garbage collector to act on a stale response
    equal(exists("configmap", "child"), True)
    del rules["default", "parent"]
    eventually("garbage collection", lambda: not exists("configmap", "child"))
    equal(rules["default", "orphaned"]["metadata"]["ownerReferences"], None)


def a_namespace_waits_only_for_a_server_that_has_objects():
    c.kubectl("create", "namespace", "tenant")
    add_rule("tenant", "rule")
    state["down"] = True
    # The next leader has never seen the server's resources.
    c.cluster("kill-member", "m1")
    c.cluster("start-member", "m1")
    eventually("the API is back", lambda: c.kubectl("delete", "namespace", "tenant", "--wait=false"))

    def failures():
        conditions = c.kubectl_json("get", "namespace", "tenant")["status"]["conditions"]
        return [x["message"] for x in conditions if x["reason"] == "DiscoveryFailed"]

    message = eventually("a condition", failures)[0]
    equal((GROUP in message, "dead.example.com" in message), (True, False), message)
    state["down"] = False
    eventually("the namespace is removed", lambda: not exists("namespace", "tenant"))
    equal(("tenant", "rule") in rules, False)


def deeply_nested_objects_stop_neither_lists_nor_controllers():
    """Storage, lists and watch events add levels to the most that a request may have."""
    schema = {"type": "object"}
    for _ in range(47):
        schema = {"type": "object", "properties": {"a": schema}}
    root = {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": {"a": schema}}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": root}}
    create(
        {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": "wells.deep.example.com"},
            "spec": {
                "group": "deep.example.com",
                "scope": "Namespaced",
                "versions": [version],
                "names": {"plural": "wells", "kind": "Well"},
            },
        }
    )
    path = "/apis/deep.example.com/v1/namespaces/default/wells"
    eventually("it is served", lambda: c.kubectl("get", "--raw", path))
    for name, spec in (("maps", '{"a":' * 510 + "1" + "}" * 510), ("lists", "[" * 511 + "]" * 511)):
        head = '{"apiVersion":"deep.example.com/v1","kind":"Well","metadata":{"name":"' + name + '"},"spec":'
        c.kubectl("create", "--raw", path, "-f", "-", stdin=head + spec + "}")
    c.cluster("stop-member", "m1")
    c.cluster("start-member", "m1")
    eventually("the list", lambda: '"maps"' in c.kubectl("get", "--raw", path))
    c.kubectl("create", "configmap", "orphans-nothing")
    c.kubectl("delete", "configmap", "orphans-nothing", "--cascade=orphan", "--timeout=40s")


def nothing_is_created_in_a_namespace_that_was_deleted_during_a_webhook():
    class Deleter(Json):
        def answer(self, _, review):
            c.kubectl("delete", "namespace", "racing", "--wait=false")
            return {**review, "response": {"uid": review["request"]["uid"], "allowed": True}}

    port, ca = serve(Deleter, "deleter")
    create(
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": "deleter"},
            "webhooks": [
                {
                    "name": "deleter.example.com",
                    "admissionReviewVersions": ["v1"],
                    "sideEffects": "None",
                    "clientConfig": {"url": f"https://localhost:{port}/", "caBundle": ca},
                    "rules": [
                        {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}
                    ],
                }
            ],
        }
    )
    c.kubectl("create", "namespace", "racing")
    contains(c.kubectl("create", "secret", "generic", "late", "-n", "racing", check=False)[1], "being terminated")
    c.kubectl("delete", "validatingwebhookconfiguration", "deleter")


def a_corrupt_value_is_an_error_until_it_is_removed():
    key = "/registry/secrets/default/owner"
    config_map("dependent", create({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "owner"}}))
    c.coxctl("put", key, "garbage")
    for request in (["secret", "owner"], ["secrets"], ["secrets", "-A"]):
        contains(c.kubectl("get", *request, check=False)[1], f"`coxctl del {key}`")
    for request in (
        ["delete", "secret", "owner"],
        ["create", "secret", "generic", "owner"],
        ["get", "--raw", "/api/v1/secrets?watch=1&timeoutSeconds=1"],
    ):
        contains(c.kubectl(*request, check=False)[1], f"`coxctl del {key}`")
    c.kubectl("get", "secrets", "-n", "kube-system")
    # The collector has caught up once it removes this one.
    config_map("stray", {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "none", "uid": "none"}})
    eventually("garbage collection", lambda: not exists("configmap", "stray"))
    equal(exists("configmap", "dependent"), True)
    c.coxctl("del", key)
    c.kubectl("get", "secrets")
    eventually("garbage collection", lambda: not exists("configmap", "dependent"))


def a_corrupt_budget_blocks_evictions():
    key = "/registry/poddisruptionbudgets/default/corrupt"
    c.kubectl("run", "guarded", "--image=web")
    c.kubectl("patch", "pod", "guarded", "--subresource=status", "-p", '{"status": {"phase": "Running"}}')
    c.coxctl("put", key, "garbage")
    eviction = json.dumps({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "guarded"}})
    evict = ["create", "--raw", "/api/v1/namespaces/default/pods/guarded/eviction", "-f", "-"]
    contains(c.kubectl("get", "pdb", check=False)[1], key)
    contains(c.kubectl(*evict, stdin=eviction, check=False)[1], key)
    c.coxctl("del", key)
    c.kubectl("get", "pdb")
    c.kubectl(*evict, stdin=eviction)


def a_corrupt_custom_resource_keeps_its_crd():
    key, name = "/registry/example.com/widgets/corrupt", "widgets.example.com"
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    names = {"plural": "widgets", "kind": "Widget"}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": [version]}
    kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    create({**kind, "metadata": {"name": name}, "spec": spec})
    c.kubectl("wait", "--for=condition=Established", "crd", name)
    c.coxctl("put", key, "garbage")
    c.kubectl("delete", "crd", name, "--wait=false")
    time.sleep(0.5)
    equal(exists("crd", name), True)
    c.coxctl("del", key)
    eventually("the CRD is gone", lambda: not exists("crd", name))


def only_the_api_servers_own_endpoint_slices_are_removed():
    for name in ("kubernetes-mine", "kubernetes-1234"):
        metadata = {"name": name, "labels": {"kubernetes.io/service-name": "kubernetes"}}
        kind = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice"}
        create({**kind, "metadata": metadata, "addressType": "IPv4"})
    eventually("the slice of a port that nobody serves is gone", lambda: not exists("endpointslice", "kubernetes-1234"))
    equal(exists("endpointslice", "kubernetes-mine"), True)


def a_corrupt_value_stops_only_the_controllers_that_need_its_resource():
    key = "/registry/jobs/default/corrupt"
    c.coxctl("put", key, "garbage")
    c.cluster("stop-member", "m1")
    c.cluster("start-member", "m1")
    eventually("the API", lambda: c.kubectl("create", "deployment", "web", "--image=web", "--replicas=0"))
    eventually("its ReplicaSet", lambda: c.kubectl_json("get", "replicasets")["items"])
    c.coxctl("del", key)
    c.kubectl("create", "job", "late", "--image=web")
    eventually("the Job controller", lambda: c.kubectl_json("get", "job", "late")["status"].get("startTime"))


def a_secret_without_its_key_stops_neither_the_start_nor_other_controllers():
    key = "/registry/secrets/default/db"
    c.coxctl("put", key, "k8s:enc:aescbc:v1:key1:ciphertext")
    c.cluster("kill-member", "m1")
    # The command waits for /readyz.
    starting = threading.Thread(target=lambda: c.cluster("start-member", "m1", check=False))
    starting.start()
    eventually("the API", lambda: c.kubectl("create", "deployment", "plugin", "--image=kms"))
    eventually(
        "its pod", lambda: c.kubectl_json("get", "pods", "-l", "app=plugin")["items"][0]["status"]["conditions"], 90
    )
    contains(c.kubectl("get", "secrets", check=False)[1], key)
    contains(c.kubectl("get", "--raw", "/readyz", check=False)[1], "[-]informer-sync failed")
    c.coxctl("del", key)
    eventually("readiness", lambda: c.kubectl("get", "--raw", "/readyz"))
    starting.join()


main(
    [
        deeply_nested_objects_stop_neither_lists_nor_controllers,
        nothing_is_created_in_a_namespace_that_was_deleted_during_a_webhook,
        owner_references_cross_into_an_aggregated_api,
        a_namespace_waits_only_for_a_server_that_has_objects,
        a_corrupt_value_is_an_error_until_it_is_removed,
        a_corrupt_budget_blocks_evictions,
        a_corrupt_custom_resource_keeps_its_crd,
        only_the_api_servers_own_endpoint_slices_are_removed,
        a_corrupt_value_stops_only_the_controllers_that_need_its_resource,
        a_secret_without_its_key_stops_neither_the_start_nor_other_controllers,
    ]
)
