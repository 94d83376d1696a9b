#!/usr/bin/env python3
"""Writes the release artifacts of a build (docs/install.md). `tools/dev release` builds first.

Usage: make_release.py BUILD-DIRECTORY KUBECTL BASE-URL [ARCHITECTURE...]
They go to BUILD-DIRECTORY/release. BASE-URL is where that directory will be served. Each further architecture has its
cross build in BUILD-DIRECTORY-ARCHITECTURE.

       make_release.py --preconditions BUILD-DIRECTORY [ARCHITECTURE...]
Only checks the libraries, before anything is compiled.

       make_release.py --tarball PACKAGE
Only writes the tarball with the programs of a Debian package, beside it.
"""

import datetime
import gzip
import hashlib
import io
import json
import os
import pathlib
import re
import shutil
import sys
import tarfile
import tempfile
import time

from third_party import (
    debian_libraries,
    host_architecture,
    libraries,
    linked_packages,
    output,
    require_pinned,
    spdx_document,
)

HERE = pathlib.Path(__file__).resolve().parent
UPSTREAM_NAMES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
# The member's ports follow the base port, so its API is on 6443.
IMAGE_COMMAND = [
    *("/usr/bin/coxctl", "cluster", "up", "--foreground", "--dir=/cluster", "--manifests=/manifests"),
    *("--members=1", "--hollow-nodes=3", "--base-port=6440"),
    *("--set=listen-api: 0.0.0.0:6443", "--set=advertise-address: 127.0.0.1"),
]
# By path: a file's content, a symbolic link's target, or a directory's mode.
Tree = dict[str, bytes | str | int]


def tar(tree: Tree) -> bytes:
    """Equal trees give equal bytes."""
    parents: Tree = {str(parent): 0o755 for path in tree for parent in pathlib.Path(path).parents[:-1]}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, entry in sorted((parents | tree).items()):
            info = tarfile.TarInfo(path)
            info.mtime = int(os.environ["SOURCE_DATE_EPOCH"])
            if isinstance(entry, bytes):
                info.size, info.mode = len(entry), 0o755 if entry.startswith(b"\x7fELF") else 0o644
            elif isinstance(entry, str):
                info.type, info.linkname = tarfile.SYMTYPE, entry
            else:
                info.type, info.mode = tarfile.DIRTYPE, entry
            archive.addfile(info, io.BytesIO(entry) if isinstance(entry, bytes) else None)
    return buffer.getvalue()


def sha256(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def under(directory: str, tree: Tree) -> Tree:
    return {f"{directory}/{path}": entry for path, entry in tree.items()}


def oci_image(programs: Tree, licenses: Tree, version: str, architecture: str) -> bytes:
    """An OCI image layout, with the manifest.json that older versions of `docker load` need."""
    layout: Tree = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}

    def add(kind: str, content: bytes) -> dict[str, object]:
        layout["blobs/sha256/" + sha256(content)] = content
        media_type = "application/vnd.oci.image." + kind
        return {"mediaType": media_type, "digest": "sha256:" + sha256(content), "size": len(content)}

    # Not the host's bundle, which may have private CAs.
    cas = sorted(pathlib.Path("/usr/share/ca-certificates/mozilla").iterdir())
    root: Tree = {"cluster": 0o1777, "manifests": 0o755, "tmp": 0o1777}
    root["etc/ssl/certs/ca-certificates.crt"] = b"".join(path.read_bytes() for path in cas)
    root["usr/share/doc/ca-certificates/copyright"] = pathlib.Path(
        "/usr/share/doc/ca-certificates/copyright"
    ).read_bytes()
    layer = tar(root | under("usr/bin", programs) | under("usr/share/doc/coxswain", licenses))
    compressed = gzip.compress(layer, 6, mtime=0)
    settings = {"Entrypoint": IMAGE_COMMAND, "Env": ["PATH=/usr/bin"], "ExposedPorts": {"6443/tcp": {}}}
    rootfs = {"type": "layers", "diff_ids": ["sha256:" + sha256(layer)]}
    config = json.dumps({"architecture": architecture, "os": "linux", "config": settings, "rootfs": rootfs}).encode()
    manifest = {
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": add("config.v1+json", config),
        "layers": [add("layer.v1.tar+gzip", compressed)],
    }
    tag = version.replace("+", "-")
    entry = add("manifest.v1+json", json.dumps(manifest).encode())
    entry["annotations"] = {
        "org.opencontainers.image.ref.name": tag,
        "io.containerd.image.name": f"localhost/coxswain:{tag}",
    }
    layout["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [entry]}).encode()
    paths = {"Config": "blobs/sha256/" + sha256(config), "Layers": ["blobs/sha256/" + sha256(compressed)]}
    layout["manifest.json"] = json.dumps([paths | {"RepoTags": [f"localhost/coxswain:{tag}"]}]).encode()
    return tar(layout)


def write_rpm(files: pathlib.Path, version: str, architecture: str, out: pathlib.Path) -> None:
    """With the files and the scripts of the Debian package."""
    spec = (HERE / "coxswain.spec").read_text()
    for script in ("postinst", "prerm", "postrm"):
        spec = spec.replace(f"@{script}@", (HERE / "debian" / script).read_text().replace("%", "%%"))
    with tempfile.TemporaryDirectory() as work:
        pathlib.Path(work, "spec").write_text(spec)
        macros = {"_topdir": work, "coxswain_version": version, "coxswain_files": files}
        target = "--target=" + output("dpkg-architecture", "-A", architecture, "-q", "DEB_TARGET_GNU_CPU")
        output("rpmbuild", "-bb", "--quiet", target, *(f"--define={k} {v}" for k, v in macros.items()), f"{work}/spec")
        shutil.move(next(pathlib.Path(work).rglob("*.rpm")), out)


def require_current_libraries(build: pathlib.Path, *foreign: str) -> None:
    """The artifacts keep whatever flaws the host's packages have now."""
    plan = output("apt-get", "install", "--simulate", "--only-upgrade", *linked_packages(build), "ca-certificates")
    if outdated := re.findall(r"^Inst (\S+)", plan, re.M):
        sys.exit(f"the release would contain outdated libraries; run: apt-get install {' '.join(outdated)}")
    for architecture in (host_architecture(), *foreign):
        require_pinned(debian_libraries(build, architecture), datetime.date.today())


def write_tarball(package: pathlib.Path, files: pathlib.Path) -> tuple[pathlib.Path, Tree, Tree]:
    """Unpacks the package into `files`, and sets SOURCE_DATE_EPOCH. Returns the tarball, its programs and licenses."""
    output("dpkg-deb", "-x", package, files)
    usr = files / "usr"
    # make_deb has given its files the commit's time.
    os.environ["SOURCE_DATE_EPOCH"] = str(int((usr / "bin/coxctl").stat().st_mtime))
    programs: Tree = {name: (usr / "bin" / name).read_bytes() for name in ("coxswain", "coxctl")}
    programs |= dict.fromkeys(UPSTREAM_NAMES, "coxswain")
    licenses: Tree = {"LICENSE": (HERE.parent / "LICENSE").read_bytes()}
    licenses["THIRD-PARTY"] = (usr / "share/doc/coxswain/THIRD-PARTY").read_bytes()
    tarball = package.with_name("{}-{}-linux-{}.tar.gz".format(*package.stem.split("_")))
    tarball.write_bytes(gzip.compress(tar(under("coxswain", programs | licenses)), 6, mtime=0))
    return tarball, programs, licenses


def write_artifacts(build: pathlib.Path, kubectl: str, url: str, architecture: str, work: pathlib.Path) -> list[str]:
    """Writes those of one architecture, and returns the lines of its setup-envtest index."""
    out = build / "release"
    version = output(build / "tools/coxctl", "--version").split()[1]
    stem = f"coxswain-{version}-linux-{architecture}"
    os.environ["ARCHITECTURE"] = "" if architecture == host_architecture() else architecture
    _, programs, licenses = write_tarball(pathlib.Path(output(HERE / "make_deb", build, out)), work / "files")
    write_rpm(work / "files", version, architecture, out)
    (out / f"{stem}.oci.tar").write_bytes(oci_image(programs, licenses, version, architecture))

    created = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(int(os.environ["SOURCE_DATE_EPOCH"])))
    document = spdx_document(libraries(build, architecture), stem, version, created)
    (out / f"{stem}.spdx.json").write_text(json.dumps(document, indent=2) + "\n")
    output(HERE / "make_envtest", build, work / "envtest", kubectl, url)
    for archive in work.glob("envtest/*.tar.gz"):
        shutil.copy(archive, out)
    return (work / "envtest/index.yaml").read_text().splitlines(keepends=True)


def main(build: pathlib.Path, kubectl: str, url: str, *foreign: str) -> None:
    require_current_libraries(build, *foreign)
    out = build / "release"
    shutil.rmtree(out, ignore_errors=True)
    index: dict[str, list[str]] = {}  # the lines below each version
    for architecture in (host_architecture(), *foreign):
        with tempfile.TemporaryDirectory() as work:
            for line in write_artifacts(build, kubectl, url, architecture, pathlib.Path(work)):
                if not line.startswith("    "):
                    section = index.setdefault(line, [])
                else:
                    section.append(line)
    (out / "index.yaml").write_text("".join(head + "".join(lines) for head, lines in index.items()))
    shutil.copy(HERE / "install.sh", out)
    sums = "".join(f"{sha256(path.read_bytes())}  {path.name}\n" for path in sorted(out.iterdir()))
    (out / "SHA256SUMS").write_text(sums)
    print(*sorted(out.iterdir()), sep="\n")


if __name__ == "__main__":
    if sys.argv[1] == "--preconditions":
        require_current_libraries(pathlib.Path(sys.argv[2]), *sys.argv[3:])
    elif sys.argv[1] == "--tarball":
        with tempfile.TemporaryDirectory() as scratch:
            print(write_tarball(pathlib.Path(sys.argv[2]), pathlib.Path(scratch))[0])
    else:
        main(pathlib.Path(sys.argv[1]), *sys.argv[2:])
