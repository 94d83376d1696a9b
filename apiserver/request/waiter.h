#pragma once
// Waiter: a request that may have to wait for another server before it has a seat. Flow control
// does not bound such requests, so each place where they wait has a base::FairLimit. Pure.

#include <string>

#include "base/result.h"
#include "net/http.h"

namespace apiserver {

// The size of each such limit. It holds about 500 ordinary requests.
inline constexpr std::size_t kWaitingBytes = 8 << 20;

struct Waiter {
    std::string holder;     // whose share it takes
    std::size_t bytes = 0;  // what it keeps in memory

    // Before authentication, the holder is the source address, or in IPv6 its /64 network.
    static Waiter unauthenticated(const net::Request& request);
    // Afterwards it is the user's tenant.
    static Waiter of_user(std::string_view user, const net::Request& request);
};

// The 429 for a Waiter whose holder has used up its share.
base::Error too_many_waiting();

}  // namespace apiserver
