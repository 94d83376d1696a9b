"""Runs examples/replicated/board.cc as a cluster, for the tests that have built it."""

import atexit
import pathlib
import queue
import shutil
import subprocess
import threading

from harness.checks import contains, equal, eventually
from harness.ports import free_port


class Board:
    def __init__(self, *command: object) -> None:
        self.process = subprocess.Popen(
            list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        atexit.register(self.process.kill)
        self.notices: list[str] = []
        self.responses: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout:
            (self.responses.put if line.startswith(("ok: ", "error: ")) else self.notices.append)(line.strip())

    def ask(self, command: str) -> str:
        print(command, file=self.process.stdin, flush=True)
        return self.responses.get(timeout=60)

    def do(self, command: str) -> str:
        """Repeats the command through elections."""

        def attempt() -> str:
            contains(response := self.ask(command), "ok: ")
            return response

        return eventually(command, attempt, 60).removeprefix("ok: ")

    def sees(self, notice: str) -> None:
        eventually(notice, lambda: notice in self.notices, 60)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def survive_faults(program: pathlib.Path, directory: pathlib.Path) -> None:
    """Kills the leader, brings it back without its disk, and then replaces it."""
    urls = {name: f"http://127.0.0.1:{free_port()}" for name in "abcd"}

    def start(name: str, peers: str = "abc", *flags: str) -> Board:
        return Board(program, directory / name, name, *flags, *(f"{peer}={urls[peer]}" for peer in peers))

    boards = {name: start(name) for name in "abc"}
    for board in boards.values():
        board.sees("ready")
    boards["a"].do("put motto in time")
    for board in boards.values():
        board.sees("changed: motto in time")

    leader = eventually("a leader", lambda: [name for name in boards["a"].do("members").split() if "*" in name])[0][0]
    boards.pop(leader).kill()
    first, second = boards.values()
    first.do("put stroke 32")
    second.sees("changed: stroke 32")

    shutil.rmtree(directory / leader)
    emptied = start(leader)
    equal([emptied.do("get motto"), emptied.do("get stroke")], ["in time", "32"])

    # A change that fails may still happen, so the list of members decides.
    eventually(
        "d is added", lambda: any(text in first.ask(f"add {urls['d']}") for text in ("ok: ", "already exists")), 60
    )
    joined = start("d", "abcd", "--join")
    equal(joined.do("get stroke"), "32")
    eventually("it is removed", lambda: first.ask(f"remove {leader}") and leader not in first.do("members"), 60)
    emptied.sees("ended: this member was removed from the cluster")
    equal(emptied.ask("get motto"), "error: this member was removed from the cluster")

    first.kill()
    joined.do("put crew new")
    second.sees("changed: crew new")
    for board in second, joined, emptied:
        board.process.stdin.close()
        equal(board.process.wait(60), 0)
