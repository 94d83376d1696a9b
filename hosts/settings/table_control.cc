// The settings of the controllers, the scheduler and hollow nodes.

#include "hosts/settings/table.h"

namespace tools {

namespace {

using namespace binding;
using namespace subcommand;

// Sets the sizes of both families.
Binding node_mask_size(ControllersConfig& c) {
    Integer size = integer(c.node_mask, 1, 128);
    size.set = [&c](std::int64_t bits) {
        c.node_mask_v4 = c.node_mask_v6 = c.node_mask = static_cast<int>(bits);
    };
    return number(size);
}

}  // namespace

void declare_control(Config& c, SettingGroups& table) {
    table.add("Connection to the API", kControllers | kScheduler) = {
        {"server",
         text(c.api_endpoint, "URL"),
         "URL of the Kubernetes API.",
         {.commands = kControllers | kScheduler | kHollowNodes}},
        {"kubeconfig", path(c.kubeconfig),
         "Kubeconfig file for the Kubernetes API, instead of --server and the certificate flags."},
        {"use-service-account-credentials",
         toggle(c.controllers.use_service_accounts),
         "Run each controller as its own service account in kube-system, with a token that this "
         "process requests. coxswain server always uses these identities.",
         {.commands = kControllers}},
    };

    auto& controllers = c.controllers;
    table.add("Controllers", kWithControllers) = {
        {"controllers", list(controllers.selection),
         "Controllers to run, by their kube-controller-manager names. NAME enables one, -NAME "
         "disables it, and * enables all but bootstrapsigner and tokencleaner."},
        {"root-ca-file",
         path(controllers.root_ca),
         "CA file (PEM) that is published to pods for verifying the API server. Default: "
         "--ca-file.",
         {.content = Content::kCertificate}},
        {"service-account-private-key-file", path(controllers.service_account_private_key),
         "Private key (PEM) that signs the tokens in service account token Secrets. Default: "
         "--service-account-signing-key-file."},
        {"terminated-pod-gc-threshold", number(controllers.settings.terminated_pod_threshold),
         "Number of terminated pods to keep. 0 keeps all."},
        {"disable-force-detach-on-timeout", toggle(controllers.settings.disable_force_detach),
         "Detach a mounted volume from a failed node only if it has the out-of-service taint."},
        {"horizontal-pod-autoscaler-sync-period",
         duration(controllers.autoscaler.sync_period, base::Millis(1)),
         "Interval at which each HorizontalPodAutoscaler is evaluated."},
        {"horizontal-pod-autoscaler-tolerance", fraction(controllers.autoscaler.tolerance, 0, 10),
         "Fraction by which a metric must differ from its target before a HorizontalPodAutoscaler "
         "scales."},
        {"horizontal-pod-autoscaler-downscale-stabilization",
         duration(controllers.autoscaler.downscale_stabilization),
         "Default scale-down stabilization window of HorizontalPodAutoscalers."},
        {"horizontal-pod-autoscaler-cpu-initialization-period",
         duration(controllers.autoscaler.cpu_initialization_period),
         "Duration after a pod starts during which its CPU usage counts only while it is ready."},
        {"horizontal-pod-autoscaler-initial-readiness-delay",
         duration(controllers.autoscaler.initial_readiness_delay),
         "Duration after a pod starts during which a transition to unready counts as never having "
         "been ready."},
    };

    auto& settings = table.add("Certificate signing", kWithControllers) = {
        {"cluster-signing-cert-file",
         path(controllers.signing_certificate),
         "CA certificate (PEM) that signs approved CertificateSigningRequests. Add it to the API "
         "server's --client-ca-file.",
         {.content = Content::kCertificate}},
        {"cluster-signing-key-file", path(controllers.signing_key),
         "Private key (PEM) for --cluster-signing-cert-file."},
        {"cluster-signing-duration",
         duration(controllers.settings.signing_duration, base::Millis(1)),
         "Maximum lifetime of signed certificates."},
    };
    for (const auto& [start, signer] : kSigners) {
        const std::string name = start;
        settings.push_back({name + "-cert-file",
                            path(controllers.signers[signer].certificate),
                            std::string("CA certificate (PEM) of the signer ") + signer + ".",
                            {.excludes = {"cluster-signing-cert-file"}}});
        settings.push_back({name + "-key-file", path(controllers.signers[signer].key),
                            "Private key (PEM) for --" + name + "-cert-file."});
    }

    table.add("Nodes and their pod CIDRs", kWithControllers) = {
        {"node-startup-grace-period", duration(controllers.settings.eviction.startup_grace),
         "How long a new node may take to report its status."},
        {"node-eviction-rate", fraction(controllers.settings.eviction.rate, 0, 1e6),
         "Failed nodes per second and zone whose pods are evicted. 0 disables eviction."},
        {"secondary-node-eviction-rate",
         fraction(controllers.settings.eviction.secondary_rate, 0, 1e6),
         "Replaces --node-eviction-rate in a large, unhealthy zone."},
        {"large-cluster-size-threshold",
         number(controllers.settings.eviction.large_zone_nodes, 0, INT32_MAX),
         "Eviction stops in an unhealthy zone that has at most this many nodes."},
        {"unhealthy-zone-threshold",
         fraction(controllers.settings.eviction.unhealthy_zone_fraction, 0, 1e6),
         "A zone is unhealthy when this fraction of its nodes, and at least 3, are not ready."},
        {"allocate-node-cidrs", toggle(controllers.allocate_node_cidrs),
         "Allocate a pod CIDR from --cluster-cidr to each node, in spec.podCIDRs."},
        {"cluster-cidr",
         list(controllers.cluster_cidrs),
         "CIDR for pod IPs. For dual-stack, give one IPv4 and one IPv6 CIDR.",
         {.harm = "leaves the Nodes with pod CIDRs outside of the cluster's. Replace those Nodes "
                  "first"}},
        {"node-cidr-mask-size-ipv4", number(controllers.node_mask_v4, 1, 32),
         "Prefix length of each node's IPv4 pod CIDR."},
        {"node-cidr-mask-size-ipv6", number(controllers.node_mask_v6, 1, 128),
         "Prefix length of each node's IPv6 pod CIDR."},
        {"node-cidr-mask-size",
         node_mask_size(controllers),
         "Prefix length of each node's pod CIDR in a single-stack cluster.",
         {.excludes = {"node-cidr-mask-size-ipv4", "node-cidr-mask-size-ipv6"}}},
    };

    auto& election = c.election;
    table.add("Scheduler and leader election", kWithElection) = {
        {"scheduler-config",
         path(election.scheduler_config),
         "Path of a KubeSchedulerConfiguration file with the scheduler's profiles.",
         {.content = Content::kPolicy}},
        {"leader-elect-lease-seconds", number(election.lease_seconds, 2, 3600),
         "Duration of the leader election Lease, in seconds. Other candidates wait this long after "
         "a leader stops renewing it."},
        {"leader-elect-renew-seconds", number(election.renew_seconds, 1, 3600),
         "How long the leader retries renewing its Lease before it steps down, in seconds."},
        {"leader-elect-retry-seconds", number(election.retry_seconds, 1, 3600),
         "Interval between attempts to acquire or renew the Lease, in seconds."},
        {"node-grace-seconds", number(election.node_grace_seconds, 1, 86'400),
         "How long a node may miss heartbeats before its Ready condition becomes Unknown, in "
         "seconds. While many heartbeats arrive late, it is up to four times as long."},
    };

    constexpr const char* kControllersPort =
        "Port of the controllers' health and metrics. 0 disables it.";
    constexpr const char* kSchedulerPort =
        "Port of the scheduler's health and metrics. 0 disables it.";
    table.add("Health and metrics of the controllers and the scheduler", kWithElection) = {
        {"bind-address",
         text(c.serving.bind_address, "ADDRESS"),
         "IP address on which the scheduler and the controllers serve health and metrics. Default: "
         "the address of --listen-api, or 127.0.0.1 without that flag.",
         {.scope = Scope::kLocal}},
        {"controllers-secure-port",
         number(c.serving.controllers_port),
         kControllersPort,
         {.commands = kServer}},
        {"secure-port",
         number(c.serving.controllers_port),
         kControllersPort,
         {.commands = kControllers}},
        {"scheduler-secure-port",
         number(c.serving.scheduler_port),
         kSchedulerPort,
         {.commands = kServer}},
        {"secure-port", number(c.serving.scheduler_port), kSchedulerPort, {.commands = kScheduler}},
        {"authorization-always-allow-paths", list(c.serving.always_allow_paths),
         "Paths on --bind-address that need no credentials. A trailing * matches any suffix."},
        {"component-tls-min-version", tls_version(c.component_tls_min_version),
         "Minimum TLS version on --bind-address. Default: --tls-min-version."},
        {"component-cipher-suites", list(c.component_cipher_suites),
         "Allowed TLS cipher suites on --bind-address. Default: --cipher-suites."},
        {"tls-cert-file",
         path(c.serving.certificate),
         "Certificate (PEM) of --secure-port. Default: --cert-file, or a generated one.",
         {.commands = kControllers | kScheduler}},
        {"tls-private-key-file",
         path(c.serving.key),
         "Private key (PEM) for --tls-cert-file.",
         {.commands = kControllers | kScheduler}},
    };

    auto& hollow = c.hollow;
    table.add("Hollow nodes", kHollowNodes) = {
        {"count", number(hollow.count, 0, 100'000), "Number of simulated nodes."},
        {"hollow-nodes",
         number(hollow.embedded_count, 0, 1000),
         "",
         {.commands = kAsKubeApiserver}},
        {"name-prefix", text(hollow.node_prefix),
         "Prefix of the node names, which are <prefix>0, <prefix>1 and so on."},
        {"start-delay-ms", number(hollow.start_delay_ms, 0, 3'600'000),
         "Delay between a pod's binding and its Running status, in milliseconds."},
        {"kubelet-address", text(hollow.kubelet_address, "ADDRESS"),
         "IP address of this host on which the simulated kubelets listen. Default: one loopback "
         "address per node."},
        {"logs-file", path(hollow.logs_file),
         "File whose contents kubectl logs returns for every container."},
        {"exec-file", path(hollow.exec_file),
         "File whose contents kubectl exec and kubectl attach return for every container."},
        {"only-jobs-end",
         toggle(hollow.only_jobs_end),
         "Keep pods running that no Job owns, even if their restartPolicy is Never or OnFailure.",
         {.commands = kHollowNodes | kAsKubeApiserver}},
        {"port-forward-to", text(hollow.port_forward_to),
         "Target of kubectl port-forward: a port on this host, or a file whose contents are "
         "returned."},
        {"stages", list(hollow.stages),
         "Files with KWOK Stage objects, which define the lifecycle of pods and nodes."},
        {"wire", toggle(hollow.wire),
         "Give each node the identities, connections and requests of a kubelet and a kube-proxy. "
         "--cert-file and --key-file then name the CA that signs their client certificates."},
        {"wire-concurrency", number(hollow.wire_concurrency, 1, 100'000),
         "With --wire, the number of nodes that join, or list again after SIGUSR1, at a time."},
        {"wire-report-ms", number(hollow.wire_report_ms, 10, 3'600'000),
         "With --wire, the interval between lines of measurements on stdout, in milliseconds."},
        {"adopt",
         text(hollow.adopt),
         "Label selector of existing Nodes to simulate, with their own capacity and without a "
         "kubelet API. The annotation hollow/failed=true makes such a node fail.",
         {.excludes = {"count", "name-prefix", "wire", "kubelet-address", "logs-file", "exec-file",
                       "port-forward-to"}}},
        {"nodes-file",
         path(hollow.nodes_file),
         "JSON array of Nodes to register in addition to --count, with their own labels, taints "
         "and capacity.",
         {.excludes = {"adopt", "wire"}}},
    };
}

}  // namespace tools
