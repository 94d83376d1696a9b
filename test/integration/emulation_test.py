#!/usr/bin/env python3
"""--emulated-version. With KUBE_APISERVER, the first tests run against upstream's newest server."""

import functools
import json
import operator
import os
import pathlib
import shutil
import urllib.parse

from harness import COXSWAIN, contains, equal, eventually, main, scratch
from harness.configured_api import NS, RBAC, ConfiguredApi
from harness.loopback import ROOT, LoopbackHost, replaced, start

api = ConfiguredApi("emulation", "--emulated-version=1.34")
CONTAINER = {"name": "a", "image": "a"}
LABELS = {"a": "b"}
OCTAL = {"hostAliases": [{"ip": "010.0.0.1", "hostnames": ["a"]}]}
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
AS_NUMBER = {"type": "integer", "format": "int32", "maximum": 2**32 - 1}
PEER = {"apiVersion": "a.test/v1", "kind": "Peers", "metadata": {"name": "old"}, "spec": 64512}


def pod(container=(), **spec):
    return {"containers": [CONTAINER | dict(container)], **spec}


def workload(**spec):
    return {"selector": {"matchLabels": LABELS}, "template": {"metadata": {"labels": LABELS}, "spec": pod(**spec)}}


def creates(path, spec, *field, name="a"):
    """Whether the server accepts the object, and returns it with that field."""
    body = {"metadata": {"name": name}, "spec": spec}
    response = api.ask({"method": "POST", "path": path + "?dryRun=All", "body": body})
    equal(response["status"] in (201, 422), True, response)
    if not field:
        return response["status"] == 201
    equal(response["status"], 201, response)
    return field[-1] in functools.reduce(operator.getitem, field[:-1], response["body"])


def observe():
    """By the release in which each becomes true."""
    pods, first = NS + "/pods", ("spec", "containers", 0)
    sets, scalers = (
        "/apis/apps/v1/namespaces/default/statefulsets",
        "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers",
    )
    image = pod(
        {"volumeMounts": [{"name": "v", "mountPath": "/v"}]}, volumes=[{"name": "v", "image": {"reference": "a"}}]
    )
    sidecar = pod(initContainers=[CONTAINER | {"name": "b", "restartPolicy": "Always"}])
    scaler = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "a"}, "maxReplicas": 1}
    sized = pod({"resources": {"limits": {"cpu": 1}}}, resources={"requests": {"cpu": 1}})
    shared = {"selectors": [{"cel": {"expression": "device.allowMultipleAllocations"}}]}
    cidr = {"metadata": {"name": "a"}, "spec": {"cidrs": ["10.1.0.0/24"]}, "status": {"conditions": [{"type": "A"}]}}
    return {
        34: [creates(pods, sidecar, "spec", "initContainers", 0, "restartPolicy")],
        35: [
            creates(pods, image, "spec", "volumes"),
            creates(pods, image, *first, "volumeMounts"),
            creates(pods, pod({"restartPolicy": "Never"}), *first, "restartPolicy"),
            creates(pods, pod(hostnameOverride="b"), "spec", "hostnameOverride"),
        ],
        36: [
            api.send("GET", "/statusz", {}, None)[0] == 200,
            api.answers("/apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies"),
            api.answers(RBAC + "/clusterrolebindings/system:controller:device-taint-eviction-controller"),
            creates(NS + "/services", {"ports": [{"port": 1}]}, name="1a"),
            creates("/apis/resource.k8s.io/v1/deviceclasses", shared),
            not api.expect(201, "POST", "/apis/networking.k8s.io/v1/servicecidrs?dryRun=All", cidr)["status"],
            not creates(pods, pod(**OCTAL)),
            not creates(NS + "/services", {"ports": [{"port": 1}], "clusterIP": "::ffff:10.96.0.9"}),
        ],
        37: [
            api.answers("/apis/storagemigration.k8s.io"),
            "clustertrustbundles" in str(api.get("/apis/certificates.k8s.io/v1")),
            "clustertrustbundles" in str(api.get("/openapi/v3/apis/certificates.k8s.io/v1")),
            creates(sets, workload(), "spec", "updateStrategy", "rollingUpdate", "maxUnavailable"),
            creates("/apis/storage.k8s.io/v1/csidrivers", {}, "spec", "preventPodSchedulingIfMissing"),
            creates(scalers, scaler, "metadata", "generation"),
            creates(pods, pod(securityContext={"seLinuxChangePolicy": "MountOption"})),
            creates(pods, sized, "spec", "resources", "limits"),
        ],
    }


def each_feature_appears_in_its_release():
    for minor in range(34, 38):
        api.configure(f"--emulated-version=kube=1.{minor}")
        version = api.expect(200, "GET", "/version")
        equal(
            [int(version[key]) for key in ("minor", "emulationMinor", "minCompatibilityMinor")],
            [37, minor, max(34, minor - 1)] if "KUBE_APISERVER" in os.environ else [minor, minor, minor - 1],
        )
        for since, seen in observe().items():
            equal(seen, [since <= minor] * len(seen), f"the features of 1.{since} in 1.{minor}")


def crd(spec: dict, plural: str = "peers", field: str = "spec") -> dict:
    schema = {"openAPIV3Schema": {"type": "object", "properties": {field: spec}}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    return {
        "group": "a.test",
        "scope": "Cluster",
        "names": {"plural": plural, "kind": plural.title()},
        "versions": versions,
    }


def ungated_changes_begin_in_their_release() -> None:
    """Upstream's emulation has them in every version, so only its release 1.34 can confirm the first round."""

    def ruled(rule: str, plural: str = "rules") -> dict:
        spec = crd({"type": "string", "maxLength": 300, "x-kubernetes-validations": [{"rule": rule}]}, plural)
        return {"metadata": {"name": plural + ".a.test"}, "spec": spec}

    def tries(path: str, body: dict, method: str = "POST") -> dict:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        return api.ask({"method": method, "path": path + "?dryRun=All", "body": body, "type": kind})

    jobs, job = "/apis/batch/v1/namespaces/default/jobs", "j" * 61
    indexed = {"completionMode": "Indexed", "completions": 1, "template": {"spec": pod(restartPolicy="Never")}}
    api.expect(201, "POST", jobs, {"metadata": {"name": job}, "spec": indexed})
    api.expect(201, "POST", NS + "/pods", {"metadata": {"name": "unbound"}, "spec": pod()})
    api.expect(201, "POST", CRDS, {"metadata": {"name": "peers.a.test"}, "spec": crd(AS_NUMBER)})
    names = crd({"type": "string", "format": "k8s-short-name"}, "names")
    api.expect(201, "POST", CRDS, {"metadata": {"name": "names.a.test"}, "spec": names})
    template = {"metadata": {"name": "a"}, "template": {"spec": pod(volumes=[{"name": "v", "image": {}}])}}
    example = {
        "metadata": {"name": "examples.a.test"},
        "spec": crd({"type": "object", "example": {}}, "examples", "metadata"),
    }
    for minor in range(34, 38):
        api.configure(f"--emulated-version=1.{minor}")
        eventually("the CRDs are served", lambda: all(api.answers("/apis/a.test/v1/" + n) for n in ("peers", "names")))
        tolerant = {"metadata": {"name": "a"}, "spec": pod(tolerations=[{"key": "a", "operator": "Gt"}])}
        binding = {"metadata": {"name": "unbound", "labels": {"a": "-"}}, "target": {"name": "n"}}
        seen = [
            (35, tries(CRDS, ruled("[self].sort() != []"))["status"] == 201),
            (35, '"Lt"' in tries(NS + "/pods", tolerant)["body"]["message"]),
            (35, tries("/apis/a.test/v1/names", PEER | {"kind": "Names", "spec": "A_"})["status"] != 201),
            (37, "image.reference" in str(tries(NS + "/podtemplates", template))),
            (36, tries(CRDS, example)["status"] != 201),
            (36, tries("/apis/a.test/v1/peers", PEER)["status"] != 201),
            (37, tries(CRDS, ruled("matches(url(self).getEscapedPath(), '^/v1$')"))["status"] != 201),
            (37, tries(f"{jobs}/{job}", {"spec": {"completions": 11, "parallelism": 11}}, "PATCH")["status"] != 200),
            (37, tries(NS + "/pods/unbound/binding", binding)["status"] != 201),
        ]
        equal(seen, [(since, since <= minor) for since, _ in seen], f"1.{minor}")
        if minor == 36:
            api.expect(201, "POST", NS + "/podtemplates", template | {"metadata": {"name": "b"}})
    api.expect(200, "PATCH", NS + "/podtemplates/b", {"template": {"metadata": {"labels": LABELS}}})
    # An expression that is stored stays valid.
    api.expect(201, "POST", CRDS, ruled("[self].sort() != []"))
    api.configure("--emulated-version=1.34")
    api.expect(200, "PATCH", CRDS + "/rules.a.test", {"spec": {"names": {"shortNames": ["r"]}}})
    api.configure("--emulated-version=1.37")


def an_earlier_release_keeps_what_a_later_one_stored():
    path = "/apis/resource.k8s.io/v1/devicetaintrules"
    api.expect(201, "POST", path, {"metadata": {"name": "a"}, "spec": {"taint": {"key": "a", "effect": "None"}}})
    spec = pod({"restartPolicy": "Never"}, hostnameOverride="b", volumes=[{"name": "v", "image": {"reference": "a"}}])
    stored = api.expect(201, "POST", NS + "/pods", {"metadata": {"name": "a"}, "spec": spec})
    api.configure("--emulated-version=1.34")
    api.expect(404, "GET", path)
    equal(api.expect(200, "PATCH", NS + "/pods/a", {"metadata": {"labels": LABELS}})["spec"], stored["spec"])
    api.configure()
    api.expect(200, "GET", path + "/a")


def an_earlier_release_accepts_what_its_clusters_do():
    api.configure("--emulated-version=1.34")
    policy = {"name": "b", "resizePolicy": [{"resourceName": "cpu", "restartPolicy": "RestartContainer"}]}
    equal(creates(NS + "/pods", pod(initContainers=[CONTAINER | policy]), name="b"), True)
    # Reviews go through admission, which includes NodeRestriction.
    node = api.whoami({"Impersonate-User": "system:node:a", "Impersonate-Group": "system:nodes"}, api)
    equal(node["username"], "system:node:a")


def flags_are_checked_against_the_release():
    for version in "1.33", "1.38", "1.34.1", "other=1.34":
        api.rejects("from 1.34 to 1.37", "--emulated-version=" + version)
    api.rejects(
        "DRADeviceTaints=true is not supported", "--feature-gates=DRADeviceTaints=true", "--emulated-version=1.34"
    )
    api.configure("--feature-gates=ImageVolume=false", "--min-compatibility-version=1.34", "--emulated-version=1.34")


def a_gate_overrides_its_release():
    api.configure(
        "--emulated-version=1.34", "--feature-gates=ImageVolume=true", "--feature-gates=kube:HostnameOverride=1"
    )
    equal(observe()[35], [True, True, False, True])
    api.configure("--emulated-version=1.35", "--feature-gates=ImageVolume=false,HostnameOverride=false")
    equal(observe()[35], [False, False, True, False])
    api.configure()


def a_new_resource_is_stored_as_beta():
    rule = {"apiGroups": ["x"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["x"]}
    policy = {
        "matchConstraints": {"resourceRules": [rule]},
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": "[]"}}],
    }
    devices = {"driver": "d", "nodeName": "n", "pool": {"name": "p", "resourceSliceCount": 1}}
    for minor, group, plural, digest, body in (
        (34, "resource", "resourceslices", "z6Bc9vgk6yE=", {"spec": devices}),
        (35, "storage", "volumeattributesclasses", "Bl3MtjZ/n/s=", {"driverName": "d", "parameters": LABELS}),
        (36, "admissionregistration", "mutatingadmissionpolicies", "LYmCf+UMVdg=", {"spec": policy}),
    ):
        api.configure(f"--emulated-version=1.{minor}")
        root = f"/apis/{group}.k8s.io/v1"
        contains(str(api.get(root)), digest)
        created = api.expect(201, "POST", f"{root}/{plural}", {"metadata": {"name": "a"}, **body})
        equal(api.expect(200, "PUT", f"{root}/{plural}/a", created), created)
        if group == "resource":
            equal(len(api.expect(200, "GET", f"{root}/{plural}?fieldSelector=spec.driver=d")["items"]), 1)
        api.configure()
        equal(api.expect(200, "GET", f"{root}/{plural}/a"), created)
        equal(api.expect(200, "PUT", f"{root}/{plural}/a", created) == created, False, "it is rewritten as v1")


def shards_divide_a_list_once_their_gate_is_on():
    def get(selector, status=200):
        return api.expect(status, "GET", "/api/v1/services?shardSelector=" + urllib.parse.quote(selector))

    def shard(start, end, field="namespace"):
        return f"shardRange(object.metadata.{field}, '{start:#018x}', '{end:#018x}')"

    equal("shardInfo" in get("ignored")["metadata"], False)
    api.configure("--feature-gates=ShardedListAndWatch=true")
    at = 0xEBADA5168620C5FE  # the hash of "default"
    for selector, count in (shard(at, at + 1), 1), (f"{shard(0, at)} || {shard(at + 1, 2**64)}", 0):
        page = get(f"( {selector} )")
        equal((len(page["items"]), page["metadata"]["shardInfo"]["selector"]), (count, selector))
    mixed = shard(0, 1) + "||" + shard(1, 2, "uid")
    for selector in " ", "1", shard(1, 1), shard(0, 2**65), shard(0, 1, "name"), shard(0, 1).replace("'", ""), mixed:
        contains(get(selector, 400)["message"], "invalid shard selector")
    api.expect(201, "POST", NS + "/configmaps", {"metadata": {"name": "a"}})
    for selector, status in (shard(0, at), 200), (shard(at, at + 1), 404):
        api.expect(200, "DELETE", NS + "/configmaps?shardSelector=" + urllib.parse.quote(selector))
        api.expect(status, "GET", NS + "/configmaps/a")


def an_envtest_archive_names_its_release():
    program = pathlib.Path(scratch(), "bundled")
    shutil.copy(COXSWAIN, program)
    program.with_name("emulated-version").write_text("1.35\n")
    # Only upstream's own flag reports the version of the binary.
    for minor, reported, flags in ("35", "35", []), ("36", "37", ["--emulated-version=1.36"]):
        version = ConfiguredApi(minor, *flags, program=program).expect(200, "GET", "/version")
        equal((version["emulationMinor"], version["gitVersion"]), (minor, f"v1.{reported}.0+coxswain"))


def only_coxctl_upgrade_changes_the_version_of_a_cluster():
    node, file = LoopbackHost("a", 11), ROOT / "spec.yaml"
    start([node], "--set=emulated-version: 1.35")
    old_node = {"apiVersion": "v1", "kind": "Node", "status": {"nodeInfo": {"kubeletVersion": "v1.32.9"}}}
    for one in old_node, {"apiVersion": "apps/v1", "kind": "Deployment", "spec": workload(**OCTAL)}:
        node.kubectl("create", "--validate=false", "-f-", stdin=json.dumps(one | {"metadata": {"name": "old"}}))
    peers = crd({"type": "integer"})
    peers["versions"].append(crd(AS_NUMBER)["versions"][0] | {"name": "v1beta1", "storage": False})
    node.kubectl(
        "create", "--raw", CRDS, "-f-", stdin=json.dumps({"metadata": {"name": "peers.a.test"}, "spec": peers})
    )
    eventually(
        "the CRD is served",
        lambda: node.kubectl("create", "--raw=/apis/a.test/v1/peers", "-f-", stdin=json.dumps(PEER)),
    )
    before = node.config.read_text()
    file.write_text("emulated-version: 1.36\n")
    node.fails("config", "apply", file, reason="only coxctl upgrade")
    file.write_text(node.version_comment() + "event-ttl: 2h\n")
    equal("emulated-version" in node.coxctl("config", "apply", "--dry-run", file), False)
    for version, reason in ("1.34", "cannot be lowered"), ("1.37", "to 1.36 first"), ("1.38", "from 1.34 to 1.37"):
        node.fails("upgrade", "--kubernetes", version, reason=reason)
    upgrade = "upgrade", "--kubernetes=1.36"
    with replaced(node.config, before.replace("1.35", "1.34")):
        node.fails(*upgrade, "--force", reason="a has Kubernetes 1.34")
        node.fails("restart", "--all", reason="a has Kubernetes 1.34")
    output = node.fails(*upgrade, reason="upgrade it to 1.33 or later")
    contains(output, "Deployment default/old: spec.template.spec.hostAliases[0].ip")
    contains(output, "peers.a.test old: ")
    contains(node.coxctl(*upgrade, "--force", "--dry-run"), "emulated-version: 1.35 -> 1.36")
    equal(node.config.read_text(), before)
    node.kubectl("delete", "node/old", "crd/peers.a.test", "deployment/old", "--cascade=foreground")
    for _ in range(2):
        node.coxctl(*upgrade)
    equal((node.flag("emulated-version"), len(list(node.state.glob("before-upgrade-*")))), ("1.36", 1))
    contains(node.coxctl("config", "get"), "1.36")


OURS = [
    ungated_changes_begin_in_their_release,
    an_earlier_release_keeps_what_a_later_one_stored,
    an_earlier_release_accepts_what_its_clusters_do,
    flags_are_checked_against_the_release,
    a_new_resource_is_stored_as_beta,
    shards_divide_a_list_once_their_gate_is_on,
    an_envtest_archive_names_its_release,
    only_coxctl_upgrade_changes_the_version_of_a_cluster,
]
SHARED = [each_feature_appears_in_its_release, a_gate_overrides_its_release]
main(SHARED if "KUBE_APISERVER" in os.environ else SHARED + OURS)
