#!/usr/bin/env python3
"""What creates, updates and deletes mean in the corners that upstream's integration tests cover.

With KUBE_APISERVER, it runs against upstream's server. The tests whose names end in its version need 1.37.
"""

import base64
import concurrent.futures
import contextlib
import itertools
import json
import select
import socket
import socketserver
import threading
import time

from harness import contains, equal, eventually, main
from harness.configured_api import NS, ConfiguredApi, bearer, config, kubeconfig, write
from harness.https_server import Json, serve

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
MAPS, PODS, SERVICES = NS + "/configmaps", NS + "/pods", NS + "/services"
CONTAINER = {"name": "c", "image": "web:1"}


class Hook(Json):
    def answer(self, path, review):
        Hook.called = path
        if review["kind"] == "TokenReview":
            user = {"username": self.headers.get("Authorization", "none")}
            return review | {"status": {"authenticated": True, "user": user}}
        return Hook.respond(review)


port, ca = serve(Hook, "hook.default.svc")
api = ConfiguredApi("writes", "--enable-admission-plugins=AlwaysPullImages")


def named(name, **fields):
    return {"metadata": {"name": name}, **fields}


def patch_of(*operations):
    return base64.b64encode(json.dumps(operations).encode()).decode()


def v1_response(review, **fields):
    return review | {"response": {"uid": review["request"]["uid"], "allowed": True, **fields}}


@contextlib.contextmanager
def webhook(kind, respond, version="v1", **fields):
    """Yields a function that sends a pod through it, expects a status, and returns the response."""
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
    client = {"url": f"https://127.0.0.1:{port}/", "caBundle": ca}
    hook = {"name": "a.b.test", "clientConfig": client, "rules": [rule], "sideEffects": "None", **fields}
    path = f"{ADMISSION}/{kind}webhookconfigurations"

    def create(status, query=""):
        return api.expect(status, "POST", PODS + "?dryRun=All" + query, named("p", spec={"containers": [CONTAINER]}))

    def until(status):
        Hook.respond = lambda review: v1_response(review, allowed=False)
        eventually("the configuration is in force", lambda: create(status))

    api.expect(201, "POST", path, named("a", webhooks=[hook | {"admissionReviewVersions": [version]}]))
    try:
        until(400)
        Hook.respond = respond
        yield create
    finally:
        api.expect(200, "DELETE", path + "/a")
        until(201)


def only_v1_webhook_responses_are_checked():
    patch = patch_of({"op": "add", "path": "/metadata/labels", "value": {"a": "b"}})
    with webhook("mutating", lambda _: {"response": {"allowed": True, "patch": patch}}, "v1beta1") as create:
        equal(create(201)["metadata"]["labels"], {"a": "b"})
    with webhook("mutating", lambda review: v1_response(review, patchType="JSONPatch")) as create:
        contains(create(500)["message"], "webhook returned response.patchType but not response.patch")
    with webhook("validating", lambda review: v1_response(review, patchType="JSONPatch", patch=patch)) as create:
        contains(create(500)["message"], "validating webhook may not return response.patch")


def a_webhook_is_reinvoked_after_a_built_in_plugin():
    seen = []

    def inject(review):
        seen.append([one["imagePullPolicy"] for one in review["request"]["object"]["spec"]["containers"]])
        patch = patch_of({"op": "add", "path": "/spec/containers/-", "value": CONTAINER | {"name": "side"}})
        return v1_response(review, **({"patchType": "JSONPatch", "patch": patch} if len(seen) == 1 else {}))

    with webhook("mutating", inject, reinvocationPolicy="IfNeeded") as create:
        create(201)
    equal(seen, [["Always"], ["Always", "Always"]])


def a_webhook_gets_no_more_time_than_the_request_has():
    with webhook("validating", v1_response, timeoutSeconds=30) as create:
        create(201, "&timeout=19s")
        contains(Hook.called, "?timeout=1")


def one_failed_dial_skips_a_webhook_for_at_most_one_request():
    numbers = itertools.count()

    class Relay(socketserver.BaseRequestHandler):
        """Drops the second connection while the later ones are still waiting."""

        def handle(self):
            number = next(numbers)
            time.sleep(min(number, 2))
            if number == 1:
                return
            with socket.create_connection(("127.0.0.1", port)) as hook:
                other = {self.request: hook, hook: self.request}
                while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                    other[ready].sendall(data)

    def deny_slowly(review):
        time.sleep(1.5)
        return v1_response(review, allowed=False)

    def post(_):
        body = json.dumps(named("p", spec={"containers": [CONTAINER]}))
        return api.new_connection().send("POST", PODS + "?dryRun=All", {"Content-Type": "application/json"}, body)[0]

    relay = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay)
    relay.daemon_threads = True
    threading.Thread(target=relay.serve_forever, daemon=True).start()
    api.expect(201, "POST", SERVICES, named("hook", spec={"type": "ExternalName", "externalName": "localhost"}))
    client = {"service": {"namespace": "default", "name": "hook", "port": relay.server_address[1]}, "caBundle": ca}
    with webhook("validating", deny_slowly, clientConfig=client, failurePolicy="Ignore", timeoutSeconds=30):
        statuses = list(concurrent.futures.ThreadPoolExecutor(5).map(post, range(5)))
    equal(statuses.count(400) >= 4, True, statuses)


def a_webhook_cannot_corrupt_managed_fields():
    patch = patch_of({"op": "replace", "path": "/metadata/managedFields/0/fieldsType", "value": "x"})
    with webhook("mutating", lambda review: v1_response(review, patch=patch, patchType="JSONPatch")) as create:
        equal(create(201)["metadata"]["managedFields"][0]["fieldsType"], "FieldsV1")


def no_user_name_evades_a_policy_and_null_has_no_fields():
    rule = {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["configmaps"]}
    policy = {
        "matchConstraints": {"resourceRules": [rule | {"resourceNames": ["guarded"]}]},
        "validations": [{"expression": "has(oldObject.data) || oldObject.?data.hasValue()", "message": "it is false"}],
    }
    api.expect(201, "POST", ADMISSION + "/validatingadmissionpolicies", named("guard", spec=policy))
    binding = named("guard", spec={"policyName": "guard", "validationActions": ["Deny"]})
    api.expect(201, "POST", ADMISSION + "/validatingadmissionpolicybindings", binding)
    user = {"Impersonate_User": "system:apiserver", "Impersonate_Group": "system:masters"}
    denied = eventually("it denies", lambda: api.expect(422, "POST", MAPS + "?dryRun=All", named("guarded"), **user))
    contains(denied["message"], "it is false")


def ignored_fields_are_neither_owned_nor_checked():
    node = named("n", apiVersion="v1", kind="Node", spec={"unschedulable": True}, status={"phase": "Running"})
    apply = {"Content_Type": "application/apply-patch+yaml"}
    created = api.expect(201, "PATCH", "/api/v1/nodes/n?fieldManager=a", node, **apply)
    equal(list(created["metadata"]["managedFields"][0]["fieldsV1"]), ["f:spec"])
    api.expect(201, "POST", PODS, named("stays", spec={"containers": [CONTAINER]}))
    deleted = {"metadata": {"deletionTimestamp": "2020-01-01T00:00:00Z"}}
    equal(api.expect(200, "PATCH", PODS + "/stays/status", deleted)["metadata"].get("deletionTimestamp"), None)


def replacing_a_daemon_set_with_itself_changes_nothing():
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [CONTAINER]}}
    body = named("d", spec={"selector": {"matchLabels": {"a": "b"}}, "template": template})
    path = "/apis/apps/v1/namespaces/default/daemonsets"
    contains(str(api.expect(201, "POST", path, body)["metadata"]["managedFields"]), "template.generation")
    first = api.expect(200, "PUT", path + "/d", body)
    time.sleep(1.1)  # the resolution of managedFields
    equal(api.expect(200, "PUT", path + "/d", body), first)


def a_patch_cannot_change_the_uid():
    api.expect(422, "PATCH", NS, {"metadata": {"uid": "other"}})


def managed_fields_may_exceed_a_remote_datastores_message():
    labels = {f"{i:060}": "" for i in range(17_000)}
    api.expect(201, "POST", MAPS, {"metadata": {"name": "labeled", "labels": labels}})


def only_equal_owner_references_are_merged():
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "o", "uid": "u"}
    owners = [owner, owner | {"controller": True}]
    patch = patch_of({"op": "add", "path": "/metadata/ownerReferences", "value": owners * 2})
    with webhook("mutating", lambda review: v1_response(review, patchType="JSONPatch", patch=patch)) as create:
        equal(create(201)["metadata"]["ownerReferences"], owners)


def a_large_object_is_stored_without_its_managed_fields():
    data = {f"{i:05}." + "k" * 90: "v" for i in range(9000)}
    equal(api.expect(201, "POST", MAPS, named("large", data=data))["metadata"].get("managedFields"), None)
    for method in ("put", "patch"):
        api.expect(201, "POST", MAPS, named(method, data={"k": "v"}))
        written = api.expect(200, method.upper(), f"{MAPS}/{method}", named(method, data=data))
        equal(written["metadata"].get("managedFields"), None)


def clients_can_merge_and_reset_managed_fields():
    for method in ("PUT", "PATCH"):
        api.expect(201, "POST", MAPS + "?fieldManager=one", named("m", data={"a": "1"}))
        both = api.expect(200, "PATCH", MAPS + "/m?fieldManager=two", {"data": {"b": "2"}})
        both["metadata"]["managedFields"][1]["manager"] = "one"
        merged = api.expect(200, method, MAPS + "/m", both)
        equal([entry["fieldsV1"] for entry in merged["metadata"]["managedFields"]], [{"f:data": {"f:b": {}}}])
        reset = {"metadata": {"name": "m", "managedFields": []}, "data": merged["data"]}
        equal(api.expect(200, method, MAPS + "/m", reset)["metadata"].get("managedFields"), None)
        api.expect(200, "DELETE", MAPS + "/m")


def only_an_empty_list_clears_claim_statuses_1_37():
    claims = [{"name": "gpu", "resourceClaimName": "b"}]
    pod = named("claims", spec={"containers": [CONTAINER], "resourceClaims": claims})
    api.expect(201, "POST", PODS, pod)
    for method in ("PUT", "PATCH"):
        for sent, stored in ((claims, claims), (None, claims), ([], None)):
            status = {"status": {"resourceClaimStatuses": sent}}
            written = api.expect(200, method, PODS + "/claims/status", pod | status if method == "PUT" else status)
            equal(written["status"].get("resourceClaimStatuses"), stored, f"{method} {sent}")


def pod_level_resources_are_completed_1_37():
    limited = CONTAINER | {"resources": {"limits": {"cpu": "1", "memory": "1Gi"}}}
    both = {"cpu": "2", "memory": "1Gi"}
    for others, expected in (([], {"limits": both}), ([CONTAINER | {"name": "unlimited"}], {})):
        pod = named("p", spec={"containers": [limited, *others], "resources": {"requests": {"cpu": "2"}}})
        equal(api.expect(201, "POST", PODS + "?dryRun=All", pod)["spec"]["resources"], {"requests": both, **expected})
    pod = named("p", spec={"containers": [CONTAINER], "resources": {"limits": both}})
    equal(api.expect(201, "POST", PODS + "?dryRun=All", pod)["spec"]["resources"]["requests"], both)


def a_service_drops_what_it_no_longer_needs():
    api.expect(201, "POST", SERVICES, named("s", spec={"type": "LoadBalancer", "ports": [{"port": 80}]}))
    closed = {"spec": {"allocateLoadBalancerNodePorts": False, "ports": [{"port": 80}]}}
    equal(api.expect(200, "PATCH", SERVICES + "/s", closed)["spec"]["ports"][0].get("nodePort"), None)
    external = {"spec": {"type": "ExternalName", "externalName": "a.test"}}
    equal(api.expect(200, "PATCH", SERVICES + "/s", external)["spec"].get("internalTrafficPolicy"), None)


def orphan_dependents_counts_in_the_query_too():
    api.expect(201, "POST", MAPS, {"metadata": {"name": "owner", "finalizers": ["a.test/f"]}})
    contains(api.expect(200, "DELETE", MAPS + "/owner?orphanDependents=true")["metadata"]["finalizers"], "orphan")
    api.expect(202, "DELETE", MAPS + "/owner?propagationPolicy=Background", {"orphanDependents": False})
    api.expect(200, "DELETE", MAPS + "/owner?orphanDependents=true", {"propagationPolicy": "Background"})


def events_and_crds_get_no_finalizer_for_dependents():
    api.expect(201, "POST", NS + "/events", named("e", involvedObject={"namespace": "default"}))
    equal(api.expect(200, "DELETE", NS + "/events/e?propagationPolicy=Foreground")["kind"], "Status")
    deleted = api.expect(200, "DELETE", define("Plain") + "?propagationPolicy=Foreground")
    equal(deleted["metadata"]["finalizers"], ["customresourcecleanup.apiextensions.k8s.io"])


def define(kind):
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    spec = {"group": "a.test", "scope": "Cluster", "names": {"plural": kind.lower(), "kind": kind}}
    api.expect(201, "POST", CRDS, named(kind.lower() + ".a.test", spec=spec | {"versions": [version]}))
    return f"{CRDS}/{kind.lower()}.a.test"


def a_crd_with_a_very_wrong_status_can_be_deleted():
    path = define("Wrong")
    api.expect(200, "PATCH", path + "/status", {"status": {"storedVersions": [f"v{i}" for i in range(1100)]}})
    api.expect(200, "DELETE", path)
    eventually("it is gone", lambda: api.expect(404, "GET", path))


def invalid_requests_are_rejected():
    api.expect(422, "PATCH", define("Named") + "/status", {"status": {"acceptedNames": {"plural": "-"}}})
    api.expect(422, "POST", PODS, named("p", spec={"containers": [CONTAINER], "dnsConfig": {"searches": [".."]}}))
    api.expect(400, "GET", NS + "?export=true")


def unusual_requests_are_accepted():
    api.expect(201, "POST", MAPS, named("slash", apiVersion="/v1", kind="ConfigMap"))
    for header in ("Bearer ", "Basic YTpi"):
        contains(api.guest.expect(403, "GET", MAPS, Authorization=header)["message"], "system:anonymous")


def an_exported_version_does_not_prevent_a_creation() -> None:
    exported = {"metadata": {"name": "exported", "resourceVersion": "5"}}
    api.expect(201, "PUT", "/apis/coordination.k8s.io/v1/namespaces/default/leases/exported", exported)
    body = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", **exported})
    equal(api.request("PATCH", MAPS + "/exported?fieldManager=a", body, "application/apply-patch+yaml")[0], 201)


def a_body_of_another_kind_gets_upstreams_words() -> None:
    contains(
        api.expect(400, "POST", MAPS, named("a", apiVersion="v1", kind="Pod"))["message"],
        'Pod in version "v1" cannot be handled as a ConfigMap',
    )
    contains(
        api.request("POST", MAPS, "kind: Pod", "application/json")[1]["message"],
        "the object provided is unrecognized (must be of type ConfigMap)",
    )
    text_for_a_map = api.request(
        "PATCH", NS, {"metadata": {"labels": "text"}}, "application/strategic-merge-patch+json"
    )
    contains(text_for_a_map[1]["message"], "cannot restore map from string")


def a_scale_outside_the_schema_is_pruned() -> None:
    scale = {"specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas"}
    crd = define("Gear")
    patch = [{"op": "add", "path": "/spec/versions/0/subresources", "value": {"scale": scale}}]
    eventually(
        "it has the subresource", lambda: api.request("PATCH", crd, patch, "application/json-patch+json")[0] == 200
    )
    gear = named("a", apiVersion="a.test/v1", kind="Gear")
    gear["metadata"]["finalizers"] = ["a.test/keep"]
    eventually("it is served", lambda: api.expect(201, "POST", "/apis/a.test/v1/gear", gear))
    wanted = named("a", apiVersion="autoscaling/v1", kind="Scale", spec={"replicas": 2})
    eventually("it is scaled", lambda: api.expect(200, "PUT", "/apis/a.test/v1/gear/a/scale", wanted))
    equal(api.expect(200, "GET", "/apis/a.test/v1/gear/a").get("spec"), None)


def a_terminating_crd_offers_no_writes() -> None:
    api.expect(200, "DELETE", CRDS + "/gear.a.test")

    def verbs() -> list[str]:
        resources = api.expect(200, "GET", "/apis/a.test/v1")["resources"]
        return next(one["verbs"] for one in resources if one["name"] == "gear")

    eventually("discovery follows", lambda: verbs() == ["delete", "deletecollection", "get", "list", "watch"])


def static_names_and_unconditional_updates_are_rejected_1_37():
    api.expect(422, "POST", ADMISSION + "/validatingwebhookconfigurations", named("a.static.k8s.io"))
    bundles = "/apis/certificates.k8s.io/v1/clustertrustbundles"
    bundle = named("b", spec={"trustBundle": base64.b64decode(ca).decode()})
    api.expect(201, "POST", bundles, bundle)
    contains(api.expect(422, "PUT", bundles + "/b", bundle)["message"], "resourceVersion")


def only_device_selectors_have_cel_bind():
    expression = {"expression": "cel.bind(x, 1 + 1, cel.bind(x, x * x, x == 4))"}
    device_class = named("c", spec={"selectors": [{"cel": expression}]})
    api.expect(201, "POST", "/apis/resource.k8s.io/v1/deviceclasses", device_class)
    policy = named("p", spec={"validations": [expression]})
    response = api.expect(422, "POST", ADMISSION + "/validatingadmissionpolicies", policy)
    contains(response["message"], "undeclared reference to 'cel'")


def a_webhook_kubeconfig_can_have_a_password():
    for in_url, user in (("", {"username": "a", "password": "b"}), ("a:%62@", {})):
        file = kubeconfig("hook", f"https://{in_url}127.0.0.1:{port}/", ca, **user)
        api.configure("--authentication-token-webhook-config-file=" + file)
        equal(api.whoami(bearer("t"))["username"], "Basic YTpi")


def as_node(status, *request):
    return api.expect(status, *request, Impersonate_User="system:node:w", Impersonate_Group="system:nodes")


def a_node_reads_the_secret_of_a_pv_that_names_its_pvc():
    api.configure("--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction")
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "data"}}
    spec = {"containers": [CONTAINER], "nodeName": "w", "volumes": [volume], "serviceAccountName": "robot"}
    api.expect(201, "POST", PODS, named("mounts", spec=spec))
    as_node(403, "GET", NS + "/secrets/stage")
    csi = {"driver": "d", "volumeHandle": "h", "nodeStageSecretRef": {"namespace": "default", "name": "stage"}}
    spec = {"csi": csi, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1"}}
    spec["claimRef"] = {"namespace": "default", "name": "data"}
    for name in "ab":
        api.expect(201, "POST", "/api/v1/persistentvolumes", named(name, spec=spec))
    for name in "ab":
        eventually("it is allowed", lambda: as_node(404, "GET", NS + "/secrets/stage"))
        api.expect(200, "PATCH", "/api/v1/persistentvolumes/" + name, {"spec": {"claimRef": None}})
    eventually("it is forbidden", lambda: as_node(403, "GET", NS + "/secrets/stage"))


def a_node_cannot_write_the_status_of_another():
    as_node(403, "PUT", "/api/v1/nodes/n/status", named("n"))
    as_node(404, "PUT", "/api/v1/nodes/missing/status", named("missing"))


def managed_fields_of_scales_and_template_generations():
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [CONTAINER]}}
    body = named("d", spec={"selector": {"matchLabels": {"a": "b"}}, "template": template})
    apps = "/apis/apps/v1/namespaces/default"
    api.expect(201, "POST", apps + "/deployments", body)
    api.expect(200, "PATCH", apps + "/deployments/d/scale", {"spec": {"replicas": 2}})
    entries = api.expect(200, "GET", apps + "/deployments/d")["metadata"]["managedFields"]
    equal([(one.get("subresource"), "time" in one) for one in entries], [("scale", False), (None, True)])
    entries = api.expect(200, "PUT", apps + "/daemonsets/d?fieldManager=other", body)["metadata"]["managedFields"]
    equal([one["manager"] for one in entries if "template.generation" in str(one)], ["other"])


def tolerations_are_defaulted_and_restricted():
    def create(status, *tolerations, **container):
        pod = named("t", spec={"containers": [CONTAINER | container], "tolerations": tolerations})
        return api.expect(status, "POST", PODS + "?dryRun=All", pod).get("spec", {}).get("tolerations")

    a, b = ({"key": key, "operator": "Exists"} for key in "ab")
    settings = config("Configuration", "podtolerationrestriction.admission.k8s.io/v1alpha1", default=[a], whitelist=[a])
    plugin = {"name": "PodTolerationRestriction", "configuration": settings}
    file = write("admission.json", config("AdmissionConfiguration", plugins=[plugin]))
    api.configure("--enable-admission-plugins=PodTolerationRestriction", "--admission-control-config-file=" + file)
    equal(create(201, {"key": "a", "value": "1"}), [a])
    create(500, b)
    create(500, {"operator": "Exists"})
    prefix = "scheduler.alpha.kubernetes.io/"
    annotations = {prefix + "defaultTolerations": json.dumps([b]), prefix + "tolerationsWhitelist": ""}
    api.expect(200, "PATCH", NS, {"metadata": {"annotations": annotations}})
    eventually("the namespace decides", lambda: create(201) == [b])
    equal(create(201, resources={"requests": {"cpu": "1"}})[1]["key"], "node.kubernetes.io/memory-pressure")


def a_rejected_audience_names_the_missing_pvc_1_37():
    api.configure("--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction")
    pod = {"apiVersion": "v1", "kind": "Pod", "name": "mounts"}
    pod["uid"] = api.expect(200, "GET", PODS + "/mounts")["metadata"]["uid"]
    request = {"spec": {"audiences": ["vault"], "boundObjectRef": pod}}
    message = as_node(403, "POST", NS + "/serviceaccounts/robot/token", request)["message"]
    contains(message, 'error validating audience "vault": persistentvolumeclaim "data" not found')


def a_rejected_resize_has_a_cause_1_37():
    small, large = ({"containers": [CONTAINER | {"resources": {"requests": {"cpu": cpu}}}]} for cpu in "13")
    for name, cause in (("linux", "NodeCapacity"), ("windows", "UnsupportedPlatform")):
        metadata = {"name": name, "labels": {"kubernetes.io/os": name}}
        api.expect(201, "POST", "/api/v1/nodes", {"metadata": metadata, "status": {"allocatable": {"cpu": "2"}}})
        api.expect(201, "POST", PODS, named(name, spec=small | {"nodeName": name}))
        status = api.expect(403, "PATCH", f"{PODS}/{name}/resize", {"spec": large})
        equal(status["details"]["causes"], [{"reason": cause}])


main(
    [
        only_v1_webhook_responses_are_checked,
        a_webhook_is_reinvoked_after_a_built_in_plugin,
        a_webhook_gets_no_more_time_than_the_request_has,
        one_failed_dial_skips_a_webhook_for_at_most_one_request,
        a_webhook_cannot_corrupt_managed_fields,
        no_user_name_evades_a_policy_and_null_has_no_fields,
        ignored_fields_are_neither_owned_nor_checked,
        replacing_a_daemon_set_with_itself_changes_nothing,
        a_patch_cannot_change_the_uid,
        managed_fields_may_exceed_a_remote_datastores_message,
        only_equal_owner_references_are_merged,
        a_large_object_is_stored_without_its_managed_fields,
        clients_can_merge_and_reset_managed_fields,
        only_an_empty_list_clears_claim_statuses_1_37,
        pod_level_resources_are_completed_1_37,
        a_service_drops_what_it_no_longer_needs,
        orphan_dependents_counts_in_the_query_too,
        events_and_crds_get_no_finalizer_for_dependents,
        a_crd_with_a_very_wrong_status_can_be_deleted,
        invalid_requests_are_rejected,
        unusual_requests_are_accepted,
        an_exported_version_does_not_prevent_a_creation,
        a_body_of_another_kind_gets_upstreams_words,
        a_scale_outside_the_schema_is_pruned,
        a_terminating_crd_offers_no_writes,
        static_names_and_unconditional_updates_are_rejected_1_37,
        only_device_selectors_have_cel_bind,
        a_webhook_kubeconfig_can_have_a_password,
        a_node_reads_the_secret_of_a_pv_that_names_its_pvc,
        a_node_cannot_write_the_status_of_another,
        managed_fields_of_scales_and_template_generations,
        tolerations_are_defaulted_and_restricted,
        a_rejected_audience_names_the_missing_pvc_1_37,
        a_rejected_resize_has_a_cause_1_37,
    ]
)
