#!/usr/bin/env python3
"""`tools/dev release --check`: the amd64 artifacts in build/release, as their users run them. Needs root."""

import shutil

from conformance.artifacts import RELEASE, artifact, image_is_a_cluster
from conformance.operators.programs import apart
from harness import COXSWAIN, SOURCE, contains, equal, main, run
from harness.empty_root import command_in, new_root, three_members_roll_out

DEBIAN = SOURCE / ".cache/debian-13"
VERSION = run(COXSWAIN, "--version").split()[1]


def fetch_debian():
    if not DEBIAN.exists():
        targets = run("apt-get", "indextargets", "--format=$(REPO_URI)", "Label: Debian")
        part = DEBIAN.with_suffix(".part")
        shutil.rmtree(part, ignore_errors=True)
        command = ["debootstrap", "--variant=minbase", "--include=rpm", "trixie", part, *targets.split()[:1]]
        run("unshare", "--mount", *command, timeout=1800)
        part.rename(DEBIAN)


def debian_with(package):
    root = new_root()
    run("cp", "-a", f"{DEBIAN}/.", package, root)
    return root


def the_tarball_runs_in_an_empty_root():
    root = new_root()
    run("tar", "-xzf", artifact("coxswain-*-amd64.tar.gz"), "-C", root)
    three_members_roll_out(root, "/coxswain/coxctl")
    contains(run(*command_in(root, "/coxswain/kube-scheduler", "--version")), "Kubernetes v1.")
    run("gzip", "-f", root / "coxswain/coxswain")
    equal((root / "coxswain/coxswain.gz").stat().st_size < 20e6, True, "under 20 MB")


def the_debian_package_runs_on_debian_13():
    root = debian_with(artifact("*_amd64.deb"))
    run(*command_in(root, "dpkg", "-i", artifact("*_amd64.deb").name))
    three_members_roll_out(root, "coxctl")


def the_rpm_installs_reinstalls_and_erases():
    package = artifact("*.x86_64.rpm")
    equal({line for line in run("rpm", "-qpR", package).splitlines() if "rpmlib" not in line}, {"/bin/sh"})
    root = debian_with(package)
    for arguments in ("-i", package.name), ("--reinstall", package.name), ("-e", "coxswain"):
        # Debian's shell is not in the RPM database.
        text = run(*command_in(root, "rpm", "--nodeps", *arguments), errors=True)
        equal("scriptlet" in text, False, text)
        equal(VERSION in run(*command_in(root, "coxctl", "--version"), check=False)[1], "-e" not in arguments)


def the_image_is_a_cluster():
    image_is_a_cluster("amd64")


def the_install_script_verifies_and_upgrades():
    run("sha256sum", "-c", "SHA256SUMS", cwd=RELEASE)
    served, target = new_root(), new_root()
    (target / "coxswain").write_text("an earlier release")
    shutil.copy(RELEASE / "SHA256SUMS", served)
    tarball = artifact("coxswain-*-amd64.tar.gz")
    (served / tarball.name).write_bytes(tarball.read_bytes() + b"\0")
    contains(run(RELEASE / "install.sh", served.as_uri(), target, check=False)[1], "does not match its checksum")
    equal((target / "coxswain").read_text(), "an earlier release")
    run(RELEASE / "install.sh", RELEASE.as_uri(), target)
    equal([run(path, "--version").split()[1] for path in target.iterdir()], [VERSION] * 2)


apart(fetch_debian)
main(
    [
        the_tarball_runs_in_an_empty_root,
        the_debian_package_runs_on_debian_13,
        the_rpm_installs_reinstalls_and_erases,
        the_image_is_a_cluster,
        the_install_script_verifies_and_upgrades,
    ]
)
