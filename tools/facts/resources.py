"""Reads the resources of the stable API versions from upstream's recorded discovery documents."""

import base64
import hashlib
import re
from collections.abc import Iterator
from typing import Any

from tools.facts.modules import FactsError, Release, find_all
from tools.facts.tables import Row

DISCOVERY = "kubernetes/api/discovery"
STORAGE_PATHS = "kubernetes/test/integration/etcd/data.go"


def is_stable(group_version: str) -> bool:
    return bool(re.fullmatch(r"(.*/)?v\d+", group_version))


def storage_version(resource: Any, group: str) -> str:
    """Finds the version whose hash discovery publishes. It may be one that is no longer served."""
    suffixes = ["", *(f"{stage}{number}" for stage in ("alpha", "beta") for number in range(1, 10))]
    for candidate in (f"{g}/v{major}{suffix}" for g in (group, "") for major in range(1, 10) for suffix in suffixes):
        digest = hashlib.sha256(f"{candidate}/{resource['kind']}".encode()).digest()
        if base64.b64encode(digest[:8]).decode() == resource["storageVersionHash"]:
            return candidate.lstrip("/")
    raise FactsError(f"{DISCOVERY}: no version has the storageVersionHash of {resource['name']}")


def storage_key(release: Release, group: str, version: str, resource: Any) -> str:
    entry = rf'gvr\("{group}", "{version}", "{resource["name"]}"\): \{{\n(?:\t\t\t.*\n)*?'
    prefix = find_all(entry + r'\t+ExpectedEtcdPath: +"([^"]*)/', release.text(STORAGE_PATHS), STORAGE_PATHS)[0]
    return f"{prefix}/<namespace>/<name>" if resource["namespaced"] else f"{prefix}/<name>"


def subresource(entry: Any) -> str:
    kind = "/".join(entry[key] for key in ("group", "version", "kind") if key in entry)
    return f"{entry['name'].partition('/')[2]}:{kind}:{','.join(entry['verbs'])}"


def resource_rows(release: Release) -> Iterator[Row]:
    groups = release.document(f"{DISCOVERY}/apis.json")["groups"]
    preferred = {"v1", *(group["preferredVersion"]["groupVersion"] for group in groups)}
    for name in filter(is_stable, ["v1", *(v["groupVersion"] for group in groups for v in group["versions"])]):
        group, _, version = name.rpartition("/")
        entries = release.document(f"{DISCOVERY}/{f'apis__{group}' if group else 'api'}__{version}.json")["resources"]
        for entry in (entry for entry in entries if "/" not in entry["name"]):
            storage = ("", "", "")
            if "watch" in entry["verbs"]:
                key = storage_key(release, group, version, entry)
                storage = (key, storage_version(entry, group), entry["storageVersionHash"])
            yield (
                *(group, version, entry["kind"], entry["name"], entry["singularName"]),
                *(",".join(entry.get(key, [])) for key in ("shortNames", "categories")),
                f"{entry['namespaced']:d}",
                ",".join(entry["verbs"]),
                ";".join(subresource(other) for other in entries if other["name"].startswith(entry["name"] + "/")),
                *storage,
                f"{name in preferred:d}",
            )
