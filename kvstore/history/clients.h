#pragma once
// Clients of an etcd v3 datastore that record each request, response and watch event, while the
// caller injects faults. They get, put, delete and compare-and-swap a few shared keys, and move
// from one endpoint to the next. Everything runs on one loop.

#include <functional>

#include "kvstore/history/recording.h"
#include "net/client.h"

namespace history {

struct ClientOptions {
    std::vector<net::Endpoint> endpoints;
    std::optional<net::ClientTls> tls;
    // No key may have this prefix yet, and no other client may write one. It ends with a slash.
    std::string prefix = "chaos/";
    std::uint64_t seed = 1;
    // Whether watches request progress notifications, which etcd before 3.4.25 sends too early.
    bool progress = true;
    // Polled while the clients run. They stop once it returns true.
    std::function<bool()> is_over;
    // Each endpoint also has a client that only puts, and never moves. This is called with the
    // endpoint's index for each of those puts that is acknowledged.
    std::function<void(std::size_t)> on_put;
};

// Runs the clients until `is_over`, and then reads all changes from the datastore. Fails if the
// datastore is unavailable at the start or at the end, or has compacted those changes.
base::Task<Recording> record(base::Loop* loop, ClientOptions options);

}  // namespace history
