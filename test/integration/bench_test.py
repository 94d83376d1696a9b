#!/usr/bin/env python3
"""coxctl bench reports what the servers did, and leaves no key behind."""

import json
import os
import pty
import re
import signal
import ssl
import subprocess
import tempfile
import time
import urllib.request

from harness import COXCTL, Cluster, contains, equal, eventually, main, run, scratch

cluster = Cluster()
status = cluster.status()
tls = ssl.create_default_context(cafile=status["ca"])
tls.load_cert_chain(status["cert"], status["key"])


def keys():
    return cluster.coxctl("list", "coxctl-bench").split()


def metric(pattern):
    pages = (urllib.request.urlopen(m["client"] + "/metrics", context=tls).read().decode() for m in status["members"])
    return [sum(map(float, re.findall(rf"^{pattern} (\S+)", page, re.M))) for page in pages]


def handled(method):
    return metric(rf'grpc_server_handled_total{{(?=.*grpc_code="OK")(?=.*grpc_method="{method}").*}}')


def rows(*flags):
    [target] = json.loads(cluster.coxctl("bench", "-o", "json", *flags))["targets"]
    equal((target["members"], target["tls"]), (3, True))
    return target["rows"]


def the_counts_are_those_of_the_servers():
    cluster.coxctl("put", "coxctl-bench/own", "x")
    puts, gets = handled("Put"), handled("Range")
    measured = rows("--operations", "300", "--clients", "1,20", "--watchers", "5", "--threads", "1")
    expected = [(w, c, n) for w, n in (("put", 300), ("get", 300), ("watch", 1500)) for c in (1, 20)]
    equal([(row["workload"], row["clients"], row["count"]) for row in measured], expected)
    equal(
        [after - before for before, after in zip(puts, handled("Put"), strict=True)], [400] * 3, "each member's share"
    )
    equal(sum(handled("Range")) - sum(gets), 600 + 6 * 12, "the gets, and one to open each connection of each row")
    for row in measured:
        latencies = list(row["latency_ms"].values())
        equal((0 < latencies[0], latencies), (True, sorted(latencies)))
        equal(latencies[-1] <= 1000 * row["seconds"], True, row)
        equal(round(row["per_second"] * row["seconds"]), row["count"])
        equal(sum(row["series"]["count"]), row["count"])
        equal(sum(count for _, count in row["histogram"]), row["count"] + row["held_back"])
        equal((row["errors"], row["server_cpu_us"] >= 0), ({}, True))
    equal(keys(), ["coxctl-bench/own"])
    cluster.coxctl("del", "coxctl-bench/own")


def puts_alone_have_the_watchers_that_are_asked_for():
    streams = 'grpc_server_started_total{.*grpc_method="Watch".*}'
    before = sum(metric(streams))
    rows("put", "--operations", "30", "--clients", "1", "--watchers", "4")
    equal(sum(metric(streams)) - before, 4)


def a_member_under_two_names_counts_once():
    address = status["members"][0]["client"]
    flags = "--cacert", status["ca"], "--cert", status["cert"], "--key-file", status["key"], "--clients", "5"
    endpoints = f"{address},{address.replace('127.0.0.1', 'localhost')}"
    before = metric("process_cpu_seconds_total")[0]
    output = run(COXCTL, "bench", "get", "--endpoints", endpoints, "--duration", "1s", "-o", "json", *flags)
    results = json.loads(output)
    [row] = results["targets"][0]["rows"]
    used = metric("process_cpu_seconds_total")[0] - before
    equal(0 < row["server_cpu_us"] * row["count"] / 1e6 <= used + 0.01, True, (row["server_cpu_us"], used))
    contains(" ".join(results["notes"]), "only 1 of its 3 members")


def a_timed_row_puts_as_many_distinct_keys_as_it_reports():
    [row] = rows("put", "--duration", "200ms", "--clients", "3", "--batch", "7", "--keep")
    equal((len(keys()), row["count"] % 7), (row["count"], 0))
    cluster.coxctl("del", "--prefix", "coxctl-bench/")


def every_preset_runs_on_a_schedule():
    presets = [f"ycsb-{letter}" for letter in "abcdef"] + ["queue", "locks", "kubernetes"]
    flags = "--rate", "200", "--duration", "200ms", "--warmup", "50ms", "--keys", "50", "--timeout-ms", "60000"
    measured = rows(*presets, *flags)
    equal([(row["workload"], row["count"], row["warmup_count"]) for row in measured], [(p, 40, 10) for p in presets])
    equal(("event" in measured[-1]["operations"], keys()), (True, []))


def a_search_prints_its_steps():
    table = cluster.coxctl("bench", "get", "--p99", "1ns", "--duration", "20ms", "--keys", "1", "--clients", "2")
    steps = re.findall(r"^get +(\S+) .* (\S+)$", table.split("The highest rate")[0], re.M)
    equal((steps[0][0], {holds for _, holds in steps[1:]}, table.split()[-2:]), ("peak", {"no"}, ["get", "none"]))


def the_api_is_measured_through_a_kubeconfig():
    flags = "--operations", "20", "--clients", "3", "--keys", "5", "--watchers", "2", "-o", "json"
    [target] = json.loads(run(COXCTL, "bench", "api", "--kubeconfig", status["kubeconfig"], *flags))["targets"]
    counts = [(row["workload"], row["count"], row["misses"], row["errors"]) for row in target["rows"]]
    equal(
        counts, [(f"api-{verb}", 40 if verb == "watch" else 20, 0, {}) for verb in ("get", "list", "create", "watch")]
    )
    equal(cluster.kubectl("get", "configmaps", "-l", "coxctl-bench", "-o", "name"), "")


def pods_start_only_on_a_temporary_cluster():
    code, output = cluster.coxctl("bench", "pods", check=False)
    equal((code, "only on a temporary cluster" in output), (1, True), output)
    flags = "--nodes", "1", "--operations", "12", "--clients", "1,2", "-o", "json"
    [target] = json.loads(run(COXCTL, "bench", "pods", *flags, env={"TMPDIR": scratch()}))["targets"]
    equal([(row["count"], row["errors"]) for row in target["rows"]], [(12, {})] * 2)


def many_keys_are_removed_in_slices():
    deletions = sum(handled("DeleteRange"))
    rows("put", "--operations", "10001", "--clients", "4", "--batch", "100", "--value-bytes", "0")
    equal((keys(), sum(handled("DeleteRange")) - deletions), ([], 3))


def start(*flags, **options):
    bench = subprocess.Popen([COXCTL, "bench", "--duration", "10m", "--clients", "2", *flags], **options)
    eventually("the first keys", keys)
    return bench


def an_interruption_prints_the_row_and_removes_the_keys():
    for workload, number in ("put", signal.SIGINT), ("watch", signal.SIGTERM):
        bench = start(workload, "--cluster", cluster.dir, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        bench.send_signal(number)
        table, errors = bench.communicate(timeout=60)
        contains(errors, "interrupted")
        equal((bench.returncode, table.splitlines()[-1].split()[:2], keys()), (1, [workload, "2"], []))


def a_terminal_shows_progress_and_may_go_away():
    ours, theirs = pty.openpty()
    bench = start("put", "--cluster", cluster.dir, stdout=theirs, stderr=theirs)
    shown = b""
    while not re.search(rb"\r\S*Measuring put with 2 clients on \S+: [1-9]", shown):
        shown += os.read(ours, 4096)
    os.close(ours)
    bench.send_signal(signal.SIGHUP)
    bench.wait(60)
    equal(keys(), [])


def a_member_that_hangs_costs_errors_and_shows_in_the_latency():
    follower = next(member for member in cluster.status()["members"][1:] if not member["leader"])
    flags = "--cluster", cluster.dir, "--timeout-ms", "2000", "-o", "json"
    bench = start("put", *flags, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    os.kill(follower["pid"], signal.SIGSTOP)
    time.sleep(3)
    bench.send_signal(signal.SIGINT)
    report, errors = bench.communicate(timeout=100)
    os.kill(follower["pid"], signal.SIGCONT)
    [row] = json.loads(report)["targets"][0]["rows"]
    equal((row["errors"]["DeadlineExceeded"]["count"] > 0, row["latency_ms"]["p99"] > 1000), (True, True), errors)
    eventually("the member is back", cluster.healthy)
    cluster.coxctl(*re.search(r"remove them with coxctl (del --prefix \S+/)", errors)[1].split())


def a_dead_member_does_not_stop_it():
    bench = start(
        "watch", "--cluster", cluster.dir, "--rate", "50", stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    cluster.coxctl("cluster", "kill-member", "leader")
    eventually("more keys", lambda seen=[]: seen.append(len(keys())) or seen[-1] > seen[0] + 20)
    bench.send_signal(signal.SIGINT)
    contains(bench.communicate(timeout=100)[0], "RATE/S")
    [row] = rows("put", "--operations", "50", "--clients", "2", "--timeout-ms", "2000")
    equal((row["count"] > 25, keys()), (True, []), row["errors"])
    notes = json.loads(cluster.coxctl("bench", "get", "--operations", "5", "-o", "json"))["notes"]
    contains(" ".join(notes), "only 2 of its 3 members")


def a_rejected_request_is_no_result():
    code, output = cluster.coxctl("bench", "put", "--value-bytes", "10000000", "--clients", "1", check=False)
    equal((code, "RATE" in output, "make room" in output), (1, False, False), output)
    code, output = run(COXCTL, "bench", "--versus", "127.0.0.1:1", "--timeout-ms", "300", check=False)
    equal((code, "coxctl: --versus: 127.0.0.1:1" in output, "Starting" in output), (1, True, False), output)


def a_flag_that_would_do_nothing_is_rejected():
    for flags in (
        ("--rate", "nan"),
        ("--mix", ""),
        ("ycsb-a", "--batch", "2"),
        ("--nodes", "2"),
        ("pods", "--watchers", "2"),
        ("--user", "a:b"),
        ("put", "api"),
        ("--p99", "10"),
        ("--report", scratch()),
    ):
        code, output = run(COXCTL, "bench", *flags, check=False)
        equal((code != 0, "Starting" in output, output.startswith("coxctl")), (True, False, True), output)


def a_full_datastore_is_reported_with_its_cure():
    small = Cluster("--members", "1", "--insecure", "--set", "quota-backend-bytes: 1000000")
    flags = "--operations", "1000", "--value-bytes", "100000", "--clients", "1"
    code, output = small.coxctl("bench", "put", *flags, check=False)
    equal(code, 1, output)
    contains(output, "database space exceeded. It now rejects all puts. To make room, run coxctl compact")
    small.close()


def a_temporary_cluster_is_compared_and_removed():
    flags = "get", "--operations", "50", "--clients", "2", "--value-bytes", "1", "--batch", "100"
    directory = tempfile.mkdtemp(dir=scratch())
    variables = {"TMPDIR": directory, "COXCTL_CLUSTER_DIR": cluster.dir, "COXCTL_ENDPOINTS": "127.0.0.1:1"}
    table = run(COXCTL, "bench", *flags, "--versus", cluster.dir, env=variables).splitlines()
    equal(table[0], "A: the temporary cluster, 3 members, with TLS")
    contains(table[1], status["members"][0]["client"].removeprefix("https://"))
    cells = table[3].replace(",", "").split()
    equal(abs(float(cells[2]) / float(cells[7]) / float(cells[12]) - 1) < 0.1, True, table)
    equal((keys(), os.listdir(directory)), ([], []))


main(
    [
        the_counts_are_those_of_the_servers,
        puts_alone_have_the_watchers_that_are_asked_for,
        a_member_under_two_names_counts_once,
        a_timed_row_puts_as_many_distinct_keys_as_it_reports,
        every_preset_runs_on_a_schedule,
        a_search_prints_its_steps,
        the_api_is_measured_through_a_kubeconfig,
        pods_start_only_on_a_temporary_cluster,
        many_keys_are_removed_in_slices,
        an_interruption_prints_the_row_and_removes_the_keys,
        a_terminal_shows_progress_and_may_go_away,
        a_rejected_request_is_no_result,
        a_flag_that_would_do_nothing_is_rejected,
        a_full_datastore_is_reported_with_its_cure,
        a_temporary_cluster_is_compared_and_removed,
        a_member_that_hangs_costs_errors_and_shows_in_the_latency,
        a_dead_member_does_not_stop_it,
    ]
)
