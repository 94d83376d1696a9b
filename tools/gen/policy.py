#!/usr/bin/env python3
"""Writes apiserver/auth/policy.inc, the rules of the roles that come with the server, from api/facts/kube-policy.tsv.

There, `read` and `write` stand for the verbs that do so, `core` for the group without a name, and `+edit` behind a role's
name for the label by which the role `edit` collects it."""
import pathlib

from releases import dated_rows, release_range

ROOT = pathlib.Path(__file__).resolve().parents[2]
VERBS = {"read": ["get", "list", "watch"], "write": ["create", "delete", "deletecollection", "patch", "update"]}


def main():
    out = ["// Made by tools/gen/policy.py from api/facts/kube-policy.tsv: role, what collects it, verbs, groups, resources or paths, names, releases.",
           "// clang-format off"]
    for r, releases in dated_rows("policy"):
        role, _, collector = r["role"].partition(" +")
        verbs = " ".join(sorted({v for word in r["verbs"].split() for v in VERBS.get(word, [word])}))
        cells = (f'"{cell}"' for cell in (role, collector, verbs, r["groups"], r["resources"], r["names"]))
        out.append("{" + ", ".join((*cells, release_range(role, releases))) + "},")
    (ROOT / "apiserver/auth/policy.inc").write_text("\n".join(out) + "\n// clang-format on\n")


if __name__ == "__main__":
    main()
