#include "simulate/report/coverage.h"

#include <algorithm>

namespace simulate {

Coverage::Coverage(const Mirror& mirror, const Health& health, const PodGroups& groups,
                   const Dump& dump, const Scenario& setup) {
    survey(mirror, health, groups, dump);
    for (const auto& [id, objective] : groups.objectives)
        if (objective.is_ignored && (judged_.erase(id) > 0 || gaps_.contains(id)))
            gaps_[id] = Reason::kIgnored;
    const auto is_outside = [&](const auto& entry) {
        return !setup.objectives.covers(entry.first);
    };
    std::erase_if(judged_, is_outside);
    std::erase_if(gaps_, is_outside);
    // A dump shows what is broken in the cluster. A manifest may only lack something here.
    for (const auto& [id, reason] : gaps_)
        if ((reason == Reason::kNeverServed || reason == Reason::kNoPods ||
             reason == Reason::kNoPort) &&
            dump.manifests.contains(id))
            caveats_.doubt(Doubt::kCoverage, id);
    compare_with_baseline(dump, setup);
}

const char* Coverage::text_of(Reason reason) {
    constexpr const char* kTexts[] = {"no pod is ready",           "selects no pod",
                                      "no pod has its targetPort", "scaled to zero",
                                      "its operator does not run", "ignored by an objective"};
    return kTexts[static_cast<int>(reason)];
}

void Coverage::survey(const Mirror& mirror, const Health& health, const PodGroups& groups,
                      const Dump& dump) {
    const auto serves = [&](const PodPtr& pod) { return is_serving(*pod, mirror.objects()); };
    for (const auto& [id, workload] : health.workloads()) {
        if (workload.ready() > 0)
            judged_[id];
        else if (workload.desired > 0)
            gaps_[id] = Reason::kNeverServed;
        else if (workload.has_owner)
            gaps_[id] = Reason::kScaledToZero;
    }
    for (const auto& owner : mirror.objects().all<api::apps::DaemonSet>())
        if (owner->status().numberready() == 0) gaps_[id_of(*owner)] = Reason::kNeverServed;
    // A DaemonSet is judged only as a part of a group.
    for (const PodGroup& group : groups.all)
        for (const std::string& id : group.workloads)
            if (id.starts_with("DaemonSet ") && !gaps_.contains(id)) judged_[id];
    for (const PodGroup& service : groups.services) {
        if (std::ranges::none_of(service.pods, serves)) {
            gaps_[service.name] = service.lacks_port     ? Reason::kNoPort
                                  : service.pods.empty() ? Reason::kNoPods
                                                         : Reason::kNeverServed;
            continue;
        }
        judged_[service.name];
        for (const std::string& id : service.workloads)
            if (judged_.contains(id)) judged_[id].insert(service.name);
    }
    for (const CustomWorkload& custom : dump.custom_workloads)
        gaps_[custom.id] = Reason::kCustom;
}

void Coverage::compare_with_baseline(const Dump& dump, const Scenario& setup) {
    const auto is_judged = [&](const std::string& id) { return judged_.contains(id); };
    for (const auto& [id, services] : setup.baseline.judged) {
        if (is_judged(id) || !setup.objectives.covers(id)) continue;
        // As after a rename, or a switch from blue to green.
        const bool is_replaced = !services.empty() && std::ranges::all_of(services, is_judged);
        const auto gap = gaps_.find(id);
        if (gap == gaps_.end()) {
            // Pods without an owner come and go.
            if (!is_replaced && !id.starts_with("Pod ")) caveats_.doubt(Doubt::kRemoved, id);
            continue;
        }
        const Reason reason = gap->second;
        if (reason == Reason::kIgnored || (reason == Reason::kScaledToZero && is_replaced))
            continue;
        std::optional<Doubt> doubt;
        if (reason == Reason::kNeverServed && dump.lacks_nodes) doubt = Doubt::kNodes;
        if (reason != Reason::kNeverServed && !dump.custom_workloads.empty())
            doubt = Doubt::kCustomWorkloads;
        if (doubt && setup.assumed.contains(*doubt)) doubt.reset();
        losses_.push_back({.workload = id,
                           .cause = Cause::kNotJudged,
                           .level = doubt ? Level::kInconclusive : Level::kFail,
                           .doubt = doubt,
                           .detail = text_of(reason)});
    }
}

json::object Coverage::to_json() const {
    json::array judged;
    std::size_t services = 0;
    for (const auto& [id, fronts] : judged_) {
        services += id.starts_with("Service ") ? 1 : 0;
        judged.push_back({{"name", id}, {"services", json::array(fronts.begin(), fronts.end())}});
    }
    json::array gaps;
    for (const auto& [id, reason] : gaps_)
        gaps.push_back({{"name", id}, {"why", text_of(reason)}});
    return {{"workloads", judged_.size() - services},
            {"services", services},
            {"judged", std::move(judged)},
            {"notJudged", std::move(gaps)}};
}

}  // namespace simulate
