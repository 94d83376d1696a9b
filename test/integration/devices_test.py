"""DRA on a real control plane: extended resources, shared devices and binding conditions."""

import json
import pathlib

from harness import Cluster, contains, equal, eventually, main, scratch

DRA = "resource.k8s.io/v1"
NODE = "hollow-node-1"
config = pathlib.Path(scratch(), "scheduler.yaml")
config.write_text("""
apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
podMaxBackoffSeconds: 1
profiles:
- schedulerName: default-scheduler
- schedulerName: impatient
  pluginConfig: [{name: DynamicResources, args: {bindingTimeout: 1s}}]
- schedulerName: hasty
  pluginConfig: [{name: DynamicResources, args: {filterTimeout: 1ms}}]
""")
cluster = Cluster("--members", "1", "--hollow-nodes", "2", "--set", f"scheduler-config: {config}")


def create(version, kind, name, spec, **metadata):
    body = {"apiVersion": version, "kind": kind, "metadata": {"name": name, **metadata}, "spec": spec}
    return json.loads(cluster.kubectl("create", "-f", "-", "-o", "json", stdin=json.dumps(body)))


def get(kind, name):
    return cluster.kubectl_json("get", kind, name)


def publish(name, *devices, where=None):
    driver = name + ".example.com"
    pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
    where = where or {"nodeName": NODE}
    create(DRA, "ResourceSlice", name, {"driver": driver, "pool": pool, "devices": devices, **where})
    selector = {"cel": {"expression": f'device.driver == "{driver}"'}}
    create(DRA, "DeviceClass", name, {"extendedResourceName": "example.com/" + name, "selectors": [selector]})


def pod(name, resource=None, **spec):
    container = {"name": "c", "image": "i", "resources": {"limits": {resource: 1} if resource else {}}}
    return create("v1", "Pod", name, {"terminationGracePeriodSeconds": 0, "containers": [container], **spec})


def pod_with_claim(name, **request):
    create(DRA, "ResourceClaim", name, {"devices": {"requests": [{"name": "r", "exactly": request}]}})
    pod(name, resourceClaims=[{"name": "r", "resourceClaimName": name}])


def bound(name):
    eventually(name + " is bound", lambda: get("pod", name)["spec"]["nodeName"])
    return get("pod", name)


def reports(name, text):
    eventually(text, lambda: text in cluster.kubectl("get", "events", "--field-selector=involvedObject.name=" + name))
    equal(get("pod", name)["spec"].get("nodeName"), None)


def claims_of(name):
    claims = cluster.kubectl_json("get", "resourceclaims")["items"]
    return [claim for claim in claims if claim["metadata"]["name"].startswith(name + "-")]


def result_of(claim):
    return claim["status"]["allocation"]["devices"]["results"][0]


def a_new_class_backs_a_pending_extended_resource():
    eventually("the default service account", lambda: get("serviceaccount", "default"))
    pod("first", "example.com/gpu")
    reports("first", "Insufficient example.com/gpu")
    publish("gpu", {"name": "gpu-0"})
    placed = bound("first")
    (claim,) = claims_of("first")
    equal((placed["spec"]["nodeName"], result_of(claim)["device"]), (NODE, "gpu-0"))
    equal(claim["status"]["reservedFor"][0]["uid"], placed["metadata"]["uid"])
    mapping = {"containerName": "c", "resourceName": "example.com/gpu", "requestName": "container-0-request-0"}
    wanted = {"resourceClaimName": claim["metadata"]["name"], "requestMappings": [mapping]}
    equal(placed["status"]["extendedResourceClaimStatus"], wanted)


def filter_timeout_limits_the_search_on_a_node():
    publish("slow", {"name": "a"}, {"name": "b"})
    for scheduler in ("hasty", "impatient"):
        selector = {"cel": {"expression": f"lists.range(20000).size() > size('{scheduler}')"}}
        request = {"name": "r", "exactly": {"deviceClassName": "slow", "selectors": [selector]}}
        create(DRA, "ResourceClaim", scheduler, {"devices": {"requests": [request]}})
        pod(scheduler, schedulerName=scheduler, resourceClaims=[{"name": "r", "resourceClaimName": scheduler}])
    bound("impatient")
    events = ("get", "events", "--field-selector=involvedObject.name=hasty")
    eventually("the search ends", lambda: "timed out trying to allocate devices" in cluster.kubectl(*events))


def the_device_passes_to_the_next_pod():
    pod("second", "deviceclass.resource.kubernetes.io/gpu")
    reports("second", "cannot allocate all claims")
    cluster.kubectl("delete", "pod", "first")
    bound("second")
    eventually("the first claim is deleted", lambda: not claims_of("first"))


def simultaneous_pods_get_different_devices():
    container = {"name": "c", "image": "i", "resources": {"limits": {"example.com/tpu": 1}}}
    template = {"metadata": {"labels": {"app": "many"}}, "spec": {"containers": [container]}}
    create("v1", "ReplicationController", "many", {"replicas": 12, "template": template})
    devices = [f"tpu-{i}" for i in range(8)]
    publish("tpu", *({"name": name} for name in devices))
    eventually("eight pods run", lambda: get("rc", "many")["status"]["readyReplicas"] == 8)
    equal(sorted(result_of(claim)["device"] for claim in claims_of("many")), devices)


def claims_share_a_device_up_to_its_capacity():
    publish("nic", {"name": "nic-0", "allowMultipleAllocations": True, "capacity": {"rate": {"value": "10G"}}})
    for name in "abc":
        pod_with_claim(name, deviceClassName="nic", capacity={"requests": {"rate": "4G"}})
        if name != "c":
            bound(name)
    reports("c", "cannot allocate all claims")
    results = [result_of(get("resourceclaim", name)) for name in "ab"]
    equal([result["consumedCapacity"] for result in results], [{"rate": "4G"}] * 2)
    equal(len({result["shareID"] for result in results}), 2)
    cluster.kubectl("delete", "pod", "a")
    bound("c")


def a_negative_share_adds_no_capacity():
    publish("link", {"name": "link-0", "allowMultipleAllocations": True, "capacity": {"rate": {"value": "1"}}})
    pod_with_claim("holder", deviceClassName="link")
    bound("holder")
    held = get("resourceclaim", "holder")
    create(DRA, "ResourceClaim", "negative", held["spec"])
    share = {**result_of(held), "shareID": held["metadata"]["uid"], "consumedCapacity": {"rate": "-5"}}
    patch = json.dumps({"status": {"allocation": {"devices": {"results": [share]}}}})
    cluster.kubectl("patch", "resourceclaim", "negative", "--subresource=status", "--type=merge", "-p", patch)
    pod_with_claim("excess", deviceClassName="link")
    reports("excess", "cannot allocate all claims")


def thousands_of_shares_do_not_hang_the_scheduler():
    publish("bus", {"name": "bus-0", "allowMultipleAllocations": True})
    requests = [{"name": f"r{i}", "exactly": {"deviceClassName": "bus"}} for i in range(32)]
    create(DRA, "ResourceClaimTemplate", "bus", {"spec": {"devices": {"requests": requests}}})
    pod("greedy", resourceClaims=[{"name": f"c{i}", "resourceClaimTemplateName": "bus"} for i in range(64)])
    reports("greedy", "at most 1024 devices")
    cluster.kubectl("delete", "pod", "greedy")


def quotas_count_each_device_once_under_all_its_names():
    names = ["requests.example.com/npu", "requests.deviceclass.resource.kubernetes.io/npu"]
    names.append("npu.deviceclass.resource.k8s.io/devices")

    def uses(*counts):
        eventually(counts, lambda: tuple(int(get("quota", "npu")["status"]["used"][name]) for name in names) == counts)

    publish("npu", *({"name": f"npu-{i}"} for i in range(4)))
    create("v1", "ResourceQuota", "npu", {"hard": dict(zip(names, "399", strict=True))})
    uses(0, 0, 0)
    pod_with_claim("claimed", deviceClassName="npu")
    pod("implicit", "deviceclass.resource.kubernetes.io/npu")
    bound("implicit")
    pod("explicit", "example.com/npu")
    bound("explicit")
    uses(3, 3, 3)
    (twin,) = claims_of("explicit")
    twin["metadata"].update(name="a-twin", resourceVersion="")
    output = cluster.kubectl("create", "-f", "-", stdin=json.dumps(twin), check=False)[1]
    contains(output, "exceeded quota: npu, requested: requests.example.com/npu=1")
    cluster.kubectl("delete", "pod", "implicit")
    uses(2, 2, 2)
    cluster.kubectl("delete", "deviceclass", "npu")
    uses(1, 2, 2)


def set_condition(name, *conditions):
    """One for each of the claim's first results."""
    results = eventually("results", lambda: get("resourceclaim", name)["status"]["allocation"]["devices"]["results"])
    devices = [{key: one[key] for key in {"driver", "pool", "device", "shareID"} & set(one)} for one in results]
    details = {"reason": "Test", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    for device, condition in zip(devices, conditions, strict=False):
        device["conditions"] = [{"type": condition, "status": "True", **details}]
    patch = {"status": {"devices": devices}}
    cluster.kubectl("patch", "resourceclaim", name, "--subresource=status", "--type=merge", "-p", json.dumps(patch))


def a_failed_device_is_released():
    late = {"bindsToNode": True, "bindingConditions": ["Attached"], "bindingFailureConditions": ["Broken"]}
    publish("fpga", *({"name": f"fpga-{i}", **late} for i in range(2)), where={"allNodes": True})
    pod_with_claim("late", deviceClassName="fpga")
    reports("late", "BindingConditionsPending")
    set_condition("late", "Broken")
    reports("late", "device binding failed: claim=late, reason=Test")
    eventually("a new allocation", lambda: set(get("resourceclaim", "late")["status"]) == {"allocation", "reservedFor"})


def every_share_of_a_device_has_its_own_conditions():
    late = {"bindingConditions": ["Attached"], "bindingFailureConditions": ["Broken"]}
    publish("vf", {"name": "vf-0", "allowMultipleAllocations": True, **late})
    requests = [{"name": name, "exactly": {"deviceClassName": "vf"}} for name in "ab"]
    create(DRA, "ResourceClaim", "shares", {"devices": {"requests": requests}})
    pod("shares", resourceClaims=[{"name": "r", "resourceClaimName": "shares"}])
    set_condition("shares", "Attached")
    pod_with_claim("witness", deviceClassName="vf")
    set_condition("witness", "Attached")
    bound("witness")
    reports("shares", "BindingConditionsPending")
    set_condition("shares", "Attached", "Attached")
    bound("shares")


def the_wait_for_a_device_times_out():
    pod("hasty", "example.com/fpga", schedulerName="impatient")
    reports("hasty", "device binding timeout")
    cluster.kubectl("delete", "pod", "hasty")
    eventually("no claim is left", lambda: not claims_of("hasty"))


def waiting_pods_are_bound_after_a_crash():
    def recorded():
        return get("pod", "cut")["status"]["extendedResourceClaimStatus"]["resourceClaimName"]

    pod("cut", "example.com/fpga")
    before = eventually("a claim", recorded)
    cluster.cluster("kill-member", "leader")
    cluster.cluster("up")
    eventually("the interrupted claim is replaced", lambda: recorded() != before, seconds=60)
    equal([claim["metadata"]["name"] for claim in claims_of("cut")], [recorded()])
    for name, claim in (("late", "late"), ("cut", recorded())):
        reports(name, "BindingConditionsPending")
        set_condition(claim, "Attached")
        node = bound(name)["spec"]["nodeName"]
        contains(json.dumps(get("resourceclaim", claim)["status"]["allocation"]["nodeSelector"]), node)


main(
    [
        a_new_class_backs_a_pending_extended_resource,
        the_device_passes_to_the_next_pod,
        simultaneous_pods_get_different_devices,
        claims_share_a_device_up_to_its_capacity,
        a_negative_share_adds_no_capacity,
        thousands_of_shares_do_not_hang_the_scheduler,
        quotas_count_each_device_once_under_all_its_names,
        a_failed_device_is_released,
        every_share_of_a_device_has_its_own_conditions,
        the_wait_for_a_device_times_out,
        waiting_pods_are_bound_after_a_crash,
        filter_timeout_limits_the_search_on_a_node,
    ]
)
