"""Trials of random pairs of the objects in test/data/kinds, with random fields grown. None is written for a fault."""

import collections
import copy
import functools
import itertools
import random
from collections.abc import Iterator
from typing import Any

import scaling
from harness import eventually

from amplification.objects import NAMESPACES
from amplification.plane import Plane, Trial

# An object's collection in the namespace n, its content, and the fields that grow.
Part = tuple[str, dict[str, Any], list[tuple[tuple[Any, ...], Any]]]
QUOTA = {"hard": {"pods": "4", "persistentvolumeclaims": "4"}}


def live(plane: Plane, parts: list[Part], size: float, share: float) -> int:
    name, sent = next(NAMESPACES), 0
    namespace = plane.add_namespace(name)
    quota = plane.create(namespace + "/resourcequotas", "quota", spec=QUOTA)
    eventually("the quota is counted", lambda: plane.api.expect(200, "GET", quota)["status"].get("used"))
    for collection, example, chosen in parts:
        path, body = collection.replace("/n/", f"/{name}/"), scaling.grown(example, chosen, size * share, True)
        plane.api.send("POST", path, {"Content-Type": "application/json"}, body)
        if "status" in example:
            plane.api.send("PATCH", path + "/a/status", {"Content-Type": "application/merge-patch+json"}, body)
        sent += len(body)
    plane.settle()
    plane.api.expect(200, "DELETE", namespace)
    plane.api.expect(200, "DELETE", namespace + "/pods?gracePeriodSeconds=0")
    return sent


def trials(plane: Plane, first_seed: int) -> Iterator[tuple[str, Trial]]:
    """It never ends. Each trial has its own seed."""
    paths, examples = dict(scaling.Server.collections(plane.api)), collections.defaultdict(list)
    plane.add_namespace("n")
    plane.add_node("n")
    for kind, example in scaling.examples():
        # The same name connects a Service with its Endpoints, for example.
        named = example | {"metadata": {"labels": {"l": "v"}, "annotations": {"a": "v"}} | example.get("metadata", {})}
        named["metadata"] |= {"name": "a", "namespace": None, "finalizers": None}
        if "/n/" in paths.get(kind, "") and plane.post(paths[kind] + "?dryRun=All", named) == 201:
            examples[kind].append(named)
    for seed in itertools.count(first_seed):
        dice, parts, words = random.Random(seed), [], []
        for kind in dice.sample(sorted(examples), 2):
            example = copy.deepcopy(dice.choice(examples[kind]))
            fields = [one for one in scaling.fields(example) if not isinstance(one[1], str)]
            parts.append((paths[kind], example, dice.sample(fields, min(len(fields), dice.randint(1, 2)))))
            words += [kind.split()[1], *(scaling.label(path) for path, _ in parts[-1][2])]
        yield f"seed {seed} {' '.join(words)}", functools.partial(live, plane, parts, dice.choice([0.1, 0.2, 0.4]))
