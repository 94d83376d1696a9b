// VolumeBinding: a pod goes where its volumes can be reached, and waits for those that do not wait
// for it.

#include <algorithm>

#include "api/node_affinity.h"
#include "scheduler/plugins/claims.h"

namespace scheduler {
namespace {

class VolumeBinding final : public FilterPlugin {
  public:
    std::string_view name() const override { return "VolumeBinding"; }
    unsigned wakes_on() const override {
        return Change::kNodeAdded | Change::kNodeChanged | Change::kVolume;
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (auto missing = missing_claim(pod, cluster.objects()); !missing.empty())
            return Verdict::never(std::move(missing));
        if (has_unbound_claim(pod, cluster.objects()))
            return Verdict::never("pod has unbound immediate PersistentVolumeClaims");
        auto volumes = volumes_of(pod, cluster.objects());
        std::erase_if(volumes, [](const auto& volume) {
            return !volume->spec().nodeaffinity().has_required();
        });
        if (volumes.empty()) return {};
        return filter_by([volumes = std::move(volumes)](const NodeInfo& node) {
            for (const auto& volume : volumes)
                if (!api::matches_node(volume->spec().nodeaffinity().required(), node.node()))
                    return Verdict::never("node(s) didn't match PersistentVolume's node affinity");
            return Verdict();
        });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_volume_binding(std::string_view) {
    return std::make_shared<VolumeBinding>();
}

}  // namespace scheduler
