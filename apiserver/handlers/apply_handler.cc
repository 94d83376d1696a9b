// PATCH with a configuration to apply.

#include "api/codec/bounded.h"
#include "api/status.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/operations/apply.h"
#include "apiserver/worker.h"

namespace apiserver {

bool is_apply(const RequestContext& context) {
    return context.info.verb == Verb::kPatch &&
           media_type(context.exchange->header("content-type")) == kApplyType;
}

base::Result<ApplyRequest> read_configuration(const RequestContext& context,
                                              std::string_view body) {
    const RequestInfo& info = context.info;
    api::Budget budget = context.budget;
    auto parsed = api::parse_json(body, nullptr, &budget);
    if (budget.exceeded()) return budget.error();
    if (!parsed) return api::bad_request("error decoding patch: " + parsed.error().message);
    ApplyRequest out{context.resource, info.subresource, info.namespace_, info.name, {}};
    out.configuration.value = std::move(*parsed);
    out.configuration.manager = info.param("fieldManager");
    out.configuration.force = info.flag("force");
    out.configuration.budget = context.budget;
    return out;
}

base::Task<void> handle_apply(Worker& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto request, read_configuration(*context, body));
    if (const auto strict = judge_unknown(*context, context->body_problems); !strict) {
        const std::string& why = strict.error().message;
        co_return api::bad_request("error strict decoding patch: error converting YAML to JSON" +
                                   why.substr(why.find(':')));
    }
    std::function<base::Task<void>()> may_create = [&server, context] {
        return authorize_creation(server, *context);
    };
    CO_TRY(const Applied applied,
           co_await apply_object(server.registry(), std::move(request), std::move(may_create),
                                 context->write_context()));
    const auto& resource = *context->resource;
    respond_object(*context, applied.created ? 201 : 200, *applied.object,
                   {resource.api_version(), std::string(resource.kind)});
    co_return base::Status();
}

}  // namespace apiserver
