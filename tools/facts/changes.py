"""Names what differs between two releases. It never prints upstream's code or comments."""

import collections
import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial

from tools.facts import messages
from tools.facts.modules import FactsError, Release, find_all, without_comments
from tools.facts.tables import Row

# A value to compare, by group and name.
Inventory = dict[tuple[str, str], str]
NOT_PRODUCT = re.compile(r"_test\.go|generated|/(testing|testdata|testutil|fuzzer|fake)/|/v\d+(alpha|beta)\d+/")


def row_changes(columns: Row, key: int, before: Iterable[Row], after: Iterable[Row]) -> Iterator[str]:
    old, new = ({row[:key]: row for row in rows} for rows in (before, after))
    for name in sorted(old | new):
        if name not in old or name not in new:
            row = new.get(name) or old[name]
            details = [
                f"{column}={cell}"
                for column, cell in zip(columns, row, strict=True)
                if cell and column in columns[key : key + 3]
            ]
            yield " ".join(["+" if name in new else "-", *filter(None, name), *details])
        elif old[name] != new[name]:
            cells = zip(columns, old[name], new[name], strict=True)
            yield f"~ {' '.join(name)}: " + ", ".join(
                f"{c} {a or '(empty)'} -> {b or '(empty)'}" for c, a, b in cells if a != b
            )


def gate_defaults(before: Iterable[Row], after: Iterable[Row]) -> Iterator[str]:
    """Includes the new gates that are on."""
    old = {name: default for name, _, default, _ in before}
    for name, stage, default, _ in after:
        if default != old.get(name, "0"):
            yield f"{name}: {'on' if default == '1' else 'off'} ({stage})"


def ungated_fields(before: list[Row], after: list[Row], gated: list[Row]) -> list[str]:
    """The new fields of existing messages that no gate drops."""
    old, new = ({(*row[:2], row[5]) for row in rows} for rows in (before, after))
    existing = {field[:2] for field in old}
    return sorted(".".join(field) for field in new - old - {row[:3] for row in gated} if field[:2] in existing)


def compare(old: Inventory, new: Inventory) -> list[str]:
    """One line for each group that changed."""
    if not old or not new:
        raise FactsError("found nothing to compare")
    groups = collections.defaultdict(list)
    for key in sorted(old | new):
        if old.get(key) != new.get(key):
            groups[key[0]].append(("+" if key not in old else "-" if key not in new else "~") + key[1])
    return [f"{group}: {' '.join(names)}" for group, names in groups.items()]


def declarations(pattern: str, release: Release) -> Inventory:
    """The functions, variables and constants of each package, without comments and white space."""
    found: Inventory = collections.defaultdict(str)
    for path in release.find(pattern + r"\.go"):
        if NOT_PRODUCT.search(path):
            continue
        for text in re.split(r"\n(?=(?:func|var|const|type) )", without_comments(release.text(path))):
            if head := re.match(r"(?:func (?:\(.*?\) )?|var |const )(?:\(\s*)?(\w+)", text):
                found[path.rpartition("/")[0], head[1]] += "".join(text.split())
    return found


def validation_markers(release: Release) -> Inventory:
    """The rules of declarative validation, without their stability levels."""
    found = {}
    for name, message in messages.read(release).items():
        for suffix, go in [("", message.go), *((f".{field.name}", field.go) for field in message.fields)]:
            for marker in go.markers:
                rule = re.sub(r"^k8s:(alpha|beta)\(.*?\)=\+| +(#|//).*", "", marker)
                if re.match(r"k8s:(?![\w-]+-gen|optional$)", rule):
                    found[name[1:] + suffix, rule.removeprefix("k8s:")] = ""
    return found


def names(path: str, release: Release) -> Inventory:
    return {(path, name): "" for name in find_all(r'^\t\w+ += "(.*)"', release.text(path), path)}


def integration_tests(release: Release) -> Inventory:
    return {
        (path.rpartition("/")[0], name): ""
        for path in release.find(r"kubernetes/test/integration/.*_test\.go")
        for name in re.findall(r"^func (Test\w+)\(\w+ \*testing\.T\)", release.text(path), re.M)
    }


def conformance_tests(release: Release) -> Inventory:
    tests = release.document("kubernetes/test/conformance/testdata/conformance.yaml")
    return {(test["file"], re.sub(r" ?\[.*?\]", "", test["codename"]).strip()): "" for test in tests}


# Upstream's files, by a title that says where Coxswain implements the same behavior.
CODE = {
    "Validation (api/kinds/)": r"kubernetes/pkg/apis/.*/validation/.*",
    "Validation of metadata (api/kinds/)": r"apimachinery/pkg/.*/validat(e|ion)/.*",
    "Defaults (api/kinds/, kube-defaults.tsv)": r"kubernetes/pkg/apis/.*/defaults",
    "Conversion and field selectors (api/schema/, kube-selectors.tsv)": r"kubernetes/pkg/apis/.*/conversion",
    "Dropped fields and warnings (api/kinds/, overrides.tsv)": r"kubernetes/pkg/api/.*",
    "Strategies and subresources (api/kinds/, apiserver/registry/, overrides.tsv)": r"kubernetes/pkg/registry/.*",
    "Table columns (api/kinds/, kube-columns.tsv)": r"kubernetes/pkg/printers/internalversion/.*",
    "CRDs (api/schema/)": r"apiextensions-api(server)?/pkg/(apis|apiserver|controller|registry)/.*",
    "API aggregation (apiserver/)": r"kube-aggregator/pkg/(apis|apiserver|controllers|registry)/.*",
    "Request handling (apiserver/)": r"apiserver/pkg/(authentication|authorization|endpoints|registry)/.*",
    "CEL (api/schema/cel/)": r"apiserver/pkg/cel/.*",
    "Admission plugins (apiserver/admission/)": r"kubernetes/plugin/pkg/admission/.*",
    "Admission webhooks, policies and quota (apiserver/admission/)": r"apiserver/pkg/admission/.*",
    "Node authorizer (apiserver/auth/)": r"kubernetes/plugin/pkg/auth/authorizer/node/.*",
    "Controllers (controllers/)": r"kubernetes/pkg/controller/.*",
    "Scheduler plugins (scheduler/plugins/)": r"kubernetes/pkg/scheduler/framework/plugins/.*",
}
TOPICS: dict[str, Callable[[Release], Inventory]] = {
    "Controller names (controllers/all.cc)": partial(
        names, "kubernetes/cmd/kube-controller-manager/names/controller_names.go"
    ),
    "Scheduler plugin names (scheduler/plugins/plugins.cc)": partial(
        names, "kubernetes/pkg/scheduler/framework/plugins/names/names.go"
    ),
    "Declarative validation (api/kinds/)": validation_markers,
    **{title: partial(declarations, pattern) for title, pattern in CODE.items()},
    "Integration tests (test/conformance/integration/)": integration_tests,
    "Conformance tests (test/behaviours/)": conformance_tests,
}
