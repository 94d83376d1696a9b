#pragma once
// The production API server, controllers and scheduler in virtual time, with three nodes.

#include <functional>

#include "test/cluster_sim/story.h"

namespace cluster_sim {

struct Totals {
    std::uint64_t trace_hash = 0;
    std::int64_t revisions = 0;
    std::int64_t virtual_seconds = 0;
};

// Plays the story in a cluster of its own, so that later forks inherit what the process initializes
// lazily: descriptors, schemas and metrics. Changes no trace. Call it at most once.
void warm_up(const Story& story);

// Starts the cluster for all stories. The result plays one story, waits for the cluster to settle,
// and returns unless a rule was violated(). Call it once, in a forked child.
std::function<Totals(const Story&)> start_cluster();

}  // namespace cluster_sim
