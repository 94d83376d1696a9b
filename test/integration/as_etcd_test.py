#!/usr/bin/env python3
"""The binary under the name etcd: its configuration file, automatic TLS, recovery, readiness and request sizes."""

import base64
import json
import os
import pathlib
import shutil
import socket
import subprocess

from harness import BUILD, COXCTL, COXSWAIN, contains, equal, eventually, free_port, main, run
from harness.stores import Server, etcdctl, root, running, spawn

os.chdir(root)
os.symlink(COXSWAIN, "etcd")


class Member(Server):
    def __init__(self, name: str, scheme: str = "http") -> None:
        self.name = name
        self.peer, self.client = (f"{scheme}://127.0.0.1:{free_port()}" for _ in range(2))
        self.notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notices.bind(f"{root}/{name}.notify")

    def command(self, members: list["Member"], *flags: str, program: str = "./etcd") -> list[str]:
        return [
            *f"{program} --name={self.name} --data-dir={self.name} --listen-peer-urls={self.peer}".split(),
            *f"--listen-client-urls={self.client} --advertise-client-urls={self.client}".split(),
            f"--initial-advertise-peer-urls={self.peer}",
            "--initial-cluster=" + ",".join(f"{m.name}={m.peer}" for m in members),
            *flags,
        ]

    def start(self, members: list["Member"], *flags: str, program: str = "./etcd") -> None:
        notify = f"NOTIFY_SOCKET={self.notices.getsockname()}"
        self.process = spawn(["env", notify, *self.command(members, *flags, program=program)], self.name + ".log")

    def notified(self, seconds: float = 60) -> bool:
        self.notices.settimeout(seconds)
        try:
            while self.notices.recv(99) != b"READY=1":
                pass
        except (TimeoutError, BlockingIOError):
            return False
        return True

    def etcdctl(self, *args: str, **how: object) -> str:
        secure = ["--insecure-skip-tls-verify", "--insecure-transport=false"] if "https" in self.client else []
        return etcdctl(self.client, *secure, *args, **how)

    def get(self, key: str) -> str:
        return eventually(f"{self.name} has {key}", lambda: self.etcdctl("get", key, "--print-value-only").strip(), 60)

    def put(self, key: str, value: str) -> None:
        eventually("a put", lambda: self.etcdctl("put", key, value), 60)

    def add(self, other: "Member") -> None:
        command = ("member", "add", other.name, "--peer-urls", other.peer)
        eventually(
            "it is added", lambda: other.peer in self.etcdctl("member", "list") or not self.etcdctl(*command), 60
        )


def start_all(members: list[Member], *flags: str, program: str = "./etcd") -> list[Member]:
    for member in members:
        member.start(members, *flags, program=program)
    for member in members:
        equal(member.notified(), True, member.said()[-2000:])
    return members


def stop_all() -> None:
    while running:
        running[-1].kill()
        running.pop().wait()


def fails(command: list[str], *messages: str) -> str:
    code, text = run(*command, check=False)
    equal(code, 1, text)
    for message in messages:
        contains(text, message)
    return text


def contents(directory: str) -> dict[pathlib.Path, int]:
    files = (path for path in pathlib.Path(directory).rglob("*") if path.is_file())
    return {path.relative_to(directory): hash(path.read_bytes()) for path in files}


def a_used_directory_is_rejected_with_the_commands_that_convert_it() -> None:
    global moved
    token = "--initial-cluster-token=it's secret"
    moved = start_all([Member(name) for name in ("m1", "m2", "m3")], token, program="etcd")
    moved[0].put("key", "from etcd")
    moved[0].etcdctl("snapshot", "save", "etcd.db")
    stop_all()
    for member in moved:
        before = contents(member.name)
        text = fails(member.command(moved, token), "etcdctl snapshot save etcd.db")
        equal("secret" in text, False)
        env = {"PATH": f"{BUILD}/tools:{os.environ['PATH']}", "ETCD_INITIAL_CLUSTER_TOKEN": "it's secret"}
        run("sh", "-ec", text.split("on this one run:\n")[1], env=env)
        equal(contents(member.name + ".etcd"), before)
    equal([member.get("key") for member in start_all(moved, token)], ["from etcd"] * 3)


def a_member_is_ready_only_with_its_data_and_restarts_without_exiting() -> None:
    token = "--initial-cluster-token=it's secret"
    stop_all()
    *others, emptied = moved
    shutil.rmtree(emptied.name)
    emptied.start(moved, token)
    eventually("it listens", lambda: run("curl", "-sf", emptied.client + "/version"))
    equal(emptied.notified(0), False)
    for member in others:
        member.start(moved, token)
    equal([member.notified() for member in moved], [True] * 3)
    contains(emptied.said(), "restarting, because the peers already form a cluster")
    equal(emptied.etcdctl("get", "key", "--print-value-only", "--consistency=s"), "from etcd\n")
    equal(emptied.process.poll(), None)


def a_forced_cluster_keeps_the_data_and_is_forced_only_once() -> None:
    survivor, former, _ = moved
    lease = survivor.etcdctl("lease", "grant", "3600").split()[1]
    survivor.etcdctl("put", "last", "write", "--lease", lease)
    revision = survivor.revision()
    stop_all()
    survivor.start(moved, "--force-new-cluster")
    equal(survivor.notified(), True)
    equal((survivor.get("last"), survivor.revision()), ("write", revision))
    contains(survivor.etcdctl("lease", "timetolive", lease, "--keys"), "[last]")
    equal(len(survivor.etcdctl("member", "list").splitlines()), 1)

    shutil.rmtree(former.name)
    survivor.add(former)
    former.start([survivor, former], "--initial-cluster-state=existing")
    equal(former.get("last"), "write")

    def members_after_restart(*flags: str) -> int:
        survivor.stop()
        survivor.start(moved, *flags)
        equal(survivor.notified(), True)
        return len(survivor.etcdctl("member", "list").splitlines())

    equal(members_after_restart("--force-new-cluster"), 2)
    contains(survivor.said(), "ignoring --force-new-cluster")
    equal([members_after_restart(), members_after_restart("--force-new-cluster")], [2, 1])
    fails(survivor.command(moved, "--force-new-cluster"), survivor.name)
    stop_all()
    empty = Member("empty")
    fails(empty.command([empty], "--force-new-cluster"), "--force-new-cluster", "has no cluster's data")


def members_with_automatic_tls_form_and_join_a_cluster() -> None:
    flags = "--auto-tls", "--peer-auto-tls"
    members = start_all([Member(name, "https") for name in ("t1", "t2")], *flags)
    members[0].put("key", "encrypted")
    members.append(Member("t3", "https"))
    members[1].add(members[2])
    members[2].start(members, *flags, "--initial-cluster-state=existing")
    equal(members[2].get("key"), "encrypted")
    contains(run("curl", "-sf", "--cacert", "t1/auto-tls/ca.crt", members[0].client + "/version"), "etcdserver")
    contains(run("openssl", "s_client", "-connect", members[0].peer[8:], stdin="", check=False)[1], "CN = t1")
    contains(members[0].said(), "authenticates no peer")
    stop_all()
    fails(members[0].command(members, *flags, "--trusted-ca-file=t1/auto-tls/ca.crt"), "--auto-tls cannot be combined")
    fails(members[0].command(members, *flags, "--peer-cert-allowed-cn=t2"), "--peer-auto-tls verifies no certificate")


def a_configuration_file_means_the_same_as_to_etcd() -> None:
    for program in "etcd", "./etcd":
        member = Member(f"file{len(program)}", "https")
        settings = f"""
            name: {member.name}
            data-dir:
            snapshot-count: 10000
            max-txn-ops: 2
            quota-backend-bytes: 0
            listen-client-urls: {member.client}
            advertise-client-urls: {member.client}
            listen-peer-urls: {member.peer}
            initial-advertise-peer-urls: {member.peer}
            initial-cluster: {member.name}={member.peer}
            discovery:
            proxy: 'off'
            proxy-failure-wait: 5000
            cors:
            client-transport-security: {{cert-file: , client-cert-auth: false, auto-tls: true}}
            peer-transport-security: {{auto-tls: true, allowed-cn: }}
            watch-progress-notify-interval: 5000000000
            log-outputs: [stderr]
            force-new-cluster: false
            auto-compaction-retention: "1"
            """
        pathlib.Path("etcd.yaml").write_text(settings)
        ignored = "ETCD_DATA_DIR=ignored", program, "--name=ignored"
        member.process = spawn(["env", *ignored, "--config-file", "etcd.yaml"], member.name + ".log")
        eventually("it is listed", lambda m=member: f"{m.name}, {m.peer}, {m.client}" in m.etcdctl("member", "list"))
        member.refused("too many operations", "txn", stdin="\nput a 1\nput b 1\nput c 1\n\n\n")
        equal(os.path.exists("ignored"), False)
        stop_all()
    contains(member.said(), "proxy-failure-wait has no effect")
    equal(os.path.exists("file6.etcd/identity"), True)
    fails(["./etcd", "--name=file4"], "file4.etcd/member is not a newly restored etcd directory")
    for text, message in {
        "[a]": "expected keys",
        "name: a\nname: b": 'bad.yaml:2: the key "name" is repeated',
        "name: a\n---\nclient-cert-auth: true": "bad.yaml:3: a second YAML document",
        "name: {a: b}": "name: expected a value",
        "client-cert-auht: true": 'unknown key "client-cert-auht"',
        "peer-transport-security: {trusted-ca: }": 'unknown key "peer-transport-security.trusted-ca"',
        "client-transport-security: {name: a}": 'unknown key "client-transport-security.name"',
        "discovery-config: {token: a}": "Discovery is not supported",
        "discovery: https://a.test": "Discovery is not supported",
        "client-transport-security: {allowed-cn: [a]}": "client-transport-security.allowed-cn",
        "peer-transport-security: {allowed-hostname: a}": "peer-cert-allowed-hostname",
    }.items():
        pathlib.Path("bad.yaml").write_text(text)
        fails(["env", "ETCD_CONFIG_FILE=bad.yaml", "./etcd"], "--config-file bad.yaml", message)
    fails(["./etcd", "--config-file=missing.yaml"], "missing.yaml")


def two_default_data_directories_are_an_error() -> None:
    os.mkdir("coxswain-data")
    fails(["./etcd", "--name=file6"], "both file6.etcd and coxswain-data exist")
    os.rmdir("coxswain-data")


def the_largest_documented_request_is_replicated_and_replayed() -> None:
    limit = 63 << 20
    flag = f"--max-request-bytes={limit}"
    members = start_all([Member(name) for name in ("big1", "big2")], flag)
    status = json.loads(members[0].etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]
    follower = members[status["leader"] == status["header"]["member_id"]]

    def put(size: int) -> str:
        body = b'{"key": "Ymln", "value": "%s"}' % base64.b64encode(b"v" * size)
        command = ["curl", "-s", "--data-binary", "@-", follower.client + "/v3/kv/put"]
        return subprocess.run(command, input=body, capture_output=True, check=True, timeout=120).stdout.decode()

    # On a busy machine the request may time out, and still be applied.
    eventually("it is stored", lambda: follower.revision() > 1 or '"revision"' in put(limit - 100), 200, 2)
    contains(put(limit), "request is too large")
    stop_all()
    for member in start_all(members, flag):
        command = COXCTL, "get", "big", "--endpoints", member.client, "--timeout-ms", "60000", "--print-value-only"
        equal(eventually("it is read", lambda c=command: len(run(*c).strip()), 120), limit - 100)


main(
    [
        a_used_directory_is_rejected_with_the_commands_that_convert_it,
        a_member_is_ready_only_with_its_data_and_restarts_without_exiting,
        a_forced_cluster_keeps_the_data_and_is_forced_only_once,
        members_with_automatic_tls_form_and_join_a_cluster,
        a_configuration_file_means_the_same_as_to_etcd,
        two_default_data_directories_are_an_error,
        the_largest_documented_request_is_replicated_and_replayed,
    ]
)
