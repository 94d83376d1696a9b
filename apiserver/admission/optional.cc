// Plug-ins that are off unless somebody asks for them.

#include <fmt/format.h>

#include <set>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/auth/authorizer.h"
#include "api/kinds/core/pod_usage.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/shared.h"

namespace apiserver {
namespace {

// The right to change an owner's finalizers; nullopt for a kind that nobody knows.
std::optional<AccessRequest> finalizers_of(const Admitting& write,
                                           const api::meta::OwnerReference& owner) {
    const auto* kind = write.registry.admission().find_kind(owner.apiversion(), owner.kind());
    if (kind == nullptr) return std::nullopt;
    AccessRequest out;
    out.verb = "update";
    out.api_group = kind->group;
    out.resource = kind->plural;
    out.subresource = "finalizers";
    out.name = owner.name();
    if (kind->namespaced) out.namespace_name = write.write.namespace_name;
    return out;
}

}  // namespace

base::Status check_owner_rights(const Admitting& write) {
    const auto& now = api::meta_of(write.subject()).ownerreferences();
    const auto& before =
        api::meta_of(write.write.old ? *write.write.old : write.resource.prototype())
            .ownerreferences();
    if (std::ranges::equal(now, before, api::same)) return {};
    const auto may = [&](const AccessRequest& request) {
        return write.access.authorize(write.context.user, request).allowed;
    };
    AccessRequest remove;
    remove.verb = "delete";
    remove.api_group = write.resource.group;
    remove.resource = write.resource.plural;
    remove.subresource = write.write.subresource;
    remove.namespace_name = write.write.namespace_name;
    remove.name = write.write.name;
    if (write.write.old && !may(remove))
        return write.refuse("cannot set an ownerRef on a resource you can't delete");
    std::set<std::string_view> blocked;
    for (const auto& owner : before)
        if (owner.blockownerdeletion()) blocked.insert(owner.uid());
    for (const auto& owner : now) {
        if (!owner.blockownerdeletion() || blocked.contains(owner.uid()) ||
            write.context.user.in_group(kMastersGroup))
            continue;
        const auto needed = finalizers_of(write, owner);
        if (!needed)
            return write.refuse(
                fmt::format("cannot set blockOwnerDeletion in this case because cannot find "
                            "RESTMapping for APIVersion {} Kind {}",
                            owner.apiversion(), owner.kind()));
        if (!may(*needed))
            return write.refuse(
                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't "
                "set finalizers on");
    }
    return {};
}

base::Status deny_external_ips(const Admitting& write) {
    const auto* old = write.old_as<api::core::Service>();
    std::set<std::string_view> had;
    if (old != nullptr)
        had.insert(old->spec().externalips().begin(), old->spec().externalips().end());
    for (const auto& ip : write.object_as<api::core::Service>()->spec().externalips())
        if (!had.contains(ip))
            return write.refuse("Use of external IPs is denied by admission control");
    return {};
}

base::Status tolerate_extended_resources(const Admitting& write) {
    auto* spec = write.object_as<api::core::Pod>()->mutable_spec();
    const auto usage = kinds::usage_of_containers(*spec);
    for (const auto name : kinds::names_of(usage.requests)) {
        api::core::Toleration wanted;
        wanted.set_key(std::string(name));
        wanted.set_operator_("Exists");
        wanted.set_effect("NoSchedule");
        const auto is_it = [&](const auto& one) { return api::equivalent(one, wanted); };
        if (kinds::is_extended_resource(name) && std::ranges::none_of(spec->tolerations(), is_it))
            *spec->add_tolerations() = wanted;
    }
    return {};
}

}  // namespace apiserver
