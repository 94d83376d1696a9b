"""A Konnectivity proxy on a Unix socket: the real server and agent from the directory KONNECTIVITY, or a mock."""

import contextlib
import os
import re
import subprocess

from harness import SOURCE, free_port, require, run


@contextlib.contextmanager
def konnectivity(path, identity):
    """Yields a function that counts the open tunnels."""
    (certificate, key), agents, admin = identity, free_port(), free_port()
    commands = [["node", SOURCE / "test/integration/konnectivity_mock.js", path, str(admin)]]
    if programs := os.environ.get("KONNECTIVITY"):
        server = f"""--uds-name={path} --server-port=0 --agent-port={agents} --admin-port={admin}
            --health-port={free_port()} --cluster-cert={certificate} --cluster-key={key}"""
        agent = f"""--proxy-server-port={agents} --ca-cert={certificate} --health-server-port={free_port()}
            --admin-server-port={free_port()}"""
        commands = [[programs + "/server", *server.split()], [programs + "/agent", *agent.split()]]
    else:
        require("node", SOURCE / ".cache/etcd3")
    processes = [subprocess.Popen(command) for command in commands]
    metrics = "curl", "-s", f"http://127.0.0.1:{admin}/metrics"
    try:
        yield lambda: int(re.search(r"established_connections (\d+)", run(*metrics))[1])
    finally:
        for process in processes:
            process.kill()
