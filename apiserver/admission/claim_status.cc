// The status of a ResourceClaim has two kinds of writers. Schedulers allocate and reserve it, which
// needs resourceclaims/binding. Drivers report on their own devices, which needs
// resourceclaims/driver for the driver's name.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/proto/resource_v1.pb.h"
#include "api/release.h"
#include "api/service_account.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/auth/authorizer.h"

namespace apiserver {

namespace dra = ::k8s::io::api::resource::v1;

namespace {

bool may_write_claims(const Admitting& write, std::string verb, const char* subresource,
                      std::string namespace_name, std::string name) {
    AccessRequest request;
    request.verb = std::move(verb);
    request.api_group = "resource.k8s.io";
    request.resource = "resourceclaims";
    request.subresource = subresource;
    request.namespace_name = std::move(namespace_name);
    request.name = std::move(name);
    return write.access.authorize(write.context.user, request).allowed;
}

// The drivers that have a device added, changed or removed.
std::set<std::string> changed_drivers(const dra::ResourceClaimStatus& now,
                                      const dra::ResourceClaimStatus& old) {
    std::set<std::string> out;
    const auto add_missing = [&](const auto& devices, const auto& others) {
        for (const auto& device : devices)
            if (std::ranges::none_of(others,
                                     [&](const auto& one) { return api::equivalent(one, device); }))
                out.insert(device.driver());
    };
    add_missing(now.devices(), old.devices());
    add_missing(old.devices(), now.devices());
    return out;
}

// True if the user is a service account whose pod runs on the one node that has the devices.
bool runs_on_allocated_node(const User& user, const dra::AllocationResult& allocation) {
    const auto& terms = allocation.nodeselector().nodeselectorterms();
    if (terms.size() != 1 || !terms[0].matchexpressions().empty() ||
        terms[0].matchfields_size() != 1)
        return false;
    const auto& field = terms[0].matchfields(0);
    const auto node = user.extra.find("authentication.kubernetes.io/node-name");
    return field.key() == "metadata.name" && field.operator_() == "In" &&
           field.values_size() == 1 && api::split_service_account_user(user.name) &&
           node != user.extra.end() && std::ranges::equal(node->second, field.values());
}

// What the user lacks to make this change with `verb`.
std::vector<api::FieldError> missing_permissions(const Admitting& write, const std::string& verb) {
    const auto& now = write.object_as<dra::ResourceClaim>()->status();
    const auto& old = write.old_as<dra::ResourceClaim>()->status();
    std::vector<api::FieldError> out;
    const bool binds = now.has_allocation() != old.has_allocation() ||
                       !api::equivalent(now.allocation(), old.allocation()) ||
                       !std::ranges::equal(now.reservedfor(), old.reservedfor(), api::equivalent);
    if (binds && !may_write_claims(write, verb, "binding", "", ""))
        out.push_back(api::FieldError::forbidden(
            "status.allocation",
            fmt::format("changing status.allocation or status.reservedFor requires "
                        "resource=\"resourceclaims/binding\", verb=\"{}\" permission",
                        verb)));
    // Deallocation drops the status of all devices.
    if (!now.has_allocation()) return out;
    const bool is_local = runs_on_allocated_node(write.context.user, now.allocation());
    for (const std::string& driver : changed_drivers(now, old)) {
        const auto may = [&](const char* prefix) {
            return may_write_claims(write, prefix + verb, "driver", write.write.namespace_name,
                                    driver);
        };
        if (may("arbitrary-node:") || (is_local && may("associated-node:"))) continue;
        out.push_back(api::FieldError::forbidden(
            "status.devices",
            fmt::format("changing status.devices requires resource=\"resourceclaims/driver\", "
                        "verb=\"{}-node:{}\" permission for the driver {}",
                        is_local ? "associated" : "arbitrary", verb, driver)));
    }
    return out;
}

}  // namespace

// The registry handles an update and a patch alike, so it is enough that the user could have made
// the change with one of the two verbs.
base::Status check_claim_status_access(const Admitting& write) {
    if (!api::is_enabled("DRAResourceClaimGranularStatusAuthorization")) return {};
    auto missing = missing_permissions(write, "update");
    const auto may_use = [&](const char* verb) {
        return may_write_claims(write, verb, "status", write.write.namespace_name,
                                write.write.name);
    };
    if (may_use("patch") && (!missing.empty() || !may_use("update")))
        missing = missing_permissions(write, "patch");
    if (missing.empty()) return {};
    return api::invalid(write.resource, write.write.name, missing);
}

}  // namespace apiserver
