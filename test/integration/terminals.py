"""Runs a command on a pseudo-terminal."""

import contextlib
import fcntl
import os
import pty
import subprocess
import termios
from collections.abc import Sequence


def on_terminal(*command: str, typed: Sequence[str] = ()) -> str:
    """What the terminal gets, which must be UTF-8. Each line of `typed` follows a prompt."""
    ours, theirs = pty.openpty()
    lines, shown = list(typed), b""
    with subprocess.Popen(
        command,
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509
    ):
        os.close(theirs)
        with contextlib.suppress(OSError):  # the command has ended
            while chunk := os.read(ours, 1 << 16):
                shown += chunk
                if lines and shown.endswith(b": "):
                    os.write(ours, lines.pop(0).encode() + b"\n")
    os.close(ours)
    return shown.decode().replace("\r\n", "\n")
