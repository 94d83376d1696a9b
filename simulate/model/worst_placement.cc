#include "simulate/model/worst_placement.h"

#include <algorithm>
#include <array>

#include "api/proto/core_v1_service.pb.h"
#include "controllers/pod_util.h"

namespace simulate {
namespace {

using scheduler::NodeInfo;

// Pods, by zone or by node.
class Tally {
  public:
    void add(const std::string& domain, int pods) {
        most_ = std::max(most_, pods_[domain] += pods);
    }

    // The fullest domain is best. Then comes the emptiest, which makes room under a maxSkew.
    int rank(const std::string& domain) const {
        const auto it = pods_.find(domain);
        return it == pods_.end() ? 0 : it->second == most_ ? 1 : -it->second;
    }

  private:
    std::map<std::string, int> pods_;
    int most_ = 0;
};

struct Crowd {
    void add(const NodeInfo* node, int pods) {
        if (node == nullptr || !node->has_node()) return;
        zones.add(zone_of(node->node()), pods);
        nodes.add(node->name(), pods);
    }

    Tally zones;
    Tally nodes;
};

class Crowding final : public scheduler::ScorePlugin {
  public:
    Crowding(const Dump& dump, const Mirror& mirror) : dump_(dump), mirror_(mirror) {}

    std::string_view name() const override { return "WorstPlacement"; }

    std::unique_ptr<scheduler::NodeScorer> scorer(const scheduler::PodInfo& pod,
                                                  const scheduler::Cluster& cluster,
                                                  const scheduler::Nodes& feasible) const override {
        const std::string workload = workload_of(*pod.pod);
        if (!is_replica(*pod.pod) || !dump_.manifests.contains(workload)) return nullptr;
        Crowd own;
        for (const auto& [key, other] : mirror_.pods_of(workload))
            if (controllers::is_active(*other)) own.add(cluster.node(cluster.node_of(key)), 1);
        const Crowd peers = peers_of(pod, cluster);
        std::map<std::array<int, 4>, scheduler::Nodes> best_last;
        for (const NodeInfo* node : feasible) {
            const std::string zone = zone_of(node->node());
            best_last[{own.zones.rank(zone), peers.zones.rank(zone), own.nodes.rank(node->name()),
                       peers.nodes.rank(node->name())}]
                .push_back(node);
        }
        return scheduler::score_by([best = best_last.rbegin()->second](const NodeInfo& node) {
            return std::ranges::count(best, &node) * scheduler::kMaxScore;
        });
    }

  private:
    // The pods that share a Service or a PDB with it.
    Crowd peers_of(const scheduler::PodInfo& pod, const scheduler::Cluster& cluster) const {
        Crowd out;
        const std::string& home = pod.namespace_name();
        const auto add = [&](const api::LabelSelector& selector) {
            if (selector.empty() || !selector.matches(pod.labels())) return;
            const auto counts =
                cluster.count({"peers " + home + " " + selector.to_string(), home,
                               [selector](const scheduler::PodShape& other) {
                                   return !other.deleting && selector.matches(other.labels);
                               }});
            for (const auto slot : counts->occupied())
                out.add(&cluster.node_at(slot), counts->at(slot));
        };
        mirror_.objects().each_in<api::core::Service>(home, [&](const auto& service) {
            add(api::LabelSelector::from_set(service.spec().selector()));
        });
        for (const auto& pdb : pdbs_of(*pod.pod, mirror_.objects()))
            add(api::LabelSelector::from(pdb->spec().selector()).value());
        return out;
    }

    const Dump& dump_;
    const Mirror& mirror_;
};

}  // namespace

void place_manifests_worst(const Dump& dump, const Mirror& mirror,
                           scheduler::Configuration* configuration) {
    for (scheduler::Profile& profile : configuration->profiles) {
        std::int64_t others = 0;
        for (const auto& scorer : profile.scorers)
            others += scorer.weight;
        profile.scorers.push_back(
            {std::make_shared<Crowding>(dump, mirror),
             static_cast<int>(std::min<std::int64_t>(others + 1, INT32_MAX))});
        // A sample of the nodes could lack the worst one.
        profile.percentage_of_nodes_to_score = 100;
    }
}

}  // namespace simulate
