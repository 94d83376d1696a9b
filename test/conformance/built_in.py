#!/usr/bin/env python3
"""Objects of built-in kinds, right and wrong, to our API server; and what its answers differ in from those of upstream's kube-apiserver, which are kept."""
import argparse
import json
import lzma
import sys

from conformance.differences import Differences
from conformance.variants import NAMESPACE, scripts
from harness import COXSWAIN, SOURCE, eventually, upstream
from harness.api_servers import LoneApi

# A line for each script: its requests, and upstream's answers.
KEPT = SOURCE / "test/data/built_in_answers.jsonl.xz"
# Differences that are neither meant nor mended: how many answers, and in which way.
OPEN = SOURCE / "test/data/built_in_open.tsv"
# Servers write the status of these by themselves, each at a time of its own.
RESTLESS = ("/customresourcedefinitions", "/apiservices", "/flowschemas")


def started(name, program, *flags):
    api = LoneApi(name, program, *flags)
    api.ask({"method": "POST", "path": "/api/v1/namespaces", "body": {"metadata": {"name": NAMESPACE}}})
    return api


def play(api, script):
    """The answers, none after the first if that is a refusal. Nothing is left of what the script made."""
    answers = [api.ask(script[0])]
    if answers[0]["status"] == 201 and len(script) > 1:
        answers += map(api.ask, script[1:])
        path = script[-1]["path"].partition("?")[0]
        if (left := api.get(path))["status"] == 200:
            api.ask({"method": "PATCH", "path": path, "type": "application/merge-patch+json", "body": {"metadata": {"finalizers": None}}})
            api.ask({"method": "PUT", "path": path + "/finalize", "body": {"metadata": {"name": left["body"]["metadata"]["name"]}}})
            eventually(f"{path} is gone", lambda: not api.answers(path))
    return answers


def record():
    api = started("upstream", upstream.program("kube-apiserver"))
    unique = {json.dumps(script): script for script in scripts(api) if not script[0]["path"].endswith(RESTLESS)}
    lines = [json.dumps({"script": script, "answers": play(api, script)}) + "\n" for script in unique.values()]
    KEPT.write_bytes(lzma.compress("".join(lines).encode()))


def compare():
    """How many answers were compared, and their Differences."""
    api, differences, asked = started("ours", COXSWAIN), Differences(), 0
    for number, line in enumerate(lzma.open(KEPT), 1):
        kept = json.loads(line)
        for request, *both in zip(kept["script"], kept["answers"], play(api, kept["script"])):
            differences.add(request, *both, {"seed": f"line {number}"})
            asked += 1
    return asked, differences


def as_text(kind):
    return "\t".join(kind).replace("\n", " ")


def accept(differences, file=OPEN):
    file.write_text("".join(f"{len(found)}\t{as_text(kind)}\n" for kind, found in sorted(differences.kinds.items())))


def drop_open(differences, file=OPEN):
    """Leaves those that are new, or more than they were."""
    known = {kind: int(count) for count, kind in (line.split("\t", 1) for line in file.read_text().splitlines())}
    differences.kinds = {kind: found for kind, found in differences.kinds.items() if len(found) > known.get(as_text(kind), 0)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help=f"first make {KEPT.relative_to(SOURCE)} anew")
    parser.add_argument("--accept", action="store_true", help=f"write what differs to {OPEN.relative_to(SOURCE)}")
    options = parser.parse_args()
    if options.record:
        record()
    asked, differences = compare()
    differences.report(asked)
    if options.accept:
        accept(differences)
    drop_open(differences)
    sys.exit(bool(differences.kinds))


if __name__ == "__main__":
    main()
