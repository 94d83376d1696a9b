"""Images for containers, made of this machine's programs: no registry is asked."""
import hashlib
import io
import json
import os
import pathlib
import re
import shutil
import tarfile

from harness import run

PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"


def with_libraries(*programs):
    """For layer(): programs of this machine, each in its place."""
    paths = [shutil.which(p) or str(p) for p in programs]
    return {path: pathlib.Path(path) for path in [*paths, *re.findall(r"\s(/\S+) \(0x", run("ldd", *paths, check=False)[1])]}


def busybox():
    """For layer(): the least that a shell script expects."""
    links = {f"/bin/{name}": "busybox" for name in run("busybox", "--list").split()}
    return {**links, "/bin/busybox": pathlib.Path(shutil.which("busybox")), "/tmp": None, "/var/tmp": None, "/root": None, "/etc/passwd": b"root:x:0:0::/root:/bin/sh\n", "/etc/group": b"root:x:0:\n"}


def layer(files, mode=0o755):
    """A tar file. By path: a Path that is copied, bytes, the text of a link, or None for a folder."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for path, what in files.items():
            entry, content = tarfile.TarInfo(path.lstrip("/")), b""
            entry.mode = mode
            if what is None:
                entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
            elif isinstance(what, str):
                entry.type, entry.linkname = tarfile.SYMTYPE, what
            else:
                content = what.read_bytes() if isinstance(what, pathlib.Path) else what
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return out.getvalue()


class Archive:
    """What `ctr images import` reads."""

    def __init__(self):
        self.files, self.images = {}, []

    def keep(self, content):
        digest = hashlib.sha256(content).hexdigest()
        self.files[digest] = content
        return digest

    def add(self, name, layers, **config):
        """`config`: Entrypoint, Cmd, User."""
        digests = [self.keep(one) for one in layers]
        described = {"architecture": {"x86_64": "amd64", "aarch64": "arm64"}[os.uname().machine], "os": "linux", "config": {"Env": [PATH], "Labels": {"name": name}, **config},
                     "rootfs": {"type": "layers", "diff_ids": ["sha256:" + d for d in digests]}}
        self.images.append({"Config": self.keep(json.dumps(described).encode()), "RepoTags": [name], "Layers": digests})

    def write(self, path):
        path.write_bytes(layer({**self.files, "manifest.json": json.dumps(self.images).encode()}))
