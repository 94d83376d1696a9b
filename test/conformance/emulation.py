#!/usr/bin/env python3
"""Compares Coxswain's API server at --emulated-version=$KUBERNETES_VERSION with that release's kube-apiserver.

Upstream's own emulation differs from the release too, because it runs newer validation code and knows newer fields. So
a request may also get the response of the newest kube-apiserver with the same flag. An invalid object may get the
newest release's errors. The totals count each case. Discovery and the default roles must match the release itself.
"""

import argparse
import collections
import hashlib
import json
import lzma
import sys

from conformance import authorization, built_in
from conformance.differences import Differences, walk
from harness import COXSWAIN, SOURCE, upstream
from harness.api_servers import LoneApi

FLAG = "--emulated-version=" + upstream.MINOR
OPEN = built_in.OPEN.with_name(f"built_in_open-{upstream.MINOR}.tsv")
KEPT = [json.loads(line) for line in lzma.decompress(built_in.KEPT.read_bytes()).splitlines()]
RBAC = "/apis/rbac.authorization.k8s.io/v1/"


def release_program():
    """conda-forge has a build of 1.34."""
    packaged = SOURCE / ".cache/kubernetes/bin/kube-apiserver"
    return packaged if upstream.MINOR == "1.34" else upstream.program("kube-apiserver")


def permissions(role):
    return {
        " ".join((verb, group, target, name)): True
        for rule in role["rules"]
        for verb in rule["verbs"]
        for group in rule.get("apiGroups", [""])
        for target in rule.get("resources") or rule["nonResourceURLs"]
        for name in rule.get("resourceNames", [""])
    }


def surface(api):
    versions = [
        version["groupVersion"] for group in api.get("/apis")["body"]["groups"] for version in group["versions"]
    ]
    out = {path: api.get(path)["status"] for path in ("/statusz", "/flagz")}
    out["version"] = {k: v for k, v in api.get("/version")["body"].items() if k.startswith("emulation")}
    for root in "/api/v1", *("/apis/" + version for version in versions):
        out[root] = {one["name"]: one for one in api.get(root)["body"]["resources"]}
        schemas = api.expect(200, "GET", "/openapi/v3" + root)["components"]["schemas"].values()
        kinds = (kinds[0] for schema in schemas if len(kinds := schema.get("x-kubernetes-group-version-kind", ())) == 1)
        out["OpenAPI " + root] = {kind["kind"]: True for kind in kinds if kind["kind"].endswith("List")}
    # Coxswain stores CRDs as v1, and upstream as v1beta1.
    del out["/apis/apiextensions.k8s.io/v1"]["customresourcedefinitions"]["storageVersionHash"]
    for role in (role for plural in ("roles", "clusterroles") for role in api.get(RBAC + plural)["body"]["items"]):
        if "aggregationRule" not in role:
            out[f"{role['metadata'].get('namespace', '')}/{role['metadata']['name']}"] = permissions(role)
    return out


def compare_surface():
    wanted = surface(LoneApi("surface-release", release_program()))
    found = list(walk(wanted, surface(LoneApi("surface-ours", COXSWAIN, FLAG))))
    print(*found, f"{len(wanted)} documents and roles: {len(found)} values differ", sep="\n")
    return bool(found)


def compare_authorization():
    release, emulated = (upstream.DIRECTORY / f"authorization-{name}.tsv.xz" for name in ("release", "emulated"))
    if not emulated.exists():
        authorization.record(release_program(), release)
        authorization.record(upstream.newest_program("kube-apiserver"), emulated, FLAG)
    sent, differences = authorization.compare(release, FLAG)
    rows = (line.split("\t") for line in lzma.decompress(emulated.read_bytes()).decode().splitlines())
    allowed = {" ".join((outcomes, *request)) for *request, outcomes in rows}
    neither = [line for line in differences if line.partition(" ")[2] not in allowed]
    print(
        *neither,
        f"{sent} requests: {len(differences)} rows differ, {len(neither)} also from upstream's emulation",
        sep="\n",
    )
    return bool(neither)


def recorded_writes():
    """The scripts of built_in.py, each with the responses of the release and of upstream's emulation."""
    path = upstream.DIRECTORY / f"writes-{hashlib.sha256(built_in.KEPT.read_bytes()).hexdigest()[:12]}.json"
    if not path.exists():
        servers = [
            built_in.started("release", release_program()),
            built_in.started("emulated", upstream.newest_program("kube-apiserver"), FLAG),
        ]
        scripts = [kept["script"] for kept in KEPT]
        path.write_text(json.dumps([[script, *(built_in.play(api, script) for api in servers)] for script in scripts]))
    return json.loads(path.read_text())


def agrees(request, wanted, ours):
    trial = Differences()
    trial.add(request, wanted, ours, {})
    return not trial.kinds


def compare_writes():
    recorded, api = recorded_writes(), built_in.started("writes", COXSWAIN, FLAG)
    differences, totals = Differences(), collections.Counter()
    for number, ((script, *sides), kept) in enumerate(zip(recorded, KEPT, strict=True), 1):
        for i, ours in enumerate(built_in.play(api, script)):
            # A script ends early if its first request is rejected.
            release, emulated, newest = (side[min(i, len(side) - 1)] for side in (*sides, kept["answers"]))
            if agrees(script[i], release, ours):
                totals["as the release"] += 1
            elif agrees(script[i], emulated, ours):
                totals["as upstream's emulation"] += 1
            elif ours["status"] == release["status"] == 404:
                totals["not found, in another format"] += 1
            elif ours["status"] == release["status"] == 422 and agrees(script[i], newest, ours):
                totals["invalid, with the newest release's errors"] += 1
            else:
                totals["differ"] += 1
                differences.add(script[i], emulated, ours, {"seed": number})
    built_in.drop_open(differences)
    if "--accept" in sys.argv:
        built_in.accept(differences, OPEN)
    if OPEN.exists():
        built_in.drop_open(differences, OPEN)
    differences.print(1)
    print(f"{totals.total()} requests:", ", ".join(f"{count} {how}" for how, count in totals.most_common()))
    print(sum(map(len, differences.kinds.values())), "differences are not in", built_in.OPEN.name, "or", OPEN.name)
    return bool(differences.kinds)


PARTS = {"surface": compare_surface, "authorization": compare_authorization, "writes": compare_writes}

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=PARTS)
    parser.add_argument("--accept", action="store_true", help=f"write the remaining differences to {OPEN.name}")
    only = parser.parse_args().only
    upstream.DIRECTORY.mkdir(parents=True, exist_ok=True)
    sys.exit(sum(part() for name, part in PARTS.items() if only in (None, name)))
