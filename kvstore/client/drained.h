#pragma once
// A member is drained while its disk is full and a quorum of other members has space. It rejects
// writes that they would accept, so whatever runs beside it sends clients and leadership to them.
// The member reports this among the errors of its status.

#include <algorithm>

#include "kvstore/proto/rpc.pb.h"

namespace kvstore {

inline constexpr const char* kDrained = "this member's disk is full, and the others have space";

inline bool is_drained(const etcdserverpb::StatusResponse& status) {
    return std::find(status.errors().begin(), status.errors().end(), kDrained) !=
           status.errors().end();
}

}  // namespace kvstore
