"""A copy of this machine for tests of packages: its files behind an overlay, and its own processes and network."""

import atexit
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from harness import KUBECTL, Skip, eventually, run

root = pathlib.Path(tempfile.mkdtemp(prefix="coxswain-test-"))
atexit.register(shutil.rmtree, root, ignore_errors=True)

# As in a container, no shared state of the kernel can be written: /proc/sys and /sys are read-only, and it has its own
# subtree of cgroups.
BOOT = r"""
set -e
cd "$1"
mkdir -p top share
mount -t tmpfs none top
mkdir top/upper top/work top/root top/cgroup
if [ -x /lib/systemd/systemd ] && [ "$2" != plain ] && mount -t cgroup2 none top/cgroup && mkdir "top/cgroup/$3"; then
    echo 0 >"top/cgroup/$3/cgroup.procs"
    umount top/cgroup
    exec unshare --cgroup sh -c "$4" sh systemd
fi
exec sh -c "$4" sh plain
"""
ROOT = r"""
set -e
mount -t overlay none -o lowerdir=/,upperdir=top/upper,workdir=top/work top/root
cd top/root
rm -f usr/sbin/policy-rc.d
# dpkg need not sync, nor man-db read all pages again.
rm -f var/lib/man-db/auto-update
echo force-unsafe-io >etc/dpkg/dpkg.cfg.d/coxswain-test
mount -t proc none proc
mount --bind proc/sys proc/sys
mount -o remount,ro,bind proc/sys
mount -t tmpfs none run
mount -t tmpfs none dev
for name in null zero full random urandom; do touch dev/$name; mount --bind /dev/$name dev/$name; done
mkdir dev/shm
ln -s /proc/self/fd dev/fd
mount --bind ../../share mnt
touch mnt/kubectl
[ ! -e "$KUBECTL" ] || mount --bind "$KUBECTL" mnt/kubectl
hostname m1
ip link set lo up
ip link add eth0 type veth peer name eth1
ip addr add 10.0.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up
touch mnt/copy
if [ "$1" = systemd ]; then
    mount -t sysfs -o ro none sys
    mount -t cgroup2 none sys/fs/cgroup
    find etc/systemd/system -name '*.wants' -exec rm -r {} +
    exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-syslog,-sys_rawio chroot . sh -c 'echo ready systemd
        exec env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin \
            /lib/systemd/systemd --unit=basic.target --log-target=null'
fi
exec chroot . sh -c 'echo ready plain; exec sleep 600'
"""


class Machine:
    """Ends with this process."""

    def __init__(self, suffix=""):
        self.cgroup = f"coxswain-test-{os.getpid()}{suffix}"
        user = [] if os.getuid() == 0 else ["--map-root-user"]
        self.process = subprocess.Popen(
            [
                "unshare",
                *user,
                "--mount",
                "--net",
                "--pid",
                "--ipc",
                "--uts",
                "--fork",
                "--kill-child",
                "sh",
                "-c",
                BOOT,
                "sh",
                str(root),
                os.environ.get("COXSWAIN_INIT", ""),
                self.cgroup,
                ROOT,
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env={**os.environ, "KUBECTL": KUBECTL},
        )
        atexit.register(self.close)
        said = self.process.stdout.readline().split()
        if said[:1] != ["ready"]:
            raise Skip(f"no copy of this machine: {self.process.communicate()[1].strip()}")
        self.systemd = said[1] == "systemd"
        self.pid = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()[0]
        if self.systemd:
            eventually("systemd is up", lambda: "running" in self.run("systemctl is-system-running", check=False)[1])

    def run(self, command, **kw):
        return run(
            "nsenter",
            "-t",
            self.pid,
            "-m",
            "-n",
            "-p",
            "-i",
            "-u",
            "-r",
            "-w",
            "env",
            "-i",
            "HOME=/root",
            "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
            "bash",
            "-c",
            f"[ -e /mnt/copy ] || exit 99\n{command}",
            **kw,
        )

    def close(self):
        # The first of its processes, and all others with it.
        with contextlib.suppress(OSError, AttributeError):
            os.kill(int(self.pid), signal.SIGKILL)
        self.process.wait()
        subprocess.run(
            [
                "unshare",
                "--mount",
                "sh",
                "-c",
                'mount -t cgroup2 none "$1" && cd "$1" && find "$2" -depth -type d -exec rmdir {} +',
                "sh",
                str(root),
                self.cgroup,
            ],
            capture_output=True,
        )
