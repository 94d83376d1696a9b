#!/usr/bin/env python3
"""Objects of built-in kinds, right and wrong, to our API server; and what its answers differ in from those of upstream's kube-apiserver, which are kept."""
import argparse
import json
import lzma
import sys

from servers import LoneApi
import upstream
from differences import Differences
from harness import COXSWAIN, SOURCE, eventually
from variants import NAMESPACE, scripts

# A line for each script: its requests, and upstream's answers.
KEPT = SOURCE / "test/data/built_in_answers.jsonl.xz"


def started(name, program):
    api = LoneApi(name, program)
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
    unique = {json.dumps(script): script for script in scripts(api)}
    lines = [json.dumps({"script": script, "answers": play(api, script)}) + "\n" for script in unique.values()]
    KEPT.write_bytes(lzma.compress("".join(lines).encode()))


def compare(only=""):
    """How many answers were compared, and their Differences."""
    api, differences, asked = started("ours", COXSWAIN), Differences(), 0
    for number, line in enumerate(lzma.open(KEPT), 1):
        kept = json.loads(line)
        if only in kept["script"][0]["path"]:
            for request, *both in zip(kept["script"], kept["answers"], play(api, kept["script"])):
                differences.add(request, *both, {"seed": f"line {number}"})
                asked += 1
    return asked, differences


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", action="store_true", help=f"first make {KEPT.relative_to(SOURCE)} anew")
    parser.add_argument("--only", default="", help="a word of the requests' paths")
    options = parser.parse_args()
    if options.record:
        record()
    asked, differences = compare(options.only)
    sys.exit(differences.report(asked))


if __name__ == "__main__":
    main()
