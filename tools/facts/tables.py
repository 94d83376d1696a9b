"""The tables of api/facts/ with their history. api/facts/README.md describes the format."""

import pathlib
from collections.abc import Iterable

from tools.facts.modules import FactsError, minor

Row = tuple[str, ...]


def read(path: pathlib.Path) -> list[Row]:
    """The header, then the rows."""
    rows = [tuple(line.split("\t")) for line in path.read_text().split("\n") if line]
    if not rows:
        raise FactsError(f"{path} has no header")
    for number, row in enumerate(rows, 1):
        if len(row) != len(rows[0]):
            raise FactsError(f"{path}:{number}: expected {len(rows[0])} columns, found {len(row)}")
    return rows


def write(path: pathlib.Path, rows: Iterable[Row]) -> None:
    path.write_text("".join("\t".join(row) + "\n" for row in rows))


def read_versions(directory: pathlib.Path) -> dict[int, str]:
    """The patch version from which each release was read."""
    return {minor(version): version for (version,) in read(directory / "releases.tsv")[1:]}


def write_versions(directory: pathlib.Path, versions: Iterable[str]) -> None:
    write(directory / "releases.tsv", ((cell,) for cell in ("version", *versions)))


def applies(since: str, until: str, release: int) -> bool:
    return minor(since) <= release and (not until or release <= minor(until))


class Table:
    """`rows` holds each release's rows, without the columns since and until."""

    def __init__(self, directory: pathlib.Path, name: str) -> None:
        self.path, self.earlier_path = directory / f"kube-{name}.tsv", directory / f"earlier/kube-{name}.tsv"
        header, *current = read(self.path)
        earlier_header, *earlier = read(self.earlier_path)
        if header[-1] != "since" or earlier_header != (*header, "until"):
            raise FactsError(f"{self.path} must end with the column since, and {self.earlier_path} must add until")
        self.columns = header[:-1]
        dated = [(*row, "") for row in current] + earlier
        releases = read_versions(directory)
        for row in dated:
            if not any(applies(row[-2], row[-1], release) for release in releases):
                raise FactsError(f"{self.path.name}: no release of releases.tsv has the row {'|'.join(row)}")
        self.rows = {release: [row[:-2] for row in dated if applies(row[-2], row[-1], release)] for release in releases}

    def replace(self, release: int, rows: list[Row], key: int) -> None:
        """Sets a release's rows, which their first `key` cells identify.

        The generated code follows the order of the rows. So known rows stay in place, and a new row follows the one
        that precedes it upstream.
        """
        if not rows or len({row[:key] for row in rows}) != len(set(rows)) or {*map(len, rows)} != {len(self.columns)}:
            raise FactsError(f"the rows of 1.{release} are missing, share a key, or do not fit the columns")
        known = {row[:key]: index for index, row in enumerate(self.rows[min(release, max(self.rows))])}
        positions, position = {}, -1
        for row in rows:
            positions[row] = position = known.get(row[:key], position)
        self.rows[release] = sorted(positions, key=positions.__getitem__)

    def save(self) -> None:
        since: dict[Row, str] = {}
        earlier: list[Row] = []
        for release, rows in sorted(self.rows.items()):
            earlier += [(*row, since[row], f"1.{release - 1}") for row in since.keys() - rows]
            since = {row: since.get(row, f"1.{release}") for row in rows}
        write(self.path, [(*self.columns, "since"), *((*row, first) for row, first in since.items())])
        write(self.earlier_path, [(*self.columns, "since", "until"), *sorted(earlier)])


def apply_overrides(directory: pathlib.Path, name: str, release: int, rows: Iterable[Row]) -> list[Row]:
    """Applies overrides.tsv to upstream's rows. An override that no longer fits is an error."""
    lines = ["\t".join(row) for row in rows]
    if not lines:
        raise FactsError("upstream has no rows")
    for number, (table, since, until, old, new, _) in enumerate(read(directory / "overrides.tsv")[1:], 2):
        if table != name or not applies(since, until, release):
            continue
        old, new = old.replace("|", "\t"), new.replace("|", "\t")
        found = [index for index, line in enumerate(lines) if (old or new) in line]
        if len(found) != bool(old):
            raise FactsError(f"overrides.tsv:{number} matches {len(found)} rows of 1.{release}: fix it, or set until")
        if not old:
            lines.append(new)
        elif not new:
            del lines[found[0]]
        else:
            lines[found[0]] = lines[found[0]].replace(old, new)
    return [tuple(line.split("\t")) for line in lines]
