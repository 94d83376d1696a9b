#pragma once
// The values that a load writes. Any thread.

#include <string_view>

#include "base/random.h"

namespace tools::bench {

inline constexpr int kMaxValueBytes = 16 << 20;

// Random bytes. They are a window of a pool so large that neither a log nor a table compresses
// them.
inline std::string_view random_value(int bytes, base::Random& random) {
    static const std::string pool = base::random_bytes(2 * std::size_t{kMaxValueBytes});
    return std::string_view(pool).substr(random.below(pool.size() - bytes + 1), bytes);
}

}  // namespace tools::bench
