#include "tools/coxswain/control_config.h"

#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

void add_autoscaler_flags(CLI::App& app, ControllersConfig& c) {
    flag(app, "horizontal-pod-autoscaler-sync-period", c.autoscaler_sync_period,
         "how often autoscalers look at their metrics");
    flag(app, "horizontal-pod-autoscaler-tolerance", c.autoscaler_tolerance,
         "how far a metric may be from its target, as a share of it, before pods are added or go")
        ->check(CLI::Range(0.0, 10.0));
    flag(app, "horizontal-pod-autoscaler-downscale-stabilization",
         c.autoscaler_downscale_stabilization,
         "how long fewer pods must be enough before some go, where an autoscaler does not say");
    flag(app, "horizontal-pod-autoscaler-cpu-initialization-period",
         c.autoscaler_cpu_initialization_period,
         "how long after its start a pod's use of the CPU counts only while it is ready");
    flag(app, "horizontal-pod-autoscaler-initial-readiness-delay",
         c.autoscaler_initial_readiness_delay,
         "a pod that became unready so soon after its start was never ready");
}

void add_node_range_flags(CLI::App& app, ControllersConfig& c) {
    toggle(app, "allocate-node-cidrs", c.allocate_node_cidrs,
           "each node gets a block of --cluster-cidr for its pods, in spec.podCIDRs");
    flag(app, "cluster-cidr", c.cluster_cidrs,
         "the addresses of all pods: a range, or one of IPv4 and one of IPv6")
        ->delimiter(',');
    flag(app, "node-cidr-mask-size-ipv4", c.node_mask_v4, "of a node's block")
        ->check(CLI::Range(1, 32));
    flag(app, "node-cidr-mask-size-ipv6", c.node_mask_v6, "of a node's block")
        ->check(CLI::Range(1, 128));
}

}  // namespace

void add_flags(CLI::App& app, ControllersConfig& c) {
    flag(app, "service-account-private-key-file", c.service_account_private_key,
         "PEM: the key that signs the tokens in secrets of service accounts; default: "
         "--service-account-signing-key-file");
    flag(app, "root-ca-file", c.root_ca,
         "PEM: the authority by which pods know the API server; default: --ca-file");
    flag(app, "cluster-signing-cert-file", c.signing_certificate,
         "PEM: the authority that signs approved CertificateSigningRequests; the API has to "
         "know it by --client-ca-file");
    flag(app, "cluster-signing-key-file", c.signing_key, "PEM: its private key");
    add_autoscaler_flags(app, c);
    add_node_range_flags(app, c);
}

base::Status check(const ControllersConfig& c) {
    TRY_VOID(
        check_file_if_said(c.service_account_private_key, "--service-account-private-key-file"));
    TRY_VOID(check_file_if_said(c.root_ca, "--root-ca-file"));
    if (c.signing_certificate.empty() != c.signing_key.empty())
        return base::invalid_argument(
            "--cluster-signing-cert-file and --cluster-signing-key-file belong together");
    if (!c.signing_key.empty()) {
        TRY_VOID(check_file(c.signing_certificate, "--cluster-signing-cert-file"));
        TRY_VOID(check_file(c.signing_key, "--cluster-signing-key-file"));
    }
    return {};
}

void add_flags(CLI::App& app, ElectionConfig& c) {
    flag(app, "leader-elect-lease-seconds", c.lease_seconds,
         "how long a lost leader holds the others back")
        ->check(CLI::Range(2, 3600));
    flag(app, "leader-elect-renew-seconds", c.renew_seconds,
         "how long a leader tries to renew before it gives up")
        ->check(CLI::Range(1, 3600));
    flag(app, "leader-elect-retry-seconds", c.retry_seconds, "pause between attempts")
        ->check(CLI::Range(1, 3600));
    flag(app, "node-grace-seconds", c.node_grace_seconds,
         "how long a node may be silent before it counts as lost")
        ->check(CLI::Range(1, 86400));
    flag(app, "scheduler-config", c.scheduler_config,
         "a file with the scheduler's profiles: a KubeSchedulerConfiguration");
}

base::Status check(const ElectionConfig& c) {
    if (c.retry_seconds < c.renew_seconds && c.renew_seconds < c.lease_seconds) return {};
    return base::invalid_argument(
        "--leader-elect-retry-seconds < --leader-elect-renew-seconds < "
        "--leader-elect-lease-seconds must hold");
}

}  // namespace tools
