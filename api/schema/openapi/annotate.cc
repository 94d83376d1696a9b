#include "api/schema/openapi/annotate.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/split.hpp>
#include <boost/json.hpp>
#include <map>
#include <vector>

#include "api/codec/json_equal.h"
#include "api/codec/server_json.h"
#include "api/scheme.h"
#include "base/check.h"
#include "base/split.h"

namespace api::openapi {
namespace {

#include "api/schema/openapi_tables.inc"

struct Tables {
    // By schema: the rows of kube-openapi.tsv.
    std::multimap<std::string_view, std::vector<std::string_view>> keywords;
    // By type and field. The empty field is the type itself.
    std::map<std::pair<std::string_view, std::string_view>, std::string_view> descriptions;

    Tables() {
        for (const std::string_view line : base::split(kKeywordsTsv, '\n'))
            keywords.emplace(line.substr(0, line.find('\t')), base::split(line, '\t'));
        std::vector<std::string_view> types;
        for (const std::string_view line : base::split(kDescriptions, '\n')) {
            if (line.empty() || line.starts_with('#')) continue;
            const std::size_t colon = line.find(": ");
            const bool is_field = line.starts_with("  ");
            if (!is_field) types = base::split(line.substr(0, colon), ' ');
            if (colon == std::string_view::npos) continue;
            for (const std::string_view type : types)
                descriptions[{type, is_field ? line.substr(2, colon - 2) : ""}] =
                    line.substr(colon + 2);
        }
    }

    // That of the longest suffix of `name` that has one, such as core.v1.Event before Event, or
    // else that of "*". Empty if there is none.
    std::string_view description(std::string_view name, std::string_view field) const {
        for (;;) {
            if (const auto found = descriptions.find({name, field}); found != descriptions.end())
                return found->second;
            if (name == "*") return {};
            const std::size_t dot = name.find('.');
            name = dot == std::string_view::npos ? "*" : name.substr(dot + 1);
        }
    }
};

// A sentence with the type's section in the API reference of Kubernetes. Empty for a type that
// belongs to no API version.
std::string reference_link(std::string_view name) {
    auto parts = base::split(name, '.');
    std::ranges::reverse(parts);
    if (parts[1].size() != 2 || parts[1][0] != 'v') return {};
    std::string_view group = parts[2];
    for (const ResourceInfo& resource : all_resources())
        if (resource.group.substr(0, resource.group.find('.')) == parts[2]) group = resource.group;
    std::string anchor = boost::to_lower_copy(fmt::format("{}-{}-{}", parts[0], parts[1], group));
    std::ranges::replace(anchor, '.', '-');
    const auto version = base::split(kKubernetesVersion, '.');
    return fmt::format(
        "See https://kubernetes.io/docs/reference/generated/kubernetes-api/{}.{}/#{}", version[0],
        version[1], anchor);
}

// Puts `text` before the description that `schema` has.
void prepend_description(std::string_view text, boost::json::object* schema) {
    if (text.empty()) return;
    auto& description = (*schema)["description"];
    description = description.is_string()
                      ? fmt::format("{} {}", text, std::string_view(description.get_string()))
                      : std::string(text);
}

}  // namespace

void annotate(std::string_view name, Dialect dialect, boost::json::value* schema) {
    static const Tables kTables;
    for (auto [row, end] = kTables.keywords.equal_range(name); row != end; ++row) {
        const std::string_view pointer = row->second[1];
        const std::string_view keyword = row->second[2];
        const std::string_view text = row->second[3];
        boost::system::error_code missing;
        auto* found = schema->find_pointer(pointer, missing);
        CHECK(found != nullptr, "{} has no {}", name, pointer);
        auto& target = found->get_object();
        const boost::json::value value = parse_server_json(text).value();
        if (keyword == "default" && !value.is_object() && !json_equal(value, "") &&
            !json_equal(value, 0) && !json_equal(value, false))
            target["description"] = fmt::format(
                "Default: {}.", value.is_string() ? std::string_view(value.get_string()) : text);
        // As upstream, version 2 has no defaults.
        if (keyword != "default" || dialect == Dialect::kV3) target[keyword] = value;
    }
    auto& whole = schema->get_object();
    prepend_description(reference_link(name), &whole);
    prepend_description(kTables.description(name, ""), &whole);
    if (auto* properties = whole.if_contains("properties"))
        for (auto& property : properties->get_object())
            prepend_description(kTables.description(name, property.key()),
                                &property.value().get_object());
}

}  // namespace api::openapi
