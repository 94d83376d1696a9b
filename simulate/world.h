#pragma once
// World: the production API server, controllers, scheduler and hollow nodes on one loop in virtual
// time. Each has the identity that it has in a cluster. A thread has at most
// one World. Its constructor, start(), run() and stop() advance time, so no handler may call
// them.
//
// While the simulated cluster's control-plane nodes lack a quorum, the controllers and the
// scheduler are stopped, and wait() holds up all other actors.

#include <map>
#include <memory>
#include <optional>
#include <unordered_map>

#include "apiserver/server.h"
#include "controllers/manager.h"
#include "scheduler/scheduler.h"
#include "simulate/hollow/hollow_cluster.h"
#include "simulate/model/load.h"
#include "simulate/model/planner.h"
#include "simulate/model/pod_model.h"
#include "simulate/model/webhooks.h"
#include "simulate/store.h"

namespace simulate {

class World {
  public:
    struct Rejection {
        std::string message;
        bool is_by_webhook = false;
    };

    // Returns when the API server is ready. It is empty, and nothing else runs yet. `dump` outlives
    // it.
    World(std::uint64_t seed, base::VirtualTime::WallTime start, const Dump& dump,
          PodSettings pods);

    // Starts a kubelet for every present and future Node, the controllers and the scheduler.
    void start(std::vector<tools::stages::Stage> stages, scheduler::Configuration scheduling);
    // Ends all tasks, and drops the mirror's handlers. Call it before destruction.
    void stop();
    // Advances time until `task` has ended.
    base::Status run(base::Task<void> task);
    // Advances time. If controllers write without end, it stops early, and InvalidArgument names
    // the busiest object.
    base::Status advance(base::VirtualTime::Duration time);

    // Sleeps, and then waits until the control plane is available. Cancelled with its task.
    base::Task<void> wait(base::Millis time);
    bool has_control_plane() const { return !down_since_; }
    base::VirtualTime::Duration control_plane_downtime() const;
    tools::PodBehavior behavior_of(const Pod& pod) const;
    // With admission, but without authorization and managedFields.
    base::Task<api::ObjectPtr> create(std::unique_ptr<api::Message> object, apiserver::User user);
    // An error if a webhook rejects creating the pod, or that subresource of it.
    base::Status pass_webhooks(const Pod& pod, const std::string& subresource);
    // Why admission has rejected the last creation or eviction of its pods; null if it has not.
    const Rejection* rejection_of(const std::string& workload) const;
    // "POOL-N". No name is used twice, since a local volume would attach to the new node.
    std::string new_node_name(const std::string& pool);

    base::TaskGroup& tasks() { return tasks_; }
    Mirror& mirror() { return mirror_; }
    Webhooks& webhooks() { return webhooks_; }
    Planner& planner() { return planner_; }
    Caveats& caveats() { return caveats_; }
    const PodModel& pod_model() const { return pod_model_; }
    Load& load() { return load_; }
    base::VirtualTime& time() { return time_; }
    Store& store() { return *store_; }
    apiserver::ApiServer& server() { return server_; }
    api::Client& admin() { return *admin_; }
    // For the same user's direct calls of the registry.
    static apiserver::WriteContext admin_context();

  private:
    std::shared_ptr<api::Client> client_of(const std::string& component, std::string_view account);
    base::Task<void> start_control_plane();
    base::Awaitable<void> stop_control_plane();
    void on_control_plane_node();
    base::Awaitable<void> follow_quorum();
    base::Task<void> stop_all();
    void count_write(const Store::Change& change);

    base::VirtualTime time_;
    std::shared_ptr<Store> store_;
    apiserver::ApiServer server_;
    Mirror mirror_{server_.caches()};
    Planner planner_{mirror_};
    Webhooks webhooks_{mirror_, server_.caches()};
    std::map<std::pair<std::string, std::string>, Rejection>
        rejections_;                                       // by workload and subresource
    std::unordered_map<std::string, std::size_t> writes_;  // by key, until writes_expire_
    base::SteadyTime writes_expire_;
    std::size_t pods_ = 0;
    std::size_t most_pods_ = 0;
    base::Status overrun_;
    Caveats caveats_;
    const PodModel pod_model_;
    Load load_;
    std::set<std::string> node_names_;                 // of all time
    std::map<std::string, std::size_t> node_numbers_;  // the next to try, by pool
    std::shared_ptr<api::Client> admin_;
    std::map<std::string, std::shared_ptr<api::Client>> clients_;  // by user
    std::optional<tools::HollowCluster> nodes_;
    std::optional<controllers::Manager> controllers_;
    std::optional<scheduler::Scheduler> scheduler_;
    scheduler::Configuration scheduling_;
    std::optional<base::SteadyTime> down_since_;
    base::VirtualTime::Duration downtime_{0};
    bool is_following_ = false;  // follow_quorum() is under way
    base::TaskGroup tasks_{time_.loop()};
};

}  // namespace simulate
