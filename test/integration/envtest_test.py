#!/usr/bin/env python3
"""The programs `kube-apiserver` and `etcd` as controller-runtime's envtest starts them, with its flags, used by kubectl; and that they end with their parent."""
import atexit
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import urllib.request

from harness import COXSWAIN, Failure, contains, equal, eventually, free_port, grpc, kubectl, main, run, scratch

ROOT = pathlib.Path(scratch())
for program in "kube-apiserver", "etcd":
    (ROOT / program).symlink_to(COXSWAIN)
# Starts its arguments, commands in JSON, as its children, says their ids, and waits to be killed.
PARENT = """
import json, signal, subprocess, sys, time
for ignored in signal.SIGHUP, signal.SIGINT:  # in the background, they would outlive their parent
    signal.signal(ignored, signal.SIG_DFL)
print(*(subprocess.Popen(json.loads(c), stderr=subprocess.DEVNULL).pid for c in sys.argv[1:]), flush=True)
time.sleep(600)
"""


def openssl(*args):
    run("openssl", *args)


def make_user():
    """An authority for users, as envtest has one, and an administrator's certificate."""
    new = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    openssl("req", "-x509", *new, "-subj", "/CN=users", "-days", "2", "-keyout", ROOT / "users.key", "-out", ROOT / "users.crt")
    openssl("req", "-new", *new, "-subj", "/O=system:masters/CN=admin", "-keyout", ROOT / "admin.key", "-out", ROOT / "admin.csr")
    openssl("x509", "-req", "-in", ROOT / "admin.csr", "-CA", ROOT / "users.crt", "-CAkey", ROOT / "users.key", "-CAcreateserial", "-days", "2", "-out", ROOT / "admin.crt")
    openssl("req", "-x509", *new, "-subj", "/CN=accounts", "-days", "2", "-keyout", ROOT / "sa-signer.key", "-out", ROOT / "sa-signer.crt")


class Pair:
    """Both programs, children of a process of their own."""

    def __init__(self, *flags):
        self.store, self.port = f"http://127.0.0.1:{free_port()}", free_port()
        self.certs = ROOT / f"certs-{self.port}"
        etcd = [ROOT / "etcd", f"--data-dir={ROOT}/data-{self.port}", f"--listen-client-urls={self.store}", f"--advertise-client-urls={self.store}",
                "--listen-peer-urls=http://localhost:0", "--unsafe-no-fsync=true"]
        api = [ROOT / "kube-apiserver", f"--etcd-servers={self.store}", f"--cert-dir={self.certs}", f"--secure-port={self.port}", "--bind-address=127.0.0.1",
               "--authorization-mode=RBAC", "--service-cluster-ip-range=10.0.0.0/24", "--allow-privileged=true", "--disable-admission-plugins=ServiceAccount",
               f"--client-ca-file={ROOT}/users.crt", f"--service-account-issuer=https://127.0.0.1:{self.port}/", f"--service-account-key-file={ROOT}/sa-signer.crt",
               f"--service-account-signing-key-file={ROOT}/sa-signer.key", *flags]
        self.parent = subprocess.Popen([sys.executable, "-c", PARENT, *(json.dumps([str(w) for w in c]) for c in (etcd, api))], stdout=subprocess.PIPE, text=True)
        atexit.register(self.kill)
        self.children = [int(pid) for pid in self.parent.stdout.readline().split()]
        eventually("the API answers", lambda: self.kubectl("get", "--raw", "/healthz") == "ok")

    def kubectl(self, *args, **kw):
        return kubectl(f"--server=https://127.0.0.1:{self.port}", f"--certificate-authority={self.certs}/apiserver.crt", f"--client-certificate={ROOT}/admin.crt",
                       f"--client-key={ROOT}/admin.key", *args, **kw)

    def kill(self):
        with contextlib.suppress(ProcessLookupError):
            self.parent.kill()
        self.parent.wait()


def runs(pid):
    with contextlib.suppress(FileNotFoundError):
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    return False


def help_is_as_envtest_wants_it():
    """It looks for flags at the beginnings of lines."""
    flags = lambda program: [line.split()[0] for line in run(ROOT / program, "--help").splitlines() if line.strip().startswith("--")]
    contains(flags("etcd"), "--unsafe-no-fsync")
    contains(flags("kube-apiserver"), "--secure-port")
    if "--insecure-port" in flags("kube-apiserver"):
        raise Failure("envtest would set --insecure-port")


def an_unknown_flag_is_named():
    for program in "kube-apiserver", "etcd":
        code, text = run(ROOT / program, "--no-such-flag=1", check=False)
        equal(code != 0, True)
        contains(text, "--no-such-flag")


def objects_are_only_what_tests_make_of_them():
    """No controller touches them, and what the API server keeps is in the etcd."""
    contains(pair.kubectl("get", "namespace", "default", "-o", "name"), "default")
    equal(eventually("it has an address", lambda: pair.kubectl("get", "service", "kubernetes", "-o", "jsonpath={.spec.clusterIP}")), "10.0.0.1")
    pair.kubectl("create", "deployment", "web", "--image=nginx")
    pair.kubectl("run", "alone", "--image=nginx")
    equal(json.loads(pair.kubectl("get", "deployment", "web", "-o", "json"))["status"], {})
    equal(pair.kubectl("get", "replicasets", "-o", "name"), "")
    equal(json.loads(pair.kubectl("get", "pod", "alone", "-o", "json"))["status"]["phase"], "Pending")
    equal(json.load(urllib.request.urlopen(pair.store + "/health"))["health"], "true")
    key = b"/registry/deployments/default/web"
    messages, code, _ = grpc(pair.store.removeprefix("http://"), "/etcdserverpb.KV/Range", b"\x0a" + bytes([len(key)]) + key)
    equal(code, 0)
    contains(messages[0], b"nginx")


def both_end_with_their_parent():
    os.kill(pair.parent.pid, signal.SIGKILL)
    eventually("the programs end", lambda: not any(map(runs, pair.children)), seconds=10)


def one_flag_brings_controllers_and_nodes():
    more = Pair("--hollow-nodes=2")
    eventually("the nodes are there", lambda: len(more.kubectl("get", "nodes", "-o", "name").split()) == 2)
    more.kubectl("create", "deployment", "web", "--image=nginx", "--replicas=2")
    more.kubectl("wait", "deployment/web", "--for=condition=Available", "--timeout=30s")
    contains(more.kubectl("logs", "deployment/web"), "hollow pod")
    more.kill()
    eventually("the programs end", lambda: not any(map(runs, more.children)), seconds=10)


def optional_admission_is_there_for_who_asks():
    own = Pair("--enable-admission-plugins=OwnerReferencesPermissionEnforcement,DenyServiceExternalIPs,ExtendedResourceToleration", "--disable-admission-plugins=EventRateLimit",
               "--authorization-mode=Node,RBAC", "--enable-bootstrap-token-auth", "true", "--service-node-port-range=")

    def create(kind, *flags, owners=(), **fields):
        thing = {"apiVersion": "v1", "kind": kind, "metadata": {"name": "a", "ownerReferences": owners}, **fields}
        return own.kubectl("create", "-f", "-", *flags, stdin=json.dumps(thing), check=False)[1]

    def allow(verb, resource):
        own.kubectl("create", "role", verb, "--verb", verb + ",get", "--resource", resource)
        own.kubectl("create", "rolebinding", verb, "--role", verb, "--user=ann")
    eventually("there are namespaces", lambda: own.kubectl("create", "quota", "never-counted", "--hard=pods=0"))
    contains(create("Service", spec={"ports": [{"port": 1}], "externalIPs": ["192.0.2.1"]}), "Use of external IPs is denied")
    container = {"name": "c", "image": "i", "resources": {"limits": {"example.com/gpu": "1"}}}
    contains(create("Pod", "-o", "jsonpath={.spec.tolerations[*].key}", spec={"containers": [container]}), "example.com/gpu")
    owners = [{"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "u", "blockOwnerDeletion": True}]
    allow("create", "secrets")
    contains(create("Secret", "--as=ann", owners=owners), "a resource you can't set finalizers on")
    allow("update", "pods/finalizers")
    contains(create("Secret", "--as=ann", owners=owners), "secret/a created")
    allow("patch", "secrets")
    contains(own.kubectl("patch", "secret/a", "--as=ann", "-p", '{"metadata": {"ownerReferences": null}}', check=False)[1], "a resource you can't delete")


make_user()
pair = Pair()
main([help_is_as_envtest_wants_it, an_unknown_flag_is_named, objects_are_only_what_tests_make_of_them, both_end_with_their_parent, one_flag_brings_controllers_and_nodes,
      optional_admission_is_there_for_who_asks])
