#!/usr/bin/env python3
"""Builds coxswain-node, the package of upstream's node programs, as a Debian package and a tarball."""

import argparse
import hashlib
import io
import json
import os
import pathlib
import re
import shutil
import subprocess
import tarfile
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
WORK = HERE.parents[1] / ".cache/node"
ROOT = WORK / "package"
TREE = ROOT / "usr/lib/coxswain-node"
REVISION = 4  # raise it when anything but the Kubernetes version changes
RUNC = "github.com/opencontainers/runc@v1.6.1"  # it needs cgo, so it shares nothing with go.mod's programs
PAUSE = "registry.k8s.io/pause:3.10.2"
FLANNEL = "github.com/flannel-io/flannel"
# go.sum has no checksum of a module that a directory replaces.
ROUTER, ROUTER_SUM = (
    "github.com/cloudnativelabs/kube-router/v2@v2.12.1",
    "h1:QonJME8wlEo2OXaX690AK2u2ROD8nXn9bphyr/QrZUg=",
)
ROUTER_SOURCE = WORK / "kube-router-source"

CONTROL = """Package: coxswain-node
Version: {version}
Architecture: {architecture}
Maintainer: {maintainer}
Installed-Size: {kib}
Depends: iproute2, nftables
Recommends: ca-certificates
Section: admin
Priority: optional
Description: Kubernetes node programs for Coxswain's workers
 The kubelet, kube-proxy, kubectl, containerd, runc, CNI plugins, flannel,
 CoreDNS, kube-router's NetworkPolicy controller and the pause image. Nothing
 starts until you run coxctl init --worker or coxctl join.
"""
# Another package may own /usr/bin/kubectl.
LINK = "/usr/lib/coxswain-node/bin/kubectl"
SCRIPTS = {
    "postinst": f"[ -e /usr/bin/kubectl ] || ln -sf {LINK} /usr/bin/kubectl",
    "prerm": f'[ "$(readlink /usr/bin/kubectl)" != {LINK} ] || rm /usr/bin/kubectl',
}


def run(*command: object, **env: str) -> str:
    defaults = {"CGO_ENABLED": "0", "GOBIN": str(TREE / "bin"), "GOGC": "400"}
    return subprocess.check_output(
        list(map(str, command)), cwd=WORK, env=os.environ | defaults | env, text=True
    ).strip()


def module(name: str) -> tuple[pathlib.Path, str]:
    """Its directory and its version."""
    found = json.loads(run("go", "mod", "download", "-json", name))
    return pathlib.Path(found["Dir"]), found["Version"]


def flanneld_main(source: str) -> str:
    """flannel's main.go with our two changes. It fails if upstream has moved what they change."""
    changes = (
        # These backends need Tencent Cloud's SDK or cgo.
        (r".*backend/(tencentvpc|udp).*\n", "", 2),
        # In nftables mode, flanneld first deletes the rules of its iptables mode, and exits if iptables or ip6tables is
        # missing. A host without them has no such rules, so that failure is only logged.
        (r"(\.CleanUp\(ctx\)\s+if err != nil \{)[^{}]*os\.Exit\(1\)", r"\1 log.Info(err)", 1),
    )
    for pattern, replacement, expected in changes:
        source, count = re.subn(pattern, replacement, source)
        if count != expected:
            raise SystemExit(f"flannel's main.go has {count} matches of {pattern}, not {expected}; update {__file__}")
    return source


def copy_kube_router() -> None:
    """Its go.mod asks for Go 1.27, and for its router's libraries. The NetworkPolicy controller needs neither."""
    # An older Go downloads and hashes the module, and then exits with 1.
    download = subprocess.run(["go", "mod", "download", "-json", ROUTER], cwd="/", capture_output=True, text=True)
    found = json.loads(download.stdout or "{}")
    if found.get("Sum") != ROUTER_SUM:
        raise SystemExit(f"cannot download {ROUTER} with the checksum {ROUTER_SUM}: {download.stdout}{download.stderr}")
    shutil.rmtree(ROUTER_SOURCE, ignore_errors=True)
    # These two would add a YAML parser and a library of mocks.
    unused = "pkg/utils/base64.go", "pkg/utils/linux_routingtest.go"
    with zipfile.ZipFile(found["Zip"]) as archive:
        for entry in archive.namelist():
            name = entry.removeprefix(ROUTER + "/")
            if re.fullmatch(r"LICENSE|(pkg|internal)/.*(?<!_test)\.go", name) and name not in unused:
                (ROUTER_SOURCE / name).parent.mkdir(parents=True, exist_ok=True)
                (ROUTER_SOURCE / name).write_bytes(archive.read(entry))
    (ROUTER_SOURCE / "go.mod").write_text(f"module {ROUTER.partition('@')[0]}\n\ngo 1.26.0\n")


def build_programs() -> None:
    copy_kube_router()
    flannel, flannel_version = module(FLANNEL)
    (WORK / "flanneld").mkdir(exist_ok=True)
    (WORK / "flanneld/main.go").write_text(flanneld_main((flannel / "main.go").read_text()))
    version = module("k8s.io/kubernetes")[1]
    # By this suffix, coxctl's host check recognizes a flanneld that needs no iptables.
    values = {f"{FLANNEL}/pkg/version.Version": flannel_version + "+coxswain"}
    for package in "k8s.io/component-base/version", "k8s.io/client-go/pkg/version":
        for key, value in ("gitVersion", version), ("gitMajor", "1"), ("gitMinor", version.split(".")[1]):
            values[f"{package}.{key}"] = value
    linker = "-ldflags=-s -w " + " ".join(f"-X {key}={value}" for key, value in values.items())
    # Without inlining, the programs are smaller, and most of an idle worker's memory is their code.
    compiler = "-gcflags=all=-l -dwarf=false", "-gcflags=std=-dwarf=false"
    install = "go", "install", "-trimpath", "-buildvcs=false", *compiler, linker
    run(*install, "-tags=selinux,notest,grpcnotrace", "tool", "./coredns", "./flanneld", "./kube-router")
    # Static, like the other programs, so that the package does not depend on the build host's C library.
    static = linker + " -linkmode=external -extldflags=-static"
    run(*install, static, "-tags=seccomp,netgo,osusergo", RUNC, CGO_ENABLED="1")


def tar_of(files: dict[str, bytes]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    return out.getvalue()


def pause_image() -> bytes:
    run("gcc", "-Os", "-static", "-s", "-o", "pause", module("k8s.io/kubernetes")[0] / "build/pause/linux/pause.c")
    layer = tar_of({"pause": (WORK / "pause").read_bytes()})
    config = {
        "architecture": run("go", "env", "GOARCH"),
        "os": "linux",
        "config": {"Entrypoint": ["/pause"], "User": "65535:65535"},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]},
    }
    index = [{"Config": "config", "RepoTags": [PAUSE], "Layers": ["layer"]}]
    return tar_of({"layer": layer, "config": json.dumps(config).encode(), "manifest.json": json.dumps(index).encode()})


def licenses() -> str:
    """Of each module that the programs say they contain. It fails for one without a license."""
    found = re.findall(r"^\t(?:mod|dep|=>)\t(\S+)\t(\S+)\th1:", run("go", "version", "-m", TREE / "bin"), re.M)
    cache = pathlib.Path(run("go", "env", "GOMODCACHE"))
    directories = {run("go", "env", "GOVERSION"): pathlib.Path(run("go", "env", "GOROOT"))}
    directories["glibc, in runc and the pause image"] = pathlib.Path("/usr/share/doc/libc6")
    directories["libseccomp, in runc"] = pathlib.Path("/usr/share/doc/libseccomp2")
    directories[ROUTER] = ROUTER_SOURCE
    for name in sorted({"@".join(pair) for pair in found}):
        directories[name] = cache / re.sub("([A-Z])", r"!\1", name).lower()
    out = ""
    for name, directory in directories.items():
        files = [f for f in directory.iterdir() if re.match(r"(?i)licen[sc]e|copying|copyright|notice", f.name)]
        texts = [file.read_text(errors="replace") for file in sorted(files) if file.is_file()]
        if not texts:
            raise SystemExit(f"{name} has no license in {directory}")
        out += f"==== {name}\n\n" + "\n".join(texts) + "\n"
    return out


def build_tree() -> None:
    shutil.copytree(HERE, WORK, dirs_exist_ok=True)
    build_programs()
    (TREE / "images").mkdir(exist_ok=True)
    (TREE / "images/pause.tar").write_bytes(pause_image())
    (TREE / "THIRD-PARTY").write_text(licenses())


def write_packages(directory: pathlib.Path) -> None:
    version = f"{module('k8s.io/kubernetes')[1][1:]}-{REVISION}"
    architecture = run("go", "env", "GOARCH")
    maintainer = f"{os.environ.get('DEBFULLNAME', 'Coxswain')} <{os.environ.get('DEBEMAIL', 'root@localhost')}>"
    (ROOT / "DEBIAN").mkdir(exist_ok=True)
    kib = run("du", "-sk", "--apparent-size", TREE).split()[0]
    control = CONTROL.format(version=version, architecture=architecture, maintainer=maintainer, kib=kib)
    (ROOT / "DEBIAN/control").write_text(control)
    for name, line in SCRIPTS.items():
        (ROOT / "DEBIAN" / name).write_text(f"#!/bin/sh\nset -e\n{line}\n")
        (ROOT / "DEBIAN" / name).chmod(0o755)
    directory.mkdir(parents=True, exist_ok=True)
    package = directory / f"coxswain-node_{version}_{architecture}.deb"
    run("dpkg-deb", "--root-owner-group", "-Zzstd", "--build", ROOT, package)
    tarball = directory / f"coxswain-node-{version}-linux-{architecture}.tar.gz"
    run("tar", "--owner=0", "--group=0", "--sort=name", "-czf", tarball, "-C", TREE.parent, TREE.name)
    print(package)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directory", nargs="?", type=pathlib.Path, help=f"without it, only {TREE} is built")
    arguments = parser.parse_args()
    os.umask(0o022)
    build_tree()
    if arguments.directory:
        write_packages(arguments.directory.resolve())
