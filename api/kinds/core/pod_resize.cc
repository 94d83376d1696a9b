// How what a running pod's containers ask for may change.

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/util.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/pod_updates.h"
#include "api/kinds/core/qos_class.h"

namespace kinds {

namespace core = api::core;

namespace {

using Containers = google::protobuf::RepeatedPtrField<core::Container>;

template <class Amounts>
bool has_all(const Amounts& now, const Amounts& old) {
    return std::ranges::all_of(old, [&](const auto& entry) { return now.contains(entry.first); });
}

// Whether they differ in more than cpu and memory.
bool differs_elsewhere(core::ResourceRequirements now, core::ResourceRequirements old) {
    for (auto* resources : {&now, &old})
        for (auto* amounts : {resources->mutable_limits(), resources->mutable_requests()})
            for (const char* name : {"cpu", "memory"})
                amounts->erase(name);
    return !api::equivalent(now, old);
}

bool differs_elsewhere(const core::Container& now, const core::Container& old) {
    core::Container rest = now;
    *rest.mutable_resources() = old.resources();
    return !api::equivalent(rest, old) || differs_elsewhere(now.resources(), old.resources());
}

// Whether the node of the pod tells what its containers have, and so can change it.
bool can_resize(const core::Pod& pod) {
    for (const auto& status : pod.status().containerstatuses())
        if (status.state().has_running()) return status.has_resources();
    return true;
}

void check_pod_level(const core::PodSpec& now, const core::PodSpec& old, const Place& spec) {
    if (!old.has_resources()) return;
    const Place at = spec / "resources";
    if (!has_all(now.resources().requests(), old.resources().requests()))
        (at / "requests").forbidden("pod-level resource requests cannot be removed");
    if (!has_all(now.resources().limits(), old.resources().limits()))
        (at / "limits").forbidden("pod-level resource limits cannot be removed");
    if (differs_elsewhere(now.resources(), old.resources()))
        spec.forbidden("only cpu and memory resources are mutable at pod-level");
}

// They are the same ones; `field`: which list it is.
bool check_same(const Containers& now, const Containers& old, const char* field,
                const Place& spec) {
    const Place at = spec / field;
    if (now.size() != old.size()) {
        at.forbidden(fmt::format("{} may not be added or removed on resize", field));
        return false;
    }
    const std::size_t faults = at.errors()->size();
    for (int i = 0; i < now.size(); ++i)
        if (now[i].name() != old[i].name())
            (at[i] / "name")
                .forbidden(fmt::format("{} may not be renamed or reordered on resize", field));
    return at.errors()->size() == faults;
}

void check_kept(const core::Container& now, const core::Container& old, const Place& at) {
    if (!has_all(now.resources().requests(), old.resources().requests()))
        (at / "resources" / "requests").forbidden("resource requests cannot be removed");
    if (!has_all(now.resources().limits(), old.resources().limits()))
        (at / "resources" / "limits").forbidden("resource limits cannot be removed");
}

void check_init_container(const core::Container& now, const core::Container& old, const Place& at) {
    check_kept(now, old, at);
    if (differs_elsewhere(now, old))
        at.forbidden("only cpu and memory resources for init or sidecar containers are mutable");
    const bool restarts = std::ranges::any_of(now.resizepolicy(), [](const auto& policy) {
        return policy.restartpolicy() == "RestartContainer";
    });
    if (restarts && now.restartpolicy() != "Always" &&
        !api::equivalent(now.resources(), old.resources()))
        at.forbidden(
            "non-sidecar init containers with a resize policy of RestartContainer cannot be "
            "resized");
}

}  // namespace

void check_pod_resize(const core::Pod& pod, const core::Pod& old, const Place& at) {
    const Place none("[]", at.errors());
    if (old.metadata().annotations().contains(kMirrorPod))
        return none.forbidden("static pods cannot be resized");
    if (old.spec().os().name() == "windows")
        return none.forbidden("windows pods cannot be resized");
    const Place spec = at / "spec";
    const auto& now = pod.spec();
    const auto& before = old.spec();
    const auto is_sized = [](const core::ResourceRequirements& resources) {
        return !resources.requests().empty() || !resources.limits().empty();
    };
    if ((is_sized(now.resources()) || is_sized(before.resources())) &&
        !api::is_enabled("InPlacePodLevelResourcesVerticalScaling"))
        return none.forbidden(
            "resize of pods with pod-level resources is forbidden when "
            "InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled");
    if (qos_class(now) != qos_class(before))
        spec.invalid(pod.status().qosclass(),
                     "Pod QOS Class may not change as a result of resizing");
    if (!can_resize(old)) spec.forbidden("Pod running on node without support for resize");
    check_pod_level(now, before, spec);
    if (!check_same(now.containers(), before.containers(), "containers", spec) ||
        !check_same(now.initcontainers(), before.initcontainers(), "initContainers", spec))
        return;
    bool more = false;
    for (int i = 0; i < now.containers_size(); ++i) {
        check_kept(now.containers(i), before.containers(i), (spec / "containers")[i]);
        more = more || differs_elsewhere(now.containers(i), before.containers(i));
    }
    if (more) spec.forbidden("only cpu and memory resources are mutable");
    for (int i = 0; i < now.initcontainers_size(); ++i)
        if (now.initcontainers(i).restartpolicy() == "Always" ||
            api::is_enabled("InPlacePodVerticalScalingInitContainers"))
            check_init_container(now.initcontainers(i), before.initcontainers(i),
                                 (spec / "initContainers")[i]);
        else if (!api::equivalent(now.initcontainers(i), before.initcontainers(i)))
            spec.forbidden("resources for non-sidecar init containers are immutable");
}

}  // namespace kinds
