#!/usr/bin/env python3
"""Checks the Markdown pages: links, cited paths, flags and metrics, wording and line length. Prints TAP."""

import functools
import os
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^ *```.*?^ *```$", re.S | re.M)
SPAN = re.compile(r"`([^`]+)`")
FLAG = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*")
# Flags of other programs, and flags that the manual lists as unsupported.
FOREIGN_FLAGS = """--as --bin-dir --controllers --runtime-config
    --kubelet-insecure-tls --kubelet-use-node-status-port"""
# Words to avoid, and the standard terms for them.
WORDING = {
    r"masters?": "control plane, control-plane node",
    r"authorit(y|ies)": "CA",
    r"believe[sd]?": "trust",
    r"anew": "again",
    r"answer(s|ed)?": "response, return",
    r"whoever|somebody|nobody|anybody": "the name of the actor",
    r"config maps?|stateful sets?|daemon sets?": "the name of the kind",
    r"plug-ins?": "plugin",
    r"majority": "quorum",
    r"damaged?": "corruption, corrupt",
    r"without a vote": "learner",
    r"for good": "permanently",
    r"by itself": "automatically",
    r"lies? in|stands? in": "is stored in, is listed in",
    r"other API servers": "aggregated API servers",
}


def tree():
    """All source files, without build output and downloads."""
    for directory, children, names in os.walk(ROOT):
        here = pathlib.Path(directory)
        if here == ROOT:
            children[:] = [child for child in children if not re.match(r"build|\.(?!ci$)", child)]
        if here == ROOT / "subprojects":
            children.clear()
        yield from (here / name for name in names)


FILES = sorted(tree())
PAGES = [file for file in FILES if file.suffix == ".md"]
PATHS = {f"/{file.relative_to(ROOT)}" for file in FILES}
TOP = {path.split("/")[1] for path in PATHS if path.count("/") > 1}
REFERENCE = "".join(page.read_text() for page in PAGES if page.parent.name == "reference")
SCRIPTS = "".join(
    file.read_text()
    for file in FILES
    if file.name in ("dev", "suites.txt", "main.cc")
    or (file.suffix == ".py" and file.relative_to(ROOT).parts[-2] in ("bench", "chaos", "conformance", "nodes"))
)
KNOWN_FLAGS = {"--help", "--version", *FLAG.findall(f"{REFERENCE} {SCRIPTS} {FOREIGN_FLAGS}")}


@functools.cache
def prose(page):
    return FENCE.sub("", page.read_text())


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def links_resolve(page):
    for target in re.findall(r"\]\((?!https?:)([^)]+)\)", prose(page)):
        path, _, anchor = target.partition("#")
        file = (page.parent / path).resolve() if path else page
        if not file.exists() or (anchor and anchor not in anchors(file)):
            yield f"broken link: {target}"


def cited_paths_exist(page):
    """A path from the root must exist. A bare source file name must exist somewhere."""
    for path in SPAN.findall(prose(page)):
        if not re.fullmatch(r"[\w*][\w./*-]*", path):
            continue
        if "/" in path and path.split("/")[0] in TOP:
            if not any(ROOT.glob(path.rstrip("/"))):
                yield f"no such path: {path}"
        elif re.search(r"\.(h|cc|py)$", path) and not any(known.endswith("/" + path) for known in PATHS):
            yield f"no such file: {path}"


def cited_flags_exist(page):
    text = page.read_text().replace("\\\n", "")
    spans = SPAN.findall(re.sub(r"^\| (etcd|etcdctl|kube-|All Kubernetes).*?\|.*?\|", "", prose(page), flags=re.M))
    commands = re.findall(r"\b(?:coxctl|coxswain|tools/dev) [^`#|$\n]*", text)
    for flag in FLAG.findall(" ".join([span for span in spans if span.startswith("--")] + commands)):
        if flag not in KNOWN_FLAGS:
            yield f"unknown flag: {flag}"


def cited_metrics_exist(page):
    for name in re.findall(r"\b(?:etcd|apiserver|coxswain|process)_[a-z_]+[a-z]\b(?!\.\w)", prose(page)):
        if f"`{name.removesuffix('_bucket')}`" not in REFERENCE:
            yield f"unknown metric: {name}"


def wording_is_standard(page):
    # Flags, paths and identifiers in generated help text are not in code spans.
    text = re.sub(r"\S*(--|\w[/_:.]\w)\S*", "", SPAN.sub("", re.sub(r"\]\(.*?\)", "", prose(page))))
    for pattern, better in WORDING.items():
        for match in re.finditer(rf"\b({pattern})\b", " ".join(text.split()), re.I):
            yield f'"{match.group()}": write {better}'


def lines_fit(page):
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if len(line) > 120 and not line.startswith("|"):
            yield f"line {number} has {len(line)} columns; the limit is 120"


CHECKS = [links_resolve, cited_paths_exist, cited_flags_exist, cited_metrics_exist, wording_is_standard, lines_fit]
print(f"1..{len(CHECKS)}")
failed = False
for index, check in enumerate(CHECKS, 1):
    faults = sorted({f"# {page.relative_to(ROOT)}: {fault}" for page in PAGES for fault in check(page)})
    print(f"{'not ok' if faults else 'ok'} {index} - {check.__name__}", *faults, sep="\n")
    failed |= bool(faults)
sys.exit(failed)
