#!/usr/bin/env python3
"""What the programs say to bad input: the flag, key or file is named, and nothing is lost."""
import functools
import os
import re
import subprocess
import tempfile
import time

from harness import COXCTL, COXSWAIN, Cluster, contains, equal, eventually, free_port, main, run


def refused(command, *words):
    code, text = run(*command, check=False)
    equal(code != 0, True, " ".join(command))
    for word in words:
        contains(text, word)


@functools.cache
def one_member():
    return Cluster("--members", "1", "--insecure")


def bad_flags_are_named():
    refused([COXSWAIN, "serve"], "serve")
    refused([COXSWAIN, "server", "--no-such-flag"], "--no-such-flag")
    refused([COXSWAIN, "server"], "--ca-file")
    refused([COXSWAIN, "server", "--insecure", "--listen-api", "0.0.0.0:6443"], "--listen-api", "loopback")
    refused([COXSWAIN, "server", "--insecure", "--heartbeat-ms", "1000"], "--election-ms")
    refused([COXSWAIN, "server", "--insecure", "--initial-cluster", "a=http://127.0.0.1:1"], "--initial-cluster", "default")
    refused([COXSWAIN, "apiserver", "--insecure"], "--store")
    refused([COXSWAIN, "server", "--insecure", "--etcd-compaction-interval", "soon"], "--etcd-compaction-interval", "soon")
    refused([COXSWAIN, "store", "--auto-tls", "--ca-file", "x"], "--auto-tls", "--ca-file")
    refused([COXCTL, "status"], "--cluster", "--endpoints")
    refused([COXCTL, "cluster", "up", "--dir", "/tmp/never-made", "--members", "2"], "--members")


def unknown_keys_of_the_configuration_are_named():
    with tempfile.TemporaryDirectory() as directory:
        path = os.path.join(directory, "c.yaml")
        with open(path, "w") as f:
            f.write("insecure: true\nlisten-apy: 127.0.0.1:1\n")
        refused([COXSWAIN, "server", "--config", path], "listen-apy")
        with open(path, "w") as f:
            f.write("insecure: true\nheartbeat-ms: soon\n")
        refused([COXSWAIN, "server", "--config", path], "heartbeat-ms")


def a_directory_with_something_in_it_is_left_alone():
    with tempfile.TemporaryDirectory() as directory:
        with open(os.path.join(directory, "precious"), "w") as f:
            f.write("x")
        refused([COXCTL, "cluster", "up", "--dir", directory], directory)
        equal(os.listdir(directory), ["precious"])


def another_process_with_a_members_old_pid_is_left_alone():
    cluster = one_member()
    # With a slash, as a shell completes it, it is the same cluster.
    equal(run(COXCTL, "cluster", "kill-member", "leader", "--dir", cluster.dir + "/").strip(), "m1")
    stranger = subprocess.Popen(["sleep", "60"])
    try:
        with open(cluster.dir + "/m1/pid", "w") as f:
            f.write(f"{stranger.pid}\n")
        equal(cluster.status()["members"][0]["pid"], 0)
        cluster.cluster("up")
        equal(cluster.healthy(), True)
        cluster.cluster("down")
        equal(stranger.poll(), None, "the stranger")
    finally:
        stranger.kill()
        stranger.wait()


def every_address_is_a_place_to_listen_and_none_to_be_found_at():
    ports = [free_port() for _ in range(3)]
    with tempfile.TemporaryDirectory() as directory:
        store = subprocess.Popen([COXSWAIN, "store", "--auto-tls", "--data-dir", directory, "--listen-client", f"0.0.0.0:{ports[0]},127.0.0.1:{ports[1]}",
                                  "--listen-peer", f"127.0.0.1:{ports[2]}"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

        def members(port):
            return run(COXCTL, "member", "list", "--endpoints", f"127.0.0.1:{port}", "--cacert", directory + "/auto-tls/ca.crt")
        try:
            eventually("it answers", lambda: store.poll() is not None or f":{ports[0]}" in members(ports[0]), seconds=15)
            if store.poll() is not None:
                return contains(store.stdout.read(), "--advertise-client is needed")  # a host that has no address
            equal("0.0.0.0" in members(ports[1]), False)
            code, text = run(COXCTL, "member", "list", "--endpoints", f"127.0.0.1:{ports[0]}", check=False)
            equal(code, 1)
            contains(text, "--cacert")
        finally:
            store.terminate()
            store.wait(20)


def a_health_port_does_not_take_the_port_of_a_member_that_is_down():
    c = Cluster("--members", 3, "--base-port", 10251)  # m2 serves the API on 10257
    c.cluster("kill-member", "m2")
    c.cluster("kill-member", "m1")
    c.cluster("start-member", "m1")
    eventually("m1 is back", lambda: c.status()["members"][0]["healthy"], pause=0.5)
    time.sleep(2)  # for its controllers to start
    c.cluster("start-member", "m2")
    eventually("m2 is back", c.healthy, seconds=15, pause=0.5)
    c.close()


def help_tells_every_command():
    text = run(COXSWAIN, "--help")
    for command in ("server", "store", "apiserver", "scheduler", "controllers", "hollow-nodes"):
        contains(text, command)
        contains(run(COXSWAIN, command, "--help"), "--log-level")


def coxctl_helps_with_slips() -> None:
    text = run(COXCTL, "help")
    equal(max(map(len, text.splitlines())) <= 100, True, text)
    services = text.split("Run by services:")[1].split("Examples:")[0]
    equal(sorted(re.findall(r"^  (\S+)", services, re.M)), ["configure-service", "vip", "wake-clients", "worker"])
    contains(run(COXCTL, "help", "init"), "Examples:\n  coxctl init --worker")
    equal(run(COXCTL, "version"), run(COXCTL, "--version"))
    refused([COXCTL], "Set up:")
    refused([COXCTL, "stauts"], '"stauts"', "Did you mean status?")
    refused([COXCTL, "token", "craete"], "Did you mean create?")
    refused([COXCTL, "simulate"], "coxswain simulate")
    refused([COXCTL, "init", "--dry-run", "--wroker"], "Did you mean --worker?")
    refused([COXCTL, "init", "--dry-run", "--pod-network-cidr=10.0.0.0/8"], '--set "cluster-cidr')
    refused([COXSWAIN, "init"], "coxctl init")


def status_is_a_table_on_a_terminal() -> None:
    cluster = one_member()
    head, row = run("script", "-qec", f"{COXCTL} status --cluster {cluster.dir}", os.devnull, stdin="").splitlines()
    equal(row.index("leader"), head.index("ROLE"))
    contains(cluster.coxctl("status"), "leader=true")


main([coxctl_helps_with_slips, bad_flags_are_named, unknown_keys_of_the_configuration_are_named, a_directory_with_something_in_it_is_left_alone,
      status_is_a_table_on_a_terminal, another_process_with_a_members_old_pid_is_left_alone, every_address_is_a_place_to_listen_and_none_to_be_found_at,
      a_health_port_does_not_take_the_port_of_a_member_that_is_down, help_tells_every_command])
