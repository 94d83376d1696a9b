"""Compares the output of a test function with expected.txt, whose head describes the format."""

import fnmatch
import re

VERDICTS = {"fails": "known failure", "differs": "deliberate difference", "n/a": "not applicable"}
KINDS = [*VERDICTS, "excluded", "any gates"]


def leaf_results(output):
    """PASS, FAIL or SKIP, for each test whose result its subtests do not explain."""
    results = {name: result for result, name in re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+) \(", output, re.M)}
    leaves = dict(results)
    for name, result in results.items():
        while name := name.rpartition("/")[0]:
            if result == "FAIL" or results.get(name) != "FAIL":
                leaves.pop(name, None)
    return leaves


def covers(pattern, name):
    return fnmatch.fnmatchcase(name, pattern) or fnmatch.fnmatchcase(name, pattern + "/*")


class Expectations:
    def __init__(self, *texts):
        """The last list is of the tested release. The others are of later ones: their tests need not exist or fail."""
        self.patterns = {kind: [] for kind in KINDS}
        for text in texts:
            self.optional = {pattern for _, pattern, _ in self.listed()}
            self.add(text)

    def add(self, text):
        kind = None
        for line in text.splitlines():
            if line.startswith(" "):
                self.patterns[kind] += line.split()
            elif line and not line.startswith("#"):
                kind, _, reason = line.partition(": ")
                if kind not in KINDS or not reason:
                    raise SystemExit(f"expected.txt: expected KIND: REASON, found: {line}")

    def excludes(self, name):
        """`name` is a package or a function."""
        return any(covers(p, name) or covers(p, name.split(":")[0]) for p in self.patterns["excluded"])

    def inherited_verdict(self, name):
        """For a function that is listed whole for a later release. It is not run again for an earlier one."""
        return next((VERDICTS[kind] for _, p, kind in self.listed() if p in self.optional and covers(p, name)), None)

    def ignores_gates(self, name):
        return any(covers(pattern, name) for pattern in self.patterns["any gates"])

    def listed(self):
        """The function, the pattern and the kind of each test that should not pass."""
        return [(re.match(r"[^:]*:?[^/]*", p)[0], p, kind) for kind in VERDICTS for p in self.patterns[kind]]

    def unknown(self, names):
        return [
            pattern
            for function, pattern, _ in self.listed()
            if pattern not in self.optional and not fnmatch.filter(names, function)
        ]

    def judge(self, name, output, is_control=False):
        """Returns the verdict, and what was unexpected."""
        package = name.split(":")[0]
        results = {f"{package}:{test}": result for test, result in leaf_results(output).items()}
        if not results or not re.search(r"^(PASS|FAIL)$", output, re.M):
            results = {name: "FAIL"}  # a panic or a timeout, so the remaining subtests did not run
        elif "FAIL" not in results.values() and not (
            "PASS" in results.values() and (is_control or "shim: started kube-" in output)
        ):
            results = {name: "SKIP"}
        listed = {p: kind for function, p, kind in self.listed() if covers(function, name) and not is_control}
        bad = [test for test, result in results.items() if result == "FAIL" or (test, result) == (name, "SKIP")]
        listed = {p: kind for p, kind in listed.items() if p not in self.optional or any(covers(p, t) for t in bad)}
        details = re.findall(r"shim: crashed.*", output)
        details += [f"{results[test]} {test}" for test in bad if not any(covers(p, test) for p in listed)]
        details += [f"listed, but did not fail: {p}" for p in listed if not any(covers(p, test) for test in bad)]
        # A pattern for subtests must not cover one that passes.
        passed = [test for test, result in results.items() if result == "PASS"]
        parts = [p for p in listed if not covers(p, name) and listed[p] != "differs" and p not in self.optional]
        details += [f"listed, but passed: {test}" for test in passed if any(covers(p, test) for p in parts)]
        if not bad:
            details += re.findall(r"shim: exited (?!kube-apiserver).*", output)
        if details:
            return "UNEXPECTED", details
        # A function applies if one of its subtests does.
        applies = passed and not any(covers(p, name) for p in listed)
        kinds = [kind for kind in listed.values() if kind != "n/a" or not applies]
        if kinds:
            return VERDICTS[kinds[0]], []
        return "passed" if len(passed) == len(results) else "passed the subtests that apply", []
