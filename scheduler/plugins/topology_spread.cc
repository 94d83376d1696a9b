// PodTopologySpread: pods of a kind are spread over the values of a node label:
// as constraints require, and by score as well as can be. Pods without
// constraints get default ones.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "base/planted_cluster.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

constexpr const char* kHostname = "kubernetes.io/hostname";
constexpr const char* kHard = "DoNotSchedule";
constexpr const char* kSoft = "ScheduleAnyway";

using Message = api::core::TopologySpreadConstraint;
using Selectors = std::vector<api::LabelSelector>;  // all must match

struct Constraint {
    std::string key;
    bool is_hostname = false;
    int max_skew = 1;
    std::size_t min_domains = 1;
    bool honors_affinity = true;
    bool honors_taints = false;
    Selectors selectors;

    Constraint(const Message& from, Selectors s)
        : key(from.topologykey()),
          is_hostname(key == kHostname),
          max_skew(from.maxskew()),
          min_domains(static_cast<std::size_t>(from.has_mindomains() ? from.mindomains() : 1)),
          honors_affinity(from.nodeaffinitypolicy() != "Ignore"),
          honors_taints(from.nodetaintspolicy() == "Honor"),
          selectors(std::move(s)) {}

    bool matches(const PodShape& pod) const {
        return std::all_of(selectors.begin(), selectors.end(),
                           [&](const auto& selector) { return selector.matches(pod.labels); });
    }
    // Such a selector counts no pods.
    bool empty() const {
        return std::all_of(selectors.begin(), selectors.end(),
                           [](const auto& selector) { return selector.empty(); });
    }
    // On each node.
    std::shared_ptr<const CountBySlot> count_pods(const PodInfo& pod,
                                                  const Cluster& cluster) const {
        if (empty()) return std::make_shared<CountBySlot>();
        PodQuery query;
        query.namespace_name = pod.namespace_name();
        query.id = "spread";
        for (const auto& selector : selectors)
            query.id += " & " + selector.to_string();
        query.matches = [constraint = *this](const PodShape& other) {
            return !other.deleting && constraint.matches(other);
        };
        return cluster.count(query);
    }
};

using Constraints = std::vector<Constraint>;

Selectors selectors_of(const Message& constraint, const PodInfo& pod) {
    auto own = constraint.has_labelselector() ? api::LabelSelector::from(constraint.labelselector())
                                              : api::LabelSelector::nothing();
    Selectors out{own ? std::move(*own) : api::LabelSelector::nothing()};
    api::Labels same;
    for (const auto& key : constraint.matchlabelkeys())
        if (const auto it = pod.labels().find(key); it != pod.labels().end())
            same[key] = it->second;
    if (!same.empty()) out.push_back(api::LabelSelector::from_set(same));
    return out;
}

// A constraint's pods by domain.
struct Table {
    Table(Constraint c, const PodInfo& pod, const Cluster& cluster)
        : constraint(std::move(c)),
          domains(cluster.domains(constraint.key)),
          on_node(constraint.count_pods(pod, cluster)) {}

    int domain_of(const NodeInfo& node) const { return domains->of[node.slot()]; }

    Constraint constraint;
    std::shared_ptr<const Domains> domains;
    std::shared_ptr<const CountBySlot> on_node;
    std::vector<int> pods;  // set by Tables::count()
};

// The tables of a pod's constraints, and which nodes count in them.
class Tables {
  public:
    // `needs_labels`: nodes that lack one of the constraints' labels do not count.
    Tables(Constraints constraints, bool needs_labels, const PodInfo& pod, const Cluster& cluster)
        : pod_(pod), cluster_(cluster), affinity_(pod, cluster) {
        for (auto& constraint : constraints) {
            const auto& table = all.emplace_back(std::move(constraint), pod, cluster);
            if (needs_labels && !table.domains->covers_all_nodes) checks_labels_ = true;
        }
    }

    bool ignores(const NodeInfo& node) const {
        return checks_labels_ && std::ranges::any_of(all, [&](const Table& table) {
                   return table.domain_of(node) < 0;
               });
    }
    // Whether the node's pods count.
    bool counts(const Table& table, const NodeInfo& node) const {
        const auto& constraint = table.constraint;
        return table.domain_of(node) >= 0 && !ignores(node) &&
               (!constraint.honors_affinity || affinity_.matches(node)) &&
               (!constraint.honors_taints || tolerates_all(*pod_.pod, node));
    }
    // Whether that holds for every node that has the table's label, without looking at them.
    bool counts_all(const Table& table) const {
        return (!checks_labels_ || all.size() == 1) && !table.constraint.honors_taints &&
               (!table.constraint.honors_affinity || affinity_.matches_all_nodes());
    }
    // Visits only the nodes that have matching pods.
    void count(Table* table) const {
        table->pods.assign(table->domains->count, 0);
        const bool all_count = counts_all(*table);
        for (const auto slot : table->on_node->occupied()) {
            const int domain = table->domains->at(slot);
            if (domain >= 0 && (all_count || counts(*table, cluster_.node_at(slot))))
                table->pods[static_cast<std::size_t>(domain)] += table->on_node->at(slot);
        }
    }

    std::vector<Table> all;

  private:
    const PodInfo& pod_;
    const Cluster& cluster_;
    RequiredNodeAffinity affinity_;
    bool checks_labels_ = false;  // they are needed, and a node lacks one
};

class SpreadFilter final : public NodeFilter {
  public:
    SpreadFilter(Constraints constraints, const PodInfo& pod, const Cluster& cluster)
        : pod_(pod), tables_(std::move(constraints), true, pod, cluster) {
        for (auto& table : tables_.all) {
            tables_.count(&table);
            Skew& skew = skews_.emplace_back();
            skew.self = table.constraint.matches(*pod.shape) ? 1 : 0;
            const auto eligible = eligible_domains(table, cluster);
            for (std::size_t domain = 0; domain < eligible.size(); ++domain)
                if (eligible[domain]) ++skew.sizes[table.pods[domain]];
            skew.find_least(table.constraint);
        }
    }

    Verdict check(const NodeInfo& node) const override {
        static const Verdict kNoLabel = Verdict::never(
            "node(s) didn't match pod topology spread constraints (missing required label)");
        static const Verdict kSkewed =
            Verdict::taken("node(s) didn't match pod topology spread constraints");
        for (std::size_t i = 0; i < skews_.size(); ++i) {
            const auto& table = tables_.all[i];
            const int domain = table.domain_of(node);
            if (domain < 0) return kNoLabel;
            const int there = table.pods[static_cast<std::size_t>(domain)];
            if (there + skews_[i].self - skews_[i].least > table.constraint.max_skew)
                return kSkewed;
        }
        return {};
    }

    void change(const PodInfo& pod, const NodeInfo& node, int sign) override {
        if (pod.shape->deleting || pod.namespace_name() != pod_.namespace_name()) return;
        for (std::size_t i = 0; i < skews_.size(); ++i) {
            auto& table = tables_.all[i];
            if (table.constraint.empty() || !table.constraint.matches(*pod.shape) ||
                !tables_.counts(table, node))
                continue;
            int& pods = table.pods[static_cast<std::size_t>(table.domain_of(node))];
            auto& sizes = skews_[i].sizes;
            if (--sizes[pods] == 0) sizes.erase(pods);
            ++sizes[pods += sign];
            skews_[i].find_least(table.constraint);
        }
    }

  private:
    struct Skew {
        std::map<int, int> sizes;  // how many eligible domains have so many pods
        int least = 0;             // the fewest pods of a domain
        int self = 0;              // 1 if the pod matches its own selector

        void find_least(const Constraint& constraint) {
            std::size_t domains = 0;
            for (const auto& [pods, count] : sizes)
                domains += static_cast<std::size_t>(count);
            least = domains > 0 && domains >= constraint.min_domains ? sizes.begin()->first : 0;
        }
    };

    // By domain: whether one of its nodes counts.
    std::vector<bool> eligible_domains(const Table& table, const Cluster& cluster) const {
        const bool all_count = tables_.counts_all(table);
        std::vector<bool> out(table.domains->count, all_count);
        std::size_t missing = all_count ? 0 : out.size();
        for (std::size_t slot = 0; missing > 0 && slot < table.domains->of.size(); ++slot) {
            const int domain = table.domains->of[slot];
            if (domain < 0 || out[static_cast<std::size_t>(domain)] ||
                !tables_.counts(table, cluster.node_at(slot)))
                continue;
            out[static_cast<std::size_t>(domain)] = true;
            --missing;
        }
        return out;
    }

    const PodInfo& pod_;
    Tables tables_;
    std::vector<Skew> skews_;  // by table
};

class SpreadScorer final : public NodeScorer {
  public:
    // `needs_labels`: nodes that lack one of the constraints' labels are the
    // worst.
    SpreadScorer(Constraints constraints, bool needs_labels, const PodInfo& pod,
                 const Cluster& cluster, const Nodes& feasible)
        : tables_(std::move(constraints), needs_labels, pod, cluster) {
        for (auto& table : tables_.all) {
            weights_.push_back(weight(table, feasible));
            if (!table.constraint.is_hostname) tables_.count(&table);
        }
    }

    std::int64_t score(const NodeInfo& node) const override {
        if (tables_.ignores(node)) return kIgnored;
        double sum = 0;
        for (std::size_t i = 0; i < weights_.size(); ++i) {
            const auto& table = tables_.all[i];
            const int domain = table.domain_of(node);
            if (domain < 0) continue;
            const int pods = table.constraint.is_hostname
                                 ? table.on_node->at(node.slot())
                                 : table.pods[static_cast<std::size_t>(domain)];
            sum += pods * weights_[i] + (table.constraint.max_skew - 1);
        }
        return std::llround(sum);
    }

    void normalize(std::vector<std::int64_t>* scores) const override {
        std::int64_t least = std::numeric_limits<std::int64_t>::max();
        std::int64_t greatest = 0;
        for (const auto score : *scores) {
            if (score == kIgnored) continue;
            least = std::min(least, score);
            greatest = std::max(greatest, score);
        }
        for (auto& score : *scores) {
            if (score == kIgnored)
                score = 0;
            else
                score =
                    greatest == 0 ? kMaxScore : kMaxScore * (greatest + least - score) / greatest;
        }
    }

  private:
    static constexpr std::int64_t kIgnored = -1;

    // The more domains there are, the fewer pods are in each, and the more one of
    // them counts.
    double weight(const Table& table, const Nodes& feasible) const {
        std::vector<bool> seen(table.domains->count + 1);  // the last: no label
        std::size_t domains = 0;
        for (const auto* node : feasible) {
            if (tables_.ignores(*node)) continue;
            const int domain = table.domain_of(*node);
            const auto at = domain < 0 ? table.domains->count : static_cast<std::size_t>(domain);
            if (table.constraint.is_hostname || !seen[at]) ++domains;
            seen[at] = true;
        }
        return std::log(static_cast<double>(domains + 2));
    }

    Tables tables_;
    std::vector<double> weights_;
};

class TopologySpread final : public FilterPlugin, public ScorePlugin {
  public:
    TopologySpread(std::vector<Message> defaults, bool by_system)
        : defaults_(std::move(defaults)), by_system_(by_system) {}

    std::string_view name() const override { return "PodTopologySpread"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override {
        return PLANTED("spread-null-node") ? ~Change::kVolume : Change::kNodes | Change::kPods;
    }

    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        const auto hard = constraints(pod, cluster, kHard);
        if (change.pod == nullptr)
            return change.old_node != nullptr ||
                   (change.node == nullptr && !PLANTED("spread-null-node")) ||
                   std::all_of(hard.begin(), hard.end(), [&](const Constraint& c) {
                       return change.node->labels().contains(c.key);
                   });
        return change.pod->namespace_name() == pod.namespace_name() &&
               std::any_of(hard.begin(), hard.end(), [&](const Constraint& c) {
                   return c.matches(*change.pod->shape) ||
                          (change.old_pod != nullptr && c.matches(*change.old_pod->shape));
               });
    }

    FilterSetup set_up(const PodInfo& pod, const Cluster& cluster) const override {
        if (pod.pod->spec().topologyspreadconstraints_size() > kMaxListSize)
            return too_many("topology spread constraints");
        auto hard = constraints(pod, cluster, kHard);
        if (hard.empty()) return {};
        return std::unique_ptr<NodeFilter>(
            std::make_unique<SpreadFilter>(std::move(hard), pod, cluster));
    }
    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes& feasible) const override {
        auto soft = constraints(pod, cluster, kSoft);
        if (soft.empty()) return nullptr;
        const bool needs_labels =
            !pod.pod->spec().topologyspreadconstraints().empty() || !by_system_;
        return std::make_unique<SpreadScorer>(std::move(soft), needs_labels, pod, cluster,
                                              feasible);
    }

  private:
    Constraints constraints(const PodInfo& pod, const Cluster& cluster, const char* kind) const {
        Constraints out;
        const auto& own = pod.pod->spec().topologyspreadconstraints();
        for (const auto& constraint : own)
            if (constraint.whenunsatisfiable() == kind)
                out.emplace_back(constraint, selectors_of(constraint, pod));
        if (!own.empty()) return out;
        for (const auto& constraint : defaults_)
            if (constraint.whenunsatisfiable() == kind) out.emplace_back(constraint, Selectors());
        if (out.empty()) return out;
        const auto selectors = selectors_of_owners(pod, cluster.objects());
        if (selectors.empty()) return {};
        for (auto& constraint : out)
            constraint.selectors = selectors;
        return out;
    }

    std::vector<Message> defaults_;
    bool by_system_;
};

Message soft(const char* key, int max_skew) {
    Message out;
    out.set_topologykey(key);
    out.set_maxskew(max_skew);
    out.set_whenunsatisfiable(kSoft);
    return out;
}

base::Status check(const Message& constraint, const std::string& at) {
    if (constraint.maxskew() <= 0)
        return base::invalid_argument(at + ".maxSkew: must be greater than 0");
    if (constraint.topologykey().empty())
        return base::invalid_argument(at + ".topologyKey: must be set");
    if (constraint.whenunsatisfiable() != kHard && constraint.whenunsatisfiable() != kSoft)
        return base::invalid_argument(at +
                                      ".whenUnsatisfiable: must be DoNotSchedule or "
                                      "ScheduleAnyway");
    if (constraint.has_labelselector())
        return base::invalid_argument(at +
                                      ".labelSelector: must not be set; it is derived from the "
                                      "pod's Services and controller");
    return {};
}

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_topology_spread(std::string_view arguments) {
    TRY(const auto args,
        read_arguments<file::PodTopologySpreadArgs>(arguments, "PodTopologySpreadArgs"));
    const auto& type = args.defaultingtype();
    if (!type.empty() && type != "System" && type != "List")
        return base::invalid_argument("defaultingType: must be System or List");
    const bool by_system = type != "List";
    if (by_system && !args.defaultconstraints().empty())
        return base::invalid_argument("defaultConstraints: requires defaultingType List");
    for (int i = 0; i < args.defaultconstraints_size(); ++i)
        TRY_VOID(check(args.defaultconstraints(i), fmt::format("defaultConstraints[{}]", i)));
    std::vector<Message> defaults(args.defaultconstraints().begin(),
                                  args.defaultconstraints().end());
    if (by_system) defaults = {soft(kHostname, 3), soft("topology.kubernetes.io/zone", 5)};
    return std::make_shared<TopologySpread>(std::move(defaults), by_system);
}

}  // namespace scheduler
