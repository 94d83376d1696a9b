// The response to a list, in each format. It is encoded as fast as the client reads it, and in
// turns, so the whole of it is never in memory and other requests are served meanwhile.

#include <fmt/format.h>

#include <boost/json.hpp>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/wire.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/http/answer.h"
#include "apiserver/http/handlers.h"
#include "apiserver/http/partial_metadata.h"
#include "apiserver/http/pretty.h"
#include "kinds/kind_rules.h"
#include "kinds/table.h"

namespace apiserver {
namespace {

constexpr std::size_t kPiece = 64 << 10;

struct ListFormat {
    std::string content_type;
    std::string begin;
    std::string_view separator;
    std::string end;
    // Appends an item, which is in the version of the request.
    std::function<base::Status(const Cached& item, std::string* out)> append;
    bool is_pretty = false;
};

base::Status append_item(const RequestContext& context, const ListFormat& format,
                         const CachedPtr& stored, std::string* out) {
    const CachedPtr item = Cached::in_version(stored, *context.resource);
    if (!item) return api::service_unavailable("the CRD's conversion changed during the list");
    return format.append(*item, out);
}

base::Task<void> send_items(std::shared_ptr<RequestContext> context, std::vector<CachedPtr> items,
                            ListFormat format) {
    LongAnswer answer(context, format.content_type);
    Indenter indenter;
    std::string out = std::move(format.begin);
    std::string_view separator;
    for (CachedPtr& item : items) {
        if (out.size() >= kPiece) {
            if (format.is_pretty) out = indenter.add(out);
            CO_TRY_VOID(co_await answer.add(std::move(out)));
            out.clear();
        }
        if (base::turn_is_over()) co_await base::yield();
        out += std::exchange(separator, format.separator);
        CO_TRY_VOID(append_item(*context, format, std::exchange(item, nullptr), &out));
    }
    out += format.end;
    if (format.is_pretty) out = indenter.add(out) + "\n";
    co_return answer.finish(out);
}

// `always`: a page that is the last says so, too, as those of custom objects do.
boost::json::object list_meta(const ListPage& page, bool always = false) {
    boost::json::object meta{{"resourceVersion", std::to_string(page.revision)}};
    if (always || !page.continue_token.empty()) meta["continue"] = page.continue_token;
    if (page.remaining > 0) meta["remainingItemCount"] = page.remaining;
    return meta;
}

bool lists_custom_objects(const RequestContext& context) {
    return kinds::rules_of(*context.resource).facts().unstructured && context.accepted.as.empty();
}

ListFormat table_format(const RequestContext& context, const ListPage& page) {
    const api::ResourceInfo* resource = context.resource;
    const kinds::TableOptions options = table_options(context);
    return {"application/json",
            kinds::table_begin(*resource, boost::json::serialize(list_meta(page)), options), ",",
            std::string(kinds::kTableEnd),
            [resource, options](const Cached& item, std::string* out) {
                *out += kinds::table_row(*resource, *item.object(), options);
                return base::Status();
            }};
}

ListFormat json_format(const RequestContext& context, const ListPage& page,
                       const api::TypeMeta& type) {
    const bool is_custom = lists_custom_objects(context);
    // Upstream omits these from the items of built-in lists, and typed clients compare objects.
    auto append = [is_custom, is_partial = !context.accepted.as.empty(),
                   type_fields = fmt::format(R"({{"kind":"{}","apiVersion":"{}",)",
                                             context.resource->kind, type.api_version)](
                      const Cached& item, std::string* out) {
        if (is_partial) {
            *out += kinds::partial_metadata_json(*item.object());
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

// Its keys are sorted, so the items come second.
ListFormat yaml_format(const RequestContext& context, const ListPage& page,
                       const api::TypeMeta& type) {
    static constexpr std::string_view kItems = "items:\n";
    auto append = [append_json = json_format(context, page, type).append](
                      const Cached& item, std::string* out) -> base::Status {
        std::string json = R"({"items":[)";
        TRY_VOID(append_json(item, &json));
        TRY(const auto value, api::parse_json(json + "]}", 2 * api::kMaxJsonDepth));
        std::string yaml = api::to_yaml(value);
        // The end marker that follows a text with trailing empty lines would end the whole list.
        if (yaml.ends_with("\n...\n")) yaml.resize(yaml.size() - 4);
        out->append(yaml, kItems.size());
        return {};
    };
    boost::json::object before;
    before["apiVersion"] = type.api_version;
    boost::json::object after;
    after["kind"] = type.kind;
    after["metadata"] = list_meta(page, lists_custom_objects(context));
    return {std::string(context.accepted.content_type()),
            api::to_yaml(before).append(page.items.empty() ? "items: []\n" : kItems), "",
            api::to_yaml(after), std::move(append)};
}

// Lists are the same two fields everywhere: ListMeta and items.
ListFormat protobuf_format(const RequestContext& context, const ListPage& page) {
    api::meta::ListMeta meta;
    meta.set_resourceversion(std::to_string(page.revision));
    if (!page.continue_token.empty()) meta.set_continue_(page.continue_token);
    if (page.remaining > 0) meta.set_remainingitemcount(page.remaining);
    std::string begin;
    api::wire::append_field(&begin, 1, meta.SerializeAsString());
    return {std::string(context.accepted.content_type()), std::move(begin), "",
            std::string(api::kEnvelopeBack),
            [is_partial = !context.accepted.as.empty()](const Cached& item, std::string* out) {
                api::wire::append_field(
                    out, 2, is_partial ? partial_metadata_message(*item.object()) : item.message());
                return base::Status();
            }};
}

// The envelope begins with the size of the whole. So the items beyond the first few are encoded
// twice, the first time only to be measured.
base::Task<void> send_protobuf_items(std::shared_ptr<RequestContext> context, ListPage page,
                                     api::TypeMeta type) {
    ListFormat format = protobuf_format(*context, page);
    std::ptrdiff_t kept = 0;
    std::size_t later_bytes = 0;
    std::string measured;
    for (const CachedPtr& item : page.items) {
        if (base::turn_is_over()) co_await base::yield();
        if (context->exchange->closed()) co_return base::cancelled("the client has gone");
        const bool keeps = format.begin.size() < 2 * LongAnswer::kLong;
        measured.clear();
        CO_TRY_VOID(append_item(*context, format, item, keeps ? &format.begin : &measured));
        kept += keeps ? 1 : 0;
        later_bytes += measured.size();
    }
    format.begin.insert(0, api::envelope_front(type, format.begin.size() + later_bytes));
    page.items.erase(page.items.begin(), page.items.begin() + kept);
    co_return co_await send_items(context, std::move(page.items), std::move(format));
}

}  // namespace

base::Task<void> respond_list(std::shared_ptr<RequestContext> context, ListPage page) {
    // Pieces of the response, and the compressor's state.
    constexpr std::size_t kBufferBytes = 512 << 10;
    const flow::PhaseScope phase(flow::Phase::kEncoding);
    context->ticket->hold(page.items.capacity() * sizeof(CachedPtr) + kBufferBytes);
    api::TypeMeta type{context->resource->api_version(), context->resource->list_kind()};
    if (context->trail)
        context->trail->answered_list(page.items, *context->resource,
                                      boost::json::serialize(list_meta(page)));
    const Accepted& accepted = context->accepted;
    if (!accepted.as.empty()) type = {"meta.k8s.io/v1", "PartialObjectMetadataList"};
    if (accepted.as != "Table" && accepted.format == Format::kProtobuf)
        co_return co_await send_protobuf_items(context, std::move(page), std::move(type));
    ListFormat format;
    if (accepted.as == "Table")
        format = table_format(*context, page);
    else if (accepted.format == Format::kYaml)
        format = yaml_format(*context, page, type);
    else
        format = json_format(*context, page, type);
    co_return co_await send_items(context, std::move(page.items), std::move(format));
}

}  // namespace apiserver
