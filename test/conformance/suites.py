#!/usr/bin/env python3
"""The tests by which upstream judges its own server of custom resources, on clusters of ours. They come from the Go module, unchanged but for how a server is
started (suites/server.go)."""
import argparse
import collections
import json
import os
import pathlib
import shutil
import subprocess
import sys

from upstream import LIBRARIES

SOURCE = pathlib.Path(__file__).resolve().parents[2]
MODULE = "k8s.io/apiextensions-apiserver"
# What they ask for is no affair of ours: each with the reason.
BY_DESIGN = "what no webhook converts any more can still be deleted here"
LEFT_OUT = {
    "TestWebhookConverterWithWatchCache": BY_DESIGN,
    "TestWebhookConverterWithoutWatchCache": BY_DESIGN,
    "TestCBORStorageEnablement": "there is no CBOR",
    "TestCBORServingEnablement": "there is no CBOR",
    "TestRatchetingDropFields": "it turns a feature gate off",
    "TestApplyScaleSubresource": "it expects the name of the test's own program as a field manager",
}
NOT_RUN = "^TestEtcdStorage$"  # it waits for an etcd on port 2379


def prepare(version):
    """A copy of the module, in which servers are ours."""
    directory = SOURCE / ".cache/conformance" / f"suites-{version}"
    if not directory.exists():
        told = json.loads(subprocess.run(["go", "mod", "download", "-json", f"{MODULE}@{version}"], check=True, capture_output=True, text=True).stdout)
        shutil.copytree(told["Dir"], directory, copy_function=shutil.copyfile)
        for folder in (directory, *(f for f in directory.rglob("*") if f.is_dir())):
            folder.chmod(0o755)
    shutil.copyfile(SOURCE / "test/conformance/suites/server.go", directory / "test/integration/fixtures/server.go")
    return directory


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--version", default=LIBRARIES)
    options.add_argument("--run", default=".", help="as go test takes it")
    args = options.parse_args()
    directory = prepare(args.version)
    command = ["go", "test", "-gcflags=all=-dwarf=false", "-json", "-vet=off", "-count=1", "-timeout=60m", "-run", args.run, "-skip", NOT_RUN,
               "./test/integration", "./test/integration/conversion"]
    env = {**os.environ, "CGO_ENABLED": "0", "COXCTL": os.environ.get("COXSWAIN_BUILD", str(SOURCE / "build")) + "/tools/coxctl"}
    ended, said = {}, collections.defaultdict(list)
    with subprocess.Popen(command, cwd=directory, env=env, stdout=subprocess.PIPE, text=True) as tests:
        for line in tests.stdout:
            event = json.loads(line)
            name = event.get("Test")
            if event["Action"] == "output":
                said[name].append(event["Output"])
            elif event["Action"] == "fail" and name and "/" in name:
                said[name.split("/")[0]] += said.pop(name)
            elif event["Action"] in ("pass", "fail", "skip") and name and "/" not in name:
                ended[name] = event["Action"]
                if event["Action"] != "pass":
                    print(event["Action"], name, LEFT_OUT.get(name, ""), flush=True)
                if event["Action"] == "fail" and name not in LEFT_OUT:
                    print("".join(said[name])[-3000:], flush=True)
    if not ended:
        sys.exit("no test ran: " + "".join(said[None])[-3000:])
    count = collections.Counter(ended.values())
    print(f"{count['pass']} passed, {count['fail']} failed, {count['skip']} left out")
    sys.exit(any(what == "fail" and name not in LEFT_OUT for name, what in ended.items()))


main()
