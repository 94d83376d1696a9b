"""What the tests of operators share: their programs, built from Go modules under .cache/operators/, and how they run beside a cluster as if they were in it."""
import atexit
import json
import os
import pathlib
import shutil
import subprocess
import sys

from harness import BUILD, KUBECTL, SOURCE, eventually, free_port, run, scratch

CACHE = SOURCE / ".cache/operators"
# A first build compiles all of Kubernetes' client.
LONG_S = 3600
# Not optimized: they are built for minutes, and run for seconds.
QUICKLY = ("-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w")


def go(*args, cwd=None, env=None):
    """The Go command."""
    return run("go", *args, timeout=LONG_S, env=env, cwd=cwd)


def apart(prepare):
    """Runs prepare(), which may fetch and build, and then the program again, to its end, in a network of its own that has loopback only: whatever operators ask
    for, and wherever the made-up addresses of hollow pods would lead, nobody else hears of it."""
    if os.environ.get("OPERATORS_APART"):
        return
    prepare()
    as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
    command = ["unshare", "--net", *as_root, "sh", "-c", 'ip link set lo up && exec "$@"', "sh", sys.executable, *sys.argv]
    os.execvpe(command[0], command, {**os.environ, "OPERATORS_APART": "yes", "GOPROXY": "off"})


def installed(package, version, name=None):
    """The program that `go install` makes of it."""
    directory = CACHE / "bin" / f"{name or package.rpartition('/')[2]}-{version}"
    if not directory.exists():
        go("install", *QUICKLY, f"{package}@{version}", env={"GOBIN": str(directory)})
    return next(directory.iterdir())


def built(source: pathlib.Path, package: str, name: str) -> pathlib.Path:
    """Builds a package of the Go module in `source`, or of one that it requires. It writes nothing to `source`."""
    directory = CACHE / "built" / source.name
    shutil.copytree(source, directory, dirs_exist_ok=True)
    go("build", "-mod=mod", "-buildvcs=false", *QUICKLY, "-o", name, package, cwd=directory)
    return directory / name


def module(name, version):
    """A copy of a module's files, which may be written to."""
    directory = CACHE / "modules" / f"{name.replace('/', '+')}@{version}"
    if not directory.exists():
        told = json.loads(go("mod", "download", "-json", f"{name}@{version}"))
        unfinished = directory.with_suffix(".part")
        shutil.rmtree(unfinished, ignore_errors=True)
        shutil.copytree(told["Dir"], unfinished, copy_function=shutil.copyfile)
        for folder in (unfinished, *(f for f in unfinished.rglob("*") if f.is_dir() or f.suffix == ".sh")):
            folder.chmod(0o755)
        unfinished.rename(directory)
    return directory


def envtest_assets():
    run(SOURCE / "packaging/make_envtest", BUILD, BUILD / "envtest", KUBECTL, "http://127.0.0.1:8000", timeout=600)
    return BUILD / "envtest"


def as_account(cluster, namespace, name):
    """A kubeconfig with the rights of a service account, as a pod of it has them."""
    status = cluster.status()
    token = eventually("the account is there", lambda: cluster.kubectl("create", "token", name, "-n", namespace, "--duration=2h")).strip()
    path = pathlib.Path(scratch()) / f"{namespace}-{name}.kubeconfig"
    path.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": namespace}}],
        "clusters": [{"name": "c", "cluster": {"server": status["members"][0]["api"], "certificate-authority": status["ca"]}}],
        "users": [{"name": "u", "user": {"token": token}}]}))
    return path


class Program:
    """Runs beside the cluster until the end of the test."""

    def __init__(self, *command, **env):
        self.log = pathlib.Path(scratch()) / f"{pathlib.Path(command[0]).name}-{free_port()}.log"
        with open(self.log, "w") as log:
            self.process = subprocess.Popen([str(c) for c in command], env={**os.environ, **{k: str(v) for k, v in env.items()}}, stdout=log, stderr=log)
        atexit.register(self.stop)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def said(self):
        """All that it wrote; fails if it has ended."""
        text = self.log.read_text(errors="replace")
        if self.process.poll() is not None:
            raise Ended(f"it has ended with {self.process.returncode}: {text[-3000:]}")
        return text


class Ended(Exception):
    """A program is not running any more: nothing is worth waiting for."""


def lead_here(cluster, namespace, service, port, bundle=None, host="localhost"):
    """Webhooks, conversions and APIServices that name a service get to a port of this host, and believe `bundle` there. The service's own pods are hollow."""
    cluster.kubectl("patch", "service", service, "-n", namespace, "-p", json.dumps({"spec": {"type": "ExternalName", "externalName": host}}))
    for kind in ("mutatingwebhookconfigurations", "validatingwebhookconfigurations", "customresourcedefinitions", "apiservices"):
        for thing in cluster.kubectl_json("get", kind)["items"]:
            if changes := list(changes_of(thing.get("spec", thing), "/spec" if "spec" in thing else "", (namespace, service), port, bundle)):
                cluster.kubectl("patch", kind, thing["metadata"]["name"], "--type=json", "-p", json.dumps(changes))


def changes_of(thing, path, service, port, bundle):
    """JSON patches for each reference to the service in it."""
    if isinstance(thing, dict) and (thing.get("namespace"), thing.get("name")) == service and path.endswith("/service"):
        yield {"op": "add", "path": path + "/port", "value": port}
        if bundle:
            yield {"op": "add", "path": path.removesuffix("service") + "caBundle", "value": bundle}
    for key, value in thing.items() if isinstance(thing, dict) else enumerate(thing) if isinstance(thing, list) else ():
        yield from changes_of(value, f"{path}/{str(key).replace('~', '~0').replace('/', '~1')}", service, port, bundle)
