#pragma once
// What every handler is given, and the answers that all of them use.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/budget.h"
#include "api/codec/json.h"
#include "api/scheme.h"
#include "apiserver/audit/trail.h"
#include "apiserver/request/user.h"
#include "apiserver/request/negotiate.h"
#include "apiserver/request/request_info.h"
#include "apiserver/http/request_metrics.h"
#include "apiserver/registry/registry.h"
#include "base/loop.h"
#include "api/kinds/table.h"
#include "net/server.h"

namespace apiserver {

namespace flow {
class Ticket;
}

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
    bool is_pod_network = false;                       // see pod_network.h
    api::Budget budget;                                // for what is built from its body
    // What read_write() has returned for a custom resource, whose request may start again.
    std::optional<std::string> body;

    WriteContext write_context();
};

inline constexpr std::size_t kMaxBody = std::size_t{3} << 20;

// How the client wants its tables.
kinds::TableOptions table_options(const RequestContext& context);

// Answers. Each ends the exchange. Objects are shown in the form that was asked for: as a table's
// row, or with nothing but their metadata.
void respond_object(RequestContext& context, int status, const api::Message& object,
                    api::TypeMeta type);
void respond_object(RequestContext& context, int status, const api::ObjectPtr& held,
                    api::TypeMeta type);
// Whether JSON is to have line breaks.
bool is_pretty(const RequestContext& context);
void respond_cached(RequestContext& context, const Cached& object);
void respond_json(RequestContext& context, int status, std::string body,
                  std::string_view content_type = "application/json");
void respond_error(RequestContext& context, const base::Error& error);

// The body that read_write() answered as an object. `expected` is the kind that the path implies;
// another kind is a bad request. Unknown fields are treated as ?fieldValidation says.
struct DecodedBody {
    std::unique_ptr<api::Message> object;
    api::TypeMeta type;
};
base::Result<DecodedBody> decode_body(RequestContext& context, std::string_view body,
                                      std::string_view message_name, api::TypeMeta expected);
// What ?fieldValidation says of unknown and duplicate fields: Ignore; Warn (as when absent), which
// becomes warnings; Strict, which is a bad request.
base::Status judge_unknown(RequestContext& context, const api::JsonProblems& problems);
// From the body and the query, which may say the same things.
base::Result<api::DeleteOptions> decode_delete_options(RequestContext& context,
                                                       std::string_view body);
// The delete option for corrupt objects. decode_delete_options() moves it to the query.
inline constexpr const char* kUnsafeDelete = "ignoreStoreReadErrorWithClusterBreakingPotential";

}  // namespace apiserver
