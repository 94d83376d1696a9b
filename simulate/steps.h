#pragma once
// StepRunner: performs a scenario's steps as a cluster administrator would, through the API.

#include <deque>
#include <span>

#include "simulate/drain.h"
#include "simulate/model/scenario.h"
#include "simulate/world.h"

namespace simulate {

// From now on, removes each finished Job of a trace from the store, with its pods, unless it has a
// TTL. This only bounds memory, so it skips the finalizers and the garbage collector.
void discard_finished_jobs(World* world);

class StepRunner {
  public:
    // Called for each pod that a drain could not evict, when it gives up or the run ends.
    using OnBlocked = std::function<void(const Pod&, bool is_protected)>;

    // Time zero is now. The arguments outlive it.
    StepRunner(World& world, std::span<const Step> steps, OnBlocked on_blocked);
    // Advances time until the steps under way are cancelled.
    ~StepRunner();

    // The error of the first step that could not be performed, with its file and line.
    const base::Status& status() const { return status_; }
    bool is_done() const;
    // Adds "steps" to the report of a run, and their metric to its summary.
    void report(json::object* run) const;

  private:
    struct Progress {
        std::optional<std::size_t> waits_for;  // an earlier step that is due at the same time
        std::optional<double> started;
        std::optional<double> finished;
        // Of a drain.
        std::deque<std::string> nodes_left;
        std::size_t workers = 0;
        std::map<std::string, DrainBlock> blocked;  // by node
    };

    void order_simultaneous_steps();
    double now() const;
    void fail(std::size_t index, const base::Error& error);
    base::Awaitable<void> run_from(std::size_t index);
    base::Task<void> stop();

    base::Task<void> perform(const ApplyAction* action, std::size_t index);
    base::Task<void> perform(const PatchAction* action, std::size_t index);
    base::Task<void> perform(const DeleteAction* action, std::size_t index);
    base::Task<void> perform(const DrainAction* action, std::size_t index);
    base::Task<void> perform(const NodePool* action, std::size_t index);
    base::Task<void> perform(const TraceAction* action, std::size_t index);
    base::Task<void> perform(const LoadAction* action, std::size_t index);
    base::Awaitable<void> drain_nodes(const DrainAction* action, std::size_t index);
    base::Task<void> drain(const DrainAction* action, std::string node, Progress* progress);

    World& world_;
    const std::span<const Step> steps_;
    const OnBlocked on_blocked_;
    const base::SteadyTime zero_;
    std::vector<Progress> progress_;
    base::Status status_;
    base::TaskGroup tasks_;
};

}  // namespace simulate
