#pragma once
// Manager: all controllers of a process, active while it leads (Lease
// kube-system/kube-controller-manager). Losing the election stops the controllers, never the
// process. Lives on the given loop; the client belongs to the same loop.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/jws.h"
#include "api/client/election_defaults.h"
#include "api/client/leader_election.h"
#include "controllers/auth/certificates.h"
#include "controllers/network/address_blocks.h"
#include "controllers/network/load_balancer_options.h"
#include "controllers/settings.h"
#include "controllers/workloads/autoscaler.h"

namespace controllers {

struct ManagerOptions {
    std::string identity;  // unique among the masters
    base::Millis lease = api::kDefaultLease;
    base::Millis renew_deadline = api::kDefaultRenewDeadline;
    base::Millis retry = api::kDefaultRetry;
    api::IsGone is_gone;
    std::shared_ptr<api::Client> election_client;  // see api::Elected
    // The client that acts as a service account in kube-system, on the manager's loop; the same one
    // for each call with a name. Null: every controller uses the manager's own client.
    std::function<std::shared_ptr<api::Client>(std::string_view account)> service_account_client;
    // A node whose lease was not renewed for so long counts as lost.
    base::Millis node_grace = kDefaultNodeGrace;
    // How long a controller waits for the caches that it can work without.
    base::Millis cache_sync_grace{30 * 1000};
    // Whether caches trim and serialize objects (cache_options.h). Otherwise they share those of an
    // API server in the same process, which takes more memory and less CPU.
    bool compacts_caches = true;
    // PEM: what pods know the API server by.
    std::string root_ca;
    // Signs the tokens in secrets of service accounts; without it they stay empty.
    std::optional<base::JwsKey> token_key;
    // Signs certificates that were approved; without it they wait.
    SignCertificate sign_certificate;
    AutoscalerOptions autoscaler;
    Settings settings;
    DisabledControllers disabled;
    // For the pods of each node, one of each family; none: others give them addresses.
    std::vector<AddressBlocks> node_ranges;
    // Only a cluster with coxctl's workers has that controller.
    std::optional<LoadBalancerOptions> load_balancers;
};

class Manager {
  public:
    // On the loop, or before the loop runs; so is start().
    Manager(base::Loop& loop, std::shared_ptr<api::Client> client, ManagerOptions options);
    ~Manager();

    void start();
    // Stops the controllers and gives the lease back. Await it before destruction.
    base::Awaitable<void> stop();
    // What pods know the API server by from now on, as ManagerOptions::root_ca.
    void set_root_ca(std::string pem);
    bool leading() const;
    // Who holds the lease, as last seen; "" when nobody.
    std::string leader() const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace controllers
