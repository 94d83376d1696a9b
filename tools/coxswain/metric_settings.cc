#include <algorithm>

#include "api/codec/yaml_file.h"
#include "base/file.h"
#include "hosts/upstream_flags/table.h"
#include "tools/coxswain/config.h"

namespace tools {

namespace {

using hosts::upstream_flags::split_fields;

// `rule` is METRIC,LABEL=VALUE,VALUE.
base::Status allow_label_values(std::string_view rule, base::MetricFilter* filter) {
    const std::size_t equals = rule.find('=');
    const auto key = split_fields(rule.substr(0, equals), ',');
    if (std::ranges::count(rule, '=') != 1 || key.size() != 2 || key[0].empty() || key[1].empty())
        return base::invalid_argument("expected METRIC,LABEL=VALUE,VALUE, not " +
                                      std::string(rule));
    auto& allowed = filter->allowed_values[{std::string(key[0]), std::string(key[1])}];
    allowed.clear();
    for (const auto value : split_fields(rule.substr(equals + 1), ','))
        allowed.emplace(value);
    return {};
}

base::Status read_label_manifest(const std::string& path, base::MetricFilter* filter) {
    TRY(const std::string text, base::read_file(path));
    TRY(const auto file, api::read_yaml_file(text, path));
    const boost::json::value& rules = file.root;
    if (!rules.is_object()) return base::invalid_argument("expected a mapping");
    for (const auto& [key, values] : rules.get_object()) {
        if (!values.is_string())
            return base::invalid_argument(std::string(key) + ": expected a string");
        TRY_VOID(allow_label_values(std::string(key) + "=" + values.get_string().c_str(), filter));
    }
    return {};
}

}  // namespace

base::Result<base::MetricFilter> metric_filter(const Config& config) {
    base::MetricFilter out;
    out.disabled = {config.disabled_metrics.begin(), config.disabled_metrics.end()};
    for (const std::string& quoted : config.metric_label_rules)
        for (const auto rule : split_fields(quoted, '"'))
            if (!rule.empty() && rule != ",")
                if (const auto allowed = allow_label_values(rule, &out); !allowed)
                    return allowed.error().with_context("--allow-metric-labels");
    const std::string& manifest = config.metric_label_manifest;
    if (manifest.empty() || !out.allowed_values.empty()) return out;
    if (const auto read = read_label_manifest(manifest, &out); !read)
        return read.error().with_context("--allow-metric-labels-manifest " + manifest);
    return out;
}

}  // namespace tools
