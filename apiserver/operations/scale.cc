#include "apiserver/operations/scale.h"

#include <limits>

#include "api/status.h"
#include "api/kinds/kind_rules.h"

namespace apiserver {

using api::autoscaling::Scale;

namespace {

// The replicas of a custom object that has none, for whoever is about to give it some.
constexpr std::int32_t kUnset = std::numeric_limits<std::int32_t>::min();

base::Result<Scale> scale_to_change(const api::ResourceInfo& resource, const api::Message& object) {
    const kinds::KindRules& rules = kinds::rules_of(resource);
    if (auto scale = rules.scale(resource, object)) return scale;
    const auto copy = api::clone(object);
    TRY_VOID(rules.set_replicas(resource, copy.get(), kUnset));
    return rules.scale(resource, *copy);
}

base::Status check(const Scale& scale, const ScaleOf& of) {
    const bool is_custom = kinds::rules_of(*of.resource).facts().unstructured;
    if (is_custom && scale.spec().replicas() == kUnset)
        return api::bad_request("the spec replicas field cannot be empty");
    // A custom object has this rule itself.
    if (is_custom || scale.spec().replicas() >= 0) return {};
    return api::invalid(kScaleType, of.name,
                        {api::FieldError::invalid("spec.replicas", scale.spec().replicas(),
                                                  "must be greater than or equal to 0")});
}

// The object with what `change` makes of its scale.
Registry::Transform scaled(const ScaleOf& of, ScaleChange change) {
    return [of, change = std::move(change)](
               const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        const kinds::KindRules& rules = kinds::rules_of(*of.resource);
        TRY(const Scale before, scale_to_change(*of.resource, current));
        TRY(const Scale wanted, change(before));
        TRY_VOID(check(wanted, of));
        auto out = api::clone(current);
        TRY_VOID(rules.set_replicas(*of.resource, out.get(), wanted.spec().replicas()));
        // A CRD's schema may lack the field.
        TRY_VOID(rules.read(*of.resource, out.get(), nullptr, api::structural::Nulls::kKeep));
        auto* m = api::mutable_meta(out.get());
        m->clear_resourceversion();
        if (!wanted.metadata().resourceversion().empty())
            m->set_resourceversion(wanted.metadata().resourceversion());
        return out;
    };
}

}  // namespace

base::Task<Scale> get_scale(Registry& registry, ScaleOf of) {
    CO_TRY(const CachedPtr found, co_await registry.get(*of.resource, of.namespace_name, of.name));
    const auto held = found->object();
    co_return kinds::rules_of(*of.resource).scale(*of.resource, *held);
}

base::Task<Scale> change_scale(Registry& registry, ScaleOf of, ScaleChange change,
                               WriteContext context) {
    CO_TRY(const auto updated,
           co_await registry.update(*of.resource, of.namespace_name, of.name, "scale",
                                    scaled(of, std::move(change)), std::move(context)));
    if (auto scale = kinds::rules_of(*of.resource).scale(*of.resource, *updated)) co_return scale;
    // As upstream, a field that was pruned reads as zero here.
    CO_TRY(Scale pruned, scale_to_change(*of.resource, *updated));
    pruned.mutable_spec()->clear_replicas();
    co_return pruned;
}

}  // namespace apiserver
