#!/usr/bin/env python3
"""Runs a test, and then writes the CPU time of all its processes to standard error, for tools/count_tests.py.

measure_cpu.py COMMAND...
"""

import ctypes
import os
import resource
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def main(command: list[str]) -> int:
    # The servers of a test outlive the commands that start them. They become this process's children, and so count.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    test = os.posix_spawnp(command[0], command, os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    # Meson signals the whole process group, and the test decides when it ends.
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, signal.SIG_IGN)
    while (ended := os.wait())[0] != test:
        pass
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"CPU seconds: {usage.ru_utime + usage.ru_stime:.1f}", file=sys.stderr)
    code = os.waitstatus_to_exitcode(ended[1])
    return code if code >= 0 else 128 - code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
