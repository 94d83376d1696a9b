// …/scale of workloads and of custom resources that have one.

#include "apiserver/operations/scale.h"
#include "api/status.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/operations/apply.h"
#include "apiserver/operations/patch.h"
#include "apiserver/worker.h"
#include "api/kinds/scale.h"

namespace apiserver {

using api::autoscaling::Scale;

namespace {

ScaleOf target(const RequestContext& context) {
    return {context.resource, context.info.namespace_, context.info.name};
}

base::Task<Scale> put_scale(Worker& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded,
           decode_body(*context, body, "k8s.io.api.autoscaling.v1.Scale", kScaleType));
    ScaleChange replace = [given = api::as<Scale>(*decoded.object)](const Scale&) { return given; };
    co_return co_await change_scale(server.registry(), target(*context), std::move(replace),
                                    context->write_context());
}

base::Task<Scale> patch_scale(Worker& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(const api::PatchType type, patch_type_of(*context));
    CO_TRY(std::string body, co_await read_write(context));
    ScaleChange patch = [type,
                         body = std::move(body)](const Scale& current) -> base::Result<Scale> {
        std::vector<std::string> problems;
        TRY(const auto patched, apply_patch(current, kScaleType, type, body, &problems));
        auto out = api::as<Scale>(*patched);
        // A patch that does not speak of the version is applied to whatever is there.
        if (out.metadata().resourceversion() == current.metadata().resourceversion())
            out.mutable_metadata()->clear_resourceversion();
        return out;
    };
    co_return co_await change_scale(server.registry(), target(*context), std::move(patch),
                                    context->write_context());
}

base::Task<Scale> scale_by_apply(Worker& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto request, read_configuration(*context, body));
    co_return co_await apply_scale(server.registry(), std::move(request), context->write_context());
}

}  // namespace

base::Task<void> handle_scale(Worker& server, std::shared_ptr<RequestContext> context) {
    const Verb verb = context->info.verb;
    base::Result<Scale> scale =
        api::method_not_supported(context->resource->qualified(), context->info.verb_name);
    if (verb == Verb::kGet)
        scale = co_await get_scale(server.registry(), target(*context));
    else if (verb == Verb::kUpdate)
        scale = co_await put_scale(server, context);
    else if (is_apply(*context))
        scale = co_await scale_by_apply(server, context);
    else if (verb == Verb::kPatch)
        scale = co_await patch_scale(server, context);
    if (!scale) co_return scale.error();
    if (context->accepted.as == "Table") {
        if (context->trail) context->trail->answered(*scale, kScaleType);
        respond_json(*context, 200, kinds::scale_table_json(*scale, table_options(*context)));
    } else {
        respond_object(*context, 200, *scale, kScaleType);
    }
    co_return base::Status();
}

}  // namespace apiserver
