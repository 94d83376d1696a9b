#!/usr/bin/env python3
"""Tests tools/facts/ on an invented release, and the consistency of api/facts/. Prints TAP."""

import contextlib
import io
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from unittest import mock

from tools.facts import changes, messages, modules, policy, tables, update

ROOT = pathlib.Path(__file__).resolve().parents[2]
SAMPLE = (ROOT / "test/facts/sample_release.txt").read_text().replace("POLICY", policy.TESTDATA)
# The sample has only these parts of a release.
messages.PACKAGES = messages.PACKAGES[:1]
changes.TOPICS = {key: value for key, value in changes.TOPICS.items() if key.startswith(("Controllers", "Declarative"))}


class Sample(modules.Release):
    def __init__(self, version: str, edits: dict[str, str]) -> None:
        text = SAMPLE
        for old, new in edits.items():
            assert old in text, old
            text = text.replace(old, new)
        self.version, self.minor, self.errors, self.files = version, modules.minor(version), {}, {}
        for section in text.split("\n-- ")[1:]:
            paths, _, content = section.partition("\n")
            self.files |= dict.fromkeys(paths.split(), (mock.Mock(read=lambda entry: entry.encode()), content))
        if "kubernetes/" not in text:
            self.errors["kubernetes"] = "cannot download"


def run(
    facts: pathlib.Path, version: str, edits: dict[str, str], out: io.StringIO | None = None, dry: bool = False
) -> str:
    """Updates from the sample with these edits, and returns the report."""
    with mock.patch.object(update, "Release", lambda name: Sample(name, edits if name == version else {})):
        with contextlib.redirect_stdout(out or io.StringIO()) as report:
            update.run(facts, version, dry)
    return report.getvalue()


def create(facts: pathlib.Path) -> None:
    shutil.copytree(update.FACTS, facts, dirs_exist_ok=True)
    for path in facts.rglob("*.tsv"):
        tables.write(path, tables.read(path)[:1])
    tables.write_versions(facts, ["1.1.0"])
    run(facts, "1.1.0", {})


def contents(directory: pathlib.Path) -> dict[pathlib.Path, bytes]:
    return {path.relative_to(directory): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def rows(facts: pathlib.Path, name: str) -> list[str]:
    return ["|".join(row).replace("k8s.io.api.toys.", "") for row in tables.read(facts / f"{name}.tsv")[1:]]


@contextlib.contextmanager
def fails_without_writing(facts: pathlib.Path, message: str) -> Iterator[None]:
    before = contents(facts)
    try:
        yield
    except modules.FactsError as error:
        assert message in str(error), error
    else:
        raise AssertionError(f"expected the error {message!r}")
    assert contents(facts) == before


def test_reads_every_table(facts: pathlib.Path) -> None:
    found = {name: rows(facts, f"kube-{name}") for name in update.READERS}
    assert found == {
        "resources": [
            "|v1|Node|nodes|node|||0|get,watch|status:Node:get|/registry/minions/<name>|v1|XwShjMxG9Fs=|1|1.1"
        ],
        "messages": ["v1|Kite|2|struct|1||atomic|1.1", "v1alpha1|Tail|0|struct|0|||1.1"],
        "fields": [
            "v1|Kite|1|optional|string|color|*Color|color|1|0|0|||||||+optional|1.1",
            "v1|Kite|2|map|map<string,.v1alpha1.Tail>|tails|map[string]alpha.Tail|tails|0|0|0|||||atomic||none|1.1",
        ],
        "declared-defaults": ['v1|Kite|color|"red"|1.1'],
        "gates": ["Tails|Alpha|0|0|1.1"],
        "gated-fields": ["v1|Kite|tails|Tails|1.1"],
        "admission": ["First|0||1.1", "Second|1|First|1.1"],
        "policy": ["pilot +view|patch read|core|kites||1.1"],
        "bindings": ["sky/pilots|Role|pilot|User ann|1.1"],
    }, found


def test_keeps_the_history_of_a_row(facts: pathlib.Path) -> None:
    assert 'default_value "red" -> "blue"' in run(facts, "1.2.0", {'"red"': '"blue"'})
    run(facts, "1.3.0", {})
    assert rows(facts, "kube-declared-defaults") == ['v1|Kite|color|"red"|1.3']
    assert rows(facts, "earlier/kube-declared-defaults") == [
        'v1|Kite|color|"blue"|1.2|1.2',
        'v1|Kite|color|"red"|1.1|1.1',
    ]
    run(facts, "1.2.1", {})
    assert rows(facts, "kube-declared-defaults") == ['v1|Kite|color|"red"|1.1']
    assert rows(facts, "releases") == ["1.1.0", "1.2.1", "1.3.0"]


def test_known_rows_keep_their_order(facts: pathlib.Path) -> None:
    table = tables.Table(facts, "admission")
    table.replace(2, [(name, "1", "") for name in ("Second", "First", "New")], 1)
    assert [row[0] for row in table.rows[2]] == ["First", "New", "Second"]


def test_a_gate_waits_for_its_compatibility_version(facts: pathlib.Path) -> None:
    assert "Tails" not in run(facts, "1.2.0", {})
    assert "Tails: on (GA)" in run(facts, "1.3.0", {})
    assert rows(facts, "kube-gates") == ["Tails|GA|1|1|1.3"]


def test_a_dry_run_reports_names_but_no_code(facts: pathlib.Path) -> None:
    before = contents(facts)
    edits = {"//old": "//elsewhere", "Gently": "Softly", "maxLength=8": "maxLength=9", "color": "hue"}
    report = run(facts, "1.2.0", edits, dry=True)
    for line in ("controller/kite: ~launch\n", "Kite.hue: +maxLength=9\n", "\nk8s.io.api.toys.v1.Kite.hue\n"):
        assert line in report, report
    assert "elsewhere" not in report and contents(facts) == before


def test_fails_if_the_layout_changes(facts: pathlib.Path) -> None:
    for old, new, message in [
        ("discovery/apis.json", "discovery/moved.json", "has no file k8s.io/kubernetes/api/discovery/apis.json"),
        ("pkg/controller/", "pkg/moved/", "has no file k8s.io/kubernetes/pkg/controller/"),
        ("optional string", "required string", "cannot parse 'required string"),
        ("message Unused", "enum Unused", "cannot parse 'enum Unused"),
        ("color = 1", "hue = 7", "no Go field has the number 7"),
        ("type Unused", "func (t Tail) MarshalJSON()\ntype Unused", "Tail has its own JSON encoding"),
        ("+featureGate=", "+gate=", "kube-gated-fields.tsv: upstream has no rows"),
        ("+featureGate=Tails", "+featureGate=Typo", "lacks the field or the gate"),
        ("lockToDefault", "locked", "kube-gates.tsv: unexpected layout"),
        ("XwSh", "AAAA", "no version has the storageVersionHash of nodes"),
        ('ExpectedEtcdPath: "/registry/minions', 'Path: "', "data.go: nothing matches"),
        ("return nil", "enableMore()", "plugins.go: nothing matches"),
    ]:
        with fails_without_writing(facts, message):
            run(facts, "1.2.0", {old: new})


def test_reports_but_does_not_record_a_partial_release(facts: pathlib.Path) -> None:
    report = io.StringIO()
    with fails_without_writing(facts, "kube-policy.tsv: needs k8s.io/kubernetes"):
        run(facts, "1.2.0", {"kubernetes/": "absent/"}, report)
    assert "Wind: on (Beta)" in report.getvalue() and "kube-policy.tsv" not in report.getvalue()


def test_rejects_a_version_outside_the_range(facts: pathlib.Path) -> None:
    for version in ("1.0.0", "1.3.0", "1.2", ""):
        with fails_without_writing(facts, "from 1.1 to 1.2"):
            run(facts, version, {})


def test_applies_overrides_and_rejects_stale_ones(facts: pathlib.Path) -> None:
    with (facts / "overrides.tsv").open("a") as file:
        for old, new in [("First|0", "First|1"), ("Second|", ""), ("", "Third|0|First")]:
            print("admission", "1.2", "1.2", old, new, "A test.", sep="\t", file=file)
    with fails_without_writing(facts, "overrides.tsv:2 matches 0 rows"):
        run(facts, "1.2.0", {'"First"': '"Renamed"'})
    run(facts, "1.2.0", {})
    assert rows(facts, "kube-admission") == ["First|1||1.2", "Third|0|First|1.2"]
    run(facts, "1.3.0", {})
    assert rows(facts, "kube-admission") == ["First|0||1.3", "Second|1|First|1.3"]


def test_committed_tables_are_consistent(_: pathlib.Path) -> None:
    loaded = {name: tables.Table(update.FACTS, name) for name in (*update.READERS, "defaults")}
    releases = tables.read_versions(update.FACTS)
    for release in releases:
        update.check_gated_fields(loaded, release)
        for name, (_reader, key) in update.READERS.items():
            keys = [row[:key] for row in loaded[name].rows[release]]
            assert len(set(keys)) == len(keys) > 0, (name, release)
    assert {row[0] for row in tables.read(update.FACTS / "overrides.tsv")[1:]} <= update.READERS.keys()
    assert f'kKubernetesVersion = "v1.{max(releases)}.' in (ROOT / "api/scheme.h").read_text()


def test_each_gate_that_differs_is_followed_or_documented(_: pathlib.Path) -> None:
    releases = tables.read_versions(update.FACTS)
    ranges = re.findall(r'"(\w+)", \{(\d+), (\d+)', (ROOT / "api/feature_gates.inc").read_text())
    differing = {gate for gate, since, until in ranges if int(until) - int(since) + 1 != len(releases)}
    differing.remove("DRADeviceTaintRules")  # it only enables a resource
    for name in (
        "api/kinds/gated.inc",
        "hosts/upstream_flags/feature_gates.tsv",
        "docs/reference/kubernetes-versions.md",
    ):
        differing -= set(re.findall(r"\w+", (ROOT / name).read_text()))
    for folder in "apiserver", "api/client", "controllers", "api/kinds", "scheduler":
        for file in (ROOT / folder).rglob("*.cc"):
            differing -= set(re.findall(r'(?:is_enabled|gated|FeatureGate)\("(\w+)"', file.read_text()))
    assert not differing, differing


def test_generated_files_are_current(scratch: pathlib.Path) -> None:
    root = scratch / "root"
    for name in ("api/facts", "tools/gen"):
        shutil.copytree(ROOT / name, root / name)
    for name in ("api/proto", "apiserver/auth", "api/kinds", "api/schema/openapi"):
        (root / name).mkdir(parents=True)
    subprocess.run([root / "tools/gen/all"], check=True)
    files = {path: content for path, content in contents(root).items() if path.suffix in (".inc", ".proto")}
    stale = [str(path) for path, content in files.items() if (ROOT / path).read_bytes() != content]
    assert files and not stale, f"run tools/gen/all to update {stale}"


def main() -> bool:
    tests = [test for name, test in globals().items() if name.startswith("test_")]
    print(f"1..{len(tests)}")
    failed = False
    for number, test in enumerate(tests, 1):
        with tempfile.TemporaryDirectory() as scratch:
            try:
                create(pathlib.Path(scratch))
                test(pathlib.Path(scratch))
            except Exception:
                failed = True
                traceback.print_exc()
                print("not ", end="")
        print(f"ok {number} - {test.__name__}")
    return failed


if __name__ == "__main__":
    sys.exit(main())
