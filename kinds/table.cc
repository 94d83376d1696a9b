#include "kinds/table.h"

#include <fmt/format.h>

#include <boost/json/serialize.hpp>

#include "api/codec/json.h"
#include "kinds/kind_rules.h"

namespace kinds {

std::string partial_metadata_json(const api::Message& object, std::string_view version) {
    return fmt::format(
        R"({{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/{}","metadata":{}}})",
        version, api::to_json(api::meta_of(object)));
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
    const auto cells = rules_of(resource).cells(resource, object, CellContext{options.now});
    return fmt::format(R"({{"cells":{},"object":{}}})", boost::json::serialize(cells), shown);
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
