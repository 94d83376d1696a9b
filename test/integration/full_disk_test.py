#!/usr/bin/env python3
"""Three members behind HAProxy, each on a small disk of its own. One disk fills up, then all do."""

import atexit
import itertools
import os
import pathlib
import shutil
import ssl
import urllib.error
import urllib.request

from harness import Cluster, Skip, contains, equal, eventually, main, run

# With a Lease of an hour, a takeover cannot be its expiry.
c = Cluster("--haproxy", "--set", "leader-elect-lease-seconds: 3600", "--set", "leader-elect-renew-seconds: 3000")
status = c.status()
members = {member["name"]: member for member in status["members"]}
tls = ssl.create_default_context(cafile=status["ca"])
tls.load_cert_chain(status["cert"], status["key"])
disks, full = {}, []
CLAIM = """{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}}"""


def checks(name):
    """The statuses of the API server's readiness check, of its check for load balancers, and of the datastore's."""
    found = []
    for port, path in (("api", "/readyz"), ("api", "/readyz?balancer=true"), ("client", "/readyz")):
        try:
            found.append(urllib.request.urlopen(members[name][port] + path, context=tls, timeout=10).status)
        except urllib.error.HTTPError as error:
            found.append(error.code)
    return found


def fill(name):
    space = os.statvfs(disks[name])
    run("fallocate", "-l", space.f_bavail * space.f_frsize - (4 << 20), disks[name] / "filler")
    full.append(name)


def take_the_last_block(name):
    run("sh", "-c", f"cat /dev/zero >>{disks[name] / 'filler'}", check=False)


def leaders():
    now = c.status()
    return [now["controllers_leader"], now["scheduler_leader"], *(m["name"] for m in now["members"] if m["leader"])]


def create(name, server=None, **kw):
    return c.kubectl("create", "configmap", name, *([f"--server={server}"] if server else []), **kw)


def a_member_with_a_full_disk_gives_up_clients_and_leadership():
    c.cluster("down")
    for name in members:
        data, kept = pathlib.Path(c.dir, name, "data"), pathlib.Path(c.dir, name, "kept")
        data.rename(kept)
        data.mkdir()
        code, output = run("mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", data, check=False)
        if code != 0:
            raise Skip("no permission to mount: " + output.strip())
        atexit.register(run, "umount", "-l", data)
        shutil.copytree(kept, data, dirs_exist_ok=True)
        disks[name] = data
    c.cluster("up")
    name = eventually("the controllers have a leader", lambda: all(found := leaders()) and found[0])
    c.coxctl("move-leader", name)
    fill(name)
    eventually("its checks fail", lambda: checks(name) == [500, 503, 503])
    equal(c.coxctl("status").count("warning=this member's disk is full"), 1, "warnings")
    eventually("others lead", lambda: all(found := leaders()) and name not in found)
    eventually("six writes in a row succeed", lambda: [create(os.urandom(8).hex()) for _ in range(6)])
    c.kubectl("create", "namespace", "later")
    eventually("the controllers work", lambda: c.kubectl("get", "serviceaccount", "default", "-n", "later"))


def without_a_quorum_that_has_space_all_serve_reads_and_deletions():
    if not full:
        raise Skip("no small disks")
    create("deleted")
    c.kubectl("create", "configmap", "large", "--from-literal=a=" + "a" * 100_000)
    c.kubectl("create", "-f", "-", stdin=CLAIM)
    for name in members.keys() - full:
        fill(name)
    for name, member in members.items():
        eventually("it is full", lambda m=member: create(os.urandom(8).hex(), m["api"], check=False)[0] != 0)
        eventually("it is ready", lambda name=name: checks(name) == [200, 200, 200])
    contains(create("rejected", members["m1"]["api"], check=False)[1], "database space exceeded")
    eventually("a deletion succeeds", lambda: c.kubectl("delete", "configmap", "deleted", "--ignore-not-found") or True)


def a_deletion_gets_the_updates_that_it_needs_without_any_free_block():
    if not full:
        raise Skip("no small disks")
    updates = (("annotate", "configmap", "large", "--overwrite", f"n={n}") for n in itertools.count())
    for name in members:
        take_the_last_block(name)
    contains(c.kubectl(*next(updates), check=False)[1], "database space exceeded")
    # A controller has to remove its finalizer.
    c.kubectl("delete", "pvc", "data", "--timeout=60s")
    contains(create("rejected", check=False)[1], "database space exceeded")
    # Two allowances are more than the current segment of the log holds.
    for _ in range(2):
        c.coxctl("del", "/coxswain/reserve")
        results = (c.kubectl(*update, check=False) for update in itertools.islice(updates, 20))
        accepted, (_, error) = next((n, result) for n, result in enumerate(results) if result[0] != 0)
        contains(error, "database space exceeded")
        equal(accepted in (9, 10), True, f"{accepted} updates of 100 kB fill the allowance")
    equal([len(list(disk.glob("log/.reserve-*"))) < 4 for disk in disks.values()], [True] * 3, "reserves in use")


def a_member_comes_back_when_it_has_space():
    if not full:
        raise Skip("no small disks")
    last = full[0]
    for name in full[1:]:
        (disks[name] / "filler").unlink()
    eventually("the last one is drained again", lambda: checks(last) == [500, 503, 503])
    (disks[last] / "filler").unlink()
    eventually("it is ready", lambda: checks(last) == [200, 200, 200])
    contains(create("accepted", members[last]["api"]), "created")
    eventually("it is present", lambda: c.coxctl("get", f"/coxswain/masters/{last}_", "--prefix"))
    equal(c.kubectl("get", "configmap", "deleted", "--ignore-not-found"), "", "the deleted ConfigMap")


main(
    [
        a_member_with_a_full_disk_gives_up_clients_and_leadership,
        without_a_quorum_that_has_space_all_serve_reads_and_deletions,
        a_deletion_gets_the_updates_that_it_needs_without_any_free_block,
        a_member_comes_back_when_it_has_space,
    ]
)
