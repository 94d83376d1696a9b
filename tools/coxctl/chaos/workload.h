#pragma once
// The clients of one round of a chaos test, on a thread of their own. Its methods are for the main
// thread.

#include <future>

#include "hosts/local/cluster.h"
#include "tools/coxctl/chaos/counters.h"

namespace tools::chaos {

// How long clients went without an acknowledged write.
struct Waits {
    base::Millis datastore{0};
    base::Millis kubernetes{0};
};

class Workload {
  public:
    // Starts the clients. Rounds with different numbers use different keys and ConfigMaps.
    Workload(const Cluster& cluster, int round, std::uint64_t seed);

    // Starts a new measurement of the waits.
    void reset_waits();
    // Whether each member has acknowledged a write of both kinds since `time`. The error names one
    // that has not.
    base::Status check_writes_since(base::SteadyTime time);
    // The longest waits that have ended since the reset, of the writers that stay with the members
    // other than `excluded`.
    Waits longest_waits(const ClusterMember& excluded);

    struct Recordings {
        base::Result<history::Recording> datastore;
        base::Result<CounterRecording> kubernetes;
    };
    // Stops the clients. It must be called exactly once.
    Recordings finish();

  private:
    // The writer of one kind that stays with one member.
    struct Writer {
        std::string member;
        base::Millis Waits::*kind = nullptr;
        base::SteadyTime acknowledged = std::chrono::steady_clock::now();
        base::Millis longest_wait{0};
    };
    history::ClientOptions add_writers(const Cluster& cluster, base::Millis Waits::*kind,
                                       history::ClientOptions options);

    // The loop owns these two.
    std::vector<Writer> writers_;
    bool is_over_ = false;
    base::Loop loop_{"clients"};
    std::future<base::Result<history::Recording>> datastore_;
    std::future<base::Result<CounterRecording>> kubernetes_;
};

}  // namespace tools::chaos
