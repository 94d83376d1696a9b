#pragma once
// StepRunner: performs a scenario's steps as a cluster administrator would, through the API.

#include <deque>

#include "simulate/scenario.h"
#include "simulate/world.h"

namespace simulate {

// Creates the pool's nodes, with the lowest numbers that are free.
base::Task<void> add_nodes(World* world, const NodePool* pool);

class StepRunner {
  public:
    // Time zero is now. The arguments outlive it.
    StepRunner(World& world, const std::vector<Step>& steps, Omissions& omissions);
    // Advances time until the steps under way are cancelled.
    ~StepRunner();

    // The error of the first step that could not be performed, with its file and line.
    const base::Status& status() const { return status_; }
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
        std::map<std::string, std::string> blocked;  // why, by node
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
    base::Awaitable<void> drain_nodes(const DrainAction* action, std::size_t index);
    base::Task<void> drain(const DrainAction* action, std::string node, Progress* progress);

    World& world_;
    const std::vector<Step>& steps_;
    Omissions& omissions_;
    const base::SteadyTime zero_;
    std::vector<Progress> progress_;
    base::Status status_;
    base::TaskGroup tasks_;
};

}  // namespace simulate
