#!/usr/bin/env python3
"""coxctl with what people type for etcdctl, its command line, and what it prints of any bytes."""

import base64
import contextlib
import itertools
import json
import os
import random
import re
import select
import shlex
import signal
import socket
import subprocess
from collections.abc import Iterator

import yaml

from harness import COXCTL, SOURCE, Failure, Skip, contains, equal, eventually, free_port, kubectl, main, run
from harness.stores import Etcd, Store, root
from terminals import on_terminal

store = Store("store", "--bcrypt-cost", "4")
twin = Store("twin", "--bcrypt-cost", "4")


def coxctl(*args: str, **how):
    return run(COXCTL, "--endpoints", store.client, *args, **how)


def raw(*args: str | bytes, stdin: bytes = b"") -> bytes:
    command = [COXCTL, "--endpoints", store.client, *args]
    return subprocess.run(command, input=stdin, capture_output=True, check=True, timeout=60).stdout


def rejected(result: tuple[int, str], *words: str) -> None:
    equal(result[0] != 0, True, result[1])
    for word in words:
        contains(result[1], word)


@contextlib.contextmanager
def running(*args: str, at: str = "") -> Iterator[subprocess.Popen]:
    pipe = subprocess.PIPE
    command = [COXCTL, "--endpoints", at or store.client, *args]
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, bufsize=0) as process:
        try:
            yield process
        finally:
            process.kill()


def lines(process: subprocess.Popen, count: int) -> list[str]:
    out = []
    while len(out) < count and select.select([process.stdout], [], [], 60)[0]:
        out.append(process.stdout.readline().decode().removesuffix("\n"))
    return out


def revision() -> int:
    return json.loads(coxctl("get", "x", "-o", "json"))["revision"]


def comparable(text: str, leases: dict[str, str]) -> str:
    for name, value in leases.items():
        text = re.sub(f"0*{value}|{int(value, 16)}", name, text)
    text = re.sub(r'"(cluster_id|member_id|raft_term)":\d+,?|"(ClusterID|MemberID|RaftTerm)" : \d+\n', "", text)
    text = re.sub(r'"Response([A-Z]\w+)"', lambda old: f'"response_{old[1].lower()}"', text)  # of etcdctl 3.4
    return re.sub(r'remaining\(\d+s\)|"ttl":\d+', "", text)


def etcdctls_script_prints_the_same() -> None:
    """Each client has a datastore of its own. Error messages differ."""
    for server in (store, twin):
        server.start()
    for server in (store, twin):
        server.ready()
    # etcdctl ignores surplus arguments.
    stricter = ("put a b c", "get a c d")
    clients = {COXCTL: (store, {}), "etcdctl": (twin, {})}
    differences, count = [], 0
    for line in (SOURCE / "test/data/etcdctl.txt").read_text().splitlines():
        found = re.fullmatch(r"(~ )?(?:(\w+)= )?((?:get|put|del|txn|lease|user|role|auth)\b.*?)(?: <<(.*))?", line)
        if not found or line in stricter:
            continue
        is_loose, lease, command, stdin = found.groups()
        results = []
        for program, (server, leases) in clients.items():
            words = [leases.get(word[1:], word) if word.startswith("$") else word for word in shlex.split(command)]
            words = ["--endpoints", server.client, *([] if "-w" in words else ["-w", "simple"]), *words]
            script = (stdin or "").replace("\\n", "\n").encode()
            done = subprocess.run([program, *words], input=script, capture_output=True, timeout=60)
            text = done.stdout.decode(errors="replace")
            if lease:
                leases[lease] = f"{json.loads(text)['ID']:x}" if "json" in words else text.split()[1].lstrip("0")
            results.append((done.returncode == 0, "" if is_loose or done.returncode else comparable(text, leases)))
        count += 1
        if results[0] != results[1]:
            differences.append(f"{line}\n  coxctl:  {results[0]}\n  etcdctl: {results[1]}")
    if differences:
        raise Failure("\n".join(differences))
    equal(count > 140, True, count)


def random_transaction(pick: random.Random, lease: str, recent: int) -> list[list[str]]:
    """Its three lists, in forms that all releases of etcdctl understand."""
    keys = ["t/a", "t/a b", 't/"q"', "t/é", "t/(=)", "t/\\", "t/a/1"]
    values = ["", "1", "10", "two words", '{"a":1}', "a\n\tb\x01c", "it's", "[a,b]", "\\n", "é"]

    def quoted(text: str) -> str:
        escapes = [lambda c: json.dumps(c, ensure_ascii=False)[1:-1], lambda c: f"\\u{ord(c):04x}"]
        escapes += [lambda c, form=form: "".join(map(form.format, c.encode())) for form in (r"\x{:02x}", r"\{:03o}")]
        return '"' + "".join(pick.choices(escapes, [9, 1, 1, 1])[0](c) for c in text) + '"'

    def word(text: str) -> str:
        return text if re.fullmatch(r"\S+", text) and pick.random() < 0.5 else quoted(text)

    def flags(*choices: str) -> str:
        return " ".join(choice for choice in choices if pick.random() < 0.3)

    def comparison() -> str:
        target = pick.choice(["value", "val", "version", "ver", "create", "c", "mod", "m"])
        value = pick.choice(values) if target.startswith("val") else str(pick.choice([0, 1, 2, recent]))
        return f"{target}({quoted(pick.choice(keys))}) {pick.choice(['=', '!=', '<', '>'])} {quoted(value)}"

    def operation(key: str) -> str:
        span = word(key) + pick.choice(["", "", " --prefix", " t/b"])
        return pick.choice(
            [
                *2 * [f"put {flags('--prev-kv')} {word(key)} {word(pick.choice(values))} {flags('--lease=' + lease)}"],
                f"put {word(key)} {flags('--prev-kv')} --ignore-value",
                f"get {span} {flags('--keys-only', '--limit 2', '--order=DESCEND', '--print-value-only')}",
                f"del {span} {flags('--prev-kv')}",
            ]
        )

    operations = [[operation(key) for key in pick.sample(keys, pick.randint(0, 3))] for _ in range(2)]
    return [[comparison() for _ in range(pick.randint(0, 2))], *operations]


def transactions_do_what_etcdctls_do() -> None:
    """Both datastores have had the same history, so their revisions are equal too."""
    seed = int(os.environ.get("COXSWAIN_SEED", "1"))
    pick, outcomes = random.Random(seed), set()
    for server in (store, twin):
        run("curl", "-sf", f"http://{server.client}/v3/lease/grant", "-d", '{"ID": 2748, "TTL": 600}')
    start = revision()
    for number in range(60):
        lists = random_transaction(pick, "abc", start + number // 3)
        script = "".join("".join(line + "\n" for line in one) + "\n" for one in lists)
        parts = zip(("--if", "--then", "--else"), lists, strict=True)
        flags = [f"{flag}={line}" for flag, one in parts for line in one]
        ours = [COXCTL, "--endpoints", store.client, "txn", *pick.choice([[], [*flags, "-w", "simple"]])]
        results = []
        for command in (ours, ["etcdctl", "--endpoints", twin.client, "txn"]):
            done = subprocess.run(command, input=script.encode(), capture_output=True, timeout=60)
            results.append((done.returncode == 0, done.stdout))
        equal(results[0], results[1], f"COXSWAIN_SEED={seed}: {ours}\n{script}")
        outcomes.add(results[0][1][:7])
    equal(outcomes >= {b"SUCCESS", b"FAILURE"}, True, outcomes)
    states = [run(COXCTL, "--endpoints", one.client, "get", "t/", "--prefix", "-o", "json") for one in (store, twin)]
    equal(states[0], states[1])
    twin.stop()


def transactions_reject_what_they_do_not_understand() -> None:
    lease = coxctl("lease", "grant", "600").split()[1]
    coxctl("txn", "--then", f"put held 'a b' --lease={lease}")
    for holds in (f"lease(held) = {lease}", f'lease("held") = "{lease}"', "held='a b'", "ver(`held`)>0"):
        equal(coxctl("txn", "--if", holds), "SUCCESS\n", holds)
    before = revision()
    for comparison, cause in {
        "n <= 3": 'not "<="',
        "k == v": 'not "=="',
        "k =": "the value is missing",
        "k = 1 && n = 2": 'unexpected "&& n = 2"',
        "version() = 0": "the key is missing",
        'version("k) = 0': 'the closing " is missing',
        'version(\\"k\\") = 0': "the key is missing",
        "version(“k”) = 0": "is not a quote",
        "version(a b) = 0": "expected )",
        'size("k") = "0"': '"size" is not one of',
        'mod("k") = "1x"': "1x is not a number",
        'value("k") = "\\d"': "invalid escape",
    }.items():
        rejected(coxctl("txn", "--if", comparison, "--then", "put k v", "--else", "put k v", check=False), cause)
    for operation, cause in {
        "put k two words": 'unexpected "words"',
        "put k": "the value is missing",
        "put k v --leas=1": 'unexpected "--leas=1"',
        "put k v --lease=": "expected a lease ID",
        'put k "a"b': "expected a space",
        "del --prefix": "key is required",
        "del a b --prefix": "excludes",
        "delete k": "must begin with",
    }.items():
        rejected(coxctl("txn", "--then", operation, check=False), cause)
    for script, cause in {
        "": "ends early",
        "\nput k v\n": "ends early",
        "put k v\n\n\n\n": "line 1: expected one of the operators",
        "\n\nput k v\n\nput k w\n": "line 5 follows the end",
    }.items():
        rejected(coxctl("txn", stdin=script, check=False), cause)
    equal(revision(), before)


def later_flags_of_etcdctl() -> None:
    first = revision() + 1
    for key in ("n/1", "n/2", "n/3"):
        coxctl("put", key, "v")
    keys = ("get", "n/", "--prefix", "--keys-only")
    equal(coxctl(*keys, f"--min-mod-rev={first + 1}", f"--max-create-rev={first + 1}"), "n/2\n")
    equal(coxctl(*keys, f"--min-create-rev={first + 1}", f"--max-mod-rev={first + 1}"), "n/2\n")
    rejected(coxctl(*keys, "--min-mod-rev=3", "--max-mod-rev=2", check=False), "--min-mod-rev")
    equal(coxctl(*keys, "--stream", "-o", "json"), coxctl(*keys, "-o", "json"))
    equal(coxctl(*keys, "--order=descend", "--limit=1", "--command-timeout=20s", "--dial-timeout=20s"), "n/3\n")
    contains(coxctl("get", "n/", "--prefix", "--count-only", "-w=fields"), '"Count" : 3\n')
    contains(coxctl("get", "n/1", "--debug", errors=True), f"http://{store.client}")
    rejected(coxctl("get", "n/1", "--command-timeout", "soon", check=False), "--command-timeout")
    equal(coxctl("del", "n/1", "n/3", "--range"), "2\n")
    contains(coxctl("auth", "status"), "Authentication Status: false\n")
    dead = f"127.0.0.1:{free_port()}"
    rejected(run(COXCTL, "get", "x", "--endpoints", dead, "--dial-timeout=100ms", check=False), "--dial-timeout")
    for command in (["lease", "keep-alive", "1"], ["lock", "x"], ["watch", "x"], ["status"]):
        rejected(run(COXCTL, *command, "--endpoints", dead, "--timeout-ms", "200", check=False), dead)


def flags_stand_anywhere() -> None:
    at, other = store.client, store.client.replace("127.0.0.1", "localhost")
    coxctl("put", "user:1", "one")
    for line in (
        f"get --endpoints {at} user:1",
        f"--endpoints={at} --prefix get user:1",
        f"get --endpoints {at},{other} -- user:1",
        f"--endpoints {at} --endpoints {other} get user:1",
        f"get user:1 --cluster= --endpoints {at}",
    ):
        equal(run(COXCTL, *line.split()), "user:1\none\n", line)
    equal(len(json.loads(run(COXCTL, "status", "--endpoints", f"{at},{other}", "-ojson"))["members"]), 2)
    rejected(run(COXCTL, "status", "--endpoints", at, other, check=False), "unexpected argument")
    for key in "cache.user:1", "cache.user:5", "cache.user:9":
        coxctl("put", key, "")
    equal(run(COXCTL, "del", f"--endpoints={at}", "cache.user:1", "cache.user:9"), "2\n")
    equal(run(COXCTL, "list", "--endpoints", at, "cache.user:9"), "cache.user:9\n")
    equal(run(COXCTL, "del", "--endpoints", at, "10.0.0.1:80", "10.0.0.9:80"), "0\n")
    rejected(coxctl("put", "a", "b", "c", "d", check=False), 'unexpected argument "c"')
    equal(run(COXCTL, "put", "--endpoints", at, "a:1", "b:2"), "OK\n")
    equal(run(COXCTL, "put", "--endpoints", at, "svc/127.0.0.1:80", "up"), "OK\n")
    equal(run(COXCTL, "get", "--endpoints", at, "svc/127.0.0.1:80", "--print-value-only"), "up\n")
    contains(coxctl("txn", "--then", "put t1 [a,b]", "--then", "put t2 2", "--if", "a:1 = b:2"), "SUCCESS")
    equal(coxctl("get", "t1", "t3", "--print-value-only"), "[a,b]\n2\n")
    contains(run(COXCTL, "-o", "json", "member", "--endpoints", at, "list"), '"name":"store"')
    for value in ("++", "status", "-5", "-----BEGIN", "- item"):
        coxctl("put", "text", value)
        equal(coxctl("get", "text"), f"text\n{value}\n")
    rejected(coxctl("gte", "x", check=False), "Did you mean get?")
    rejected(coxctl("lease", "grnat", "5", check=False), "Did you mean grant?")
    rejected(coxctl("get", "x", "--limit", check=False), "--limit")
    rejected(coxctl("get", "x", "--prefxi", check=False), "Did you mean --prefix?")
    rejected(coxctl("watch", "a", "b", "echo", check=False), "echo")


def variables_select_the_datastore() -> None:
    def get(*flags: str, **variables: str) -> tuple[int, str]:
        return run(COXCTL, "get", "user:1", *flags, env=variables, check=False)

    found, dead = (0, "user:1\none\n"), f"127.0.0.1:{free_port()}"
    equal(get(COXCTL_ENDPOINTS=store.client, ETCDCTL_ENDPOINTS=dead), found)
    equal(get("--endpoints", store.client, COXCTL_ENDPOINTS=dead, COXCTL_CLUSTER_DIR=root), found)
    equal(get("--endpoints", store.client, ETCDCTL_CACERT="/missing", ETCDCTL_USER="nobody"), found)
    equal(get("--endpoints", "http://" + store.client, COXCTL_CACERT="/missing"), found)
    rejected(get(COXCTL_ENDPOINTS="nonsense"), "COXCTL_ENDPOINTS")
    rejected(get(COXCTL_CLUSTER_DIR=root), "COXCTL_CLUSTER_DIR")
    rejected(get("--cluster", "", COXCTL_ENDPOINTS=store.client), "--cluster")
    rejected(get("--host-dir", root, COXCTL_ENDPOINTS=store.client), "no datastore specified")
    rejected(get(COXSWAIN_HOST_DIR=root, ETCDCTL_ENDPOINTS=store.client), "no datastore specified")
    if os.path.exists("/etc/coxswain"):
        raise Skip("this host is a control-plane node")
    equal(get(ETCDCTL_ENDPOINTS=store.client), found)
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", 2379))
        except OSError as error:
            raise Skip("the default port is in use") from error
    rejected(get(), "--cluster", "--endpoints")
    default = Store("default")
    default.client = "127.0.0.1:2379"
    default.start().ready()
    equal(run(COXCTL, "put", "a", "b"), "OK\n")
    default.stop()


def bytes_survive_pipes_and_json() -> None:
    key, value = b"bytes/\xff\x1b[2J\n", bytes(range(256)) + "\x9b é".encode()
    lease = coxctl("lease", "grant", "600").split()[1]
    raw("put", key, "--lease", lease, stdin=value)
    start = str(revision())
    equal(raw("get", key), key + b"\n" + value + b"\n")

    def check(fields: dict) -> None:
        equal([base64.b64decode(fields[name + "_base64"]) for name in ("key", "value")], [key, value])
        equal({"key", "value"} & set(fields), set())

    check(json.loads(raw("get", key, "-o", "json").decode())["kvs"][0])
    check(json.loads(raw("put", key, "--ignore-value", "--ignore-lease", "--prev-kv", "-ojson").decode())["prev_kv"])
    with running("watch", "bytes/", "--prefix", "--rev", start, "-o", "json") as watch:
        check(json.loads(lines(watch, 1)[0]))
    equal(
        json.loads(raw("lease", "show", lease, "-o", "json").decode())["keys_base64"], [base64.b64encode(key).decode()]
    )
    coxctl("put", "bytes/text", "\x1b\x7f\x9b é")
    coxctl("role", "add", "r\x1b[2J\x9b")
    coxctl("user", "add", "u\x1b]0;x\x07", "--no-password")
    for command in (
        ["get", "bytes/", "--prefix"],
        ["get", "bytes/", "--prefix", "-o", "yaml"],
        ["get", "bytes/", "--prefix", "-w", "protobuf"],
        ["get", "bytes/", "--prefix", "-w", "fields"],
        ["lease", "timetolive", lease, "--keys"],
        ["txn", "--then", "get bytes/text"],
        ["role", "list"],
        ["user", "list"],
        ["member", "remove", "\x1b[2J"],
        ["get", "a", "b", "\x1b[2J"],
    ):
        shown = on_terminal(COXCTL, "--endpoints", store.client, *command)
        equal(re.findall(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", shown), [], command)
        contains(shown, "\\")
    contains(on_terminal(COXCTL, "--endpoints", store.client, "list", "bytes/"), "bytes/\\xff\\x1b[2J\\x0a\n")
    shown = on_terminal(COXCTL, "--endpoints", store.client, "get", "bytes/text", "-o", "json")
    equal((json.loads(shown)["kvs"][0]["value"], "\x9b" in shown), ("\x1b\x7f\x9b é", False))
    for command in (
        ["lease", "revoke", lease],
        ["compact", "2"],
        ["snapshot", "save", f"{root}/saved.db"],
        ["move-leader", "store"],
        ["role", "list"],
    ):
        equal(type(json.loads(coxctl(*command, "-o", "json"))), dict, command)
    text = ("keepalived-config", "--address", "127.0.0.9/8")
    equal(json.loads(run(COXCTL, *text, "-o", "json")), {"output": run(COXCTL, *text)})


def strings_survive_yaml() -> None:
    texts = ["0x" + "f" * 20, "0o" + "7" * 30, "0b" + "1" * 70, "9" * 400, "1e999", "-1.0e+999", "1e-999", "0_b-1"]
    texts += [
        "2024-01-02\t03:04:05",
        "2024-1-2 3:04:05 +1",
        "190:20:30.15",
        "<<",
        "Null",
        "oN",
        "-.INF",
        ".NaN",
        "é 😀",
    ]
    for alphabet, longest in ("01_.:+-exob", 4), ("=~<y!&*#:-? a", 2), ("a \t\n\r\x85\u2028\u2029\ufeff\x7f\0", 3):
        texts += ["".join(letters) for n in range(longest + 1) for letters in itertools.product(alphabet, repeat=n)]
    data = {text: text for text in texts}
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, "data": data}
    coxctl("put", "widget", stdin=json.dumps(widget))
    document = raw("get", "widget", "-o", "yaml").decode()
    equal(on_terminal(COXCTL, "--endpoints", store.client, "get", "widget", "-o", "yaml") == document, True)
    # YAML 1.2 has the types of its core schema, and fewer line breaks than 1.1.
    core = r"|~|null|Null|NULL|true|True|TRUE|false|False|FALSE|0o[0-7]+|0x[0-9a-fA-F]+|\.(nan|NaN|NAN)"
    core += r"|[-+]?((\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?|\.(inf|Inf|INF))"
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    plain = [e.value for e in yaml.parse(document, loader) if isinstance(e, yaml.ScalarEvent) and not e.style]
    equal([text for text in plain if re.fullmatch(core, text)], [], "plain scalars that are no strings in YAML 1.2")
    equal(set(document) & set("\x85\u2028\u2029"), set(), "line breaks of only YAML 1.1")
    by_kubectl = json.loads(kubectl("label", "--local", "-f", "-", "a=b", "-o", "json", stdin=document))
    for read in yaml.load(document, loader), by_kubectl:
        equal([text for text in data if read["data"].get(text) != text], [])
    coxctl("put", "=", "=")
    equal(yaml.safe_load(coxctl("get", "=", "-o", "yaml"))["value"], "=")


def watches() -> None:
    start = str(revision() + 1)
    coxctl("put", "w/1", "one")
    coxctl("put", "w/1", "two")
    with running("watch", "w/", "--prefix", "--rev", start, "--prev-kv", "--keepalive-time=10s") as watch:
        equal(lines(watch, 8), ["PUT", "w/1", "one", "PUT", "w/1", "one", "w/1", "two"])
    with running("watch", "w/1", "--rev", start, "-w", "json") as watch:
        equal(json.loads(lines(watch, 1)[0])["Events"][0]["kv"]["value"], "b25l")
    script = 'echo "$ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $0"; exit 3'
    result = coxctl("watch", "w/1", "--rev", start, "--", "sh", "-c", script, "[a,b]", check=False)
    rejected(result, '"PUT" "w/1" "one" [a,b]\n', "status 3")
    rejected(coxctl("watch", "w/1", "--rev", "1", check=False), "revision 1 has been compacted")
    with running("watch", "-i") as watch:
        watch.stdin.write(f"nonsense\nwatch --rev {start} 'w/1'\n".encode())
        equal(lines(watch, 6), ["PUT", "w/1", "one", "PUT", "w/1", "two"])
        watch.stdin.write(b"progress\n")
        equal(lines(watch, 1), [f"progress notify: {revision()}"])


def locks() -> None:
    def queue() -> list[str]:
        return coxctl("list", "mutex/").split()

    equal(coxctl("lock", "mutex", "echo", "held"), "held\n")
    code, text = coxctl("lock", "mutex", "--", "sh", "-c", 'echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV"; exit 7', check=False)
    equal((code, bool(re.fullmatch(r"mutex/[0-9a-f]+ \d+\n", text)), queue()), (7, True, []), text)
    # It excludes etcdctl, and a waiter that leaves does not let the next one in.
    with running("lock", "mutex") as holder:
        equal(lines(holder, 1), queue())
        with running("lock", "mutex", "echo", "never") as leaver:
            eventually("a waiter", lambda: len(queue()) == 2)
            with running("lock", "mutex", "echo", "third") as third:
                eventually("two waiters", lambda: len(queue()) == 3)
                command = ["etcdctl", "--endpoints", store.client, "lock", "mutex", "echo", "last"]
                with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as last:
                    eventually("etcdctl waits", lambda: len(queue()) == 4)
                    leaver.send_signal(signal.SIGINT)
                    equal((leaver.wait(60), len(queue()), third.poll(), last.poll()), (1, 3, None, None))
                    holder.terminate()
                    equal((holder.wait(60), lines(third, 1), last.stdout.read()), (0, ["third"], "last\n"))
    with running("lock", "mutex", "--ttl", "6", "--", "sh", "-c", "echo $ETCD_LOCK_KEY; exec sleep 600") as holder:
        coxctl("lease", "revoke", lines(holder, 1)[0].split("/")[1])
        equal(holder.wait(60), 1)
        contains(holder.stderr.read().decode(), "the lock was lost")


def long_commands_log_in_again() -> None:
    """A restart invalidates tokens."""
    prompts = on_terminal(COXCTL, "--endpoints", store.client, "user", "add", "root", typed=["secret", "secret"])
    equal(("User root created" in prompts, "secret" in prompts), (True, False), prompts)
    rejected(coxctl("user", "passwd", "root", stdin="", check=False), "--interactive=false")
    coxctl("auth", "enable")
    login = ("--user", "root", "--password", "secret", "--timeout-ms", "60000")
    lease = coxctl("lease", "grant", "9", env={"COXCTL_USER": "root", "COXCTL_PASSWORD": "secret"}).split()[1]
    start = json.loads(coxctl("put", "live", "1", "-o", "json", *login))["revision"]
    with (
        running("watch", "live", f"--rev={start}", *login) as watch,
        running("lease", "keep-alive", lease, *login) as keeper,
    ):
        equal(lines(watch, 3), ["PUT", "live", "1"])
        contains(lines(keeper, 1)[0], "keepalived")
        store.stop()
        store.start()
        coxctl("put", "live", "2", "--user", "root:secret", "--timeout-ms", "60000", env={"COXCTL_PASSWORD": "wrong"})
        equal(lines(watch, 3), ["PUT", "live", "2"])
        contains(lines(keeper, 1)[0], "keepalived")
    token = json.loads(
        run("curl", "-s", f"http://{store.client}/v3/auth/authenticate", "-d", '{"name":"root","password":"secret"}')
    )["token"]
    equal(coxctl("auth", "disable", "--auth-jwt-token", token), "Authentication Disabled\n")


def etcd_is_a_server_too() -> None:
    etcd = Etcd("etcd").start()
    etcd.ready()
    lease = run(COXCTL, "--endpoints", etcd.client, "lease", "grant", "60").split()[1]
    contains(run(COXCTL, "--endpoints", etcd.client, "lease", "keep-alive", "--once", lease), "keepalived")
    equal(run(COXCTL, "--endpoints", etcd.client, "lock", "mutex", "echo", "held"), "held\n")


main(
    [
        etcdctls_script_prints_the_same,
        transactions_do_what_etcdctls_do,
        transactions_reject_what_they_do_not_understand,
        later_flags_of_etcdctl,
        flags_stand_anywhere,
        variables_select_the_datastore,
        bytes_survive_pipes_and_json,
        strings_survive_yaml,
        watches,
        locks,
        long_commands_log_in_again,
        etcd_is_a_server_too,
    ]
)
