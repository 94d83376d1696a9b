#pragma once
// Tracer: sends a span for each sampled request to the OpenTelemetry collector of
// --tracing-config-file. No request waits for the collector; spans that it misses are dropped. Any
// worker may call sample() and record(). All else runs on the loop that opened it.

#include <memory>
#include <string>
#include <string_view>

#include "apiserver/external/egress.h"
#include "base/loop.h"

namespace apiserver {

struct RequestContext;

// Whether this is a valid W3C traceparent header.
bool is_traceparent(std::string_view header);

class Tracer {
  public:
    // Null if `path` is empty. Errors name the field.
    static base::Result<std::unique_ptr<Tracer>> open(base::Loop& loop, const std::string& path,
                                                      const Egress& egress);
    virtual ~Tracer() = default;

    // Call it after authentication. Returns the traceparent that names the request's span, or "" if
    // the request is not sampled.
    virtual std::string sample(const RequestContext& context) const = 0;
    // Queues the span of a sampled request that ends now.
    virtual void record(const RequestContext& context, std::chrono::nanoseconds duration) = 0;
};

}  // namespace apiserver
