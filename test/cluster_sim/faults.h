#pragma once
// The network between the API server and its clients: latency, the faults that are in force, and
// which actor is writing which object.

#include <functional>

#include "api/client/client.h"
#include "base/random.h"
#include "test/cluster_sim/knowledge.h"
#include "test/cluster_sim/state.h"

namespace cluster_sim {

// One run of the controller manager or the scheduler, or a client outside the control plane.
struct Process {
    std::string role;  // "controllers", "scheduler" or ""
    bool is_dead = false;
    std::function<void()> on_write;  // after each successful write; may be empty
    Knowledge knowledge;
};

struct Fault {
    std::string name;
    std::string role;  // "": all
    std::string kind;  // "": all
    Time until;
};

class Faults {
  public:
    explicit Faults(const State& state) : state_(state) {}

    // Wraps `inner`. This object outlives the result. Events are dropped, and the metrics APIs and
    // an aggregated API without objects are simulated. A request that RBAC denies is a finding.
    std::shared_ptr<api::Client> connect(std::shared_ptr<api::Client> inner, std::string actor,
                                         std::shared_ptr<Process> process);

    void add(Fault fault) { faults_.push_back(std::move(fault)); }
    void set_load(std::int64_t milli) { load_milli_ = milli; }

    // When the last fault ends or ended.
    Time end() const;
    // Whether such a fault was in force at any time after `since`.
    bool had(std::string_view name, std::string_view kind, Time since) const;
    // Of the newest controller manager.
    const Knowledge& knowledge() const { return controllers_->knowledge; }
    // Whether validation or admission has rejected the creation of one of the owner's dependents
    // since the cluster last changed. A StatefulSet's PVC counts for every StatefulSet.
    bool is_rejected(const api::Message& owner) const;
    void forget_rejections() { rejected_.clear(); }
    // Whether taints have evicted so many pods that the replacements must be going the same way.
    // Pods are then created ever more slowly, or such a loop would take most of a run's CPU time.
    bool has_eviction_loop() const { return taint_evictions_ > kManyEvictions; }
    void count_taint_eviction() { ++taint_evictions_; }
    // Whose request is making this change; "" if it is a side effect in the API server.
    std::string actor_of(const Change& change) const;

  private:
    class Client;
    class Stream;
    static constexpr int kManyEvictions = 10;

    // Zero unless such a fault is in force.
    base::Millis remaining(std::string_view name, std::string_view role,
                           std::string_view kind) const;

    const State& state_;
    std::vector<Fault> faults_;
    std::map<std::string, std::weak_ptr<std::string>> writers_;  // by Change::what()
    std::shared_ptr<Process> controllers_ = std::make_shared<Process>();
    std::set<std::string> rejected_;  // owners' UIDs, or actors
    int taint_evictions_ = 0;
    std::int64_t load_milli_ = 700;  // the value of every metric
};

// The simulation's generator.
base::Random& chance();

}  // namespace cluster_sim
