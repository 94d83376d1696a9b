#!/usr/bin/env python3
"""Reads a Kubernetes release's Go modules, updates api/facts/, and prints what remains to be implemented.

It changes no table unless it could read everything.
"""

import argparse
import contextlib
import pathlib
import re
import sys
from collections.abc import Callable, Iterable, Iterator

from tools.facts import admission, changes, gates, messages, policy, resources, tables
from tools.facts.modules import FactsError, Release, Unavailable, minor
from tools.facts.tables import Row, Table

FACTS = pathlib.Path(__file__).resolve().parents[2] / "api/facts"
# Each table's reader, and the number of leading columns that identify a row.
READERS: dict[str, tuple[Callable[[Release], Iterable[Row]], int]] = {
    "resources": (resources.resource_rows, 3),
    "messages": (messages.message_rows, 2),
    "fields": (messages.field_rows, 3),
    "declared-defaults": (messages.default_rows, 3),
    "gates": (gates.gate_rows, 1),
    "gated-fields": (messages.gated_field_rows, 4),
    "admission": (admission.plugin_rows, 1),
    "policy": (policy.rule_rows, 5),
    "bindings": (policy.binding_rows, 1),
}


def section(title: str, lines: Iterable[str]) -> None:
    print(f"## {title}\n", "\n".join(lines) or "None.", "", sep="\n")


def check_gated_fields(loaded: dict[str, Table], release: int) -> None:
    known_gates = {row[0] for row in loaded["gates"].rows[release]}
    known_fields = {(*row[:2], row[5]) for row in loaded["fields"].rows[release]}
    for row in loaded["gated-fields"].rows[release]:
        if row[:3] not in known_fields or row[3] not in known_gates:
            raise FactsError(f"1.{release} lacks the field or the gate of {'|'.join(row)}: edit overrides.tsv")


class Update:
    """Continues after a failure, so that one run reports all that can be read and all that cannot."""

    def __init__(self, directory: pathlib.Path, release: Release) -> None:
        self.directory, self.release = directory, release
        self.tables: dict[str, Table] = {}
        self.failures = list(release.errors.values())
        for name, (reader, key) in READERS.items():
            with self.step(f"kube-{name}.tsv"):
                table = Table(directory, name)
                table.replace(
                    release.minor, tables.apply_overrides(directory, name, release.minor, reader(release)), key
                )
                self.tables[name] = table
        if not self.failures:
            with self.step("kube-gated-fields.tsv"):
                check_gated_fields(self.tables, release.minor)

    @contextlib.contextmanager
    def step(self, title: str) -> Iterator[None]:
        try:
            yield
        except Unavailable as module:
            self.failures.append(f"{title}: needs {module}")
        except (FactsError, OSError) as error:
            self.failures.append(f"{title}: {error}")
        except (LookupError, TypeError, ValueError) as error:
            self.failures.append(f"{title}: unexpected layout: {error!r}")

    def report(self, previous: Release) -> None:
        self.failures += previous.errors.values()
        print(f"# Kubernetes {previous.version} to {self.release.version} (+ added, - removed, ~ changed)\n")
        old = {name: table.rows[previous.minor] for name, table in self.tables.items()}
        new = {name: table.rows[self.release.minor] for name, table in self.tables.items()}
        for name, table in self.tables.items():
            section(table.path.name, changes.row_changes(table.columns, READERS[name][1], old[name], new[name]))
        if "gates" in new:
            section("Gates whose default changed", changes.gate_defaults(old["gates"], new["gates"]))
        else:
            with self.step(title := "Gates whose default changed, only in k8s.io/apiserver"):
                section(title, changes.gate_defaults(*map(gates.apiserver_gate_rows, (previous, self.release))))
        if {"fields", "gated-fields"} <= new.keys():
            fields = changes.ungated_fields(old["fields"], new["fields"], new["gated-fields"])
            section("New fields without a gate: check whether upstream drops them (overrides.tsv)", fields)
        for title, inventory in changes.TOPICS.items():
            with self.step(title):
                section(title, changes.compare(new=inventory(self.release), old=inventory(previous)))

    def check(self) -> None:
        if self.failures:
            raise FactsError(
                "\n  ".join(
                    [f"cannot read all of {self.release.version}; its facts were not recorded:", *self.failures]
                )
            )

    def save(self) -> None:
        versions = tables.read_versions(self.directory) | {self.release.minor: self.release.version}
        for table in self.tables.values():
            table.save()
        tables.write_versions(self.directory, versions.values())


def run(directory: pathlib.Path, version: str | None, dry_run: bool = False) -> None:
    versions = tables.read_versions(directory)
    first, last = min(versions), max(versions) + 1
    if version is not None and not (re.fullmatch(r"1\.\d+\.\d+", version) and first <= minor(version) <= last):
        raise FactsError(f"invalid version {version!r}: expected 1.MINOR.PATCH, from 1.{first} to 1.{last}")
    for release in map(Release, [version] if version else versions.values()):
        update = Update(directory, release)
        if version and release.minor > first:
            update.report(Release(versions[release.minor - 1]))
        update.check()
        if not dry_run:
            update.save()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(prog="tools/dev facts", description=__doc__)
    parser.add_argument(
        "version", nargs="?", help="For example 1.37.3. Without it, reread all recorded releases, with no report."
    )
    parser.add_argument("--dry-run", action="store_true", help="Change no table.")
    arguments = parser.parse_args()
    try:
        run(FACTS, arguments.version, arguments.dry_run)
    except (FactsError, OSError) as error:
        sys.stdout.flush()
        sys.exit(f"{parser.prog}: {error}")
