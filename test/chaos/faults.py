"""What can happen to a host. Each fault begins at once, lasts the seconds that it is given, and is mended when it returns; who it meets is a role, not a name."""
import dataclasses
import itertools
import os
import subprocess
import time
import typing
from concurrent.futures import ThreadPoolExecutor

from harness import equal, namespaces, run, slowness
from harness.api import Credentials
from harness.ha_cluster import Balancer

ON_MASTERS = ("leader", "follower", "controllers", "scheduler")
ON_BALANCERS = ("balancer", "standby")
MOVES_ADDRESS = ("kill", "power", "hang", "restart")  # of who has it


@dataclasses.dataclass
class Fault:
    run: typing.Callable
    about: str
    seconds: tuple
    roles: tuple


ALL = {}


def fault(about, seconds, roles):
    def keep(run):
        ALL[run.__name__.replace("_", "-")] = Fault(run, about, seconds, roles)
        return run
    return keep


def program(host):
    return "haproxy" if isinstance(host, Balancer) else "coxswain"


def isolate(host):
    namespaces.cut([host], namespaces.others(host))
    namespaces.cut(namespaces.others(host), [host])


@fault("kill -9, started again later", (2, 4), ON_MASTERS + ON_BALANCERS)
def kill(cluster, host, seconds):
    host.pkill("KILL", program(host))
    time.sleep(seconds)
    host.start_again()


@fault("the host loses its power", (3, 5), ("leader", "balancer"))
def power(cluster, host, seconds):
    host.power_off()
    time.sleep(seconds)
    host.power_on()
    host.start_again()


@fault("SIGSTOP for longer than the leases, then it wakes", (17, 19), ON_MASTERS + ("balancer",))
def hang(cluster, host, seconds):
    host.pkill("STOP", program(host))
    time.sleep(seconds)
    host.pkill("CONT", program(host))


@fault("cut off from everybody", (8, 12), ON_MASTERS + ON_BALANCERS)
def cut_off(cluster, host, seconds):
    isolate(host)
    time.sleep(seconds)
    namespaces.mend()


@fault("hears nobody, and is heard", (6, 9), ("leader", "follower", "balancer"))
def deaf(cluster, host, seconds):
    namespaces.cut(namespaces.others(host), [host])
    time.sleep(seconds)
    namespaces.mend()


@fault("hears, and nobody hears it", (6, 9), ("leader", "follower", "balancer"))
def mute(cluster, host, seconds):
    namespaces.cut([host], namespaces.others(host))
    time.sleep(seconds)
    namespaces.mend()


@fault("it and another master do not hear each other; the third hears both", (8, 12), ("leader", "follower"))
def part(cluster, host, seconds):
    other = next(m for m in cluster.masters if m is not host)
    namespaces.cut([host], [other])
    namespaces.cut([other], [host])
    time.sleep(seconds)
    namespaces.mend()


@fault("its link goes for a second, and comes back for two", (9, 12), ("leader", "follower", "balancer"))
def flap(cluster, host, seconds):
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        isolate(host)
        time.sleep(1)
        namespaces.mend()
        time.sleep(2)


def links_of(host):
    return [(host, other) for other in namespaces.others(host)]


def between_members(cluster):
    return itertools.combinations(cluster.masters, 2)


@fault("50 ms later each way", (8, 10), ("leader", "follower"))
def slow(cluster, host, seconds):
    with slowness.slow_links(links_of(host), round_trip=0.1):
        time.sleep(seconds)


@fault("2 Mbit/s each way", (8, 10), ("leader",))
def narrow(cluster, host, seconds):
    with slowness.slow_links(links_of(host), mbit=2):
        time.sleep(seconds)


@fault("500 ms per fsync", (10, 12), ("leader", "follower", "members"))
def slow_disk(cluster, host, seconds):
    with slowness.slow_disks([m.fsyncs for m in ([host] if host else cluster.masters)], 0.5):
        time.sleep(seconds)


@fault("round trips of 300 ms between the members", (10, 12), ("members",))
def long_links(cluster, host, seconds):
    with slowness.slow_links(between_members(cluster), round_trip=0.3):
        time.sleep(seconds)


@fault("10 Mbit/s between the members, and a write of 1 MB every 3 s", (10, 12), ("members",))
def thin_links(cluster, host, seconds):
    api, path = Credentials(cluster.kubeconfig).client(), "/api/v1/namespaces/default/configmaps"
    with slowness.slow_links(between_members(cluster), mbit=10):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            large = {"metadata": {"name": "large"}, "data": {"v": os.urandom(500_000).hex()}}
            equal(api.request("POST", path, large)[0], 201, "a large write on a thin link")
            api.request("DELETE", f"{path}/large")
            time.sleep(2)


@fault("kill -9, while all members have 500 ms per fsync, 300 ms round trips and 10 Mbit/s", (15, 17), ("leader",))
def slow_kill(cluster, host, seconds):
    disks = slowness.slow_disks([m.fsyncs for m in cluster.masters], 0.5)
    with disks, slowness.slow_links(between_members(cluster), round_trip=0.3, mbit=10):
        time.sleep(5)
        host.pkill("KILL", "coxswain")
        time.sleep(seconds)
    host.start_again()


@fault("SIGSTOP for all members at once", (1, 1.5), ("members",))
def pause(cluster, host, seconds):
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda master: hang(cluster, master, seconds), cluster.masters))


@fault("kill -9, and it returns with an earlier copy of its disk", (4, 6), ("leader", "follower"))
def old_disk(cluster, host, seconds):
    host.save_disk()
    time.sleep(seconds)
    host.revert_disk()


NEED_SLOW_DISKS = {"slow-disk", "slow-kill"}


@fault("its disk is full", (8, 10), ("leader", "follower"))
def full_disk(cluster, host, seconds):
    # Filling the whole disk would take seconds, so it shrinks first.
    filler = host.disk / "filler"
    disk = os.statvfs(host.disk)
    run("mount", "-o", f"remount,size={(disk.f_blocks - disk.f_bavail) * disk.f_frsize + (16 << 20)}", host.disk)
    left = os.statvfs(host.disk).f_bavail * disk.f_frsize
    subprocess.run(["fallocate", "-l", str(left), filler], check=False, capture_output=True)
    time.sleep(seconds)
    filler.unlink()
    run("mount", "-o", f"remount,size={disk.f_blocks * disk.f_frsize}", host.disk)


@fault("stopped in order, and started again", (1, 2), ON_MASTERS + ON_BALANCERS)
def restart(cluster, host, seconds):
    host.stop()
    time.sleep(seconds)
    host.start_again()


@fault("all masters, one after the other", (1, 2), ("masters",))
def rolling_restart(cluster, host, seconds):
    for master in cluster.masters:
        restart(cluster, master, seconds)
        cluster.wait_healthy()
