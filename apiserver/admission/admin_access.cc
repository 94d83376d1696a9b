// Claims of devices with an administrator's access are for namespaces that are marked for it.

#include <fmt/format.h>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/status.h"
#include "apiserver/admission/plugin.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

namespace dra = ::k8s::io::api::resource::v1;

namespace {

bool is_marked(const Admitting& write) {
    const auto& namespaces = api::resource_of<api::core::Namespace>();
    const auto found =
        write.caches().of(namespaces).find(namespaces.storage_key("", write.write.namespace_name));
    if (!found) return false;
    const auto object = found->object();
    const auto& labels = api::meta_of(*object).labels();
    const auto mark = labels.find("resource.kubernetes.io/admin-access");
    return mark != labels.end() && mark->second == "true";
}

// The fields of a list's elements that ask for it. `path`: of the list.
template <class List, class Asks>
std::vector<api::FieldError> asking(const List& list, std::string_view path, Asks asks) {
    std::vector<api::FieldError> out;
    for (int i = 0; i < list.size(); ++i)
        if (asks(list[i]))
            out.push_back(api::FieldError::forbidden(
                fmt::format("{}[{}].adminAccess", path, i),
                "admin access to devices requires the `resource.kubernetes.io/admin-access: true` "
                "label on the containing namespace"));
    return out;
}

std::vector<api::FieldError> asking(const Admitting& write) {
    const auto requested = [](const auto& request) { return request.exactly().adminaccess(); };
    if (write.write.object->GetDescriptor() != dra::ResourceClaim::descriptor())
        return asking(
            write.object_as<dra::ResourceClaimTemplate>()->spec().spec().devices().requests(),
            "spec.devices.requests", requested);
    const auto& claim = *write.object_as<dra::ResourceClaim>();
    const auto* old = write.old_as<dra::ResourceClaim>();
    if (old == nullptr)
        return asking(claim.spec().devices().requests(), "spec.devices.requests", requested);
    // What was given stays, also when the namespace has lost its mark.
    if (old->status().has_allocation()) return {};
    return asking(claim.status().allocation().devices().results(),
                  "status.allocation.devices.results",
                  [](const auto& result) { return result.adminaccess(); });
}

}  // namespace

base::Status check_admin_access(const Admitting& write) {
    auto errors = asking(write);
    if (errors.empty() || is_marked(write)) return {};
    // The write ends here, so the response must list the other validation errors too.
    const auto& rules = kinds::rules_of(write.resource);
    const kinds::Place root("", &errors);
    if (const auto& old = write.write.old)
        rules.check_update(write.resource, write.subject(), *old, write.write.subresource, root);
    else
        rules.check_new(write.resource, write.subject(), root);
    return api::invalid(write.resource, write.write.name, errors);
}

}  // namespace apiserver
