#pragma once
// The bound on what a controller builds from a workload's templates. Pure.

#include <cstddef>

#include "api/object.h"

namespace controllers {

// How many objects that are made from `workload` may be in memory at a time; at least one.
inline int copies_at_once(const api::Message& workload) {
    // Of protobuf. Decoded, that is at most 24 times as much.
    constexpr std::size_t kMaxBytes = 1 << 20;
    return static_cast<int>(1 + (kMaxBytes / (1 + workload.ByteSizeLong())));
}

}  // namespace controllers
