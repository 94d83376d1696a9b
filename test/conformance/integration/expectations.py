"""Compares the output of a test function with expected.txt, whose head describes the format."""

import fnmatch
import re

VERDICTS = {"fails": "known failure", "differs": "deliberate difference", "n/a": "not applicable"}
NOT_RUN = {"excluded": "not applicable", "not run": "applicable, but not run"}
KINDS = [*VERDICTS, *NOT_RUN, "any gates"]


def leaf_results(output):
    """PASS, FAIL or SKIP, for each test whose result its subtests do not explain."""
    results = {name: result for result, name in re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+) \(", output, re.M)}
    leaves = dict(results)
    for name, result in results.items():
        while name := name.rpartition("/")[0]:
            if result == "FAIL" or results.get(name) != "FAIL":
                leaves.pop(name, None)
    return leaves


def output_of(test, output):
    """The lines of `go test -v` that were printed while this test, its parents or its subtests ran."""
    parts = re.split(r"^=== (?:RUN|NAME|CONT) +(\S*)$", output, flags=re.M)
    sections = zip(parts[1::2], parts[2::2], strict=True)
    return "".join(text for name, text in sections if f"{test}/".startswith(f"{name}/") or name.startswith(f"{test}/"))


def covers(pattern, name):
    return fnmatch.fnmatchcase(name, pattern) or fnmatch.fnmatchcase(name, pattern + "/*")


class Expectations:
    def __init__(self, *texts):
        """The last list is of the tested release. The others are of later ones: their tests need not exist or fail."""
        self.patterns = {kind: [] for kind in KINDS}
        self.texts = {}  # by pattern: what its failures must print
        for text in texts:
            self.optional = {pattern for _, pattern, _ in self.listed()}
            self.add(text)
            if not self.optional and (bare := [p for _, p, _ in self.listed() if p not in self.texts]):
                raise SystemExit(f"expected.txt: no line `=> TEXT` follows {' '.join(bare)}")

    def add(self, text):
        kind, waiting = None, []
        for line in text.splitlines():
            if line.lstrip().startswith("=> "):
                self.texts |= dict.fromkeys(waiting, line.partition("=> ")[2])
                waiting = []
            elif line.startswith(" "):
                self.patterns[kind] += line.split()
                waiting += line.split()
            elif line and not line.startswith("#"):
                waiting = []
                kind, _, reason = line.partition(": ")
                if kind not in KINDS or not reason:
                    raise SystemExit(f"expected.txt: expected KIND: REASON, found: {line}")

    def excludes(self, name):
        """The verdict for a package or a function that is not run, or None."""
        for kind, verdict in NOT_RUN.items():
            if any(covers(p, name) or covers(p, name.split(":")[0]) for p in self.patterns[kind]):
                return verdict
        return None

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
        for pattern in listed.keys() & self.texts.keys() - self.optional:
            own = {test: output_of(test.partition(":")[2], output) for test in bad if covers(pattern, test)}
            text = self.texts[pattern]
            details += [f"{test} did not print: {text}" for test in own if not re.search(text, own[test])]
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
        verdict = "passed" if len(passed) == len(results) else "passed the subtests that apply"
        return verdict + " without some checks" * ("shim: omitted a check" in output), []
