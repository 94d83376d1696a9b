#include "apiserver/operations/apply.h"

#include "api/codec/json.h"
#include "api/status.h"
#include "apiserver/registry/identity.h"
#include "api/kinds/kind_rules.h"
#include "api/schema/apply/message_types.h"

namespace apiserver {

namespace {

using Request = std::shared_ptr<const ApplyRequest>;

// An object may come and go between looking for it and making it; not for ever.
constexpr int kMaxAttempts = 10;

// `current` (null: nothing is there) with the configuration in it. The request says which object is
// meant; the configuration must not say otherwise.
base::Result<std::unique_ptr<api::Message>> applied(const ApplyRequest& request,
                                                    const api::Message* current) {
    TRY(auto out, apply_configuration(*request.resource, request.subresource, current,
                                      request.configuration));
    // Merging lets more pass than a schema keeps: all below a field that preserves unknown ones.
    const auto& rules = kinds::rules_of(*request.resource);
    TRY_VOID(rules.read(*request.resource, out.get(), nullptr, api::structural::Nulls::kKeep));
    auto* m = api::mutable_meta(out.get());
    TRY_VOID(match_namespace(*request.resource, request.namespace_name, m));
    TRY_VOID(match_name(request.name, *m));
    if (request.subresource == "scale") TRY_VOID(rules.scale(*request.resource, *out));
    return out;
}

base::Task<api::ObjectPtr> change(Registry& registry, Request request, WriteContext context) {
    Registry::Transform transform = [request](const api::Message& current) {
        return applied(*request, &current);
    };
    co_return co_await registry.update(*request->resource, request->namespace_name, request->name,
                                       request->subresource, std::move(transform),
                                       std::move(context));
}

base::Task<api::ObjectPtr> create(Registry& registry, Request request, WriteContext context) {
    CO_TRY(auto object, applied(*request, nullptr));
    if (const auto& uid = api::meta_of(*object).uid(); !uid.empty())
        co_return api::conflict(request->resource->qualified(), request->name,
                                "uid mismatch: the provided object specified uid " + uid +
                                    ", and no existing object was found");
    // A manifest may have been exported from another cluster.
    api::mutable_meta(object.get())->clear_resourceversion();
    co_return co_await registry.create(*request->resource, request->namespace_name,
                                       std::move(object), std::move(context));
}

// What a Scale asks for, said of the object that scales: its replicas, and which object is meant.
base::Result<Configuration> of_parent(const api::ResourceInfo& resource, Configuration scale) {
    api::autoscaling::Scale read;
    api::TypeMeta type;
    if (auto decoded = api::from_value(scale.value, &read, &type); !decoded)
        return api::bad_request("error decoding patch: " + decoded.error().message);
    if (type != kScaleType)
        return api::bad_request("invalid object type: " + type.api_version + ", Kind=" + type.kind);
    const auto faults =
        api::apply::faults_of(scale.value, api::apply::type_of(read.GetDescriptor()));
    if (!faults.empty()) return api::bad_request("error decoding patch: " + faults[0]);
    if (read.spec().replicas() < 0) {
        std::vector<api::FieldError> errors{api::FieldError::invalid(
            "spec.replicas", read.spec().replicas(), "must be greater than or equal to 0")};
        return api::invalid(kScaleType, read.metadata().name(), errors);
    }
    const boost::json::object& said = scale.value.get_object();
    boost::json::object metadata;
    if (const auto* all = said.if_contains("metadata"); all != nullptr && all->is_object())
        for (const char* name : {"name", "namespace", "uid", "resourceVersion"})
            if (const auto* value = all->get_object().if_contains(name))
                metadata.emplace(name, *value);
    boost::json::object out{{"apiVersion", resource.api_version()},
                            {"kind", std::string(resource.kind)},
                            {"metadata", std::move(metadata)}};
    const auto* spec = said.if_contains("spec");
    boost::system::error_code absent;
    const auto* replicas = scale.value.find_pointer("/spec/replicas", absent);
    if (resource.custom == nullptr) {
        if (spec != nullptr) out.emplace("spec", *spec);
    } else if (replicas != nullptr && replicas->is_number()) {
        // A CRD says where its objects have their replicas.
        const auto parent = api::clone(resource.prototype());
        TRY_VOID(
            kinds::rules_of(resource).set_replicas(resource, parent.get(), read.spec().replicas()));
        out["spec"] = api::to_value(*parent).as_object()["spec"];
    }
    scale.value = std::move(out);
    return scale;
}

}  // namespace

base::Task<Applied> apply_object(Registry& registry, ApplyRequest asked,
                                 std::function<base::Task<void>()> may_create,
                                 WriteContext context) {
    const Request request = std::make_shared<const ApplyRequest>(std::move(asked));
    context.applied = true;
    for (int attempt = 0; attempt < kMaxAttempts; ++attempt) {
        auto changed = co_await change(registry, request, context);
        if (changed) co_return Applied{std::move(*changed), false};
        if (!api::is_not_found(changed.error()) || !request->subresource.empty())
            co_return changed.error();
        CO_TRY_VOID(co_await may_create());
        auto created = co_await create(registry, request, context);
        if (created) co_return Applied{std::move(*created), true};
        if (!api::is_already_exists(created.error())) co_return created.error();
    }
    co_return api::conflict(request->resource->qualified(), request->name);
}

base::Task<api::autoscaling::Scale> apply_scale(Registry& registry, ApplyRequest request,
                                                WriteContext context) {
    const api::ResourceInfo& resource = *request.resource;
    CO_TRY(request.configuration, of_parent(resource, std::move(request.configuration)));
    context.applied = true;
    CO_TRY(const auto changed,
           co_await change(registry, std::make_shared<const ApplyRequest>(std::move(request)),
                           std::move(context)));
    co_return kinds::rules_of(resource).scale(resource, *changed);
}

}  // namespace apiserver
