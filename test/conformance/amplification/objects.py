"""Trials of valid objects that belong together, under a quota, with the scheduler and the controllers running."""

import functools
import itertools
import json
from collections.abc import Iterator, Sequence
from typing import Any

from conformance.amplification.growth import Map, choices, grown
from conformance.amplification.plane import Plane, Trial
from harness import equal, eventually

ELEMENTS = 3000
LABELS = Map({"l~": "v"})
SELECTOR = {"matchLabels": LABELS}
CONTAINER = {"name": "c~", "image": "i"}
VOLUMES = [{"name": "v~", "emptyDir": {}}]
PLAIN = {"metadata": {"labels": LABELS}, "spec": {"containers": [CONTAINER], "volumes": VOLUMES}}
SIDECAR = {"name": "s", "image": "i", "restartPolicy": "Always", "resources": {"limits": Map({"a.b/r~": "1"})}}
SERVER = {"name": "s", "image": "i", "ports": [{"name": "p~", "containerPort": "~"}]}
CLAIM = {"accessModes": ("ReadWriteOnce",), "resources": {"requests": {"storage": "1"}}}
QUOTA = {"spec": {"hard": Map({"pods": "2", "persistentvolumeclaims": "2", "requests.a.b/r~": "9"})}}
# By group version and resource. Each scene also has the quota.
SCENES: dict[str, dict[str, Any]] = {
    "pod": {
        "v1/pods": PLAIN
        | {
            "spec": PLAIN["spec"]
            | {"initContainers": [SIDECAR, CONTAINER | {"name": "i~"}], "tolerations": [{"key": "t~"}]}
        }
    },
    "service": {
        "v1/services": {"spec": {"selector": LABELS, "ports": [{"name": "p~", "port": "~", "targetPort": "p~"}]}},
        "policy/v1/poddisruptionbudgets": {"spec": {"selector": SELECTOR, "minAvailable": 1}},
        "v1/pods": {
            "metadata": {"labels": LABELS},
            "spec": {"nodeName": "n", "containers": [SERVER, CONTAINER], "readinessGates": [{"conditionType": "g~"}]},
            "status": {"podIP": "10.1.0.1", "phase": "Running", "conditions": [{"type": "g~", "status": "True"}]},
        },
    },
    "endpoints": {
        "v1/services": {"spec": {"ports": ({"port": 80},)}},
        "v1/endpoints": {
            "metadata": {"labels": LABELS, "annotations": {"a": "text"}},
            "subsets": [{"addresses": ({"ip": "fd00::~"},), "ports": ({"port": "~"},)}],
        },
    },
    "statefulset": {
        "apps/v1/statefulsets": {
            "spec": {
                "replicas": 8,
                "podManagementPolicy": "Parallel",
                "selector": SELECTOR,
                "template": PLAIN,
                "volumeClaimTemplates": [{"metadata": {"name": "d~"}, "spec": CLAIM}],
            }
        }
    },
    "deployment": {
        "apps/v1/deployments": {
            "metadata": {"annotations": Map({"a~": "v"})},
            "spec": {"selector": SELECTOR, "template": PLAIN},
        }
    },
    "daemonset": {"apps/v1/daemonsets": {"spec": {"selector": SELECTOR, "template": PLAIN}}},
    "job": {"batch/v1/jobs": {"spec": {"template": PLAIN | {"spec": PLAIN["spec"] | {"restartPolicy": "Never"}}}}},
}
NAMESPACES = (f"trial-{i}" for i in itertools.count())


def live(plane: Plane, scene: dict[str, Any], chosen: Sequence[str], share: float) -> int:
    """The objects' whole life, in a new namespace."""
    name, text = next(NAMESPACES), grown(scene, chosen, int(share * ELEMENTS))
    namespace, made = plane.add_namespace(name), []
    for resource, body in json.loads(text).items():
        version, _, plural = resource.rpartition("/")
        collection = f"/{'api' if version == 'v1' else 'apis'}/{version}/namespaces/{name}/{plural}"
        body.setdefault("metadata", {})["name"] = "a"
        status = plane.post(collection, body)
        if status == 413:
            return live(plane, scene, chosen, share / 3)
        equal(status, 201, collection)
        made.append(collection + "/a")
        if "status" in body:
            plane.api.expect(200, "PATCH", made[-1] + "/status", {"status": body["status"]})
        if plural == "resourcequotas":
            eventually("the quota is counted", lambda: plane.api.expect(200, "GET", made[0])["status"].get("used"))
    plane.settle()
    # The quota stays, because a controller may still be creating objects.
    for path in *made[1:], namespace + "/pods", namespace + "/persistentvolumeclaims":
        status = plane.api.send("DELETE", path + "?gracePeriodSeconds=0&propagationPolicy=Background", {}, None)[0]
        equal(status in (200, 404), True, f"{path}: {status}")  # Endpoints go with their Service
    return len(text)


def trials(plane: Plane) -> Iterator[tuple[str, Trial]]:
    plane.add_node("n")
    for name, objects in SCENES.items():
        scene = {"v1/resourcequotas": QUOTA, **objects}
        for chosen in choices(scene):
            yield f"objects {name} {' '.join(chosen)}", functools.partial(live, plane, scene, chosen)
