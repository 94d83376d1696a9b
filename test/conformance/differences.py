"""What two answers differ in, and differences sorted into kinds."""
import collections
import json
import re

from conformance.expected import ANSWERS, PLACES, reason
from harness.api_servers import object_of


def sorted_faults(body):
    """A Status whose causes are in one order, each once: where several things are wrong at once, upstream tells them in another order each time. Of a message that says no
    more than its causes do, only what stands before them is left."""
    causes = (body.get("details") or {}).get("causes") if isinstance(body, dict) and body.get("kind") == "Status" else None
    if not causes:
        return body
    message = body["message"]
    if all(f"{c.get('field')}: {c['message']}" in message for c in causes):
        message = message.partition(" is invalid: ")[0]
    causes = [json.loads(c) for c in sorted({json.dumps(c, sort_keys=True) for c in causes})]
    return {**body, "message": message, "details": {**body["details"], "causes": causes}}


def only_in_one(a, b):
    """What each of the lists has more often than the other."""
    rest = list(b)
    more = [x for x in a if x not in rest or rest.remove(x)]
    return more, rest


def walk(a, b, path=""):
    """(path, upstream's, ours) of each place where the two differ."""
    if path.endswith(".managedFields") and isinstance(a, list) and isinstance(b, list):
        # Their order is that of the seconds in which they wrote.
        a, b = (sorted(x, key=lambda e: [e.get(k, "") for k in ("manager", "operation", "subresource", "apiVersion")]) for x in (a, b))
    if isinstance(a, dict) and isinstance(b, dict):
        for key in sorted(a.keys() | b.keys()):
            if key not in a or key not in b:
                yield f"{path}.{key}", a.get(key, "(none)"), b.get(key, "(none)")
            else:
                yield from walk(a[key], b[key], f"{path}.{key}")
    elif isinstance(a, list) and isinstance(b, list) and path.endswith(".causes"):
        yield from ((path, *pair) for pair in [only_in_one(a, b)] if pair != ([], []))
    elif isinstance(a, list) and isinstance(b, list) and len(a) == len(b):
        for i, (x, y) in enumerate(zip(a, b)):
            yield from walk(x, y, f"{path}[{i}]")
    elif a != b or type(a) is not type(b):
        yield path, a, b


def between(upstream, ours):
    a, b = ({**answer, "body": sorted_faults(answer["body"]), "warnings": sorted(answer["warnings"])} for answer in (upstream, ours))
    return list(walk(a, b))


def skeleton(thing):
    """Without what is an input's own: names, values, numbers."""
    if isinstance(thing, dict) and "message" in thing:
        thing = thing["message"]
    text = thing if isinstance(thing, str) else json.dumps(thing, sort_keys=True)
    text = re.sub(r"\"(\\.|[^\"\\])*\"|'[^']*'|`[^`]*`", "…", text)
    return re.sub(r"[\w.\[\]-]*\d[\w.\[\]-]*|\b(spec|status|data)\.[\w.\[\]-]+", "#", text)[:160]


def kind_of(request, found):
    """Differences of one kind have one cause, as a rule."""
    path = request["path"].split("?")[0]
    what = "scale" if path.endswith("/scale") else "status" if path.endswith("/status") else "object"
    if not re.match(r"/apis/[^/]*example", path):
        what = object_of(path)[0] + "/status" * path.endswith("/status")
    status = [f for f in found if f[0] == ".status"]
    where, upstream, ours = (status or found)[0]
    for place, *both in found:
        if place.endswith((".causes", ".message")):
            upstream, ours = (x[0] if isinstance(x, list) and x else x for x in both)
            break
    return what, re.sub(r"(\.spec|\.status|\.data)[.\[].*|\[\d+\]", r"\1[]", where), skeleton(upstream), skeleton(ours)


class Differences:
    def __init__(self):
        self.kinds = {}
        self.meant = collections.Counter()  # by reason

    def add(self, request, upstream, ours, context):
        """Whether the answers differ, but for places where that is meant. `context`: what has to be known to do it again."""
        whole = reason(ANSWERS, upstream, ours)
        found = [(f, whole or reason(PLACES, *f)) for f in between(upstream, ours)]
        self.meant.update({why for _, why in found if why})
        found = [f for f, why in found if not why]
        if found:
            self.kinds.setdefault(kind_of(request, found), []).append({"request": request, "found": found, **context})
        return bool(found or whole)

    def print(self, most=3):
        """Each kind with its smallest examples, the most frequent kind first."""
        for kind, examples in sorted(self.kinds.items(), key=lambda k: -len(k[1])):
            print(f"\n=== {' | '.join(kind)}: {len(examples)}")
            for example in sorted(examples, key=lambda e: len(json.dumps(e["request"])))[:most]:
                request = example["request"]
                print(f"seed {example['seed']}: {request['method']} {request['path']} {request.get('type', '')} {request.get('accept', '')}")
                print("  ", json.dumps(request.get("body"), ensure_ascii=False)[:1500])
                for where, upstream, ours in example["found"][:6]:
                    print(f"   {where}\n      upstream: {json.dumps(upstream, ensure_ascii=False)[:700]}\n      ours:     {json.dumps(ours, ensure_ascii=False)[:700]}")

    def report(self, asked):
        """Prints all; whether an answer differs."""
        self.print()
        for why, count in self.meant.most_common():
            print(f"meant, {count} times: {why}")
        print(f"{asked} requests: {sum(map(len, self.kinds.values()))} answers differ, in {len(self.kinds)} ways")
        return bool(self.kinds)
