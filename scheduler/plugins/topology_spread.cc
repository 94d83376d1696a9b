// PodTopologySpread: pods of a kind are spread over the values of a node label:
// as constraints require, and by score as well as can be. Pods without
// constraints get default ones.

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "api/node_affinity.h"
#include "scheduler/configuration.pb.h"
#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

constexpr const char* kHostname = "kubernetes.io/hostname";
constexpr const char* kHard = "DoNotSchedule";
constexpr const char* kSoft = "ScheduleAnyway";

using Message = api::core::TopologySpreadConstraint;
using Selectors = std::vector<api::LabelSelector>;  // all must match

// What a pod's node affinity and tolerations say of one node. Each is evaluated at most once,
// however many constraints ask.
class Suitability {
  public:
    Suitability(const PodInfo& pod, const NodeInfo& node) : pod_(*pod.pod), node_(node.node()) {}

    bool matches_affinity() {
        if (!matches_) matches_ = api::wants_node(pod_.spec(), node_);
        return *matches_;
    }
    bool tolerates_taints() {
        if (!tolerates_) tolerates_ = tolerates_all(pod_, node_);
        return *tolerates_;
    }

  private:
    const api::core::Pod& pod_;
    const api::core::Node& node_;
    std::optional<bool> matches_;
    std::optional<bool> tolerates_;
};

struct Constraint {
    std::string key;
    int max_skew = 1;
    std::size_t min_domains = 1;
    bool honors_affinity = true;
    bool honors_taints = false;
    Selectors selectors;

    Constraint(const Message& from, Selectors s)
        : key(from.topologykey()),
          max_skew(from.maxskew()),
          min_domains(static_cast<std::size_t>(from.has_mindomains() ? from.mindomains() : 1)),
          honors_affinity(from.nodeaffinitypolicy() != "Ignore"),
          honors_taints(from.nodetaintspolicy() == "Honor"),
          selectors(std::move(s)) {}

    bool matches(const PodInfo& pod) const {
        return std::all_of(selectors.begin(), selectors.end(),
                           [&](const auto& selector) { return selector.matches(pod.labels()); });
    }
    // Such a selector counts no pods.
    bool empty() const {
        return std::all_of(selectors.begin(), selectors.end(),
                           [](const auto& selector) { return selector.empty(); });
    }
    // Whether the node's pods count.
    bool counts(Suitability* node) const {
        return (!honors_affinity || node->matches_affinity()) &&
               (!honors_taints || node->tolerates_taints());
    }
    // On each node.
    std::shared_ptr<const CountBySlot> count_pods(const PodInfo& pod,
                                                  const Cluster& cluster) const {
        if (empty()) return std::make_shared<CountBySlot>(cluster.slots());
        PodQuery query;
        query.namespace_name = pod.namespace_name();
        query.id = "spread";
        for (const auto& selector : selectors)
            query.id += " & " + selector.to_string();
        query.matches = [constraint = *this](const PodInfo& other) {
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
    Table(const Constraint& c, const PodInfo& pod, const Cluster& cluster)
        : constraint(c),
          domains(cluster.domains(c.key)),
          on_node(c.count_pods(pod, cluster)),
          pods(domains->count, -1) {}

    int domain_of(const NodeInfo& node) const { return domains->of[node.slot()]; }
    void count(const NodeInfo& node) {
        int& sum = pods[static_cast<std::size_t>(domain_of(node))];
        sum = std::max(sum, 0) + (*on_node)[node.slot()];
    }

    const Constraint& constraint;
    std::shared_ptr<const Domains> domains;
    std::shared_ptr<const CountBySlot> on_node;
    std::vector<int> pods;  // -1: no node of the domain counts
};

bool has_labels(const NodeInfo& node, const std::vector<Table>& tables) {
    return std::all_of(tables.begin(), tables.end(),
                       [&](const Table& table) { return table.domain_of(node) >= 0; });
}

class SpreadFilter final : public NodeFilter {
  public:
    SpreadFilter(Constraints constraints, const PodInfo& pod, const Cluster& cluster)
        : constraints_(std::move(constraints)), pod_(pod) {
        for (const auto& constraint : constraints_)
            tables_.emplace_back(constraint, pod, cluster);
        for (const auto* node : cluster.nodes()) {
            if (!has_labels(*node, tables_)) continue;
            Suitability suitability(pod, *node);
            for (auto& table : tables_)
                if (table.constraint.counts(&suitability)) table.count(*node);
        }
        for (const auto& table : tables_) {
            auto& sizes = sizes_.emplace_back();
            for (const int pods : table.pods)
                if (pods >= 0) ++sizes[pods];
        }
    }

    Verdict check(const NodeInfo& node) const override {
        for (std::size_t i = 0; i < tables_.size(); ++i) {
            const auto& table = tables_[i];
            const auto& constraint = table.constraint;
            const int domain = table.domain_of(node);
            if (domain < 0)
                return Verdict::never(
                    "node(s) didn't match pod topology spread "
                    "constraints (missing required "
                    "label)");
            const int there = std::max(0, table.pods[static_cast<std::size_t>(domain)]);
            const int self = constraint.matches(pod_) ? 1 : 0;
            if (there + self - least(i) > constraint.max_skew)
                return Verdict::taken("node(s) didn't match pod topology spread constraints");
        }
        return {};
    }

    void change(const PodInfo& pod, const NodeInfo& node, int sign) override {
        if (pod.deleting || pod.namespace_name() != pod_.namespace_name() ||
            !has_labels(node, tables_))
            return;
        Suitability suitability(pod_, node);
        for (std::size_t i = 0; i < tables_.size(); ++i) {
            auto& table = tables_[i];
            if (table.constraint.empty() || !table.constraint.matches(pod) ||
                !table.constraint.counts(&suitability))
                continue;
            int& pods = table.pods[static_cast<std::size_t>(table.domain_of(node))];
            auto& sizes = sizes_[i];
            if (--sizes[pods] == 0) sizes.erase(pods);
            ++sizes[pods += sign];
        }
    }

  private:
    // The fewest pods of a domain.
    int least(std::size_t i) const {
        std::size_t domains = 0;
        for (const auto& [pods, count] : sizes_[i]) {
            domains += static_cast<std::size_t>(count);
            if (domains >= tables_[i].constraint.min_domains) return sizes_[i].begin()->first;
        }
        return 0;
    }

    Constraints constraints_;
    const PodInfo& pod_;
    std::vector<Table> tables_;
    std::vector<std::map<int, int>> sizes_;  // by table: how many domains have so many pods
};

class SpreadScorer final : public NodeScorer {
  public:
    // `needs_labels`: nodes that lack one of the constraints' labels are the
    // worst.
    SpreadScorer(Constraints constraints, bool needs_labels, const PodInfo& pod,
                 const Cluster& cluster, const Nodes& feasible)
        : constraints_(std::move(constraints)), needs_labels_(needs_labels) {
        for (const auto& constraint : constraints_)
            tables_.emplace_back(constraint, pod, cluster);
        for (const auto& table : tables_)
            weights_.push_back(weight(table, feasible));
        for (const auto* node : cluster.nodes()) {
            if (ignored(*node)) continue;
            Suitability suitability(pod, *node);
            for (auto& table : tables_)
                if (table.constraint.key != kHostname && table.domain_of(*node) >= 0 &&
                    table.constraint.counts(&suitability))
                    table.count(*node);
        }
    }

    std::int64_t score(const NodeInfo& node) const override {
        if (ignored(node)) return kIgnored;
        double sum = 0;
        for (std::size_t i = 0; i < tables_.size(); ++i) {
            const auto& table = tables_[i];
            const int domain = table.domain_of(node);
            if (domain < 0) continue;
            const int pods = table.constraint.key == kHostname
                                 ? (*table.on_node)[node.slot()]
                                 : std::max(0, table.pods[static_cast<std::size_t>(domain)]);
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

    bool ignored(const NodeInfo& node) const { return needs_labels_ && !has_labels(node, tables_); }
    // The more domains there are, the fewer pods are in each, and the more one of
    // them counts.
    double weight(const Table& table, const Nodes& feasible) const {
        std::vector<bool> seen(table.domains->count + 1);  // the last: no label
        std::size_t domains = 0;
        for (const auto* node : feasible) {
            if (ignored(*node)) continue;
            const int domain = table.domain_of(*node);
            const auto at = domain < 0 ? table.domains->count : static_cast<std::size_t>(domain);
            if (table.constraint.key == kHostname || !seen[at]) ++domains;
            seen[at] = true;
        }
        return std::log(static_cast<double>(domains + 2));
    }

    Constraints constraints_;
    bool needs_labels_;
    std::vector<Table> tables_;
    std::vector<double> weights_;
};

class TopologySpread final : public FilterPlugin, public ScorePlugin {
  public:
    TopologySpread(std::vector<Message> defaults, bool by_system)
        : defaults_(std::move(defaults)), by_system_(by_system) {}

    std::string_view name() const override { return "PodTopologySpread"; }
    int default_weight() const override { return 2; }
    unsigned wakes_on() const override { return Change::kNodes | Change::kPods; }

    bool may_help(const Change& change, const PodInfo& pod, const Cluster& cluster) const override {
        const auto hard = constraints(pod, cluster, kHard);
        if (change.pod == nullptr)
            return change.old_node != nullptr || change.node == nullptr ||
                   std::all_of(hard.begin(), hard.end(), [&](const Constraint& c) {
                       return change.node->labels().contains(c.key);
                   });
        return change.pod->namespace_name() == pod.namespace_name() &&
               std::any_of(hard.begin(), hard.end(), [&](const Constraint& c) {
                   return c.matches(*change.pod) ||
                          (change.old_pod != nullptr && c.matches(*change.old_pod));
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
