// TaintToleration: taints with NoSchedule and NoExecute keep out pods that do not tolerate them;
// the fewer untolerated PreferNoSchedule taints, the better.

#include <algorithm>

#include "api/pod.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {

bool tolerates_all(const api::core::Pod& pod, const NodeInfo& node) {
    if (!node.has_taints()) return true;
    const auto& all = node.node().spec().taints();
    return std::all_of(all.begin(), all.end(), [&](const auto& taint) {
        return taint.effect() == "PreferNoSchedule" || api::tolerates(pod.spec(), taint);
    });
}

namespace {

class TaintToleration final : public FilterPlugin, public ScorePlugin {
  public:
    std::string_view name() const override { return "TaintToleration"; }
    int default_weight() const override { return 3; }
    unsigned wakes_on() const override { return Change::kNodeAdded | Change::kNodeChanged; }
    bool may_help(const Change& change, const PodInfo& pod, const Cluster&) const override {
        return tolerates_all(*pod.pod, *change.node);
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster&) const override {
        return filter_by([&pod](const NodeInfo& node) {
            static const Verdict kTainted = Verdict::never("node(s) had untolerated taint(s)");
            return tolerates_all(*pod.pod, node) ? Verdict() : kTainted;
        });
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster&,
                                       const Nodes&) const override {
        const auto count = [&pod](const NodeInfo& node) -> std::int64_t {
            if (!node.has_taints()) return 0;
            const auto& taints = node.node().spec().taints();
            return std::count_if(taints.begin(), taints.end(), [&](const auto& taint) {
                return taint.effect() == "PreferNoSchedule" &&
                       !api::tolerates(pod.pod->spec(), taint);
            });
        };
        return score_by(count, Scale::kLeastIsBest);
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_taint_toleration(std::string_view) {
    return std::make_shared<TaintToleration>();
}

}  // namespace scheduler
