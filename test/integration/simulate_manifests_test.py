#!/usr/bin/env python3
"""`coxswain simulate check` on manifests: what loads, what is covered, and which guesses give no certain verdict."""

import json

from harness import COXSWAIN, contains, equal, main, run
from simulations import (
    HERE,
    ZONE,
    left_out,
    manifest,
    node,
    pdb,
    play,
    running,
    service,
    simulate,
    spread,
    stored,
    summarizes,
    tools_environment,
    workload,
    write,
)

QUICKLY = ("--no-verify", "--nodes=1")
NODES = [node(name, 64, **{ZONE: name}) for name in "abc"]


def check(objects: list, *flags: object, code: int) -> dict:
    return json.loads(simulate("check", write("chart.json", objects), "-ojson", *QUICKLY, *flags, code=code))["check"]


def baseline_of(objects: list, code: int) -> str:
    report = simulate("check", write("main.json", objects), "-ojson", *QUICKLY, code=code)
    return f"--baseline={write('baseline.json', report)}"


def findings(report: dict) -> set:
    rows = [(group["cause"], row) for group in report["causes"] for row in group["workloads"]]
    return {(cause, row["name"].replace("default/", ""), row["assumption"]) for cause, row in rows}


def gaps(report: dict) -> dict:
    return {row["name"].replace("default/", ""): row["why"] for row in report["coverage"]["notJudged"]}


def front(name: str) -> dict:
    return manifest("v1", "Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80}]})


def sound(name: str, replicas: int = 3, kind: str = "Deployment", image: str = "i", **pod: object) -> list:
    owner = workload(name, replicas, kind, **spread(name) | pod)
    owner["spec"]["template"]["spec"]["containers"][0]["image"] = image
    return [owner, front(name), pdb(name, maxUnavailable=1)]


def on_own_nodes(app: str) -> dict:
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def weak(name: str, replicas: int, **pod: object) -> list:
    return [workload(name, replicas, **pod), front(name), pdb(name, maxUnavailable=1)]


def no_baseline_excuses_what_was_not_judged() -> None:
    absent = [{"name": "v", "persistentVolumeClaim": {"claimName": "absent"}}]
    database = manifest("postgresql.cnpg.io/v1", "Cluster", "db", spec={"instances": 3})
    certificate = manifest("cert-manager.io/v1", "Certificate", "tls", spec={"privateKey": {"size": 256}})
    chart = [*sound("web"), workload("stuck", 2, volumes=absent), front("orphan"), database, certificate]
    baseline = baseline_of(chart, 3)
    report = check(chart, baseline, code=3)
    wanted = {"Cluster db": "its operator does not run", "Deployment stuck": "no pod is ready"}
    equal(gaps(report), wanted | {"Service orphan": "selects no pod"})
    text = simulate("check", HERE / "chart.json", baseline, *QUICKLY, "--assume=coverage,custom-workloads")
    for part in "3 objects were not judged", "Judged: 1 workload and 1 Service.", "Certificate cert-manager.io/v1":
        contains(text, part)
    database["metadata"]["annotations"] = {"objective.coxswain.io/ignore": "true"}
    rules = [{"match": "*/" + name, "ignore": True} for name in ("stuck", "orphan")]
    report = check(chart, "--scenario", write("gate.json", {"objectives": rules}), code=0)
    equal(set(gaps(report).values()), {"ignored by an objective"})


def lost_coverage_is_reported() -> None:
    web, api = sound("web"), sound("api")
    baseline = baseline_of(web + api, 0)
    web[1]["spec"]["selector"] = {"app": "other"}
    equal(findings(check(web + api, baseline, "--assume=coverage", code=1)), {("not-judged", "Service web", None)})
    [removed] = [row for row in check(api, baseline, code=3)["leftOut"] if row.get("decisive")]
    equal(removed["decisive"], ["Deployment default/web", "Service default/web"])
    check(api, baseline, "--assume=removed", code=0)
    earlier = json.loads((HERE / "baseline.json").read_text())
    del earlier["check"]["coverage"]["judged"]
    report = check(api, "--baseline", write("earlier.json", earlier), code=0)
    contains(report["premises"][-1], "The baseline has no coverage")


def a_weak_workload_may_improve_but_not_get_worse() -> None:
    def chart(replicas: int, rule: dict, workers: int) -> list:
        out = [*weak("web", 3, **rule), workload("worker", workers, **spread("worker")), sound("worker")[2]]
        out += [*weak("api", replicas)[:2], *weak("hook", replicas, **on_own_nodes("hook"))[:2]]
        return [*out, workload("cron", replicas)]

    baseline = baseline_of(chart(1, on_own_nodes("web"), 3), 1)
    check(chart(2, on_own_nodes("web"), 3), baseline, code=0)
    worse = {("one-node", "Deployment web", None), ("one-replica", "Deployment worker", None)}
    equal(findings(check(chart(1, {}, 1), baseline, code=1)), worse)


def a_service_needs_its_named_port() -> None:
    web = sound("web")
    web[1]["spec"]["ports"][0]["targetPort"] = "http"
    equal(gaps(check(web, code=3)), {"Service web": "no pod has its targetPort"})
    web[0]["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"name": "http", "containerPort": 80}]
    check(web, code=0)


def the_size_of_the_default_cluster_spreads_no_pods() -> None:
    members = [workload(name, 1, **on_own_nodes("trio")) for name in "xyz"]
    for one in members:
        one["spec"]["template"]["metadata"]["labels"] |= {"app": "trio", "member": one["metadata"]["name"]}
        one["spec"]["selector"]["matchLabels"] = one["spec"]["template"]["metadata"]["labels"]
    check([*members, front("trio"), pdb("trio", minAvailable=1)], code=1)
    large, agent = workload("large", 4), workload("agent", 1, "DaemonSet")
    large["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "16"
    del agent["spec"]["replicas"]
    check([large, agent, pdb("large", minAvailable=1)], code=1)
    for replicas, code in (11, 1), (31, 3):
        check([workload("web", replicas, **on_own_nodes("web")), pdb("web", minAvailable=1)], code=code)


def the_default_cluster_has_what_manifests_refer_to() -> None:
    claim = {"storageClassName": "efs", "accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [{"name": "v", "persistentVolumeClaim": {"claimName": "files"}}]
    chart = [manifest("v1", "PersistentVolumeClaim", "files", spec=claim), *sound("files", volumes=volumes)]
    chart += sound("gpu", nodeSelector={"pool": "gpu"}, runtimeClassName="nvidia", priorityClassName="high")
    chart[-3]["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": 1}
    chart += sound("old", nodeSelector={"pool": "old"})
    chart[-3]["spec"]["template"]["spec"] |= spread("old", topologyKey="failure-domain.beta.kubernetes.io/zone")
    report = check(chart, code=0)
    equal((gaps(report), report["coverage"]["workloads"], report["coverage"]["nodes"]), ({}, 3, 12))
    assert {"StorageClass efs", "PriorityClass high", "the node label pool"} <= left_out(report), report["leftOut"]


def a_cure_is_verified_in_the_worst_placement() -> None:
    chart = [workload("web", 3), front("web"), pdb("web", maxUnavailable=1)]
    report = json.loads(simulate("check", write("chart.json", chart), "-ojson", "--nodes=1", code=1))
    equal(findings(report["check"]), {("one-node", "Deployment web", None)})
    equal((report["check"]["causes"][0]["outcome"], report["runs"][0]["scenario"]["placement"]), ("verified", "worst"))
    check(chart, "--scenario", write("likely.json", {"placement": "scheduler"}), code=0)
    contains(simulate("check", "--scenario", write("typo.json", {"placement": "best"}), code=2), "placement: must be")


def a_guess_gives_no_certain_verdict() -> None:
    chart = (
        sound("zk", 5, "StatefulSet", "zookeeper:3") + sound("shards", 6, "StatefulSet", "redis:8") + sound("web", 6)
    )
    chart += sound("pair", 2, "StatefulSet", "prometheus:3") + sound("search", 2, "StatefulSet", "elasticsearch:9")
    chart += sound("queue", 1)
    scaler = {"scaleTargetRef": {"name": "queue"}}
    chart.append(manifest("keda.sh/v1alpha1", "ScaledObject", "queue", spec=scaler))
    found = {(name, assumption) for _, name, assumption in findings(check(chart, code=3))}
    equal(found, {("StatefulSet search", "quorum"), ("Deployment queue", "custom-workloads")})
    members = [*sound("db", 2, "StatefulSet", "mongo:8"), sound("db-arbiter", 1, "StatefulSet", "mongo:8")[0]]
    for owner in members[0], members[-1]:
        owner["spec"]["template"]["metadata"]["labels"]["set"] = "rs0"
        owner["spec"]["template"]["spec"] |= spread("db", labelSelector={"matchLabels": {"set": "rs0"}})
    equal(findings(check(members, code=3)), set())
    check(members, "--assume=quorum", code=0)


def an_image_name_alone_does_not_make_a_workload_stateful() -> None:
    objects = [*NODES, stored(pdb("none"))]
    for name, image in {"injector": "hashicorp/vault-k8s:1", "vault": "hashicorp/vault:1", "cd": "flux:1"}.items():
        owner = workload(name, 1)
        owner["spec"]["template"]["spec"]["containers"][0]["image"] = image
        objects += [*running(owner, "a"), service(name)]
    rows = [row for group in check(objects, code=1)["causes"] for row in group["workloads"]]
    equal({row["name"] for row in rows if row["commands"]}, {"Deployment default/injector"})


def whatever_kubectl_creates_loads() -> None:
    web = workload("web", 1)
    container = web["spec"]["template"]["spec"]["containers"][0]
    container |= {"env": [{"name": "A", "value": v} for v in "12"], "ports": [{"containerPort": 80}] * 2}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"generateName": "migrate-"}}
    job["spec"] = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}}}
    role = manifest("rbac.authorization.k8s.io/v1", "ClusterRole", "reader")
    role["metadata"]["namespace"] = "ignored"
    scaled = web | {"spec": web["spec"] | {"replicas": 2}}
    result = play([web, job, job, role], [{"at": "1m", "apply": [scaled, job]}, {"apply": job}])
    summarizes(result, readyPods=2, completedJobs=2)
    container["imag"] = "i"
    contains(simulate("check", write("chart.json", web), code=2), "imag")


def a_kustomization_is_rendered() -> None:
    idle = write("idle.json", {"duration": "1m", "nodes": {"name": "n", "count": 1}})

    def load(path: str, pods: int, env: dict) -> tuple[int, str]:
        flags = ["--cluster", HERE / path, f"--expect=readyPods=={pods}"]
        return run(COXSWAIN, "simulate", idle, *flags, env=env, check=False)

    write("app/base/web.json", workload("web", 1))
    write("app/base/unlisted.json", workload("unlisted", 1))
    write("app/base/kustomization.yaml", "resources: [web.json]\npatches:\n")
    write("app/prod/Kustomization", "resources: [../base]\nreplicas: [{name: web, count: 3}]")
    write("broken/kustomization.yml", "resources: [absent.yaml]")
    for path, pods, env, code, text in (
        ("app/base", 1, {"PATH": ""}, 0, "PASS"),
        ("app/prod", 3, tools_environment(), 0, "PASS"),
        ("app/prod", 3, {"PATH": ""}, 2, "neither kubectl nor kustomize is in PATH"),
        ("app", 3, {}, 2, "give the directory of this kustomization itself"),
        ("broken", 0, tools_environment(), 2, "kustomization.yml: kubectl kustomize exited"),
    ):
        got, output = load(path, pods, env)
        equal((got, text in output), (code, True), output)


main(
    [
        no_baseline_excuses_what_was_not_judged,
        lost_coverage_is_reported,
        a_weak_workload_may_improve_but_not_get_worse,
        a_service_needs_its_named_port,
        the_size_of_the_default_cluster_spreads_no_pods,
        the_default_cluster_has_what_manifests_refer_to,
        a_cure_is_verified_in_the_worst_placement,
        a_guess_gives_no_certain_verdict,
        an_image_name_alone_does_not_make_a_workload_stateful,
        whatever_kubectl_creates_loads,
        a_kustomization_is_rendered,
    ]
)
