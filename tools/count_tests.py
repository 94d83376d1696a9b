#!/usr/bin/env python3
"""Reads Meson's logs, and the TAP and GoogleTest output in them: says what failed and why, then `N passed, N failed[, N skipped]`.

What failed stands at the end, because a long log's end is what is read, and what some machines keep. Exit code 1 when something failed or nothing ran.
Before that, it names the tests that cost the most CPU time (tools/measure_cpu.py).
If ALLOWED_SKIPS names a file, a skipped test that it does not list counts as failed.
"""
import json
import os
import re
import sys

LINES, WIDTH = 12, 400  # of each failure
COSTLIEST = 10
OK = re.compile(r"^\[       OK \]|^ok \d(?!.*# SKIP)")
SKIPPED = re.compile(r"^\[  SKIPPED \] ([\w./]+) \(\d|^ok \d+ - (\S+).*# SKIP")
BAD = re.compile(r"^\[  FAILED  \] [\w./]+ \(\d|^not ok \d")


def reason(lines, at):
    """Why the test failed whose verdict is lines[at]: TAP says it below in comments, GoogleTest above."""
    if lines[at].startswith("not ok"):
        end = at + 1
        while end < len(lines) and lines[end].startswith("#"):
            end += 1
        return lines[at + 1:end][-LINES:]
    begin = at
    while begin > 0 and not lines[begin - 1].startswith("[ RUN "):
        begin -= 1
    return lines[begin:at][:LINES]


def last_words(lines):
    """Of a program that crashed: where a sanitizer begins, or else the end."""
    begin = next((i for i, line in enumerate(lines) if "Sanitizer:" in line or "runtime error:" in line), max(0, len(lines) - LINES))
    return lines[begin:begin + LINES]


def is_allowed_skip(name: str) -> bool:
    if "ALLOWED_SKIPS" not in os.environ:
        return True
    with open(os.environ["ALLOWED_SKIPS"]) as allowed:
        return name in allowed.read().splitlines()


def print_costs(logs: list[str]) -> None:
    costs = [(float(found[1]), path.split("/")[-3], test["name"].split(" / ")[-1])
             for path in logs for test in map(json.loads, open(path))
             if (found := re.search(r"CPU seconds: ([\d.]+)", test.get("stderr", "") + test.get("stdout", "")))]
    if len(costs) > COSTLIEST:
        print(f"The tests took {sum(cost[0] for cost in costs):.0f} s of CPU time. These cost the most:", file=sys.stderr)
        for seconds, build, name in sorted(costs, reverse=True)[:COSTLIEST]:
            print(f"{seconds:7.0f} s  {name} ({build})", file=sys.stderr)


def main(paths):
    passed = failed = skipped = 0
    print_costs([os.path.abspath(path) for path in paths if os.path.exists(path)])

    def report(title, lines):
        print("\n".join([f"FAILED: {title}", *(f"    {line[:WIDTH]}" for line in lines)]), file=sys.stderr)

    for path in paths:
        if not os.path.exists(path) or not os.path.getsize(path):
            report(f"no test of {path} ran", [])
            failed += 1
            continue
        for line in open(path):
            test = json.loads(line)
            lines = test.get("stdout", "").splitlines()
            ok, bad = (sum(bool(verdict.match(line)) for line in lines) for verdict in (OK, BAD))
            program = test["name"].split(" / ")[-1]
            skips = {f"{program} {found[1] or found[2]}": line for line in lines if (found := SKIPPED.match(line))}
            if test["result"] == "SKIP" and not skips:
                skips = {program: "".join(lines[-1:])}
            for at in range(len(lines)):
                if BAD.match(lines[at]):
                    report(f"{test['name']}: {lines[at]}", reason(lines, at))
            if test["result"] not in ("OK", "EXPECTEDFAIL", "SKIP") and bad == 0:
                bad = 1  # crashed, timed out, or failed before it could say more
                report(f"{test['name']} ({test['result']})", last_words(lines + test.get("stderr", "").splitlines()))
            elif test["result"] == "OK" and ok == 0 and not skips:
                ok = 1
            passed += ok
            failed += bad
            for name, verdict in skips.items():
                if is_allowed_skip(name):
                    skipped += 1
                else:
                    failed += 1
                    report(f"{name} was skipped, and is not in {os.environ['ALLOWED_SKIPS']}", [verdict])
    print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
