#include "apiserver/admission/config.h"

#include <filesystem>

#include "api/codec/yaml.h"
#include "api/codec/yaml_file.h"
#include "api/kinds/core/pod_spec.h"
#include "api/names.h"
#include "api/release.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/entries.h"
#include "apiserver/admission/event_rate_limit.h"
#include "apiserver/config/config_file.h"
#include "apiserver/config/files.pb.h"
#include "base/ascii.h"
#include "base/file.h"

namespace apiserver {
namespace {

using kinds::Place;

// A node must start with whatever specification is stored. coxctl checks the entries of a new one.
bool is_stored(const AdmissionOptions& options) {
    return options.config_file.find(api::kInstalledFiles) != std::string::npos;
}

base::Result<kinds::SecurityStandard> read_standard(const std::string& mode,
                                                    const std::string& level,
                                                    const std::string& version) {
    const auto parsed = kinds::parse_security_level(level.empty() ? "privileged" : level);
    if (!parsed) return parsed.error().with_context("defaults." + mode);
    const auto minor = kinds::parse_security_version(version.empty() ? "latest" : version);
    if (!minor) return minor.error().with_context("defaults." + mode + "-version");
    return kinds::SecurityStandard{*parsed, *minor};
}

base::Status read_pod_security(const std::string& text, PodSecurityConfig* out) {
    files::PodSecurityConfiguration file;
    TRY_VOID(parse_config(
        text, config_versions("PodSecurityConfiguration", "pod-security.admission.config.k8s.io"),
        &file));
    const auto& defaults = file.defaults();
    TRY(out->enforce, read_standard("enforce", defaults.enforce(), defaults.enforceversion()));
    TRY(out->warn, read_standard("warn", defaults.warn(), defaults.warnversion()));
    TRY(out->audit, read_standard("audit", defaults.audit(), defaults.auditversion()));
    kinds::FieldErrors errors;
    const auto names = [&](const char* field, const auto& list, Place::Rule rule) {
        for (int i = 0; i < list.size(); ++i)
            (Place("exemptions", &errors) / field)[i].needs(list[i], rule);
        return std::set<std::string>(list.begin(), list.end());
    };
    const auto& exempt = file.exemptions();
    out->exempt_users = names("usernames", exempt.usernames(), nullptr);
    out->exempt_namespaces = names("namespaces", exempt.namespaces(), api::bad_dns1123_label);
    out->exempt_runtime_classes =
        names("runtimeClasses", exempt.runtimeclasses(), api::bad_dns1123_subdomain);
    return first_error(errors);
}

base::Status read_event_limits(const std::string& text, AdmissionConfig* out) {
    files::EventRateLimitConfiguration file;
    TRY_VOID(
        parse_config(text, {{"eventratelimit.admission.k8s.io/v1alpha1", "Configuration"}}, &file));
    kinds::FieldErrors errors;
    const Place at("limits", &errors);
    if (file.limits().empty()) at.required();
    for (int i = 0; i < file.limits_size(); ++i) {
        const auto& limit = file.limits(i);
        (at[i] / "type")
            .needs_one_of(limit.type(), {"Server", "Namespace", "User", "SourceAndObject"});
        (at[i] / "qps").is_positive(limit.qps());
        (at[i] / "burst").is_positive(limit.burst());
        (at[i] / "cacheSize").is_not_negative(limit.cachesize());
    }
    out->event_limiter = std::make_shared<EventRateLimiter>(file);
    return first_error(errors);
}

base::Status read_limited_resources(const std::string& text, AdmissionConfig* out) {
    auto file = std::make_shared<files::ResourceQuotaConfiguration>();
    auto types = config_versions("Configuration", "resourcequota.admission.k8s.io");
    types.front() = {"apiserver.config.k8s.io/v1", "ResourceQuotaConfiguration"};
    TRY_VOID(parse_config(text, types, file.get()));
    kinds::FieldErrors errors;
    for (int i = 0; i < file->limitedresources_size(); ++i)
        (Place("limitedResources", &errors)[i] / "resource")
            .needs(file->limitedresources(i).resource());
    out->quota = std::move(file);
    return first_error(errors);
}

base::Status read_toleration_config(const std::string& text, AdmissionConfig* out) {
    auto file = std::make_shared<files::TolerationConfiguration>();
    TRY_VOID(parse_config(text,
                          {{"podtolerationrestriction.admission.k8s.io/v1alpha1", "Configuration"}},
                          file.get()));
    kinds::FieldErrors errors;
    kinds::check_tolerations(file->default_(), Place("default", &errors));
    kinds::check_tolerations(file->whitelist(), Place("whitelist", &errors));
    out->tolerations = std::move(file);
    return first_error(errors);
}

base::Result<std::map<std::string, NodeLabels>> read_node_selectors(const std::string& text) {
    TRY(const auto file, api::parse_yaml(text));
    std::map<std::string, NodeLabels> out;
    boost::system::error_code missing;
    const auto* all = file.find_pointer("/podNodeSelectorPluginConfig", missing);
    if (file.is_null() || (all != nullptr && all->is_null())) return out;
    if (all == nullptr || !all->is_object())
        return base::invalid_argument("podNodeSelectorPluginConfig must be a mapping");
    for (const auto& [key, value] : all->as_object()) {
        if (value.is_null()) continue;
        const auto labels = value.is_string() ? parse_node_labels(value.as_string())
                                              : base::invalid_argument("expected a string");
        if (!labels)
            return labels.error().with_context("podNodeSelectorPluginConfig." + std::string(key));
        out[key] = *labels;
    }
    return out;
}

base::Status set_manifest_directory(const std::string& plugin, const std::string& directory,
                                    AdmissionConfig* out) {
    if (directory.empty()) return {};
    if (!api::is_enabled("ManifestBasedAdmissionControlConfig"))
        return base::invalid_argument(
            "staticManifestsDir: requires the feature gate ManifestBasedAdmissionControlConfig");
    if (!directory.starts_with('/'))
        return base::invalid_argument("staticManifestsDir: must be an absolute path");
    out->manifest_directories[plugin] = directory;
    return {};
}

base::Status read_policy_config(const std::string& plugin, const std::string& text,
                                AdmissionConfig* out) {
    files::PolicyAdmissionConfiguration file;
    auto parsed =
        parse_config(text, {{"apiserver.config.k8s.io/v1", plugin + "Configuration"}}, &file);
    if (parsed) return set_manifest_directory(plugin, file.staticmanifestsdir(), out);
    // To ignore a directory would admit what its policies deny.
    const bool may_name_directory = base::to_lower(text).find("manifest") != std::string::npos;
    return is_stored(out->options) && !may_name_directory ? base::Status() : parsed;
}

base::Status read_webhook_config(const std::string& plugin, const std::string& text,
                                 AdmissionConfig* out) {
    files::WebhookAdmissionConfiguration file;
    auto types = config_versions("WebhookAdmission");
    types.front().kind = "WebhookAdmissionConfiguration";
    TRY_VOID(parse_config(text, types, &file));
    TRY_VOID(set_manifest_directory(plugin, file.staticmanifestsdir(), out));
    if (file.kubeconfigfile().empty()) return {};
    auto& users = plugin.starts_with("Mutating") ? out->mutating_webhook_users
                                                 : out->validating_webhook_users;
    TRY(users, api::read_kubeconfig_users(file.kubeconfigfile()));
    return {};
}

base::Status read_plugin_config(const files::Plugin& plugin, AdmissionConfig* out) {
    const std::string& name = plugin.name();
    // It cannot be enabled, so its configuration would have no effect upstream either.
    if (is_unimplemented_plugin(name)) return {};
    std::string text = plugin.configuration().raw();
    if (text.empty() && plugin.path().empty()) return {};
    if (text.empty()) {
        const auto file =
            std::filesystem::path(out->options.config_file).parent_path() / plugin.path();
        TRY(text, base::read_file(file));
        TRY_VOID(api::read_yaml_file(text, file.string()));
    }
    if (name == "PodSecurity") return read_pod_security(text, &out->pod_security);
    if (name == "EventRateLimit") return read_event_limits(text, out);
    if (name == "PodTolerationRestriction") {
        out->tolerations_status = read_toleration_config(text, out);
        return {};
    }
    if (name == "PodNodeSelector") {
        TRY(out->node_selectors, read_node_selectors(text));
        return {};
    }
    if (name == "ResourceQuota") return read_limited_resources(text, out);
    if (!known_plugins().contains(name)) return base::invalid_argument("no such plugin");
    if (name.ends_with("AdmissionWebhook")) return read_webhook_config(name, text, out);
    if (name.ends_with("AdmissionPolicy")) return read_policy_config(name, text, out);
    return {};
}

base::Status read_admission_file(AdmissionConfig* out) {
    TRY(const std::string text, base::read_file(out->options.config_file));
    files::AdmissionConfiguration file;
    auto types = config_versions("AdmissionConfiguration");
    types.back().api_version = "apiserver.k8s.io/v1alpha1";
    TRY_VOID(parse_config(text, types, &file));
    TRY(const auto document, api::read_yaml_file(text, out->options.config_file));
    std::set<std::string> seen;
    for (const auto& plugin : file.plugins()) {
        if (!seen.insert(plugin.name()).second) continue;
        const auto read = read_plugin_config(plugin, out);
        if (!read && plugin.name() == "PodNodeSelector")
            out->node_selectors = read.error();
        else if (!read)
            return read.error().with_context("plugin " + plugin.name());
    }
    return is_stored(out->options) ? base::Status() : check_plugin_entries(document.root);
}

}  // namespace

base::Result<std::shared_ptr<const AdmissionConfig>> AdmissionConfig::read(
    const AdmissionOptions& options) {
    const auto ports = PortRange::parse(options.node_port_range);
    if (!ports) return ports.error().with_context("--service-node-port-range");
    AdmissionConfig out{options, *ports};
    if (!options.config_file.empty())
        if (const auto read = read_admission_file(&out); !read)
            return read.error().with_context("--admission-control-config-file " +
                                             options.config_file);
    return std::make_shared<const AdmissionConfig>(std::move(out));
}

}  // namespace apiserver
