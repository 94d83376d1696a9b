// What is particular to pods. Whether they are right: pod_spec.h.

#include <algorithm>
#include <set>

#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/util.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/core.h"
#include "api/kinds/core/pod_cells.h"
#include "api/kinds/core/pod_defaults.h"
#include "api/kinds/core/pod_spec.h"
#include "api/kinds/core/pod_status.h"
#include "api/kinds/core/pod_updates.h"
#include "api/kinds/core/pod_warnings.h"
#include "api/kinds/core/qos_class.h"
#include "api/kinds/defaults.h"
#include "api/kinds/ratchet.h"

namespace kinds {

namespace core = api::core;

namespace {

void complete_grace(core::Pod* pod) {
    auto* spec = pod->mutable_spec();
    if (spec->terminationgraceperiodseconds() < 0) spec->set_terminationgraceperiodseconds(1);
}

template <class Keys>
void select_own(const Keys& keys, const api::Labels& labels, const char* how,
                api::meta::LabelSelector* selector) {
    for (const auto& key : keys) {
        const auto label = labels.find(key);
        if (label == labels.end()) continue;
        auto* r = selector->add_matchexpressions();
        r->set_key(key);
        r->set_operator_(how);
        r->add_values(label->second);
    }
}

// Keys whose values the pod itself has become a part of the selectors beside them.
void merge_label_keys(core::Pod* pod) {
    const auto& labels = pod->metadata().labels();
    const auto merge = [&labels](core::PodAffinityTerm* term) {
        if (!term->has_labelselector()) return;
        select_own(term->matchlabelkeys(), labels, "In", term->mutable_labelselector());
        select_own(term->mismatchlabelkeys(), labels, "NotIn", term->mutable_labelselector());
    };
    const auto merge_all = [&merge](auto* affinity) {
        for (auto& term : *affinity->mutable_requiredduringschedulingignoredduringexecution())
            merge(&term);
        for (auto& wish : *affinity->mutable_preferredduringschedulingignoredduringexecution())
            merge(wish.mutable_podaffinityterm());
    };
    auto* spec = pod->mutable_spec();
    if (spec->affinity().has_podaffinity())
        merge_all(spec->mutable_affinity()->mutable_podaffinity());
    if (spec->affinity().has_podantiaffinity())
        merge_all(spec->mutable_affinity()->mutable_podantiaffinity());
    for (auto& c : *spec->mutable_topologyspreadconstraints())
        if (c.has_labelselector())
            select_own(c.matchlabelkeys(), labels, "In", c.mutable_labelselector());
}

// Kubelets go by the field.
void take_annotated_profile(const core::Pod& pod, core::Container* container) {
    constexpr std::string_view kLocal = "localhost/";
    if (pod.metadata().annotations().empty() ||
        container->securitycontext().has_apparmorprofile() || pod.spec().os().name() == "windows")
        return;
    const auto said = api::annotation(pod, std::string(kAppArmorOf) + container->name());
    core::AppArmorProfile profile;
    if (said == "unconfined") profile.set_type("Unconfined");
    if (said == "runtime/default") profile.set_type("RuntimeDefault");
    if (said.starts_with(kLocal) && said != kLocal) {
        profile.set_type("Localhost");
        profile.set_localhostprofile(std::string(said.substr(kLocal.size())));
    }
    if (profile.has_type() && !api::same(profile, pod.spec().securitycontext().apparmorprofile()))
        *container->mutable_securitycontext()->mutable_apparmorprofile() = profile;
}

void prepare_pod(core::Pod* pod) {
    for (auto* containers :
         {pod->mutable_spec()->mutable_initcontainers(), pod->mutable_spec()->mutable_containers()})
        for (auto& container : *containers)
            take_annotated_profile(*pod, &container);
    merge_label_keys(pod);
    pod->mutable_status()->set_phase("Pending");
    if (!pod->spec().schedulinggates().empty()) {
        // The scheduler does not look at it yet, so nobody else would say why it waits.
        auto* condition = pod->mutable_status()->add_conditions();
        condition->set_type("PodScheduled");
        condition->set_status("False");
        *condition->mutable_lasttransitiontime() = pod->metadata().creationtimestamp();
        condition->set_reason("SchedulingGated");
        condition->set_message("Scheduling is blocked due to non-empty scheduling gates");
    }
    // What a pod as a whole asks for depends on its containers.
    if (pod->spec().has_resources()) kinds::set_defaults(pod);
    complete_pod_level_resources(pod->mutable_spec());
    pod->mutable_status()->set_qosclass(qos_class(pod->spec()));
}

using Containers = google::protobuf::RepeatedPtrField<core::Container>;

// Those of other containers than before are taken as they are: they are refused later.
void take_resources(Containers* to, const Containers& from) {
    if (!std::equal(to->begin(), to->end(), from.begin(), from.end(),
                    [](const auto& a, const auto& b) { return a.name() == b.name(); })) {
        *to = from;
        return;
    }
    for (int i = 0; i < to->size(); ++i) {
        core::Container& c = (*to)[i];
        c.clear_resources();
        if (from[i].has_resources()) *c.mutable_resources() = from[i].resources();
        *c.mutable_resizepolicy() = from[i].resizepolicy();
    }
}

void prepare_pod_update(core::Pod* pod, const core::Pod& before, std::string_view subresource) {
    if (subresource == "status") {
        complete_pod_status(pod->mutable_status(), before.status());
        return;
    }
    if (!pod->spec().has_resources() && before.spec().has_resources() &&
        api::is_enabled("PodLevelResourcesFixDefaulting"))
        *pod->mutable_spec()->mutable_resources() = before.spec().resources();
    // These write their own part of the spec only.
    if (subresource != "ephemeralcontainers" && subresource != "resize") return;
    core::PodSpec spec = before.spec();
    if (subresource == "resize") {
        take_resources(spec.mutable_containers(), pod->spec().containers());
        take_resources(spec.mutable_initcontainers(), pod->spec().initcontainers());
        if (pod->spec().has_resources() &&
            api::is_enabled("InPlacePodLevelResourcesVerticalScaling"))
            *spec.mutable_resources() = pod->spec().resources();
        complete_pod_level_resources(&spec);
    } else {
        *spec.mutable_ephemeralcontainers() = pod->spec().ephemeralcontainers();
    }
    *pod->mutable_spec() = std::move(spec);
    *pod->mutable_metadata() = before.metadata();
}

std::int64_t pod_grace_seconds(const api::Message& object, std::optional<std::int64_t> requested) {
    const auto& pod = api::as<core::Pod>(object);
    // Nobody would ever confirm the end of a pod that no node has, or that has ended.
    if (pod.spec().nodename().empty() || api::is_terminal(pod)) return 0;
    const auto& spec = pod.spec();
    const std::int64_t grace = requested.value_or(
        spec.has_terminationgraceperiodseconds() ? spec.terminationgraceperiodseconds() : 30);
    return grace < 0 ? 1 : grace;
}

void check_new_pod(const core::Pod& pod, const Place& at) {
    const Place spec = at / "spec";
    if (!pod.spec().ephemeralcontainers().empty())
        (spec / "ephemeralContainers").forbidden("cannot be set on create");
    if (!pod.spec().nodename().empty() && !pod.spec().schedulinggates().empty())
        (spec / "nodeName").forbidden("cannot be set until all schedulingGates have been cleared");
    check_profiles_agree(pod.metadata().annotations(), pod.spec(), spec);
}

// The rules for any pod, but for faults that `old` had already.
void check_changed(const core::Pod& pod, const core::Pod& old, const Place& at) {
    FieldErrors now, before;
    check_pod(pod, Place("", &now));
    if (now.empty()) return;
    check_pod(old, Place("", &before));
    note_new(std::move(now), before, at.errors());
}

void check_subresource(const core::Pod& pod, const core::Pod& old, std::string_view subresource,
                       const Place& at) {
    if (subresource != "resize" && subresource != "ephemeralcontainers") return;
    check_changed(pod, old, at);
    if (subresource == "resize")
        check_pod_resize(pod, old, at);
    else
        check_ephemeral_containers(pod, old, at);
}

}  // namespace

BuiltIn pod_rules() {
    Defaults defaults = pod_defaults();
    defaults.completions.push_back({"core.v1.Pod", typed<complete_grace>});
    static constexpr int kNodeName[] = {core::Pod::kSpecFieldNumber,
                                        core::PodSpec::kNodeNameFieldNumber};
    return {.facts = {.generation = true,
                      .lends_spec = true,
                      .returns_deleted = true,
                      .node_name_path = kNodeName},
            .prepare = typed<prepare_pod>,
            .prepare_update = typed<prepare_pod_update>,
            .grace_seconds = pod_grace_seconds,
            .check = typed<check_pod>,
            .check_new = typed<check_new_pod>,
            .check_update = typed<check_pod_update>,
            .check_status = typed<check_pod_status>,
            .check_part = typed<check_subresource>,
            .warnings = typed<pod_warnings>,
            .defaults = std::move(defaults),
            .cells = typed<pod_cells>};
}

}  // namespace kinds
