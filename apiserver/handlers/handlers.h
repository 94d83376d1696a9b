#pragma once
// The handlers of resource requests, a function a verb. Each answers the exchange, or an error that
// the caller turns into a Status. API loop. `server` outlives every request.

#include "apiserver/auth/rbac.h"
#include "apiserver/http/context.h"
#include "apiserver/operations/apply.h"
#include "apiserver/operations/read.h"

namespace apiserver {

class Worker;

base::Task<void> handle_get(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_list(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_watch(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_create(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_update(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_patch(Worker& server, std::shared_ptr<RequestContext> context);
// PATCH with kApplyType: server-side apply, which also creates.
inline constexpr std::string_view kApplyType = "application/apply-patch+yaml";
bool is_apply(const RequestContext& context);
base::Task<void> handle_apply(Worker& server, std::shared_ptr<RequestContext> context);
// What it applies, and to what.
base::Result<ApplyRequest> read_configuration(const RequestContext& context, std::string_view body);
base::Task<void> handle_delete(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_delete_collection(Worker& server,
                                          std::shared_ptr<RequestContext> context);
// pods/binding, pods/eviction, …/scale.
base::Task<void> handle_subresource(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_scale(Worker& server, std::shared_ptr<RequestContext> context);
// POST of a Binding to the collection: the binding names its pod.
base::Task<void> handle_binding(Worker& server, std::shared_ptr<RequestContext> context);
base::Task<void> handle_review(Worker& server, std::shared_ptr<RequestContext> context);

// The body of a write, once its options are known to be right. YAML comes as JSON.
base::Task<std::string> read_write(std::shared_ptr<RequestContext> context);

// Who may change what is there may not always make what is not: Forbidden.
base::Task<void> authorize_creation(const Worker& server, const RequestContext& context);

// What a request for a list, or for its deletion, selects. Invalid for options that contradict each
// other.
base::Result<ListQuery> list_query(const RequestContext& context);
// As upstream, shardSelector is ignored while its feature is off.
base::Result<Shard> requested_shard(const RequestInfo& info);
base::Error invalid_list_options(const std::vector<api::FieldError>& errors);
// The items may still be in their stored version, unless a webhook converts them.
base::Task<void> respond_list(Worker& server, std::shared_ptr<RequestContext> context,
                              ListPage page);
// By the body's content type; UnsupportedMediaType for what is none of these.
base::Result<api::PatchType> patch_type_of(const RequestContext& context);

}  // namespace apiserver
