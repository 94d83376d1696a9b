"""Reads the bootstrap roles and bindings from upstream's recorded policy, in the notation of tools/gen/policy.py."""

from collections.abc import Iterator
from typing import Any

from tools.facts.modules import FactsError, Release
from tools.facts.tables import Row

TESTDATA = "kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy/testdata"
AGGREGATE = "rbac.authorization.k8s.io/aggregate-to-"
VERBS = {"read": {"get", "list", "watch"}, "write": {"create", "delete", "deletecollection", "patch", "update"}}


def objects(release: Release, suffix: str) -> Iterator[Any]:
    for scope in ("cluster", "controller", "namespace"):
        path = f"{TESTDATA}/{scope}-{suffix}.yaml"
        if not (items := release.document(path)["items"]):
            raise FactsError(f"{path} has no items")
        yield from items


def full_name(metadata: Any) -> str:
    return "/".join(metadata[key] for key in ("namespace", "name") if key in metadata)


def abbreviate(verbs: set[str]) -> str:
    for word, members in VERBS.items():
        if members <= verbs:
            verbs = verbs - members | {word}
    return " ".join(sorted(verbs))


def rule_rows(release: Release) -> Iterator[Row]:
    for role in objects(release, "roles"):
        labels = [label.removeprefix(AGGREGATE) for label in role["metadata"]["labels"] if label.startswith(AGGREGATE)]
        name = " +".join([full_name(role["metadata"]), *labels])
        if "aggregationRule" in role:
            for selector in role["aggregationRule"]["clusterRoleSelectors"]:
                yield name, "aggregates", " ".join(key.partition("/")[2] for key in selector["matchLabels"]), "", ""
            continue
        for rule in role["rules"]:
            groups = [] if "nonResourceURLs" in rule else [group or "core" for group in rule["apiGroups"]]
            lists = groups, rule["resources" if groups else "nonResourceURLs"], rule.get("resourceNames", [])
            yield name, abbreviate(set(rule["verbs"])), *map(" ".join, lists)


def binding_rows(release: Release) -> Iterator[Row]:
    for binding in objects(release, "role-bindings"):
        subjects = ",".join(f"{subject['kind']} {full_name(subject)}" for subject in binding.get("subjects", []))
        yield full_name(binding["metadata"]), binding["roleRef"]["kind"], binding["roleRef"]["name"], subjects
