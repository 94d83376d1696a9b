"""What a server says of what it has."""
from behaviour import behaviour, eventually, true
from crds import define, definition
from harness import equal

AGGREGATED = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


def groups(p, root="/apis"):
    return p.api.call("GET", root, accept=AGGREGATED)


def resource_of(p, crd):
    """What the aggregated document says of a definition's first version."""
    for group in groups(p)["items"]:
        if group["metadata"]["name"] == crd["spec"]["group"]:
            for version in group["versions"]:
                return next((r for r in version["resources"] if r["resource"] == crd["spec"]["names"]["plural"]), None)
    return None


@behaviour("Aggregated Discovery Interface")
def aggregated(p):
    wanted = {"": ("v1", "namespaces"), "admissionregistration.k8s.io": ("v1", "validatingwebhookconfigurations"), "apiregistration.k8s.io": ("v1", "apiservices"),
              "apps": ("v1", "deployments"), "batch": ("v1", "jobs"), "coordination.k8s.io": ("v1", "leases"), "discovery.k8s.io": ("v1", "endpointslices"),
              "policy": ("v1", "poddisruptionbudgets"), "rbac.authorization.k8s.io": ("v1", "roles"), "scheduling.k8s.io": ("v1", "priorityclasses"),
              "storage.k8s.io": ("v1", "csinodes"), "networking.k8s.io": ("v1", "ingresses"), "apiextensions.k8s.io": ("v1", "customresourcedefinitions")}
    found = {g["metadata"].get("name", ""): g for root in ("/api", "/apis") for g in groups(p, root)["items"]}
    for name, (version, resource) in wanted.items():
        versions = {v["version"]: [r["resource"] for r in v["resources"]] for v in found[name]["versions"]}
        true(resource in versions[version], f"{resource} in {name}")
    deployments = next(r for r in found["apps"]["versions"][0]["resources"] if r["resource"] == "deployments")
    equal((deployments["scope"], deployments["singularResource"], deployments["shortNames"], deployments["responseKind"]["kind"]), ("Namespaced", "deployment", ["deploy"], "Deployment"))
    equal(sorted(s["subresource"] for s in deployments["subresources"]), ["scale", "status"])
    equal({"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"} - set(deployments["verbs"]), set())


@behaviour("Aggregated Discovery Interface CRDs")
def aggregated_custom(p):
    crd = define(p, definition(p, "gadget", subresources={"status": {}}))
    found = eventually("it is told of", lambda: resource_of(p, crd))
    equal((found["scope"], found["responseKind"], [s["subresource"] for s in found["subresources"]]),
          ("Namespaced", {"group": crd["spec"]["group"], "version": "v1", "kind": "Gadget"}, ["status"]))
    p.things("customresourcedefinitions").delete(crd["metadata"]["name"])
    eventually("no longer", lambda: not resource_of(p, crd))


@behaviour("Aggregated Discovery Endpoint Accept Headers")
def accept(p):
    for root in ("/api", "/apis"):
        code, headers, text = p.api.send("GET", root, headers={"accept": AGGREGATED})
        equal((code, headers["content-type"]), (200, AGGREGATED))
        true('"kind":"APIGroupDiscoveryList"' in text.decode().replace('": "', '":"'), text[:100])
    _, headers, _ = p.api.send("GET", "/api", headers={"accept": AGGREGATED})
    again = p.api.send("GET", "/api", headers={"accept": AGGREGATED, "if-none-match": headers["etag"]})
    equal((again[0], again[2]), (304, b""), "what is known is not sent again")
    equal(p.api.call("GET", "/apis", accept=f"application/json;g=apidiscovery.k8s.io;v=v2beta9;as=APIGroupDiscoveryList,{AGGREGATED}")["kind"], "APIGroupDiscoveryList")
    equal((p.api.call("GET", "/apis")["kind"], p.api.call("GET", "/api")["kind"]), ("APIGroupList", "APIVersions"))


@behaviour("Aggregated Discovery Endpoint Accept Headers CRDs")
def accept_custom(p):
    crd = define(p, definition(p, "gizmo"))
    eventually("it is told of", lambda: resource_of(p, crd))
    eventually("the other document has it, too", lambda: crd["spec"]["group"] in [g["name"] for g in p.api.call("GET", "/apis")["groups"]])


@behaviour("Discovery, confirm the PreferredVersion for each api group")
def preferred(p):
    for group in p.api.call("GET", "/apis")["groups"]:
        if group["name"].endswith(".example.com"):
            continue  # those of others come and go
        one = p.api.call("GET", f"/apis/{group['name']}")
        true(one["preferredVersion"] in one["versions"] and one["preferredVersion"] == group["preferredVersion"], group["name"])
        true(all(v["groupVersion"] == f"{group['name']}/{v['version']}" for v in one["versions"]), group["name"])


@behaviour("Discovery, confirm the groupVerion and a resourcefrom each apiGroup")
def each_group(p):
    wanted = {"admissionregistration.k8s.io": "validatingwebhookconfigurations", "apiextensions.k8s.io": "customresourcedefinitions", "apiregistration.k8s.io": "apiservices",
              "apps": "deployments", "authentication.k8s.io": "tokenreviews", "authorization.k8s.io": "selfsubjectaccessreviews", "autoscaling": "horizontalpodautoscalers",
              "batch": "jobs", "certificates.k8s.io": "certificatesigningrequests", "coordination.k8s.io": "leases", "discovery.k8s.io": "endpointslices", "events.k8s.io": "events",
              "networking.k8s.io": "ingresses", "node.k8s.io": "runtimeclasses", "policy": "poddisruptionbudgets", "scheduling.k8s.io": "priorityclasses",
              "storage.k8s.io": "csinodes", "flowcontrol.apiserver.k8s.io": "flowschemas", "rbac.authorization.k8s.io": "roles", "resource.k8s.io": "resourceclaims"}
    for name, resource in wanted.items():
        version = p.api.call("GET", f"/apis/{name}")["preferredVersion"]["groupVersion"]
        listed = p.api.call("GET", f"/apis/{version}")
        equal(listed["groupVersion"], version)
        found = next(r for r in listed["resources"] if r["name"] == resource)
        true(found["kind"] and found["verbs"], resource)
    true("pods" in [r["name"] for r in p.api.call("GET", "/api/v1")["resources"]], "the core group")
