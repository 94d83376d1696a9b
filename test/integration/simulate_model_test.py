#!/usr/bin/env python3
"""`coxswain simulate`: what it learns from a dump, and when it withholds a PASS."""

from harness import equal, main
from simulations import (
    ZONE,
    condition,
    deployed,
    left_out,
    manifest,
    node,
    pdb,
    play,
    pod_of,
    running,
    stored,
    summarizes,
    workload,
)

TWO = [node("a"), node("b")]
DRAIN = [{"drain": {"name": "a", "timeout": "5m"}}]
WEB = {"kind": "Deployment", "name": "web"}
CLAIM = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]


def replay(objects, steps, *flags, **fields):
    return play(objects, steps, *flags, nodes=[], **fields)


def decisive(result):
    return [row["assumption"] for row in result["leftOut"] if row.get("decisive")]


def update(**container):
    return {"patch": {**WEB, "with": {"spec": {"template": {"spec": {"containers": [{"name": "c", **container}]}}}}}}


def replacements_have_what_admission_added_unless_the_template_changes_it():
    web = deployed("web", "aab")
    for pod in web[2:]:
        pod["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1200m"
        pod["spec"]["containers"].append({"name": "proxy", "image": "i", "resources": {"requests": {"cpu": "200m"}}})
        pod["spec"]["nodeSelector"] = {"mesh": "on"}
    nodes = [node("a", mesh="on"), node("b", mesh="on"), node("c")]
    summarizes(replay(nodes + web, DRAIN), readyPods=2, pendingPods=1)
    smaller = update(resources={"requests": {"cpu": "500m"}})
    summarizes(replay(nodes + web, [smaller, {"at": "2m", **DRAIN[0]}]), readyPods=3)


def times_come_from_history_probes_and_hooks():
    equal(round(replay(TWO + deployed("web", "a", start=40), DRAIN)["summary"]["maxDownSeconds"]), 40)
    slow = workload("web", 1, terminationGracePeriodSeconds=90)
    slow["spec"]["template"]["spec"]["containers"][0] |= {
        "readinessProbe": {"tcpSocket": {"port": 80}, "initialDelaySeconds": 120},
        "lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", "sleep 60"]}}},
    }
    result = replay(TWO + running(slow, "a"), DRAIN)
    equal([round(result["summary"]["maxDownSeconds"]), round(result["steps"][0]["finished"], -1)], [120, 60])


def failing_pods_stay_so_until_their_template_changes():
    objects = TWO + deployed("web", "ab", ready=False)
    summarizes(replay([*objects, pdb("web", minAvailable=1)], DRAIN), evictedPods=0, unfinishedSteps=1)
    summarizes(replay(objects, DRAIN), evictedPods=1, runningPods=2, readyPods=0, downWorkloads=0)
    summarizes(replay(objects, [update(image="fixed")]), readyPods=2)
    summarizes(replay(objects, [], healPods=True), readyPods=2)


def a_dump_without_steps_stays_as_it_is_or_the_report_says_where_not():
    job = workload("job", 1, "Job", restartPolicy="Never") | {"apiVersion": "batch/v1"}
    web = deployed("web", "ab")
    del web[1]
    objects = [*TWO, *web, *running(job, "a")]
    objects += running(workload("db", 2, "StatefulSet"), "ab") + running(workload("agent", 2, "DaemonSet"), "ab")
    result = replay(objects, [], expect="readyPods==7")
    equal([row for row in result["leftOut"] if "assumption" in row], [])
    result = replay(TWO + deployed("web", "aab")[:-1], DRAIN, expect="no-pending-pods", code=3)
    equal(left_out(result), {"Deployment default/web (2/2 ready in the dump, then 3/3)"})


def a_released_pod_stops_counting_for_its_owner():
    release = {"patch": {"kind": "Pod", "name": "web-0", "with": {"metadata": {"labels": {"app": "debug"}}}}}
    summarizes(replay(TWO + deployed("web", "a"), [release]), downWorkloads=1, readyPods=2)


def a_node_under_pressure_takes_no_pods():
    full = node("b")
    full["status"]["conditions"].append(condition("DiskPressure"))
    summarizes(replay([node("a"), full, *deployed("web", "a")], DRAIN), pendingPods=1)


def an_operators_pod_is_copied_and_casts_doubt_only_if_it_is_disturbed():
    owner = stored(manifest("example.com/v1", "Database", "db"))
    pods = [pod_of(workload("db", 1)["spec"]["template"], f"db-{on}", on, owner) for on in "ab"]
    budget = stored(pdb("db", maxUnavailable=1)) | {"status": {"expectedPods": 2, "desiredHealthy": 1}}
    objects = [*TWO, node("c"), budget, *pods]
    result = replay(objects, DRAIN, expect="no-outage", code=3)
    equal((result["verdict"], result["passed"], decisive(result)), ("INCONCLUSIVE", False, ["operators"]))
    summarizes(result, evictedPods=1, readyPods=2)
    replay(objects, DRAIN, "--assume", "operators", expect="no-outage")
    replay(objects, [{"drain": {"name": "c"}}], expect="no-outage")


def absence_is_not_success():
    def failed(*args, **fields):
        return [row["expect"] for row in replay(*args, code=1, **fields)["expectations"] if not row["holds"]]

    bare = pod_of(workload("bare", 1)["spec"]["template"], "bare", "a")
    equal(failed([*TWO, bare], DRAIN, expect="no-pending-pods"), ["no-missing-pods"])
    replay([*TWO, bare], DRAIN, expect="missingPods<=1")
    web = TWO + deployed("web", "ab")
    equal(failed(web, [update(resources={"requests": {"cpu": 9}})], expect="no-outage"), ["rollouts-finish"])
    equal(failed(web, DRAIN, expect="pdbs-hold"), ["pdbs-hold"])
    equal(failed(web, [{"fail": {"name": "a"}}], expect="no-pending-pods", duration="30s"), ["no-missing-pods"])
    equal(failed([*web, pdb("web", minAvailable=2)], DRAIN, expect="no-outage"), ["steps-finish"])
    equal(failed([*TWO, workload("large", 9)], [], expect="workloads-survive"), ["workloads-survive"])
    equal(decisive(replay(TWO + web[4:], DRAIN, expect="no-outage", code=3)), ["owners"])
    equal(failed([*web, workload("unfit", 1, nodeSelector={"no": "node"})], [], expect="no-outage"), ["no-outage"])
    equal(decisive(replay(web, DRAIN, expect="steps-finish", code=3)), ["pdbs"])
    equal(decisive(replay(web[2:], DRAIN, expect="no-outage", code=3)), ["nodes"])
    stuck = deployed("web", "ab")
    stuck[0]["spec"]["template"]["spec"]["nodeSelector"] = {"no": "node"}
    equal(decisive(replay(TWO + stuck, [], expect="rollouts-finish", code=3)), ["drift"])
    stuck = running(workload("db", 2, "StatefulSet"), "ab")
    stuck[0]["spec"]["template"]["spec"]["nodeSelector"] = {"no": "node"}
    stuck[0]["status"] = {"replicas": 2, "currentRevision": "db-h", "updateRevision": "db-new"}
    equal(decisive(replay(TWO + stuck, [], expect="rollouts-finish", code=3)), ["drift"])
    lacking = running(workload("web", 2, volumes=CLAIM, priorityClassName="gold", runtimeClassName="safe"), "ab")
    equal(decisive(replay(TWO + lacking, DRAIN, expect="no-pending-pods", code=3)), ["volumes"])


def a_local_volume_does_not_move_to_a_new_node():
    rule = {"key": "example.com/disk", "operator": "In", "values": ["id-a"]}
    spec = {"capacity": {"storage": 1}, "accessModes": ["ReadWriteOnce"], "local": {"path": "/disk"}}
    spec["nodeAffinity"] = {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}
    spec["claimRef"] = {"namespace": "default", "name": "data", "uid": "claim"}
    volume = stored(manifest("v1", "PersistentVolume", "disk", spec=spec, status={"phase": "Bound"}))
    objects = [node("a", **{rule["key"]: "id-a"}), volume, *running(workload("db", 1, volumes=CLAIM), "a")]
    result = replay(objects, [{"drain": {"name": "a", "then": "replace"}}])
    summarizes(result, readyNodes=1, pendingPods=1)
    equal([group["cause"] for group in result["causes"]], ["local-volume"])


def a_volume_attaches_to_one_node_at_a_time():
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    objects = [*TWO, manifest("v1", "PersistentVolumeClaim", "data", spec=spec), workload("web", 1, volumes=CLAIM)]
    added = {"addNodes": {"name": "new", "count": 1}}
    summarizes(replay(objects, [added, {"drain": {"name": list("ab")}}]), readyPods=1)
    result = replay(objects, [added, {"cordon": {"name": list("ab")}}, update(image="next")])
    summarizes(result, unfinishedRollouts=1, pendingPods=1)


def a_provisioned_volume_attaches_as_its_driver_does() -> None:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}, "storageClassName": "nfs"}
    objects = [node("a"), manifest("v1", "PersistentVolumeClaim", "data", spec=spec), workload("web", 1, volumes=CLAIM)]
    objects.append(manifest("storage.k8s.io/v1", "StorageClass", "nfs", provisioner="nfs.csi.k8s.io"))
    steps = [{"addNodes": {"name": "new", "count": 1}}, {"cordon": {"name": "a"}}, update(image="next")]
    for attaches in True, False:
        driver = manifest("storage.k8s.io/v1", "CSIDriver", "nfs.csi.k8s.io", spec={"attachRequired": attaches})
        summarizes(replay([*objects, driver], steps), unfinishedRollouts=int(attaches), pendingPods=int(attaches))


def a_missing_owner_replaces_the_pods_of_a_missing_node() -> None:
    pods = [deployed("web", ["gone"])[-1], running(workload("db", 1, "StatefulSet"), ["gone"])[-1]]
    summarizes(replay(TWO + pods, []), readyPods=2)


def without_a_quorum_nothing_is_replaced():
    roles = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    objects = [*(node(name, 0, **roles) for name in "xyz"), *TWO, *deployed("web", "a")]
    summarizes(replay(objects, [{"fail": {"name": list("xa")}}]), startedPods=1, controlPlaneDownSeconds=0)
    steps = [{"fail": {"name": list("xya")}}]
    summarizes(replay(objects, steps, expect="deployments-available", code=1), startedPods=0, downWorkloads=1)
    result = replay(objects, [*steps, {"at": "5m", "recover": {"name": "y"}}])
    equal([round(result["summary"][name]) for name in ("startedPods", "controlPlaneDownSeconds")], [1, 300])


def an_hpa_follows_the_load():
    metric = {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}}
    spec = {"scaleTargetRef": WEB | {"apiVersion": "apps/v1"}, "maxReplicas": 8}
    spec["metrics"] = [{"type": "Resource", "resource": metric}]
    used = [{"type": "Resource", "resource": {"name": "cpu", "current": {"averageValue": "500m"}}}]
    status = {"currentReplicas": 2, "currentMetrics": used}
    hpa = stored(manifest("autoscaling/v2", "HorizontalPodAutoscaler", "web", spec=spec, status=status))
    steps = [{"at": "5m", "load": {**WEB, "factor": 2}}, {"at": "15m", "load": {**WEB, "cpu": "1500m"}}]
    result = replay([*TWO, hpa, *deployed("web", "ab")], steps, duration="30m")
    equal(result["timeline"]["readyPods"][20::80], [2, 4, 3])


def pools_grow_and_shrink_and_are_paid_for():
    pools = [
        {"name": "small", "min": 1, "max": 3, "price": 1, "bootTime": "3m", "capacity": {"cpu": 2}},
        {"name": "large", "max": 9, "price": 10, "capacity": {"cpu": 16}},
    ]
    steps = [{"scale": {**WEB, "replicas": 6}}, {"at": "20m", "scale": {**WEB, "replicas": 1}}]
    result = play([workload("web", 1)], steps, nodes=pools, duration="1h")
    equal([(pool["peakNodes"], pool["nodes"]) for pool in result["pools"]], [(3, 1), (0, 0)])
    # One node for the hour, and two from their boot until they have been unneeded for ten minutes.
    equal([round(result["summary"]["cost"], 1), result["summary"]["maxWaitSeconds"] // 20], [1.9, 9])


def the_autoscaler_avoids_a_failed_zone_and_keeps_pinned_pods():
    nodes = [node(name, 2, **{ZONE: name}) for name in "ab"]
    pool = {"name": "all", "selector": "", "max": 9}
    result = play(nodes + deployed("web", "aabb"), [{"fail": {"name": "a"}}], nodes=pool)
    equal({row["name"]: row["zone"] for row in result["nodes"]}, {"a": "a", "b": "b", "all-0": "b"})
    for more, left in (([], 1), ([pdb("web", minAvailable=2)], 2)):
        summarizes(play(TWO + deployed("web", "ab") + more, [], nodes=pool, duration="30m"), readyNodes=left)


def a_projected_token_needs_no_service_account():
    token = [{"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}]
    web = workload("web", 1, volumes=token)
    result = play([web, manifest("v1", "Pod", "bare", spec=web["spec"]["template"]["spec"])], [], duration="0.01d")
    summarizes(result, readyPods=2)


main(
    [
        replacements_have_what_admission_added_unless_the_template_changes_it,
        times_come_from_history_probes_and_hooks,
        failing_pods_stay_so_until_their_template_changes,
        a_dump_without_steps_stays_as_it_is_or_the_report_says_where_not,
        a_released_pod_stops_counting_for_its_owner,
        a_node_under_pressure_takes_no_pods,
        an_operators_pod_is_copied_and_casts_doubt_only_if_it_is_disturbed,
        absence_is_not_success,
        a_local_volume_does_not_move_to_a_new_node,
        a_provisioned_volume_attaches_as_its_driver_does,
        a_missing_owner_replaces_the_pods_of_a_missing_node,
        without_a_quorum_nothing_is_replaced,
        a_volume_attaches_to_one_node_at_a_time,
        an_hpa_follows_the_load,
        pools_grow_and_shrink_and_are_paid_for,
        the_autoscaler_avoids_a_failed_zone_and_keeps_pinned_pods,
        a_projected_token_needs_no_service_account,
    ]
)
