"""Reads each feature gate's stage, default and lock."""

import re
from collections.abc import Iterator
from typing import Any

from tools.facts.modules import Release, find_all, match, minor, without_comments
from tools.facts.tables import Row

FEATURE_LIST = "kubernetes/test/compatibility_lifecycle/reference/versioned_feature_list.yaml"
APISERVER_FEATURES = "apiserver/pkg/features/kube_features.go"


def effective(name: str, specs: list[Any], release: int) -> Row:
    """The state with the default --min-compatibility-version, which is the previous release."""
    for spec in reversed(specs):
        if minor(spec["version"]) <= release and minor(spec.get("minCompatibilityVersion", "1.0")) < release:
            return name, spec["preRelease"], f"{spec['default']:d}", f"{spec['lockToDefault']:d}"
    return name, "PreAlpha", "0", "0"


def gate_rows(release: Release) -> Iterator[Row]:
    return (effective(gate["name"], gate["versionedSpecs"], release.minor) for gate in release.document(FEATURE_LIST))


def parse_spec(text: str) -> dict[str, str | bool]:
    spec: dict[str, str | bool] = {"lockToDefault": False}
    for item in text.split(", "):
        pattern = r'(\w+): (?:version\.MustParse\("(.*)"\)|featuregate\.(\w+)|(true|false))'
        key, version, stage, flag = match(pattern, item, APISERVER_FEATURES).groups()
        spec[key[0].lower() + key[1:]] = version or stage or flag == "true"
    return spec


def apiserver_gate_rows(release: Release) -> Iterator[Row]:
    """Only the gates of k8s.io/apiserver, for when k8s.io/kubernetes is unavailable."""
    code = without_comments(release.text(APISERVER_FEATURES))
    body = find_all(r"featuregate\.VersionedSpecs\{\n((?s:.*?))^\}", code, APISERVER_FEATURES)[0]
    for entry in re.split(r"\n\t(?=\w)", body.strip()):
        constant, specs = match(r"(?s)(\w+): +\{(.*)\},", entry.strip(), APISERVER_FEATURES).groups()
        name = find_all(rf'^\t{constant} [^=\n]*= "(\w+)"', code, APISERVER_FEATURES)[0]
        yield effective(name, list(map(parse_spec, find_all(r"\{(.*)\}", specs, APISERVER_FEATURES))), release.minor)
