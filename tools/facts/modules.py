"""The files of one Kubernetes release, read from the archives of its Go modules. Nothing is compiled."""

import json
import re
import subprocess
import zipfile
from typing import Any

MODULES = ("kubernetes", "api", "apimachinery", "apiserver", "apiextensions-apiserver", "kube-aggregator")
# The modules that upstream split off later, with their first minor release.
LATER_MODULES = {"apiextensions-api": 38}


class FactsError(Exception):
    """An input is missing, or does not have the expected layout."""


class Unavailable(FactsError):
    """A whole module could not be downloaded."""


def find_all(pattern: str, text: str, where: str) -> list[Any]:
    """As re.findall, with ^ and $ matching at each line. No match is an error."""
    found = re.findall(pattern, text, re.M)
    if not found:
        raise FactsError(f"{where}: nothing matches {pattern}")
    return found


def match(pattern: str, text: str, where: str) -> re.Match[str]:
    found = re.fullmatch(pattern, text)
    if not found:
        raise FactsError(f"{where}: cannot parse {text!r}")
    return found


def minor(version: str) -> int:
    """37 for 1.37 and for 1.37.3."""
    return int(match(r"1\.(\d+)(\.\d+)?", version, "version")[1])


def without_comments(code: str) -> str:
    literal = r'"(?:[^"\\\n]|\\.)*"|`[^`]*`|' + r"'(?:[^'\\\n]|\\.)*'"
    return re.sub(rf"({literal})|//.*|/\*(?s:.*?)\*/", lambda found: found[1] or "", code)


class Release:
    """Paths start with the module's name below k8s.io: api/core/v1/types.go."""

    def __init__(self, version: str) -> None:
        self.version, self.minor = version, minor(version)
        self.errors: dict[str, str] = {}
        self.files: dict[str, tuple[zipfile.ZipFile, str]] = {}
        for module in (*MODULES, *(name for name, first in LATER_MODULES.items() if first <= self.minor)):
            name = f"k8s.io/{module}@v{version if module == 'kubernetes' else '0' + version[1:]}"
            done = subprocess.run(["go", "mod", "download", "-json", name], cwd="/", capture_output=True, text=True)
            result = json.loads(done.stdout or "{}")
            error = result.get("Error", done.stderr if done.returncode else "")
            # A Go that is too old to compile a module still downloads and verifies its archive.
            if "Sum" not in result or (error and "requires go >=" not in error):
                self.errors[module] = f"cannot download {name}: {' '.join(error.split())}"
                continue
            archive = zipfile.ZipFile(result["Zip"])
            self.files |= {module + entry.removeprefix(name): (archive, entry) for entry in archive.namelist()}

    def missing(self, path: str) -> FactsError:
        if (module := path.split("/")[0]) in self.errors:
            return Unavailable(f"k8s.io/{module}")
        return FactsError(f"Kubernetes {self.version} has no file k8s.io/{path}")

    def find(self, pattern: str) -> list[str]:
        """The paths that match a regular expression: at least one."""
        paths = sorted(filter(re.compile(pattern).fullmatch, self.files))
        if not paths:
            raise self.missing(pattern)
        return paths

    def text(self, path: str) -> str:
        if path not in self.files:
            raise self.missing(path)
        archive, entry = self.files[path]
        return archive.read(entry).decode()

    def package(self, directory: str) -> str:
        """The Go files of a package, without tests and generated code."""
        return "\n".join(map(self.text, self.find(rf"{directory}/(?![^/]*generated)[^/]*(?<!_test)\.go")))

    def document(self, path: str) -> Any:
        """A JSON or YAML file."""
        text = self.text(path)
        if text.startswith(("{", "[")):
            return json.loads(text)
        import yaml  # type: ignore  # Imported late, so that the tests do not need it.

        return yaml.safe_load(text)
