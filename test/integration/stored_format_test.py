#!/usr/bin/env python3
"""A data directory that an earlier version wrote (format 4, test/data) opens whole: its member was stopped once, and killed later."""
import base64
import json
import pathlib
import random
import shutil
import tarfile
import tempfile
import urllib.error
import urllib.request

from harness import equal, eventually, main
from lone_store import LoneStore

WRITTEN = pathlib.Path(__file__).parent.parent / "data/store-format-4.tar.xz"


def coded(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


class Member(LoneStore):
    token = None

    def call(self, path, **fields):
        headers = {"Authorization": self.token} if self.token else {}
        request = urllib.request.Request(f"http://127.0.0.1:{self.client}{path}", json.dumps(fields).encode(), headers)
        with urllib.request.urlopen(request, timeout=10) as answer:
            return json.load(answer)

    def sign_in(self, name, password):
        self.token = None
        self.token = self.call("/v3/auth/authenticate", name=name, password=password)["token"]

    def range(self, key, end=None, revision=0):
        fields = {"key": coded(key), "revision": str(revision)}
        if end:
            fields["range_end"] = coded(end)
        kvs = self.call("/v3/kv/range", **fields).get("kvs", [])
        return {base64.b64decode(kv["key"]): base64.b64decode(kv["value"]) for kv in kvs}


def what_an_earlier_version_wrote_is_all_there():
    directory = tempfile.mkdtemp(prefix="coxswain-test-")
    try:
        with tarfile.open(WRITTEN) as archive:
            archive.extractall(directory)
        member = Member(directory + "/data")
        eventually("it answers", lambda: member.coxctl("get", "x", check=False)[1].count("user name is empty"))
        member.sign_in("root", "secret")
        now = {f"many/{i:03}".encode(): f"value {200 + i}".encode() for i in range(99)}
        now[b"many/000"] = b"after the stop"
        equal(member.range("many/", "many0"), now)
        others = {b"binary\0key": b"\0\xc3\xbf", b"large": random.Random(2).randbytes(3000), b"last": b"before the power failed",
                  b"leased": b"until then", b"txn/a": b"2", b"txn/b": b"1"}
        equal(member.range("\0", "\0"), now | others)
        # History, as far as it was not compacted.
        before = member.range("many/", "many0", revision=302)
        equal((len(before), before[b"many/000"], before[b"many/099"]), (100, b"value 200", b"value 299"))
        equal(member.range("mark", revision=306), {b"mark": b"compacted"})
        try:
            member.range("mark", revision=245)
        except urllib.error.HTTPError as refused:
            equal("has been compacted" in refused.read().decode(), True)
        lease = member.call("/v3/lease/timetolive", ID="77", keys=True)
        equal((lease["grantedTTL"], lease["keys"]), ("8000000000", [coded("leased")]))
        equal(member.call("/v3/auth/user/list")["users"], ["ann", "root"])
        header = member.call("/v3/maintenance/status")["header"]
        equal((header["cluster_id"], header["member_id"]), ("10170299402007440881", "7965347450706969590"))
        # And it goes on.
        member.call("/v3/kv/put", key=coded("new"), value=coded("yes"))
        member.sign_in("ann", "ann")
        equal(member.range("many/001"), {b"many/001": b"value 201"})
        member.kill()
    finally:
        shutil.rmtree(directory)


main([what_an_earlier_version_wrote_is_all_there])
