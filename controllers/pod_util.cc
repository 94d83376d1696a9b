#include "controllers/pod_util.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/status.h"
#include "api/util.h"
#include "base/later.h"

namespace controllers {

const api::core::PodCondition* pod_condition(const api::core::Pod& pod, std::string_view type) {
    return api::find_condition(pod.status().conditions(), type);
}

void index_by_node(api::Informer& pods) {
    pods.add_index(kByNode, [](const api::Message& pod) {
        const auto& node = api::as<api::core::Pod>(pod).spec().nodename();
        return node.empty() ? std::vector<std::string>() : std::vector<std::string>{node};
    });
}

std::vector<api::ObjectPtr> controlled_by(const api::Informer& informer,
                                          const api::Message& owner) {
    const auto& meta = api::meta_of(owner);
    auto out = informer.by_index(api::Informer::kByController, meta.uid());
    std::erase_if(out, [&](const auto& object) {
        return api::meta_of(*object).namespace_() != meta.namespace_();
    });
    return out;
}

bool is_ready(const api::core::Pod& pod) {
    const auto* ready = pod_condition(pod, "Ready");
    return ready != nullptr && ready->status() == "True";
}

bool is_available(const api::core::Pod& pod, std::chrono::seconds min_ready, WallTime now) {
    if (!is_ready(pod)) return false;
    if (min_ready.count() == 0) return true;
    const auto* ready = pod_condition(pod, "Ready");
    return ready->has_lasttransitiontime() &&
           api::from_time(ready->lasttransitiontime()) + min_ready <= now;
}

std::optional<base::Millis> time_until_available(const Pods& pods, std::chrono::seconds min_ready,
                                                 WallTime now) {
    std::optional<base::Millis> out;
    for (const auto& pod : pods) {
        if (!is_ready(*pod) || is_available(*pod, min_ready, now)) continue;
        const auto* ready = pod_condition(*pod, "Ready");
        if (!ready->has_lasttransitiontime()) continue;
        const auto at = base::later(api::from_time(ready->lasttransitiontime()), min_ready);
        out = std::min(std::chrono::ceil<base::Millis>(at - now),
                       out.value_or(std::chrono::minutes(1)));
    }
    return out;
}

bool is_active(const api::core::Pod& pod) {
    return !api::is_terminal(pod) && !api::is_deleting(pod);
}

void set_disruption_target(api::core::Pod* pod, const char* reason, const char* message,
                           WallTime now) {
    api::set_condition(pod->mutable_status()->mutable_conditions(), "DisruptionTarget", "True",
                       reason, message, now);
    for (auto& condition : *pod->mutable_status()->mutable_conditions())
        if (condition.type() == "DisruptionTarget")
            condition.set_observedgeneration(pod->metadata().generation());
}

bool is_ending_namespace(const base::Error& error) {
    const auto status = api::to_status(error);
    const auto& causes = status.details().causes();
    return std::any_of(causes.begin(), causes.end(),
                       [](const auto& cause) { return cause.reason() == "NamespaceTerminating"; });
}

std::shared_ptr<api::core::Pod> without_finalizer(const api::core::Pod& pod,
                                                  std::string_view finalizer) {
    auto out = api::copy(pod);
    api::remove_finalizer(out.get(), finalizer);
    return out;
}

std::shared_ptr<api::core::Pod> pod_from_template(const api::core::PodTemplateSpec& pod_template,
                                                  const api::Message& owner) {
    auto pod = std::make_shared<api::core::Pod>();
    auto* m = pod->mutable_metadata();
    const auto& from = pod_template.metadata();
    m->set_namespace_(api::meta_of(owner).namespace_());
    m->set_generatename(api::meta_of(owner).name() + "-");
    *m->mutable_labels() = from.labels();
    *m->mutable_annotations() = from.annotations();
    *m->mutable_finalizers() = from.finalizers();
    *m->add_ownerreferences() = api::controller_ref(owner);
    *pod->mutable_spec() = pod_template.spec();
    return pod;
}

void set_controller(api::meta::ObjectMeta* orphan, const api::Message& owner) {
    auto& references = *orphan->mutable_ownerreferences();
    const auto found = std::ranges::find_if(
        references, [&](const auto& one) { return one.uid() == api::meta_of(owner).uid(); });
    (found == references.end() ? *references.Add() : *found) = api::controller_ref(owner);
}

}  // namespace controllers
