#!/usr/bin/env python3
"""Looks for requests whose CPU time grows faster than their size. scaling.py [KIND-PATTERN]

Takes the objects of test/data/kinds, and grows each list, map and string, and each pair of lists and maps, to about the
size limit. The API fuzzer rarely picks the one field, or the two, that a quadratic loop needs.
"""

import contextlib
import copy
import http.client
import itertools
import json
import os
import pathlib
import re
import sys
import urllib.parse

from harness import COXSWAIN, SOURCE, eventually
from harness.api_servers import LoneApi

BYTES, ELEMENTS = 1_200_000, 150_000
# Eight times the size takes 8 times as long, or 64. Below half a second, noise would decide.
NOTABLE_SECONDS, MAX_RATIO, TIMEOUT_SECONDS = 0.5, 24, 20
MAPS = set(
    "annotations attributes binaryData capacity counters data default defaultRequest extra hard labels limits "
    "matchLabels max maxLimitRequestRatio min nodeSelector options overhead parameters podFixed properties requests "
    "selector stringData volumeAttributes".split()
)
# The fields in which a list's elements must differ.
KEYS = set(
    "claimName containerPort devicePath host hostPort hostname ip jsonPath key mountPath name path port "
    "resourceClaimName resourceName topologyKey uid".split()
)


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def changed(base, changes):
    """test/kinds/rules_test.cc describes the format."""
    out = copy.deepcopy(base)
    for change in re.split(" & | -> ", changes):
        pointer, text = change.split(" ", 1)
        *parents, last = (key.replace("~1", "/") for key in pointer.split("/")[1:])
        at = out
        for key in parents:
            at = at[int(key)] if isinstance(at, list) else at.setdefault(key, {})
        if isinstance(at, list):
            index = len(at) if last == "-" else int(last)
            at[index : index + 1] = [json.loads(text)]
        else:
            at[last] = json.loads(text)
    return out


def examples():
    """(kind, object). The valid ones are first, because they go further."""
    valid, invalid = [], []
    for file in sorted((SOURCE / "test/data/kinds").glob("*.txt")):
        for line in file.read_text().splitlines():
            if line.startswith("== "):
                kind = line[3:]
            elif line.startswith("{"):
                base = json.loads(line)
                valid.append((kind, base))
            elif case := re.match(r"[\w -]*(/.*?) => ", line):
                with contextlib.suppress(ValueError, LookupError):  # a case that removes a field
                    (valid if line.endswith("=> -") else invalid).append((kind, changed(base, case[1])))
    return valid + invalid


def fields(value, path=()):
    """(path, value) of what can grow."""
    if isinstance(value, dict):
        if value and path[-1:] and path[-1] in MAPS and not {"matchLabels", "matchExpressions"} & value.keys():
            yield path, value
        for key, member in value.items():
            yield from fields(member, (*path, key))
    elif isinstance(value, (list, str)) and value:
        yield path, value
        for index, element in enumerate(value[:3] if isinstance(value, list) else ()):
            yield from fields(element, (*path, index))


def label(path):
    return ".".join("*" if isinstance(key, int) else key for key in path)


def numbered(value, key=None):
    """With placeholders for str.format in the fields that must differ."""
    if isinstance(value, dict):
        return {name: numbered(member, name) for name, member in value.items()}
    if isinstance(value, list):
        return [numbered(element, key or "") for element in value[:2]]
    if key is not None and key not in KEYS:
        return value
    if isinstance(value, str):
        address = re.fullmatch(r"[\d.]{7,}(/\d+)?", value)
        return "10.<2>.<3>.<4>" + (address[1] or "") if address else value[:40] + "<0>"
    return "<1>" if type(value) is int else value


def count(value):
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return 1 + sum(map(count, children))


def more_of(value, name, share, distinct, step):
    """JSON text of further elements or members."""
    if isinstance(value, list):
        one = value[0]
        unit = compact(numbered(one) if distinct else one)
    else:
        key, one = next(iter(value.items()))
        is_resource = name in ("hard", "limits", "requests")
        unit = compact(("a.test/r" if is_resource else key[:30]) + "<0>") + ":" + compact(one)
    times = max(1, int(share * min(BYTES / (len(unit) + 4), ELEMENTS / count(one))))
    unit = re.sub(r'"<(1)>"|<(\d)>', r"{\1\2}", unit.replace("{", "{{").replace("}", "}}"))
    numbers = range(1, times + 1)[::step]
    return ",".join(unit.format(i, 100 + i % 65000, i >> 16, i >> 8 & 255, i & 255) for i in numbers)


def grown(example, chosen, share, distinct, step=1):
    out, texts = copy.deepcopy(example), {}
    for number, (path, value) in enumerate(chosen):
        parent, mark = out, f"@{number}@"
        for key in path[:-1]:
            parent = parent[key]
        if isinstance(value, str):
            parent[path[-1]] = value * max(1, int(share * BYTES / len(compact(value))))
            continue
        if isinstance(value, list):
            parent[path[-1]].append(mark)
        else:
            parent[path[-1]][mark] = 0
        written = f'"{mark}"' if isinstance(value, list) else f'"{mark}":0'
        texts[written] = more_of(value, path[-1], share / len(chosen), distinct, step)
    text = compact(out)
    for written, more in texts.items():
        text = text.replace(written, more)
    return text


class Server(LoneApi):
    def cpu_seconds(self):
        words = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().split()
        return (int(words[13]) + int(words[14])) / os.sysconf("SC_CLK_TCK")

    def measure(self, method, path, body=None, patch="", accept="application/json"):
        """(status, CPU seconds). A server that hangs or crashes is restarted, and that takes for ever."""
        headers = {"Content-Type": f"application/{patch or 'json'}", "Accept": accept}
        began = self.cpu_seconds()
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, context=self.context, timeout=TIMEOUT_SECONDS)
        try:
            with contextlib.closing(connection):
                connection.request(method, path, body, headers)
                response = connection.getresponse()
                response.read()
                return response.status, self.cpu_seconds() - began
        except (OSError, http.client.HTTPException):
            self.process.kill()
            self.restart()
            return 0, float("inf")

    def collections(self):
        groups = [
            "/apis/" + v["groupVersion"] for g in self.expect(200, "GET", "/apis")["groups"] for v in g["versions"]
        ]
        for group in ["/api/v1", *groups]:
            for resource in self.expect(200, "GET", group)["resources"]:
                path = f"{group}{'/namespaces/n' if resource['namespaced'] else ''}/{resource['name']}"
                if "/" not in resource["name"]:
                    yield f"{group.split('/', 2)[2]} {resource['kind']}", path


def costs(api, collection, example, chosen, distinct, share):
    """The CPU seconds of each request in an object's life."""
    body = grown(example, chosen, share, distinct)
    (path, value), *others = chosen
    # A webhook or a policy would apply to the later requests.
    if not distinct or isinstance(value, str) or "admissionregistration" in collection:
        status, seconds = api.measure("POST", collection + "?dryRun=All", body)
        return status, {"create": seconds}
    of_status = path[0] == "status" and not others
    status, seconds = api.measure("POST", collection, compact(example) if of_status else body)
    out = {"create": seconds}
    if status != 201 or "name" not in example.get("metadata", {}):
        return status, out
    url = f"{collection}/{urllib.parse.quote(example['metadata']['name'])}"
    target = url + ("/status" if of_status else "")
    if of_status:
        status, out["status"] = api.measure("PATCH", target, body, "merge-patch+json")
    for patch in () if others else ("strategic-merge-patch+json", "apply-patch+yaml"):
        backwards = grown(example, chosen, share, distinct, step=-1)
        force = "&force=true" if "apply" in patch else ""
        out[patch] = api.measure("PATCH", f"{target}?dryRun=All&fieldManager=a{force}", backwards, patch)[1]
    out["table"] = api.measure("GET", url, accept="application/json;as=Table;g=meta.k8s.io;v=v1")[1]
    out["delete"] = api.measure("DELETE", url + "?gracePeriodSeconds=0&propagationPolicy=Background")[1]
    api.measure("PATCH", url, '{"metadata":{"finalizers":null}}', "merge-patch+json")
    if example["kind"] == "Namespace":
        api.measure("PUT", url + "/finalize", compact({"metadata": {"name": example["metadata"]["name"]}}))
    # An object that stays would turn the later cases into conflicts.
    eventually(f"{url} is deleted", lambda: api.measure("GET", url)[0] in (404, 405))
    return status, out


def superlinear(api, *case):
    """A description of the fault, or None."""
    share = 1
    while True:
        status, large = costs(api, *case, share)
        seconds = sum(large.values())
        if status != 413 or share < 0.05 or seconds > NOTABLE_SECONDS:
            break
        share /= 3
    if seconds <= NOTABLE_SECONDS:
        return None
    small = sum(costs(api, *case, share / 8)[1].values())
    limit = max(NOTABLE_SECONDS, MAX_RATIO * small)
    # The server's background work may have fallen into the first measurement.
    if seconds < limit or sum(costs(api, *case, share)[1].values()) < limit:
        return None
    return f"{seconds:.2f} s, most for {max(large, key=large.get)}, and {small:.2f} s at an eighth of the size"


def main(pattern=""):
    api = Server("scaling", COXSWAIN)
    api.expect(201, "POST", "/api/v1/namespaces", {"metadata": {"name": "n"}})
    collections, seen, failed = dict(api.collections()), set(), 0
    for kind, example in examples():
        if not re.search(pattern, kind):
            continue
        example.get("metadata", {}).pop("namespace", None)
        singles = list(fields(example))
        example = dict(zip(("apiVersion", "kind"), kind.split(), strict=True)) | example
        containers = [field for field in singles if not isinstance(field[1], str)]
        for chosen in [*zip(singles), *itertools.combinations(containers, 2)]:
            labels = tuple(sorted(label(path) for path, _ in chosen))
            key = ("" if all(text.startswith("metadata.") for text in labels) else kind, labels)
            if key in seen:
                continue
            seen.add(key)
            for distinct in (True, False) if len(chosen) == 1 and isinstance(chosen[0][1], list) else (True,):
                if fault := superlinear(api, collections[kind], example, chosen, distinct):
                    failed += 1
                    print(f"{kind} {' and '.join(labels)}: {fault}", flush=True)
    print(f"{len(seen)} fields and pairs, {failed} superlinear")
    return failed > 0 or not seen


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
