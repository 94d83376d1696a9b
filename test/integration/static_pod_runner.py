#!/usr/bin/env python3
"""The part of a kubelet that a migration needs: runs the named static pods while they have a manifest."""

import pathlib
import re
import subprocess
import sys
import time

IS_OLD_ETCD = "Version: 3.4" in subprocess.run(["etcd", "--version"], capture_output=True, text=True, check=True).stdout
running = {}
while True:
    for name in sys.argv[1:]:
        try:
            manifest = pathlib.Path(f"/etc/kubernetes/manifests/{name}.yaml").read_text()
        except FileNotFoundError:
            if process := running.pop(name, None):
                process.kill()
                process.wait()
            continue
        if name not in running or running[name].poll() is not None:
            flags = re.findall(r"^    - (--.*)$", manifest, re.MULTILINE)
            if name == "etcd" and IS_OLD_ETCD:
                flags = [flag for flag in flags if not flag.startswith(("--feature-gates", "--watch-progress"))]
            with open(f"/var/log/{name}.log", "a") as log:
                running[name] = subprocess.Popen([name, *flags], stdout=log, stderr=log)
    time.sleep(0.2)
