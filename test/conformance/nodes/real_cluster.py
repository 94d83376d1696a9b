"""A whole cluster on hosts made of namespaces (test/chaos): three masters behind two load balancers, and nodes with containerd and upstream's kubelet, kube-proxy
and CoreDNS, set up as docs/nodes.md says. It has no way out of this machine, and changes none of its settings."""
import atexit
import contextlib
import json
import os
import pathlib
import subprocess
import sys
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS / folder) for folder in ("integration", "chaos", "conformance", "conformance/operators")]
from cluster import FLOATING, Cluster  # noqa: E402
from harness import SOURCE, eventually, kubectl, run  # noqa: E402
from hosts import DISKS, Host  # noqa: E402
from images import Archive, busybox, layer, with_libraries  # noqa: E402
from programs import QUICKLY, go, module  # noqa: E402

NODE_PROGRAMS = SOURCE / ".cache/kubernetes/bin"
COREDNS = "github.com/coredns/coredns"
PODS = "10.244.0.0/16"
BUSYBOX, PAUSE = "example.test/busybox:1", "example.test/pause:1"
WAIT = ["/bin/sh", "-c", "trap exit TERM INT; while :; do sleep 10000 & wait; done"]
# A kubelet sets these for the whole machine. It is shown files that say what it wants.
KERNEL = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}
CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE}"
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
"""
# What systemd and kubeadm's unit do: the kubelet is started until it stays. Kubelets after 1.34 lack one of the flags that this kubeadm writes.
KUBELET = """while :; do
    [ -e /var/lib/kubelet/config.yaml -a -e /var/lib/kubelet/kubeadm-flags.env ] && . /var/lib/kubelet/kubeadm-flags.env &&
    {kubelet} --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \\
        --config=/var/lib/kubelet/config.yaml --cgroup-driver=cgroupfs --fail-swap-on=false --fail-cgroupv1=false \\
        $(echo $KUBELET_KUBEADM_ARGS | sed 's/--pod-infra-container-image=[^ ]*//')
    sleep 1
done"""


def coredns():
    """With the plug-ins that kubeadm's configuration names: those for clouds take most of the time to build."""
    directory = module(COREDNS, "v1.15.0")
    if not (directory / "coredns").exists():
        plugins = "cache errors forward health kubernetes loadbalance loop metrics ready reload".split()
        (directory / "core/plugin/zplugin.go").write_text("package plugin\n" + "".join(f'import _ "{COREDNS}/plugin/{name}"\n' for name in plugins))
        go("build", *QUICKLY, "-buildvcs=false", cwd=directory)
    return directory / "coredns"


def addon_images(proxy, dns):
    """kube-proxy and CoreDNS, under these image names."""
    images, base = Archive(), layer(busybox())
    program = {"/usr/local/bin/kube-proxy": NODE_PROGRAMS / "kube-proxy"}
    images.add(proxy, [base, layer({**with_libraries("nft"), **program})])
    images.add(dns, [base, layer({**with_libraries("true"), "/coredns": coredns()})], Entrypoint=["/coredns"])
    return images


def own_control_groups():
    """(where it is mounted, type, options, the folder of this process) of each hierarchy."""
    own = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        _, where, kind, options, *_ = line.split()
        if kind.startswith("cgroup"):
            names = next((n for n in own if n.split(",")[0] in options.split(",")), "")
            yield where, kind, names or "rw", pathlib.Path(where + own[names])


class Node(Host):
    def __init__(self, name, number, kubelet=NODE_PROGRAMS / "kubelet"):
        super().__init__(name, number, disk_mb=4096)
        self.groups = []
        atexit.register(self.remove)
        script = [self.own_files(), *(f"echo {value} >/run/{i} && mount --bind /run/{i} /proc/sys/{key}" for i, (key, value) in enumerate(KERNEL.items())),
                  "mount --bind /dev/null /dev/kmsg", "mount --make-rshared /", "echo 1 >/proc/sys/net/ipv4/ip_forward"]
        self.run("sh", "-ec", "\n".join(script))
        self.write("/etc/containerd/config.toml", CONTAINERD)
        self.in_own_control_groups(f"containerd >{self.disk}/containerd.log 2>&1 &\n{KUBELET.format(kubelet=kubelet)}")
        eventually("containerd answers", lambda: self.run("ctr", "version"))

    def own_files(self):
        """Commands by which what a node writes goes to its disk."""
        return (f"cd {self.disk} && mkdir etc work && mount -t overlay -o lowerdir=/etc,upperdir=etc,workdir=work etc /etc && rm -f /etc/resolv.conf\n"
                f"echo nameserver {FLOATING} >/etc/resolv.conf && echo {self.address} {self.name} >>/etc/hosts\n"
                "for d in var/lib var/log opt usr/libexec; do mkdir -p $d && mount --bind $d /$d; done\n"
                "mkdir lib lib-work && mount -t overlay -o lowerdir=/usr/lib,upperdir=lib,workdir=lib-work lib /usr/lib && mkdir -p /lib/modules /etc/kubernetes/manifests")

    def in_own_control_groups(self, script):
        """Starts it in groups below those of this process, which it takes for the machine's."""
        enter, show = [], []
        for where, kind, options, parent in own_control_groups():
            group = parent / f"coxswain-{self.name}-{time.time_ns()}"
            group.mkdir()
            self.groups.append(group)
            for name in ("cpuset.cpus", "cpuset.mems") if options == "cpuset" else ():
                (group / name).write_text((parent / name).read_text())
            enter.append(f"echo $$ >{group}/cgroup.procs")
            show.append(f"umount {where} && mount -t {kind} -o {options} cgroup {where}")
        with open(self.disk / "kubelet.log", "w") as log:
            self.start("sh", "-ec", "\n".join([*enter, 'exec unshare --cgroup sh -ec "$0"']), "\n".join([*show, "set +e", script]), stdout=log, stderr=subprocess.STDOUT)

    def write(self, path, text):
        self.run("sh", "-c", 'mkdir -p "${0%/*}" && cat >"$0"', path, stdin=text)

    def remove(self):
        def are_gone():
            for folder in (f for group in self.groups for f, _, _ in os.walk(group, topdown=False)):
                with contextlib.suppress(OSError):
                    os.rmdir(folder)
            return not any(group.exists() for group in self.groups)
        self.power_off()
        eventually("its control groups are gone", are_gone)


class RealCluster(Cluster):
    def __init__(self, workers=2, kubelet=NODE_PROGRAMS / "kubelet"):
        super().__init__(nodes=0, settings=("allocate-node-cidrs: true", f"cluster-cidr: {PODS}"), haproxy=("--patience", "5s"))
        os.environ["PATH"] += f":{NODE_PROGRAMS}"
        self.workers = [Node(f"n{i}", 50 + i, kubelet) for i in range(1, workers + 1)]
        self.base = layer(busybox())
        images = Archive()
        images.add(BUSYBOX, [self.base], Cmd=WAIT)
        images.add(PAUSE, [self.base], Entrypoint=WAIT)
        self.load(images)

    def kubectl(self, *args, **kw):
        return kubectl(*args, config=str(self.kubeconfig), **{"timeout": 200, **kw})

    def field(self, path, *what):
        return self.kubectl("get", *what, "-o", f"jsonpath={{{path}}}")

    def load(self, images):
        images.write(DISKS / "images.tar")
        for node in self.workers:
            node.run("ctr", "-n", "k8s.io", "images", "import", DISKS / "images.tar", timeout=300)

    def join(self):
        line = self.masters[0].coxctl("token", "create", "--node").split()
        for node in self.workers:
            node.run(*line, "--ignore-preflight-errors=SystemVerification", timeout=200)
            self.connect(node, eventually("it has addresses for pods", lambda: self.field(".spec.podCIDR", "node", node.name)))
        self.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=120s")

    def connect(self, node, addresses):
        """What a network plug-in does."""
        ipam = {"type": "host-local", "ranges": [[{"subnet": addresses}]], "routes": [{"dst": "0.0.0.0/0"}]}
        plugins = [{"type": "ptp", "ipam": ipam}, {"type": "portmap", "capabilities": {"portMappings": True}}]
        node.write("/etc/cni/net.d/pods.conflist", json.dumps({"cniVersion": "0.3.1", "name": "pods", "plugins": plugins}))
        for host in Host.all.values():
            if host is not node:
                host.run("ip", "route", "add", addresses, "via", node.address)

    def add_proxy_and_dns(self):
        config = DISKS / "kubeadm.yaml"
        # The size of the table of connections is the whole machine's, too.
        proxy = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: nftables\nconntrack: {maxPerCore: 0}\n"
        config.write_text(
            self.field(".data.ClusterConfiguration", "configmap", "kubeadm-config", "-n", "kube-system")
            + "---\n"
            + proxy
        )
        named = lambda word: next(
            n for n in self.clients.run("kubeadm", "config", "images", "list", "--config", config).split() if word in n
        )
        self.load(addon_images(named("kube-proxy"), named("coredns")))
        self.clients.run(
            "kubeadm", "init", "phase", "addon", "all", "--config", config, "--kubeconfig", self.kubeconfig
        )
        for workload in ("daemonset/kube-proxy", "deployment/coredns"):
            self.kubectl("rollout", "status", workload, "-n", "kube-system", "--timeout=180s")
