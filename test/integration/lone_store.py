"""A store alone, without the rest of a master."""
import atexit
import http.client
import json
import subprocess
import tempfile

from harness import COXCTL, COXSWAIN, Failure, eventually, free_port, run


class LoneStore:
    def __init__(self, directory, *under):
        self.client, self.peer = free_port(), free_port()
        self.command = [*under, COXSWAIN, "store", "--insecure", "--name", "s", "--data-dir", directory,
                        "--listen-client", f"127.0.0.1:{self.client}", "--listen-peer", f"127.0.0.1:{self.peer}"]
        self.log = tempfile.TemporaryFile("w+")
        self.process = None
        atexit.register(self.kill)
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def coxctl(self, *args, **kw):
        return run(COXCTL, *args, "--endpoints", f"http://127.0.0.1:{self.client}", **kw)

    def post(self, path, **fields):
        """To the JSON gateway: the status, and the body."""
        client = http.client.HTTPConnection("127.0.0.1", self.client, timeout=60)
        try:
            client.request("POST", path, json.dumps(fields))
            answer = client.getresponse()
        except OSError as e:
            raise Failure(f"{path}: {e}; exit code {self.process.poll()}: {self.printed()[-1000:]}") from e
        return answer.status, answer.read().decode()

    def ready(self):
        eventually("the store answers", lambda: self.coxctl("put", "ready", "yes") == "OK\n")

    def printed(self):
        self.log.seek(0)
        return self.log.read()
