// InterPodAffinity: pods that must be, or would like to be, near others or away from them. What is
// near is said by a label of nodes.

#include <algorithm>

#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

using Terms = std::vector<AffinityTerm>;

bool term_matches(const AffinityTerm& term, const PodShape& pod, const Cluster& cluster) {
    static const api::Labels kUnused;
    return term.matches(
        pod, term.chooses_namespaces ? cluster.namespace_labels(pod.namespace_name) : kUnused);
}
bool matches_all(const Terms& terms, const PodShape& pod, const Cluster& cluster) {
    return std::all_of(terms.begin(), terms.end(),
                       [&](const auto& term) { return term_matches(term, pod, cluster); });
}
bool matches_any(const Terms& terms, const PodShape& pod, const Cluster& cluster) {
    return std::any_of(terms.begin(), terms.end(),
                       [&](const auto& term) { return term_matches(term, pod, cluster); });
}

// How many pods on each node match all of the terms.
std::shared_ptr<const CountBySlot> count_matching(const Terms& terms, const Cluster& cluster) {
    PodQuery query;
    query.id = "near";
    for (const auto& term : terms)
        query.id += " & " + term.id;
    query.namespace_name = terms.front().only_namespace();
    query.matches = [terms, &cluster](const PodShape& pod) {
        return matches_all(terms, pod, cluster);
    };
    return cluster.count(query);
}

// The terms of pods on nodes that match this pod.
auto groups_matching(const TermGroups& groups, const PodShape& pod, const Cluster& cluster) {
    return groups.matching(pod, cluster.namespace_labels(pod.namespace_name));
}

// A sum for each value of a node label.
class Sums {
  public:
    Sums(const std::string& label, const Cluster& cluster)
        : domains_(cluster.domains(label)), sums_(domains_->count) {}

    void add(std::size_t slot, std::int64_t amount) {
        const int domain = domains_->at(slot);
        if (domain < 0) return;
        auto& sum = sums_[static_cast<std::size_t>(domain)];
        if (sum != 0) --nonzero_;
        sum += amount;
        if (sum != 0) ++nonzero_;
    }
    void add(const CountBySlot& counts, std::int64_t weight) {
        for (const auto slot : counts.occupied())
            add(slot, counts.at(slot) * weight);
    }
    void add(const TermGroups::Group& group, std::int64_t weight) {
        for (const auto& [slot, pods] : group.pods)
            add(slot, pods * weight);
    }
    bool has_label(const NodeInfo& node) const { return domains_->of[node.slot()] >= 0; }
    // 0 for a node without the label.
    std::int64_t at(const NodeInfo& node) const {
        const int domain = domains_->of[node.slot()];
        return domain < 0 ? 0 : sums_[static_cast<std::size_t>(domain)];
    }
    bool empty() const { return nonzero_ == 0; }

  private:
    std::shared_ptr<const Domains> domains_;
    std::vector<std::int64_t> sums_;
    std::size_t nonzero_ = 0;  // of sums_
};

class SumsByLabel {
  public:
    explicit SumsByLabel(const Cluster& cluster) : cluster_(cluster) {}
    Sums& of(const std::string& label) {
        return sums_.try_emplace(label, label, cluster_).first->second;
    }
    bool empty() const { return sums_.empty(); }
    std::int64_t at(const NodeInfo& node) const {
        std::int64_t out = 0;
        for (const auto& [label, sums] : sums_)
            out += sums.at(node);
        return out;
    }

  private:
    const Cluster& cluster_;
    std::map<std::string, Sums> sums_;
};

class AffinityFilter final : public NodeFilter {
  public:
    AffinityFilter(const PodShape& pod, const Cluster& cluster)
        : pod_(pod), cluster_(cluster), repelling_(cluster) {
        const auto counts = pod.affinity.empty() ? nullptr : count_matching(pod.affinity, cluster);
        for (const auto& term : pod.affinity)
            near_.emplace_back(term.topology_key, cluster).add(*counts, 1);
        for (const auto& term : pod.anti_affinity)
            away_.emplace_back(term.topology_key, cluster).add(*count_matching({term}, cluster), 1);
        for (const auto* group : groups_matching(cluster.terms().anti_affinity, pod, cluster))
            repelling_.of(group->term.topology_key).add(*group, 1);
        first_ = matches_all(pod.affinity, pod, cluster);
    }

    bool empty() const { return near_.empty() && away_.empty() && repelling_.empty(); }

    Verdict check(const NodeInfo& node) const override {
        static const Verdict kNotNear = Verdict::never("node(s) didn't match pod affinity rules");
        static const Verdict kNotAway =
            Verdict::taken("node(s) didn't match pod anti-affinity rules");
        static const Verdict kRepelled =
            Verdict::taken("node(s) didn't satisfy existing pods anti-affinity rules");
        if (!is_near(node)) return kNotNear;
        for (const auto& sums : away_)
            if (sums.at(node) > 0) return kNotAway;
        return repelling_.at(node) > 0 ? kRepelled : Verdict();
    }

    void change(const PodInfo& other, const NodeInfo& node, int sign) override {
        const PodShape& pod = *other.shape;
        if (!near_.empty() && matches_all(pod_.affinity, pod, cluster_))
            for (auto& sums : near_)
                sums.add(node.slot(), sign);
        for (std::size_t i = 0; i < away_.size(); ++i)
            if (term_matches(pod_.anti_affinity[i], pod, cluster_)) away_[i].add(node.slot(), sign);
        for (const auto& term : pod.anti_affinity)
            if (term_matches(term, pod_, cluster_))
                repelling_.of(term.topology_key).add(node.slot(), sign);
    }

  private:
    bool is_near(const NodeInfo& node) const {
        const auto all = [&](auto holds) { return std::all_of(near_.begin(), near_.end(), holds); };
        if (!all([&](const Sums& sums) { return sums.has_label(node); })) return false;
        if (all([&](const Sums& sums) { return sums.at(node) > 0; })) return true;
        // The first of pods that want to be together must start somewhere.
        return first_ && all([](const Sums& sums) { return sums.empty(); });
    }

    const PodShape& pod_;
    const Cluster& cluster_;
    std::vector<Sums> near_;  // by the pod's terms
    std::vector<Sums> away_;
    SumsByLabel repelling_;  // others' anti-affinity to this pod
    bool first_ = false;     // the pod matches its own terms
};

class AffinityScorer final : public NodeScorer {
  public:
    explicit AffinityScorer(SumsByLabel sums) : sums_(std::move(sums)) {}

    std::int64_t score(const NodeInfo& node) const override { return sums_.at(node); }
    void normalize(std::vector<std::int64_t>* scores) const override {
        const auto [least, greatest] = std::minmax_element(scores->begin(), scores->end());
        const auto low = *least;
        const auto range = static_cast<double>(*greatest - low);
        for (auto& score : *scores)
            score = range == 0
                        ? 0
                        : static_cast<std::int64_t>(static_cast<double>(kMaxScore) *
                                                    (static_cast<double>(score - low) / range));
    }

  private:
    SumsByLabel sums_;
};

class PodAffinity final : public FilterPlugin, public ScorePlugin {
  public:
    PodAffinity(int hard_weight, bool ignores_others)
        : hard_weight_(hard_weight), ignores_others_(ignores_others) {}

    std::string_view name() const override { return "InterPodAffinity"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override { return Change::kNodes | Change::kPods; }

    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        // A node takes its pods with it into a topology domain, or out of it.
        if (change.pod == nullptr)
            return change.kind != Change::kNodeChanged ||
                   !same_labels(change.old_node->metadata().labels(), change.node->labels());
        const auto attracts = [&](const PodInfo& other) {
            return !pod.shape->affinity.empty() &&
                   matches_all(pod.shape->affinity, *other.shape, cluster);
        };
        if (change.kind != Change::kPodRemoved && attracts(*change.pod)) return true;
        if (change.kind == Change::kPodPlaced) return false;
        // What repelled it is gone or relabeled, or it may be the first of its group now.
        const auto& gone = change.kind == Change::kPodChanged ? change.old_pod : change.pod;
        return matches_any(pod.shape->anti_affinity, *gone->shape, cluster) ||
               matches_any(gone->shape->anti_affinity, *pod.shape, cluster) ||
               (attracts(*gone) && attracts(pod));
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (pod.shape->affinity.size() + pod.shape->anti_affinity.size() +
                pod.shape->preferred.size() >
            std::size_t{kMaxListSize})
            return too_many("pod affinity terms");
        auto filter = std::make_unique<AffinityFilter>(*pod.shape, cluster);
        // A nominated pod may repel it. Otherwise each victim's replacement would take its place.
        if (filter->empty() && !cluster.has_nominations()) return {};
        return std::unique_ptr<NodeFilter>(std::move(filter));
    }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        // It counts for pods only that have wishes themselves.
        if (ignores_others_ && pod.shape->preferred.empty()) return nullptr;
        SumsByLabel sums(cluster);
        for (const auto& term : pod.shape->preferred)
            sums.of(term.topology_key).add(*count_matching({term}, cluster), term.weight);
        // Others' wishes to be near this pod, or away from it.
        const auto add = [&](const TermGroups& groups, int weight) {
            for (const auto* group : groups_matching(groups, *pod.shape, cluster))
                sums.of(group->term.topology_key)
                    .add(*group, weight == 0 ? group->term.weight : weight);
        };
        if (hard_weight_ > 0) add(cluster.terms().affinity, hard_weight_);
        add(cluster.terms().preferred, 0);
        if (sums.empty()) return nullptr;
        return std::make_unique<AffinityScorer>(std::move(sums));
    }

  private:
    int hard_weight_;
    bool ignores_others_;
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_pod_affinity(std::string_view arguments) {
    TRY(const auto args,
        read_arguments<file::InterPodAffinityArgs>(arguments, "InterPodAffinityArgs"));
    const int weight = args.has_hardpodaffinityweight() ? args.hardpodaffinityweight() : 1;
    if (weight < 0 || weight > 100)
        return base::invalid_argument("hardPodAffinityWeight: must be between 0 and 100");
    return std::make_shared<PodAffinity>(weight, args.ignorepreferredtermsofexistingpods());
}

}  // namespace scheduler
