#include "apiserver/admission/policy_bindings.h"

#include <fmt/format.h>

#include "api/codec/json.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/registry/converter.h"

namespace apiserver {

namespace json = boost::json;

namespace {

using api::admissionregistration::ParamKind;

std::int32_t code_of(const std::string& reason) {
    constexpr std::pair<std::string_view, std::int32_t> kCodes[] = {
        {"Unauthorized", 401}, {"Forbidden", 403}, {"RequestEntityTooLarge", 413}};
    for (const auto& [name, code] : kCodes)
        if (name == reason) return code;
    constexpr std::int32_t kInvalid = 422;
    return kInvalid;
}

}  // namespace

const api::ResourceInfo* find_param_resource(Registry& registry, const ParamKind& kind) {
    const auto* found = registry.admission().find_kind(kind.apiversion(), kind.kind());
    return found == nullptr || found->storage_prefix.empty() ? nullptr : found;
}

base::Result<const api::ResourceInfo*> wanted_as(CacheSet& caches, const Policy& policy,
                                                 const Binding& binding,
                                                 const AdmittedWrite& write) {
    TRY(const auto* wanted, policy.filter().selects(write, caches));
    if (wanted == nullptr) return wanted;
    TRY(const auto* bound, binding.filter.selects(write, caches));
    return bound == nullptr ? nullptr : wanted;
}

base::Task<std::vector<json::value>> parameters_of(Registry& registry, const Policy& policy,
                                                   const Binding& binding,
                                                   const AdmittedWrite& write) {
    const auto* kind = policy.param_kind();
    if (kind == nullptr || !binding.params) co_return std::vector<json::value>(1);
    const auto& ref = *binding.params;
    const auto* resource = find_param_resource(registry, *kind);
    if (resource == nullptr)
        co_return base::internal_error(
            fmt::format("failed to configure policy: failed to find resource referenced by "
                        "paramKind: '{}, Kind={}'",
                        kind->apiversion(), kind->kind()));
    // The author of the binding was authorized for paramRef.namespace only.
    std::string ns = ref.namespace_();
    if (!resource->namespaced && !ns.empty())
        co_return base::internal_error(
            "failed to configure binding: "
            "paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
    if (resource->namespaced && ns.empty()) ns = write.request_namespace();
    if (resource->namespaced && ns.empty())
        co_return base::internal_error(
            "failed to configure binding: "
            "cannot use namespaced paramRef in policy binding that matches cluster-scoped "
            "resources");
    CO_TRY(const auto selector, api::LabelSelector::from(ref.selector()));
    const ObjectCache& cache = registry.caches().of(*resource);
    const std::string key = resource->storage_key(ns, ref.name());
    CO_TRY_VOID(cache.check_decodable(key));
    std::vector<CachedPtr> stored;
    if (ref.name().empty())
        cache.for_each(key, [&](const CachedPtr& one) {
            if (selector.matches(api::meta_of(*one->object()).labels())) stored.push_back(one);
            return true;
        });
    else if (auto named = cache.find(key))
        stored.push_back(std::move(named));
    if (stored.empty() && ref.parameternotfoundaction() != "Allow")
        co_return base::internal_error(
            "failed to configure binding: "
            "no params found for policy binding with `Deny` parameterNotFoundAction");
    CO_TRY(const auto shown, co_await registry.converter().show(std::move(stored), *resource));
    std::vector<json::value> out;
    for (const CachedPtr& one : shown)
        out.push_back(api::to_value(*one->object(), {kind->apiversion(), kind->kind()}));
    co_return out;
}

json::value namespace_of(CacheSet& caches, const AdmittedWrite& write) {
    if (!write.asked->namespaced) return nullptr;
    const auto& namespaces = api::resource_of<api::core::Namespace>();
    const auto found = caches.of(namespaces).find(namespaces.storage_key("", write.namespace_name));
    return found == nullptr ? json::value() : api::to_value(*found->object(), {"v1", "Namespace"});
}

base::Error denied(const AdmittedWrite& write, const std::string& message,
                   const std::string& reason) {
    auto status = api::to_status(api::forbidden(write.asked->qualified(), write.name, message));
    status.set_reason(reason);
    status.set_code(code_of(reason));
    status.mutable_details()->add_causes()->set_message(message);
    return api::from_status(std::move(status));
}

}  // namespace apiserver
