#!/usr/bin/env python3
"""What the static programs contain besides Coxswain.

Usage: third_party.py BUILD-DIRECTORY
Prints their license notices.
"""

import pathlib
import re
import subprocess
import sys
import urllib.parse

# By Debian package: the SPDX license of the part that is linked or embedded.
LICENSES = {
    "libabsl-dev": "Apache-2.0",
    "libboost-json1.81-dev": "BSL-1.0",
    "libboost1.81-dev": "BSL-1.0",
    "libc6-dev": "LGPL-2.1-or-later",
    "libcli11-dev": "BSD-3-Clause",
    "libcrypt-dev": "LGPL-2.1-or-later",
    "libfmt-dev": "MIT",
    "libgcc-12-dev": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "libjemalloc-dev": "BSD-2-Clause",
    "libleveldb-dev": "BSD-3-Clause",
    "liblz4-dev": "BSD-2-Clause",
    "libnghttp2-dev": "MIT",
    "libprotobuf-dev": "BSD-3-Clause",
    "libre2-dev": "BSD-3-Clause",
    "libsnappy-dev": "BSD-3-Clause",
    "libsodium-dev": "ISC",
    "libspdlog-dev": "MIT",
    "libssl-dev": "Apache-2.0",
    "libstdc++-12-dev": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "libyaml-dev": "MIT",
    "tzdata": "NOASSERTION",  # public domain, which has no SPDX identifier
    "zlib1g-dev": "Zlib",
}


def output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def check_complete(build: pathlib.Path) -> None:
    """Exits unless the programs are static, and LICENSES has every archive on their link lines."""
    lines = output("ninja", "-C", build, "-t", "commands", "-s", "tools/coxswain", "tools/coxctl")
    if "-static-pie" not in lines:
        sys.exit(f"the programs in {build} are not static; build them with tools/dev build")
    archives = {pathlib.Path(path).resolve() for path in re.findall(r" (/\S+\.a)\b", lines)}
    linked = {line.split(":")[0] for line in output("dpkg-query", "-S", *archives).splitlines()}
    if unlisted := linked - LICENSES.keys():
        sys.exit(f"packaging/third_party.py has no license for {', '.join(sorted(unlisted))}")


def notices() -> str:
    """Debian's copyright files, and the license texts that they refer to."""
    texts = {pathlib.Path("/usr/share/doc", name, "copyright").read_text(): name for name in LICENSES}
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


def spdx_document(version: str, created: str) -> dict[str, object]:
    """SPDX 2.3. The package URLs name Debian's source packages, by which scanners find advisories."""
    libraries = []
    for name, license_ in LICENSES.items():
        release, source = output("dpkg-query", "-Wf", "${Version} ${source:Package}\n", name).split()[:2]
        purl = f"pkg:deb/debian/{urllib.parse.quote(name)}@{urllib.parse.quote(release)}"
        libraries.append(spdx_package(name, release, license_, f"{purl}?distro=debian-12&upstream={source}"))
    own = spdx_package("coxswain", version, "Apache-2.0", "pkg:generic/coxswain@" + urllib.parse.quote(version))
    links = [(own["SPDXID"], "STATIC_LINK", library["SPDXID"]) for library in libraries]
    return {
        "spdxVersion": "SPDX-2.3",
        "dataLicense": "CC0-1.0",
        "SPDXID": "SPDXRef-DOCUMENT",
        "name": f"coxswain-{version}",
        "documentNamespace": f"urn:coxswain:spdx:{version}",
        "creationInfo": {"created": created, "creators": ["Tool: coxswain-release"]},
        "packages": [own, *libraries],
        "relationships": [
            {"spdxElementId": subject, "relationshipType": kind, "relatedSpdxElement": target}
            for subject, kind, target in [("SPDXRef-DOCUMENT", "DESCRIBES", own["SPDXID"]), *links]
        ],
    }


if __name__ == "__main__":
    check_complete(pathlib.Path(sys.argv[1]))
    print(notices())
