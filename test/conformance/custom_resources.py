#!/usr/bin/env python3
"""The same random definitions, objects and requests to our API server and to upstream's server of custom resources, and what their answers differ in."""
import argparse
import json
import random
import sys
import time

from conformance.definitions import DEFINITIONS, Definitions
from conformance.differences import Differences, between
from conformance.raw_json import raw_fields, shuffled
from conformance.traffic import Traffic
from harness import SOURCE
from harness.api_servers import Servers, ask_and_wait, serves

# Requests that found something, with upstream's answers, a line each: test/integration/upstream_answers_test.py asks them again.
KEPT = SOURCE / "test/data/upstream_answers.jsonl"


class Session:
    """What one seed makes: definitions that are only tried, one that is made, and requests for its objects."""

    def __init__(self, servers, differences, seed, log=None):
        self.servers, self.differences, self.seed, self.log = servers, differences, seed, log
        self.dice = random.Random(seed)
        self.definitions = Definitions(self.dice, f"c{seed}.example.com")
        self.asked = 0
        self.order, self.revisions = random.Random(seed), set()

    def ask(self, request, **context):
        """Upstream's answer, and whether ours is the same."""
        request = shuffled(request, self.order)
        upstream, ours = (ask_and_wait(api, request) for api in self.servers.both())
        self.asked += 1
        if self.log:
            print(json.dumps({"request": request, "upstream": upstream}, ensure_ascii=False), file=self.log)
        if upstream["status"] in (200, 201) and DEFINITIONS not in request["path"]:
            stored = [self.stored_form(api) for api in self.servers.both()]
            if request["method"] in ("POST", "PUT", "PATCH") and not between(upstream, ours):
                upstream, ours = upstream | stored[0], ours | stored[1]
        return upstream, not self.differences.add(request, upstream, ours, {"seed": self.seed, **context})

    def stored_form(self, api) -> dict:
        """Of the object in the server's last response: its fields' bytes, and whether its revision is new."""
        raw = raw_fields(api.last_text)
        revision = api.name, json.loads(raw.pop("metadata", "{}")).get("resourceVersion")
        is_new = revision not in self.revisions
        self.revisions.add(revision)
        return {"raw": raw, "new revision": is_new}

    def run(self):
        definition = self.definitions.right()
        for _ in range(4):
            self.ask({"method": "POST", "path": DEFINITIONS + "?dryRun=All", "body": self.definitions.wrong(definition)})
        create = {"method": "POST", "path": DEFINITIONS, "body": definition}
        if self.ask(create)[0]["status"] != 201:
            # Mostly for a rule, or a default that breaks one.
            definition = create["body"] = self.definitions.plain(definition)
            self.ask(create)
        if all(api.answers(f"{DEFINITIONS}/{definition['metadata']['name']}") for api in self.servers.both()):
            self.use(definition)
        for api in self.servers.both():
            api.ask({"method": "DELETE", "path": f"{DEFINITIONS}/{definition['metadata']['name']}"})

    def use(self, definition):
        traffic = Traffic(self.dice, definition)
        self.ask({"method": "GET", "path": f"{DEFINITIONS}/{definition['metadata']['name']}"}, definition=definition)
        for _ in range(60):
            self.step(traffic)
        changed = self.definitions.wrong(definition)
        changed["metadata"]["resourceVersion"] = "$resourceVersion"
        answer, _ = self.ask({"method": "PUT", "path": f"{DEFINITIONS}/{definition['metadata']['name']}", "body": changed}, definition=definition)
        if answer["status"] == 200 and serves(changed):
            time.sleep(1)  # upstream's server hears of it a little later, and nothing tells when
            traffic.use(changed)
            for _ in range(20):
                self.step(traffic)

    def step(self, traffic):
        request = traffic.next()
        answer, same = self.ask(request, definition=traffic.definition)
        if same:
            traffic.note(request, answer)
            return
        # What is written after a difference would only repeat it.
        for name in ("o1", "o2", "o3"):
            path = f"{traffic.collection(traffic.served[0])}/{name}"
            for api in self.servers.both():
                api.ask({"method": "PATCH", "path": path, "type": "application/merge-patch+json", "body": {"metadata": {"finalizers": None}}})
                api.ask({"method": "DELETE", "path": path})
        traffic.last.clear()


def record(api):
    """Asks upstream's server what is kept, and keeps its answers."""
    kept = [json.loads(line) for line in KEPT.read_text().splitlines()]
    lines = [json.dumps({"request": k["request"], "answer": ask_and_wait(api, k["request"])}, ensure_ascii=False) for k in kept]
    KEPT.write_text("".join(line + "\n" for line in lines))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", default="1:100", metavar="FIRST:COUNT", help="what to try")
    parser.add_argument("--log", type=argparse.FileType("w"), help="a file for all requests and upstream's answers, a line each")
    parser.add_argument("--record", action="store_true", help=f"take upstream's answers to the requests of {KEPT.relative_to(SOURCE)} anew, and end")
    options = parser.parse_args()
    first, count = map(int, options.seeds.split(":"))
    servers, differences = Servers(), Differences()
    if options.record:
        return record(servers.upstream)
    asked = 0
    for seed in range(first, first + count):
        session = Session(servers, differences, seed, options.log)
        session.run()
        asked += session.asked
    sys.exit(differences.report(asked))


main()
