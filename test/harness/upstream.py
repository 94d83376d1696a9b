#!/usr/bin/env python3
"""Upstream's programs, which judge ours: built from their Go modules into .cache/upstream/ when they are first asked for. `tools/dev python test/harness/upstream.py NAME…` builds some."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

# "1.37": "v1.37.3", oldest first.
RELEASES = {v.rpartition(".")[0]: "v" + v for v in (pathlib.Path(__file__).resolve().parents[2] / "api/facts/releases.tsv").read_text().split()[1:]}
NEWEST = list(RELEASES)[-1]
# The release that the suites compare with, and that Coxswain emulates in them.
MINOR = os.environ.get("KUBERNETES_VERSION", NEWEST)
VERSION = RELEASES.get(MINOR) or sys.exit(f"KUBERNETES_VERSION: expected one of {', '.join(RELEASES)}")
LIBRARIES = "v0" + VERSION[2:]  # the version of k8s.io/api and its like
DIRECTORY = pathlib.Path(__file__).resolve().parents[2] / ".cache/upstream" / VERSION
PACKAGES = {
    "kube-apiserver": "k8s.io/kubernetes/cmd/kube-apiserver",
    "apiextensions-apiserver": "k8s.io/apiextensions-apiserver",
    "kubelet": "k8s.io/kubernetes/cmd/kubelet",
    "nonewprivs": "k8s.io/kubernetes/test/images/nonewprivs",
    "e2e.test": "k8s.io/kubernetes/test/e2e",
    "agnhost": "k8s.io/kubernetes/test/images/agnhost",
    "sample-apiserver": "k8s.io/sample-apiserver",
    "etcd": "go.etcd.io/etcd/server/v3",
    "ginkgo": "github.com/onsi/ginkgo/v2/ginkgo",
}
# Benchmarks compare with these. Optimizing the others would take longer than the tests gain.
OPTIMIZED = ("kube-apiserver", "apiextensions-apiserver", "etcd")
QUICK_BUILD = [f"-gcflags={flags} -dwarf=false" for flags in ("all=-l", "std=", "k8s.io/kubernetes/...=-N -l")]


def go(*args):
    if shutil.which("go") is None:
        sys.exit("upstream's programs are built by Go 1.26 or newer, which is not here")
    env = {**os.environ, "GOFLAGS": "-mod=mod -gcflags=all=-dwarf=false", "CGO_ENABLED": "0", "GOGC": "400"}
    return subprocess.run(["go", *map(str, args)], cwd=DIRECTORY, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout


def source():
    """The folder of k8s.io/kubernetes."""
    return pathlib.Path(json.loads(go("mod", "download", "-json", f"k8s.io/kubernetes@{VERSION}"))["Dir"])


def make_module():
    """k8s.io/kubernetes looks for its libraries in folders that its module lacks: they are modules of their own."""
    libraries = re.findall(r"^\s*(k8s\.io/\S+) v0\.0\.0$", (source() / "go.mod").read_text(), re.M)
    lines = ["module upstream", "go 1.26.0", f"require k8s.io/kubernetes {VERSION}", *(f"replace {name} => {name} {LIBRARIES}" for name in libraries)]
    (DIRECTORY / "go.mod").write_text("\n".join(lines) + "\n")


def program(name):
    path = DIRECTORY / name
    if not path.exists():
        print(f"building {name} {VERSION}", file=sys.stderr)
        DIRECTORY.mkdir(parents=True, exist_ok=True)
        if not (DIRECTORY / "go.mod").exists():
            make_module()
        how = ("test", "-c", "-vet=off") if name.endswith(".test") else ("build",)
        # Some specs choose their pods by the major and minor version.
        version = {"gitVersion": VERSION, **({"gitMajor": 1, "gitMinor": MINOR[2:]} if name.endswith(".test") else {})}
        flags = " ".join(f"-X k8s.io/component-base/version.{key}={value}" for key, value in version.items())
        go(*how, *([] if name in OPTIMIZED else QUICK_BUILD), f"-ldflags=-s -w {flags}", "-o", path, PACKAGES[name])
    return path


def newest_program(name):
    env = {**os.environ, "KUBERNETES_VERSION": NEWEST}
    return pathlib.Path(subprocess.check_output([sys.executable, __file__, name], env=env, text=True).strip())


if __name__ == "__main__":
    for asked in sys.argv[1:]:
        print(program(asked))
