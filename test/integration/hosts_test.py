#!/usr/bin/env python3
"""Masters on hosts of their own, which are addresses of the loopback interface here: init, join, HAProxy, certificates that end within seconds, hosts that
are lost and replaced. With --minutes N it stays under load for so long."""
import atexit
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time

from harness import COXCTL, HAPROXY_USER, SOURCE, Skip, contains, equal, eventually, free_port, kubectl, main, run
from harness.loopback import API_PORT, CLIENT_PORT, PEER_PORT, PORTS, ROOT, LoopbackHost

balancer = free_port()
minutes = float(sys.argv[sys.argv.index("--minutes") + 1]) if "--minutes" in sys.argv else 0.5
line = None
processes = []
mounts = []


@atexit.register
def clean():
    for process in processes:
        process.kill()
    for mount in mounts:
        run("umount", "-l", mount, check=False)


def members(host):
    return {m["name"]: m for m in json.loads(host.coxctl("member", "list", "-o", "json"))["members"]}


hosts = {name: LoopbackHost(name, 11 + i) for i, name in enumerate("abcde")}
a, b, c, d, e = hosts.values()
for one in hosts.values():
    one.kubectl_flags = ()  # through the load balancer


def words_to_join(text):
    found = re.search(r"^coxctl ((?:join|standby) .*)$", text, re.M)
    return found.group(1).split() if found else []


def one_command_makes_the_first_master():
    global line
    init = ("init", "--name", "a", "--address", a.address, "--api-address", f"127.0.0.10:{balancer}", *PORTS, "--set", "certificate-lifetime: 20s",
            "--set", "authority-lifetime: 60s", "--set", "snapshot-schedule: 3s", "--set", "snapshot-keep: 2")
    contains(a.coxctl(*init, "--dry-run"), "write ")
    contains(a.coxctl(*init, "--dry-run", "--set", "emulated-version: 1.33", check=False)[1], "1.34 to")
    a.coxctl(*init, "--dry-run", "--set", f"kubelet-certificate-authority: {a.dir}/users-ca.crt")
    equal(a.dir.exists(), False, "a dry run makes nothing")
    code, out = a.coxctl(*init, "--set", "heartbeat-ms", check=False)
    contains(out, 'expected "flag: value"')
    code, out = a.coxctl(*init, "--set", "no-such-flag: 1", check=False)
    contains(out, "no-such-flag")
    equal(a.dir.exists(), False, "a refusal leaves nothing")
    began = time.monotonic()
    line = words_to_join(a.coxctl(*init))
    print(f"# ready after {time.monotonic() - began:.1f} s")
    code, out = a.coxctl(*init, check=False)
    equal(code, 1)
    contains(out, "this host is already a control-plane node")


def who_may_not_join_is_told_why():
    def refused(words, wanted, *more):
        code, out = b.create(*words, *more, check=False)
        equal(code, 1, out)
        contains(out, wanted)
        equal([f.name for f in b.dir.glob("*")] if b.dir.exists() else [], [f.name for f in b.dir.glob("joining.pem")], "what is left")

    def with_(flag, value):
        out = list(line)
        out[out.index(flag) + 1] = value
        return out
    token = line[line.index("--token") + 1]
    refused(with_("--ca-hash", "sha256:00"), "a CA that does not match --ca-hash")
    refused(with_("--token", "nonsense"), "invalid token: expected the format")
    refused(with_("--token", "abcdef." + token.split(".")[1]), "token is unknown or has expired")
    refused(with_("--token", token.split(".")[0] + ".00"), "invalid join token")
    code, out = b.coxctl(*line, "--name", "b", "--address", "127.0.0.11", *PORTS, check=False)
    contains(out, "is already in use on 127.0.0.11")
    code, out = b.coxctl(*line, "--name", "B b", "--address", b.address, *PORTS, check=False)
    contains(out, 'invalid node name "B b"')
    contains(b.create(*line, "--dry-run"), "add https://127.0.0.12:")


def two_join_at_the_same_time():
    failed = []

    def join(host):
        try:
            contains(host.create(*line), "export KUBECONFIG=")
        except Exception as e:  # noqa: BLE001: told below
            failed.append(e)
    began = time.monotonic()
    threads = [threading.Thread(target=join, args=(host,)) for host in (b, c)]
    [t.start() for t in threads], [t.join() for t in threads]
    equal(failed, [])
    print(f"# joined after {time.monotonic() - began:.1f} s")
    equal({name: m["learner"] for name, m in members(a).items()}, {"a": False, "b": False, "c": False})
    code, out = d.create(*line, check=False)
    contains(out, "no uses left; it was used by ")


def balance(host):
    """HAProxy with what a master says of its cluster, in the place of the one before."""
    config = ROOT / "haproxy.cfg"
    flags = ["--from", config] if config.exists() else ["--bind", f"127.0.0.10:{balancer}", "--patience", "6s"]
    config.write_text(host.coxctl("haproxy-config", *flags, *HAPROXY_USER))
    while processes:
        processes[0].kill(), processes.pop(0).wait()
    processes.append(subprocess.Popen(["/usr/sbin/haproxy", "-db", "-f", str(config)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    eventually("the API answers through it", lambda: "default" in host.kubectl("get", "namespaces"))


def haproxy_stands_in_front():
    balance(b)
    contains((a.dir / "admin.kubeconfig").read_text(), f"server: https://127.0.0.10:{balancer}")
    contains(a.coxctl("keepalived-config", "--address", "10.0.0.9/24"), "10.0.0.9/24")


def certificates_renew_themselves_under_load():
    """Old ones have ended several times over when this is done, the authority's, too."""
    def shown():
        rows = json.loads(a.coxctl("certs", "status", "-o", "json"))["certificates"]
        return {r["name"] for r in rows if r["what"] == "cluster CA"}
    first, errors, done = shown(), [], 0
    until = time.monotonic() + minutes * 60
    while time.monotonic() < until or (first & shown() and time.monotonic() < until + 60):
        host = (a, b, c)[done % 3]
        code, out = host.kubectl("create", "configmap", f"load-{done}", check=False, timeout=30)
        if code != 0:
            errors.append(out)
        code, out = host.coxctl("put", "load", str(done), check=False)
        if code != 0:
            errors.append(out)
        done += 1
    print(f"# {done} rounds")
    equal(errors, [])
    equal(first & shown(), set(), "authorities that are still there")
    equal(len(a.kubectl("get", "configmaps", "-o", "name").split()), done + 1)


def certificates_that_ended_while_all_was_off_are_no_trouble():
    for host in (a, b, c):
        host.kill()
    eventually("all have ended", lambda: all(run("openssl", "x509", "-in", host.dir / "master.pem", "-noout", "-checkend", "0", check=False)[0] for host in (a, b, c)))
    starts = [subprocess.Popen([COXCTL, "start", "--dir", str(host.dir)], stderr=subprocess.DEVNULL) for host in (a, b, c)]
    equal([s.wait(90) for s in starts], [0, 0, 0])
    contains(c.kubectl("get", "namespaces"), "default")


def each_master_keeps_its_newest_snapshots():
    def files():
        return sorted((b.dir / "state/snapshots").glob("b-*.db"))
    first = eventually("there are two", lambda: len(files()) == 2 and files())
    eventually("newer ones took their place", lambda: len(files()) == 2 and not set(first) & set(files()))
    contains(b.coxctl("snapshot", "status", files()[0], "-o", "json"), '"totalKey"')


def alerts_name_what_is_measured():
    text = "".join(file.read_text() for file in (SOURCE / "packaging/monitoring").iterdir())
    known = "\ncoxswain_snapshot_upload_failing"  # needs a bucket
    for port in (API_PORT, CLIENT_PORT):
        known += run(
            "curl",
            "-s",
            "--cacert",
            b.dir / "ca.crt",
            "--cert",
            b.dir / "master.pem",
            f"https://{b.address}:{port}/metrics",
        )
    wanted = set(re.findall(r"\b(?:etcd|coxswain|apiserver|process)_\w+", text))
    equal(len(wanted) > 10, True)
    equal([name for name in sorted(wanted) if f"\n{name}" not in known], [])


def an_authority_is_replaced_by_hand():
    before = (b.dir / "ca.crt").read_text()
    contains(a.coxctl("certs", "renew", "--rotate-ca", "--add-name", "api.example"), "/master.pem")
    eventually("b follows", lambda: (b.dir / "ca.crt").read_text() == (a.dir / "ca.crt").read_text() != before)
    contains(run("openssl", "x509", "-in", a.dir / "master.pem", "-noout", "-ext", "subjectAltName"), "DNS:api.example")


OLD_HOSTS = "each other old host that is running"


def page(host, name):
    """Of the runbook: its steps."""
    return json.loads(host.coxctl("runbook", name, "-o", "json"))["pages"][0]["steps"]


def follow(steps, places=None, **values):
    """As they stand: what their commands print must be what the page says. `places` has the hosts for each `where` that
    is not a name. Returns the words to join that were printed. runbook_test.py also follows the final checks."""
    line, places = [], {**{name: [host] for name, host in hosts.items()}, **(places or {})}
    for step in steps:
        command = step["command"]
        for word, value in values.items():
            command = command.replace(word, str(value))
        for at in places[step["where"]]:
            if command.startswith("coxctl haproxy-config"):
                balance(at)
            elif command.startswith("coxctl restore"):
                contains(command, f" --api-port {API_PORT}")
                words = command.replace(f" --api-port {API_PORT}", "").split()[1:]
                contains(at.create(*words, timeout=90, errors=True), step["prints"])
            elif command == "coxctl doctor":
                continue
            elif command:
                out = run("sh", "-c", command, env={"COXSWAIN_HOST_DIR": str(at.dir), "PATH": f"{pathlib.Path(COXCTL).parent}:{os.environ['PATH']}"}, timeout=90, errors=True)
                contains(out, step["prints"])
                line = words_to_join(out) or line
            elif step["prints"]:
                contains(at.create(*line, errors=True), step["prints"])
    return line


def a_dead_host_is_replaced_by_one_command():
    contains(d.create(*words_to_join(a.coxctl("token", "create", "--ttl", "8s", "--replace", "c")), check=False)[1], "that member is running")
    c.kill()
    contains(a.kubectl("create", "configmap", "while-c-is-dead"), "created")
    words = words_to_join(a.coxctl("token", "create", "--ttl", "8s"))
    code, out = d.coxctl(*words, "--name", "c", "--address", d.address, *PORTS, check=False)
    contains(out, "--replace c")
    follow(page(a, "lost-c"), {"a new host": [d]})
    equal(sorted(members(a)), ["a", "b", "d"])
    contains(d.kubectl("get", "configmaps"), "while-c-is-dead")


def a_host_gets_another_address():
    code, out = d.coxctl("start", "--address", "192.0.2.1", check=False)
    contains(out, "is not an address of this host")
    d.address = "127.0.0.24"
    contains(d.coxctl("start", "--address", d.address, errors=True), "d moved to 127.0.0.24")
    contains(json.dumps(members(a)["d"]), f"https://{d.address}:{PEER_PORT}")
    balance(a)
    contains(d.coxctl("status"), d.address)
    contains(d.coxctl("status"), "name=d")
    elsewhere = {"COXSWAIN_HOST_DIR": "/missing", "COXCTL_ENDPOINTS": "nonsense", "ETCDCTL_ENDPOINTS": "nonsense"}
    contains(run(COXCTL, "status", "--host-dir", d.dir, env=elsewhere), "name=d")


def write_without_a_majority(host):
    """The others hang: it is in the leader's log alone, as are writes that it has acknowledged and told nobody to be committed."""
    eventually("the survivor leads", lambda: any(asked.coxctl("move-leader", host.name, check=False)[0] == 0 for asked in (a, b, host)))
    for other in (a, b):
        os.kill(other.pid(), signal.SIGSTOP)
    code, out = host.coxctl("put", "in-the-log", "only", check=False)
    equal(code, 1, out)


def the_last_master_goes_on_alone():
    """Those that come back are of another cluster, and no load balancer takes them in."""
    def cluster(host):
        return re.search(r"cluster=(\w+)", host.coxctl("haproxy-config")).group(1)
    code, out = a.coxctl("recover", check=False)
    contains(out, "has quorum")
    contains(a.kubectl("create", "configmap", "before-the-loss"), "created")
    old = cluster(a)
    write_without_a_majority(d)
    a.kill(), b.kill()
    code, out = a.coxctl("leave", check=False)
    contains(out, "--force removes this node")
    line = follow(page(d, "lost-quorum"), {"the surviving node": [d], OLD_HOSTS: [a, b], "each of 2 other hosts": []})
    equal(len(members(d)), 1)
    contains(d.kubectl("get", "configmaps"), "before-the-loss")
    contains(d.coxctl("get", "in-the-log"), "only")
    contains(d.kubectl("create", "configmap", "after-the-loss"), "created")
    equal(cluster(d) == old, False, "the cluster's id")
    a.create(*line)
    contains(a.kubectl("get", "configmaps"), "after-the-loss")


def a_snapshot_makes_a_cluster_on_an_empty_host():
    snapshot, key, steps = ROOT / "all.db", (a.dir / "cluster.key").read_text().strip(), page(a, "lost-all")
    a.coxctl("snapshot", "save", snapshot)
    for host in (a, d):
        host.kill(), host.coxctl("leave", "--force", "--delete-cluster")
    before = set(b.dir.rglob("*"))  # its snapshots
    code, out = b.create("restore", snapshot, "--cluster-key", "bm9uZQ==", check=False)
    contains(out, "--cluster-key: expected")
    code, out = b.create("restore", snapshot, "--cluster-key", key[:-8] + "AAAAAAA=", check=False)
    contains(out, "the key is wrong")
    equal(set(b.dir.rglob("*")), before, "what a refusal leaves")
    follow(steps, {"a new host": [b], "the restored node": [b], OLD_HOSTS: [], "one other host": []}, SNAPSHOT=snapshot, KEY=key)
    contains(b.kubectl("get", "configmaps"), "after-the-loss")


def a_disk_is_full():
    """Of one of two masters, so nothing is written any more until the page is followed."""
    mount = ROOT / "small"
    mount.mkdir()
    code, said = run("mount", "-t", "tmpfs", "-o", "size=288m", "tmpfs", mount, check=False)
    if code != 0:
        raise Skip("no permission to mount: " + said.strip())
    mounts.append(mount)
    old = mount / "old-snapshot.db"
    old.write_bytes(bytes(128 << 20))
    d.create(*words_to_join(b.coxctl("token", "create", "--ttl", "8s")), "--state-dir", mount / "state")
    d.state = mount / "state"
    with contextlib.suppress(OSError), (mount / "others").open("wb", buffering=0) as file:
        while file.write(bytes(1 << 20)):
            pass
    written = []

    while b.coxctl("put", f"small/{len(written)}", os.urandom(50_000).hex(), check=False)[0] == 0:  # that nobody can compress
        written.append(f"small/{len(written)}")
        equal(len(written) < 1600, True, "288 MB take no more than that")
    look, *others = page(d, "full-disk")
    follow([look], {"the affected node": [d]})
    old.unlink()
    follow(others, {"the affected node": [d]}, REVISION=json.loads(b.coxctl("get", "none", "-w", "json"))["header"]["revision"])
    contains(b.kubectl("create", "configmap", "there-is-room"), "created")
    equal(set(written) - set(b.coxctl("get", "--prefix", "small/", "--keys-only").split()), set(), "what is missing")


def a_master_finds_damage():
    shutil.copy(b.dir / "admin.kubeconfig", ROOT / "old.kubeconfig")
    a.create(*words_to_join(b.coxctl("token", "create", "--ttl", "8s")))
    d.kill()
    log = max((d.state / "data/log").glob("*.wal"), key=lambda file: len(file.read_bytes().rstrip(b"\0")))
    content = bytearray(log.read_bytes())
    content[len(content.rstrip(b"\0")) // 2] ^= 0x5A
    log.write_bytes(content)
    d.coxctl("start")
    follow(page(d, "corruption"), {"the affected node": [d]})
    hashes = [m["hash"] for m in json.loads(d.coxctl("hash", "-o", "json"))["members"]]
    equal((len(hashes), len(set(hashes))), (3, 1), hashes)


def certificates_have_ended():
    def refusal():
        return kubectl("get", "namespaces", config=str(ROOT / "old.kubeconfig"), check=False)[1]
    eventually("an old copy is good no more", lambda: "expired" in refusal() or "Unauthorized" in refusal())
    follow(page(b, "expired-certificates"))
    contains(b.kubectl("get", "namespaces"), "default")


def the_runbook_has_all_pages():
    contains(b.coxctl("runbook"), "coxctl recover")
    for name in "lost-quorum", "corruption":
        contains(b.coxctl("__complete", "runbook", ""), name + "\t")
    contains(b.coxctl("__complete", "token", "create", "--replace", ""), b.name + "\t")
    contains(b.coxctl("runbook", "nothing", check=False)[1], "no such runbook page: nothing")


def a_host_leaves():
    equal(sorted(members(b)), ["a", "b", "d"])
    d.coxctl("leave"), a.coxctl("leave")
    equal((d.dir / "config.yaml").exists(), False)
    equal(sorted(members(b)), ["b"])
    code, out = b.coxctl("leave", check=False)
    contains(out, "the cluster's only control-plane node")
    contains(b.coxctl("get", "load"), "load")


def a_standby_takes_the_place_of_a_cluster_that_is_gone():
    words = words_to_join(b.coxctl("token", "create", "--standby", "--ttl", "8s"))
    contains(e.create(*words, "--dry-run"), "as a learner")
    contains(e.create(*words), "is replicating the cluster")
    equal({name: m["learner"] for name, m in members(b).items()}, {"b": False, "e": True})
    equal("e" in b.coxctl("haproxy-config").split(), False, "a load balancer knows the standby")
    contains(b.kubectl("create", "configmap", "for-the-standby"), "created")
    lag = json.loads(e.coxctl("standby", "status", "-o", "json"))
    equal((lag["cluster_answers"], lag["revisions_behind"] < 10, "milliseconds_behind" in lag), (True, True, True), lag)
    contains(e.coxctl("get", "load"), "load")
    b.coxctl("certs", "renew", "--rotate-ca")  # so that it outlasts the 30 s without a quorum below
    code, out = e.coxctl("standby", "promote", check=False)
    contains(out, "has quorum")
    b.kill()
    code, out = e.coxctl("standby", "status", check=False)
    equal(code, 1)
    contains(out, "no control-plane node responds")
    # Without the data that it has replicated, a promotion would start an empty cluster.
    e.coxctl("stop")
    data = e.state / "data"
    replicated = data.rename(e.state / "replicated")
    data.mkdir()
    shutil.copy(replicated / "identity", data)
    contains(e.coxctl("standby", "promote", check=False)[1], "has not received the cluster's data")
    shutil.rmtree(data)
    replicated.rename(data)
    follow(page(e, "promote-e")[:2])  # without a new standby
    contains(e.kubectl("get", "configmaps"), "for-the-standby")
    code, out = e.coxctl("standby", "status", check=False)
    contains(out, "this host is not a standby")


main([one_command_makes_the_first_master, who_may_not_join_is_told_why, two_join_at_the_same_time, haproxy_stands_in_front,
      certificates_that_ended_while_all_was_off_are_no_trouble, certificates_renew_themselves_under_load, each_master_keeps_its_newest_snapshots, alerts_name_what_is_measured, an_authority_is_replaced_by_hand, a_dead_host_is_replaced_by_one_command,
      a_host_gets_another_address,
      the_last_master_goes_on_alone, a_snapshot_makes_a_cluster_on_an_empty_host,
      a_disk_is_full, a_master_finds_damage, certificates_have_ended, the_runbook_has_all_pages, a_host_leaves,
      a_standby_takes_the_place_of_a_cluster_that_is_gone])
