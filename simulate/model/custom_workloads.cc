#include "simulate/model/custom_workloads.h"

#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/object.h"

namespace simulate {
namespace {

// Whether it has a replica count, a pod template or an image, at any depth.
bool describes_pods(const json::value& value) {
    static const RE2 kCount("(?i).*(replicas|replicacount|instances|members|nodecount)|size|count");
    static const RE2 kTemplate("containers|podTemplate|podSpec|image|imageName");
    if (const auto* items = value.if_array()) return std::ranges::any_of(*items, describes_pods);
    if (!value.is_object()) return false;
    return std::ranges::any_of(value.get_object(), [](const json::key_value_pair& field) {
        const std::string key = field.key();
        // Its size is in bits.
        if (key == "privateKey") return false;
        return RE2::FullMatch(key, field.value().is_number() ? kCount : kTemplate) ||
               describes_pods(field.value());
    });
}

}  // namespace

std::string scale_target_of(const InputObject& object) {
    for (const std::string field : {"scaleTargetRef", "targetRef", "workloadRef"}) {
        const std::string name = api::string_at(object.value, "/spec/" + field + "/name");
        std::string kind = api::string_at(object.value, "/spec/" + field + "/kind");
        // KEDA's default.
        if (kind.empty() && field == "scaleTargetRef") kind = "Deployment";
        if (!name.empty() && (kind == "Deployment" || kind == "StatefulSet"))
            return kind + " " + api::key_of(object.home(), name);
    }
    return "";
}

std::optional<CustomWorkload> CustomWorkload::of(const InputObject& object) {
    const auto* spec = object.value.as_object().if_contains("spec");
    if (!object.uid().empty() || spec == nullptr || !object.is_custom()) return std::nullopt;
    CustomWorkload out{object.id(), scale_target_of(object), object.value.at("metadata")};
    if (out.target.empty() && !describes_pods(*spec)) return std::nullopt;
    return out;
}

}  // namespace simulate
