#pragma once
// The numbers that an operator chooses for a member, with their defaults.

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace kvstore {

// Of the etcd API.
inline constexpr std::chrono::milliseconds kDefaultProgressInterval = std::chrono::minutes(10);
inline constexpr int kDefaultBcryptCost = 10;

// A larger max_request_bytes counts as this. A log entry and a frame between members hold 64 MiB.
inline constexpr std::size_t kLargestRequestBytes = std::size_t{63} << 20;

struct Settings {
    std::size_t max_request_bytes = 1536 << 10;  // 1.5 MiB, as etcd
    int max_txn_ops = 128;
    // Writes are refused, and the alarm NOSPACE is raised, when the database would grow past
    // this. 0: no limit.
    std::int64_t quota_bytes = 0;
    // How often what is left of longer leases is noted in the log; 0: never.
    std::int64_t lease_checkpoint_seconds = 300;
    // Members without a vote at one time.
    int max_learners = 1;
    // For what is told of the leader: how long none may be known, and how often it is heard of.
    std::int64_t election_ms = 500;
    std::int64_t heartbeat_ms = 100;
};

}  // namespace kvstore
