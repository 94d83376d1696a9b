// NodeUnschedulable: a cordoned node takes only pods that tolerate that.

#include "api/pod.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

bool tolerates_cordon(const api::core::Pod& pod) {
    api::core::Taint taint;
    taint.set_key("node.kubernetes.io/unschedulable");
    taint.set_effect("NoSchedule");
    return api::tolerates(pod.spec(), taint);
}

class NodeUnschedulable final : public FilterPlugin {
  public:
    std::string_view name() const override { return "NodeUnschedulable"; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kNodeChanged; }
    bool may_help(const Change& change, const PodInfo&, const Cluster&) const override {
        return !change.node->is_unschedulable();
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        if (tolerates_cordon(*pod.pod)) return {};
        return filter_by([](const NodeInfo& node) {
            static const Verdict kCordoned = Verdict::never("node(s) were unschedulable");
            return node.is_unschedulable() ? kCordoned : Verdict();
        });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_node_unschedulable(std::string_view) {
    return std::make_shared<NodeUnschedulable>();
}

}  // namespace scheduler
