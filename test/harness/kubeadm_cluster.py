"""What the migration tests share: kubeadm's configuration, a load balancer, the commands of docs/migration.md, and a
load that checks every acknowledged write. Hosts are namespaces (namespaces.py)."""

import base64
import concurrent.futures
import http.client
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import ssl
import subprocess
import sys
import threading
import time

import harness
from harness import BUILD, SOURCE, Failure, Skip, contains, equal, eventually
from harness.namespaces import DISKS, OWN, isolate

PROGRAMS = SOURCE / ".cache/kubernetes/bin"
KUBECONFIG = DISKS / "admin.conf"
ENCRYPTION = f"""apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc: {{keys: [{{name: key1, secret: "{base64.b64encode(os.urandom(32)).decode()}"}}]}}
"""
CLUSTER = f"""apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
controlPlaneEndpoint: {OWN}:6443
networking: {{podSubnet: "10.244.0.0/16,fd00:244::/56", serviceSubnet: "10.100.0.0/16,fd00:100::/112"}}
apiServer:
  extraArgs: [{{name: encryption-provider-config, value: /encryption/config.yaml}}]
  extraVolumes: [{{name: encryption, hostPath: /etc/encryption, mountPath: /encryption}}]
"""


def enter():
    """Continues in namespaces, with all programs on the PATH, or exits as skipped."""
    try:
        if not (PROGRAMS / "kubeadm").exists():
            raise Skip(f"{PROGRAMS} has no Kubernetes binaries")
        if os.geteuid() != 0:
            raise Skip("kubeadm needs root")
        isolate()
    except Skip as e:
        print(f"1..0 # SKIP {e}")
        sys.exit(0)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    # Before etcd 3.5, etcdctl restores snapshots.
    (DISKS / "etcdutl").symlink_to(shutil.which("etcdctl"))
    os.environ["PATH"] = f"{BUILD}/tools:{PROGRAMS}:{os.environ['PATH']}:{DISKS}"


def file_of(host, path):
    return pathlib.Path(f"/proc/{host.init_pid}/root{path}")


def start_balancer(nodes):
    servers = "".join(f"  server {n.name} {n.address}:6443 check check-ssl verify none\n" for n in nodes)
    (DISKS / "haproxy.cfg").write_text(f"""listen api
  bind {OWN}:6443
  maxconn 500
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  timeout check 10s
  option redispatch 1
  option httpchk GET /readyz
  default-server inter 2s downinter 250ms fastinter 250ms rise 1 fall 2
{servers}""")
    subprocess.Popen(["haproxy", "-q", "-n", "500", "-f", DISKS / "haproxy.cfg"], stderr=subprocess.DEVNULL)


def kubectl(*args, **how):
    return harness.kubectl(*args, config=str(KUBECONFIG), **{"timeout": 200, **how})


def documented(heading):
    """The commands of each block under this heading of docs/migration.md."""
    section = re.split(r"\n#+ ", (SOURCE / "docs/migration.md").read_text().split(f"# {heading}\n")[1])[0]
    blocks = re.findall(r"```(sh|console)\n(.*?)```", section, re.DOTALL)
    return [text if kind == "sh" else "".join(re.findall(r"^\w+# (.*\n)", text, re.M)) for kind, text in blocks]


def execute(host, script, kill_at=None):
    """Runs it to its end, or kills it when it prints `kill_at`. Returns its output."""
    process = host.start("bash", "-ec", script, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    deadline = threading.Timer(400, os.killpg, (process.pid, signal.SIGKILL))
    deadline.daemon = True
    deadline.start()
    output = ""
    for line in process.stdout:
        if kill_at and kill_at in line and kill_at not in output:
            os.killpg(process.pid, signal.SIGKILL)
        output += line
        print(f"# {host.name}: {line}", end="", flush=True)
    deadline.cancel()
    code = process.wait()
    if kill_at not in output if kill_at else code != 0:
        raise Failure(f"{script} on {host.name} ended with {code}: {output}")
    return output


def on_each(nodes, function):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(pool.map(function, nodes))


class Load:
    """One client creates and deletes ConfigMaps through the load balancer, and another follows them as an informer."""

    PATH = "/api/v1/namespaces/default/configmaps"

    def __init__(self):
        data = dict(re.findall(r"(\S+)-data: (\S+)", KUBECONFIG.read_text()))
        self.tls = ssl.create_default_context(cadata=base64.b64decode(data["certificate-authority"]).decode())
        self.pem = DISKS / "admin.pem"
        self.pem.write_bytes(base64.b64decode(data["client-certificate"]) + base64.b64decode(data["client-key"]))
        self.tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as in Go
        self.tls.load_cert_chain(self.pem)
        self.present, self.deleted, self.watched, self.times, self.lists = {}, set(), {}, [], 0
        self.lock = threading.Lock()
        for work in (self.write, self.watch):
            threading.Thread(target=work, daemon=True).start()

    def connect(self):
        return http.client.HTTPSConnection(OWN, 6443, context=self.tls, timeout=10)

    def call(self, connection, method, path=PATH, body=None):
        try:
            connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            result = json.load(response)
            if response.status < 300:
                return result
        except (OSError, ValueError, http.client.HTTPException):
            pass
        connection.close()
        return None

    def store_pods(self, count):
        """Of about 4 KB each, like those of a real cluster. No scheduler takes them."""
        connection = self.connect()
        spec = {"schedulerName": "none", "containers": [{"name": "main", "image": "none"}]}
        for number in range(count):
            pod = {"metadata": {"name": f"p{number}", "annotations": {"a": os.urandom(1400).hex()}}, "spec": spec}
            equal(bool(self.call(connection, "POST", "/api/v1/namespaces/kube-public/pods", pod)), True, "stored")

    def write(self):
        connection = self.connect()
        for number in itertools.count():
            time.sleep(0.03)
            with self.lock:
                if made := self.call(connection, "POST", body={"metadata": {"name": f"load-{number}"}}):
                    self.present.update(self.versions([made]))
                    self.times.append(time.monotonic())
                old = f"load-{number - 5}"
                if (
                    number % 3 == 0
                    and self.present.pop(old, None)
                    and self.call(connection, "DELETE", f"{self.PATH}/{old}")
                ):
                    self.deleted.add(old)

    @staticmethod
    def versions(items):
        return {item["metadata"]["name"]: item["metadata"]["resourceVersion"] for item in items}

    def watch(self):
        version = None
        while True:
            time.sleep(0.1)
            connection = self.connect()
            if version is None:
                if listed := self.call(connection, "GET"):
                    self.watched, version = self.versions(listed["items"]), listed["metadata"]["resourceVersion"]
                    self.lists += 1
                continue
            try:
                connection.request("GET", f"{self.PATH}?watch=1&resourceVersion={version}")
                for event in map(json.loads, connection.getresponse()):
                    if event.get("type", "ERROR") == "ERROR":
                        version = None if event.get("object", event)["code"] == 410 else version
                        break
                    [(name, version)] = self.versions([event["object"]]).items()
                    self.watched[name] = version
                    if event["type"] == "DELETED":
                        del self.watched[name]
            except (OSError, ValueError, http.client.HTTPException):
                pass

    def verify(self):
        """Returns the longest time between two writes since the last call."""
        count = len(self.times)
        eventually("writes succeed", lambda: len(self.times) > count + 5, 120)
        with self.lock:
            stored = self.versions(eventually("a list", lambda: self.call(self.connect(), "GET"))["items"])
            equal(self.present.items() - stored.items(), set(), "lost writes")
            equal(self.deleted & stored.keys(), set(), "lost deletions")
            eventually("the informer has the stored state", lambda: self.watched == stored, 90)
            pause = max(b - a for a, b in itertools.pairwise(self.times))
            print(f"# {len(self.times)} writes, none lost; longest pause {pause:.1f} s; {self.lists} lists")
            self.times, self.lists = [time.monotonic()], 0
        return pause


def workload_state():
    """Changes if a workload rolls, a container restarts, or a node's readiness changes."""
    fields = "{.metadata.uid} {..containerID} {..restartCount} {.spec.clusterIPs} {.data}"
    ready = '{.items[*].status.conditions[?(@.type=="Ready")].lastTransitionTime}'
    kinds = "pods,replicasets,controllerrevisions,services,secrets"
    objects = kubectl("get", kinds, "-o", "jsonpath={range .items[*]}" + fields + '{"\\n"}{end}')
    return sorted(objects.splitlines()), kubectl("get", "nodes", "-o", "jsonpath=" + ready)


def check_token(token):
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenReview", "spec": {"token": token}}
    path = "/apis/authentication.k8s.io/v1/tokenreviews"
    contains(kubectl("create", "--raw", path, "-f", "-", stdin=json.dumps(review)), "serviceaccount:default:default")


def check_controllers(name, image):
    """The controllers and the scheduler are active."""
    kubectl("create", "namespace", name)
    kubectl("create", "deployment", name, "-n", name, "--image", image)
    kubectl("rollout", "status", "deployment", name, "-n", name, "--timeout=180s")


def stop_at_failure(tests, nodes):
    """For harness.main: each test needs the previous one. Prints the nodes' logs after a failure."""
    failed = []

    def guarded(test):
        def run():
            if failed:
                raise Skip(f"{failed[0]} failed")
            try:
                test()
            except Exception:
                failed.append(test.__name__)
                for node in nodes:
                    logs = node.run("sh", "-c", "tail -n 12 /var/lib/coxswain/log /var/log/*.log", check=False)[1]
                    print("".join(f"# {node.name}: {line[:300]}\n" for line in logs.splitlines()))
                raise

        run.__name__ = test.__name__
        return run

    return [guarded(test) for test in tests]
