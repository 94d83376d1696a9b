// NodePorts: two pods cannot have the same port of a node.

#include <algorithm>

#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

class NodePorts final : public FilterPlugin {
  public:
    std::string_view name() const override { return "NodePorts"; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kPodRemoved; }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        return change.kind == Change::kNodeAdded ||
               pod.shape->ports.conflicts_with(change.pod->shape->ports);
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        if (pod.shape->ports.empty()) return {};
        return filter_by([&pod](const NodeInfo& node) {
            const bool free = std::ranges::none_of(node.pods(), [&](const PodInfoPtr& other) {
                return pod.shape->ports.conflicts_with(other->shape->ports);
            });
            static const Verdict kTaken =
                Verdict::taken("node(s) didn't have free ports for the requested pod ports");
            return free ? Verdict() : kTaken;
        });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_ports(std::string_view) {
    return std::make_shared<NodePorts>();
}

}  // namespace scheduler
