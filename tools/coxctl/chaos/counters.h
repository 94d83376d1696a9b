#pragma once
// The chaos test's clients of the Kubernetes API. Each API server has one client, which increments
// a counter in a ConfigMap of its own, and reads the other clients' counters. One loop runs them.

#include "kvstore/history/clients.h"

namespace tools::chaos {

struct CounterRecording {
    std::vector<linearizable::Operation> operations;
    // The reads that returned less than an increment that had been acknowledged before.
    history::Violations lost_writes;
};

// As history::record(), with API servers as the endpoints. The ConfigMaps are in the namespace
// default, and are named after the prefix. In the end, each client reads every counter. Fails if an
// API server is unavailable at the start or at the end.
base::Task<CounterRecording> record_counters(base::Loop* loop, history::ClientOptions options);

}  // namespace tools::chaos
