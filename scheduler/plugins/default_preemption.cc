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
// Elements of a node's list of pods.
using PodRefs = std::vector<const PodInfoPtr*>;

bool more_important(const PodInfoPtr* a, const PodInfoPtr* b) {
    return std::tie((*b)->priority, (*a)->started, (*a)->key) <
           std::tie((*a)->priority, (*b)->started, (*b)->key);
}

// What the disruption budgets allow, as one pod after the other goes.
class Budgets {
  public:
    explicit Budgets(const Objects& objects) : objects_(objects) {}

    // False when one of them is broken.
    bool take(const PodInfo& pod) {
        bool allowed = true;
        for (auto& one : of(pod.namespace_name())) {
            if (!one.selector.matches(pod.labels()) ||
                one.budget->status().disruptedpods().contains(pod.pod->metadata().name()))
                continue;
            taken_.push_back(&one);
            if (--one.left < 0) allowed = false;
        }
        return allowed;
    }
    // Undoes every take().
    void reset() {
        for (auto* one : taken_)
            ++one->left;
        taken_.clear();
    }

  private:
    struct One {
        const Budget* budget;
        api::LabelSelector selector;
        int left;
    };
    std::vector<One>& of(const std::string& namespace_name) {
        const auto [it, is_new] = by_namespace_.try_emplace(namespace_name);
        auto& out = it->second;
        if (!is_new) return out;
        objects_.each_in<Budget>(namespace_name, [&out](const Budget& budget) {
            if (!budget.spec().has_selector()) return;
            auto selector = api::LabelSelector::from(budget.spec().selector());
            if (selector)
                out.push_back(
                    {&budget, std::move(*selector), budget.status().disruptionsallowed()});
        });
        return out;
    }

    const Objects& objects_;
    std::map<std::string, std::vector<One>> by_namespace_;
    std::vector<One*> taken_;
};

// Tries a node without its less important pods, then gives back those that can stay. All changes
// are taken back in the end. One object serves all nodes of a cycle, to reuse its memory.
class Trial {
  public:
    Trial(Filtering* filtering, const Plugin* plugin)
        : filtering_(filtering), plugin_(plugin), budgets_(filtering->cluster().objects()) {}

    // Why not, or nothing and what it would cost.
    Refusal run(const NodeInfo& node, Victims* out) {
        static const Verdict kNoVictims =
            Verdict::never("No preemption victims found for incoming pod");
        gone_.clear();
        for (const auto& pod : node.pods())
            if (pod->priority < filtering_->pod().priority) gone_.push_back(&pod);
        if (gone_.empty()) return {plugin_, kNoVictims};
        node_ = node;
        for (const auto* pod : gone_)
            filtering_->change(*pod, &node_, -1);
        auto refusal = filtering_->check(node_);
        if (!refusal) choose_victims(out);
        for (const auto* pod : gone_)
            filtering_->change(*pod, &node_, 1);
        return refusal;
    }

  private:
    void choose_victims(Victims* out) {
        std::sort(gone_.begin(), gone_.end(), more_important);
        guarded_.clear();
        others_.clear();
        for (const auto* pod : gone_)
            (budgets_.take(**pod) ? others_ : guarded_).push_back(pod);
        budgets_.reset();
        gone_.clear();
        // Those whose budgets would be broken are the first that may stay.
        give_back(guarded_);
        out->broken_budgets = static_cast<int>(gone_.size());
        give_back(others_);
        if (!guarded_.empty()) std::sort(gone_.begin(), gone_.end(), more_important);
        out->pods.reserve(gone_.size());
        for (const auto* pod : gone_)
            out->pods.push_back(*pod);
    }
    // Adds those that cannot stay to gone_.
    void give_back(const PodRefs& pods) {
        for (const auto* pod : pods) {
            filtering_->change(*pod, &node_, 1);
            if (!filtering_->check(node_)) continue;
            filtering_->change(*pod, &node_, -1);
            gone_.push_back(pod);
        }
    }

    Filtering* filtering_;
    const Plugin* plugin_;
    Budgets budgets_;
    NodeInfo node_;
    PodRefs gone_;  // from node_
    PodRefs guarded_;
    PodRefs others_;
};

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
        static const Verdict kNotHelpful =
            Verdict::never("Preemption is not helpful for scheduling");
        Nodes nodes;
        std::vector<RefusedNode> without;
        for (const auto& [node, refusal] : refused) {
            if (refusal.verdict.code == Verdict::Code::kUnschedulable)
                nodes.push_back(node);
            else
                without.push_back({node, {this, kNotHelpful}});
        }
        out.candidates = find(filtering, nodes, &without, random);
        const auto* best = least_of(out.candidates);
        if (best == nullptr) {
            for (const auto& [node, refusal] : without)
                if (refusal.plugin != this) out.refused_by.insert(refusal.plugin);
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
        if (hopeless || !cluster.awaits_victims(pod)) return "";
        return "a terminating pod on the nominated node.";
    }

    std::vector<Victims> find(Filtering* filtering, const Nodes& nodes,
                              std::vector<RefusedNode>* without, base::Random* random) const {
        const std::size_t enough =
            std::min(nodes.size(), std::max(nodes.size() * percentage_ / 100, least_));
        const std::size_t start = random->below(nodes.size());
        std::vector<Victims> out;
        bool keeps_budgets = false;
        Trial trial(filtering, this);
        for (std::size_t i = 0; i < nodes.size(); ++i) {
            const auto* node = nodes[(start + i) % nodes.size()];
            Victims candidate{node->name(), {}, 0};
            auto refusal = trial.run(*node, &candidate);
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
