#!/usr/bin/env python3
"""coxctl bench reports what the servers did, and leaves no key behind."""

import json
import os
import pty
import re
import signal
import ssl
import subprocess
import urllib.request

from harness import COXCTL, Cluster, contains, equal, eventually, main, run, scratch

cluster = Cluster()
status = cluster.status()
tls = ssl.create_default_context(cafile=status["ca"])
tls.load_cert_chain(status["cert"], status["key"])


def keys():
    return cluster.coxctl("list", "coxctl-bench").split()


def handled(method):
    pages = (urllib.request.urlopen(m["client"] + "/metrics", context=tls).read().decode() for m in status["members"])
    pattern = rf'^grpc_server_handled_total{{(?=.*grpc_code="OK")(?=.*grpc_method="{method}").*}} (\S+)'
    return [sum(map(float, re.findall(pattern, page, re.M))) for page in pages]


def rows(*flags):
    [target] = json.loads(cluster.coxctl("bench", "-o", "json", *flags))["targets"]
    equal((target["members"], target["tls"]), (3, True))
    return target["rows"]


def the_counts_are_those_of_the_servers():
    cluster.coxctl("put", "coxctl-bench/own", "x")
    puts, gets = handled("Put"), handled("Range")
    measured = rows("--operations", "300", "--clients", "1,20", "--watchers", "5")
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
    equal(keys(), ["coxctl-bench/own"])
    cluster.coxctl("del", "coxctl-bench/own")


def a_timed_row_puts_as_many_distinct_keys_as_it_reports():
    [row] = rows("put", "--duration", "200ms", "--clients", "3", "--batch", "7", "--keep")
    equal((len(keys()), row["count"] % 7), (row["count"], 0))
    cluster.coxctl("del", "--prefix", "coxctl-bench/")


def many_keys_are_removed_in_slices():
    deletions = sum(handled("DeleteRange"))
    rows("put", "--operations", "10001", "--clients", "4", "--batch", "100", "--value-bytes", "0")
    equal((keys(), sum(handled("DeleteRange")) - deletions), ([], 3))


def start(*flags, **options):
    bench = subprocess.Popen([COXCTL, "bench", "--duration", "10m", "--clients", "2", *flags], **options)
    eventually("the first keys", keys)
    return bench


def an_interruption_removes_the_keys():
    for workload, number in ("put", signal.SIGINT), ("watch", signal.SIGTERM):
        bench = start(workload, "--cluster", cluster.dir, stderr=subprocess.PIPE, text=True)
        bench.send_signal(number)
        contains(bench.communicate(timeout=60)[1], "interrupted")
        equal((bench.returncode, keys()), (1, []))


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


def a_put_without_a_response_is_reported():
    follower = next(member for member in cluster.status()["members"][1:] if not member["leader"])
    bench = start("put", "--cluster", cluster.dir, stderr=subprocess.PIPE, text=True)
    os.kill(follower["pid"], signal.SIGSTOP)
    errors = bench.communicate(timeout=100)[1]
    os.kill(follower["pid"], signal.SIGCONT)
    eventually("the member is back", cluster.healthy)
    cluster.coxctl(*re.search(r"remove them with coxctl (del --prefix \S+/)", errors)[1].split())


def a_rejected_request_is_no_result():
    code, output = cluster.coxctl("bench", "put", "--value-bytes", "10000000", "--clients", "1", check=False)
    equal((code, "RATE" in output, "make room" in output), (1, False, False), output)
    code, output = run(COXCTL, "bench", "--versus", "127.0.0.1:1", "--timeout-ms", "300", check=False)
    equal((code, "coxctl: --versus: 127.0.0.1:1" in output, "Starting" in output), (1, True, False), output)


def a_full_datastore_is_reported_with_its_cure():
    small = Cluster("--members", "1", "--insecure", "--set", "quota-backend-bytes: 1000000")
    flags = "--operations", "1000", "--value-bytes", "100000", "--clients", "1"
    code, output = small.coxctl("bench", "put", *flags, check=False)
    equal(code, 1, output)
    contains(output, "database space exceeded. It now rejects all puts. To make room, run coxctl compact")
    small.close()


def a_temporary_cluster_is_compared_and_removed():
    flags = "get", "--operations", "50", "--clients", "2", "--value-bytes", "1", "--batch", "100"
    variables = {"TMPDIR": scratch(), "COXCTL_CLUSTER_DIR": cluster.dir, "COXCTL_ENDPOINTS": "127.0.0.1:1"}
    table = run(COXCTL, "bench", *flags, "--versus", cluster.dir, env=variables).splitlines()
    equal(table[0], "A: the temporary cluster, 3 members, with TLS")
    contains(table[1], status["members"][0]["client"].removeprefix("https://"))
    cells = table[3].replace(",", "").split()
    equal(abs(float(cells[2]) / float(cells[6]) / float(cells[10]) - 1) < 0.1, True, table)
    equal((keys(), os.listdir(scratch())), ([], []))


main(
    [
        the_counts_are_those_of_the_servers,
        a_timed_row_puts_as_many_distinct_keys_as_it_reports,
        many_keys_are_removed_in_slices,
        an_interruption_removes_the_keys,
        a_terminal_shows_progress_and_may_go_away,
        a_rejected_request_is_no_result,
        a_full_datastore_is_reported_with_its_cure,
        a_temporary_cluster_is_compared_and_removed,
        a_put_without_a_response_is_reported,
    ]
)
