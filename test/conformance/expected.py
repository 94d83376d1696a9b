"""Differences that are meant, each with its reason. What is not here is a fault."""
import json
import re

# Of a whole answer.


def no_answer(upstream, _ours):
    return upstream["status"] == 0


def whole_float(upstream, ours):
    return "accessor error" not in str(ours["body"]) and "is of the type float64, expected int64" in str(upstream["body"])


def other_versions_schema(upstream, _ours):
    return upstream["status"] == 500 and re.match(r"failed to (convert new|prune fields|create typed live|create manager)", upstream["body"]["message"])


def fails_over_nonsense(upstream, ours):
    said = r"strconv\.ParseUint|invalid resource name|resource name may not|no kind is registered|.*Object 'apiVersion' is missing|failed to create typed .*Kind=Scale"
    return upstream["status"] in (400, 500) and 400 <= ours["status"] < 500 and re.match(said, upstream["body"]["message"])


def not_ready(upstream, _ours):
    return upstream["status"] == 429


ANSWERS = (
    (fails_over_nonsense, "upstream fails where a version is no number, a class has no name or a Scale cannot be read; ours says what is wrong"),
    (not_ready, "upstream asks for patience while it fills its cache"),
    (other_versions_schema, "upstream fails to apply where the object does not fit the schema of another manager's version; ours applies"),
    (no_answer, "upstream's server panics over additionalItems, and over a list as items, and closes the connection"),
    (whole_float, "3.0 is an integer also where /scale has its replicas"),
)

# Of one place in it.


def words_of_the_documentation(where, upstream, _ours):
    return re.match(r"\.body\.columnDefinitions\[\d+\]\.description$", where) and not upstream.startswith("Custom resource definition column")


def empty_list(_where, upstream, ours):
    return upstream is None and ours == []


def why_a_patch_fails(where, upstream, ours):
    general = "the server rejected our request due to an error in our request"
    return where == ".body.message" and upstream == general and str(ours).startswith(general + ": ")


# How upstream prints what is inside of it: a whole schema with all that it could have, an object with its owners, pointers.
INSIDE = re.compile(r'Invalid value: (\{"ID":|\[\{"Name":)|got (&|value\.|\[\]interface|map\[)|is of the type map')
VALUE = re.compile(r"Invalid value: [{\[].*[}\]]: |, got .*|accessor error: \S+", re.S)


def printed(_where, upstream, ours):
    texts = [json.dumps(x, sort_keys=True) if isinstance(x, list) else str(x) for x in (upstream, ours)]
    return INSIDE.search(texts[0].replace('\\"', '"')) and VALUE.sub("", texts[0]) == VALUE.sub("", texts[1])


def patched(where, upstream, ours):
    """What a patch made of an object that then is none: the whole of it is shown, and how the decoder puts it."""
    return where == ".body.details.causes" and all(isinstance(causes, list) and [c.get("field") for c in causes] == ["patch"] for causes in (upstream, ours))


def checked_default(where, upstream, _ours):
    return re.search(r"\.default\..*metadata\.", where) and upstream == "(none)"


def dropped_field(where, upstream, ours):
    return where == ".warnings" and upstream == [w for w in ours if "was dropped: the feature gate" not in w]


def no_effect(where, upstream, ours):
    return where == ".warnings" and upstream == [w for w in ours if "has no effect in Coxswain" not in w]


def allocated(where, upstream, ours):
    return re.search(r"\.(clusterIPs?(\[0\])?|nodePort|healthCheckNodePort|io/credential-id\[0\])$", where) and "(none)" not in (upstream, ours)


def own_cell(where, upstream, ours):
    return ".cells[" in where and all(re.fullmatch(r"\d{4}-.*Z|AGE|(\d+[ydhms])+|10\.[\d.]+|\d+:\d+/TCP", str(cell)) for cell in (upstream, ours))


def why_allowed(where, upstream, ours):
    return (where, ours) == (".body.status.reason", "member of system:masters") or "Selector ignored due to parse error" in str(upstream)


def shown_value(where, upstream, ours):
    def bare(causes):
        return sorted((c.get("field", ""), re.sub(r"(?<=value): (null|[{\[].*[}\]])(?=: |$)|(?<=value): .*(?=: field is immutable)|\n@@ .*", "", c["message"], flags=re.S)) for c in causes)
    return where == ".body.details.causes" and "(none)" not in (upstream, ours) and bare(upstream) == bare(ours)


def untracked_write(where, upstream, ours):
    def updaters(entries):
        return {(e["manager"], e["apiVersion"]) for e in entries if e["operation"] == "Update" and "example.com/" in e["apiVersion"]}
    return where.endswith(".managedFields") and ours != "(none)" and updaters(ours) - updaters([] if upstream == "(none)" else upstream)


def in_any_order(where, upstream, ours):
    def faults(text):
        return sorted(re.sub(r"\[.*\]|, got .*", "", line) for line in text.splitlines())
    return where == ".body.message" and all(str(x).startswith("failed to create typed patch") for x in (upstream, ours)) and faults(upstream) == faults(ours)


def empty_last_page(where, upstream, ours):
    return (where, upstream) == (".body.metadata.continue", "CONTINUE") and ours in ("", "(none)")


def owners_of_odd_kinds(where, upstream, ours):
    return ".managedFields" in where and re.search(r"daemonset\.template\.generation|f:metadata .'f:annotations': {}. .none.|certificates\.k8s\.io/v1|f:timeAdded", f"{where} {upstream} {ours}")


PLACES = (
    (untracked_write, "upstream notes no owner for a write whose object does not fit the schema of each manager's version; ours does"),
    (in_any_order, "upstream tells what is wrong with an applied object in another order each time"),
    (empty_last_page, "where a selector leaves nothing more, upstream has one more page, which is empty"),
    (owners_of_odd_kinds, "nobody owns the template's generation of a daemon set, or a time that the server sets; signing requests have owners"),
    (dropped_field, "who sets a field whose feature gate is off is told that it was dropped"),
    (no_effect, "a field or object that is stored but not implemented gets a warning"),
    (allocated, "each server chooses addresses and ports, and has its own users"),
    (own_cell, "dates, ages and addresses in tables are each server's own"),
    (why_allowed, "a review says why administrators may do all, and nothing of selectors that no authorizer looks at"),
    (shown_value, "upstream shows lists, objects and their changes as its inner types have them; field and reason are the same"),
    (checked_default, "upstream's check of a default takes unknown metadata out of the definition; ours takes it out where the default is used"),
    (words_of_the_documentation, "columns are described by upstream's documentation, which is not copied"),
    (empty_list, "a list that must be there is never null: some clients fail on that"),
    (why_a_patch_fails, "a patch that cannot be applied is told why"),
    (printed, "upstream shows values as its own language prints them; ours as JSON"),
    (patched, "what a patch made of an object, and why that is none, is told in other words"),
)


def reason(table, *difference):
    """Why this difference is meant; None where it is not."""
    return next((why for applies, why in table if applies(*difference)), None)
