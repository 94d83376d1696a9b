#pragma once
// What controllers and the scheduler are told.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "controllers/settings.h"

namespace CLI {
class App;
}

namespace tools {

struct SignerFiles {
    std::string certificate;
    std::string key;
};

struct ControllersConfig {
    std::vector<std::string> selection{"*", "bootstrapsigner", "tokencleaner"};
    controllers::Settings settings;
    std::map<std::string, SignerFiles> signers;  // by signer name; an entry may be empty
    std::string service_account_private_key;  // of tokens in secrets; the signing key when empty
    std::string root_ca;                      // that pods are told; --ca-file when empty
    std::string signing_certificate;          // of the authority that signs what is approved
    std::string signing_key;
    bool use_service_accounts = false;  // where the API is elsewhere
    // Of HorizontalPodAutoscalers; the names are kube-controller-manager's.
    std::string autoscaler_sync_period = "15s";
    std::string autoscaler_downscale_stabilization = "5m0s";
    std::string autoscaler_cpu_initialization_period = "5m0s";
    std::string autoscaler_initial_readiness_delay = "30s";
    double autoscaler_tolerance = 0.1;
    // Ranges of addresses for the pods of each node.
    bool allocate_node_cidrs = false;
    std::vector<std::string> cluster_cidrs;
    int node_mask_v4 = 24;
    int node_mask_v6 = 64;
};

// Of whatever runs only while it is elected.
struct ElectionConfig {
    std::int64_t lease_seconds = 15;
    std::int64_t renew_seconds = 10;
    std::int64_t retry_seconds = 2;
    std::int64_t node_grace_seconds = 50;
    std::string scheduler_config;  // a KubeSchedulerConfiguration; "": the default one
    std::string scheduler_lease = "kube-scheduler";
};

void add_flags(CLI::App& app, ControllersConfig& config);
void add_flags(CLI::App& app, ElectionConfig& config);
// InvalidArgument names the flag.
base::Status check(const ControllersConfig& config);
base::Status check(const ElectionConfig& config);

}  // namespace tools
