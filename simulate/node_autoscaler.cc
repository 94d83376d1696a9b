#include "simulate/node_autoscaler.h"

#include <algorithm>

#include "api/util.h"
#include "base/clock.h"
#include "controllers/pod_util.h"
#include "simulate/drain.h"

namespace simulate {
namespace {

using namespace std::chrono_literals;

// The defaults of Cluster Autoscaler's flags.
constexpr auto kScanInterval = 10s;
constexpr auto kUnneededTime = 10min;
constexpr auto kDelayAfterAdd = 10min;
constexpr auto kDelayAfterFailure = 3min;
constexpr auto kRecheckTimeout = 5min;
constexpr auto kMaxEvictionTime = 2min;
constexpr auto kSystemPodTimeout = 1h;
constexpr double kUtilizationThreshold = 0.5;
constexpr int kExpendableBelow = -10;
constexpr std::size_t kMaxRemovals = 10;
constexpr int kOkUnreadyNodes = 3;
constexpr int kMaxUnreadyPercent = 45;

std::string autoscaler_annotation(const api::Message& object, const std::string& name) {
    return std::string(api::annotation(object, "cluster-autoscaler.kubernetes.io/" + name));
}

bool needs_node(const Pod& pod) {
    return controllers::is_active(pod) && !is_node_agent(pod) &&
           pod.spec().priority() >= kExpendableBelow;
}

// The part of the node's resource that `requests` take; 0 if it has none.
double share_of(const scheduler::Resources& requests, const scheduler::Resources& node,
                const char* resource) {
    const scheduler::ResourceName name(resource);
    const auto has = static_cast<double>(node.of(name));
    return has > 0 ? static_cast<double>(requests.of(name)) / has : 0;
}

scheduler::Resources room_of(const Node& node) {
    return scheduler::Resources::from(scheduler::allocatable_of(node));
}

double utilization(const Node& node, const Mirror::Pods& pods) {
    constexpr const char* kGpu = "nvidia.com/gpu";
    scheduler::Resources used;
    for (const auto& [key, pod] : pods)
        if (!api::is_terminal(*pod)) used.add(scheduler::requests_of(*pod));
    const auto room = room_of(node);
    if (room.other(kGpu) > 0) return share_of(used, room, kGpu);
    return std::max(share_of(used, room, "cpu"), share_of(used, room, "memory"));
}

bool may_evict(const Pod& pod, bool has_pdb) {
    if (const auto safe = autoscaler_annotation(pod, "safe-to-evict");
        safe == "true" || safe == "false")
        return safe == "true";
    if (workload_of(pod).starts_with("Pod ")) return false;
    if (pod.metadata().namespace_() == "kube-system" && !has_pdb &&
        api::wall_now() < api::from_time(pod.metadata().creationtimestamp()) + kSystemPodTimeout)
        return false;
    const auto disposable = "," + autoscaler_annotation(pod, "safe-to-evict-local-volumes") + ",";
    return std::ranges::none_of(pod.spec().volumes(), [&](const api::core::Volume& volume) {
        const auto& source = volume.volumesource();
        return (source.has_hostpath() ||
                (source.has_emptydir() && source.emptydir().medium() != "Memory")) &&
               disposable.find("," + volume.name() + ",") == std::string::npos;
    });
}

// A zone has failed if all its nodes have.
bool has_failed(const std::string& zone, const Objects& objects) {
    auto nodes = objects.all<Node>();
    std::erase_if(nodes, [&](const NodePtr& node) { return zone_of(*node) != zone; });
    return !zone.empty() && !nodes.empty() && std::ranges::none_of(nodes, is_up);
}

}  // namespace

NodeAutoscaler::NodeAutoscaler(World& world, const Pools& pools) : world_(world), pools_(pools) {
    if (std::ranges::any_of(pools.all(), [](const Pool& p) { return p.spec->max.has_value(); }))
        world.tasks().spawn("node autoscaler", run());
}

base::Awaitable<void> NodeAutoscaler::run() {
    std::int64_t planned_revision = 0;
    base::SteadyTime recheck;
    while (true) {
        if (const auto waited = co_await world_.wait(kScanInterval); !waited) co_return;
        // The same cluster would give the same plan.
        if (planned_revision != world_.store().revision() || base::steady_now() > recheck) {
            if (scale_up() || !is_cluster_healthy()) continue;
            find_unneeded();
            planned_revision = world_.store().revision();
            recheck = base::steady_now() + kRecheckTimeout;
            co_await taint_unneeded();
        }
        scale_down();
    }
}

bool NodeAutoscaler::is_cluster_healthy() const {
    const auto nodes = world_.mirror().objects().all<Node>();
    const auto unready = std::ssize(nodes) - std::ranges::count_if(nodes, is_up);
    return unready <= kOkUnreadyNodes || 100 * unready <= kMaxUnreadyPercent * std::ssize(nodes);
}

std::vector<PodPtr> NodeAutoscaler::start_plan() {
    Planner& planner = world_.planner();
    planner.reset();
    for (const Order& order : booting_)
        planner.add_node(*order.model);
    auto pods = world_.mirror().unschedulable_pods();
    sort_largest_first(&pods);
    std::erase_if(pods,
                  [&](const PodPtr& pod) { return !needs_node(*pod) || planner.place(*pod); });
    return pods;
}

NodeAutoscaler::Expansion NodeAutoscaler::plan_expansion(const Pool& pool) {
    const Mirror& mirror = world_.mirror();
    const std::size_t size = pool.nodes.size() + std::ranges::count(booting_, &pool, &Order::pool);
    if (size >= pool.spec->max.value_or(0)) return {};
    if (pool.spec->needs_healthy_cluster && !is_cluster_healthy()) return {};
    std::vector<NodeGroup> groups;
    for (const Node& model : pool.templates) {
        const std::string zone = zone_of(model);
        if (has_failed(zone, mirror.objects())) continue;
        const auto is_there = [&](const auto& name) { return zone_of(*mirror.node(name)) == zone; };
        groups.push_back({&model, std::ranges::count_if(pool.nodes, is_there) +
                                      std::ranges::count(booting_, &model, &Order::model)});
    }
    scheduler::Resources used;
    for (const PodPtr& pod : start_plan())
        if (world_.planner().place_on_new(*pod, *pool.spec->max - size, &groups))
            used.add(scheduler::requests_of(*pod));
    Expansion out;
    scheduler::Resources room;
    for (const NodeGroup& group : groups)
        for (std::size_t i = 0; i < group.added.size(); ++i) {
            out.nodes.push_back({&pool, group.model});
            room.add(room_of(*group.model));
        }
    out.waste = 2 - share_of(used, room, "cpu") - share_of(used, room, "memory");
    return out;
}

// One pool in each scan: the one that leaves the least unused.
bool NodeAutoscaler::scale_up() {
    if (world_.mirror().unschedulable_pods().empty()) return false;
    Expansion best;
    for (const Pool& pool : pools_.all())
        if (Expansion option = plan_expansion(pool);
            !option.nodes.empty() && (best.nodes.empty() || option.waste < best.waste))
            best = std::move(option);
    for (const Order& order : best.nodes) {
        world_.tasks().spawn("boot", boot(booting_.insert(booting_.end(), order)));
        no_removal_before_ = base::steady_now() + kDelayAfterAdd;
    }
    return !best.nodes.empty();
}

base::Awaitable<void> NodeAutoscaler::boot(std::list<Order>::iterator order) {
    const NodePool& spec = *order->pool->spec;
    if (const auto waited = co_await world_.wait(spec.boot_time); !waited) co_return;
    if (!has_failed(zone_of(*order->model), world_.mirror().objects())) {
        const std::vector<Node> model{*order->model};
        if (const auto created = co_await create_nodes(&world_, spec.name, model, 1); !created)
            world_.caveats().note("The autoscaler cannot create nodes", created.error().message);
    }
    // Until it has lost its not-ready taint.
    if (const auto waited = co_await world_.wait(kScanInterval); waited) booting_.erase(order);
}

// If it is, its pods move in the plan, and draw on their PDBs' `budgets`.
bool NodeAutoscaler::is_unneeded(const Node& node, std::map<std::string, int>* budgets) {
    const std::string& name = node.metadata().name();
    const auto& all = world_.mirror().pods_on(name);
    if (autoscaler_annotation(node, "scale-down-disabled") == "true" ||
        utilization(node, all) >= kUtilizationThreshold)
        return false;
    std::vector<std::string> drawn;
    for (const auto& [key, pod] : all) {
        if (!needs_node(*pod)) continue;
        const auto pdbs = pdbs_of(*pod, world_.mirror().objects());
        if (!may_evict(*pod, !pdbs.empty())) return false;
        for (const auto& pdb : pdbs)
            if (pdb->status().disruptionsallowed() <= (*budgets)[drawn.emplace_back(id_of(*pdb))])
                return false;
    }
    if (!world_.planner().evacuate(name, needs_node)) return false;
    for (const std::string& pdb : drawn)
        ++(*budgets)[pdb];
    return true;
}

void NodeAutoscaler::find_unneeded() {
    const Mirror& mirror = world_.mirror();
    // Those that were unneeded before go first, so that they stay so. Then the emptiest.
    std::set<std::tuple<bool, std::size_t, std::string>> candidates;
    for (const Pool& pool : pools_.all())
        for (const std::string& name : pool.nodes)
            if (pool.spec->max && pool.nodes.size() > pool.spec->min && is_up(mirror.node(name)) &&
                !removing_.contains(name))
                candidates.emplace(!unneeded_since_.contains(name), mirror.pods_on(name).size(),
                                   name);
    const auto before = std::exchange(unneeded_since_, {});
    if (candidates.empty()) return;
    start_plan();
    std::map<std::string, int> budgets;
    for (const auto& [is_new, pods, name] : candidates)
        if (is_unneeded(*mirror.node(name), &budgets))
            unneeded_since_[name] = is_new ? base::steady_now() : before.at(name);
}

base::Awaitable<void> NodeAutoscaler::taint_unneeded() {
    constexpr const char* kKey = "DeletionCandidateOfClusterAutoscaler";
    const auto nodes = world_.mirror().objects().all<Node>();
    for (const NodePtr& node : nodes) {
        const auto& taints = node->spec().taints();
        const auto found = std::ranges::find(taints, kKey, &api::core::Taint::key);
        if ((found != taints.end()) == unneeded_since_.contains(node->metadata().name())) continue;
        const auto next = api::copy(*node);
        auto* list = next->mutable_spec()->mutable_taints();
        if (found != taints.end()) {
            list->erase(list->begin() + (found - taints.begin()));
        } else {
            auto* taint = list->Add();
            taint->set_key(kKey);
            taint->set_effect("PreferNoSchedule");
        }
        // After a conflict, the next scan tries again.
        (void)co_await world_.admin().update<Node>(next);
        if (world_.tasks().stopping()) co_return;
    }
}

void NodeAutoscaler::scale_down() {
    if (base::steady_now() < no_removal_before_) return;
    for (const Pool& pool : pools_.all())
        for (const auto& [name, since] : unneeded_since_) {
            if (base::steady_now() < since + kUnneededTime || !pool.nodes.contains(name)) continue;
            const bool has_pods = std::ranges::any_of(
                world_.mirror().pods_on(name), [](const auto& e) { return needs_node(*e.second); });
            std::size_t staying = pool.nodes.size();
            bool is_draining = false;
            for (const auto& [other, had_pods] : removing_) {
                staying -= pool.nodes.count(other);
                is_draining = is_draining || had_pods;
            }
            if (staying > pool.spec->min && removing_.size() < kMaxRemovals &&
                !(has_pods && is_draining) && removing_.emplace(name, has_pods).second)
                world_.tasks().spawn("scale down", remove(name));
        }
}

base::Awaitable<void> NodeAutoscaler::remove(std::string node) {
    DrainBlock block;
    const DrainLimits limits{.patience = kMaxEvictionTime};
    const auto drained = co_await drain_node(&world_, node, limits, &block);
    if (drained && *drained) {
        (void)co_await world_.admin().remove<Node>("", node);
    } else if (drained) {
        (void)co_await set_cordon(&world_, node, false);
        no_removal_before_ = std::max(no_removal_before_, base::steady_now() + kDelayAfterFailure);
    }
    removing_.erase(node);
}

}  // namespace simulate
