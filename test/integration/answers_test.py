#!/usr/bin/env python3
"""What a server answers to requests: test/data/kinds/requests.http, line after line."""
import contextlib
import gzip
import json
import os
import re

from harness import SOURCE, Cluster, Failure, equal, eventually, main, run
from harness.api_servers import api_of

c = Cluster("--members", "1")
STATUS = c.status()
TYPES = {"PATCH": "application/merge-patch+json", "APPLY": "application/apply-patch+yaml"}


def ask(method, path, body, user):
    """The answer's status, and its headers and text."""
    out = run("curl", "-s", "-i", "-A", "answers", "-w", "\n%{http_code}", "-X", {"APPLY": "PATCH"}.get(method, method), "--cacert", STATUS["ca"], "--cert", STATUS["cert"], "--key", STATUS["key"],
              "-H", "Content-Type: " + TYPES.get(method, "application/json"), *(("-H", "Impersonate-User: " + user) if user else ()), *(("--data-binary", body) if body else ()), STATUS["members"][0]["api"] + path)
    text, _, code = out.rpartition("\n")
    return code, text


def requests_are_answered_as_upstream_does():
    wrong = []
    for number, line in enumerate((SOURCE / "test/data/kinds/requests.http").read_text().splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        waits, method, path, user, body, wanted = re.fullmatch(r"(?:[CGW]\d+ )*(UNTIL )?(\S+) (\S+)(?: AS (\S+))? ?(.*) => (.*)", line).groups()
        codes, _, text = wanted.partition(" ")

        def is_right():
            told[:] = ask(method, path, body, user)
            return told[0] in codes.split("|") and text in told[1]

        told = []
        with contextlib.suppress(Failure):
            eventually(line, is_right, seconds=10 if waits else 0)
            continue
        wrong.append(f"{number}: {line}\n    {told[0]} {told[1].splitlines()[-1]}")
    if wrong:
        raise Failure("\n".join(wrong))


def long_lists_are_compressed_for_who_takes_it():
    for i in range(10):
        ask("POST", "/api/v1/namespaces/default/configmaps", json.dumps({"metadata": {"name": f"long{i}"}, "data": {"a": os.urandom(25000).hex()}}), None)
    api = api_of(c)
    version = json.loads(api.send("GET", "/api/v1/namespaces/default/configmaps", {}, None)[2])["metadata"]["resourceVersion"]
    for form in ("application/json", "application/yaml", "application/vnd.kubernetes.protobuf"):
        for query, encoding in (("", "gzip"), ("&fieldSelector=metadata.name%3Dlong1", None)):
            path = f"/api/v1/namespaces/default/configmaps?resourceVersion={version}&resourceVersionMatch=Exact{query}"
            _, headers, body = api.send("GET", path, {"Accept": form, "Accept-Encoding": "br, gzip"}, None)
            equal(headers["Content-Encoding"], encoding, form)
            equal((gzip.decompress(body) if encoding else body) == api.send("GET", path, {"Accept": form}, None)[2], True, form)


def watches_begin_and_end_as_they_are_asked_to():
    for query, wanted in (("", ["ADDED"]), ("&allowWatchBookmarks=true", ["ADDED", "BOOKMARK", "BOOKMARK"]), ("&sendInitialEvents=false&resourceVersionMatch=NotOlderThan", [])):
        body = api_of(c).send("GET", "/api/v1/namespaces?fieldSelector=metadata.name%3Ddefault&watch=1&timeoutSeconds=1" + query, {}, None)[2]
        equal([json.loads(line)["type"] for line in body.splitlines()], wanted, query)


main([watches_begin_and_end_as_they_are_asked_to, requests_are_answered_as_upstream_does, long_lists_are_compressed_for_who_takes_it])
