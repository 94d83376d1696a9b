#pragma once
// Who a member is: its id and its cluster's, kept in the data directory from its first start on, so
// that later flags cannot make it somebody else. A member that joins learns them from the cluster.
// Blocking; main thread, before the store's loop serves.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/file.h"
#include "base/result.h"
#include "kvstore/replica/replica.h"

namespace tools {

struct Identity {
    std::uint64_t cluster = 0;
    std::uint64_t id = 0;
    // Of a member that joined: where the others were then (ids and peer URLs).
    std::vector<kvstore::Member> others;
    bool joined = false;
    // While there is a copy, no other process gets this directory. Null: not from find_identity().
    std::shared_ptr<const base::PlaceInUse> place;
};

// Lines "cluster HEX", "member HEX", "joined", "peer HEX URL"; DataLoss when they cannot be read.
std::string encode(const Identity& identity);
base::Result<Identity> decode_identity(const std::string& text);

}  // namespace tools
