// GET of one object and of a list.

#include <fmt/format.h>

#include "api/release.h"
#include "api/status.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/http/pod_network.h"
#include "apiserver/operations/read.h"
#include "apiserver/operations/selection.h"
#include "apiserver/worker.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

namespace {

base::Error wrong_form(const std::string& message) {
    api::meta::Status status;
    status.set_status("Failure");
    status.set_code(406);
    status.set_reason("NotAcceptable");
    status.set_message(message);
    return api::from_status(std::move(status));
}

// Lists have a form of metadata of their own. The type is told as Go calls it.
base::Status check_list_form(const RequestContext& context) {
    if (context.accepted.as != "PartialObjectMetadata") return {};
    const auto& resource = *context.resource;
    const auto group = resource.group.substr(0, resource.group.find('.'));
    return wrong_form(
        "you requested PartialObjectMetadata, but the requested object is a list (*" +
        (kinds::rules_of(resource).facts().unstructured
             ? "unstructured.UnstructuredList"
             : fmt::format("{}.{}", group.empty() ? "core" : group, resource.list_kind())) +
        ")");
}

}  // namespace

base::Task<void> handle_get(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    if (info.flag("export"))
        co_return api::bad_request(
            "the export parameter, deprecated since v1.14, is no longer supported");
    CO_TRY(const CachedPtr object,
           co_await get_object(server.registry(), context->resource, info.namespace_, info.name,
                               std::string(info.param("resourceVersion"))));
    if (context->accepted.as == "PartialObjectMetadataList")
        co_return wrong_form("you requested PartialObjectMetadataList for a single object");
    if (context->accepted.as.empty())
        respond_cached(*context, *object);
    else
        respond_object(*context, 200, *object->object(),
                       {context->resource->api_version(), std::string(context->resource->kind)});
    co_return base::Status();
}

namespace {

// Source: apimachinery's ValidateListOptions.
base::Status check_list_options(const RequestInfo& info, const api::ListOptions& options) {
    std::vector<api::FieldError> errors;
    const char* const kMatch = "resourceVersionMatch";
    const std::string& match = options.resource_version_match;
    const auto forbid = [&](const char* field, const std::string& why) {
        errors.push_back(api::FieldError::forbidden(field, why));
    };
    if (!match.empty()) {
        if (options.resource_version.empty())
            forbid(kMatch, "resourceVersionMatch is forbidden unless resourceVersion is provided");
        if (!options.continue_token.empty())
            forbid(kMatch, "resourceVersionMatch is forbidden when continue is provided");
        if (match != "Exact" && match != "NotOlderThan")
            errors.push_back(
                api::FieldError::not_supported(kMatch, match, {"Exact", "NotOlderThan", ""}));
        if (match == "Exact" && options.resource_version == "0")
            forbid(kMatch, "resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\"");
    }
    if (!info.param("sendInitialEvents").empty())
        forbid("sendInitialEvents", "sendInitialEvents is forbidden for list");
    return errors.empty() ? base::Status() : invalid_list_options(errors);
}

}  // namespace

base::Error invalid_list_options(const std::vector<api::FieldError>& errors) {
    return api::invalid(api::TypeMeta{"meta.k8s.io/v1", "ListOptions"}, "", errors);
}

base::Result<Shard> requested_shard(const RequestInfo& info) {
    const bool is_on = api::is_enabled("ShardedListAndWatch");
    return is_on ? Shard::parse(info.param("shardSelector")) : Shard();
}

base::Result<ListQuery> list_query(const RequestContext& context) {
    const auto& info = context.info;
    ListQuery query;
    query.resource = context.resource;
    query.namespace_name = info.namespace_;
    query.name = info.name;
    TRY(query.shard, requested_shard(info));
    query.options.label_selector = info.param("labelSelector");
    query.options.field_selector = info.param("fieldSelector");
    query.options.continue_token = info.param("continue");
    query.options.resource_version = info.param("resourceVersion");
    query.options.resource_version_match = info.param("resourceVersionMatch");
    TRY_VOID(check_list_options(info, query.options));
    // A negative limit is no limit.
    const std::string_view limit = info.param("limit");
    const bool is_negative =
        limit.size() > 1 && limit[0] == '-' && parse_number(limit.substr(1), "limit");
    TRY(query.options.limit, parse_number(is_negative ? "" : limit, "limit"));
    return query;
}

base::Task<void> handle_list(Worker& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(auto query, list_query(*context));
    // Other objects are converted one at a time, as the response is encoded.
    const bool converts_first =
        context->resource->converted_by_webhook || context->resource->storage_prefix.empty();
    const auto list = converts_first ? list_objects : list_stored;
    CO_TRY(auto page, co_await list(server.registry(), std::move(query)));
    CO_TRY_VOID(check_list_form(*context));
    if (context->is_pod_network)
        for (CachedPtr& pod : page.items) {
            if (base::turn_is_over()) co_await base::yield();
            pod = pod_network_of(pod);
        }
    co_return co_await respond_list(server, context, std::move(page));
}

}  // namespace apiserver
