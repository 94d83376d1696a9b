#pragma once
// WireNode: the requests of one kubelet and one kube-proxy, each on its own connection. Failed
// requests are counted in the fleet's stats and retried. Used on the fleet's loop. To destroy it,
// call close() and wait until the fleet's tasks have ended.

#include <list>
#include <optional>
#include <string>

#include "api/proto/coordination_v1.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "simulate/hollow/wire/pod_workers.h"

namespace tools::wire {

class WireNode {
  public:
    struct Options {
        std::string name;
        int index = 0;  // selects its addresses and zone
        net::CertPtr certificate;
        X509* proxy_certificate = nullptr;  // outlives the node
    };
    WireNode(Fleet& fleet, Options options);

    // Registers the node, with retries, and starts its heartbeats.
    base::Awaitable<void> join();
    // After join(). Starts its watches, and returns when they are established.
    base::Awaitable<void> watch();
    // Starts all watches again with a list, and returns when they are established. After join().
    base::Awaitable<void> relist();
    void close();

  private:
    void start_watches();
    void on_node(std::string_view object, bool deleted);
    base::Awaitable<void> synced();
    base::Task<void> register_node();
    base::Awaitable<void> heartbeat();
    base::Task<void> renew_lease();
    base::Task<void> report_status();

    Fleet& fleet_;
    Options options_;
    Connection kubelet_;
    Connection proxy_;
    EventRecorder events_;
    std::list<Reflector> reflectors_;
    std::optional<PodWorkers> pods_;
    api::core::Node node_;  // only its name, UID and conditions, as last seen
    std::optional<api::coordination::Lease> lease_;  // the server's version, if known
    base::SteadyTime status_due_;
    bool is_ready_ = true;  // as the watch last showed
};

}  // namespace tools::wire
