#pragma once
// How long the store's operations take, in the histograms that etcd has of them. Any thread.

#include <chrono>

namespace kvstore {

using OperationClock = std::chrono::steady_clock;

// The metrics are there before anything is observed.
void announce_operation_times();
// A range, from where it may be read until its answer is made.
void observe_range(OperationClock::time_point began, bool success);
// A command of the log; `operation`: the number of its field. Those of more than 100 ms are slow
// ones.
void observe_apply(OperationClock::time_point began, int operation, bool success);
// Of what a compaction made unreachable, so much was freed in this time.
void observe_compaction(std::chrono::milliseconds took);

}  // namespace kvstore
