#pragma once
// The list option shardSelector, by which the replicas of a controller divide a resource: ranges of
// the hash of each object's UID or namespace. Pure.

#include <array>
#include <string>
#include <vector>

#include "apiserver/cache/cached.h"
#include "base/result.h"

namespace apiserver {

class Shard {
  public:
    // "shardRange(object.metadata.uid, '0x…', '0x…') || …". Empty text selects all objects.
    // BadRequest says what is wrong.
    static base::Result<Shard> parse(std::string_view text);

    bool is_whole() const { return ranges_.empty(); }
    bool contains(const Cached& object) const;
    // The canonical form, which a list returns as shardInfo.
    std::string text() const;

  private:
    std::string field_;
    std::vector<std::array<__uint128_t, 2>> ranges_;  // the end is excluded, and may be 2^64
};

}  // namespace apiserver
