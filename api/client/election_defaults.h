#pragma once
// The default times of a leader election, which are upstream's.

#include <chrono>

namespace api {

inline constexpr std::chrono::seconds kDefaultLease{15}, kDefaultRenewDeadline{10},
    kDefaultRetry{2};

}  // namespace api
