#pragma once
// What the control plane publishes for Coxswain's own workers, if the setting pod-network is set:
// one ConfigMap that they follow, their permissions, and the default StorageClass. Blocking; any
// thread.

#include <boost/describe/class.hpp>

#include "hosts/node/host_api.h"
#include "hosts/objects/registries.h"

namespace tools {

inline constexpr const char* kFlannel = "flannel";

// Raise it with each change of the objects beside the ConfigMap, so that an upgrade publishes them.
inline constexpr int kProfileRevision = 2;

struct ClusterProfile {
    std::string pod_network;
    std::string pod_cidr;
    std::string service_cidr;
    std::string dns_address;
    std::string domain = "cluster.local";
    int minor = 0;                     // of the Kubernetes version
    std::vector<std::string> servers;  // each member's API, as HOST:PORT
    std::string ca;                    // PEM; verifies the API server, also as a client
    std::string issuer;                // the name of the CA that signs the nodes' certificates
    std::vector<std::string> node_port_addresses;  // CIDRs; none: only the Node's address
    std::string endpoint;  // the VIP or the API's address as HOST:PORT, for when no member responds
    int revision = 0;
    bool balances_services = false;
    bool enforces_network_policy = false;
    bool has_registries = false;
    Registries registries;  // empty in the ConfigMap; see fetch_registries()

    // Whether the workers provide the pod network and DNS, instead of pods.
    bool is_built_in() const { return pod_network == kFlannel; }
    // Root puts these values into commands and files. InvalidArgument names the setting.
    base::Status check() const;
    bool operator==(const ClusterProfile&) const = default;
};
BOOST_DESCRIBE_STRUCT(ClusterProfile, (),
                      (pod_network, pod_cidr, service_cidr, dns_address, domain, minor, servers, ca,
                       issuer, node_port_addresses, endpoint, revision, balances_services,
                       enforces_network_policy, has_registries, registries))

// Adds to `wanted` the settings that come with a pod network, unless it has them. `current` is the
// specification that it replaces, or empty, whose values stay. They open ports, so a cluster that
// already has a pod network without them does not get them, and one that `is_adopted` publishes no
// Service. Pure.
void add_pod_network_defaults(const Spec& current, bool is_adopted, Spec* wanted);

// The part that follows from a config.yaml. Without pod-network, the error says how to set it.
// Pure.
base::Result<ClusterProfile> profile_of(const Config& config);
base::Result<ClusterProfile> parse_profile(const std::string& text);
base::Result<ClusterProfile> fetch_profile(const ApiEndpoint& api);
// From the Secret coxswain-workers, which exists if the profile has_registries. A node may read it,
// but a join token may not.
base::Result<Registries> fetch_registries(const ApiEndpoint& api);
// The checks of the settings for workers and manifests, which read their files.
base::Status check_worker_settings(const Config& config);

// Brings the objects up to date. It creates the StorageClass only once, so that it can be deleted.
base::Status publish_profile(const MasterHost& host);

// Creates a bootstrap token for any number of workers, and returns the command that uses it.
base::Result<std::string> make_worker_join_line(const MasterHost& host, std::chrono::seconds life);

}  // namespace tools
