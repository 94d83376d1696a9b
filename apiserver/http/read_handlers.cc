// GET of one object and of a list.

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/wire.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "apiserver/http/answer.h"
#include "apiserver/http/handlers.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/http/pretty.h"
#include "apiserver/operations/read.h"
#include "apiserver/operations/selection.h"
#include "apiserver/server.h"
#include "kinds/kind_rules.h"
#include "kinds/table.h"

namespace apiserver {

namespace {

// Long answers are made in pieces of this size. Others are served between them: who asks for
// something small waits for one piece of each of them.
constexpr std::size_t kPiece = 64 << 10;

// `always`: a page that is the last says so, too, as those of custom objects do.
std::string list_meta_json(const ListPage& page, bool always = false) {
    boost::json::object meta{{"resourceVersion", std::to_string(page.revision)}};
    if (always || !page.continue_token.empty()) meta["continue"] = page.continue_token;
    if (page.remaining > 0) meta["remainingItemCount"] = page.remaining;
    return boost::json::serialize(meta);
}

// JSON leaves piece by piece, as fast as the client reads: the whole never lies in memory. YAML has
// its keys in order, and leaves as a whole.
base::Task<void> respond_json_list(std::shared_ptr<RequestContext> context, ListPage page,
                                   api::TypeMeta type) {
    const bool yaml = context->accepted.format == Format::kYaml;
    const bool pretty = !yaml && is_pretty(*context);
    const bool plain =
        kinds::rules_of(*context->resource).facts().unstructured && context->accepted.as.empty();
    LongAnswer answer(context, yaml ? context->accepted.content_type() : "application/json");
    Indenter indenter;
    std::string out = "{\"kind\":\"" + type.kind + "\",\"apiVersion\":\"" + type.api_version +
                      "\",\"metadata\":" + list_meta_json(page, plain) + ",\"items\":[";
    // Upstream omits these from the items of built-in lists, and typed clients compare objects.
    const std::string type_fields = fmt::format(R"({{"kind":"{}","apiVersion":"{}",)",
                                                context->resource->kind, type.api_version);
    const char* separator = "";
    for (const auto& item : page.items) {
        if (out.size() >= kPiece && !yaml) {
            if (pretty) out = indenter.add(out);
            CO_TRY_VOID(co_await answer.add(std::move(out)));
            out.clear();
        }
        out += std::exchange(separator, ",");
        if (!context->accepted.as.empty()) {
            out += kinds::partial_metadata_json(*item->object());
        } else if (const auto json = item->json(); !plain && json->starts_with(type_fields)) {
            out += '{';
            out.append(*json, type_fields.size());
        } else {
            out += *json;
        }
    }
    out += "]}";
    if (yaml) {
        CO_TRY(const auto value, api::parse_json(out, 2 * api::kMaxJsonDepth));
        co_return co_await answer.finish(api::to_yaml(value));
    }
    if (pretty) out = indenter.add(out);
    out += '\n';
    co_return co_await answer.finish(std::move(out));
}

// The envelope begins with the size of all, so it is answered as a whole.
base::Task<void> respond_protobuf_list(std::shared_ptr<RequestContext> context, ListPage page,
                                       api::TypeMeta type) {
    api::meta::ListMeta meta;
    meta.set_resourceversion(std::to_string(page.revision));
    if (!page.continue_token.empty()) meta.set_continue_(page.continue_token);
    if (page.remaining > 0) meta.set_remainingitemcount(page.remaining);
    // Lists are the same two fields everywhere: ListMeta and items.
    std::string raw;
    api::wire::append_field(&raw, 1, meta.SerializeAsString());
    std::size_t rest_at = kPiece;
    for (const auto& item : page.items) {
        if (raw.size() >= rest_at) {
            CO_TRY_VOID(co_await base::sleep_for(base::Millis(0)));
            rest_at = raw.size() + kPiece;
        }
        api::wire::append_field(&raw, 2,
                                context->accepted.as.empty()
                                    ? item->message()
                                    : partial_metadata_message(*item->object()));
    }
    LongAnswer answer(context, context->accepted.content_type());
    co_return co_await answer.finish(api::encode_envelope_raw(type, raw));
}

}  // namespace

base::Task<void> respond_list(std::shared_ptr<RequestContext> context, ListPage page) {
    api::TypeMeta type{context->resource->api_version(), context->resource->list_kind()};
    if (context->trail) context->trail->answered_list(page.items, type, list_meta_json(page));
    if (context->accepted.as == "Table") {
        std::vector<api::ObjectPtr> objects;
        for (const auto& item : page.items)
            objects.push_back(item->object());
        LongAnswer answer(context, "application/json");
        std::string table = kinds::table_json(*context->resource, objects, list_meta_json(page),
                                              table_options(*context));
        co_return co_await answer.finish(std::move(table));
    }
    if (!context->accepted.as.empty()) type = {"meta.k8s.io/v1", "PartialObjectMetadataList"};
    if (context->accepted.format == Format::kProtobuf)
        co_return co_await respond_protobuf_list(context, std::move(page), std::move(type));
    co_return co_await respond_json_list(context, std::move(page), std::move(type));
}

namespace {

// Lists have a form of metadata of their own. The type is told as Go calls it.
base::Status check_list_form(const RequestContext& context) {
    if (context.accepted.as != "PartialObjectMetadata") return {};
    const auto& resource = *context.resource;
    const auto group = resource.group.substr(0, resource.group.find('.'));
    api::meta::Status status;
    status.set_status("Failure");
    status.set_code(406);
    status.set_reason("NotAcceptable");
    status.set_message(
        "you requested PartialObjectMetadata, but the requested object is a list (*" +
        (kinds::rules_of(resource).facts().unstructured
             ? "unstructured.UnstructuredList"
             : fmt::format("{}.{}", group.empty() ? "core" : group, resource.list_kind())) +
        ")");
    return api::from_status(std::move(status));
}

}  // namespace

base::Task<void> handle_get(ApiServer& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    CO_TRY(const CachedPtr object,
           co_await get_object(server.registry(), context->resource, info.namespace_, info.name,
                               std::string(info.param("resourceVersion"))));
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

base::Result<ListQuery> list_query(const RequestContext& context) {
    const auto& info = context.info;
    ListQuery query;
    query.resource = context.resource;
    query.namespace_name = info.namespace_;
    query.name = info.name;
    query.options.label_selector = info.param("labelSelector");
    query.options.field_selector = info.param("fieldSelector");
    query.options.continue_token = info.param("continue");
    query.options.resource_version = info.param("resourceVersion");
    query.options.resource_version_match = info.param("resourceVersionMatch");
    TRY_VOID(check_list_options(info, query.options));
    TRY(query.options.limit, parse_number(info.param("limit"), "limit"));
    return query;
}

base::Task<void> handle_list(ApiServer& server, std::shared_ptr<RequestContext> context) {
    CO_TRY(auto query, list_query(*context));
    CO_TRY(auto page, co_await list_objects(server.registry(), std::move(query)));
    CO_TRY_VOID(check_list_form(*context));
    co_return co_await respond_list(context, std::move(page));
}

}  // namespace apiserver
