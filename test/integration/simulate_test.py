#!/usr/bin/env python3
"""`coxswain simulate`: its inputs, steps, reports and exit codes."""

import base64
import contextlib
import html
import json
import os
import pty
import select
import shutil
import socket
import subprocess

from harness import COXSWAIN, SOURCE, Cluster, Skip, contains, equal, eventually, main, run
from simulations import EXAMPLES, HERE, NODES, left_out, manifest, play, runs_of, simulate, summarizes, workload, write

OUTAGE = EXAMPLES / "zone-outage/scenario.yaml"
WEB = {"kind": "Deployment", "name": "web"}
PASSWORD = "correct-horse-battery"


def widgets(**more):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": v, "served": True, "storage": v == "v1", "schema": schema} for v in ("v1", "v2")]
    names = {"kind": "Widget", "plural": "widgets"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions, **more}
    return manifest("apiextensions.k8s.io/v1", "CustomResourceDefinition", "widgets.example.com", spec=spec)


def a_zone_outage_evicts_after_the_toleration_and_repeats_exactly():
    [result] = runs_of(OUTAGE)
    summarizes(result, evictedPods=16, readyNodes=12)
    assert result["summary"]["preemptedPods"] >= 8, result["summary"]
    # The failure, the grace period and the toleration; then one node every 10 s.
    times = sorted({int(row["at"]) for row in result["disruptions"] if row["reason"] == "DeletionByTaintManager"})
    equal(times, [410, 420, 430, 440])
    equal(
        [row["name"] for row in result["workloads"] if row["wasUnavailable"]], ["default/checkout", "default/reports"]
    )
    equal([zone["requested"]["cpu"][100] for zone in result["zones"]], [100, -1, 100])
    contains(json.dumps(result["waits"][0]["reasons"]), "Insufficient cpu")
    assert runs_of(OUTAGE, OUTAGE) == [result, result]

    baseline = write("baseline.json", {"version": 1, "runs": [result]})
    flags = ["--seed", 2, "--baseline", baseline, "--expect", "deployments-available", "--expect", "evictedPods<=16"]
    text = simulate(OUTAGE, *flags, code=1)
    contains(text, "FAIL  deployments-available (unavailableDeployments is 2)")
    contains(text, "PASS  evictedPods<=16")
    equal((text.count(", trace "), text.count(result["traceHash"])), (2, 1))


def an_upgrade_takes_as_long_as_its_tightest_pdb():
    [result] = runs_of(EXAMPLES / "pool-upgrade/scenario.yaml")
    summarizes(result, evictedPods=39, readyPods=48, readyNodes=9, violatedPDBs=0, lostPods=0)
    assert result["steps"][2]["finished"] - result["steps"][2]["started"] > 11 * 30, result["steps"]


def bin_packing_leaves_room_for_large_jobs():
    spread, packed = (one["summary"] for one in runs_of(EXAMPLES / "batch/spread.yaml", EXAMPLES / "batch/pack.yaml"))
    equal((spread["completedJobs"], packed["completedJobs"]), (120, 120))
    assert all(packed[name] < spread[name] for name in ("busyNodeHours", "maxWaitSeconds")), (spread, packed)


def steps_change_the_cluster():
    write("gpu.csv", "at,duration,pods,example.com/gpu\r\n5,1m,2,1\r\n")
    tolerant = {"spec": {"template": {"spec": {"tolerations": [{"key": "gpu", "operator": "Exists"}]}}}}
    taints = [{"key": "gpu", "effect": "NoSchedule"}]
    steps = [
        {"at": "10s", "scale": {**WEB, "replicas": 10}},
        {"addNodes": {"name": "gpu", "count": 1, "capacity": {"example.com/gpu": 1}, "taints": taints}},
        {"after": "1m", "addNodes": {"name": "n", "count": 1, "like": "topology.kubernetes.io/zone=b"}},
        {"at": "2m", "patch": {**WEB, "with": {"spec": {"replicas": 3}}}},
        {"at": "3m", "apply": workload("other", 2)},
        {"at": "4m", "delete": WEB},
        {"at": "5m", "jobs": {"trace": "gpu.csv", "namespace": "new", "with": tolerant}},
    ]
    result = play([workload("web", 2)], steps)
    equal(result["timeline"]["readyPods"][12:120:24], [8, 10, 3, 5, 2])
    equal([(row["node"], round(row["seconds"], -1)) for row in result["waits"]], [("n-2", 60)] * 2 + [("gpu-0", 60)])
    summarizes(result, completedJobs=1, unavailableDeployments=1, unfinishedSteps=0)


def steps_of_one_moment_run_in_their_order():
    steps = [
        {"at": "1m", "cordon": {"selector": ""}},
        {"at": "1m", "addNodes": {"name": "more", "count": 5, "labels": {"pool": "more"}}},
        {"apply": workload("web", 1)},
        {"at": "1m", "fail": {"selector": "pool=more"}},
        {"at": "1m", "uncordon": {"name": "n-1"}},
        {"at": "1m", "scale": {**WEB, "replicas": 2}},
    ]
    result = play([], steps)
    summarizes(result, readyNodes=2, readyPods=2)
    times = [step[key] for step in result["steps"] for key in ("started", "finished")]
    equal(times, sorted(times))


def a_pool_like_another_gets_its_zones_and_only_its_lasting_taints():
    def node(name, zone, *taints):
        spec = {"taints": [{"key": key, "effect": "NoSchedule"} for key in ("team", "karpenter.sh/disrupted", *taints)]}
        out = manifest("v1", "Node", name, spec=spec, status={"capacity": {"cpu": 2, "pods": 9}})
        out["metadata"]["labels"] = {"pool": "old", "topology.kubernetes.io/zone": zone}
        return out

    pods = {"tolerations": [{"key": "team", "operator": "Exists"}]}
    in_zones = [workload(zone, 1, nodeSelector={"topology.kubernetes.io/zone": zone}, **pods) for zone in "ab"]
    objects = [node("old-0", "a", "maintenance"), node("old-1", "b"), workload("intolerant", 1), *in_zones]
    result = play(objects, [{"addNodes": {"name": "new", "count": 2, "like": "pool=old"}}], nodes=[])
    summarizes(result, readyPods=2, pendingPods=1)


def what_would_distort_the_result_is_named():
    write("first/web.json", workload("web", 1))
    write("linked/web.json", workload("web", 1, nodeName="n-0"))
    (HERE / "first/link").symlink_to(HERE / "linked")
    equal(left_out(play([], [], "--cluster", HERE / "first")), {"Deployment web"})
    equal(left_out(play([workload("db", 1, "StatefulSet")], [], podStartTime="6m")), {"default/db-0"})
    write("one.csv", "at,duration\n1,1m\n")
    staged = play([], [{"jobs": {"trace": "one.csv"}}], "--stages", SOURCE / "examples/stages/pods.yaml")
    equal(left_out(staged), {"one.csv"})


def a_blocked_drain_names_the_pdb():
    spec = {"maxUnavailable": 0, "selector": {"matchLabels": {"app": "web"}}}
    objects = [workload("web", 2), manifest("policy/v1", "PodDisruptionBudget", "strict", spec=spec)]
    steps = [{"drain": {"name": "n-0", "timeout": "1m"}}, {"drain": {"name": "n-1"}}, {"uncordon": {"selector": ""}}]
    result = play(objects, steps)
    summarizes(result, evictedPods=0, unfinishedSteps=3)
    contains(result["steps"][1]["blocked"][0], "disruption budget strict")
    equal(result["steps"][2]["started"], None)


def finished_pods_new_pdbs_and_node_finalizers_do_not_distort_the_counts():
    spec = {"nodeName": "n-0", "restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}
    finished = manifest("v1", "Pod", "finished", spec=spec, status={"phase": "Succeeded"})
    finished["metadata"] |= {"uid": "1", "annotations": {"surrogate-pair": "\U0001f600"}}
    held = manifest("v1", "Node", "held")
    held["metadata"]["finalizers"] = ["example.com/termination"]
    budget = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    steps = [
        {"drain": {"name": "n-0"}},
        {"delete": {"kind": "Node", "name": "held"}},
        {"apply": [manifest("policy/v1", "PodDisruptionBudget", "web", spec=budget), workload("web", 3)]},
    ]
    summarizes(play([finished, held], steps), evictedPods=0, readyNodes=2, violatedPDBs=0, readyPods=3)


def dumped(one, **metadata):
    return one | {"metadata": {"namespace": "default", "uid": one["metadata"]["name"], **one["metadata"], **metadata}}


def running_pod(name, node, *conditions, **metadata):
    spec = {"nodeName": node, "restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}
    status = {"phase": "Running", "conditions": conditions}
    return dumped(manifest("v1", "Pod", name, spec=spec, status=status), **metadata)


def owners(version, kind, name):
    return [{"apiVersion": version, "kind": kind, "name": name, "uid": name, "controller": True}]


def deleting_a_namespace_is_no_outage():
    budget = {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    objects = [workload("web", 2), workload("db", 1, "StatefulSet")]
    objects.append(manifest("policy/v1", "PodDisruptionBudget", "web", spec=budget))
    for one in objects:
        one["metadata"]["namespace"] = "shop"
    result = play(objects, [{"delete": {"kind": "Namespace", "name": "shop"}}, {"at": "5m", "apply": objects}])
    summarizes(result, unavailableDeployments=0, unavailableStatefulSets=0, violatedPDBs=0, startedPods=3)
    equal(len(result["workloads"]), 6)


def a_dump_may_be_old_or_partial_and_manifests_change_it():
    job = workload("job", 1, "Job", restartPolicy="Never") | {"apiVersion": "batch/v1"}
    pods = [
        running_pod("stray", "absent"),
        running_pod("crashing", "n-0", {"type": "ContainersReady", "status": "False"}),
        running_pod("job-0", "n-0", labels={"app": "job"}, ownerReferences=owners("batch/v1", "Job", "job")),
    ]
    untyped = [{key: pod[key] for key in ("metadata", "spec", "status")} for pod in pods]
    objects = [workload("web", 3), *map(dumped, [workload("web", 1), workload("a.b", 1, "StatefulSet"), job])]
    result = play([*objects, {"apiVersion": "v1", "kind": "PodList", "items": untyped}], [])
    summarizes(result, readyPods=4)
    names = {"absent", "default/crashing", "default/job-0", "Pod default/stray", "Deployment default/web"}
    equal({name.split(" (")[0] for name in left_out(result)}, names)
    contains(json.dumps(result["warnings"]), "StatefulSet default/a.b")


def a_trace_may_come_from_a_spreadsheet():
    saved = [
        "sep=;\rAt;Duration;Pods;\r;;;\r5;60;2.0;\r".encode("utf-8-sig"),
        "at\tduration\tcpu\r\n5\t1m\t\r\n".encode("utf-16"),
    ]
    for i, content in enumerate(saved):
        (HERE / f"{i}.csv").write_bytes(content)
    summarizes(play([], [{"jobs": {"trace": f"{i}.csv"}} for i in range(2)]), completedJobs=2, startedPods=3)


def a_volume_keeps_its_pod_in_the_zone():
    disks = manifest("storage.k8s.io/v1", "StorageClass", "disks", provisioner="disks.example.com")
    disks["volumeBindingMode"] = "WaitForFirstConsumer"
    claim = {"storageClassName": "disks", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    db = workload("db", 2, "StatefulSet")
    db["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    result = play([db, disks], [{"delete": {"kind": "Node", "selector": "", "count": 1}}])
    summarizes(result, lostPods=1, pendingPods=1, readyPods=1)
    contains(result["waits"][0]["reasons"][-1]["message"], "node affinity")


def stages_play_the_pods_of_nodes_that_are_up():
    slow = workload("slow", 1, nodeName="n-0")
    slow["spec"]["template"]["metadata"]["annotations"] = {"hollow/ready-after": "2m"}
    steps = [{"fail": {"name": "n-0"}}, {"apply": slow}, {"at": "3m", "recover": {"name": "n-0"}}]
    timeline = play([], steps, "--stages", SOURCE / "examples/stages/pods.yaml")["timeline"]
    equal([timeline[name].index(1) // 24 for name in ("runningPods", "readyPods")], [3, 5])


def idle_time_costs_no_heartbeats():
    pod = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}
    spec = {"schedule": "0 3 * * *", "timeZone": "Etc/UTC", "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    result = play([manifest("batch/v1", "CronJob", "nightly", spec=spec)], [], duration="4h")
    summarizes(result, completedJobs=1, readyNodes=2)
    assert result["revisions"] < 600, result["revisions"]


def webhooks_and_operators_are_named_and_never_called():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        client = {"url": f"https://127.0.0.1:{listener.getsockname()[1]}/"}
        rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}
        hook = {"name": "a.example.com", "clientConfig": client, "rules": [rule], "sideEffects": "None"}
        hooks = [hook | {"admissionReviewVersions": ["v1"]}]
        conversion = {"strategy": "Webhook", "webhook": {"clientConfig": client, "conversionReviewVersions": ["v1"]}}
        objects = [
            manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "guard", webhooks=hooks),
            manifest("example.com/v2", "Widget", "w"),
            manifest("example.org/v1", "Gadget", "g"),
            manifest("v1", "Secret", "login", stringData={"password": PASSWORD}, data={"invalid": PASSWORD}),
            widgets(conversion=conversion),
            workload("web", 2),
            workload("gang", 1, schedulerName="volcano"),
            workload("lacking", 1, priorityClassName="absent"),
        ]
        for i, one in enumerate(objects):
            write(f"manifests/{i}.yaml", one)
        config = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
        config["extenders"] = [{"urlPrefix": client["url"], "filterVerb": "filter"}]
        flags = ["--cluster", HERE / "manifests", "--scheduler-config", write("scheduler.yaml", config)]
        result = play([], [{"delete": {"kind": "Widget", "name": "w"}}], *flags)
        equal(select.select([listener], [], [], 0)[0], [])
    summarizes(result, readyPods=2, pendingPods=1)
    names = {"guard", "widgets.example.com", "Gadget example.org/v1", "login", "volcano", "extenders[0]"}
    equal(left_out(result), names)
    contains(json.dumps(result["warnings"]), "no PriorityClass with name absent")
    assert PASSWORD not in json.dumps(result)


def a_dump_or_snapshot_keeps_its_pods_where_they_are():
    cluster = Cluster("--members", "1")
    nodes = [manifest("v1", "Node", name, status={"capacity": {"cpu": 2}}) for name in ("a", "b")]
    for one in [*nodes, widgets(), workload("web", 5), manifest("v1", "Secret", "login", stringData={"p": PASSWORD})]:
        cluster.kubectl("apply", "--validate=false", "-f", "-", stdin=json.dumps(one))
    cluster.kubectl("expose", "deployment/web", "--port=80", "--type=NodePort")
    widget = json.dumps(manifest("example.com/v1", "Widget", "w"))
    eventually("the CRD is served", lambda: cluster.kubectl("create", "--validate=false", "-f", "-", stdin=widget))
    status = cluster.status()
    command = [COXSWAIN, "hollow-nodes", "--adopt=!real", "--server", status["members"][0]["api"]]
    command += [f"--{name}-file={status[name]}" for name in ("ca", "cert", "key")]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as kubelets:
        try:
            cluster.kubectl("wait", "deployment/web", "--for=jsonpath={.status.readyReplicas}=4", "--timeout=50s")
        finally:
            kubelets.kill()
    pods = cluster.kubectl_json("get", "pods", "--field-selector=spec.nodeName=a")["items"]
    dump = write("dump.yaml", cluster.kubectl("get", "nodes,all,secrets,crds,widgets", "-A", "-o", "yaml"))
    partial = write("partial.json", cluster.kubectl("get", "nodes,pods", "-A", "-o", "json"))
    # kube-apiserver stores CRDs as v1beta1.
    stored = cluster.kubectl_json("get", "crd/widgets.example.com") | {"apiVersion": "apiextensions.k8s.io/v1beta1"}
    cluster.coxctl(
        "put", "/registry/apiextensions.k8s.io/customresourcedefinitions/widgets.example.com", json.dumps(stored)
    )
    cluster.coxctl("snapshot", "save", HERE / "snapshot.db")
    cluster.cluster("down")
    for path in (dump, HERE / "snapshot.db", partial):
        result = play([], [{"drain": {"name": "a"}}], "--cluster", path, nodes=[])
        equal([row["pod"] for row in result["disruptions"]], ["default/" + pod["metadata"]["name"] for pod in pods])
        summarizes(result, readyPods=2, pendingPods=3, startedPods=0)
        missing = {"Deployment default/web"}
        equal(left_out(result), missing if path == partial else {"default/login", "widgets.example.com"})
        assert not any(text in json.dumps(result) for text in (PASSWORD, base64.b64encode(PASSWORD.encode()).decode()))


def wrong_input_is_rejected_with_its_file_and_line():
    write("bad.csv", "at,duration,cpu\n1,1m,1\n2,1m,lots\n")
    write("bad.json", workload("web", -1))
    write("bad-dump.json", workload("web", -1) | {"metadata": {"name": "web", "uid": "1"}})
    write("bad.db", "\0" * 9000)
    write("empty.yaml", "")
    write("no-items.yaml", "kind: List\nitems: []")
    write("web.json", workload("web", 1))
    write("joined.yaml", "kind: List\nitems: []\n---\n" + "items: [{kind: a}]\nkind: List\n" * 2)
    write("overlay/kustomization.yaml", "resources: []")
    write("formula.csv", "at,duration\n# a, comment\n#DIV/0!,5\n")
    write("grouped.csv", "at;duration\n1.200;5\n")
    for text, error in {
        "cluster: empty.yaml": "empty.yaml: has no objects",
        "cluster: no-items.yaml": "no-items.yaml: has no objects",
        "nodes: []": "the cluster has no nodes",
        "nodes: {name: x, count: 1, labels: {spot: true}}": "wrong.yaml:2: nodes.labels.spot: must be a string",
        "nodes: {name: x, count: 1, taints: ['a:NoSchedule']}": "wrong.yaml:2: nodes.taints[0]: must be a map",
        "steps:\n- patch: {kind: Node, name: x, with: {status: {}}}": "wrong.yaml:3: steps[0].patch.with.status: ",
        "steps:\n- fail: {name: x, count: 3}": "wrong.yaml:3: steps[0].fail.count: ",
        "steps:\n- fail: {selector: '', count: 3}": "wrong.yaml:3: steps[0].fail: count is 3, but only 2 match",
        "cluster: web.json\nsteps:\n- patch: {kind: Deployment, name: web, with: {spec: {replicas: two}}}": (
            "wrong.yaml:4: steps[0].patch: json: cannot unmarshal"
        ),
        "cluster: joined.yaml": "joined.yaml:7: a second kind",
        "steps:\n- jobs: {trace: formula.csv}": "formula.csv:3: at: ",
        "cluster: overlay": "kubectl kustomize",
        "nodes: {name: x, min: 3, max: 2}": "wrong.yaml:2: nodes.max: must be an integer from 3",
        "nodes: {name: x, count: 1, bootTime: 1m}": "wrong.yaml:2: nodes.bootTime: needs max",
        "assume: luck": "wrong.yaml:2: assume: unknown assumption",
        "cluster: web.json\nsteps:\n- load: {kind: Deployment, name: web, cpu: 1}": "has no HPA",
        "nodes: {name: x, count: 1, capacity: {cpus: 4}}": "wrong.yaml:2: nodes.capacity.cpus: unknown resource",
        "steps:\n- jobs: {trace: grouped.csv}": "grouped.csv:2: 1.200 is ambiguous",
        "step: []": "wrong.yaml:2: step: unknown field",
        "duration: 2m": 'wrong.yaml:2: the key "duration" is repeated',
        "steps: [}": "wrong.yaml:2: invalid YAML",
        "cluster: absent": "wrong.yaml:2: cluster: ",
        "cluster: bad.json": "bad.json: Deployment web: ",
        "cluster: bad-dump.json": "bad-dump.json: Deployment web: spec.replicas",
        "cluster: bad.db": "bad.db",
        "expect:\n- pdbs-hold\n- pods<1": "wrong.yaml:4: expect[1]: invalid expectation",
        "nodes:\n- {name: x, count: 1, capacity: {cpu: lots}}": "wrong.yaml:3: nodes[0].capacity.cpu: must be",
        "steps:\n- at: soon\n  fail: {name: x}": "wrong.yaml:3: steps[0].at: ",
        "steps:\n- at: 1h\n  fail: {name: x}": "wrong.yaml:3: steps[0].at: must be less",
        "steps:\n- at: 1s": "wrong.yaml:3: steps[0]: needs one of",
        "steps:\n- drain:\n    name: x\n    parallel: 0": "wrong.yaml:5: steps[0].drain.parallel: must be an integer",
        "steps:\n- scale: {kind: Deployment, name: x}": "wrong.yaml:3: steps[0].scale.replicas: is required",
        "steps:\n- jobs: {trace: bad.csv}": "bad.csv:3: cpu: ",
        "steps:\n- at: 1s\n  fail: {selector: a=b}": 'wrong.yaml:4: steps[0].fail: no Node matches "a=b"',
    }.items():
        nodes = "" if text.startswith("nodes") else f"nodes: {json.dumps(NODES)}"
        contains(simulate(write("wrong.yaml", f"duration: 1m\n{text}\n{nodes}"), code=2), error)
    alias = write("alias.yaml", f"kind: Secret\nstringData: {{password: *{PASSWORD} }}")
    for path in (alias, write("scenario", "duration: 1m"), HERE, HERE / "absent/report.html"):
        contains(simulate("--html", path, OUTAGE, code=2), f"--html {path}: ")
    assert PASSWORD not in simulate(OUTAGE, "--cluster", alias, code=2) + simulate(alias, code=2)
    contains(simulate(OUTAGE, "--baseline", write("old.json", {"version": 1, "runs": [{}]}), code=2), "old.json")


MARKUP = "</script><!--<img src=x><b>bold"


def a_terminal_gets_a_progress_bar_and_no_control_characters_of_the_input():
    steps = [{"apply": [workload("web", 9), workload("odd", 1, schedulerName=MARKUP)]}]
    path = write("markup.json", {"name": MARKUP + "\x1b[2J", "duration": "1m", "nodes": NODES, "steps": steps})
    terminal, inner = pty.openpty()
    shown = b""
    with subprocess.Popen([COXSWAIN, "simulate", path, "--html", HERE / "report.html"], stdout=inner, stderr=inner):
        os.close(inner)
        with contextlib.suppress(OSError):
            while piece := os.read(terminal, 4096):
                shown += piece
    contains(shown.decode(), "#] 100% 1m")
    contains(shown.decode(), MARKUP + "?[2J")
    assert "<img" not in (HERE / "report.html").read_text()


def a_browser_draws_the_report_and_shows_names_as_text():
    if not shutil.which("chromium"):
        raise Skip("chromium is not installed")
    flags = ["--headless", "--no-sandbox", "--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND"]
    page = run("chromium", *flags, "--dump-dom", (HERE / "report.html").as_uri(), env={"HOME": str(HERE)}, timeout=120)
    drawn = page[page.index("<main>") : page.index("</main>")]
    contains(drawn, "<h1>" + html.escape(MARKUP))
    contains(drawn, "Its scheduler, " + html.escape(MARKUP))
    contains(drawn, "Insufficient cpu")
    equal([drawn.count(text) for text in ("<svg", "<canvas", "<img", "NaN", "undefined")], [3, 2, 0, 0, 0])


main(
    [
        a_zone_outage_evicts_after_the_toleration_and_repeats_exactly,
        an_upgrade_takes_as_long_as_its_tightest_pdb,
        bin_packing_leaves_room_for_large_jobs,
        steps_change_the_cluster,
        steps_of_one_moment_run_in_their_order,
        a_pool_like_another_gets_its_zones_and_only_its_lasting_taints,
        what_would_distort_the_result_is_named,
        a_blocked_drain_names_the_pdb,
        finished_pods_new_pdbs_and_node_finalizers_do_not_distort_the_counts,
        deleting_a_namespace_is_no_outage,
        a_dump_may_be_old_or_partial_and_manifests_change_it,
        a_trace_may_come_from_a_spreadsheet,
        a_volume_keeps_its_pod_in_the_zone,
        stages_play_the_pods_of_nodes_that_are_up,
        idle_time_costs_no_heartbeats,
        webhooks_and_operators_are_named_and_never_called,
        a_dump_or_snapshot_keeps_its_pods_where_they_are,
        wrong_input_is_rejected_with_its_file_and_line,
        a_terminal_gets_a_progress_bar_and_no_control_characters_of_the_input,
        a_browser_draws_the_report_and_shows_names_as_text,
    ]
)
