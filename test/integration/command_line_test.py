#!/usr/bin/env python3
"""What the programs say to bad input: the flag, key or file is named, and nothing is lost."""
import functools
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import time

from harness import COXCTL, COXSWAIN, Cluster, contains, equal, eventually, free_port, main, run
from tools.generate_reference import read_commands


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


def an_empty_switch_is_an_error() -> None:
    with tempfile.TemporaryDirectory() as directory:
        config, etcd = pathlib.Path(directory, "c.yaml"), pathlib.Path(directory, "etcd")
        etcd.symlink_to(COXSWAIN)
        config.write_text('unsafe-no-fsync: ""\n')
        for command in (
            [COXSWAIN, "store", "--config", config],
            [COXSWAIN, "store", "--unsafe-no-fsync="],
            [COXSWAIN, "server", "--no-anonymous-auth="],
            [COXSWAIN, "server", "--anonymous-auth="],
            [etcd, "--config-file", config],
            [COXCTL, "del", "k", "--prefix="],
            [COXCTL, "init", "--dry-run", "--dir", directory + "/host", "--set", 'unsafe-no-fsync: ""'],
        ):
            code, text = run(*command, check=False, timeout=20)
            equal((code != 0, "expected true or false" in text), (True, True), f"{command}: {text}")
    # The next flag is not its value.
    refused([COXSWAIN, "store", "--snapshot-keep=", "--insecure"], 'expected a whole number, not ""')


def deleting_a_cluster_needs_force() -> None:
    cluster = one_member()
    coxctl = [COXCTL, "--cluster", cluster.dir]
    refused([*coxctl, "del", "--prefix", ""], "all keys", "--force")
    refused([*coxctl, "txn", "--else", 'del "" --from-key'], "all keys", "--force")
    for start in "/", "z":
        refused([*coxctl, "del", start, "--from-key"], "has no end", "--force")
        refused([*coxctl, "txn", "--then", f"del {start} --from-key"], "has no end", "--force")
    equal(cluster.coxctl("del", "z", "--from-key", "--force"), "0\n")
    cluster.coxctl("put", "/other/masterleases/192.0.2.1", "")
    for words in ("/ --prefix", "/registry/pods/ --prefix", "/coxswain/ --prefix", ". z", "/other/pods --prefix"):
        refused([*coxctl, "del", *words.split()], "running control plane", "--force")
        refused([*coxctl, "txn", "--then", "del " + words], "running control plane", "--force")
    for words in ("/registry/pods/default/one", "app/ --prefix", "/app --prefix", "/registry/pods/ --prefix --force"):
        equal(cluster.coxctl("del", *words.split()), "0\n")
    contains(cluster.coxctl("txn", "--force", "--then", "del /other --prefix"), '"deleted":1')


def a_member_is_found_after_its_log_was_archived() -> None:
    cluster = one_member()
    pid = cluster.status()["members"][0]["pid"]
    os.rename(cluster.dir + "/m1/log", cluster.root + "/archived")
    equal(cluster.status()["members"][0]["pid"], pid)
    os.rename(cluster.root + "/archived", cluster.dir + "/m1/log")


def local_clusters_leave_the_host_of_the_environment_alone() -> None:
    with tempfile.TemporaryDirectory() as root:
        variables = {"COXSWAIN_HOST_DIR": root + "/host", "COXSWAIN_EVENT_TTL": "7h"}
        script = 'echo "$COXSWAIN_EVENT_TTL"; curl -s "$(sed -n "s/ *server: //p" "$KUBECONFIG")/flagz"'
        shown = run(COXCTL, "cluster", "run", "--insecure", "--hollow-nodes=0", "--", "sh", "-c", script, env=variables)
        equal(shown.split()[0], "7h", "the command keeps its variables")
        equal(re.findall(r"event-ttl\W+(\w+)", shown), ["1h"])
        up = ("cluster", "up", "--members=1", "--insecure", "--cluster", root + "/c")
        try:
            run(COXCTL, *up, env=variables)
        finally:
            run(COXCTL, "cluster", "down", "--cluster", root + "/c")
        equal(os.listdir(root), ["c"])


def up_rejects_a_flag_that_it_would_not_apply() -> None:
    up = [COXCTL, "cluster", "up", "--cluster", one_member().dir]
    run(*up, "--members=1", "--insecure", "--hollow-nodes=0", "--set", "name: m1")
    for flag in ("--members=3", "--haproxy", "--separate", "--hollow-nodes=2", "--set=event-ttl: 2h"):
        refused([*up, flag], flag.split("=")[0] + " would not be applied")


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
    contains(run(COXCTL, "help", "init"), "Examples:\n  # Create a cluster that also runs pods on this host.\n  coxctl init --worker\n")
    equal(run(COXCTL, "version"), run(COXCTL, "--version"))
    refused([COXCTL], "Set up:")
    refused([COXCTL, "stauts"], '"stauts"', "Did you mean status?")
    refused([COXCTL, "token", "craete"], "Did you mean create?")
    refused([COXCTL, "simulate"], "coxswain simulate")
    refused([COXCTL, "init", "--dry-run", "--wroker"], "Did you mean --worker?")
    refused([COXCTL, "init", "--dry-run", "--pod-network-cidr=10.0.0.0/8"], '--set "cluster-cidr')
    refused([COXSWAIN, "init"], "coxctl init")


def slips_have_one_form_and_one_exit_code() -> None:
    for line, message in {
        "coxctl stauts": 'coxctl: unknown command "stauts". Did you mean status?',
        "coxctl get x --prefxi": 'coxctl get: unknown flag "--prefxi". Did you mean --prefix?',
        "coxctl get x --pasword=secret": 'coxctl get: unknown flag "--pasword". Did you mean --password?',
        "coxctl put a b c d": 'coxctl put: unexpected argument "c"',
        "coxctl get x --limit": "coxctl get: --limit needs a value",
        "coxctl get x --limit many": 'coxctl get: --limit: invalid value "many"',
        "coxctl kubeconfig create": "coxctl kubeconfig create: --user is required",
        "coxctl doctor --timeuot 1s": 'coxctl doctor: unknown flag "--timeuot". Did you mean --timeout?',
        "coxctl completion csh": "coxctl: completion needs bash, zsh or fish",
        "coxswain serve": 'coxswain: unknown command "serve". Did you mean server?',
        "coxswain server --datadir x": 'coxswain server: unknown flag "--datadir". Did you mean --data-dir?',
        "coxswain store --heartbeat-ms soon": 'coxswain store: --heartbeat-ms: expected a whole number, not "soon"',
        "coxswain translate-flags": "coxswain translate-flags: give the command line of an upstream program",
        "coxswain simulate --sed 1": 'coxswain simulate: unknown flag "--sed". Did you mean --seed?',
        "coxswain simulate": "coxswain simulate: give a scenario file, or run: coxswain simulate check CLUSTER",
        "coxswain simulate check": "coxswain simulate check: give a dump, - for standard input, or --kubeconfig",
    }.items():
        program, *words = line.split()
        code = 2 if words[0] == "simulate" else 64  # docs/command-line.md has the reason
        expected = f"{message}\nRun {message.partition(':')[0]} --help for its usage and examples.\n"
        equal(run(COXCTL if program == "coxctl" else COXSWAIN, *words, check=False), (code, expected), line)
    equal([run(*line, check=False)[0] for line in ([COXCTL], [COXCTL, "token"], [COXSWAIN])], [64] * 3)
    equal("coxctl " + json.loads(run(COXCTL, "version", "-o", "json"))["version"], run(COXCTL, "--version").strip())


def each_command_has_a_valid_example() -> None:
    for program in COXCTL, COXSWAIN:
        commands = read_commands(program)
        for name, command in commands.items():
            lines = [line for line in command.examples if not line.startswith("#")]
            equal(bool(lines), True, f"{name} has an example")
            if name.count(" ") == 0 or name.endswith("translate-flags"):
                continue
            flags = {one: flag for flag in command.flags for one in flag.names.split(", ")}
            arguments = [one for one in flags if not one.startswith("-")]
            for line in lines:
                words = shlex.split(re.split(" -- | [<>]", line.removeprefix(name))[0])
                if words and f"{name} {words[0]}" in commands:
                    continue
                given, rest = set(), iter(arguments)
                while words:
                    word = words.pop(0)
                    flag = flags.get(word if word.startswith("-") else next(rest, ""))
                    equal(flag is not None, True, f"{word} in {line}")
                    given.add(flag)
                    words = words[bool(flag.value) :]
                equal({flag.names for flag in command.flags if "(required)" in flag.help and flag not in given}, set(), line)


def help_fits_the_terminal() -> None:
    for line in [COXSWAIN], [COXSWAIN, "server"], [COXSWAIN, "simulate", "check"], [COXCTL, "restore"], [COXCTL, "separate"]:
        text = run(*line, "--help")
        contains(text, "\nExamples:\n  ")
        equal([one for one in text.splitlines() if len(one) > 100], [])


def members_are_completed() -> None:
    def completions(*words: str, **variables: str) -> list[str]:
        return [line.split("\t")[0] for line in run(COXCTL, "__complete", *words, env=variables).splitlines()]

    cluster = one_member()
    equal(completions("cluster", "kill-member", "--dir", cluster.dir, ""), ["leader", "m1"])
    equal(completions("cluster", "stop-member", "m", COXCTL_CLUSTER_DIR=cluster.dir), ["m1"])
    equal(completions("move-leader", f"--cluster={cluster.dir}", "", COXCTL_USER="prompted"), ["m1"])
    host, port = json.loads(cluster.coxctl("status", "-o", "json"))["members"][0]["endpoint"].split(":")
    equal(completions("member", "change", "--endpoints", host, ":", port, "--remove", ""), ["m1"], "as bash splits it")
    equal(completions("member", "remove", "--endpoints", f"127.0.0.1:{free_port()}", ""), [])


def status_is_a_table_on_a_terminal() -> None:
    cluster = one_member()
    head, row = run("script", "-qec", f"{COXCTL} status --cluster {cluster.dir}", os.devnull, stdin="").splitlines()
    equal(row.index("leader"), head.index("ROLE"))
    contains(cluster.coxctl("status"), "leader=true")


main([coxctl_helps_with_slips, slips_have_one_form_and_one_exit_code, each_command_has_a_valid_example, help_fits_the_terminal, members_are_completed,
      an_empty_switch_is_an_error, up_rejects_a_flag_that_it_would_not_apply,
      local_clusters_leave_the_host_of_the_environment_alone,
      a_member_is_found_after_its_log_was_archived,
      deleting_a_cluster_needs_force,
      bad_flags_are_named, unknown_keys_of_the_configuration_are_named, a_directory_with_something_in_it_is_left_alone,
      status_is_a_table_on_a_terminal, another_process_with_a_members_old_pid_is_left_alone, every_address_is_a_place_to_listen_and_none_to_be_found_at,
      a_health_port_does_not_take_the_port_of_a_member_that_is_down, help_tells_every_command])
