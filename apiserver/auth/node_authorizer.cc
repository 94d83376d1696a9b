#include "apiserver/auth/node_authorizer.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <boost/container_hash/hash.hpp>

#include "api/codec/wire.h"
#include "api/proto/certificates_v1.pb.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/rbac_v1.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/references.h"
#include "api/selector.h"
#include "apiserver/request/verb.h"
#include "apiserver/auth/policy.h"

namespace apiserver {

namespace core = api::core;
namespace dra = ::k8s::io::api::resource::v1;

namespace {

constexpr std::string_view kNodes = "system:nodes";
constexpr std::string_view kNodePrefix = "system:node:";
constexpr const char* kMirror = "kubernetes.io/config.mirror";

bool has_verb(const AccessRequest& request, std::initializer_list<Verb> verbs) {
    return std::ranges::count(verbs, verb_named(request.verb)) > 0;
}

AccessDecision denied(std::string why) {
    return {false, std::move(why)};
}
AccessDecision allowed() {
    return {true, ""};
}

// A pod that a node shows of its own accord gives it nothing.
bool is_mirror(const Cached& pod) {
    constexpr int kAnnotations = api::meta::ObjectMeta::kAnnotationsFieldNumber;
    return pod.sections().find_in_metadata(kAnnotations, kMirror).has_value();
}

// The references of a pod, if `name` can be among them.
api::References references_naming(const Cached& pod, const std::string& name) {
    static constexpr int kSpec[] = {core::Pod::kSpecFieldNumber};
    if (pod.sections().spec() == nullptr) return {};
    std::string field;
    pod.sections().append_spec(&field);
    const std::string_view spec = api::wire::find(field, kSpec).value_or("");
    return api::references_of(*core::PodSpec::descriptor(), spec, name);
}

// The claim behind a volume of a pod; "" for volumes without one.
std::string claim_of(const core::Pod& pod, const core::Volume& volume) {
    const auto& source = volume.volumesource();
    if (source.has_persistentvolumeclaim()) return source.persistentvolumeclaim().claimname();
    return source.has_ephemeral() ? pod.metadata().name() + "-" + volume.name() : "";
}

bool uses_claim(const core::Pod& pod, const std::string& claim) {
    return !claim.empty() &&
           std::any_of(pod.spec().volumes().begin(), pod.spec().volumes().end(),
                       [&](const auto& volume) { return claim_of(pod, volume) == claim; });
}

bool uses_resource_claim(const core::Pod& pod, const std::string& claim) {
    const auto names = [&](const auto& ref) { return ref.resourceclaimname() == claim; };
    const auto& made = pod.status().resourceclaimstatuses();
    return std::any_of(pod.spec().resourceclaims().begin(), pod.spec().resourceclaims().end(),
                       names) ||
           std::any_of(made.begin(), made.end(), names) ||
           names(pod.status().extendedresourceclaimstatus());
}

// Whether the object that is asked for has the node in its spec.
template <class T>
bool is_for(const std::string& node, const AccessRequest& request, CacheSet& caches) {
    const auto& all = api::resource_of<T>();
    const auto found = caches.of(all).find(all.storage_key(request.namespace_name, request.name));
    return found && api::as<T>(*found->object()).spec().nodename() == node;
}

// What the selector says `field` must be; "" when it leaves that open.
std::string selected(const AccessRequest& request, std::string_view field) {
    for (const auto& one : request.field_requirements)
        if (one.key == field && one.op == "In") return one.values.front();
    const auto selector = api::FieldSelector::parse(request.field_selector);
    const auto* value = selector ? selector->required(field) : nullptr;
    return value == nullptr ? "" : *value;
}

}  // namespace

std::optional<std::string> node_of(const User& user) {
    if (!user.name.starts_with(kNodePrefix) || !user.in_group(kNodes)) return std::nullopt;
    return user.name.substr(kNodePrefix.size());
}

bool NodeAuthorizer::any_pod(const std::string& node, std::optional<std::string_view> in_namespace,
                             std::string_view object,
                             const std::function<bool(const Cached&)>& matches) const {
    constexpr std::size_t kHintsPerPod = 8;
    if (in_namespace == "") return false;
    const std::string_view namespace_name = in_namespace.value_or("");
    const auto& pods = api::resource_of<core::Pod>();
    const ObjectCache& cache = caches_.of(pods);
    std::vector<std::pair<const Cached*, std::size_t>> all;  // with their positions
    cache.for_each_on_node(node, pods.storage_key(namespace_name, ""), [&](const CachedPtr& pod) {
        all.emplace_back(pod.get(), all.size() + 1);
        return true;
    });
    const auto is_match = [&](const auto& pod) {
        return matches(*pod.first) && !is_mirror(*pod.first);
    };
    if (all.size() < 2) return std::ranges::any_of(all, is_match);
    if (hints_.size() < kHintsPerPod * cache.objects().size())
        hints_.assign(std::bit_ceil(kHintsPerPod * cache.objects().size()), 0);
    auto& hint = hints_[boost::hash_value(std::tie(node, namespace_name, object)) % hints_.size()];
    if (hint > 0 && hint <= all.size() && is_match(all[hint - 1])) return true;
    // A kubelet mostly reads for the pod that it is starting, which is the last one to have
    // changed.
    std::ranges::sort(all, std::greater(), [](const auto& pod) { return pod.first->revision(); });
    const auto found = std::ranges::find_if(all, is_match);
    if (found != all.end()) hint = static_cast<std::uint8_t>(found->second);
    return found != all.end();
}

auto NodeAuthorizer::VolumeSecrets::uses_of(const Cached& volume) -> std::vector<Use> {
    const auto decoded = api::as<core::PersistentVolume>(volume.object());
    const auto& claim = decoded->spec().claimref();
    std::vector<Use> out;
    if (claim.name().empty()) return out;
    for (const auto& [ns, name] : api::references_of(decoded->spec()).secrets)
        out.push_back(
            {claim.namespace_(), claim.name(), ns.empty() ? claim.namespace_() : ns, name});
    return out;
}

void NodeAuthorizer::VolumeSecrets::add(const CachedPtr& volume) {
    for (auto& use : uses_of(*volume))
        uses_.insert(std::move(use));
}

void NodeAuthorizer::VolumeSecrets::remove(const CachedPtr& volume) {
    for (const auto& use : uses_of(*volume))
        uses_.extract(use);  // only one, because several PVs may name a PVC
}

bool NodeAuthorizer::VolumeSecrets::contains(const Use& use) {
    refresh();
    return uses_.contains(use);
}

// Whether one of the node's pods uses the object that is asked for.
bool NodeAuthorizer::uses(const std::string& node, const AccessRequest& object) const {
    const auto& name = object.name;
    const auto by_pod = [&](std::optional<std::string_view> ns, auto matches) {
        return any_pod(node, ns, name, [&](const Cached& pod) {
            return matches(api::as<core::Pod>(*pod.object()));
        });
    };
    const auto claim = [&](const core::ObjectReference& ref) {
        return by_pod(ref.namespace_(),
                      [&](const core::Pod& pod) { return uses_claim(pod, ref.name()); });
    };
    if (object.resource == "configmaps")
        return any_pod(node, object.namespace_name, name, [&](const Cached& pod) {
            return references_naming(pod, name).config_maps.contains(name);
        });
    if (object.resource == "persistentvolumeclaims")
        return by_pod(object.namespace_name,
                      [&](const core::Pod& pod) { return uses_claim(pod, name); });
    if (object.resource == "resourceclaims")
        return by_pod(object.namespace_name,
                      [&](const core::Pod& pod) { return uses_resource_claim(pod, name); });
    const auto& volumes = api::resource_of<core::PersistentVolume>();
    if (object.resource == "persistentvolumes") {
        const auto found = caches_.of(volumes).find(volumes.storage_key("", name));
        return found && claim(api::as<core::PersistentVolume>(*found->object()).spec().claimref());
    }
    if (object.resource == "volumeattachments")
        return is_for<api::storage::VolumeAttachment>(node, object, caches_);
    if (object.resource == "podcertificaterequests")
        return is_for<api::certificates::PodCertificateRequest>(node, object, caches_);
    if (any_pod(node, object.namespace_name, name, [&](const Cached& pod) {
            return references_naming(pod, name).secrets.contains({"", name});
        }))
        return true;
    // A secret may also be needed to mount a volume.
    return by_pod(std::nullopt, [&](const core::Pod& pod) {
        return std::ranges::any_of(pod.spec().volumes(), [&](const auto& mounted) {
            return volume_secrets_.contains(
                {pod.metadata().namespace_(), claim_of(pod, mounted), object.namespace_name, name});
        });
    });
}

AccessDecision NodeAuthorizer::read_related(const std::string& node,
                                            const AccessRequest& request) const {
    const bool lists = request.resource == "secrets" || request.resource == "configmaps";
    const bool status =
        request.resource == "persistentvolumeclaims" && request.subresource == "status";
    if (status) {
        if (!has_verb(request, {Verb::kUpdate, Verb::kPatch}))
            return denied("can only get/update/patch this type");
    } else if (lists) {
        if (!has_verb(request, {Verb::kGet, Verb::kList, Verb::kWatch}))
            return denied("can only read resources of this type");
        if (!request.subresource.empty()) return denied("cannot read subresource");
        if (request.namespace_name.empty())
            return denied("can only read namespaced object of this type");
    } else {
        if (!has_verb(request, {Verb::kGet}))
            return denied("can only get individual resources of this type");
        if (!request.subresource.empty()) return denied("cannot get subresource");
    }
    if (request.name.empty()) return denied("No Object name found");
    if (uses(node, request)) return allowed();
    return denied(fmt::format("no relationship found between node '{}' and this object", node));
}

// Also the account itself may be read.
AccessDecision NodeAuthorizer::account_token(const std::string& node,
                                             const AccessRequest& request) const {
    const bool reads = has_verb(request, {Verb::kGet}) && request.subresource.empty();
    if (!reads && (!has_verb(request, {Verb::kCreate}) || request.name.empty()))
        return denied("can only create tokens for individual service accounts");
    if (!reads && request.subresource != "token")
        return denied("can only create token subresource of serviceaccount");
    static constexpr int kAccount[] = {core::Pod::kSpecFieldNumber,
                                       core::PodSpec::kServiceAccountNameFieldNumber};
    const bool runs = any_pod(node, request.namespace_name, request.name, [&](const Cached& pod) {
        return pod.sections().find(kAccount).value_or("") == request.name;
    });
    if (runs) return allowed();
    return denied(fmt::format("no relationship found between node '{}' and this object", node));
}

// Its lease and its CSINode have the node's name. Of a new one admission knows the name.
AccessDecision NodeAuthorizer::own_named(const std::string& node,
                                         const AccessRequest& request) const {
    const bool lease = request.resource == "leases";
    const std::string_view what = lease ? "node lease" : "CSINode";
    if (!has_verb(request, {Verb::kGet, Verb::kCreate, Verb::kUpdate, Verb::kPatch, Verb::kDelete}))
        return denied(fmt::format("can only get, create, update, patch, or delete a {}", what));
    if (lease && request.namespace_name != "kube-node-lease")
        return denied("can only access leases in the \"kube-node-lease\" system namespace");
    if (!lease && !request.subresource.empty())
        return denied("cannot authorize CSINode subresources");
    if (!has_verb(request, {Verb::kCreate}) && request.name != node)
        return denied(
            fmt::format("can only access {} with the same name as the requesting node", what));
    return allowed();
}

AccessDecision NodeAuthorizer::slices(const std::string& node, const AccessRequest& request) const {
    if (!request.subresource.empty()) return denied("cannot authorize ResourceSlice subresources");
    if (has_verb(request, {Verb::kCreate})) return allowed();
    if (has_verb(request, {Verb::kWatch, Verb::kList, Verb::kDeleteCollection}))
        return selected(request, "spec.nodeName") == node
                   ? allowed()
                   : denied(
                         "can only list/watch/deletecollection resourceslices with nodeName "
                         "field selector");
    if (!has_verb(request, {Verb::kGet, Verb::kUpdate, Verb::kPatch, Verb::kDelete}))
        return denied("can only read and write ResourceSlices");
    if (is_for<dra::ResourceSlice>(node, request, caches_)) return allowed();
    return denied(fmt::format("no relationship found between node '{}' and this object", node));
}

AccessDecision NodeAuthorizer::pod_certificates(const std::string& node,
                                                const AccessRequest& request) const {
    if (!request.subresource.empty())
        return denied("nodes may not access the status subresource of PodCertificateRequests");
    if (has_verb(request, {Verb::kCreate})) return allowed();
    if (!has_verb(request, {Verb::kList, Verb::kWatch})) return read_related(node, request);
    if (selected(request, "spec.nodeName") == node) return allowed();
    return denied("can only list/watch podcertificaterequests with nodeName field selector");
}

AccessDecision NodeAuthorizer::nodes(const std::string& node, const AccessRequest& request) const {
    const bool own = request.name == node;
    if (request.subresource == "status" && has_verb(request, {Verb::kUpdate, Verb::kPatch})) {
        // A write to the status of a missing Node gets NotFound.
        const auto& all = api::resource_of<core::Node>();
        const ObjectCache& cache = caches_.of(all);
        const std::string key = all.storage_key("", request.name);
        if (own || (!cache.find(key) && cache.is_decrypted(key))) return allowed();
        return denied(fmt::format("node '{}' cannot modify other nodes", node));
    }
    if (!request.subresource.empty()) return denied("");
    if (has_verb(request, {Verb::kCreate})) return allowed();
    if (has_verb(request, {Verb::kUpdate, Verb::kPatch}))
        return own ? allowed() : denied(fmt::format("node '{}' cannot modify other nodes", node));
    if (!has_verb(request, {Verb::kGet, Verb::kList, Verb::kWatch})) return denied("");
    if (own) return allowed();
    if (request.name.empty())
        return denied(
            fmt::format("node '{}' cannot read all nodes, only its own Node object", node));
    return denied(
        fmt::format("node '{}' cannot read '{}', only its own Node object", node, request.name));
}

AccessDecision NodeAuthorizer::pods(const std::string& node, const AccessRequest& request) const {
    const auto& all = api::resource_of<core::Pod>();
    const auto found =
        request.name.empty()
            ? nullptr
            : caches_.of(all).find(all.storage_key(request.namespace_name, request.name));
    const auto elsewhere = [&] {
        return denied(fmt::format("no relationship found between node '{}' and this object", node));
    };
    if (request.subresource == "status")
        return has_verb(request, {Verb::kUpdate, Verb::kPatch}) ? allowed() : denied("");
    if (request.subresource == "eviction")
        return has_verb(request, {Verb::kCreate}) ? allowed() : denied("");
    if (!request.subresource.empty()) return denied("");
    if (has_verb(request, {Verb::kCreate})) return allowed();
    // One that is not there may be deleted: the node is told so.
    if (has_verb(request, {Verb::kDelete}) && !request.name.empty()) {
        if (found) return found->node() == node ? allowed() : elsewhere();
        const std::string key = all.storage_key(request.namespace_name, request.name);
        return caches_.of(all).is_decrypted(key) ? allowed() : elsewhere();
    }
    if (has_verb(request, {Verb::kGet}))
        return found && found->node() == node ? allowed() : elsewhere();
    if (!has_verb(request, {Verb::kList, Verb::kWatch})) return denied("");
    if (selected(request, "spec.nodeName") == node) return allowed();
    if (request.name.empty())
        return denied("can only list/watch pods with spec.nodeName field selector");
    return found && found->node() == node ? allowed() : elsewhere();
}

AccessDecision NodeAuthorizer::authorize(const std::string& node,
                                         const AccessRequest& request) const {
    if (node.empty()) return denied("unknown node");
    const std::string& resource = request.resource;
    const std::string& group = request.api_group;
    if (request.is_resource && group.empty()) {
        if (resource == "secrets" || resource == "configmaps" ||
            resource == "persistentvolumeclaims" || resource == "persistentvolumes")
            return read_related(node, request);
        if (resource == "serviceaccounts") return account_token(node, request);
        if (resource == "nodes") return nodes(node, request);
        if (resource == "pods") return pods(node, request);
    }
    if (request.is_resource && group == "resource.k8s.io") {
        if (resource == "resourceclaims") return read_related(node, request);
        if (resource == "resourceslices") return slices(node, request);
    }
    if (request.is_resource && group == "storage.k8s.io") {
        if (resource == "volumeattachments") return read_related(node, request);
        if (resource == "csinodes") return own_named(node, request);
    }
    if (request.is_resource && group == "coordination.k8s.io" && resource == "leases")
        return own_named(node, request);
    if (request.is_resource && group == "certificates.k8s.io" &&
        resource == "podcertificaterequests")
        return pod_certificates(node, request);
    // All else that a node needs is the same for all of them.
    const auto& rules = node_rules();
    const bool may = std::any_of(rules.begin(), rules.end(),
                                 [&](const auto& rule) { return rule_allows(rule, request); });
    return may ? allowed() : denied("");
}

}  // namespace apiserver
