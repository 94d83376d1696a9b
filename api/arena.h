#pragma once
// Messages that are decoded, read for a short time and never changed. Their parts are allocated and
// freed together, at the price of up to 4 KiB of unused memory each. Any thread.

#include <google/protobuf/arena.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <memory>

namespace api {

// An empty message of the type of `prototype`, to decode `encoded_bytes` into. It owns its arena.
inline std::shared_ptr<google::protobuf::Message> new_in_arena(
    const google::protobuf::Message& prototype, std::size_t encoded_bytes) {
    google::protobuf::ArenaOptions options;
    options.max_block_size = 4096;
    options.start_block_size = std::clamp<std::size_t>(3 * encoded_bytes, 1024, 4096);
    // Not make_shared, whose whole allocation a weak pointer would retain.
    const std::shared_ptr arena = std::make_unique<google::protobuf::Arena>(options);
    return {arena, prototype.New(arena.get())};
}

}  // namespace api
