#include "api/kinds/table.h"

#include <fmt/format.h>

#include <boost/json/serialize.hpp>

#include "api/codec/json.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/shared_spec.h"
#include "api/kinds/core/pod_cells.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/custom_resource.h"

namespace kinds {
namespace {

std::string concat(std::initializer_list<std::string_view> parts) {
    std::size_t size = 0;
    for (const std::string_view part : parts)
        size += part.size();
    std::string out;
    out.reserve(size);
    for (const std::string_view part : parts)
        out += part;
    return out;
}

std::string row_of(const boost::json::array& cells, std::string_view object) {
    return concat({R"({"cells":)", boost::json::serialize(cells), R"(,"object":)", object, "}"});
}

}  // namespace

std::string partial_metadata_json(std::string_view metadata, std::string_view version) {
    return concat({R"({"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/)", version,
                        R"(","metadata":)", metadata, "}"});
}

std::string partial_metadata_json(const api::Message& object, std::string_view version) {
    return partial_metadata_json(api::to_json(api::meta_of(object)), version);
}

std::string table_begin(const api::ResourceInfo& resource, std::string_view list_meta,
                        const TableOptions& options) {
    return fmt::format(
        R"({{"kind":"Table","apiVersion":"meta.k8s.io/{}","metadata":{},"columnDefinitions":{},"rows":[)",
        options.version, list_meta,
        options.without_columns ? "null"
                                : boost::json::serialize(rules_of(resource).columns(resource)));
}

std::string table_row(const api::ResourceInfo& resource, const api::Message& object,
                      const TableOptions& options) {
    std::string shown = "null";
    if (options.include_object == "Object")
        shown = api::to_json(object, {resource.api_version(), std::string(resource.kind)});
    else if (options.include_object != "None")
        shown = partial_metadata_json(object, options.version);
    return row_of(rules_of(resource).cells(resource, object, CellContext{options.now}), shown);
}

std::string pod_table_row(std::string_view message, const TableOptions& options) {
    const auto& pods = api::resource_of<api::core::Pod>();
    const auto pod = options.include_object == "Object"
                         ? api::decode_shared(pods.prototype(), message)
                         : api::decode_shared(pods.prototype(), pod_outline(message));
    CHECK(pod != nullptr);
    return table_row(pods, *pod, options);
}

std::string custom_table_row(const api::ResourceInfo& resource, std::string_view json,
                             const TableOptions& options) {
    const auto& columns = resource.custom->columns();
    const auto [fields, metadata] = columns.projection().read(json);
    const auto cells = columns.cells(fields, options.now);
    if (options.include_object == "Object") return row_of(cells, json);
    if (options.include_object == "None") return row_of(cells, "null");
    return row_of(cells, partial_metadata_json(metadata, options.version));
}

std::string table_json(const api::ResourceInfo& resource,
                       const std::vector<api::ObjectPtr>& objects, std::string_view list_meta,
                       const TableOptions& options) {
    std::string out = table_begin(resource, list_meta, options);
    const char* separator = "";
    for (const auto& object : objects)
        if (object) out += std::exchange(separator, ",") + table_row(resource, *object, options);
    return out.append(kTableEnd);
}

}  // namespace kinds
