#pragma once
// RequestMetrics: counts and times the requests of one loop in the process's metrics, with
// upstream's names and labels. As upstream, it counts only requests that reach a handler: not those
// that fail authentication or authorization, name an unknown path, or go to an aggregated API
// server.
//
// Clients cannot create unbounded series. Labels come from fixed sets and from the resource table,
// and custom resources beyond kMaxCustomResources share the label "other".

#include <chrono>
#include <memory>
#include <string_view>
#include <utility>

#include "api/scheme.h"
#include "apiserver/request/verb.h"
#include "base/clock.h"

namespace base {
class Gauge;
class Histogram;
}  // namespace base

namespace apiserver {

struct RequestContext;

// A watch or a stream that is open. It is timed when this is destroyed.
class LongRunningRequest {
  public:
    LongRunningRequest(base::Gauge* open, base::Histogram* duration);
    ~LongRunningRequest();
    LongRunningRequest(const LongRunningRequest&) = delete;
    LongRunningRequest& operator=(const LongRunningRequest&) = delete;

  private:
    base::Gauge* open_;
    base::Histogram* duration_;
    std::chrono::steady_clock::time_point began_ = base::steady_now();
};

class RequestMetrics {
  public:
    // Each served version counts as one.
    static constexpr std::size_t kMaxCustomResources = 1000;

    RequestMetrics();
    ~RequestMetrics();

    // Call it once `context.resource` is known, and `context.warnings` has only its deprecation.
    // Sets `context.long_running` for a watch or a stream.
    void begin(RequestContext& context);
    // Call it when the handler has returned. So a watch is counted when it has started.
    void observe(const RequestContext& context, std::chrono::duration<double> latency);

    // A call of the in-process client.
    struct Call {
        const api::ResourceInfo* resource;
        Verb verb;
        std::string_view subresource;
        bool has_name;
        bool has_namespace;
    };
    // Returns the call's HTTP method.
    std::string_view observe(const Call& call, int status, std::chrono::nanoseconds latency);

  private:
    struct Cache;
    std::unique_ptr<Cache> cache_;
};

}  // namespace apiserver
