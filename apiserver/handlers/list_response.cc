// The response to a list, in each format.

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/projection.h"
#include "api/codec/server_json.h"
#include "api/codec/yaml.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/table.h"
#include "api/shared_spec.h"
#include "api/status.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/http/list_sender.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/http/pretty.h"
#include "apiserver/request/phase.h"
#include "apiserver/worker.h"
#include "base/bytes.h"

namespace apiserver {
namespace {

// `always`: a page that is the last says so, too, as those of custom objects do.
boost::json::object list_meta(const ListPage& page, bool always = false) {
    boost::json::object meta{{"resourceVersion", std::to_string(page.revision)}};
    if (always || !page.continue_token.empty()) meta["continue"] = page.continue_token;
    if (!page.shard.empty()) meta["shardInfo"] = boost::json::object{{"selector", page.shard}};
    if (page.remaining > 0) meta["remainingItemCount"] = page.remaining;
    return meta;
}

bool lists_custom_objects(const RequestContext& context) {
    return kinds::rules_of(*context.resource).facts().unstructured && context.accepted.as.empty();
}

// These two give an item as a PartialObjectMetadata, and leave the rest of it encoded if they can.
std::string metadata_message_of(const Cached& item) {
    return item.is_protobuf() ? item.sections().metadata(item.revision())
                              : partial_metadata_message(*item.object());
}

std::string metadata_json_of(const Cached& item, std::string_view version) {
    if (!item.is_protobuf())
        return kinds::partial_metadata_json(api::Projection().read(*item.json()).metadata, version);
    const auto partial = api::decode_shared(api::meta::PartialObjectMetadata::default_instance(),
                                            metadata_message_of(item));
    CHECK(partial != nullptr, "{} was valid when it was cached", item.key());
    return kinds::partial_metadata_json(*partial, version);
}

ListFormat table_format(const RequestContext& context, const ListPage& page) {
    const api::ResourceInfo* resource = context.resource;
    const kinds::TableOptions options = table_options(context);
    return {"application/json",
            kinds::table_begin(*resource, boost::json::serialize(list_meta(page)), options), ",",
            std::string(kinds::kTableEnd),
            [resource, options](const Cached& item, std::string* out) {
                if (resource->custom != nullptr)
                    *out += kinds::custom_table_row(*resource, *item.json(), options);
                else if (resource == &api::resource_of<api::core::Pod>())
                    *out += kinds::pod_table_row(item.message(), options);
                else
                    *out += kinds::table_row(*resource, *item.object(), options);
                return base::Status();
            }};
}

ListFormat json_format(const RequestContext& context, const ListPage& page,
                       const api::TypeMeta& type) {
    const bool is_custom = lists_custom_objects(context);
    // Upstream omits these from the items of built-in lists, and typed clients compare objects.
    auto append = [is_custom, version = context.accepted.as_version,
                   type_fields = fmt::format(R"({{"kind":"{}","apiVersion":"{}",)",
                                             context.resource->kind, type.api_version)](
                      const Cached& item, std::string* out) {
        if (!version.empty()) {
            *out += metadata_json_of(item, version);
        } else if (const auto json = item.json(); !is_custom && json->starts_with(type_fields)) {
            *out += '{';
            out->append(*json, type_fields.size());
        } else {
            *out += *json;
        }
        return base::Status();
    };
    const bool pretty = is_pretty(context);
    return {"application/json",
            fmt::format(R"({{"kind":"{}","apiVersion":"{}","metadata":{},"items":[)", type.kind,
                        type.api_version, boost::json::serialize(list_meta(page, is_custom))),
            ",",
            pretty ? "]}" : "]}\n",
            std::move(append),
            pretty};
}

// The YAML form of a JSON format whose list is the field `key`.
ListFormat yaml_format(const ListFormat& json_form, const std::string& key, bool is_empty) {
    static constexpr std::string_view kItems = "items:\n";
    auto append = [append_json = json_form.append](const Cached& item,
                                                   std::string* out) -> base::Status {
        std::string json = R"({"items":[)";
        TRY_VOID(append_json(item, &json));
        TRY(const auto value, api::parse_server_json(json + "]}"));
        std::string yaml = api::to_yaml(value);
        // The end marker that follows a text with trailing empty lines would end the whole list.
        if (yaml.ends_with("\n...\n")) yaml.resize(yaml.size() - 4);
        out->append(yaml, kItems.size());
        return {};
    };
    const auto frame = api::parse_server_json(json_form.begin + json_form.end);
    CHECK(frame.has_value());
    // The keys are sorted.
    boost::json::object before;
    boost::json::object after;
    for (const auto& [name, value] : frame->get_object())
        if (name != key) (name < key ? before : after)[name] = value;
    return {"application/yaml", api::to_yaml(before) + key + (is_empty ? ": []\n" : ":\n"), "",
            after.empty() ? "" : api::to_yaml(after), std::move(append)};
}

// Lists are the same two fields everywhere: ListMeta and items.
ListFormat protobuf_format(const RequestContext& context, const ListPage& page,
                           const api::TypeMeta& type) {
    api::meta::ListMeta meta;
    meta.set_resourceversion(std::to_string(page.revision));
    if (!page.continue_token.empty()) meta.set_continue_(page.continue_token);
    if (!page.shard.empty()) meta.mutable_shardinfo()->set_selector(page.shard);
    if (page.remaining > 0) meta.set_remainingitemcount(page.remaining);
    std::string begin;
    base::append_field(&begin, 1, meta.SerializeAsString());
    auto append = [is_partial = !context.accepted.as.empty()](const Cached& item,
                                                              std::string* out) {
        base::append_field(out, 2, is_partial ? metadata_message_of(item) : item.message());
        return base::Status();
    };
    return {.content_type = context.accepted.content_type(),
            .begin = std::move(begin),
            .end = std::string(api::kEnvelopeBack),
            .append = std::move(append),
            .envelope = type};
}

}  // namespace

base::Task<void> respond_list(Worker& server, std::shared_ptr<RequestContext> context,
                              ListPage page) {
    const flow::PhaseScope phase(flow::Phase::kEncoding);
    api::TypeMeta type{context->resource->api_version(), context->resource->list_kind()};
    if (context->trail)
        context->trail->answered_list(page.items, *context->resource,
                                      boost::json::serialize(list_meta(page)));
    const Accepted& accepted = context->accepted;
    if (!accepted.as.empty())
        type = {"meta.k8s.io/" + accepted.as_version, "PartialObjectMetadataList"};
    ListFormat format;
    if (accepted.as == "Table")
        format = table_format(*context, page);
    else if (accepted.format == Format::kProtobuf)
        format = protobuf_format(*context, page, type);
    else
        format = json_format(*context, page, type);
    if (accepted.format == Format::kYaml)
        format = yaml_format(format, accepted.as == "Table" ? "rows" : "items", page.items.empty());
    co_return co_await send_list(context, std::move(page.items), std::move(format),
                                 &server.shared_pieces());
}

}  // namespace apiserver
