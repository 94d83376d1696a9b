// DefaultPreemption: finds a node on which a pod would fit if less important ones went, and as few
// and unimportant ones as can be. Disruption budgets are kept where that is possible.

#include <algorithm>
#include <tuple>

#include "api/proto/policy_v1.pb.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

using Budget = api::policy::PodDisruptionBudget;
using Pods = std::vector<PodInfoPtr>;

bool more_important(const PodInfoPtr& a, const PodInfoPtr& b) {
    return std::tuple(-std::int64_t{a->priority}, started(*a), a->key) <
           std::tuple(-std::int64_t{b->priority}, started(*b), b->key);
}

// What the disruption budgets allow, as one pod after the other goes.
class Budgets {
  public:
    Budgets(const Pods& pods, const Objects& objects) {
        std::set<std::string> namespaces;
        for (const auto& pod : pods)
            if (namespaces.insert(pod->namespace_name()).second)
                objects.each_in<Budget>(pod->namespace_name(),
                                        [this](const Budget& budget) { add(budget); });
    }
    // False when one of them is broken.
    bool take(const PodInfo& pod) {
        bool allowed = true;
        for (auto& one : budgets_) {
            if (one.budget->metadata().namespace_() != pod.namespace_name() ||
                pod.labels().empty() || !one.selector.matches(pod.labels()) ||
                one.budget->status().disruptedpods().contains(pod.pod->metadata().name()))
                continue;
            if (--one.left < 0) allowed = false;
        }
        return allowed;
    }

  private:
    struct One {
        const Budget* budget;
        api::LabelSelector selector;
        int left;
    };
    void add(const Budget& budget) {
        if (!budget.spec().has_selector()) return;
        auto selector = api::LabelSelector::from(budget.spec().selector());
        if (selector && !selector->empty())
            budgets_.push_back(
                {&budget, std::move(*selector), budget.status().disruptionsallowed()});
    }
    std::vector<One> budgets_;
};

// Tries a node without its less important pods, then gives back those that can stay. All changes
// are taken back in the end.
class Trial {
  public:
    Trial(Filtering* filtering, const NodeInfo& node) : filtering_(filtering), node_(node) {}
    ~Trial() {
        for (const auto& pod : gone_)
            filtering_->change(pod, &node_, 1);
    }
    Trial(const Trial&) = delete;
    Trial& operator=(const Trial&) = delete;

    // Why not, or nothing and what it would cost.
    Refusal run(const Plugin* plugin, Victims* out) {
        Pods lower;
        for (const auto& pod : node_.pods())
            if (pod->priority < filtering_->pod().priority) lower.push_back(pod);
        if (lower.empty())
            return {plugin, Verdict::never("No preemption victims found for incoming pod")};
        std::sort(lower.begin(), lower.end(), more_important);
        for (const auto& pod : lower)
            remove(pod);
        if (auto refusal = filtering_->check(node_)) return refusal;
        Budgets budgets(lower, filtering_->cluster().objects());
        Pods guarded;
        Pods others;
        for (const auto& pod : lower)
            (budgets.take(*pod) ? others : guarded).push_back(pod);
        // Those whose budgets would be broken are the first that may stay.
        out->pods = give_back(guarded);
        out->broken_budgets = static_cast<int>(out->pods.size());
        const Pods more = give_back(others);
        out->pods.insert(out->pods.end(), more.begin(), more.end());
        std::sort(out->pods.begin(), out->pods.end(), more_important);
        return {};
    }

  private:
    void remove(const PodInfoPtr& pod) {
        filtering_->change(pod, &node_, -1);
        gone_.push_back(pod);
    }
    // Those that cannot stay.
    Pods give_back(const Pods& pods) {
        Pods out;
        for (const auto& pod : pods) {
            filtering_->change(pod, &node_, 1);
            std::erase(gone_, pod);
            if (!filtering_->check(node_)) continue;
            remove(pod);
            out.push_back(pod);
        }
        return out;
    }

    Filtering* filtering_;
    NodeInfo node_;
    Pods gone_;
};

bool ends_by_preemption(const PodInfo& pod) {
    const auto& conditions = pod.pod->status().conditions();
    return pod.deleting && std::any_of(conditions.begin(), conditions.end(), [](const auto& c) {
               return c.type() == "DisruptionTarget" && c.status() == "True" &&
                      c.reason() == "PreemptionByScheduler";
           });
}

class DefaultPreemption final : public PostFilterPlugin {
  public:
    DefaultPreemption(std::size_t percentage, std::size_t least)
        : percentage_(percentage), least_(least) {}

    std::string_view name() const override { return "DefaultPreemption"; }

    Preemption post_filter(Filtering* filtering, const std::vector<RefusedNode>& refused,
                           base::Random* random) const override {
        Preemption out;
        const std::string why = why_not(*filtering, refused);
        if (!why.empty()) {
            out.message = "preemption: not eligible due to " + why;
            out.keeps_nomination = true;
            return out;
        }
        Nodes nodes;
        std::vector<RefusedNode> without;
        for (const auto& [node, refusal] : refused) {
            if (refusal.verdict.code == Verdict::Code::kUnschedulable)
                nodes.push_back(node);
            else
                without.push_back(
                    {node, {this, Verdict::never("Preemption is not helpful for scheduling")}});
        }
        out.candidates = find(filtering, nodes, &without, random);
        const auto* best = least_of(out.candidates);
        if (best == nullptr) {
            out.message =
                "preemption: " + refusals_text(filtering->cluster().nodes().size(), without);
            return out;
        }
        out.node = best->node;
        out.victims = best->pods;
        return out;
    }

  private:
    static std::string why_not(const Filtering& filtering,
                               const std::vector<RefusedNode>& refused) {
        const auto& pod = filtering.pod();
        const auto& cluster = filtering.cluster();
        if (pod.pod->spec().preemptionpolicy() == "Never") return "preemptionPolicy=Never.";
        const auto* node = cluster.node(cluster.nominated(pod.key));
        if (node == nullptr) return "";
        const bool hopeless = std::any_of(refused.begin(), refused.end(), [&](const auto& r) {
            return r.node == node && r.refusal.verdict.code == Verdict::Code::kUnresolvable;
        });
        if (hopeless) return "";
        for (const auto& other : node->pods())
            if (other->priority < pod.priority &&
                (ends_by_preemption(*other) || cluster.is_preempted(*other)))
                return "a terminating pod on the nominated node.";
        return "";
    }

    std::vector<Victims> find(Filtering* filtering, const Nodes& nodes,
                              std::vector<RefusedNode>* without, base::Random* random) const {
        const std::size_t enough =
            std::min(nodes.size(), std::max(nodes.size() * percentage_ / 100, least_));
        const std::size_t start = random->below(nodes.size());
        std::vector<Victims> out;
        bool keeps_budgets = false;
        for (std::size_t i = 0; i < nodes.size(); ++i) {
            const auto* node = nodes[(start + i) % nodes.size()];
            Victims candidate{node->name(), {}, 0};
            auto refusal = Trial(filtering, *node).run(this, &candidate);
            if (refusal) {
                without->push_back({node, std::move(refusal)});
                continue;
            }
            if (candidate.pods.empty()) continue;  // it fits as it is
            keeps_budgets = keeps_budgets || candidate.broken_budgets == 0;
            out.push_back(std::move(candidate));
            if (keeps_budgets && out.size() >= enough) break;
        }
        return out;
    }

    std::size_t percentage_;
    std::size_t least_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_default_preemption(std::string_view arguments) {
    TRY(const auto args,
        read_arguments<file::DefaultPreemptionArgs>(arguments, "DefaultPreemptionArgs"));
    const int percentage =
        args.has_mincandidatenodespercentage() ? args.mincandidatenodespercentage() : 10;
    const int least = args.has_mincandidatenodesabsolute() ? args.mincandidatenodesabsolute() : 100;
    if (percentage < 0 || percentage > 100)
        return base::invalid_argument("minCandidateNodesPercentage: must be between 0 and 100");
    if (least < 0) return base::invalid_argument("minCandidateNodesAbsolute: must not be negative");
    if (percentage == 0 && least == 0)
        return base::invalid_argument(
            "minCandidateNodesPercentage: must not be 0 together with minCandidateNodesAbsolute");
    return std::make_shared<DefaultPreemption>(static_cast<std::size_t>(percentage),
                                               static_cast<std::size_t>(least));
}

}  // namespace scheduler
