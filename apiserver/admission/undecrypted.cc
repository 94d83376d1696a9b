#include "apiserver/admission/undecrypted.h"

#include <fmt/format.h>

#include "api/status.h"
#include "apiserver/cache/object_cache.h"

namespace apiserver {
namespace {

struct PluginInput {
    std::string_view written;  // the qualified resource
    const char* api_version;
    const char* kind;
};

// A lookup by name needs no row if the plugin rejects the write when it finds nothing.
constexpr PluginInput kPluginInputs[] = {
    {"pods", "v1", "LimitRange"},
    {"pods", "v1", "Node"},
    {"pods", "scheduling.k8s.io/v1", "PriorityClass"},
    {"bindings", "v1", "Node"},
    {"persistentvolumeclaims", "v1", "LimitRange"},
    {"persistentvolumeclaims", "storage.k8s.io/v1", "StorageClass"},
    {"services", "v1", "Service"},
    {"services", "networking.k8s.io/v1", "IPAddress"},
    {"services", "networking.k8s.io/v1", "ServiceCIDR"},
    {"ingresses.networking.k8s.io", "networking.k8s.io/v1", "IngressClass"},
    {"priorityclasses.scheduling.k8s.io", "scheduling.k8s.io/v1", "PriorityClass"},
    {"resourceclaims.resource.k8s.io", "v1", "Pod"},
    {"resourceclaims.resource.k8s.io", "resource.k8s.io/v1", "ResourceClaim"},
    {"resourceclaims.resource.k8s.io", "resource.k8s.io/v1", "DeviceClass"},
};

base::Status require_decrypted(CacheSet& caches, const AdmittedWrite& write,
                               const api::ResourceInfo& input, std::string_view key = "/") {
    if (caches.of(input).is_decrypted(key)) return {};
    return api::forbidden(
        write.asked->qualified(), write.name,
        fmt::format("not yet ready to handle request: some {} cannot be decrypted",
                    input.qualified()));
}

base::Status require_configurations(CacheSet& caches, const AdmittedWrite& write, bool webhooks) {
    for (const auto& resource : api::all_resources())
        if (resource.group == "admissionregistration.k8s.io" &&
            resource.kind.ends_with("WebhookConfiguration") == webhooks)
            TRY_VOID(require_decrypted(caches, write, resource));
    return {};
}

}  // namespace

base::Status check_plugin_inputs(CacheSet& caches, const AdmittedWrite& write) {
    if (!caches.has_undecrypted()) return {};
    const std::string& ns = write.namespace_name;
    const bool changes_object = write.object != nullptr && write.subresource != "status";
    if (write.asked->namespaced) {
        const auto& namespaces = *api::find_kind("v1", "Namespace");
        TRY_VOID(require_decrypted(caches, write, namespaces, namespaces.storage_key("", ns)));
        const auto& quotas = *api::find_kind("v1", "ResourceQuota");
        if (changes_object)
            TRY_VOID(require_decrypted(caches, write, quotas, quotas.storage_key(ns, "")));
    }
    if (!changes_object) return {};
    const std::string written = write.asked->qualified();
    for (const PluginInput& row : kPluginInputs) {
        if (row.written != written) continue;
        const auto* input = api::find_kind(row.api_version, row.kind);
        CHECK(input != nullptr, "{} is not a built-in kind", row.kind);
        // Node ports and cluster IPs are unique in the whole cluster.
        const bool is_local = input->namespaced && input->kind != "Service";
        TRY_VOID(
            require_decrypted(caches, write, *input, is_local ? input->storage_key(ns, "") : "/"));
    }
    return {};
}

base::Status check_policies_known(CacheSet& caches, const AdmittedWrite& write) {
    if (!caches.has_undecrypted() || is_exempt_from_policies(write, false)) return {};
    return require_configurations(caches, write, false);
}

base::Status check_webhooks_known(CacheSet& caches, const AdmittedWrite& write) {
    if (!caches.has_undecrypted() || is_exempt_from_webhooks(write, false)) return {};
    return require_configurations(caches, write, true);
}

}  // namespace apiserver
