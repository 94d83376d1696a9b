#include "controllers/network/load_balancers.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>

#include "api/conditions.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/util.h"
#include "api/worker_names.h"
#include "base/clock.h"
#include "controllers/network/load_balancer_plan.h"

namespace controllers {
namespace {

using api::kNodeAddressesCondition;
using api::core::Service;

// The Services compete for ports, so one key stands for all of them.
constexpr const char* kAllBalancers = "all";
constexpr std::string_view kByBalancing = "balancing", kByHostPort = "hostPort",
                           kBySliceOwner = "sliceOwner";
// A program or a pod that restarts must not lose its port to a Service that waits for it.
constexpr base::Millis kPortLinger = std::chrono::minutes(1);

bool is_node_addresses_condition(const api::meta::Condition& condition) {
    return condition.type() == kNodeAddressesCondition;
}

std::vector<std::string> balancing_key_of(const api::Message& object) {
    const auto& service = api::as<Service>(object);
    if (service.spec().type() == "LoadBalancer" || !service.spec().externalips().empty() ||
        std::ranges::any_of(service.status().conditions(), is_node_addresses_condition))
        return {kAllBalancers};
    return {};
}

std::vector<std::string> host_ports_in_use(const api::Message& pod) {
    const std::set<std::string> ports = api::host_ports(api::as<api::core::Pod>(pod));
    return {ports.begin(), ports.end()};
}

std::vector<std::string> slice_owner_key(const api::Message& slice) {
    return {api::key_of(api::meta_of(slice).namespace_(),
                        api::label(slice, "kubernetes.io/service-name"))};
}

std::optional<BalancingNode> balancing_node_of(const api::ObjectPtr& object) {
    const auto node = api::as<api::core::Node>(object);
    if (node == nullptr || !node->metadata().annotations().contains(api::kHostPorts) ||
        node->metadata().labels().contains(
            "node.kubernetes.io/exclude-from-external-load-balancers"))
        return std::nullopt;
    const bool is_ready = api::is_condition_true(node->status().conditions(), "Ready");
    return BalancingNode{node->metadata().name(), api::node_addresses(*node), is_ready,
                         api::listening_ports(*node)};
}

// Null if the Service needs no change.
std::shared_ptr<Service> with_decision(const BalancerDecision& decision) {
    auto out = api::copy(*decision.service);
    auto* conditions = out->mutable_status()->mutable_conditions();
    *out->mutable_status()->mutable_loadbalancer() = decision.status;
    const auto remove = [&](std::string_view type) {
        conditions->erase(std::remove_if(conditions->begin(), conditions->end(),
                                         [&](const auto& one) { return one.type() == type; }),
                          conditions->end());
    };
    if (decision.reason.empty())
        remove(kNodeAddressesCondition);
    else
        api::set_condition(conditions, kNodeAddressesCondition,
                           decision.status.ingress().empty() ? "False" : "True", decision.reason,
                           decision.message, api::wall_now());
    if (decision.reserved.empty())
        remove(api::kReservedAddressesCondition);
    else
        api::set_condition(conditions, api::kReservedAddressesCondition, "True", "Reserved",
                           fmt::to_string(fmt::join(decision.reserved, " ")), api::wall_now());
    return api::equivalent(out->status(), decision.service->status()) ? nullptr : out;
}

class LoadBalancers final : public api::Controller {
  public:
    LoadBalancers(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                  api::EventRecorder& events, LoadBalancerOptions options)
        : Controller("service-lb-controller", loop, 1),
          client_(std::move(client)),
          events_(events),
          options_(std::move(options)),
          services_(informers.of<Service>()),
          nodes_(informers.of<api::core::Node>()),
          pods_(informers.of<api::core::Pod>()),
          slices_(informers.of<api::discovery::EndpointSlice>()) {
        services_.add_index(kByBalancing, balancing_key_of);
        services_.on_change([this](const auto& before, const auto& now) {
            if ((before && !balancing_key_of(*before).empty()) ||
                (now && !balancing_key_of(*now).empty()))
                queue().add(kAllBalancers);
        });
        if (options_.publishes) watch_inputs();
    }

  private:
    void watch_inputs() {
        pods_.add_index(kByHostPort, host_ports_in_use);
        slices_.add_index(kBySliceOwner, slice_owner_key);
        nodes_.on_change([this](const auto& before, const auto& now) {
            if (balancing_node_of(before) != balancing_node_of(now)) queue().add(kAllBalancers);
        });
        pods_.on_change([this](const auto& before, const auto& now) {
            const auto ports = [](const auto& pod) {
                return pod ? host_ports_in_use(*pod) : std::vector<std::string>();
            };
            if (ports(before) != ports(now)) queue().add(kAllBalancers);
        });
        slices_.on_change([this](const auto& before, const auto& now) {
            if (local_services_.contains(slice_owner_key(now ? *now : *before).front()))
                queue().add(kAllBalancers);
        });
    }

    std::set<std::string> endpoint_nodes(const std::string& key) const {
        std::set<std::string> out;
        for (const auto& slice : slices_.by_index(kBySliceOwner, key))
            for (const auto& endpoint : api::as<api::discovery::EndpointSlice>(*slice).endpoints())
                if (!endpoint.conditions().has_ready() || endpoint.conditions().ready())
                    out.insert(endpoint.nodename());
        return out;
    }

    void add_lingering_ports(const std::set<std::string>& wanted,
                             std::vector<BalancingNode>* nodes) {
        const auto previous = std::exchange(port_uses_, {});
        const base::SteadyTime now = base::steady_now();
        for (BalancingNode& node : *nodes) {
            PortUses& uses = port_uses_[node.name];
            for (const std::string& port : node.used_ports)
                if (wanted.contains(port)) uses[port] = base::SteadyTime::max();
            const auto before = previous.find(node.name);
            if (before == previous.end()) continue;
            for (const auto& [port, end] : before->second) {
                if (end <= now || !node.used_ports.insert(port).second) continue;
                uses[port] = std::min<base::SteadyTime>(end, now + kPortLinger);
                queue().add_after(kAllBalancers, std::chrono::ceil<base::Millis>(uses[port] - now));
            }
        }
    }

    // A DaemonSet has its ports on the Nodes where its pods are still to come, such as a new one.
    std::set<std::string> nodes_with_host_port(const std::string& port) const {
        std::set<std::string> out, daemon_sets;
        for (const auto& object : pods_.by_index(kByHostPort, port)) {
            const auto& spec = api::as<api::core::Pod>(*object).spec();
            out.insert(spec.nodename());
            const auto* owner = api::controller_of(*object);
            if (owner == nullptr || owner->kind() != "DaemonSet" ||
                !daemon_sets.insert(owner->uid()).second)
                continue;
            for (const auto& node : nodes_.list())
                if (std::ranges::all_of(spec.nodeselector(), [&](const auto& wanted) {
                        const auto& labels = api::meta_of(*node).labels();
                        const auto found = labels.find(wanted.first);
                        return found != labels.end() && found->second == wanted.second;
                    }))
                    out.insert(api::meta_of(*node).name());
        }
        return out;
    }

    std::vector<BalancerDecision> plan() {
        std::vector<BalancedService> services;
        std::map<std::string, std::set<std::string>> host_ports;  // by Node
        std::set<std::string> wanted;
        local_services_.clear();
        for (const auto& object : services_.by_index(kByBalancing, kAllBalancers)) {
            BalancedService& one = services.emplace_back(BalancedService{api::as<Service>(object)});
            if (!options_.publishes || !api::wants_node_addresses(*one.service)) continue;
            if (one.service->spec().externaltrafficpolicy() == "Local") {
                local_services_.insert(api::key_of(*object));
                one.endpoint_nodes = endpoint_nodes(api::key_of(*object));
            }
            for (const auto& port : one.service->spec().ports()) {
                const std::string name = api::port_name(port.protocol(), port.port());
                wanted.insert(name);
                for (const std::string& node : nodes_with_host_port(name))
                    host_ports[node].insert(name);
            }
        }
        if (services.empty()) {
            port_uses_.clear();
            return {};
        }
        std::vector<BalancingNode> nodes;
        for (const auto& object : nodes_.list())
            if (auto node = balancing_node_of(object)) {
                node->used_ports.merge(host_ports[node->name]);
                nodes.push_back(std::move(*node));
            }
        add_lingering_ports(wanted, &nodes);
        return plan_load_balancers(std::move(services), std::move(nodes), options_);
    }

    base::Task<void> reconcile(std::string /*key*/) override {
        std::vector<BalancerDecision> decisions = plan();
        // Withdrawals come first, so that a port is free before another Service gets it.
        std::ranges::stable_partition(decisions,
                                      [](const auto& one) { return one.status.ingress().empty(); });
        base::Status outcome;
        for (const BalancerDecision& decision : decisions) {
            auto next = with_decision(decision);
            if (next == nullptr) continue;
            // One Service that admission rejects must not hold up the others.
            const auto written = co_await client_->update_status<Service>(std::move(next));
            if (!written)
                outcome = written.error();
            else if (!decision.message.empty())
                events_.warning(
                    *decision.service,
                    decision.status.ingress().empty() ? decision.reason.c_str() : "PortConflict",
                    decision.message);
        }
        co_return outcome;
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    const LoadBalancerOptions options_;
    api::Informer& services_;
    api::Informer& nodes_;
    api::Informer& pods_;
    api::Informer& slices_;
    std::set<std::string> local_services_;  // the keys of those with the traffic policy Local
    // Until when each port that a Service wants counts as used, by Node.
    using PortUses = std::map<std::string, base::SteadyTime>;
    std::map<std::string, PortUses> port_uses_;
};

}  // namespace

std::unique_ptr<api::Controller> make_load_balancers(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers,
                                                     api::EventRecorder& events,
                                                     LoadBalancerOptions options) {
    return std::make_unique<LoadBalancers>(loop, std::move(client), informers, events,
                                           std::move(options));
}

}  // namespace controllers
