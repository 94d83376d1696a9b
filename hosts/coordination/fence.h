#pragma once
// The fence of a migration: a CORRUPT alarm under a reserved member ID. The alarm is a Raft entry,
// after which etcd and Coxswain reject every write, deletion, compaction and lease change. It
// survives restarts. Reads, watches and snapshots continue.

#include <algorithm>
#include <cstdint>
#include <string>

#include "kvstore/proto/rpc.pb.h"

namespace hosts {

inline constexpr std::uint64_t kFenceMember = 0x636f78737761696e;  // "coxswain"
// In the host directory of a node that `coxctl migrate` has set up.
inline constexpr const char* kMigrationFile = "migration.json";

// Whether the member that sent `status` has applied the fence, and so every acknowledged write.
inline bool is_fenced(const etcdserverpb::StatusResponse& status) {
    return std::ranges::any_of(status.errors(), [](const std::string& error) {
        return error.find(std::to_string(kFenceMember)) != std::string::npos;
    });
}

}  // namespace hosts
