#!/usr/bin/env python3
"""Kubernetes' own conformance tests, unchanged, on masters of ours with real nodes. Their images are made here: of upstream's agnhost, and of this machine's programs."""
import argparse
import subprocess
import sys

from real_cluster import WAIT, RealCluster, coredns
from harness import KUBECTL, kubectl_env, run
from hosts import isolate
from images import Archive, layer, with_libraries
from upstream import program, source

# By a part of their names.
LEFT_OUT = {
    r"MinimumKubeletVersion:1\.3[5-9]|FeatureGate:ClusterTrustBundleProjection": "the kubelet is of 1.34",
    "should not write to root filesystem": "it compares the words of a shell that is bash here",
    "AllowPrivilegeEscalation": "its image is not made",
}


def images(base):
    folder = source() / "test/images"
    keys = {f"/localhost.{end}": folder / f"agnhost/porter/localhost.{end}" for end in ("crt", "key")}
    # The shell of Debian's busybox drops variables with a dash in their names.
    bash = {**with_libraries("/usr/bin/bash"), "/bin/bash": "/usr/bin/bash", "/bin/sh": "/usr/bin/bash"}
    shell = layer(bash)
    tools = layer({**bash, **with_libraries("curl", "dig", "getent", "nc"), **keys,
                   "/agnhost": program("agnhost"), "/agnhost-2": "agnhost", "/uploads": None, "/coredns": coredns()})
    pages = layer({"/" + f.name: f for f in (folder / "nautilus/html").iterdir()})
    known = {
        "agnhost": ([tools], {"Entrypoint": ["/agnhost"], "Cmd": ["pause"]}),
        "busybox": ([shell], {"Cmd": ["sh"]}),
        "etcd": ([layer({**with_libraries("etcd"), "/usr/local/bin/etcd": "/usr/bin/etcd"})], {}),
        "glibc-dns-testing": ([tools], {}),
        "nautilus": ([tools, pages], {"Entrypoint": ["/agnhost"], "Cmd": ["test-webserver"]}),
        "nginx": ([tools], {"Cmd": ["/agnhost", "test-webserver"]}),
        "pause": ([], {"Entrypoint": WAIT, "User": "65535:65535"}),
        "sample-apiserver": ([layer({"/sample-apiserver": program("sample-apiserver")})], {"Entrypoint": ["/sample-apiserver"]}),
    }
    out = Archive()
    for name in run(program("e2e.test"), "--list-images").split():
        if found := known.get(name.rpartition("/")[2].partition(":")[0]):
            out.add(name, [base, *found[0]], **found[1])
    return out


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--focus", default=".", help="a regular expression for their names")
    parser.add_argument("--labels", default="Conformance", help="as Ginkgo's --label-filter")
    parser.add_argument("--at-once", type=int, default=10)
    args = parser.parse_args()
    for name in ("e2e.test", "ginkgo", "agnhost", "sample-apiserver"):
        program(name)
    coredns()
    isolate()
    cluster = RealCluster()
    cluster.join()
    cluster.add_proxy_and_dns()
    cluster.load(images(cluster.base))
    sys.exit(subprocess.run([program("ginkgo"), f"--procs={args.at_once}", "--no-color", "--silence-skips", "--timeout=3h", f"--label-filter={args.labels}", f"--focus={args.focus}",
                             *(f"--skip={words}" for words in LEFT_OUT), program("e2e.test"), "--", f"--kubectl-path={KUBECTL}", "--dump-logs-on-failure=false"],
                            env={"PATH": "/usr/bin", **kubectl_env(str(cluster.kubeconfig))}).returncode)


if __name__ == "__main__":
    main()
