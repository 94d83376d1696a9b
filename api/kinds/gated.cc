#include "api/kinds/gated.h"

#include <fmt/format.h>

#include <set>

#include "api/codec/types.h"
#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"

namespace kinds {
namespace {

namespace codec = api::codec;
using api::core::PodSpec;

struct Gated {
    api::FeatureGate gate;
    std::string_view field;
    api::ReleaseRange dropped;
};
constexpr Gated kGated[] = {
#include "api/kinds/gated.inc"
};

const Gated* find_gated(std::string_view field) {
    const auto* row = std::ranges::find_if(kGated, [&](const Gated& g) {
        if (g.field != field) return false;
        return api::is_switched(g.gate) ? !api::is_enabled(g.gate)
                                        : g.dropped.contains(api::emulated_release());
    });
    return row == std::end(kGated) ? nullptr : row;
}

// Called for each use of a disabled feature. It returns whether to remove that use.
using Goes = std::function<bool(std::string_view gate, std::string_view field)>;

// `visit` also gets whether it is an init container.
void for_each_container(PodSpec* spec, const auto& visit) {
    for (auto& container : *spec->mutable_initcontainers())
        visit(container, true);
    for (auto& container : *spec->mutable_containers())
        visit(container, false);
    for (auto& container : *spec->mutable_ephemeralcontainers())
        if (container.has_ephemeralcontainercommon())
            visit(*container.mutable_ephemeralcontainercommon(), false);
}

// Two features extend beyond their marked fields.
void drop_pod_features(PodSpec* spec, const Goes& goes) {
    if (!api::is_enabled("ContainerRestartRules"))
        for_each_container(spec, [&](auto& container, bool is_init) {
            const bool is_sidecar = is_init && container.restartpolicy() == "Always";
            if (container.has_restartpolicy() && !is_sidecar &&
                goes("ContainerRestartRules", "k8s.io.api.core.v1.Container.restartPolicy"))
                container.clear_restartpolicy();
        });
    if (api::is_enabled("ImageVolume")) return;
    std::set<std::string> names;
    for (const auto& volume : spec->volumes())
        if (volume.volumesource().has_image()) names.insert(volume.name());
    if (names.empty() || !goes("ImageVolume", "k8s.io.api.core.v1.VolumeSource.image")) return;
    const auto erase_if = [](auto* list, const auto& matches) {
        list->erase(std::remove_if(list->begin(), list->end(), matches), list->end());
    };
    erase_if(spec->mutable_volumes(), [](const auto& v) { return v.volumesource().has_image(); });
    for_each_container(spec, [&](auto& container, bool) {
        erase_if(container.mutable_volumemounts(),
                 [&](const auto& mount) { return names.contains(mount.name()); });
    });
}

// Where a type has them.
struct Plan {
    bool is_pod_spec = false;
    std::vector<std::pair<const codec::FieldInfo*, const Gated*>> own;
    std::vector<std::pair<const codec::FieldInfo*, const Plan*>> inner;
};

const Plan& plan_of(const codec::Descriptor* type) {
    static codec::PerType<Plan> plans;
    return plans.get(type, [](const codec::Descriptor* d) {
        auto plan = std::make_unique<Plan>();
        // Schemas contain themselves.
        if (d->name() == "JSONSchemaProps") return plan;
        plan->is_pod_spec = d->name() == "PodSpec";
        for (const auto& f : codec::type_info(d)) {
            if (const Gated* row = find_gated(f.field->full_name())) {
                plan->own.emplace_back(&f, row);
            } else if (f.message != nullptr && f.nested_kind == nullptr) {
                const Plan& inner = plan_of(f.message);
                if (!inner.own.empty() || !inner.inner.empty())
                    plan->inner.emplace_back(&f, &inner);
            }
        }
        return plan;
    });
}

// Takes out those that are set, and of which `goes` says so.
void drop(api::Message* m, const Plan& plan, const Goes& goes) {
    if (plan.is_pod_spec) drop_pod_features(static_cast<PodSpec*>(m), goes);
    for (const auto& [f, row] : plan.own)
        if (f->is_set(*m) && goes(row->gate.fact->name, row->field))
            f->reflection->ClearField(m, f->field);
    for (const auto& inner : plan.inner) {
        const codec::FieldInfo& f = *inner.first;
        if (!f.is_set(*m)) continue;
        const bool had_something =
            f.pointer && f.name == "lifecycle" && f.nested(*m).ByteSizeLong() > 0;
        f.for_each_message(m, [&](api::Message* part) { drop(part, *inner.second, goes); });
        // A lifecycle that was there for its signal alone goes with it.
        if (had_something && f.nested(*m).ByteSizeLong() == 0) f.reflection->ClearField(m, f.field);
    }
}

}  // namespace

Warnings drop_gated(api::Message* object, const api::Message* old) {
    const Plan& plan = plan_of(object->GetDescriptor());
    std::set<std::string_view> gates;
    drop(object, plan, [&](auto gate, auto) { return gates.insert(gate), false; });
    if (gates.empty()) return {};
    if (old != nullptr)
        drop(api::clone(*old).get(), plan,
             [&](auto gate, auto) { return gates.erase(gate), false; });
    std::set<std::string> warnings;
    drop(object, plan, [&](std::string_view gate, std::string_view field) {
        if (!gates.contains(gate)) return false;
        field.remove_prefix(field.rfind('.', field.rfind('.') - 1) + 1);
        warnings.insert(fmt::format("{} was dropped: the feature gate {} is off", field, gate));
        return true;
    });
    return {warnings.begin(), warnings.end()};
}

bool is_gated_off(std::string_view field) {
    return find_gated(field) != nullptr;
}

}  // namespace kinds
