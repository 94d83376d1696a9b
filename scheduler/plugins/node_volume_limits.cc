// NodeVolumeLimits: a node attaches no more volumes of a CSI driver than the driver says it can.

#include <algorithm>
#include <limits>
#include <map>

#include "scheduler/plugins/claims.h"
#include "scheduler/plugins/csi_volume.h"

namespace scheduler {
namespace {

using api::storage::CSIDriver;
using api::storage::CSINode;
using api::storage::VolumeAttachment;

const api::storage::CSINodeDriver* find(const CSINode& node, const std::string& driver) {
    const auto& all = node.spec().drivers();
    const auto it =
        std::find_if(all.begin(), all.end(), [&](const auto& one) { return one.name() == driver; });
    return it == all.end() ? nullptr : &*it;
}

// nullopt: as many as you like.
std::optional<int> limit_of(const CSINode& node, const std::string& driver) {
    const auto* found = find(node, driver);
    if (found == nullptr || !found->allocatable().has_count()) return std::nullopt;
    return found->allocatable().count();
}

// Pods on the node have them, or they are attached still, or already.
CsiVolumes volumes_on(const NodeInfo& node, const Cluster& cluster) {
    CsiVolumes out;
    for (const auto& pod : node.pods())
        add_volumes_of(*pod, cluster.objects(), true, &out);
    for (const auto& name : cluster.attachments_of(node.name()))
        if (const auto attachment = cluster.objects().get<VolumeAttachment>(name))
            add_volume_of(*attachment, cluster.objects(), &out);
    return out;
}

Verdict check(const PodInfo& pod, const NodeInfo& node, const Cluster& cluster) {
    static const CSINode kNone;
    const auto found = cluster.objects().get<CSINode>(node.name());
    const CSINode& has = found == nullptr ? kNone : *found;
    CsiVolumes wanted;
    add_volumes_of(pod, cluster.objects(), found != nullptr, &wanted);
    bool is_limited = false;
    for (const auto& volume : wanted) {
        const auto driver = cluster.objects().get<CSIDriver>(volume.driver);
        if (driver != nullptr && driver->spec().preventpodschedulingifmissing() &&
            find(has, volume.driver) == nullptr)
            return Verdict::taken(volume.driver + " CSI driver is not installed on the node");
        is_limited = is_limited || limit_of(has, volume.driver).has_value();
    }
    if (!is_limited) return {};
    std::map<std::string, int> used;
    const CsiVolumes there = volumes_on(node, cluster);
    for (const auto& volume : there)
        ++used[volume.driver];
    for (const auto& volume : wanted) {
        if (there.contains(volume)) continue;
        const auto limit = limit_of(has, volume.driver);
        if (++used[volume.driver] > limit.value_or(std::numeric_limits<int>::max()))
            return Verdict::taken("node(s) exceed max volume count");
    }
    return {};
}

class NodeVolumeLimits final : public FilterPlugin {
  public:
    std::string_view name() const override { return "NodeVolumeLimits"; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kPodRemoved | Change::kVolume | Change::kAttachment;
    }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        switch (change.kind) {
            case Change::kPodRemoved:
                return has_attachable(*change.pod);
            case Change::kVolume:
                // A claim may also bind to a PV of another driver than its class's.
                return change.now<Claim>() != nullptr && uses_claim(pod, *change.now<Claim>());
            case Change::kAttachment:
                // An attachment only makes room when it goes.
                return change.now<VolumeAttachment>() == nullptr;
            default:
                return true;
        }
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (!has_attachable(pod)) return {};
        return filter_by(
            [&pod, &cluster](const NodeInfo& node) { return check(pod, node, cluster); });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_volume_limits(std::string_view) {
    return std::make_shared<NodeVolumeLimits>();
}

}  // namespace scheduler
