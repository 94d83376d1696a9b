// NodeRestriction for requests that are not stored: a node evicts only its own pods, and gets only
// the tokens that those pods are configured to use.

#include <fmt/format.h>

#include <algorithm>

#include "api/csi_migration.h"
#include "api/proto/authentication_v1.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/auth/authorizer.h"

namespace apiserver {

namespace core = api::core;

namespace {

template <class T>
api::Ptr<T> find_cached(CacheSet& caches, const std::string& namespace_name,
                        const std::string& name) {
    const auto& resource = api::resource_of<T>();
    const auto found = caches.of(resource).find(resource.storage_key(namespace_name, name));
    return found ? api::as<T>(found->object()) : nullptr;
}

template <class T>
base::Result<api::Ptr<T>> require_cached(CacheSet& caches, const std::string& namespace_name,
                                         const std::string& name) {
    if (auto found = find_cached<T>(caches, namespace_name, name)) return found;
    const auto& resource = api::resource_of<T>();
    return api::not_found(
        resource.qualified().replace(0, resource.plural.size(), resource.singular), name);
}

// The CSI driver of an inline or persistent volume source, after CSI migration; "" if it has none.
template <class Source>
std::string csi_driver_of(const Source& source) {
    if (source.has_csi()) return source.csi().driver();
    return std::string(api::csi_driver_replacing(api::migrated_plugin_of(source)));
}

base::Result<std::string> csi_driver_of(CacheSet& caches, const core::Pod& pod,
                                        const core::Volume& volume) {
    const auto& source = volume.volumesource();
    if (!source.has_ephemeral() && !source.has_persistentvolumeclaim())
        return csi_driver_of(source);
    TRY(const auto claim, require_cached<core::PersistentVolumeClaim>(
                              caches, pod.metadata().namespace_(),
                              source.has_ephemeral() ? pod.metadata().name() + "-" + volume.name()
                                                     : source.persistentvolumeclaim().claimname()));
    TRY(const auto bound,
        require_cached<core::PersistentVolume>(caches, "", claim->spec().volumename()));
    return csi_driver_of(bound->spec().persistentvolumesource());
}

// `audience` is "" for the API server's own. An error names a missing object that might use it.
base::Result<bool> uses_audience(CacheSet& caches, const core::Pod& pod,
                                 const std::string& audience) {
    const auto is_for_it = [&](const auto& token) { return token.audience() == audience; };
    base::Result<bool> unused = false;
    for (const auto& volume : pod.spec().volumes()) {
        for (const auto& source : volume.volumesource().projected().sources())
            if (source.has_serviceaccounttoken() && is_for_it(source.serviceaccounttoken()))
                return true;
        const auto name = csi_driver_of(caches, pod, volume);
        if (name && name->empty()) continue;
        const auto driver =
            name ? require_cached<api::storage::CSIDriver>(caches, "", *name) : name.error();
        if (driver && std::ranges::any_of((*driver)->spec().tokenrequests(), is_for_it))
            return true;
        if (!driver && unused) unused = driver.error();
    }
    return unused;
}

base::Status check_token(Registry& registry, AccessChecks& checks, const User& user,
                         const std::string& node, const AdmittedWrite& write) {
    const auto reject = [&](const std::string& why) {
        return api::forbidden("serviceaccounts", write.name, why);
    };
    const auto& spec = api::as<api::authentication::TokenRequest>(*write.object).spec();
    const auto& ref = spec.boundobjectref();
    if (ref.apiversion() != "v1" || ref.kind() != "Pod" || ref.name().empty())
        return reject("node requested token not bound to a pod");
    if (ref.uid().empty()) return reject("node requested token with a pod binding without a uid");
    const auto pod = find_cached<core::Pod>(registry.caches(), write.namespace_name, ref.name());
    if (!pod) return api::not_found("pods", ref.name());
    if (ref.uid() != pod->metadata().uid())
        return reject(fmt::format(
            "the UID in the bound object reference ({}) does not match the UID in record. The "
            "object might have been deleted and then recreated",
            ref.uid()));
    if (pod->spec().nodename() != node)
        return reject("node requested token bound to a pod scheduled on a different node");
    if (spec.audiences_size() > 1) return reject("node may only request 0 or 1 audiences");
    const std::string audience = spec.audiences().empty() ? "" : spec.audiences(0);
    const auto used = uses_audience(registry.caches(), *pod, audience);
    if (used && *used) return {};
    AccessRequest permission;
    permission.verb = "request-serviceaccounts-token-audience";
    permission.resource = audience;
    permission.namespace_name = write.namespace_name;
    permission.name = write.name;
    if (checks.authorize(user, permission).allowed) return {};
    if (!used)
        return reject(
            fmt::format("error validating audience {:?}: {}", audience, used.error().message));
    return reject(fmt::format("{} is not authorized to request tokens for audience \"{}\"",
                              user.name, audience));
}

base::Status check_eviction(CacheSet& caches, const std::string& node, const AdmittedWrite& write) {
    const auto pod = find_cached<core::Pod>(caches, write.namespace_name, write.name);
    if (!pod) return api::not_found("pods", write.name);
    if (pod->spec().nodename() == node) return {};
    return api::forbidden(
        "pods", write.name,
        fmt::format("node {} can only evict pods with spec.nodeName set to itself", node));
}

}  // namespace

base::Status admit_node_request(Registry& registry, AccessChecks& checks, const User& user,
                                const AdmittedWrite& write) {
    const auto node = node_of(user);
    if (!node || std::string_view(write.operation) == "CONNECT") return {};
    if (node->empty())
        return api::forbidden(write.asked->qualified(), write.name,
                              fmt::format("could not determine node from user \"{}\"", user.name));
    if (write.subresource == "token") return check_token(registry, checks, user, *node, write);
    if (write.subresource == "eviction") return check_eviction(registry.caches(), *node, write);
    return api::forbidden(
        write.asked->qualified(), write.name,
        fmt::format("unexpected pod subresource \"{}\", only 'status' and 'eviction' are allowed",
                    write.subresource));
}

}  // namespace apiserver
