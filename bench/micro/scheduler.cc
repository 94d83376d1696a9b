// A scheduling cycle with the default profile, on nodes in three zones that run 30 pods each.

#include <benchmark/benchmark.h>

#include "base/check.h"
#include "base/random.h"
#include "scheduler/cluster.h"
#include "scheduler/framework.h"
#include "test/scheduler/objects.h"

namespace scheduler {
namespace {

constexpr const char* kZoneKey = "topology.kubernetes.io/zone";
constexpr std::int64_t kResidentsPerNode = 30;

std::shared_ptr<api::core::Pod> pod_of_app(const std::string& app, std::int64_t number) {
    auto pod = test::pod(fmt::format("{}-{}", app, number), "100m", "128Mi");
    (*pod->mutable_metadata()->mutable_labels())["app"] = app;
    return pod;
}

void add_busy_nodes(Cluster* cluster, std::int64_t count) {
    for (std::int64_t n = 0; n < count; ++n) {
        const auto node = test::node(fmt::format("node-{}", n), "16", "64Gi");
        (*node->mutable_metadata()->mutable_labels())[kZoneKey] = fmt::format("zone-{}", n % 3);
        cluster->set_node(node);
        for (std::int64_t app = 0; app < kResidentsPerNode; ++app) {
            const auto pod = pod_of_app(fmt::format("resident-{}", app), n);
            pod->mutable_spec()->set_nodename(node->metadata().name());
            cluster->set_pod(test::info(pod));
        }
    }
}

void spread_over_zones(api::core::Pod* pod) {
    auto* constraint = pod->mutable_spec()->add_topologyspreadconstraints();
    constraint->set_maxskew(1);
    constraint->set_topologykey(kZoneKey);
    constraint->set_whenunsatisfiable("DoNotSchedule");
    *constraint->mutable_labelselector()->mutable_matchlabels() = pod->metadata().labels();
}

// Reads a new pod, filters and scores the nodes, and assumes the pod on the best one.
void schedule_pod(benchmark::State& state, bool is_spread) {
    Cluster cluster;
    add_busy_nodes(&cluster, state.range(0));
    Framework framework(default_configuration().profiles[0]);
    base::Random random(1);
    std::map<std::string, std::int64_t> pods_by_zone;
    std::int64_t pods = 0;
    for (auto _ : state) {
        const auto pod = pod_of_app("web", pods++);
        if (is_spread) spread_over_zones(pod.get());
        const PodInfoPtr info = test::info(pod);
        const Outcome outcome = framework.schedule(*info, cluster, &random);
        CHECK(!outcome.node.empty(), "{}", outcome.message);
        cluster.assume(info, outcome.node);
        ++pods_by_zone[cluster.node(outcome.node)->node().metadata().labels().at(kZoneKey)];
    }
    for (const auto& [zone, count] : pods_by_zone)
        CHECK(!is_spread || count == pods / 3, "{} has {} of {} pods", zone, count, pods);
}

// The pods stay, so their number is fixed.
void cluster_sizes(benchmark::internal::Benchmark* benchmark) {
    benchmark->ArgName("nodes")->Arg(500)->Arg(5000)->Iterations(3000);
}

}  // namespace

BENCHMARK_CAPTURE(schedule_pod, basic, false)->Apply(cluster_sizes);
BENCHMARK_CAPTURE(schedule_pod, topology_spread, true)->Apply(cluster_sizes);

}  // namespace scheduler
