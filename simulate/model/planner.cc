#include "simulate/model/planner.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/kinds/kind.h"
#include "api/node_affinity.h"
#include "api/proto/core_v1_event.pb.h"
#include "controllers/pod_util.h"
#include "scheduler/filtering.h"
#include "simulate/model/nodes.h"

namespace simulate {

void sort_largest_first(std::vector<PodPtr>* pods) {
    std::multimap<std::pair<scheduler::Amount, scheduler::Amount>, PodPtr, std::greater<>> sorted;
    for (const PodPtr& pod : std::exchange(*pods, {})) {
        const auto requests = scheduler::requests_of(*pod);
        sorted.emplace(std::pair(requests.milli_cpu, requests.memory), pod);
    }
    for (const auto& [size, pod] : sorted)
        pods->push_back(pod);
}

Planner::Planner(Mirror& mirror) : mirror_(mirror) {
    mirror.on_any([this](const api::ObjectPtr& before, const api::ObjectPtr& after) {
        const api::Message& last = after ? *after : *before;
        if (typeid(last) == typeid(Node)) {
            stale_nodes_.insert(api::key_of(last));
        } else if (typeid(last) == typeid(Pod) && after != nullptr) {
            stale_pods_.insert(api::key_of(last));
        } else if (typeid(last) == typeid(Pod)) {
            stale_pods_.erase(api::key_of(last));
            cluster_.remove_pod(api::key_of(last));
        } else if (typeid(last) != typeid(api::core::Event)) {
            cluster_.remove_object(last);
            if (after != nullptr) cluster_.set_object(after);
        }
    });
}

void Planner::reset() {
    for (const std::string& key : std::exchange(stale_pods_, {})) {
        cluster_.remove_pod(key);
        if (const PodPtr pod = mirror_.objects().get<Pod>(key))
            cluster_.set_pod(std::make_shared<scheduler::PodInfo>(pod));
    }
    for (const std::string& name : std::exchange(stale_nodes_, {})) {
        if (NodePtr node = mirror_.node(name))
            cluster_.set_node(std::move(node));
        else
            cluster_.remove_node(name);
    }
}

std::string Planner::add_node(const Node& model) {
    // No real node has such a name.
    std::string name = fmt::format("Planned-{}", ++imagined_);
    const auto node = api::copy(model);
    name_node(name, node.get());
    cluster_.set_node(node);
    stale_nodes_.insert(name);
    for (const auto& set : mirror_.objects().all<api::apps::DaemonSet>()) {
        const auto pod = controllers::pod_from_template(set->spec().template_(), *set);
        pod->mutable_metadata()->set_name(set->metadata().name() + name);
        kinds::set_defaults(api::resource_of<Pod>(), pod.get());
        place_among(*pod, {cluster_.node(name)});
    }
    return name;
}

void Planner::remove_node(const std::string& name) {
    for (const auto& pod : std::vector(cluster_.node(name)->pods())) {
        cluster_.remove_pod(pod->key);
        stale_pods_.insert(pod->key);
    }
    cluster_.remove_node(name);
    stale_nodes_.insert(name);
}

bool Planner::place_on_new(const Pod& pod, std::size_t limit, std::vector<NodeGroup>* groups) {
    scheduler::Nodes added;
    std::multimap<std::ptrdiff_t, NodeGroup*> smallest_first;
    for (NodeGroup& group : *groups) {
        if (api::wants_node(pod.spec(), *group.model)) smallest_first.emplace(group.size, &group);
        for (const std::string& name : group.added)
            added.push_back(cluster_.node(name));
    }
    if (!added.empty() && place_among(pod, added)) return true;
    if (added.size() >= limit) return false;
    for (const auto& [size, group] : smallest_first) {
        const std::string name = add_node(*group->model);
        if (place_among(pod, {cluster_.node(name)})) {
            group->added.push_back(name);
            ++group->size;
            return true;
        }
        remove_node(name);
    }
    return false;
}

bool Planner::evacuate(const std::string& node, bool (*must_move)(const Pod&)) {
    const auto pods = cluster_.node(node)->pods();
    const NodePtr object = cluster_.node(node)->shared_node();
    remove_node(node);
    if (std::ranges::all_of(pods,
                            [&](const auto& p) { return !must_move(*p->pod) || place(*p->pod); }))
        return true;
    cluster_.set_node(object);
    for (const auto& pod : pods) {
        cluster_.remove_pod(pod->key);
        cluster_.assume(pod, node);
    }
    return false;
}

bool Planner::place_among(const Pod& pod, const scheduler::Nodes& nodes) {
    const auto unbound = api::copy(pod);
    unbound->mutable_spec()->clear_nodename();
    const auto info = std::make_shared<scheduler::PodInfo>(unbound);
    scheduler::Filtering filtering(profile_.filters, *info, cluster_);
    if (filtering.refusal()) return false;
    for (const auto* node : nodes) {
        if (filtering.check(*node)) continue;
        cluster_.assume(info, node->name());
        stale_pods_.insert(info->key);
        return true;
    }
    return false;
}

}  // namespace simulate
