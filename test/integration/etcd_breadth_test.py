#!/usr/bin/env python3
"""Quota and alarms, compaction by itself, defragmentation, streamed ranges, health and downgrade on one small store; etcdctl 3.4 and curl ask."""
import atexit
import json
import secrets
import shutil
import subprocess
import tempfile
import threading
import time

import harness
from harness import COXCTL, COXSWAIN, Failure, contains, equal, eventually, free_port, main, run
from harness.stores import Store, spawn
from lone_store import LoneStore

QUOTA = 16 << 20
root = tempfile.mkdtemp(prefix="coxswain-test-")
client = f"127.0.0.1:{free_port()}"
process = None


def start(*flags):
    global process
    process = subprocess.Popen([COXSWAIN, "store", "--insecure", "--data-dir", root + "/d", "--listen-peer", f"127.0.0.1:{free_port()}",
                                "--listen-client", client, *flags], stdout=open(root + "/log", "a"), stderr=subprocess.STDOUT)
    try:
        # Since 3.5, etcdctl reports a member with an alarm as unhealthy.
        eventually("it serves", lambda: etcdctl("get", "health", check=False)[0] == 0)
    except Failure as e:
        raise Failure(f"{e}; exit code {process.poll()}; it said {open(root + '/log').read()[-2000:]}") from e


def stop():
    process.terminate()
    process.wait(20)


@atexit.register
def clean():
    if process and process.poll() is None:
        process.kill()
        process.wait()
    shutil.rmtree(root, ignore_errors=True)


def etcdctl(*args, **kw):
    return run("etcdctl", "--endpoints", "http://" + client, *args, env={"ETCDCTL_API": "3"}, **kw)


def refused(text, *args, **kw):
    code, out = etcdctl(*args, check=False, **kw)
    equal(code != 0, True, args)
    contains(out, text)


def http(path):
    code, body = run("curl", "-s", "-w", "\n%{http_code}", f"http://{client}{path}").rsplit("\n", 1)[::-1]
    return int(code), body


def grpc(path, message):
    """The answer's messages and its grpc-status."""
    messages, status, _ = harness.grpc(client, path, message)
    return messages, status


def varint(data, at):
    value = shift = 0
    while True:
        value |= (data[at] & 127) << shift
        shift += 7
        at += 1
        if data[at - 1] < 128:
            return value, at


def fields(data):
    at = 0
    while at < len(data):
        tag, at = varint(data, at)
        value, at = varint(data, at)
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        yield tag >> 3, value


def limits_are_flags():
    start("--max-txn-ops", "2", "--max-request-bytes", "10000", "--quota-backend-bytes", str(QUOTA))
    refused("too many operations in txn request", "txn", stdin='version("a") = "0"\n\nput a 1\nput b 1\nput c 1\n\n\n')
    refused("request is too large", "put", "k", "x" * 11000)
    refused("longer than 72 bytes", "user", "add", "u:" + "x" * 512)
    equal(etcdctl("put", "k", "x" * 9000), "OK\n")
    stop()
    start("--quota-backend-bytes", str(QUOTA))


def a_full_quota_stops_writes_only():
    equal(etcdctl("alarm", "list"), "")
    count = 0
    while count < 500:
        big = secrets.token_hex(45000)  # what does not compress to nothing
        done = subprocess.run([COXCTL, "txn", "--endpoints", "http://" + client, "--then", f"put q/{count} {big}"], capture_output=True, text=True)
        if done.returncode != 0:
            contains(done.stderr, "etcdserver: mvcc: database space exceeded")
            break
        count += 1
    equal(0 < count < 500, True, f"{count} writes were let in")
    eventually("the alarm is raised", lambda: "alarm:NOSPACE" in etcdctl("alarm", "list"))
    refused("database space exceeded", "put", "small", "1")
    refused("database space exceeded", "lease", "grant", "60")
    equal(len(etcdctl("get", "--prefix", "q/", "--keys-only").split()), count, "what was acknowledged, and no more")
    equal(http("/health"), (503, '{"health":"false","reason":"ALARM NOSPACE"}'))
    equal(http("/health?exclude=NOSPACE")[0], 200)
    stop()
    start("--quota-backend-bytes", str(QUOTA))
    refused("database space exceeded", "put", "small", "1")


def room_is_made_and_the_alarm_disarmed():
    contains(etcdctl("del", "--prefix", "q/"), "")
    revision = json.loads(etcdctl("get", "k", "-w", "json"))["header"]["revision"]
    etcdctl("compaction", str(revision), "--physical")
    contains(etcdctl("defrag"), "Finished defragmenting")
    contains(etcdctl("alarm", "disarm"), "alarm:NOSPACE")
    equal(etcdctl("alarm", "list"), "")
    eventually("writes go on", lambda: etcdctl("put", "small", "1") == "OK\n")
    equal(http("/health"), (200, '{"health":"true","reason":""}'))
    contains(run(COXCTL, "defrag", "--endpoints", "http://" + client), "defragmented=true")


def corruption_by_hand_stops_writes_until_it_is_disarmed():
    member = json.loads(etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]["header"]["member_id"]

    def number(n):
        out = b""
        while n > 127:
            out, n = out + bytes([n & 127 | 128]), n >> 7
        return out + bytes([n])
    messages, status = grpc("/etcdserverpb.Maintenance/Alarm", b"\x08\x01\x10" + number(member) + b"\x18\x02")
    equal(status, 0)
    refused("etcdserver: corrupt cluster", "put", "a", "1")
    refused("etcdserver: corrupt cluster", "lease", "grant", "60")
    refused("etcdserver: corrupt cluster", "compaction", "1")
    refused("etcdserver: corrupt cluster", "txn", stdin="\nput a 1\n\n\n")
    # Reads go on, and so do users.
    contains(etcdctl("get", "k", "--consistency=l"), "k\n")
    contains(etcdctl("get", "k", "--consistency=s"), "k\n")
    contains(etcdctl("txn", stdin="\nget k\n\n\n"), "SUCCESS\n\nk\n")
    equal(grpc("/etcdserverpb.KV/RangeStream", b"\x0a\x01k")[1], 0)
    etcdctl("user", "add", "root:rootpw")
    etcdctl("user", "grant-role", "root", "root")
    etcdctl("auth", "enable")
    contains(etcdctl("get", "k", "--user", "root:rootpw"), "k\n")
    etcdctl("auth", "disable", "--user", "root:rootpw")
    equal(grpc("/grpc.health.v1.Health/Check", b""), ([b"\x08\x01"], 0))
    etcdctl("alarm", "disarm")
    equal(etcdctl("put", "a", "1"), "OK\n")


def health_by_grpc():
    equal(grpc("/grpc.health.v1.Health/Check", b""), ([b"\x08\x01"], 0))
    equal(grpc("/grpc.health.v1.Health/Check", b"\x0a\x01x"), ([], 5))
    for path in ("/livez", "/readyz"):
        equal(http(path), (200, "ok\n"))


def a_streamed_range_is_the_unary_one_in_pieces():
    for i in range(40):
        etcdctl("put", f"s/{i:03}", "z" * 100000)
    ask = b"\x0a\x02s/\x12\x02s0"
    whole, status = grpc("/etcdserverpb.KV/Range", ask)
    equal(status, 0)
    pieces, status = grpc("/etcdserverpb.KV/RangeStream", ask)
    equal(status, 0)
    equal(len(pieces) > 3, True, "chunks")
    parts = [dict(fields(p))[1] for p in pieces]
    for part in parts[:-1]:
        equal({f for f, _ in fields(part)}, {2}, "only records before the last chunk")
    merged = sorted((f for p in parts for f in fields(p) if f[0] != 1), key=lambda f: f[0])
    equal(merged, sorted((f for f in fields(whole[0]) if f[0] != 1), key=lambda f: f[0]))
    # limit 3: more; one key; sorted by value: refused.
    pieces, _ = grpc("/etcdserverpb.KV/RangeStream", ask + b"\x18\x03")
    last = dict(fields(dict(fields(pieces[-1]))[1]))
    equal((last[3], last[4]), (1, 40), "more and count")
    pieces, _ = grpc("/etcdserverpb.KV/RangeStream", b"\x0a\x05s/007")
    equal(dict(fields(dict(fields(pieces[-1]))[1]))[4], 1)
    equal(grpc("/etcdserverpb.KV/RangeStream", ask + b"\x28\x01\x30\x04"), ([], 12))
    equal(grpc("/etcdserverpb.KV/RangeStream", ask + b"\x20\xff\xff\x03"), ([], 11), "a future revision")


def there_is_nothing_to_downgrade_to():
    equal(grpc("/etcdserverpb.Maintenance/Downgrade", b"\x12\x031.x")[1], 3)
    equal(grpc("/etcdserverpb.Maintenance/Downgrade", b"\x12\x033.4")[1], 3)
    equal(grpc("/etcdserverpb.Maintenance/Downgrade", b"\x08\x02")[1], 9)


def a_web_page_can_neither_write_nor_read():
    def status(path, *flags, body=None):
        if body is not None:
            with open(root + "/body", "wb") as file:
                file.write(body)
            flags += ("--data-binary", f"@{root}/body")
        return run("curl", "-sm20", "--noproxy", "*", "-o", root + "/response", "-w", "%{http_code}", *flags, client + path)

    put = b'{"key": "cGFnZQ==", "value": "eA=="}'
    as_grpc, rebound = ("-H", "Content-Type: application/grpc"), ("-H", "Host: page.example")
    for protocol in "--http1.1", "--http2-prior-knowledge":
        for page in (("-H", "Origin: https://page.example", "-H", "Content-Type: text/plain"), ("-H", "Origin: null"),
                     ("-H", "Origin: http://page.example", *rebound), ("-H", "Sec-Fetch-Site: cross-site")):
            equal(status("/v3/kv/put", protocol, *page, body=put), "403", page)
        # After DNS rebinding, a page may set any content type, and its GET has no Origin.
        page = protocol, "-H", "Origin: http://page.example", *rebound, *as_grpc
        equal(status("/etcdserverpb.KV/Put", *page, body=b"\0\0\0\0\x06\x0a\x04page"), "403")
        equal(status("/etcdserverpb.Maintenance/Snapshot", *page, "-XPOST"), "403")
        equal(status("/etcdserverpb.Maintenance/Snapshot", protocol, *rebound, *as_grpc), "405")
        equal(status("/v3/kv/range", protocol, *rebound), "501")
    equal(status("/v3/watch", "-H", "Origin: null", "-H", "Connection: Upgrade", "-H", "Upgrade: websocket"), "403")
    contains(run("cat", root + "/response"), "rejects requests from web pages")
    equal(etcdctl("get", "page"), "")
    equal(status("/metrics", "-H", "Sec-Fetch-Site: cross-site"), "200", "a link in a dashboard")
    equal(status("/v3/kv/put", *rebound, "-H", "Sec-Fetch-Mode: cors", body=put), "200", "as from Node.js")
    equal(etcdctl("get", "page"), "page\nx\n")


def a_web_page_cannot_write_through_an_insecure_api_server():
    api, store = f"127.0.0.1:{free_port()}", Store("behind-api").start()
    server = spawn([COXSWAIN, "apiserver", "--insecure", "--store", store.client, "--listen-api", api], "api.log")

    def create(origin):
        return run("curl", "-sm20", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "-H", f"Origin: {origin}", "-H", "Content-Type:",
                   "-d", '{"metadata": {"generateName": "page"}}', api + "/api/v1/namespaces")

    eventually("a WebSocket library's Origin is accepted", lambda: create("http://" + api) == "201", 60)
    for origin in "https://page.example", "null", "http://127.0.0.1.page.example:6443":
        equal(create(origin), "403", origin)
    server.kill()
    store.kill()


def no_file_is_open_to_other_users():
    def open_to_others():
        return run("find", root + "/d", "-mindepth", "1", "-perm", "/077").split()
    equal(open_to_others(), [])
    stop()
    run("cp", "-a", root + "/d/db", root + "/d/db.damaged")
    run("chmod", "-R", "go+rX", root + "/d/db", root + "/d/db.damaged")
    start()
    equal(open_to_others(), [])


def a_member_without_fsync_says_so():
    stop()
    start("--unsafe-no-fsync")
    contains(open(root + "/log").read(), "runs without fsync")
    contains(run(COXCTL, "status", "--endpoints", client), "runs without fsync")
    contains(http("/metrics")[1], 'coxswain_standing_conditions{type="no-fsync"} 1')


def a_small_member_survives_large_copies_and_their_watches():
    store = LoneStore(root + "/small", "prlimit", f"--data={768 << 20}")
    store.ready()
    keys = range(40)
    for key in keys:
        store.coxctl("put", f"k{key}", stdin="x" * 1_000_000)
    copies = [word for key in keys for word in ("--then", f"put k{key} --ignore-value")]
    contains(store.coxctl("txn", *copies, check=False)[1], "request is too large")
    revision = json.loads(store.coxctl("del", "k", "--prefix", "-o", "json"))["revision"]
    # Each has other keys, so they share no response.
    watch = f"ETCDCTL_API=3 etcdctl --endpoints 127.0.0.1:{store.client} watch --prev-kv --rev {revision} k l"
    watches = [subprocess.Popen(f"exec env {watch}{i}", shell=True, stdout=subprocess.PIPE) for i in range(12)]
    deadline = threading.Timer(90, lambda: [one.kill() for one in watches])
    deadline.start()
    try:
        for one in watches:
            equal([one.stdout.readline()[:6] for _ in range(5 * len(keys))].count(b"DELETE"), len(keys))
            one.kill()
    finally:
        deadline.cancel()
        deadline.function()
    equal(store.process.poll(), None)
    store.kill()


def history_goes_by_itself():
    stop()
    code, out = run(COXSWAIN, "store", "--insecure", "--data-dir", root + "/d", "--listen-client", client, "--auto-compaction-retention", "1x", check=False)
    equal(code, 1)
    contains(out, "--auto-compaction-retention")
    start("--auto-compaction-mode", "periodic", "--auto-compaction-retention", "2s")
    old = json.loads(etcdctl("put", "h", "1", "-w", "json"))["header"]["revision"]
    began = time.monotonic()
    etcdctl("put", "h", "2")

    def gone():
        etcdctl("put", "h", "3")
        return "required revision has been compacted" in etcdctl("get", "h", "--rev", str(old), check=False)[1]
    eventually("the old revision goes", gone, seconds=15)
    equal(time.monotonic() - began > 1, True, "not at once")


main([limits_are_flags, a_full_quota_stops_writes_only, room_is_made_and_the_alarm_disarmed,
      corruption_by_hand_stops_writes_until_it_is_disarmed, health_by_grpc, a_streamed_range_is_the_unary_one_in_pieces,
      there_is_nothing_to_downgrade_to, a_web_page_can_neither_write_nor_read, a_web_page_cannot_write_through_an_insecure_api_server,
      no_file_is_open_to_other_users, a_member_without_fsync_says_so, a_small_member_survives_large_copies_and_their_watches,
      history_goes_by_itself])
