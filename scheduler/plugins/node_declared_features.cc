// NodeDeclaredFeatures: a pod that needs a feature of the kubelet goes to a node that lists it in
// status.declaredFeatures.

#include <algorithm>

#include "api/release.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

using Features = std::set<std::string_view>;

Features features_needed_by(const api::core::PodSpec& pod) {
    Features out;
    if (pod.hostnetwork() && pod.has_hostusers() && !pod.hostusers())
        out.insert("UserNamespacesHostNetworkSupport");
    for (const auto* containers : {&pod.initcontainers(), &pod.containers()})
        for (const auto& container : *containers) {
            for (const auto& rule : container.restartpolicyrules())
                if (rule.action() == "RestartAllContainers")
                    out.insert("RestartAllContainersOnContainerExits");
            for (const auto& mount : container.volumemounts())
                if (!mount.bindmountoptions().empty()) out.insert("VolumeBindMountOptions");
        }
    return out;
}

bool declares_all(const NodeInfo& node, const Features& features) {
    return std::ranges::all_of(features, [&](std::string_view feature) {
        return std::ranges::count(node.node().status().declaredfeatures(), feature) > 0;
    });
}

class NodeDeclaredFeatures final : public FilterPlugin {
  public:
    std::string_view name() const override { return "NodeDeclaredFeatures"; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kNodeChanged; }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        return declares_all(*change.node, features_needed_by(pod.pod->spec()));
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        auto features = features_needed_by(pod.pod->spec());
        if (features.empty() || !api::is_enabled("NodeDeclaredFeatures")) return {};
        return filter_by([needed = std::move(features)](const NodeInfo& node) {
            return declares_all(node, needed)
                       ? Verdict()
                       : Verdict::never("node(s) didn't match Pod's required features");
        });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_declared_features(std::string_view) {
    return std::make_shared<NodeDeclaredFeatures>();
}

}  // namespace scheduler
