#!/usr/bin/env python3
"""The binary under upstream's four names, with the command lines of kubeadm, Kamaji, kwokctl and vCluster."""

import atexit
import base64
import os
import pathlib
import shlex
import signal
import socket
import subprocess
import sys
import time

from harness import COXSWAIN, SOURCE, Skip, contains, equal, eventually, free_port, kubectl, main, run, scratch
from harness.configured_api import config, write

os.chdir(scratch())
for program in "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler":
    os.symlink(COXSWAIN, program)
UPSTREAM = SOURCE / ".cache/kubernetes/bin/kube-apiserver"
NEW_KEY = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
NAMES = "subjectAltName=IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3"
run(*f"{NEW_KEY} -subj /CN=ca -keyout ca.key -out ca.crt".split())
for user in "root", "a", "ab":
    signed = f"-CA ca.crt -CAkey ca.key -addext {NAMES} -keyout {user}.key -out {user}.crt"
    run(*f"{NEW_KEY} -subj /O=system:masters/CN={user} {signed}".split())
TLS = "--cert-file=root.crt --key-file=root.key --trusted-ca-file=ca.crt"
PEER_TLS = TLS.replace("--", "--peer-") + " --peer-client-cert-auth=true"
CLIENT, PEER = free_port(), free_port()
SHARED = f"https://127.0.0.1:{CLIENT}"
KEY = {"aesgcm": {"keys": [{"name": "k", "secret": base64.b64encode(os.urandom(32)).decode()}]}}
write("keys.yaml", config("EncryptionConfiguration", resources=[{"resources": ["secrets"], "providers": [KEY]}]))


def start(line, **env):
    process = subprocess.Popen(shlex.split(line), env=os.environ | env)
    atexit.register(process.kill)
    return process


def fails(line, message, **env):
    code, text = run(*shlex.split(line), env=env, check=False)
    equal(code, 1, text)
    contains(text, message)


def etcdctl(url, line, **how):
    files = "--cacert=ca.crt --cert=root.crt --key=root.key" if url.startswith("https") else ""
    return run(*f"etcdctl --endpoints={url} {files} {line}".split(), **how)


def kubeadm_member(number, more=""):
    host = f"https://127.0.0.{number}"
    members = ",".join(f"m{i}=https://127.0.0.{i}:{PEER}" for i in range(1, number + 1))
    return start(f"""./etcd --name=m{number} --data-dir=m{number} --initial-cluster={members} {TLS} {PEER_TLS}
        --listen-client-urls={host}:{CLIENT} --advertise-client-urls={host}:{CLIENT} --client-cert-auth=true
        --listen-peer-urls={host}:{PEER} --initial-advertise-peer-urls={host}:{PEER} --snapshot-count=10000
        --feature-gates=InitialCorruptCheck=true --watch-progress-notify-interval=5s {more}""")


class Tenant:
    def __init__(self, name, more="", program="./kube-apiserver", store=SHARED):
        port = free_port()
        self.process = start(f"""{program} --secure-port={port} --etcd-servers={store} --etcd-prefix={name}/
            --etcd-cafile=ca.crt --etcd-certfile={name}.crt --etcd-keyfile={name}.key --etcd-compaction-interval=0
            --tls-cert-file=root.crt --tls-private-key-file=root.key --client-ca-file=ca.crt --runtime-config=
            --service-account-key-file=root.crt --service-account-signing-key-file=root.key --profiling=false
            --service-account-issuer=https://a.test --service-cluster-ip-range=10.96.0.0/16 -v 0
            --kubelet-client-certificate=a.crt --kubelet-client-key=a.key --advertise-address=192.0.2.1
            --authorization-mode=Node,RBAC --encryption-provider-config=keys.yaml {more}""")
        server = {"server": f"https://127.0.0.2:{port}", "certificate-authority": "ca.crt"}
        content = config("Config", "v1", clusters=[{"name": "c", "cluster": server}], **{"current-context": "c"})
        content["users"] = [{"name": "u", "user": {"client-certificate": "root.crt", "client-key": "root.key"}}]
        content["contexts"] = [{"name": "c", "context": {"cluster": "c", "user": "u"}}]
        self.kubeconfig = write(f"{port}.conf", content)
        eventually("it is ready", lambda: self("get --raw /readyz") and self("get service kubernetes"), 180, 0.2)

    def __call__(self, line, **how):
        return kubectl(*line.split(), config=self.kubeconfig, **how)


def members_join_over_tls():
    kubeadm_member(1)
    eventually("it serves", lambda: etcdctl(SHARED, "put k v"))
    equal(run("curl", "-s", "--cacert", "ca.crt", SHARED + "/health", check=False)[0] != 0, True, "no certificate")
    etcdctl(SHARED, f"member add m2 --peer-urls=https://127.0.0.2:{PEER}")
    kubeadm_member(2, "--initial-cluster-state=existing")
    eventually("it has the data", lambda: etcdctl(f"https://127.0.0.2:{CLIENT}", "get k").split() == ["k", "v"])
    equal(kubeadm_member(3, "--initial-cluster-state=existing").wait(60), 1, "a member that was not added")


def tenants_stay_within_their_prefixes():
    global first
    for name in "root", "a", "ab":
        for line in f"user add {name} --no-password", f"role add {name}", f"user grant-role {name} {name}":
            etcdctl(SHARED, line)
        etcdctl(SHARED, f"role grant-permission {name} --prefix readwrite /{name}/")
    etcdctl(SHARED, "auth enable")
    first, second = Tenant("a", "--api-workers=3"), Tenant("ab", "--endpoint-reconciler-type=none")
    for tenant, name in (first, "first"), (second, "second"):
        tenant(f"create secret generic {name} --from-literal=k=v")
        tenant("create service nodeport s --tcp=80 --node-port=30080")
    equal([tenant("get secrets -A -o name") for tenant in (first, second)], ["secret/first\n", "secret/second\n"])
    contains(first("create service nodeport t --tcp=80 --node-port=30080", check=False)[1], "already allocated")
    first("delete service s")
    first("create service nodeport t --tcp=80 --node-port=30080")
    contains(first("get endpointslices"), "192.0.2.1")
    equal(second("get endpointslices,endpoints -o name"), "")
    equal({key.split("/")[1] for key in etcdctl(SHARED, "get / --prefix --keys-only").split()}, {"a", "ab"})
    second.process.terminate()
    contains(Tenant("ab")("get secret second -o yaml"), "k: dg==")


def replicas_of_the_controllers_and_the_scheduler_have_their_own_identities():
    common = f"--kubeconfig={first.kubeconfig} --secure-port=0 --leader-elect --feature-gates=AllAlpha=true"
    manager = f"""./kube-controller-manager {common} --enable-hostpath-provisioner=true --root-ca-file=ca.crt
        --use-service-account-credentials=true --controllers=*,-ttl --node-monitor-grace-period=1h0m0s"""
    settings = config("KubeSchedulerConfiguration", "kubescheduler.config.k8s.io/v1")
    write("scheduler.yaml", settings | {"clientConnection": {"kubeconfig": first.kubeconfig}})
    scheduler = "./kube-scheduler --config=scheduler.yaml --secure-port=0"
    for name, line in ("kube-controller-manager", manager), ("kube-scheduler", scheduler):
        query = f"get lease {name} -n kube-system -o jsonpath={{.spec.holderIdentity}}"
        leader = start(line)
        holder = eventually("it leads", lambda q=query: first(q))
        start(line)
        leader.terminate()
        eventually("the other leads", lambda q=query, h=holder: first(q) not in ("", h))
    first("create deployment web --image=a")
    eventually("the scheduler has tried the pod", lambda: "Unschedulable" in first("get pods -o yaml"))
    write("second.yaml", settings | {"leaderElection": {"leaderElect": False}, "profiles": [{"schedulerName": "two"}]})
    start(f"./kube-scheduler --config=second.yaml --kubeconfig={first.kubeconfig} --secure-port=0")
    eventually("a second scheduler has its own Lease", lambda: first("get lease two -n kube-system"))


def upstream_decrypts_what_is_stored_under_a_prefix():
    if not UPSTREAM.exists():
        raise Skip("no kube-apiserver")
    upstream = Tenant("ab", program=UPSTREAM)
    contains(upstream("get secret second -o yaml"), "k: dg==")
    upstream.process.kill()


def an_empty_prefix_is_the_root():
    tenant = Tenant("root", "--etcd-prefix=")
    tenant("create configmap c")
    contains(etcdctl(SHARED, "get /configmaps/default/c --keys-only"), "/configmaps/default/c")
    tenant.process.kill()


def plain_etcd(directory, program="./etcd"):
    url = f"http://127.0.0.1:{free_port()}"
    flags = f"-data-dir {directory} --listen-client-urls {url} --advertise-client-urls={url}"
    return url, f"{program} {flags} --listen-peer-urls=http://localhost:{free_port()}"


def only_a_newly_restored_directory_is_imported():
    url, line = plain_etcd("stock", "etcd")
    stock = start(line)
    eventually("etcd serves", lambda: etcdctl(url, "put restored yes"))
    etcdctl(url, "snapshot save snapshot")
    stock.kill()
    fails(plain_etcd("stock")[1], "is not a newly restored etcd directory")
    etcdctl(url, "snapshot restore snapshot --data-dir restored")
    url, line = plain_etcd("restored")
    for expected in "yes", "changed":
        ours = start(line)
        equal(eventually("it serves", lambda: etcdctl(url, "get restored")).split(), ["restored", expected])
        etcdctl(url, "put restored changed")
        ours.kill()
        ours.wait()
        # As if the import had been interrupted before its last step.
        os.renames("restored/identity", "restored/import/identity")


def restored_members_form_the_cluster_that_the_restore_named():
    """As in etcd's recovery guide, the members start without --initial-cluster."""
    peers = {name: f"http://127.0.0.1:{free_port()}" for name in "xy"}
    members = ",".join(f"{name}={peer}" for name, peer in peers.items())
    urls = []
    for name, peer in peers.items():
        url, line = plain_etcd(f"restored-{name}")
        flags = f"--name {name} --initial-cluster {members} --initial-advertise-peer-urls {peer}"
        etcdctl(url, f"snapshot restore snapshot --data-dir restored-{name} {flags}")
        # Two restores need not write the same bytes.
        with open(f"restored-{name}/member/snap/db", "ab") as database:
            database.write(bytes(4096 * len(urls)))
        start(f"{line} --name {name} --listen-peer-urls={peer}")
        urls.append(url)
    eventually("it serves", lambda: etcdctl(urls[0], "put color blue"))
    equal(eventually("both serve", lambda: etcdctl(urls[1], "get color")).split(), ["color", "blue"])


def a_certificate_names_no_user_without_client_cert_auth():
    url, line = plain_etcd("passwords")
    url = url.replace("http:", "https:")
    start(f"{line.replace('http://127', 'https://127')} {TLS} --bcrypt-cost=4")
    eventually("it serves", lambda: etcdctl(url, "user add root:secret"))
    equal(run("curl", "-sf", "--cacert", "ca.crt", url + "/health", check=False)[0] != 0, True, "without a certificate")
    etcdctl(url, "auth enable")
    etcdctl(url, "--user root:secret get k")
    contains(etcdctl(url, "get k", check=False)[1], "user name is empty")


def a_repeated_name_is_one_member_with_two_peer_urls():
    url, line = plain_etcd("two-urls")
    peers = [f"http://127.0.0.1:{free_port()}" for _ in range(2)]
    fails(f"{line} --name a --initial-cluster a={peers[0]},b={peers[0]}", "a and b have the same URL")
    start(f"{line} --name a --listen-peer-urls={peers[0]} --initial-cluster a={peers[0]},a={peers[1]}")
    eventually("it serves", lambda: etcdctl(url, "put k v"))
    contains(etcdctl(url, "member list"), ",".join(sorted(peers)))
    contains(etcdctl(url, f"member add b --peer-urls http://{'x' * 600}:1", check=False)[1], "URLs are invalid")


def a_first_start_that_failed_may_be_followed_by_other_flags():
    line = plain_etcd("renamed")[1]
    with socket.create_server(("127.0.0.1", 0)) as taken:
        fails(f"{line} --name a --listen-peer-urls=http://127.0.0.1:{taken.getsockname()[1]}", "in use")
    fails(f"{line} --name b", "prepared for a member with another name")


def the_datastore_may_be_on_a_unix_socket():
    start(f"""etcd --data-dir=socket --listen-client-urls=unix://socket:0 --advertise-client-urls=unix://socket:0
        --listen-peer-urls=http://localhost:{free_port()}""")
    Tenant("a", store=f"unix://{scratch()}/socket:0")("create configmap c")


def a_detached_etcd_outlives_its_launcher_and_reads_its_variables():
    url = f"https://127.0.0.1:{free_port()}"
    env = {"ETCD_LISTEN_CLIENT_URLS": url, "ETCD_CERT_FILE": "root.crt", "ETCD_KEY_FILE": "root.key"}
    script = "setsid ./etcd --listen-peer-urls=http://localhost:0 >detached.log 2>&1 & echo $!; sleep 1"
    atexit.register(os.kill, int(run("sh", "-c", script, env=env)), signal.SIGKILL)
    time.sleep(0.5)
    contains(eventually("it serves", lambda: run("curl", "-sf", "--cacert", "ca.crt", url + "/health")), "true")
    equal("parent" in pathlib.Path("detached.log").read_text(), False)


def etcd_outlives_the_script_that_starts_it():
    """Only a test fixture follows its parent, and not if that has put it into the background."""
    in_foreground = "import signal, subprocess, sys, time; signal.signal(2, signal.SIG_DFL); " + (
        "print(subprocess.Popen(sys.argv[1:], stdout=-3, stderr=-3).pid); time.sleep(1)"
    )
    lasting, fixture = plain_etcd("lasting"), plain_etcd("fixture")
    pids = [
        run("sh", "-c", fixture[1] + " --unsafe-no-fsync >/dev/null 2>&1 & echo $!; sleep 1"),
        run(sys.executable, "-c", in_foreground, *lasting[1].split()),
    ]
    time.sleep(0.5)
    for pid, (url, _) in zip(pids, (fixture, lasting), strict=True):
        eventually("it serves", lambda url=url: etcdctl(url, "put k v"), seconds=10)
        os.kill(int(pid), signal.SIGKILL)


def omitted_flags_have_upstreams_defaults():
    url, line = plain_etcd("defaults")
    start(line)
    port = free_port()
    pathlib.Path("tokens.csv").write_text("secret,admin,1,system:masters\nother,bob,2\n")
    start(f"""./kube-apiserver --etcd-servers={url} --secure-port={port} --token-auth-file=tokens.csv
        --tls-cert-file=root.crt --tls-private-key-file=root.key --disable-admission-plugins=ServiceAccount""")
    admin = f"--server=https://127.0.0.1:{port} --certificate-authority=ca.crt --token=secret".split()
    service = "get service kubernetes -o jsonpath={.spec.clusterIP}".split()
    equal(eventually("it serves", lambda: kubectl(*admin, *service)), "10.0.0.1")
    kubectl(*admin, "run", "plain", "--image=none")
    contains(
        kubectl(*admin, "run", "root", "--image=none", "--privileged", check=False)[1], "disallowed by cluster policy"
    )
    contains(kubectl(*admin, "--token=other", *service, check=False)[1], "Forbidden")


def errors_name_the_flag():
    fails("./etcd --name=a", "both ETCD_NAME and --name", ETCD_NAME="b")
    fails("./etcd --enable-v2", "--enable-v2")
    fails("./etcd --listen-client-urls=https://127.0.0.1:0", "--cert-file is required")
    fails(f"./etcd --listen-peer-urls=https://127.0.0.1:0 {TLS}", "--peer-cert-file is required")
    fails("./etcd --auto-tls --client-cert-auth", "--client-cert-auth cannot be combined with --auto-tls")
    fails("./kube-apiserver", "--etcd-servers is required")
    fails("./kube-apiserver --authorization-mode=ABAC", "ABAC is not supported")
    fails("./kube-apiserver --etcd-servers-overrides=/pods#http://127.0.0.1:1", "--etcd-servers-overrides")
    fails("./kube-scheduler", "--kubeconfig")


main(
    [
        members_join_over_tls,
        tenants_stay_within_their_prefixes,
        replicas_of_the_controllers_and_the_scheduler_have_their_own_identities,
        upstream_decrypts_what_is_stored_under_a_prefix,
        an_empty_prefix_is_the_root,
        only_a_newly_restored_directory_is_imported,
        restored_members_form_the_cluster_that_the_restore_named,
        a_certificate_names_no_user_without_client_cert_auth,
        a_repeated_name_is_one_member_with_two_peer_urls,
        a_first_start_that_failed_may_be_followed_by_other_flags,
        the_datastore_may_be_on_a_unix_socket,
        a_detached_etcd_outlives_its_launcher_and_reads_its_variables,
        etcd_outlives_the_script_that_starts_it,
        omitted_flags_have_upstreams_defaults,
        errors_name_the_flag,
    ]
)
