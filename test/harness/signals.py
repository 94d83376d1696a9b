"""Signals whose effect a test must be able to count on."""

import os
import pathlib
import signal

from harness.checks import eventually


def pause(pid: int) -> None:
    """Returns once every thread has stopped. On a busy machine, they run on for a while after SIGSTOP is sent."""
    os.kill(pid, signal.SIGSTOP)

    def has_stopped() -> bool:
        try:
            stats = [path.read_text() for path in pathlib.Path(f"/proc/{pid}/task").glob("*/stat")]
        except OSError:  # a thread has ended meanwhile
            return False
        return all(stat.rpartition(")")[2].split()[0] == "T" for stat in stats)

    eventually(f"process {pid} stops", has_stopped, pause=0.002)
