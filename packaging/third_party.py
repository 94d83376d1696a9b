#!/usr/bin/env python3
"""What the static programs contain besides Coxswain.

Usage: third_party.py BUILD-DIRECTORY ARCHITECTURE
Prints their license notices. The build is the host's own: other architectures link the same packages.
"""

import csv
import dataclasses
import datetime
import fnmatch
import pathlib
import re
import shlex
import subprocess
import sys
import urllib.parse

CACHE = pathlib.Path(__file__).resolve().parents[1] / ".cache"
# By Debian release: the last day of its long-term support.
SUPPORT_ENDS = {"12": datetime.date(2028, 6, 30), "13": datetime.date(2030, 6, 30)}
# These reach the programs without an archive on the link line.
COMPILED_IN = (
    *("/usr/include/" + name for name in ("CLI/CLI.hpp", "boost/version.hpp", "fmt/format.h", "spdlog/spdlog.h")),
    "/usr/share/zoneinfo/tzdata.zi",
)
OWN_ARCHIVES = {"libisal", "openssl"}
BUILT_FROM_SOURCE = ("leveldb", "libisal", "openssl", "snappy")  # by make_library
IMPLICIT_ARCHIVES = ("libc.a", "libgcc.a", "libstdc++.a")


@dataclasses.dataclass(frozen=True)
class Library:
    package: str
    version: str
    source_package: str
    debian_release: str
    license: str
    copyright: str


def output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def host_architecture() -> str:
    return output("dpkg", "--print-architecture")


def linked_packages(build: pathlib.Path) -> list[str]:
    """The host's packages that are part of the programs. Exits unless those are linked as a release is."""
    lines = output("ninja", "-C", build, "-t", "commands", "-s", "tools/coxswain", "tools/coxctl")
    paths = [word for word in shlex.split(lines) if word.startswith("/") and word.endswith(".a")]
    paths += [output(lines.split()[0], "-print-file-name=" + name) for name in IMPLICIT_ARCHIVES]
    archives = {pathlib.Path(path).resolve() for path in paths}
    own = {path for path in archives if path.is_relative_to(CACHE.resolve())}
    if "-static-pie" not in lines or {path.parent.name for path in own} != OWN_ARCHIVES:
        sys.exit(f"the programs in {build} are not linked as a release; build them with tools/dev build")
    owners = output("dpkg-query", "-S", *(archives - own), *COMPILED_IN)
    return sorted({line.split(":")[0] for line in owners.splitlines()})


def listed(package: str) -> dict[str, str]:
    """Its row of libraries.tsv."""
    lines = pathlib.Path(__file__).with_name("libraries.tsv").read_text().splitlines()
    for row in csv.DictReader((line for line in lines if not line.startswith("#")), delimiter="\t"):
        if fnmatch.fnmatch(package, row["package"]):
            return row
    sys.exit(f"packaging/libraries.tsv does not list {package}")


def require_pinned(contents: list[Library], today: datetime.date) -> None:
    """Exits unless each library has its pinned version, and still gets security updates."""
    for library in contents:
        release = library.debian_release
        if today > SUPPORT_ENDS.get(release, datetime.date.min):
            sys.exit(f"{library.package} is from Debian {release}, which gets no security updates")
        pinned = listed(library.package)[release]
        # Without Debian's epoch and revision.
        version = re.sub(r"^\d+:|.*\+really|(\.dfsg|[-+~]).*", "", library.version)
        if not fnmatch.fnmatch(version, pinned):
            sys.exit(f"packaging/libraries.tsv pins {library.package} to {pinned}, but {library.version} is linked")


def debian_libraries(build: pathlib.Path, architecture: str) -> list[Library]:
    """The build need only be configured."""
    root = pathlib.Path("/") if architecture == host_architecture() else CACHE / architecture / "sysroot/root"
    release = pathlib.Path("/etc/debian_version").read_text().split(".")[0]
    query = ("dpkg-query", f"--admindir={root}/var/lib/dpkg", "-Wf", "${Version} ${source:Package}\n")
    found = []
    for name in linked_packages(build):
        version, source = output(*query, name).split()[:2]
        notice = (root / "usr/share/doc" / name / "copyright").read_text()
        found.append(Library(name, version, source, release, listed(name)["license"], notice))
    return found


def libraries(build: pathlib.Path, architecture: str) -> list[Library]:
    found = debian_libraries(build, architecture)
    for name in BUILT_FROM_SOURCE:
        version, notice = ((CACHE / architecture / name / file).read_text() for file in ("version", "copyright"))
        found.append(Library(name, version.strip(), name, "13", listed(name)["license"], notice))
    return found


def notices(contents: list[Library]) -> str:
    """Debian's copyright files, and the license texts that they refer to."""
    texts = {library.copyright: library.package for library in contents}
    for name in ("Apache-2.0", "GPL-3", "LGPL-2.1"):
        texts[pathlib.Path("/usr/share/common-licenses", name).read_text()] = name
    return "\n".join(f"===== {name} =====\n\n{text}" for text, name in texts.items())


def spdx_package(name: str, version: str, license_: str, purl: str) -> dict[str, object]:
    return {
        "SPDXID": "SPDXRef-" + name.replace("+", "x"),
        "name": name,
        "versionInfo": version,
        "licenseDeclared": license_,
        "downloadLocation": "NOASSERTION",
        "filesAnalyzed": False,
        "externalRefs": [{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": purl}],
    }


def spdx_library(library: Library) -> dict[str, object]:
    """The package URL names Debian's source package, by which scanners find advisories."""
    purl = f"pkg:deb/debian/{urllib.parse.quote(library.package)}@{urllib.parse.quote(library.version)}"
    purl += f"?distro=debian-{library.debian_release}&upstream={library.source_package}"
    return spdx_package(library.package, library.version, library.license, purl)


def spdx_document(contents: list[Library], name: str, version: str, created: str) -> dict[str, object]:
    """SPDX 2.3. `name` must be unique to these programs."""
    packages = [spdx_library(library) for library in contents]
    own = spdx_package("coxswain", version, "Apache-2.0", "pkg:generic/coxswain@" + urllib.parse.quote(version))
    links = [(own["SPDXID"], "STATIC_LINK", package["SPDXID"]) for package in packages]
    return {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": name,
        "documentNamespace": f"urn:coxswain:spdx:{name}",
        "creationInfo": {"created": created, "creators": ["Tool: coxswain-release"]},
        "packages": [own, *packages],
        "relationships": [
            {"spdxElementId": subject, "relationshipType": kind, "relatedSpdxElement": target}
            for subject, kind, target in [("SPDXRef-DOCUMENT", "DESCRIBES", own["SPDXID"]), *links]
        ],
    }


if __name__ == "__main__":
    print(notices(libraries(pathlib.Path(sys.argv[1]), sys.argv[2])))
