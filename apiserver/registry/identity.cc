#include "apiserver/registry/identity.h"

#include <fmt/format.h>

#include "api/status.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

base::Status check_preconditions(const api::ResourceInfo& resource, const api::meta::ObjectMeta& m,
                                 std::string_view uid, std::string_view version) {
    const auto refuse = [&](const char* what, std::string_view wanted, const std::string& is) {
        return api::conflict(
            resource.qualified(), m.name(),
            fmt::format("Precondition failed: {0} in precondition: {1}, {0} in object meta: {2}",
                        what, wanted, is));
    };
    if (!uid.empty() && uid != m.uid()) return refuse("UID", uid, m.uid());
    if (!version.empty() && version != m.resourceversion())
        return refuse("ResourceVersion", version, m.resourceversion());
    return {};
}

base::Error replaced(const api::ResourceInfo& resource, const api::meta::ObjectMeta& m,
                     std::string_view uid) {
    constexpr std::string_view kRoot = "/registry";
    return api::conflict(
        resource.qualified(), m.name(),
        fmt::format("StorageError: invalid object, Code: 4, Key: {}, ResourceVersion: 0, "
                    "AdditionalErrorMsg: Precondition failed: UID in precondition: {}, UID in "
                    "object meta: {}",
                    resource.storage_key(m.namespace_(), m.name()).substr(kRoot.size()), uid,
                    m.uid()));
}

base::Error name_is_taken(const api::ResourceInfo& asked, const api::meta::ObjectMeta& m,
                          const api::ObjectPtr& by) {
    auto status = api::to_status(api::already_exists(asked.qualified(), m.name()));
    if (!m.generatename().empty()) {
        *status.mutable_message() +=
            ", the server was not able to generate a unique name for the object";
        status.mutable_details()->set_retryafterseconds(1);
    }
    if (by != nullptr && api::is_deleting(*by))
        status.mutable_message()->insert(0, "object is being deleted: ");
    return api::from_status(std::move(status));
}

base::Status check_version_is_said(const api::ResourceInfo& resource,
                                   const api::meta::ObjectMeta& m) {
    const bool said = !m.resourceversion().empty() && m.resourceversion() != "0";
    if (said || kinds::rules_of(resource).facts().unconditional_update) return {};
    return api::invalid(api::TypeMeta{resource.api_version(), std::string(resource.plural)},
                        m.name(),
                        {api::FieldError::invalid("metadata.resourceVersion", std::int64_t{0},
                                                  "must be specified for an update")});
}

base::Status match_name(std::string_view requested, const api::meta::ObjectMeta& m) {
    if (m.name().empty())
        return api::bad_request(fmt::format(
            "the name of the object ({} based on URL) was undeterminable: name must be provided",
            requested));
    if (m.name() == requested) return {};
    return api::bad_request(
        fmt::format("the name of the object ({}) does not match the name on the URL ({})", m.name(),
                    requested));
}

base::Status match_namespace(const api::ResourceInfo& resource, std::string_view requested,
                             api::meta::ObjectMeta* m) {
    if (!resource.namespaced) {
        m->clear_namespace_();
        return {};
    }
    if (m->namespace_().empty()) m->set_namespace_(std::string(requested));
    if (m->namespace_() == requested) return {};
    return api::bad_request(
        "the namespace of the provided object does not match the namespace sent on the request");
}

}  // namespace apiserver
