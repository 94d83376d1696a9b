#include "simulate/report/floors.h"

#include <algorithm>

#include "base/clock.h"
#include "controllers/pod_util.h"
#include "simulate/model/metrics.h"

namespace simulate {

Cause cause_of_loss(const Pod& last, const std::vector<PodPtr>& pods, int desired,
                    const Mirror& mirror) {
    if (workload_of(last) == id_of(last)) return Cause::kNoController;
    if (disruption_of(last) == "PreemptionByScheduler") return Cause::kPreempted;
    if (desired == 1) return Cause::kOneReplica;
    if (disruption_of(last) == "EvictionByEvictionAPI") return Cause::kNoPdb;
    if (is_up(mirror.node(last.spec().nodename()))) return Cause::kOther;
    std::set<std::string> nodes;
    std::set<std::string> zones;
    for (const PodPtr& pod : pods) {
        if (!controllers::is_ready(*pod)) continue;
        nodes.insert(pod->spec().nodename());
        if (const NodePtr node = mirror.node(pod->spec().nodename())) zones.insert(zone_of(*node));
    }
    if (nodes.size() == 1) return Cause::kOneNode;
    return zones.size() == 1 && !zones.contains("") ? Cause::kOneZone : Cause::kBelowFloor;
}

double Floors::Record::seconds_below() const {
    return to_seconds(time_below + (base::steady_now() - below_since.value_or(base::steady_now())));
}

Floors::Floors(Mirror& mirror, const Health& health, const std::vector<PodGroup>& groups)
    : mirror_(mirror), health_(health) {
    for (const PodGroup& group : groups) {
        Record& record = records_.emplace_back(Record{.group = &group});
        for (const PodPtr& pod : group.pods)
            if (is_serving(*pod, mirror.objects())) record.serving.insert(api::key_of(*pod));
        record.serving_at_start = record.fewest = static_cast<int>(record.serving.size());
        record.desired_at_start = desired(group);
        for (const std::string& id : group.workloads)
            by_workload_[id].push_back(&record);
    }
    mirror.on<Pod>(std::bind_front(&Floors::on_pod, this));
    mirror.on<Node>([this](const Node& node, bool) {
        for (const auto& [key, pod] : mirror_.pods_on(node.metadata().name()))
            on_pod(*pod, true);
    });
}

const Floors::Records& Floors::of(const std::string& workload) const {
    static const Records kNone;
    const auto it = by_workload_.find(workload);
    return it == by_workload_.end() ? kNone : it->second;
}

// A DaemonSet counts as one.
int Floors::desired(const PodGroup& group) const {
    int out = 0;
    for (const std::string& id : group.workloads) {
        const auto it = health_.workloads().find(id);
        out += it == health_.workloads().end() ? 1 : it->second.desired;
    }
    return out;
}

void Floors::on_pod(const Pod& pod, bool exists) {
    const std::string id = workload_of(pod);
    const std::string key = api::key_of(pod);
    for (Record* record : of(id)) {
        const PodGroup& group = *record->group;
        const bool serves = exists && is_serving(pod, mirror_.objects()) &&
                            group.selector.matches(pod.metadata().labels());
        if (serves ? !record->serving.insert(key).second : record->serving.erase(key) == 0)
            continue;
        const int ready = static_cast<int>(record->serving.size());
        const int wanted = desired(group);
        const int removed = std::max(record->desired_at_start - wanted, 0);
        const int floor = std::min(record->serving_at_start, std::max(group.floor - removed, 1));
        if (!serves) record->losers.insert(id);
        if (ready >= record->serving_at_start) record->losers.clear();
        if (const auto since = std::exchange(record->below_since, std::nullopt))
            record->time_below += base::steady_now() - *since;
        if (ready >= floor || wanted == 0) continue;
        record->below_since = base::steady_now();
        record->fewest = std::min(record->fewest, ready);
        if (record->blamed.empty())
            record->cause =
                cause_of_loss(pod, group.pods, static_cast<int>(group.pods.size()), mirror_);
        record->blamed.insert(record->losers.begin(), record->losers.end());
    }
}

}  // namespace simulate
