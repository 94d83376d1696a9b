#include "schema/openapi/annotate.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/case_conv.hpp>
#include <boost/algorithm/string/split.hpp>
#include <boost/json.hpp>
#include <map>
#include <vector>

#include "api/codec/server_json.h"
#include "api/scheme.h"
#include "base/check.h"

namespace api::openapi {
namespace {

#include "schema/openapi_tables.inc"

std::vector<std::string_view> split_at(char separator, std::string_view text) {
    std::vector<std::string_view> out;
    boost::split(out, text, [separator](char c) { return c == separator; });
    return out;
}

struct Tables {
    // By schema: the rows of kube-openapi.tsv.
    std::multimap<std::string_view, std::vector<std::string_view>> keywords;
    // By type and field.
    std::map<std::pair<std::string_view, std::string_view>, std::string_view> descriptions;

    Tables() {
        for (const std::string_view line : split_at('\n', kKeywordsTsv))
            keywords.emplace(line.substr(0, line.find('\t')), split_at('\t', line));
        std::vector<std::string_view> types;
        for (const std::string_view line : split_at('\n', kDescriptions)) {
            const std::size_t colon = line.find(':');
            if (!line.starts_with(' '))
                types = split_at(' ', line);
            else
                for (const std::string_view type : types)
                    descriptions[{type, line.substr(2, colon - 2)}] = line.substr(colon + 2);
        }
    }
};

// The type's section in the API reference of Kubernetes.
std::string reference_url(std::string_view name) {
    auto parts = split_at('.', name);
    std::ranges::reverse(parts);
    std::string_view group = parts[2];
    for (const ResourceInfo& resource : all_resources())
        if (resource.group.substr(0, resource.group.find('.')) == parts[2]) group = resource.group;
    std::string anchor = boost::to_lower_copy(fmt::format("{}-{}-{}", parts[0], parts[1], group));
    std::ranges::replace(anchor, '.', '-');
    const auto version = split_at('.', kKubernetesVersion);
    return fmt::format("https://kubernetes.io/docs/reference/generated/kubernetes-api/{}.{}/#{}",
                       version[0], version[1], anchor);
}

}  // namespace

void annotate(std::string_view name, Dialect dialect, boost::json::value* schema) {
    static const Tables kTables;
    for (auto [row, end] = kTables.keywords.equal_range(name); row != end; ++row) {
        const std::string_view pointer = row->second[1];
        const std::string_view keyword = row->second[2];
        const std::string_view text = row->second[3];
        boost::json::error_code missing;
        auto* found = schema->find_pointer(pointer, missing);
        CHECK(found != nullptr, "{} has no {}", name, pointer);
        auto& target = found->get_object();
        const boost::json::value value = parse_server_json(text).value();
        if (keyword == "default" && !value.is_object() && value != "" && value != 0 &&
            value != false)
            target["description"] = fmt::format(
                "Default: {}.", value.is_string() ? std::string_view(value.get_string()) : text);
        // As upstream, version 2 has no defaults.
        if (keyword != "default" || dialect == Dialect::kV3) target[keyword] = value;
    }
    auto* properties = schema->get_object().if_contains("properties");
    if (properties == nullptr) return;
    const std::string link = "See " + reference_url(name);
    for (auto& property : properties->get_object()) {
        auto own = kTables.descriptions.find({name.substr(name.rfind('.') + 1), property.key()});
        if (own == kTables.descriptions.end())
            own = kTables.descriptions.find({"*", property.key()});
        std::string text;
        if (own != kTables.descriptions.end()) text.append(own->second) += ' ';
        auto& description = property.value().get_object()["description"];
        if (description.is_string()) text.append(description.get_string()) += ' ';
        description = text + link;
    }
}

}  // namespace api::openapi
