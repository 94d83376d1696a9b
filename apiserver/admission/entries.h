#pragma once
// The entries of an AdmissionConfiguration that nothing would read. It is a header alone, because
// coxctl checks a new specification with it, and does not link the API server. Pure.

#include <algorithm>
#include <boost/json/value.hpp>
#include <set>
#include <string>
#include <string_view>

#include "api/codec/json_equal.h"
#include "base/result.h"

namespace apiserver {

inline constexpr std::string_view kConfigurablePlugins[] = {"EventRateLimit",
                                                            "ImagePolicyWebhook",
                                                            "MutatingAdmissionPolicy",
                                                            "MutatingAdmissionWebhook",
                                                            "PodNodeSelector",
                                                            "PodSecurity",
                                                            "PodTolerationRestriction",
                                                            "ResourceQuota",
                                                            "ValidatingAdmissionPolicy",
                                                            "ValidatingAdmissionWebhook"};

// What would be ignored of one entry, or "".
inline std::string ignored_part(const std::string& name, const boost::json::object& entry) {
    const auto* path = entry.if_contains("path");
    const auto* settings = entry.if_contains("configuration");
    const bool has_path = path != nullptr && !path->is_null() && !api::json_equal(*path, "");
    const bool has_settings = settings != nullptr && !settings->is_null();
    if (!has_path && !has_settings) return "";
    if (std::ranges::count(kConfigurablePlugins, name) == 0)
        return "it takes no configuration; remove its entry";
    if (has_path && has_settings) return "it has both a path and a configuration; remove one";
    if (has_path || !settings->is_object() || !name.ends_with("AdmissionPolicy")) return "";
    for (const auto& [key, value] : settings->get_object())
        if (key != "apiVersion" && key != "kind" && key != "staticManifestsDir")
            return "unknown field \"" + std::string(key) + "\"";
    return "";
}

// InvalidArgument names the plugin. A file of the wrong form passes, because its parser rejects it.
inline base::Status check_plugin_entries(const boost::json::value& file) {
    const auto* plugins = file.is_object() ? file.get_object().if_contains("plugins") : nullptr;
    if (plugins == nullptr || !plugins->is_array()) return {};
    std::set<std::string> seen;
    for (const boost::json::value& entry : plugins->get_array()) {
        const auto* given = entry.is_object() ? entry.get_object().if_contains("name") : nullptr;
        if (given == nullptr || !given->is_string()) continue;
        const std::string name(given->get_string());
        const std::string problem = seen.insert(name).second
                                        ? ignored_part(name, entry.get_object())
                                        : "it has two entries; merge them";
        if (!problem.empty()) return base::invalid_argument("plugin " + name + ": " + problem);
    }
    return {};
}

}  // namespace apiserver
