#pragma once
// Resolver: looks up host names for one loop. Each lookup has its own thread, so that a name
// without a response delays no other. Concurrent requests for a name share one lookup. While DNS is
// slow or down, a name keeps its last addresses (RFC 8767). Loop's thread only.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace net {

class Resolver {
  public:
    // At least one IP address. NotFound if DNS responds that there is none, otherwise Unavailable.
    using Addresses = base::Result<std::vector<std::string>>;
    // Blocks. It runs on any thread, and may outlive the resolver.
    using Lookup = std::function<Addresses(const std::string& host)>;

    // How long a request waits for a lookup before it gets the last addresses.
    static constexpr base::Millis kStaleAfter{500};
    // Further lookups wait for a thread.
    static constexpr std::size_t kMaxThreads = 64;
    // Beyond this, idle names are forgotten. If there are none, new names fail.
    static constexpr std::size_t kMaxNames = 10'000;

    // The loop's own, which uses getaddrinfo().
    static Resolver& of(base::Loop& loop);

    // `loop` outlives it.
    Resolver(base::Loop& loop, Lookup lookup);
    // Drops the pending requests, and does not wait for their lookups.
    ~Resolver();
    Resolver(const Resolver&) = delete;
    Resolver& operator=(const Resolver&) = delete;

    // `done` runs once, on the loop, and never inside this call.
    void resolve(const std::string& host, base::UniqueFunction<void(Addresses)> done);

  private:
    class Impl;
    std::shared_ptr<Impl> impl_;
};

}  // namespace net
