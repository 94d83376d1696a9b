"""Reads the admission plugins, their order, and which are enabled by default."""

import re
from collections.abc import Iterator

from tools.facts.modules import Release, find_all, match, without_comments
from tools.facts.tables import Row

PLUGINS = "kubernetes/pkg/kubeapiserver/options/plugins.go"


def plugin_rows(release: Release) -> Iterator[Row]:
    code = without_comments(release.text(PLUGINS))
    imports = {alias or path.split("/")[-1]: path for alias, path in re.findall(r'\t(\w*) ?"k8s\.io/(.*)"', code)}

    def packages(pattern: str) -> list[str]:
        entries = find_all(pattern, code, PLUGINS)[0].split()
        return [imports[match(r"(\w+)\.PluginName,", entry, PLUGINS)[1]] for entry in entries]

    # A statement between the list and the return could enable more plugins.
    enabled = packages(r"defaultOnPlugins := sets\.New\(([^)]+)\)\s+return ")
    previous = ""
    for package in packages(r"AllOrderedPlugins = \[\]string\{([^}]+)\}"):
        name = find_all(r'\bPluginName(?: +string)? += "(\w+)"', release.package(package), package)[0]
        yield name, f"{package in enabled:d}", previous
        previous = name
