"""Runs `coxswain simulate`, and builds its manifests and dumps."""

import copy
import json
import os
import pathlib

from harness import COXSWAIN, KUBECTL, SOURCE, equal, require, run, scratch

EXAMPLES = SOURCE / "examples/simulate"
HERE = pathlib.Path(scratch())
NODES = {"name": "n", "count": 2, "zones": ["a", "b"], "capacity": {"cpu": 4}}
ZONE = "topology.kubernetes.io/zone"


def write(name, content):
    path = HERE / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def simulate(*args, code=0):
    got, output = run(COXSWAIN, "simulate", *args, check=False, timeout=300)
    equal(got, code, output[-2000:])
    return output


def runs_of(*args, code=0):
    return json.loads(simulate(*args, "-o", "json", code=code))["runs"]


def play(objects, steps, *flags, code=0, **fields):
    write("objects.json", {"apiVersion": "v1", "kind": "List", "items": objects})
    cluster = ["objects.json"] if objects else []
    scenario = {"duration": "10m", "cluster": cluster, "nodes": NODES, "steps": steps, **fields}
    return runs_of(write("scenario.json", scenario), *flags, code=code)[0]


def summarizes(result, **wanted):
    equal({name: result["summary"][name] for name in wanted}, wanted)


def manifest(version, kind, name, **fields):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **fields}


def workload(name, replicas, kind="Deployment", **pod):
    pod["containers"] = [{"name": "c", "image": "i", "resources": {"requests": {"cpu": "1"}}}]
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template}
    return manifest("apps/v1", kind, name, spec=spec)


def spread(name: str, **changes: object) -> dict:
    """The field of a pod that requires an even spread over zones."""
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [rule | {"labelSelector": {"matchLabels": {"app": name}}} | changes]}


def left_out(result):
    return {name for row in result["leftOut"] for name in row["names"]}


def pdb(name, **spec):
    return manifest("policy/v1", "PodDisruptionBudget", name, spec={"selector": {"matchLabels": {"app": name}}, **spec})


def stored(one, owner=None):
    """As a dump has it."""
    meta = one["metadata"]
    meta |= {"uid": one["kind"] + meta["name"], "creationTimestamp": "2029-01-01T00:00:00Z"}
    if one["kind"] not in ("Node", "PersistentVolume"):
        meta.setdefault("namespace", "default")
    if owner:
        reference = {key: (owner | owner["metadata"])[key] for key in ("apiVersion", "kind", "name", "uid")}
        meta["ownerReferences"] = [reference | {"controller": True}]
    return one


def service(name: str, **spec: object) -> dict:
    return stored(manifest("v1", "Service", name, spec={"selector": {"app": name}, "ports": [{"port": 80}], **spec}))


def tools_environment() -> dict[str, str]:
    """For scripts that run coxctl and kubectl by name."""
    require(KUBECTL)
    directories = [os.path.abspath(os.path.dirname(program)) for program in (COXSWAIN, KUBECTL)]
    return {"PATH": ":".join([*directories, os.environ["PATH"]]), "KUBECACHEDIR": str(HERE / "cache")}


def condition(name, status=True, second=0):
    return {"type": name, "status": str(status), "lastTransitionTime": f"2029-01-01T00:00:{second:02}Z"}


def node(name, cpu=4, **labels):
    status = {"capacity": {"cpu": cpu, "memory": "128Gi", "pods": 110}, "conditions": [condition("Ready")]}
    out = stored(manifest("v1", "Node", name, status=status))
    out["metadata"]["labels"] = {"kubernetes.io/hostname": name, **labels}
    return out


def pod_of(template, name, on, owner=None, ready=True, start=2):
    status = {"phase": "Running", "conditions": [condition("PodScheduled"), condition("Ready", ready, start)]}
    out = manifest("v1", "Pod", name, spec=copy.deepcopy(template["spec"]) | {"nodeName": on}, status=status)
    out["metadata"]["labels"] = dict(template["metadata"]["labels"])
    if "annotations" in template["metadata"]:
        out["metadata"]["annotations"] = dict(template["metadata"]["annotations"])
    return stored(out, owner)


def running(owner, nodes, **how):
    """The owner, a Deployment's ReplicaSet, and a pod on each of the nodes."""
    out, name = [stored(owner)], owner["metadata"]["name"]
    template = copy.deepcopy(owner["spec"]["template"])
    labels = template["metadata"]["labels"]
    if owner["kind"] == "Deployment":
        labels["pod-template-hash"] = "h"
        spec = {"replicas": len(nodes), "selector": {"matchLabels": labels}, "template": template}
        out.append(stored(manifest("apps/v1", "ReplicaSet", name + "-h", spec=spec), owner))
        out[1]["metadata"]["labels"] = labels
    else:
        labels["controller-revision-hash"] = name + "-h" if owner["kind"] == "StatefulSet" else "h"
    return out + [pod_of(template, f"{name}-{i}", on, out[-1], **how) for i, on in enumerate(nodes)]


def deployed(name, nodes, **how):
    return running(workload(name, len(nodes)), nodes, **how)
