#include "apiserver/admission/policy_bindings.h"

#include <fmt/format.h>

#include "api/codec/json.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"

namespace apiserver {

namespace json = boost::json;

namespace {

using api::admissionregistration::ParamKind;
using Definition =
    ::k8s::io::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

std::int32_t code_of(const std::string& reason) {
    constexpr std::pair<std::string_view, std::int32_t> kCodes[] = {
        {"Unauthorized", 401}, {"Forbidden", 403}, {"RequestEntityTooLarge", 413}};
    for (const auto& [name, code] : kCodes)
        if (name == reason) return code;
    constexpr std::int32_t kInvalid = 422;
    return kInvalid;
}

}  // namespace

std::optional<ParamResource> find_param_resource(CacheSet& caches, const ParamKind& kind) {
    if (const auto* known = api::find_kind(kind.apiversion(), kind.kind())) {
        if (known->storage_prefix.empty()) return std::nullopt;
        return ParamResource{std::string(known->plural), known->namespaced, &caches.of(*known)};
    }
    const std::string group = kind.apiversion().substr(0, kind.apiversion().find('/'));
    for (const auto& [key, cached] : caches.of(api::resource_of<Definition>()).objects()) {
        const auto definition = api::as<Definition>(cached->object());
        const auto& spec = definition->spec();
        if (spec.group() != group || spec.names().kind() != kind.kind()) continue;
        return ParamResource{spec.names().plural(), spec.scope() == "Namespaced",
                             &caches.of_custom(group, spec.names().plural())};
    }
    return std::nullopt;
}

base::Result<const api::ResourceInfo*> wanted_as(CacheSet& caches, const Policy& policy,
                                                 const Binding& binding,
                                                 const AdmittedWrite& write) {
    TRY(const auto* wanted, policy.filter().selects(write, caches));
    if (wanted == nullptr) return wanted;
    TRY(const auto* bound, binding.filter.selects(write, caches));
    return bound == nullptr ? nullptr : wanted;
}

base::Result<std::vector<json::value>> parameters_of(CacheSet& caches, const Policy& policy,
                                                     const Binding& binding,
                                                     const AdmittedWrite& write) {
    const auto* kind = policy.param_kind();
    if (kind == nullptr || !binding.params) return std::vector<json::value>{nullptr};
    const auto& ref = *binding.params;
    const auto resource = find_param_resource(caches, *kind);
    if (!resource)
        return base::internal_error(
            fmt::format("failed to find resource referenced by paramKind: '{}, Kind={}'",
                        kind->apiversion(), kind->kind()));
    // The author of the binding was authorized for paramRef.namespace only.
    std::string ns = ref.namespace_();
    if (!resource->namespaced && !ns.empty())
        return base::internal_error(
            "paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
    if (resource->namespaced && ns.empty())
        ns = write.asked->qualified() == "namespaces" ? write.name : write.namespace_name;
    if (resource->namespaced && ns.empty())
        return base::internal_error(
            "cannot use namespaced paramRef in policy binding that matches cluster-scoped "
            "resources");
    const ObjectCache* cache = resource->cache;
    TRY(const auto selector, api::LabelSelector::from(ref.selector()));
    std::vector<json::value> out;
    std::string prefix(cache->resource().storage_prefix);
    prefix += ns.empty() ? "/" : "/" + ns + "/";
    TRY_VOID(cache->check_decodable(prefix + ref.name()));
    cache->for_each(prefix, [&](const CachedPtr& cached) {
        const auto object = cached->object();
        const auto& m = api::meta_of(*object);
        if (ref.name().empty() ? selector.matches(m.labels()) : m.name() == ref.name())
            out.push_back(api::to_value(*object, {kind->apiversion(), kind->kind()}));
        return true;
    });
    if (out.empty() && ref.parameternotfoundaction() != "Allow")
        return base::internal_error(
            "no params found for policy binding with `Deny` parameterNotFoundAction");
    return out;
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
