#pragma once
// RequestContext: what every handler is given. API loop.

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/budget.h"
#include "api/codec/json.h"
#include "api/scheme.h"
#include "apiserver/request/negotiate.h"
#include "apiserver/request/request_info.h"
#include "apiserver/request/user.h"
#include "base/loop.h"
#include "net/server.h"

namespace apiserver {

class LongRunningRequest;
struct WriteContext;
namespace audit {
class Trail;
}
namespace flow {
class Ticket;
}

inline constexpr std::size_t kMaxBody = std::size_t{3} << 20;

// One request on its way through the handlers; owned by the coroutine that serves it.
struct RequestContext {
    std::shared_ptr<net::Exchange> exchange;
    RequestInfo info;
    User user;
    Accepted accepted;
    const api::ResourceInfo* resource = nullptr;  // of resource requests
    std::vector<std::string> warnings;            // become Warning headers
    api::JsonProblems body_problems;              // keys that its YAML has twice
    base::WorkerPool* workers = nullptr;          // for what would hold the API loop up
    std::shared_ptr<flow::Ticket> ticket;
    std::string traceparent;                   // of its span; empty unless it is sampled
    std::string failure;                       // the message of its error response
    std::shared_ptr<audit::Trail> trail;       // null when it is in no audit log
    std::chrono::nanoseconds webhook_time{0};  // spent waiting for admission webhooks
    std::chrono::nanoseconds queue_time{0};
    // The name and duration of its first admission webhook calls.
    std::vector<std::pair<std::string, std::chrono::nanoseconds>> webhook_calls;
    std::shared_ptr<LongRunningRequest> long_running;  // null unless it is a watch or a stream
    bool is_proxied = false;                           // to an aggregated API server
    bool is_pod_network = false;                       // see http/pod_network.h
    api::Budget budget;                                // for what is built from its body
    // What read_write() has returned for a custom resource, whose request may start again.
    std::optional<std::string> body;

    WriteContext write_context();
};

// Ends the exchange with a Status.
void respond_error(RequestContext& context, const base::Error& error);

}  // namespace apiserver
