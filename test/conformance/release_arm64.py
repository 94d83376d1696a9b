#!/usr/bin/env python3
"""`tools/dev release --check`: the arm64 artifacts under qemu-user. Needs Linux 6.7, for a binfmt_misc of its own."""

import json
import os
import sys

from conformance.artifacts import RELEASE, artifact, image_is_a_cluster
from harness import SOURCE, Cluster, contains, equal, eventually, main, run
from harness.empty_root import new_root

EMULATE = """mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
cat /usr/lib/binfmt.d/qemu-aarch64.conf >/proc/sys/fs/binfmt_misc/register
exec "$@" emulated"""


def unpack(architecture):
    root = new_root()
    run("tar", "-xzf", artifact(f"coxswain-*-{architecture}.tar.gz"), "-C", root)
    return root / "coxswain"


def is_arm64(program):
    return program.read_bytes()[18] == 183  # ELF's e_machine


def every_artifact_has_arm64_programs():
    root = new_root()
    run("dpkg-deb", "-x", artifact("*_arm64.deb"), root)
    run("tar", "-xzf", artifact("envtest-v1.37.0-*-arm64.tar.gz"), "-C", root)
    programs = [*root.glob("usr/bin/*"), *unpack("arm64").glob("cox*")]
    programs += [root / "controller-tools/envtest" / name for name in ("etcd", "kube-apiserver")]
    equal([is_arm64(program) for program in programs], [True] * 6)
    equal(run("dpkg-deb", "--field", artifact("*_arm64.deb"), "Architecture"), "arm64\n")
    contains(run("rpm", "-qp", "--queryformat=[%{FILECLASS}]", artifact("*.aarch64.rpm")), "aarch64")
    for archive in RELEASE.glob("envtest-*"):
        contains((RELEASE / "index.yaml").read_text(), f"    {archive.name}:\n")


def it_starts_with_64_kib_pages():
    """RHEL's arm64 kernels have them, and jemalloc rejects pages larger than those it was built for."""
    contains(run("qemu-aarch64-static", "-p", "65536", unpack("arm64") / "coxswain", "--version"), "coxswain")


def an_arm64_member_leads_amd64_members():
    amd64, arm64 = (unpack(architecture) / "coxctl" for architecture in ("amd64", "arm64"))
    cluster = Cluster("--hollow-nodes=2", program=amd64)

    def replace_m1(coxctl):
        """Each architecture reads the files, and verifies the checksums, that the other one wrote."""
        cluster.cluster("stop-member", "m1")
        run(coxctl, "cluster", "start-member", "--dir", cluster.dir, "m1", timeout=300)
        eventually("all members are healthy", cluster.healthy, 120)

    def roll_out(image):
        server = "--server=" + cluster.status()["members"][0]["api"]
        cluster.kubectl(server, "set", "image", "deployment/web", f"a={image}")
        cluster.kubectl(server, "rollout", "status", "deployment/web", timeout=120)
        hashes = eventually("hashes", lambda: json.loads(cluster.coxctl("hash", "-o", "json"))["members"])
        equal((len(hashes), len({member["hash"] for member in hashes})), (3, 1), "members and hashes")

    cluster.kubectl("create", "deployment", "web", "--image=a", "--replicas=5")
    replace_m1(arm64)
    pid = cluster.status()["members"][0]["pid"]
    contains(os.readlink(f"/proc/{pid}/exe"), "qemu-aarch64")
    cluster.coxctl("move-leader", "m1")
    roll_out("b")
    replace_m1(amd64)
    roll_out("c")
    cluster.close()


def the_image_is_a_cluster():
    image_is_a_cluster("arm64")


if sys.argv[1:] != ["emulated"]:
    command = ["unshare", "--map-root-user", "--mount", "sh", "-ec", EMULATE, "sh"]
    os.execvp(command[0], [*command, SOURCE / "test/integration/in_own_network", sys.executable, __file__])
main(
    [
        every_artifact_has_arm64_programs,
        it_starts_with_64_kib_pages,
        an_arm64_member_leads_amd64_members,
        the_image_is_a_cluster,
    ]
)
