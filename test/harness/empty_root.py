"""A root directory with nothing but the programs, and the /proc and /dev/null that every container has."""

import atexit
import json
import pathlib
import shutil
import subprocess
import tempfile

from harness import Skip, equal, kubectl, run

# The root is a mount point, as in a container: rpm needs that to run a package's scripts.
ENTER = """mount --bind "$0" "$0" && mount --bind /dev/null "$0/dev/null" && mount -t proc proc "$0/proc" &&
exec chroot "$0" "$@"
"""


def new_root():
    root = pathlib.Path(tempfile.mkdtemp(prefix="coxswain-root-"))
    root.chmod(0o755)
    atexit.register(shutil.rmtree, root, ignore_errors=True)
    return root


def command_in(root, *command):
    """Its processes and mounts end with it."""
    if run("unshare", "--pid", "--fork", "--mount-proc", "true", check=False)[0] != 0:
        raise Skip("no permission to mount")
    for name in "dev", "proc":
        (root / name).mkdir(exist_ok=True)
    (root / "dev/null").touch()
    return ["unshare", "--mount", "--pid", "--kill-child", "sh", "-c", ENTER, root, *command]


def start_in(root, *command):
    """Runs coxctl cluster up --foreground until its ready line."""
    process = subprocess.Popen(command_in(root, *command), stdout=subprocess.PIPE, text=True)
    atexit.register(process.kill)
    equal("the cluster is ready\n" in process.stdout, True, "the ready line")
    return process


def stop(process):
    """As a container runtime does."""
    run("kill", pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().strip())
    equal(process.wait(60), 0, "the exit code after SIGTERM")


def three_members_roll_out(root, coxctl):
    process = start_in(root, coxctl, "cluster", "up", "--foreground", "--dir=/c", "--hollow-nodes=2")

    def client(*args, **how):
        return kubectl(*args, config=str(root / "c/admin.kubeconfig"), **how)

    client("create", "deployment", "web", "--image=a", "--replicas=3")
    client("set", "image", "deployment/web", "a=b")
    client("rollout", "status", "deployment/web")
    client("create", "cronjob", "job", "--image=a", "--schedule=0 0 1 1 *")
    for zone, is_known in ("Europe/Berlin", True), ("US/Pacific", True), ("Europe/Atlantis", False):
        code, text = client("patch", "cronjob/job", "-p", json.dumps({"spec": {"timeZone": zone}}), check=False)
        equal(code == 0, is_known, text)
    stop(process)
