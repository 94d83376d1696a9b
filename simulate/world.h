#pragma once
// World: the production API server, controllers, scheduler and hollow nodes on one loop in virtual
// time. Each has the identity and the permissions that it has in a cluster. A thread has at most
// one World. Its constructor, destructor, start() and run() advance time, so no handler may call
// them.

#include <map>
#include <memory>
#include <optional>

#include "apiserver/server.h"
#include "controllers/manager.h"
#include "hollow/hollow_cluster.h"
#include "scheduler/scheduler.h"
#include "simulate/store.h"

namespace simulate {

class World {
  public:
    // Returns when the API server is ready. Nothing else runs yet.
    World(std::uint64_t seed, base::VirtualTime::WallTime start);
    ~World();

    // Starts a kubelet for every present and future Node, the controllers and the scheduler.
    void start(tools::HollowNodesOptions nodes, std::vector<tools::stages::Stage> stages,
               scheduler::Configuration scheduling);
    // Advances time until `task` has ended.
    base::Status run(base::Task<void> task);

    base::VirtualTime& time() { return time_; }
    Store& store() { return *store_; }
    apiserver::ApiServer& server() { return server_; }
    api::Client& admin() { return *admin_; }
    // For the same user's direct calls of the registry.
    static apiserver::WriteContext admin_context();

  private:
    std::shared_ptr<api::Client> client_of(const std::string& component, std::string_view account);
    base::Task<void> stop();

    base::VirtualTime time_;
    std::shared_ptr<Store> store_;
    apiserver::ApiServer server_;
    std::shared_ptr<api::Client> admin_;
    std::map<std::string, std::shared_ptr<api::Client>> clients_;  // by user
    std::optional<tools::HollowCluster> nodes_;
    std::optional<controllers::Manager> controllers_;
    std::optional<scheduler::Scheduler> scheduler_;
};

}  // namespace simulate
