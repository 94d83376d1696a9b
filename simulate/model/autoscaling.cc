#include "simulate/model/autoscaling.h"

#include <fmt/ranges.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/codec/json.h"
#include "simulate/model/nodes.h"

namespace simulate {
namespace {

constexpr const char* kKarpenterPool = "karpenter.sh/nodepool";

// The pool's size at its limits, if new nodes are like the first. Nullopt if a limit is invalid.
std::optional<std::size_t> karpenter_maximum(const json::value& pool,
                                             const std::vector<NodePtr>& nodes) {
    boost::system::error_code ec;
    // A static pool does not grow.
    if (pool.find_pointer("/spec/replicas", ec) != nullptr) return nodes.size();
    const auto* limits = pool.find_pointer("/spec/limits", ec);
    double more = 5000;
    for (const auto& limit :
         limits && limits->is_object() ? limits->get_object() : json::object()) {
        const auto most =
            api::Quantity::parse(limit.value().is_string() ? api::string_at(limit.value(), "")
                                                           : api::json_text(limit.value()));
        if (!most) return std::nullopt;
        const auto amount_of = [&](const NodePtr& node) {
            const auto& capacity = node->status().capacity();
            const auto it = capacity.find(std::string(limit.key()));
            if (it == capacity.end()) return limit.key() == "nodes" ? 1.0 : 0.0;
            return api::Quantity::from(it->second).as_double();
        };
        double left = most->as_double();
        for (const NodePtr& node : nodes)
            left -= amount_of(node);
        if (const double each = amount_of(nodes[0]); each > 0)
            more = std::clamp(left / each, 0.0, more);
    }
    return nodes.size() + static_cast<std::size_t>(more);
}

// The maximum of each node group in Cluster Autoscaler's --nodes flags. Nullopt if it does not run.
std::optional<std::map<std::string, std::size_t>> autoscaler_groups(const Dump& dump) {
    static const RE2 kImage("cluster-autoscaler([:@]|$)");
    static const RE2 kGroup(R"(--nodes=\d+:(\d+):(?:.*[:/])?(.+))");
    std::optional<std::map<std::string, std::size_t>> out;
    for (const InputObject& object : dump.rest.objects)
        if (object.key().ends_with("/cluster-autoscaler-status") ||
            object.kind() == "MachineAutoscaler")
            out.emplace();
    for (const PodPtr& pod : dump.objects.all<Pod>())
        for (const auto& container : pod->spec().containers()) {
            if (!RE2::PartialMatch(container.image(), kImage) &&
                !RE2::PartialMatch(container.name(), kImage))
                continue;
            if (!out) out.emplace();
            std::size_t most = 0;
            for (const auto* words : {&container.command(), &container.args()})
                for (const std::string& word : *words)
                    if (std::string name; RE2::FullMatch(word, kGroup, &most, &name))
                        (*out)[name] = most;
        }
    return out;
}

NodePool adopting_pool(const std::string& name, const std::vector<NodePtr>& nodes) {
    std::set<std::string_view> hosts;
    for (const NodePtr& node : nodes)
        hosts.insert(api::label(*node, kHostLabel));
    return {.origin = "the autoscaled pool " + name,
            .name = name,
            .like = fmt::format("{} in ({})", kHostLabel, fmt::join(hosts, ",")),
            .adopts = true};
}

}  // namespace

Autoscaling Autoscaling::of(const Dump& dump) {
    const auto groups = autoscaler_groups(dump);
    Autoscaling out;
    for (const auto& [name, nodes] : nodes_by(pool_of, dump.objects)) {
        const auto label = api::label(*nodes[0], kKarpenterPool);
        if (is_control_plane(*nodes[0]) || (label.empty() && !groups)) continue;
        NodePool pool = adopting_pool(name, nodes);
        if (!label.empty()) {
            pool.needs_healthy_cluster = false;
            out.protecting.insert(name);
            for (const InputObject& object : dump.rest.objects) {
                if (object.kind() != "NodePool" || object.key() != label) continue;
                pool.max = karpenter_maximum(object.value, nodes);
                if (!api::string_at(object.value, "/spec/template/spec/terminationGracePeriod")
                         .empty())
                    out.protecting.erase(name);
            }
        } else {
            // As kOps, EKS and AKS name the group of a pool.
            const RE2 own(fmt::format(R"({0}(\..*)?|[ae]ks-{0}-[0-9a-f]{{8}}-.*)", name));
            for (const auto& [group, most] : *groups)
                if (RE2::FullMatch(group, own)) pool.max = most;
        }
        if (pool.max)
            out.pools.push_back(std::move(pool));
        else
            out.unknown.insert(name);
    }
    return out;
}

}  // namespace simulate
