"""Trials of random pairs of objects, mixed from those in test/data/kinds. None is written for a fault."""

import collections
import copy
import functools
import itertools
import json
import random
import re
from collections.abc import Iterator
from typing import Any

from conformance import scaling
from conformance.amplification.objects import NAMESPACES
from conformance.amplification.plane import Plane, Trial
from harness import eventually

Object = dict[str, Any]
Fields = list[tuple[tuple[Any, ...], Any]]
# An object's collection in the namespace n, its content, and the fields that grow.
Part = tuple[str, Object, Fields]
QUOTA = {"hard": {"pods": "4", "persistentvolumeclaims": "4"}}
JSON, MERGE_PATCH = {"Content-Type": "application/json"}, {"Content-Type": "application/merge-patch+json"}
# These would change how the later trials are served.
EXCLUDED = re.compile("admissionregistration|apiextensions|apiregistration|flowcontrol|Namespace|ServiceCIDR|Migration")
# All of these fields get one value and grow together, so that each selector matches.
LABEL_FIELDS = ("labels", "matchLabels", "selector")


def grown(example: Object, chosen: Fields, size: float) -> str:
    """`size` is each field's share of the size limit."""
    return str(scaling.grown(example, chosen, size * len(chosen), True))


def live(plane: Plane, parts: list[Part], size: float, share: float) -> int:
    name, sent, made = next(NAMESPACES), 0, []
    namespace = plane.add_namespace(name)
    quota = plane.create(namespace + "/resourcequotas", "quota", spec=QUOTA)
    eventually("the quota is counted", lambda: plane.api.expect(200, "GET", quota)["status"].get("used"))
    for collection, example, chosen in parts:
        path, body = collection.replace("/n/", f"/{name}/"), grown(example, chosen, size * share)
        plane.api.send("POST", path, JSON, body)
        made.append(path + "/a")
        if "status" in example:
            plane.api.send("PATCH", made[-1] + "/status", MERGE_PATCH, body)
        sent += len(body)
    plane.settle()
    for path in namespace, *made, namespace + "/pods":
        plane.api.send("DELETE", path + "?gracePeriodSeconds=0&propagationPolicy=Background", {}, None)
    for path in made:
        plane.api.send("PATCH", path, MERGE_PATCH, '{"metadata":{"finalizers":null}}')
    return sent


def merged(a: Any, b: Any) -> Any:
    if isinstance(a, dict) and isinstance(b, dict):
        return a | {key: merged(a.get(key), value) for key, value in b.items()}
    if isinstance(a, list) and isinstance(b, list):
        return [merged(*pair) for pair in itertools.zip_longest(a, b)]
    return a if b is None else b


def related(example: Object) -> Object:
    """The same name connects a Service with its Endpoints, for example."""
    out = copy.deepcopy(example)
    out["metadata"] = {"annotations": {"a": "v"}} | (out.get("metadata") or {})
    out["metadata"] |= {"name": "a", "labels": {"l": "v"}, "namespace": None, "finalizers": None}
    for path, value in list(scaling.fields(out)):
        if path[-1] in LABEL_FIELDS and isinstance(value, dict):
            value.clear()
            value["l"] = "v"
    return out


def without_nesting(value: Any) -> Any:
    """A list of such elements is much longer at the same size."""
    if not isinstance(value, list) or not isinstance(value[0], dict):
        return value
    return [{key: member for key, member in value[0].items() if not isinstance(member, (list, dict))}]


def random_part(plane: Plane, dice: random.Random, path: str, donors: list[Object], size: float) -> Part:
    """Mixes examples, and grows several fields at once, as far as the server accepts the result."""

    def is_valid(body: str) -> bool:
        return bool(plane.api.send("POST", path + "?dryRun=All&fieldValidation=Strict", JSON, body)[0] == 201)

    example, *others = dice.choices(donors, k=dice.choice([4, 16, 64]))
    for other in others:
        if (mix := merged(example, other)) != example and is_valid(json.dumps(mix)):
            example = mix
    example = copy.deepcopy(example)
    # List elements with common fields probably have one type, so each gets the others' fields too.
    lists = [value for _, value in scaling.fields(example) if isinstance(value, list)]
    for one, other in itertools.permutations((e for value in lists for e in value if isinstance(e, dict)), 2):
        for key in sorted(other.keys() - one.keys()) if len(one.keys() & other.keys()) > 1 else ():
            one[key] = copy.deepcopy(other[key])
            if not is_valid(json.dumps(example)):
                del one[key]
    groups = collections.defaultdict(list)
    for field, value in scaling.fields(example):
        if not isinstance(value, str):
            groups["labels" if field[-1] in LABEL_FIELDS else field].append((field, value))
    chosen: Fields = []
    wanted, order = dice.choice([2, 3, 5, 12]), dice.sample(list(groups.values()), len(groups))
    if dice.random() < 0.5:
        # A field, those that contain it, and its neighbors are often read by nested loops.
        anchor = order[0][0][0]
        order.sort(key=lambda group: (anchor[: len(group[0][0])] != group[0][0], anchor[:2] != group[0][0][:2]))
    for group in order:
        forms = [[(field, without_nesting(value)) for field, value in group]] * (dice.random() < 0.7) + [group]
        if len(chosen) < wanted:
            chosen += next((form for form in forms if is_valid(grown(example, chosen + form, size))), [])
    return path, example, chosen


def trials(plane: Plane, first_seed: int) -> Iterator[tuple[str, Trial]]:
    """It never ends. Each trial has its own seed."""
    paths, examples = dict(scaling.Server.collections(plane.api)), collections.defaultdict(list)
    plane.add_namespace("n")
    plane.add_node("n")
    for kind, example in scaling.examples():
        if kind in paths and not EXCLUDED.search(kind):
            if plane.post(paths[kind] + "?dryRun=All", named := related(example)) == 201:
                examples[kind].append(named)
    kinds = sorted(examples)
    # A kind with many examples has many rules.
    weights = [len(examples[kind]) for kind in kinds]
    for seed in itertools.count(first_seed):
        dice, parts, words = random.Random(seed), [], []
        size = dice.choice([0.03, 0.06, 0.15])
        for kind in dict.fromkeys([dice.choice(kinds), *dice.choices(kinds, weights)]):
            parts.append(random_part(plane, dice, paths[kind], examples[kind], size))
            words += [kind.split()[1], *(scaling.label(path) for path, _ in parts[-1][2])]
        yield f"seed {seed} {' '.join(words)}", functools.partial(live, plane, parts, size)
