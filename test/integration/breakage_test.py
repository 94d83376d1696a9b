#!/usr/bin/env python3
"""One store alone, under what breaks stores: a disk that is full, and kill -9 over and over."""
import atexit
import base64
import contextlib
import http.client
import json
import pathlib
import random
import shutil
import socket
import tempfile
import threading
import time

from harness import COXCTL, Failure, Skip, contains, equal, eventually, main, run
from lone_store import LoneStore

VALUE = base64.b64encode(random.Random(1).randbytes(75_000)).decode()  # cannot be compressed


class Store(LoneStore):
    def has(self, keys):
        """That each is there, with its value."""
        for key in keys:
            equal(self.coxctl("get", key), f"{key}\n{VALUE}\n", key)


def a_full_disk_stops_writes_only_and_until_there_is_space():
    mount = tempfile.mkdtemp(prefix="coxswain-test-")
    code, said = run("mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", mount, check=False)
    if code != 0:
        shutil.rmtree(mount)
        raise Skip("no permission to mount: " + said.strip())
    try:
        store = Store(mount + "/data")
        store.ready()
        acknowledged, rejected = [], 0
        for i in range(2000):
            key, value = (base64.b64encode(text.encode()).decode() for text in (f"k{i}", VALUE))
            status, said = store.post("/v3/kv/put", key=key, value=value)
            if status == 200:
                acknowledged.append(f"k{i}")
                rejected = 0
                continue
            contains(said, "database space exceeded")
            # Work that was under way, such as a compaction, may still free some space.
            if (rejected := rejected + 1) == 30:
                break
            time.sleep(0.1)
        else:
            raise Failure("160 MB took 200 MB")
        code, said = store.coxctl("put", "more", VALUE, check=False)
        equal((code != 0, "database space exceeded" in said), (True, True), said)
        store.has(acknowledged[-3:])
        # A snapshot takes nothing of what little is left.
        code, said = store.coxctl("snapshot", "save", mount + ".snapshot", check=False)
        equal((code != 0, "not enough disk space for a snapshot" in said), (True, True), said)
        equal(store.process.poll(), None, "the process ended: " + store.printed()[-300:])

        # Killed and started on the full disk it has lost nothing.
        store.kill()
        store.start()
        eventually("the store answers", lambda: store.coxctl("get", acknowledged[0]))
        store.has(acknowledged)

        run("mount", "-o", "remount,size=400m", mount)
        store.ready()
        for i in range(20):
            store.coxctl("put", f"later{i}", VALUE)
        store.has([f"later{i}" for i in range(20)])
        run("mount", "-o", "remount,size=900m", mount)
        store.coxctl("snapshot", "save", mount + ".snapshot")
        store.kill()
    finally:
        run("umount", "-l", mount)
        shutil.rmtree(mount)
        pathlib.Path(mount + ".snapshot").unlink(missing_ok=True)


class Keys:
    """Small values under random keys, which LevelDB merges; many in a transaction."""

    def __init__(self, store):
        self.store, self.random, self.acknowledged = store, random.Random(3), []

    def put(self):
        """Whether it was taken, and what was said."""
        keys = [f"{self.random.getrandbits(64):016x}" for _ in range(128)]
        text = base64.b64encode(base64.b64encode(self.random.randbytes(1500))).decode()
        puts = [{"requestPut": {"key": base64.b64encode(k.encode()).decode(), "value": text}} for k in keys]
        status, said = self.store.post("/v3/kv/txn", success=puts)
        if status == 200:
            self.acknowledged.append(keys[0])
        return status == 200, said

    def fill(self):
        refused = 0
        while refused < 20:
            taken, said = self.put()
            if not taken:
                equal("database space exceeded" in said, True, said)
                refused += 1
                time.sleep(0.1)

    def are_there(self, count=20):
        for key in self.random.sample(self.acknowledged, min(count, len(self.acknowledged))):
            equal(self.store.coxctl("get", key).startswith(key), True, key)


def what_fills_a_disk_can_be_taken_from_it():
    mount = tempfile.mkdtemp(prefix="coxswain-test-")
    code, said = run("mount", "-t", "tmpfs", "-o", "size=130m", "tmpfs", mount, check=False)
    if code != 0:
        shutil.rmtree(mount)
        raise Skip("no permission to mount: " + said.strip())
    others = pathlib.Path(mount, "others")
    try:
        store = Store(mount + "/data")
        store.ready()
        for round_ in range(2):
            keys = Keys(store)
            keys.fill()
            keys.are_there()
            equal(store.process.poll(), None, "the process ended: " + store.printed()[-300:])
            if round_ == 1:
                # Somebody else takes the rest, too.
                with contextlib.suppress(OSError), others.open("wb", buffering=0) as f:
                    while f.write(bytes(1 << 20)):
                        pass
                keys.are_there()
            store.kill()
            store.start()
            eventually("the store answers", lambda: store.coxctl("get", keys.acknowledged[0]))
            keys.are_there()
            others.unlink(missing_ok=True)
            # As a kube-apiserver does before it compacts.
            note = base64.b64encode(b"compact_rev_key").decode()
            equal(store.post("/v3/kv/txn", success=[{"requestPut": {"key": note, "value": note}}])[0], 200)
            store.coxctl("del", "0", "8")
            said = store.post("/v3/kv/range", key=note)[1]
            store.coxctl("compact", json.loads(said)["header"]["revision"])
            store.coxctl("defrag")
            eventually("it takes writes again", lambda: keys.put()[0])
            keys.acknowledged = [key for key in keys.acknowledged if key >= "8"]
            keys.are_there()
        store.kill()
    finally:
        run("umount", "-l", mount)
        shutil.rmtree(mount)


def idle_connections_leave_it_files_to_write_to():
    directory = tempfile.mkdtemp(prefix="coxswain-test-")
    idle = []
    try:
        store = Store(directory + "/data", "prlimit", "--nofile=256:256")
        store.ready()
        client = http.client.HTTPConnection("127.0.0.1", store.client, timeout=30)
        client.connect()
        for port in [store.client, store.peer] * 200:
            with contextlib.suppress(OSError):
                idle.append(socket.create_connection(("127.0.0.1", port), timeout=1))

        def post(path, **fields):
            client.request("POST", path, json.dumps({name: base64.b64encode(text.encode()).decode() for name, text in fields.items()}))
            answer = client.getresponse()
            body = answer.read()
            equal(answer.status, 200, store.printed()[-2000:])
            return json.loads(body)

        for i in range(300):
            post("/v3/kv/put", key=f"many/{i}", value=VALUE)
        # An answer that is too large to be converted on the store's loop.
        found = post("/v3/kv/range", key="many/", range_end="many0")["kvs"]
        equal({base64.b64decode(kv["value"]).decode() for kv in found}, {VALUE})
        equal(len(found), 300)
        for k in idle:
            k.close()
        store.has(f"many/{i}" for i in range(0, 300, 50))
    finally:
        for k in idle:
            k.close()
        store.kill()
        shutil.rmtree(directory)


def a_directory_that_was_renamed_is_still_its_processs():
    """It goes on writing by its path: whatever is put there would be damaged."""
    root = tempfile.mkdtemp(prefix="coxswain-test-")
    atexit.register(shutil.rmtree, root, ignore_errors=True)
    data = root + "/data"
    store = Store(data)
    store.ready()
    store.coxctl("snapshot", "save", root + "/s")
    pathlib.Path(data).rename(root + "/old")
    another = Store(data)
    equal(another.process.wait(30), 1)
    contains(another.printed(), "is in use by another process; wait until that process exits")
    shutil.rmtree(data, ignore_errors=True)
    restore = ("snapshot", "restore", root + "/s", "--data-dir", data, "--name", "s", "--initial-cluster", f"s=http://127.0.0.1:{store.peer}")
    code, said = run(COXCTL, *restore, check=False)
    contains(said, "wait until that process exits")
    store.kill()
    run(COXCTL, *restore)
    store.start()
    eventually("it is restored", lambda: store.coxctl("get", "ready").startswith("ready"))
    store.kill()


def killed_while_it_writes_it_loses_nothing():
    root = tempfile.mkdtemp(prefix="coxswain-test-")
    atexit.register(shutil.rmtree, root, ignore_errors=True)
    store = Store(root)
    acknowledged = []
    stop = threading.Event()

    def write(writer):
        i = 0
        while not stop.is_set():
            key = f"w{writer}-{i}"
            if store.coxctl("put", key, VALUE, check=False)[0] == 0:
                acknowledged.append(key)
            i += 1

    writers = [threading.Thread(target=write, args=(n,)) for n in range(4)]
    for w in writers:
        w.start()
    try:
        for _ in range(8):
            before = len(acknowledged)
            eventually("writes go on", lambda: len(acknowledged) > before + 5)
            store.kill()
            store.start()
    finally:
        stop.set()
        for w in writers:
            w.join()
    store.ready()
    store.has(acknowledged)
    print(f"# {len(acknowledged)} writes acknowledged over 8 kills")


main([a_full_disk_stops_writes_only_and_until_there_is_space, what_fills_a_disk_can_be_taken_from_it, idle_connections_leave_it_files_to_write_to,
      a_directory_that_was_renamed_is_still_its_processs, killed_while_it_writes_it_loses_nothing])
