#!/usr/bin/env python3
"""Builds the manual as a static site with search, and fails on a broken link or a page that no index lists.

Usage: tools/build_site.py MDBOOK DIRECTORY, where MDBOOK is the program, and DIRECTORY gets the site.
The table of contents comes from the tables of docs/README.md. The site keeps the repository's layout, so the same
relative links work in both.
"""

import functools
import html.parser
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[1]
INDEX = pathlib.Path("docs/README.md")
PICTURES = (".svg", ".png")
# A link's target, unless it is a URL or an anchor of the same page. The first branch skips code blocks.
LINK = re.compile(r"^ *```.*?^ *```$|\]\((?!https?:|#)([^)#\s]+)", re.S | re.M)
BOOK = """
[book]
title = "Coxswain"
[build]
create-missing = false
[output.html]
additional-css = ["site.css"]
no-section-label = true
smart-punctuation = false
print.enable = false
"""
STYLE = """
:root { --content-max-width: 920px }
table { margin: 0; width: 100% }
table td, table thead th { padding: 4px 10px; text-align: left; vertical-align: top }
td:first-child, td:nth-child(2) { min-width: 7em }
td code { display: inline-block }
@media (max-width: 620px) { table, pre { font-size: 85% } }
/* A long message wraps as on a terminal. On a narrow screen, that would break up the tables in the output. */
@media (min-width: 1080px) { pre > code.language-console { white-space: pre-wrap } }
p code, li code { overflow-wrap: anywhere }
/* The button would copy prompts and output too. */
pre:has(.language-console) .buttons { display: none }
"""


class Failure(Exception):
    pass


def title(root: pathlib.Path, page: pathlib.Path) -> str:
    return (root / page).read_text().partition("\n")[0].removeprefix("# ")


def contents(root: pathlib.Path) -> dict[str, dict[pathlib.Path, str]]:
    """The names of the pages, by part. A part is a heading of the index, and a page the first link of a row."""
    parts = {"": {pathlib.Path("README.md"): "Introduction", INDEX: "Contents"}}
    rows = re.findall(r"^## (.*)|^\| \[(.*?)\]\((.*?\.md)\)", (root / INDEX).read_text(), re.M)
    for heading, name, target in rows:
        if heading:
            parts[heading] = {}
        else:
            parts[next(reversed(parts))][(root / INDEX.parent / target).resolve().relative_to(root)] = name
    internals = sorted(page.relative_to(root) for page in root.glob("docs/internals/*.md"))
    parts["Internals"] = {page: title(root, page) for page in internals}
    for page in root.glob("docs/**/*.md"):
        if not any(page.relative_to(root) in pages for pages in parts.values()):
            raise Failure(f"{page.relative_to(root)} is in no table of {INDEX}")
    return parts


def stage_page(root: pathlib.Path, page: pathlib.Path, pages: set[pathlib.Path], source: pathlib.Path) -> None:
    """Copies the page to `source`, with the other files that it links."""

    def rewrite(match: re.Match[str]) -> str:
        if not (target := match[1]):
            return match[0]
        file = (root / page.parent / target).resolve()
        if not file.exists() or not file.is_relative_to(root):
            raise Failure(f"{page}: broken link: {target}")
        if file.relative_to(root) in pages:
            return "](" + re.sub(r"\bREADME\.md$", "index.md", target)
        # A browser shows a text file, where it would download a source file.
        suffix = "" if file.suffix in PICTURES else ".txt"
        copy = source / f"{file.relative_to(root)}{suffix}"
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.is_dir():
            copy.write_text("".join(f"{one.relative_to(root)}\n" for one in sorted(file.rglob("*"))))
        else:
            shutil.copyfile(file, copy)
        # mdBook would take README.md.txt for a page.
        return "](" + (target.rstrip("/") + suffix).replace(".md", "%2Emd")

    (source / page).parent.mkdir(parents=True, exist_ok=True)
    (source / page).write_text(LINK.sub(rewrite, (root / page).read_text()))


class Document(html.parser.HTMLParser):
    def __init__(self, file: pathlib.Path) -> None:
        super().__init__()
        self.ids: set[str] = set()
        self.links: list[str] = []
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.ids.update(value for name, value in attrs if name == "id" and value)
        self.links += [value for name, value in attrs if name in ("href", "src") and value and tag != "base"]


def broken_links(site: pathlib.Path) -> Iterator[str]:
    """Of the finished pages, because mdBook derives anchors in its own way. Links to other sites are not followed."""
    document = functools.cache(Document)
    for page in sorted(site.rglob("*.html")):
        for link in document(page).links:
            url = urllib.parse.urlsplit(link)
            if url.scheme:
                continue
            file = (page.parent / urllib.parse.unquote(url.path)).resolve() if url.path else page
            if not file.exists() or (
                url.fragment and file.suffix == ".html" and url.fragment not in document(file).ids
            ):
                yield f"{page.relative_to(site)}: broken link: {link}"


def build(mdbook: pathlib.Path, site: pathlib.Path, root: pathlib.Path = ROOT) -> None:
    """Replaces the contents of `site`."""
    parts = contents(root)
    pages = {page for part in parts.values() for page in part}
    summary = "# Summary\n"
    for heading, part in parts.items():
        summary += f"\n# {heading}\n\n" if heading else "\n"
        summary += "".join(f"{'- ' if heading else ''}[{name}]({page})\n" for page, name in part.items())
    with tempfile.TemporaryDirectory() as directory:
        book = pathlib.Path(directory)
        for page in sorted(pages):
            stage_page(root, page, pages, book / "src")
        for name, text in {"book.toml": BOOK, "site.css": STYLE, "src/SUMMARY.md": summary}.items():
            (book / name).write_text(text)
        done = subprocess.run([mdbook, "build", book, "--dest-dir", site], capture_output=True, text=True, check=False)
    # It only warns of text that it has dropped, such as a <placeholder> outside of a code span.
    if done.returncode != 0 or re.search(r"\b(WARN|ERROR)\b", done.stderr):
        raise Failure(f"mdbook: {done.stderr}")
    if broken := list(broken_links(site.resolve())):
        raise Failure("\n".join(broken))


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        build(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]).resolve())
    except Failure as failure:
        sys.exit(f"{sys.argv[0]}: {failure}")
    print(f"The site is in {sys.argv[2]}. To read it, run: python3 -m http.server --bind 127.0.0.1 -d {sys.argv[2]}")
