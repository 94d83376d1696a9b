// A policy can reveal its parameters in a message, or copy them into an object. So the user who
// sets paramKind or paramRef must be allowed to read the objects that they select.

#include <fmt/format.h>

#include "api/proto/admissionregistration_v1.pb.h"
#include "api/scheme.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/admission/policy_bindings.h"
#include "apiserver/auth/authorizer.h"

namespace apiserver {

namespace {

namespace policies = api::admissionregistration;

// Any part of `kind` that is not known yet could become anything, and so needs a wildcard rule.
bool may_read(const Admitting& write, const policies::ParamKind* kind, AccessRequest request) {
    request.api_group = request.resource = "*";
    if (kind != nullptr) {
        request.api_group = api::split_api_version(kind->apiversion()).group;
        if (const auto* resource = find_param_resource(write.registry, *kind))
            request.resource = resource->plural;
    }
    return write.access.authorize(write.context.user, request).allowed;
}

base::Error forbidden_field(const Admitting& write, const char* path, std::string why) {
    return api::invalid(write.resource, write.write.name,
                        {api::FieldError::forbidden(path, std::move(why))});
}

template <class PolicyObject>
base::Status check_kind_access(const Admitting& write) {
    const auto& spec = write.object_as<PolicyObject>()->spec();
    const auto* old = write.old_as<PolicyObject>();
    if (!spec.has_paramkind() || (old && api::same(old->spec().paramkind(), spec.paramkind())))
        return {};
    AccessRequest request;
    request.verb = "get";
    request.name = request.namespace_name = "*";
    if (may_read(write, &spec.paramkind(), std::move(request))) return {};
    return forbidden_field(
        write, "spec.paramKind",
        fmt::format("user {} must have \"get\" permission on all objects of the referenced "
                    "paramKind (kind={}, apiVersion={})",
                    write.context.user.name, spec.paramkind().kind(),
                    spec.paramkind().apiversion()));
}

template <class PolicyObject, class BindingObject>
base::Task<void> check_ref_access(Admitting write) {
    const auto& spec = write.object_as<BindingObject>()->spec();
    const auto* old = write.old_as<BindingObject>();
    if (!spec.has_paramref() || write.context.user.in_group(kMastersGroup) ||
        (old && api::same(old->spec().paramref(), spec.paramref()) &&
         old->spec().policyname() == spec.policyname()))
        co_return base::Status();
    const auto found =
        co_await write.registry.get(api::resource_of<PolicyObject>(), "", spec.policyname());
    if (!found && !api::is_not_found(found.error())) co_return found.error();
    const api::Ptr<PolicyObject> policy =
        found ? api::as<PolicyObject>((*found)->object()) : nullptr;
    const bool has_kind = policy && policy->spec().has_paramkind();
    AccessRequest request;
    request.verb = spec.paramref().name().empty() ? "list" : "get";
    request.name = spec.paramref().name();
    request.namespace_name = spec.paramref().namespace_();
    if (may_read(write, has_kind ? &policy->spec().paramkind() : nullptr, request))
        co_return base::Status();
    co_return forbidden_field(
        write, "spec.paramRef",
        fmt::format("user {} does not have \"{}\" permission {}", write.context.user.name,
                    request.verb,
                    has_kind ? "on the object referenced by paramRef"
                             : "for all groups, versions and resources, which is required while "
                               "the policy's paramKind is unknown"));
}

}  // namespace

base::Status check_validating_param_kind(const Admitting& write) {
    return check_kind_access<policies::ValidatingAdmissionPolicy>(write);
}

base::Status check_mutating_param_kind(const Admitting& write) {
    return check_kind_access<policies::MutatingAdmissionPolicy>(write);
}

base::Task<void> check_validating_param_ref(Admitting write) {
    return check_ref_access<policies::ValidatingAdmissionPolicy,
                            policies::ValidatingAdmissionPolicyBinding>(write);
}

base::Task<void> check_mutating_param_ref(Admitting write) {
    return check_ref_access<policies::MutatingAdmissionPolicy,
                            policies::MutatingAdmissionPolicyBinding>(write);
}

}  // namespace apiserver
