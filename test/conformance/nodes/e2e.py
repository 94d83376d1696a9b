#!/usr/bin/env python3
"""Kubernetes' own conformance tests, unchanged, on three hosts that coxctl has made members and workers. Their images are made here: of upstream's agnhost, and of this machine's programs."""
import argparse
import subprocess
import sys

from conformance.nodes.images import Archive, busybox, layer, with_libraries
from conformance.nodes.node_host import PACKAGE, start_cluster
from harness import KUBECTL, kubectl_env, run
from harness.namespaces import isolate
from harness.upstream import program, source

# By a part of their names.
LEFT_OUT = {
    "ImageVolume should succeed": "it needs a registry",
    "to establish an mTLS connection": "its pods always pull their image, which needs a registry",
    "should not write to root filesystem": "it compares the words of a shell that is bash here",
}
# --extended: the control plane's specs that are not conformance tests and need no cloud provider or optional feature.
EXTENDED_LABELS = ("(sig-api-machinery || sig-apps || sig-auth || sig-scheduling || sig-storage) && !Conformance && !Alpha && "
                   "Feature: isSubsetOf {NodeAuthorizer, PodPriority, SchedulerAsyncPreemption, ComprehensiveNamespaceDraining}")
EXTENDED_FOCUS = r"\[sig-(api-machinery|apps|auth|scheduling)\]|\[sig-storage\] (PersistentVolumes|PVC? Protection)"
EXTENDED_LEFT_OUT = {
    r"\[Provider:|gce-localssd": "it needs a cloud provider",
    r"\[Disruptive\]": "it restarts nodes over SSH",
    r"PersistentVolumes NFS": "it needs an NFS server image and the kernel's nfsd",
    r"Deploy clustered applications": "it needs the images of real databases",
    r"LocalVolumeType: block|loopback local block": "it would attach the machine's loop devices",
    r"\[Flaky\]": "upstream marks it as flaky",
}
NETWORK_POLICY_LABELS = "sig-network && Feature: consistsOf NetworkPolicy"


def images(base):
    folder = source() / "test/images"
    keys = {f"/localhost.{end}": folder / f"agnhost/porter/localhost.{end}" for end in ("crt", "key")}
    # The shell of Debian's busybox drops variables with a dash in their names.
    bash = {**with_libraries("/usr/bin/bash"), "/bin/bash": "/usr/bin/bash", "/bin/sh": "/usr/bin/bash"}
    shell = layer(bash)
    tools = layer({**bash, **with_libraries("curl", "dig", "getent", "nc"), **keys,
                   "/agnhost": program("agnhost"), "/agnhost-2": "agnhost", "/uploads": None, "/coredns": PACKAGE / "bin/coredns"})
    pages = layer({"/" + f.name: f for f in (folder / "nautilus/html").iterdir()})
    known = {
        "agnhost": ([tools], {"Entrypoint": ["/agnhost"], "Cmd": ["pause"]}),
        "busybox": ([shell], {"Cmd": ["sh"]}),
        "etcd": ([layer({**with_libraries("etcd"), "/usr/local/bin/etcd": "/usr/bin/etcd"})], {}),
        "glibc-dns-testing": ([tools], {}),
        "nautilus": ([tools, pages], {"Entrypoint": ["/agnhost"], "Cmd": ["test-webserver"]}),
        "nginx": ([tools], {"Cmd": ["/agnhost", "test-webserver"]}),
        "nonewprivs": ([layer({"/usr/local/bin/nnp": program("nonewprivs")}, mode=0o4755)], {"Cmd": ["nnp"]}),
        "sample-apiserver": ([layer({"/sample-apiserver": program("sample-apiserver")})], {"Entrypoint": ["/sample-apiserver"]}),
    }
    out = Archive()
    for name in run(program("e2e.test"), "--list-images").split():
        if found := known.get(name.rpartition("/")[2].partition(":")[0]):
            out.add(name, [base, *found[0]], **found[1])
    return out


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--extended", action="store_true", help="run the non-conformance specs of the control plane's SIGs instead")
    parser.add_argument("--network-policy", action="store_true", help="run the specs of NetworkPolicy instead")
    parser.add_argument("--focus", help="a regular expression for their names")
    parser.add_argument("--labels", help="as Ginkgo's --label-filter")
    parser.add_argument("--at-once", type=int, default=10, help="each takes about 800 MB")
    parser.add_argument("--report", help="write Ginkgo's JSON report to this file")
    args = parser.parse_args()
    labels, focus = (EXTENDED_LABELS, EXTENDED_FOCUS) if args.extended else ("Conformance", ".")
    if args.network_policy:
        labels = NETWORK_POLICY_LABELS
    left_out = [*LEFT_OUT, *(EXTENDED_LEFT_OUT if args.extended else ())]
    for name in ("e2e.test", "ginkgo", "agnhost", "nonewprivs", "sample-apiserver"):
        program(name)
    isolate()
    nodes, archive = start_cluster(members=3), images(layer(busybox()))
    for node in nodes:
        node.import_images("e2e", archive)
        if args.extended:
            node.kubectl("label", "node", node.name, f"topology.kubernetes.io/zone=zone-{node.name}")
    sys.exit(subprocess.run([program("ginkgo"), f"--procs={args.at_once}", "--no-color", "--silence-skips", "--timeout=3h", f"--label-filter={args.labels or labels}",
                             f"--focus={args.focus or focus}", *([f"--json-report={args.report}"] if args.report else []),
                             *(f"--skip={words}" for words in left_out), program("e2e.test"), "--", f"--kubectl-path={KUBECTL}", "--dump-logs-on-failure=false"],
                            env={"PATH": "/usr/bin", **kubectl_env(str(nodes[0].kubeconfig))}).returncode)


if __name__ == "__main__":
    main()
