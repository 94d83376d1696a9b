#!/usr/bin/env python3
"""coxctl cluster chaos finds violations that are planted in its cluster. readme_test.py has a run without any."""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from harness import COXCTL, COXSWAIN, Skip, contains, equal, eventually, kubectl, main, run, scratch

NOBODY = 65534
faults_of_seed_7 = []
# A shell's background job ignores it, and so would our children.
signal.signal(signal.SIGINT, signal.default_int_handler)


def start(*flags, program=COXCTL, **options):
    """The process, and its directory for temporary files."""
    temporary = pathlib.Path(tempfile.mkdtemp(dir=scratch()))
    temporary.chmod(0o777)
    command = [program, "cluster", "chaos", "--seed", "7", *flags]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    return subprocess.Popen(command, env={"TMPDIR": temporary}, **pipes, **options), temporary


def processes_in(directory):
    return run("pgrep", "-f", directory, check=False)[1].split()


def it_needs_no_root_and_leaves_nothing():
    os.chmod(scratch(), 0o755)
    for program in COXCTL, COXSWAIN:
        shutil.copy(program, scratch())
    user = {"user": NOBODY, "group": NOBODY} if os.getuid() == 0 else {}
    chaos, temporary = start("--duration", "0", "-o", "json", program=f"{scratch()}/coxctl", **user)
    output, errors = chaos.communicate(timeout=200)
    equal(chaos.returncode, 0, output + errors)
    report = json.loads(output)
    equal((report["seed"], report["passed"], len(report["faults"])), (7, True, 1))
    faults_of_seed_7.extend((fault["action"], fault["role"]) for fault in report["faults"])
    equal((os.listdir(temporary), processes_in(temporary)), ([], []))


def an_interruption_leaves_nothing():
    chaos, temporary = start("--duration", "10m")
    contains(chaos.stdout.readline(), "FAULT")
    equal(tuple(chaos.stdout.readline().split()[:2]), faults_of_seed_7[0], "the seed repeats the faults")
    chaos.send_signal(signal.SIGINT)
    chaos.communicate(timeout=60)
    eventually("all is removed", lambda: not os.listdir(temporary) and not processes_in(temporary))


def planted_violations_are_found():
    chaos, temporary = start("--duration", "20s", "-o", "json")
    while "FAULT" not in (line := chaos.stderr.readline()):
        equal(bool(line), True, "it prints a fault")
    [cluster] = temporary.iterdir()

    def patch(kind, name, change):
        config = str(cluster / "admin.kubeconfig")
        eventually(name, lambda: kubectl("patch", kind, name, "--type=merge", "-p", json.dumps(change), config=config))

    # As if the increments so far were lost.
    patch("configmap", "chaos-1-0", {"data": {"count": "-1"}})
    # As if the controller had stopped.
    patch("deployment", "web", {"spec": {"paused": True}})
    # Values that no client of the test has written. One of its clients reads one before the next write.
    for number in range(40):
        run(COXCTL, "put", f"chaos-1/{number % 5}", "planted", "--cluster", cluster, check=False)

    output, errors = chaos.communicate(timeout=400)
    report = json.loads(output)
    equal((chaos.returncode, report["passed"]), (1, False), errors)
    failed = {name: "\n".join(check["violations"]) for name, check in report["checks"].items() if not check["passed"]}
    equal(sorted(failed), ["deployment", "durability", "linearizability"], failed)
    contains(failed["linearizability"], "the key chaos-1/")
    contains(failed["linearizability"], "the key chaos-1-0 is not linearizable")
    contains(failed["durability"], "had been acknowledged before this read")
    equal([str(path) for path in temporary.iterdir()], [report["evidence"]])
    equal(sorted(os.listdir(report["evidence"])), ["m1.log", "m2.log", "m3.log", "operations.txt"])


def a_test_that_cannot_start_is_no_violation():
    for flags, env, message in (("--duration", "10"), {}, "--duration"), ((), {"TMPDIR": "/missing"}, "TMPDIR"):
        code, output = run(COXCTL, "cluster", "chaos", *flags, env=env, check=False)
        equal((code, message in output), (2, True), output)
    if os.getuid() != 0:
        raise Skip("mounting a small disk needs root")
    script = f"mount -t tmpfs -o size=1m none $TMPDIR && exec {COXCTL} cluster chaos"
    code, output = run("unshare", "-m", "sh", "-c", script, env={"TMPDIR": scratch()}, check=False)
    equal((code, "has 1 MiB of free space" in output), (2, True), output)


main(
    [
        it_needs_no_root_and_leaves_nothing,
        an_interruption_leaves_nothing,
        planted_violations_are_found,
        a_test_that_cannot_start_is_no_violation,
    ]
)
