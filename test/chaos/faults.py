"""What can happen to a host. Each fault begins at once, lasts the seconds that it is given, and is mended when it returns; who it meets is a role, not a name."""
import dataclasses
import os
import subprocess
import time
import typing

import hosts
from cluster import Balancer
from harness import run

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
    hosts.cut([host], hosts.others(host))
    hosts.cut(hosts.others(host), [host])


@fault("kill -9, started again later", (2, 4), ON_MASTERS + ON_BALANCERS)
def kill(cluster, host, seconds):
    host.send("KILL", program(host))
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
    host.send("STOP", program(host))
    time.sleep(seconds)
    host.send("CONT", program(host))


@fault("cut off from everybody", (8, 12), ON_MASTERS + ON_BALANCERS)
def cut_off(cluster, host, seconds):
    isolate(host)
    time.sleep(seconds)
    hosts.mend()


@fault("hears nobody, and is heard", (6, 9), ("leader", "follower", "balancer"))
def deaf(cluster, host, seconds):
    hosts.cut(hosts.others(host), [host])
    time.sleep(seconds)
    hosts.mend()


@fault("hears, and nobody hears it", (6, 9), ("leader", "follower", "balancer"))
def mute(cluster, host, seconds):
    hosts.cut([host], hosts.others(host))
    time.sleep(seconds)
    hosts.mend()


@fault("it and another master do not hear each other; the third hears both", (8, 12), ("leader", "follower"))
def part(cluster, host, seconds):
    other = next(m for m in cluster.masters if m is not host)
    hosts.cut([host], [other])
    hosts.cut([other], [host])
    time.sleep(seconds)
    hosts.mend()


@fault("its link goes for a second, and comes back for two", (9, 12), ("leader", "follower", "balancer"))
def flap(cluster, host, seconds):
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        isolate(host)
        time.sleep(1)
        hosts.mend()
        time.sleep(2)


@fault("50 ms later each way", (8, 10), ("leader", "follower"))
def slow(cluster, host, seconds):
    shape(host, seconds, *SHAPES["slow"])


@fault("2 Mbit/s each way", (8, 10), ("leader",))
def narrow(cluster, host, seconds):
    shape(host, seconds, *SHAPES["narrow"])


# What `tc` makes of a line. Not every kernel has all of it.
SHAPES = {"slow": ("netem", "delay", "50ms"), "narrow": ("tbf", "rate", "2mbit", "burst", "16kb", "latency", "500ms")}


def shape(host, seconds, *how):
    run("tc", "qdisc", "add", "dev", host.name, "root", *how)
    host.run("tc", "qdisc", "add", "dev", "eth0", "root", *how)
    time.sleep(seconds)
    run("tc", "qdisc", "del", "dev", host.name, "root")
    host.run("tc", "qdisc", "del", "dev", "eth0", "root")


def cannot():
    """Faults that this kernel cannot bring about, and why."""
    out = {}
    for name, how in SHAPES.items():
        code, said = run("tc", "qdisc", "add", "dev", "lo", "root", *how, check=False)
        if code == 0:
            run("tc", "qdisc", "del", "dev", "lo", "root")
        else:
            out[name] = f"tc qdisc {how[0]}: {said.strip().splitlines()[0]}"
    return out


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
