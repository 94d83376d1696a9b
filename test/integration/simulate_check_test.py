#!/usr/bin/env python3
"""`coxswain simulate check` and `size`."""

import json

from harness import contains, equal, main
from simulations import (
    EXAMPLES,
    ZONE,
    deployed,
    manifest,
    node,
    pdb,
    running,
    runs_of,
    service,
    simulate,
    stored,
    workload,
    write,
)

NODES = [node(name, **{ZONE: zone}) for name, zone in zip("abcd", "1123", strict=True)]
NO_PDBS = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudgetList", "items": []}


def check(objects, *flags, code=1):
    return json.loads(simulate("check", write("dump.json", objects), "-o", "json", *flags, code=code))


def outcomes(report):
    groups = report["check"]["causes"]
    return {(g["cause"], row["name"].split("/")[-1]): g["outcome"] for g in groups for row in g["workloads"]}


def the_example_has_four_weak_workloads_and_their_cures_work():
    first = simulate("check", EXAMPLES / "shop", "-o", "json", code=1)
    equal(simulate("check", EXAMPLES / "shop", "-o", "json", code=1), first)
    report = json.loads(first)
    for finding in (("no-room", "web"), ("pdb-blocks", "payments"), ("one-replica", "cart")):
        equal(outcomes(report)[finding], "verified")
    equal(outcomes(report)["zonal-volume", "db"], "no safe cure")
    contains(report["check"]["cured"]["answer"], "trials failed: 1 workload went down.")
    # A user can repeat a trial, with and without the cures.
    trial = next(run["scenario"] for run in report["runs"] if run["name"] == "zone a fails")
    runs_of(write("trial.json", trial), "--cluster", EXAMPLES / "shop", code=1)
    trial["steps"][0]["at"] = "5m"
    trial["steps"][:0] = [step for step in report["check"]["changes"] if "addNodes" in step]
    [cured] = runs_of(write("trial.json", trial | {"expect": []}), "--cluster", EXAMPLES / "shop")
    assert "no-room" not in [group["cause"] for group in cured["causes"]], cured["causes"]


def a_sound_cluster_passes_if_its_pdbs_are_known():
    objects = NODES + deployed("web", "acd")
    equal(check(objects, code=3)["check"]["verdict"], "INCONCLUSIVE")
    check([*objects, pdb("web", maxUnavailable=1)], code=3)
    check([*objects, NO_PDBS], code=3)
    check([*objects, NO_PDBS], "--assume=timing", code=0)
    report = check([*objects, stored(pdb("web", maxUnavailable=1))], "--nodes", 1, code=0)
    trials = ["pool nodes is upgraded", "zone 1 fails", "zone 2 fails", "zone 3 fails", "node a fails"]
    equal([run["name"] for run in report["runs"]], trials)


def a_cure_that_does_not_work_is_not_verified():
    pinned = running(workload("pinned", 2, nodeSelector={ZONE: "1"}), "ab")
    objects = NODES + pinned + deployed("zone", "ab") + deployed("node", "cc")
    found = outcomes(check(objects))
    wanted = {("one-zone", "pinned"): "not enough", ("one-zone", "zone"): "verified"}
    wanted |= {("one-node", "node"): "verified", ("no-pdb", "node"): "verified"}
    equal({key: found[key] for key in wanted}, wanted)
    equal(set(outcomes(check(objects, "--no-verify")).values()), {"not simulated"})


def the_only_node_needs_a_second_and_a_stuck_pod_is_named():
    equal(outcomes(check([node("a", agentpool="managed"), *deployed("web", "a")]))["no-room", "web"], "verified")
    web = deployed("web", "acd")
    web[2]["metadata"]["finalizers"] = ["example.com/hold"]
    equal(outcomes(check(NODES + web)), {("terminating", "web"): "not simulated"})


def crash_loops_and_a_lopsided_control_plane_are_found():
    roles = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    servers = [node(name, 0, **roles, **{ZONE: zone}) for name, zone in zip("xyz", "112", strict=True)]
    broken = [*deployed("broken", "ac", ready=False), stored(pdb("broken", minAvailable=1))]
    report = check(servers + NODES + broken + deployed("web", "acd"))
    equal(outcomes(report), {("control-plane", "control plane"): "verified", ("pdb-blocks", "broken"): "verified"})
    contains(report["check"]["causes"][0]["cure"], "Add 2 control-plane nodes")


def a_change_of_placement_repairs_no_failing_pod():
    database = running(workload("db", 2, "StatefulSet"), "ac")
    database[-1]["status"]["conditions"][-1]["status"] = "False"
    database[-1]["status"]["containerStatuses"] = [{"name": "c", "restartCount": 9}]
    report = check([*NODES, *database, NO_PDBS])
    equal(("verified" in outcomes(report).values(), report["check"]["cured"]["verdict"]), (False, "FAIL"))
    web = deployed("web", "ac")
    web[-1]["status"] = database[-1]["status"]
    equal(set(outcomes(check([*NODES, *web, NO_PDBS])).values()), {"inconclusive"})


def a_small_full_pool_has_no_room_however_long_its_pods_tolerate_a_failure():
    large = [node(f"large-{i}", 16, pool="large") for i in range(6)]
    web = [*deployed("web", [f"large-{i % 6}" for i in range(18)]), stored(pdb("web", maxUnavailable=1))]
    edge = [node(name, 2, pool="edge") for name in "xy"]
    wait = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}
    for seconds in 300, 3600:
        pod = {"nodeSelector": {"pool": "edge"}, "tolerations": [wait | {"tolerationSeconds": seconds}]}
        ingress = [*running(workload("ingress", 4, **pod), "xxyy"), stored(pdb("ingress", maxUnavailable=1))]
        report = check(large + edge + web + ingress, "--upgrade=replace", "--no-verify")
        equal(outcomes(report), {("no-room", "ingress"): "not simulated"})


def a_cure_names_each_change_that_it_needs():
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    hpa = manifest(
        "autoscaling/v2", "HorizontalPodAutoscaler", "web", spec={"scaleTargetRef": target, "maxReplicas": 1}
    )
    [group] = check([*NODES, *deployed("web", "a"), service("web"), stored(hpa)], "--no-verify")["check"]["causes"]
    contains(group["cure"], "Raise its HPA's minReplicas and maxReplicas to 2.")
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "absent"}}]
    [group] = check([*NODES, workload("web", 2, volumes=volumes)])["check"]["causes"]
    contains(group["cure"], 'persistentvolumeclaim "absent" not found')


def no_cure_is_needless():
    roles = {"node-role.kubernetes.io/control-plane": "", "node-role.kubernetes.io/etcd": ""}
    report = check([node("a", **roles), *deployed("dns", "aa"), service("dns"), NO_PDBS], "--nodes=1")
    equal((report["check"]["cured"]["nodesAdded"], outcomes(report)["no-room", "dns"]), (2, "verified"))
    objects = [*NODES[1:], service("front", selector={"tier": "front"}), NO_PDBS]
    for name in "blue", "green":
        owner = workload(name, 1)
        owner["spec"]["template"]["metadata"]["labels"]["tier"] = "front"
        objects += running(owner, "c")
    report = check(objects, "--nodes=1")["check"]
    equal(([step["scale"]["name"] for step in report["changes"] if "scale" in step]), ["green"])
    equal(report["cured"]["verdict"], "PASS")


def a_node_needs_no_hostname_label():
    nodes = [node(name, 1, **{ZONE: name}) for name in "abc"]
    for one in nodes:
        del one["metadata"]["labels"]["kubernetes.io/hostname"]
    report = check([*nodes, *deployed("web", "abc"), stored(pdb("web", maxUnavailable=1))])
    equal(outcomes(report), {("no-room", "web"): "verified"})


def names_stay_text_in_markdown():
    pods = deployed("web", "a")[2:]
    pods[0]["metadata"]["ownerReferences"][0] |= {"kind": "Odd", "name": "a`<b>@all\n# x"}
    text = simulate("check", write("dump.json", [*NODES, *pods, service("web")]), "--markdown", code=1)
    assert text.startswith("### FAIL: "), text
    contains(text, "- `` Odd default/a`<b>@all?# x `` stays down")
    cart = write("dump.json", [*NODES, *deployed("cart", "a"), service("cart")])
    contains(simulate("check", cart, "--markdown", "--no-verify", "--nodes=1", code=1), "\n    - `kubectl -n default")


def size_finds_the_cheapest_pools():
    # A small node holds two of the nine large pods, and a large node five. One node is lost.
    size = json.loads(simulate("size", EXAMPLES / "sizing/scenario.yaml", "-o", "json", "--seeds", 2))["size"]
    equal((size["pools"], size["costPerHour"]), ({"small": 0, "large": 3}, 1.14))
    scenario = {"duration": "1m", "cluster": str(write("web.json", workload("web", 5))), "expect": "no-outage"}
    pool = {"name": "n", "max": 8, "capacity": {"cpu": 2}}
    contains(simulate("size", write("size.json", scenario | {"nodes": pool}), code=2), "nodes: size needs its price")
    path = write("size.json", scenario | {"nodes": pool | {"price": 2}})
    contains(simulate("size", path), "PASS: 3 nodes in n, for 6 per hour")
    contains(simulate("size", path, "--expect", "readyPods==6", code=1), "Even the largest pools fail")


main(
    [
        the_example_has_four_weak_workloads_and_their_cures_work,
        a_sound_cluster_passes_if_its_pdbs_are_known,
        a_cure_that_does_not_work_is_not_verified,
        crash_loops_and_a_lopsided_control_plane_are_found,
        the_only_node_needs_a_second_and_a_stuck_pod_is_named,
        a_change_of_placement_repairs_no_failing_pod,
        a_small_full_pool_has_no_room_however_long_its_pods_tolerate_a_failure,
        a_cure_names_each_change_that_it_needs,
        no_cure_is_needless,
        a_node_needs_no_hostname_label,
        names_stay_text_in_markdown,
        size_finds_the_cheapest_pools,
    ]
)
