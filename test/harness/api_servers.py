"""The servers that are compared, ours and upstream's, and how they are asked."""
import json
import os
import pathlib
import re
import sys
import tempfile
import urllib.parse

from harness import COXSWAIN, Cluster, eventually, free_port, run, upstream
from harness.api import Api, tls_context
from harness.stores import Store, root, spawn

# What each server makes up itself. That it is there is compared, what it is is not.
OWN = {"uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "time", "lastTransitionTime", "lastPhaseTransitionTime", "lastUpdateTime", "timeAdded", "continue"}
UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
TYPE = re.compile(r"selfType\d+[\w.@]*")  # a name of upstream's for objects in rules, made anew each time
AGE = re.compile(r"^\d+s$")


def comparable(thing, key=""):
    if key in OWN and thing:
        return key.upper()
    if isinstance(thing, dict):
        return {k: comparable(v, k) for k, v in thing.items()}
    if isinstance(thing, list):
        return [comparable(v, key) for v in thing]
    if isinstance(thing, str):
        return "AGE" if key == "cells" and AGE.match(thing) else TYPE.sub("object", UUID.sub("UID", thing))
    return thing


def object_of(path):
    """What stands for an object in every version and subresource: ("plural", "namespace", "name")."""
    words = urllib.parse.urlsplit(path).path.split("/")[3 if path.startswith("/api/") else 4:]
    namespace = words[1] if len(words) > 2 and words[0] == "namespaces" and words[2] not in ("status", "finalize") else ""
    plural, name = (words[2 if namespace else 0:] + ["", ""])[:2]
    return plural, namespace, name


class ComparedApi(Api):
    """A server. Requests are {"method", "path", "type", "accept", "body"}; in their text, $uid and $resourceVersion are those that this server last told of
    the object, and $continue is that of its last list."""

    def __init__(self, name, port, cluster):
        """`cluster`: its status, which tells the admin's certificate."""
        super().__init__(f"127.0.0.1:{port}", tls_context(cluster["ca"], cluster["cert"], cluster["key"]))
        self.name, self.port, self.ca = name, port, cluster["ca"]
        self.seen = {}
        self.token = ""

    def without_certificate(self):
        other = self.new_connection()
        other.context = tls_context(self.ca)
        return other

    def fill_in(self, text, path):
        m = self.seen.get(object_of(path), {})
        text = text.replace("$resourceVersion", m.get("resourceVersion", "1")).replace("$uid", m.get("uid", "none"))
        return text.replace("$continue", urllib.parse.quote(self.token))

    def ask(self, request):
        """What is compared of an answer: {"status", "type", "warnings", "body"}."""
        path, body = request["path"], request.get("body")
        headers = {"Accept": request.get("accept", "application/json"), "User-Agent": "conformance/1"}
        if body is not None:
            headers["Content-Type"] = request.get("type", "application/json")
            body = self.fill_in(body if isinstance(body, str) else json.dumps(body), path).encode()
        status, got, said = self.send(request["method"], self.fill_in(path, path), headers, body)
        self.last_text = said.decode(errors="replace")
        try:
            said = json.loads(said)
        except ValueError:
            said = said.decode(errors="replace")
        self.remember(path, said)
        return {"status": status, "type": got.get("Content-Type"), "warnings": got.get_all("Warning") or [], "body": comparable(said)}

    def remember(self, path, said):
        m = said.get("metadata") if isinstance(said, dict) else None
        if not isinstance(m, dict) or said.get("kind") == "Status":
            return
        if "uid" in m and "name" in m:
            plural, namespace, _ = object_of(path)
            self.seen[plural, namespace, m["name"]] = m
        elif "continue" in m:
            self.token = m["continue"]

    def get(self, path):
        return self.ask({"method": "GET", "path": path})

    def answers(self, path):
        return self.get(path)["status"] == 200


def api_of(cluster):
    """That of a cluster of ours."""
    told = cluster.status()
    return ComparedApi("ours", int(told["members"][0]["api"].rsplit(":", 1)[1]), told)


def serves(definition):
    """The paths of its objects, one of each version that is served."""
    spec = definition["spec"]
    namespace = "" if spec["scope"] == "Cluster" else "/namespaces/default"
    return [f"/apis/{spec['group']}/{v['name']}{namespace}/{spec['names']['plural']}" for v in spec["versions"] if v.get("served")]


def ask_and_wait(api, request):
    """As api.ask(), and waits until a definition that was made or changed is served so."""
    answer = api.ask(request)
    made = request["method"] in ("POST", "PUT") and "/customresourcedefinitions" in request["path"] and "dryRun" not in request["path"]
    if made and answer["status"] in (200, 201):
        eventually(f"{api.name} serves it", lambda: all(api.answers(path) for path in serves(request["body"])))
    return answer


def key_pair(path, subject):
    """An authority, a server's and a client's at once."""
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", subject, "-addext", "subjectAltName=IP:127.0.0.1", "-out", path + ".crt", "-keyout", path + ".key")
    return path + ".crt", path + ".key"


class LoneApi(ComparedApi):
    """A kube-apiserver without controllers, upstream's or ours by that name, on a store of its own."""

    def __init__(self, name, program, *more_flags):
        directory = f"{root}/{name}"
        os.mkdir(directory)
        os.symlink(program, directory + "/kube-apiserver")
        cert, key = key_pair(directory + "/admin", "/CN=admin/O=system:masters")
        super().__init__(name, free_port(), {"ca": cert, "cert": cert, "key": key})
        self.store = Store(name + "-store").start()
        self.store.ready()
        flags = {"etcd-servers": "http://" + self.store.client, "bind-address": "127.0.0.1", "secure-port": self.port, "advertise-address": "127.0.0.1",
                 "endpoint-reconciler-type": "none", "tls-cert-file": cert, "tls-private-key-file": key, "client-ca-file": cert, "authorization-mode": "RBAC",
                 "service-account-issuer": "https://example.test", "service-account-key-file": cert, "service-account-signing-key-file": key,
                 "service-cluster-ip-range": "10.96.0.0/12", "allow-privileged": "true", "disable-admission-plugins": "ServiceAccount,DefaultTolerationSeconds"}
        self.command = [directory + "/kube-apiserver", *(f"--{flag}={value}" for flag, value in flags.items()), *more_flags]
        self.start()

    def log(self):
        return pathlib.Path(f"{root}/{self.name}.log").read_text()

    def restart(self):
        self.process.terminate()
        self.process.wait(60)
        self.start()

    def start(self):
        self.process = spawn(self.command, self.name + ".log")
        eventually(f"{self.name} is ready", lambda: self.answers("/readyz") and self.answers("/api/v1/namespaces/default/services/kubernetes"), seconds=120, pause=0.2)


def judged_api(*flags):
    """For tests whose expectations upstream can confirm: ours, or with the argument `upstream` its kube-apiserver."""
    return LoneApi("judged", upstream.program("kube-apiserver") if sys.argv[1:] == ["upstream"] else COXSWAIN, *flags)


class CustomApi(ComparedApi):
    """Upstream's server of custom resources on `store`. It asks `cluster` who somebody is, and what namespaces there are."""

    def __init__(self, cluster, store):
        told, directory = cluster.status(), tempfile.mkdtemp(dir=root)
        super().__init__("upstream", free_port(), told)
        cert, key = key_pair(directory + "/own", "/CN=upstream")
        self.context.load_verify_locations(cert)
        os.symlink(upstream.program("apiextensions-apiserver"), directory + "/kube-apiserver")  # who writes is called as the program is
        self.command = [directory + "/kube-apiserver", "--bind-address", "127.0.0.1", "--secure-port", self.port, "--tls-cert-file", cert, "--tls-private-key-file", key,
                        "--etcd-servers", "http://" + store.client, "--client-ca-file", told["ca"], "--authentication-skip-lookup",
                        *(f"--{flag}kubeconfig={cluster.kubeconfig}" for flag in ("", "authentication-", "authorization-"))]

    def start(self):
        self.process = spawn(self.command, "upstream.log")
        eventually("upstream's server answers", lambda: self.answers("/apis/apiextensions.k8s.io/v1/customresourcedefinitions"), seconds=90, pause=0.01)
        return self


class Servers:
    """Both."""

    def __init__(self):
        cluster, store = Cluster("--members", "1"), Store("upstream-store").start()
        store.ready()
        # Neither has controllers: no garbage is collected.
        self.ours, self.upstream = LoneApi("ours", COXSWAIN), CustomApi(cluster, store).start()

    def both(self):
        return self.upstream, self.ours
