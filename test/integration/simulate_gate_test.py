#!/usr/bin/env python3
"""What `coxswain simulate check` judges, how it gates a change, and which cures it offers."""

import json

from harness import COXSWAIN, Cluster, contains, equal, main, run
from simulations import (
    ZONE,
    deployed,
    manifest,
    node,
    pdb,
    pod_of,
    running,
    service,
    simulate,
    spread,
    stored,
    tools_environment,
    workload,
    write,
)

NODES = [node(name, 64, **{ZONE: zone}) for name, zone in zip("abcd", "1123", strict=True)]


def check(objects: list, *flags: object, code: int = 1) -> dict:
    text = simulate("check", write("dump.json", objects), "-ojson", "--no-verify", "--nodes=1", *flags, code=code)
    return json.loads(text)["check"]


def rows(report: dict, part: str = "causes") -> dict:
    """The most serious finding of each workload, in their order."""
    out = {}
    for group in report[part]:
        for row in group["workloads"]:
            out.setdefault(row["name"].split("/")[-1], group | row)
    return out


def causes(report: dict) -> dict:
    return {name: (row["cause"], row["assumption"]) for name, row in rows(report).items()}


def budget(name: str, **spec: object) -> dict:
    return stored(pdb(name, **(spec or {"maxUnavailable": 1})))


def app(name: str, nodes: str, kind: str = "Deployment", container: dict | None = None, **metadata: dict) -> list:
    owner = workload(name, len(nodes), kind, volumes=[{"name": "v", "emptyDir": {}}])
    template = owner["spec"]["template"]
    template["spec"]["containers"][0] |= container or {}
    template["spec"]["tolerations"] = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}]
    for key, values in metadata.items():
        template["metadata"].setdefault(key, {}).update(values)
    return running(owner, nodes)


def webhook(name: str, apps: list, resource: str = "pods", **fields: object) -> dict:
    hook = {
        "name": name + ".example.com",
        "clientConfig": {"service": {"namespace": "default", "name": name}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}],
        "objectSelector": {"matchExpressions": [{"key": "app", "operator": "In", "values": apps}] if apps else []},
    }
    return manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", name, webhooks=[hook | fields])


def what_is_not_understood_does_not_pass() -> None:
    named = check([*NODES, *app("victoria-metrics", "c"), service("victoria-metrics")])
    equal(list(rows(named)), ["victoria-metrics"])
    rollout = workload("ro", 1) | {"apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"}
    file = write("rollout.json", [*NODES, *app("web", "acd"), budget("web"), rollout])
    output = run(COXSWAIN, "simulate", "check", file, "--no-verify", "--nodes=1", check=False)[1]
    contains(output, "INCONCLUSIVE")
    contains(output, "Rollout ro")


def each_group_of_pods_has_a_floor() -> None:
    objects = [*NODES, *app("zk", "abc", "StatefulSet", {"image": "example.com:5000/zookeeper:3"})]
    objects += app("unknown", "abc", "StatefulSet") + app("stated", "abc", "StatefulSet")
    objects[-4]["metadata"]["annotations"] = {"objective.coxswain.io/minAvailable": "1"}
    objects += [*app("lopsided", "aaac"), budget("lopsided"), *app("even", "abccdd"), budget("even")]
    objects += running(workload("edge", 0, "DaemonSet", nodeSelector={ZONE: "1"}), "ab")
    objects += [service("edge", type="LoadBalancer"), *app("dns", "c"), service("dns", ports=[{"port": 53}])]
    objects += [*app("lonely", "c"), service("lonely", ports=[{"name": "metrics", "port": 80}])]
    for on in "acd":
        objects += [*app("mon-" + on, on, labels={"tier": "mon"}), service("mon-" + on)]
    objects.append(budget("mon", minAvailable=2, selector={"matchLabels": {"tier": "mon"}}))
    objects += [*app("db", "acd", "StatefulSet"), budget("db")]
    objects.append(service("primary", selector={"statefulset.kubernetes.io/pod-name": "db-0"}))
    report = check(objects)
    wanted = {"dns": "one-replica", "edge": "one-zone", "db": "one-pod", "zk": "quorum", "lopsided": "below-floor"}
    ranked = [(name, (cause, None)) for name, cause in wanted.items()]
    equal(list(causes(report).items()), [*ranked, ("unknown", ("quorum", "quorum"))])
    equal(set(rows(report, "notes")), {"even", "lonely", "mon-a", "mon-c", "mon-d"})
    equal(report["coverage"]["workloads"], 12, "with the DaemonSet")
    equal(causes(check([*NODES[:2], *app("web", "aaab"), budget("web")])), {"web": ("below-floor", None)})


def a_webhook_that_is_down_rejects_what_it_matches() -> None:
    objects = [*NODES, *app("own", "a"), service("own"), webhook("own", ["own"])]
    conditions = [{"name": "a", "expression": "true"}]
    for name, fields in {
        "closed": {},
        "open": {"failurePolicy": "Ignore"},
        "maybe": {"matchConditions": conditions},
    }.items():
        objects += [*app(name, "acd"), budget(name), service(name + "-hook"), webhook(name + "-hook", [name], **fields)]
    found = rows(check(objects))
    equal({name: row["assumption"] for name, row in found.items()}, {"own": None, "closed": None, "maybe": "webhooks"})
    equal((found["own"]["recovers"], found["own"]["effect"]), (False, "webhook"))
    contains(found["closed"]["detail"], "Service default/closed-hook has no ready pod")
    evictions = [*NODES, *app("web", "acd"), budget("web"), service("hook"), webhook("hook", [], "pods/eviction")]
    equal(causes(check(evictions)), {"web": ("webhook", None)})


def pools_grow_as_the_dump_allows() -> None:
    def karpenter(cpu: int) -> dict:
        return manifest("karpenter.sh/v1", "NodePool", "main", spec={"limits": {"cpu": cpu}})

    nodes = [node(name, 1, **{"karpenter.sh/nodepool": "main"}) for name in "ab"]
    full = [*app("web", "ab"), budget("web")]
    check([*nodes, *full, karpenter(3)], code=0)
    equal(causes(check([*nodes, *full, karpenter(2)])), {"web": ("no-room", None)})
    equal(causes(check([*nodes, *full], code=3)), {"web": ("no-room", "autoscaler")})
    held = app("web", "ab", annotations={"karpenter.sh/do-not-disrupt": "true"})
    equal(causes(check([*nodes, *held, budget("web"), karpenter(9)])), {"web": ("do-not-disrupt", None)})
    scaler = app(
        "scaler", "b", container={"image": "cluster-autoscaler:1", "args": ["--nodes=1:3:main"], "resources": {}}
    )
    check([*(node(name, 1, agentpool="main") for name in "ab"), *full, *scaler], code=0)


def a_finding_that_rests_on_an_assumption_is_inconclusive() -> None:
    owner, template = stored(manifest("example.com/v1", "Database", "pg")), workload("pg", 1)["spec"]["template"]
    objects = [*NODES, *(pod_of(template, "pg-" + on, on, owner) for on in "ac"), budget("pg", minAvailable=2)]
    equal(causes(check(objects, code=3)), {"pg": ("pdb-blocks", "operators")})
    equal(rows(check(objects, "--assume=operators"))["pg"]["managedBy"], "Database pg")


def every_node_that_a_workload_depends_on_is_tried() -> None:
    objects = [node("spare")]
    for name in "abc":
        objects += [node(name), *app(name, name * 2), budget(name)]
    report = check(objects)
    equal((sorted(rows(report)), report["coverage"]["nodesTried"], report["coverage"]["nodes"]), (list("abc"), 3, 4))


def only_what_is_new_and_in_scope_fails() -> None:
    old = [*NODES[2:], *app("old", "c"), service("old")]
    baseline = write("baseline.json", simulate("check", write("old.json", old), "-ojson", "--no-verify", code=1))
    check(old, "--baseline", baseline, code=0)
    equal(list(rows(check([*old, *app("new", "d"), service("new")], "--baseline", baseline))), ["new"])
    team = [*app("web", "cd"), budget("web")]
    for one in team:
        one["metadata"]["namespace"] = "team-a"
    check([*old, *team, budget("old", minAvailable=1)], "-n", "team-*", code=0)
    check(old + team, "--max-downtime=10m", code=0)
    for objective, code in ({"ignore": True}, 0), ({"maxDowntime": "1m"}, 1):
        scenario = write("gate.json", {"objectives": [{"match": "Deployment */old", **objective}]})
        check(old + team, "--scenario", scenario, "--max-downtime", "10m" if code else "0s", code=code)
    [row] = check(NODES[2:] + team, "--scenario", write("gate.json", {"expect": "evictedPods==0"}))["expectations"]
    equal((row["holds"], row["trial"]), (False, "pool nodes is upgraded"))


def a_mistake_in_the_gate_is_an_error() -> None:
    objects = NODES + app("web", "a")
    for flags, error in (
        (["-n", "shpo"], "--namespace shpo"),
        (["--baseline", write("empty.json", {})], "--baseline"),
        (["--scenario", write("typo.json", {"objectives": {"match": "web", "ignore": True}})], "typo.json:1"),
        (["--scenario", write("zero.json", {"objectives": {"match": "*", "minAvailable": 0}})], "minAvailable"),
    ):
        contains(simulate("check", write("dump.json", objects), *flags, code=2), error)
    objects[len(NODES)]["metadata"]["annotations"] = {"objective.coxswain.io/minimum": "1"}
    contains(simulate("check", write("dump.json", objects), code=2), "objective.coxswain.io/minimum")


def no_cure_loses_data_or_is_reverted() -> None:
    apps = {name: app(name, "a") for name in ("recreated", "owned")}
    apps["recreated"][0]["spec"]["strategy"] = {"type": "Recreate"}
    stored(apps["owned"][0], stored(manifest("example.com/v1", "Console", "main")))
    apps["redis"] = [*app("redis", "a", container={"image": "redis:7"}), budget("redis", maxUnavailable=0)]
    apps["files"] = app("files", "ab", container={"volumeMounts": [{"name": "v", "mountPath": "/data"}]})
    report = check([*NODES, *(one for name, objects in apps.items() for one in [*objects, service(name)])])
    equal({name: row["commands"] for name, row in rows(report).items()}, {name: [] for name in apps})
    equal({group["outcome"] for group in report["causes"]}, {"no safe cure"})
    equal((rows(report)["owned"]["managedBy"], rows(report)["files"]["losesData"]), ("Console main", True))
    quota = stored(manifest("v1", "ResourceQuota", "team", spec={"hard": {"pods": 2}}))
    contains(rows(check([*NODES, *app("web", "acd"), budget("web"), quota]))["web"]["detail"], "exceeded quota: team")


def no_cure_scales_against_an_autoscaler_or_without_an_election() -> None:
    flags = {"a-operator": [], "b-controller": ["--leader-elect=false"], "c-controller": ["--leader-elect"]}
    scaler = {"image": "cluster-proportional-autoscaler:1", "command": ["/run", "--target=Deployment/dns"]}
    objects = [*NODES[2:], *app("scaler", "c", container=scaler)]
    for name in *flags, "dns", "queue":
        objects += [*app(name, "c", container={"args": flags.get(name, [])}), service(name)]
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "queue"}, "maxReplicas": 5}
    keda = stored(manifest("keda.sh/v1alpha1", "ScaledObject", "queue"))
    objects.append(stored(manifest("autoscaling/v2", "HorizontalPodAutoscaler", "queue", spec=spec), keda))
    found = rows(check(objects))
    equal([name for name, row in found.items() if row["commands"]], ["c-controller"])
    equal([found[name]["managedBy"] for name in ("dns", "queue")], ["Deployment default/scaler", "ScaledObject queue"])


def the_loss_of_unready_pods_is_no_finding() -> None:
    bare = pod_of(workload("bare", 1)["spec"]["template"], "bare", "c", ready=False)
    ordered = running(workload("db", 2, "StatefulSet"), "cd", ready=False)
    check([*NODES[2:], *app("web", "cd"), budget("web"), bare, *ordered], code=0)


def static_pods_show_the_control_plane_of_a_dump_without_nodes() -> None:
    server = pod_of(workload("server", 1)["spec"]["template"], "kube-apiserver-a", "a", NODES[0])
    server["metadata"] |= {"namespace": "kube-system", "annotations": {"kubernetes.io/config.mirror": "hash"}}
    equal(list(rows(check([server, *app("web", "ab"), budget("web")]))), ["control plane"])


def the_printed_commands_cure_a_live_cluster() -> None:
    objects = [workload("cart", 1), service("cart"), workload("pay", 2), pdb("pay", minAvailable=2)]
    pool = "--node-pool={name: main, count: 3, zones: [a, b, c]}"
    cluster = Cluster("--members=1", pool, "--manifests", write("live.json", objects))
    flags = ["check", "--kubeconfig", cluster.kubeconfig, "--no-verify", "--nodes=1", "--all"]
    for code in 1, 0:
        for name in "cart", "pay":
            cluster.kubectl("rollout", "status", "deployment/" + name)
        commands = [line for line in simulate(*flags, code=code).splitlines() if " kubectl " in line]
        run("sh", "-ec", "\n".join(commands), env=tools_environment() | {"KUBECONFIG": cluster.kubeconfig})


def a_chart_runs_on_the_default_cluster() -> None:
    test = manifest("v1", "Pod", "test", spec={"containers": [{"name": "c", "image": "i"}]})
    test["metadata"]["annotations"] = {"helm.sh/hook": "test"}
    chart = [
        workload("web", 3, **spread("web")),
        pdb("web", maxUnavailable=1),
        test,
        manifest("v1", "ConfigMap", "Not_Valid"),
    ]
    text = run(COXSWAIN, "simulate", "check", "-", "--nodes=1", stdin="\n---\n".join(map(json.dumps, chart)))
    for part in "PASS: ", "the default cluster: 6 nodes", "a sample of 1 of 6 nodes", "ConfigMap Not_Valid":
        contains(text, part)
    pinned = workload("pinned", 2, nodeSelector={"kubernetes.io/hostname": "absent"})
    equal(causes(check([pinned], code=3)), {"pinned": ("unschedulable", "nodes")})


def every_run_ends() -> None:
    web, copy = deployed("web", "acd"), stored(workload("copy", 0))
    copy["metadata"]["uid"] = web[0]["metadata"]["uid"]
    check([*NODES, copy, *web, budget("web")], code=0)
    spec = {"resourceRef": {"apiGroup": "v1", "kind": "Node"}, "selector": {}}
    spec["next"] = {"statusTemplate": "nodeInfo: {bootID: '{{ Now }}'}"}
    stage = write("stage.json", manifest("kwok.x-k8s.io/v1alpha1", "Stage", "spin", spec=spec))
    scenario = write("spin.json", {"stages": str(stage), "nodes": {"name": "busy", "count": 1}})
    contains(simulate("check", "--scenario", scenario, code=2), "/busy-0 was written")


main(
    [
        each_group_of_pods_has_a_floor,
        what_is_not_understood_does_not_pass,
        a_webhook_that_is_down_rejects_what_it_matches,
        pools_grow_as_the_dump_allows,
        a_finding_that_rests_on_an_assumption_is_inconclusive,
        every_node_that_a_workload_depends_on_is_tried,
        only_what_is_new_and_in_scope_fails,
        a_mistake_in_the_gate_is_an_error,
        no_cure_loses_data_or_is_reverted,
        no_cure_scales_against_an_autoscaler_or_without_an_election,
        the_loss_of_unready_pods_is_no_finding,
        static_pods_show_the_control_plane_of_a_dump_without_nodes,
        the_printed_commands_cure_a_live_cluster,
        a_chart_runs_on_the_default_cluster,
        every_run_ends,
    ]
)
