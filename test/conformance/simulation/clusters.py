"""Manifests, and a seeded generator of clusters and their failures. CPU is in millicores."""

import random

from conformance.simulation.live import HOST, ZONE

ZONES = ["a", "b", "c"]
SIDECAR_CPU = 300
TAINT = {"key": "dedicated", "value": "true", "effect": "NoSchedule"}
VICTIM = "victim=true"  # the label of a node that runs the workload at risk
FAILURES = ["zone", "node", "drain", "surge"]
# Their number is coprime to that of FAILURES, so that each risk meets several failures.
RISKS = [
    "single",
    "zonal-pv",
    "blocking-pdb",
    "strict-spread",
    "one-zone",
    "local-pv",
    "no-pdb",
    "one-per-node",
    "tight",
]


def manifest(version, kind, name, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def selector(name):
    return {"matchLabels": {"app": name}}


def container(name, cpu):
    return {"name": name, "image": name, "resources": {"requests": {"cpu": f"{cpu}m", "memory": f"{cpu}Mi"}}}


def workload(name, replicas, cpu, kind="Deployment", annotations=None, **pod):
    metadata = {"labels": {"app": name}, "annotations": annotations or {}}
    template = {"metadata": metadata, "spec": {"containers": [container(name, cpu)], **pod}}
    size = {} if kind == "DaemonSet" else {"replicas": replicas}
    return manifest("apps/v1", kind, name, spec={"selector": selector(name), "template": template, **size})


def daemon_set(cpu, **pod):
    return workload("agent", None, cpu, "DaemonSet", tolerations=[{"operator": "Exists"}], **pod)


def pdb(name, **budget):
    return manifest("policy/v1", "PodDisruptionBudget", name, spec={"selector": selector(name), **budget})


def spread(name, key, when="ScheduleAnyway", **fields):
    constraint = {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": when, "labelSelector": selector(name)}
    return {"topologySpreadConstraints": [constraint | fields]}


def anti_affinity(name):
    terms = [{"topologyKey": HOST, "labelSelector": selector(name)}]
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}}


def pool(name, count, cpu, **fields):
    capacity = {"cpu": f"{cpu}m", "memory": f"{4 * cpu}Mi", "pods": "110"}
    return {"name": name, "count": count, "labels": {"pool": name}, "capacity": capacity, **fields}


def database(name, key, values, **pod):
    """A StatefulSet with a replica and a PV for each value of the node label `key`."""
    storage, common = {"storage": "10Gi"}, {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
    static = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    yield manifest("storage.k8s.io/v1", "StorageClass", name, **static)
    for value in values:
        terms = [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]
        spec = common | {"capacity": storage, "nodeAffinity": {"required": {"nodeSelectorTerms": terms}}}
        spec |= {"local": {"path": "/data"}} if key == HOST else {"csi": {"driver": "disk.test", "volumeHandle": value}}
        yield manifest("v1", "PersistentVolume", f"{name}-{value}", spec=spec)
    stateful_set = workload(name, len(values), 500, "StatefulSet", **pod)
    claim = {"metadata": {"name": "data"}, "spec": common | {"resources": {"requests": storage}}}
    stateful_set["spec"]["volumeClaimTemplates"] = [claim]
    yield from (stateful_set, pdb(name, maxUnavailable=1))


def risky_objects(risk, nodes):
    return {
        "single": [workload(name, 1, 200) for name in ("admin", "grafana", "redis")],
        "zonal-pv": database("postgres", ZONE, ZONES),
        "blocking-pdb": [workload("legacy", 2, 300), pdb("legacy", minAvailable=2)],
        "strict-spread": [workload("edge", 6, 200, **spread("edge", ZONE, "DoNotSchedule"))],
        "one-zone": [workload("cache", 2, 300, nodeSelector={ZONE: "a"})],
        "local-pv": database("kafka", HOST, [f"general-{i}" for i in range(3)]),
        "no-pdb": [workload("worker", 2, 300)],
        "one-per-node": [workload("proxy", nodes, 100, **anti_affinity("proxy")), pdb("proxy", maxUnavailable=1)],
        "tight": [],
    }[risk]


def resilient_objects(rng, annotations):
    yield manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000)
    yield manifest("scheduling.k8s.io/v1", "PriorityClass", "low", value=-5)
    yield daemon_set(200)
    yield workload("ingress", 2, 500, nodeSelector={"pool": "infra"}, tolerations=[TAINT], **anti_affinity("ingress"))
    for name in rng.sample(["web", "api", "cart", "search", "auth", "orders"], rng.randint(3, 5)):
        honors_taints = spread(name, ZONE, "DoNotSchedule", nodeTaintsPolicy="Honor")
        pod = rng.choice([spread(name, ZONE), honors_taints, anti_affinity(name), {}])
        pod |= rng.choice([{}, {"priorityClassName": "high"}])
        yield workload(name, rng.randint(3, 4), rng.choice([250, 500, 750]), annotations=annotations, **pod)
        yield pdb(name, **rng.choice([{"minAvailable": 1}, {"minAvailable": 2}, {"maxUnavailable": "50%"}]))


def steps_of(failure, general, rng):
    drain = {"selector": "pool=general", "parallel": rng.choice([1, 2]), "timeout": "60s"}
    new = general | {"name": "new", "labels": {"pool": "new"}, "count": general["count"] - rng.choice([0, 1])}
    return {
        "zone": [{"fail": {"selector": f"{ZONE}=a"}}],
        "node": [{"fail": {"selector": VICTIM}}],
        "drain": [{"drain": drain | {"then": "uncordon"}}],
        "surge": [
            {"addNodes": new},
            {"after": "15s", "cordon": {"selector": "pool=general"}},
            {"drain": drain | {"then": "delete"}},
        ],
    }[failure]


def generate(seed):
    """Returns a scenario and its objects. The last fills the nodes, and the one before names the workload at risk."""
    rng = random.Random(seed)
    failure, risk = FAILURES[seed % len(FAILURES)], RISKS[seed % len(RISKS)]
    nodes, sidecars, default_tolerations = rng.choice([6, 7, 9]), rng.random() < 0.5, seed in (1, 4)
    utilization = 0.88 if risk == "tight" else rng.choice([0.45, 0.55, 0.7])
    annotations = {"mesh/inject": "true"} if sidecars else {}
    objects = [*resilient_objects(rng, annotations), *risky_objects(risk, nodes)]
    objects.append(workload("filler", 3, 700, annotations=annotations, priorityClassName="low"))
    free = nodes * 6000 * utilization
    for spec in (one["spec"] for one in objects if "template" in one.get("spec", {})):
        pod = spec["template"]["spec"]
        cpu = int(pod["containers"][0]["resources"]["requests"]["cpu"].removesuffix("m"))
        cpu += SIDECAR_CPU if spec["template"]["metadata"]["annotations"] else 0
        free -= 0 if TAINT in pod.get("tolerations", []) else cpu * spec.get("replicas", nodes)
        if "replicas" in spec and not default_tolerations:
            short = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}
            pod.setdefault("tolerations", []).append(short | {"tolerationSeconds": rng.choice([10, 30])})
    objects[-1]["spec"]["replicas"] += max(0, int(free // (700 + sidecars * SIDECAR_CPU)))
    general = pool("general", nodes, 6000, zones=ZONES)
    scenario = {
        "name": f"{failure}, {risk}, {utilization:.0%} full" + (", sidecars" if sidecars else ""),
        "duration": "450s" if default_tolerations else "180s",
        "podStartTime": rng.choice(["2s", "5s", "10s"]),
        "nodes": [general, pool("infra", 3, 2000, zones=ZONES, taints=[TAINT])],
        "steps": steps_of(failure, general, rng),
    }
    return scenario, objects
