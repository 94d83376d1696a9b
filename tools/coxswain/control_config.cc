#include "tools/coxswain/control_config.h"

#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

// The start of each signer's flags, and its name.
constexpr std::pair<const char*, const char*> kSigners[] = {
    {"cluster-signing-kube-apiserver-client", "kubernetes.io/kube-apiserver-client"},
    {"cluster-signing-kubelet-client", "kubernetes.io/kube-apiserver-client-kubelet"},
    {"cluster-signing-kubelet-serving", "kubernetes.io/kubelet-serving"}};

void add_signer_flags(CLI::App& app, ControllersConfig& c) {
    for (const auto& [start, signer] : kSigners) {
        const std::string name = start;
        flag(app, name + "-cert-file", c.signers[signer].certificate,
             std::string("CA certificate (PEM) of the signer ") + signer + ".")
            ->excludes("--cluster-signing-cert-file");
        flag(app, name + "-key-file", c.signers[signer].key,
             "Private key (PEM) for --" + name + "-cert-file.");
    }
    duration_flag(app, "cluster-signing-duration", c.settings.signing_duration,
                  "Maximum lifetime of signed certificates, as a duration.", "8760h");
}

void add_eviction_flags(CLI::App& app, controllers::NodeEvictionSettings& c) {
    flag(app, "node-eviction-rate", c.rate,
         "Failed nodes per second and zone whose pods are evicted. 0 disables eviction.")
        ->check(CLI::Range(0.0, 1e6));
    flag(app, "secondary-node-eviction-rate", c.secondary_rate,
         "Replaces --node-eviction-rate in a large, unhealthy zone.")
        ->check(CLI::Range(0.0, 1e6));
    flag(app, "large-cluster-size-threshold", c.large_zone_nodes,
         "Eviction stops in an unhealthy zone that has at most this many nodes.")
        ->check(CLI::Range(0, INT32_MAX));
    flag(app, "unhealthy-zone-threshold", c.unhealthy_zone_fraction,
         "A zone is unhealthy when this fraction of its nodes, and at least 3, are not ready.")
        ->check(CLI::Range(0.0, 1e6));
    duration_flag(app, "node-startup-grace-period", c.startup_grace,
                  "How long a new node may take to report its status, as a duration.", "1m");
}

void add_autoscaler_flags(CLI::App& app, ControllersConfig& c) {
    flag(app, "horizontal-pod-autoscaler-sync-period", c.autoscaler_sync_period,
         "Interval at which each HorizontalPodAutoscaler is evaluated, as a duration.");
    flag(app, "horizontal-pod-autoscaler-tolerance", c.autoscaler_tolerance,
         "Fraction by which a metric must differ from its target before a HorizontalPodAutoscaler "
         "scales.")
        ->check(CLI::Range(0.0, 10.0));
    flag(app, "horizontal-pod-autoscaler-downscale-stabilization",
         c.autoscaler_downscale_stabilization,
         "Default scale-down stabilization window of HorizontalPodAutoscalers, as a duration.");
    flag(app, "horizontal-pod-autoscaler-cpu-initialization-period",
         c.autoscaler_cpu_initialization_period,
         "Duration after a pod starts during which its CPU usage counts only while it is ready.");
    flag(app, "horizontal-pod-autoscaler-initial-readiness-delay",
         c.autoscaler_initial_readiness_delay,
         "Duration after a pod starts during which a transition to unready counts as never having "
         "been ready.");
}

void add_node_range_flags(CLI::App& app, ControllersConfig& c) {
    toggle(app, "allocate-node-cidrs", c.allocate_node_cidrs,
           "Allocate a pod CIDR from --cluster-cidr to each node, in spec.podCIDRs.");
    flag(app, "cluster-cidr", c.cluster_cidrs,
         "CIDR for pod IPs. For dual-stack, give one IPv4 and one IPv6 CIDR.")
        ->delimiter(',');
    flag(app, "node-cidr-mask-size-ipv4", c.node_mask_v4,
         "Prefix length of each node's IPv4 pod CIDR.")
        ->check(CLI::Range(1, 32));
    flag(app, "node-cidr-mask-size-ipv6", c.node_mask_v6,
         "Prefix length of each node's IPv6 pod CIDR.")
        ->check(CLI::Range(1, 128));
    app.add_option_function<int>(
           "--node-cidr-mask-size", [&c](int size) { c.node_mask_v4 = c.node_mask_v6 = size; },
           "Prefix length of each node's pod CIDR in a single-stack cluster.")
        ->envname(variable_of("node-cidr-mask-size"))
        ->check(CLI::Range(1, 128))
        ->excludes("--node-cidr-mask-size-ipv4", "--node-cidr-mask-size-ipv6");
}

}  // namespace

void add_flags(CLI::App& app, ControllersConfig& c) {
    flag(app, "service-account-private-key-file", c.service_account_private_key,
         "Private key (PEM) that signs the tokens in service account token Secrets. Default: "
         "--service-account-signing-key-file.");
    flag(app, "root-ca-file", c.root_ca,
         "CA file (PEM) that is published to pods for verifying the API server. Default: "
         "--ca-file.");
    flag(app, "cluster-signing-cert-file", c.signing_certificate,
         "CA certificate (PEM) that signs approved CertificateSigningRequests. Add it to the API "
         "server's --client-ca-file.");
    flag(app, "cluster-signing-key-file", c.signing_key,
         "Private key (PEM) for --cluster-signing-cert-file.");
    add_signer_flags(app, c);
    flag(app, "controllers", c.selection,
         "Controllers to run, by their kube-controller-manager names. NAME enables one, -NAME "
         "disables it, and * enables all but bootstrapsigner and tokencleaner.")
        ->delimiter(',');
    flag(app, "terminated-pod-gc-threshold", c.settings.terminated_pod_threshold,
         "Number of terminated pods to keep. 0 keeps all.");
    toggle(app, "disable-force-detach-on-timeout", c.settings.disable_force_detach,
           "Detach a mounted volume from a failed node only if it has the out-of-service taint.");
    add_eviction_flags(app, c.settings.eviction);
    add_autoscaler_flags(app, c);
    add_node_range_flags(app, c);
}

base::Status check(const ControllersConfig& c) {
    for (const auto& [start, signer] : kSigners)
        if (const auto it = c.signers.find(signer); it != c.signers.end())
            TRY_VOID(check_pair(it->second.certificate, it->second.key, std::string("--") + start));
    if (c.settings.signing_duration <= base::Millis(0))
        return base::invalid_argument("--cluster-signing-duration must be greater than 0");
    TRY_VOID(
        check_file_if_said(c.service_account_private_key, "--service-account-private-key-file"));
    TRY_VOID(check_ca_file(c.root_ca, "--root-ca-file"));
    if (c.signing_certificate.empty() != c.signing_key.empty())
        return base::invalid_argument(
            "--cluster-signing-cert-file and --cluster-signing-key-file must be set together");
    return check_pair(c.signing_certificate, c.signing_key, "--cluster-signing");
}

void add_flags(CLI::App& app, ElectionConfig& c) {
    flag(app, "leader-elect-lease-seconds", c.lease_seconds,
         "Duration of the leader election Lease, in seconds. Other candidates wait this long after "
         "a leader stops renewing it.")
        ->check(CLI::Range(2, 3600));
    flag(app, "leader-elect-renew-seconds", c.renew_seconds,
         "How long the leader retries renewing its Lease before it steps down, in seconds.")
        ->check(CLI::Range(1, 3600));
    flag(app, "leader-elect-retry-seconds", c.retry_seconds,
         "Interval between attempts to acquire or renew the Lease, in seconds.")
        ->check(CLI::Range(1, 3600));
    flag(app, "node-grace-seconds", c.node_grace_seconds,
         "How long a node may miss heartbeats before its Ready condition becomes Unknown, in "
         "seconds. While many heartbeats arrive late, it is up to four times as long.")
        ->check(CLI::Range(1, 86400));
    flag(app, "scheduler-config", c.scheduler_config,
         "Path of a KubeSchedulerConfiguration file with the scheduler's profiles.");
}

base::Status check(const ElectionConfig& c) {
    if (c.retry_seconds < c.renew_seconds && c.renew_seconds < c.lease_seconds) return {};
    return base::invalid_argument(
        "leader election requires --leader-elect-retry-seconds < --leader-elect-renew-seconds < "
        "--leader-elect-lease-seconds");
}

}  // namespace tools
