// Node ports of services: keys below /registry/ranges/.

#include <fmt/format.h>

#include <map>

#include "api/names.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/status.h"
#include "apiserver/admission/allocation.h"
#include "apiserver/admission/config.h"
#include "apiserver/admission/service_index.h"
#include "base/conditions.h"
#include "base/random.h"
#include "api/kinds/core/service_addresses.h"

namespace apiserver {

namespace core = api::core;

namespace {

constexpr int kAttempts = 64;
constexpr const char* kTaken = "provided port is already allocated";

std::string port_key(std::int32_t port) {
    return std::string(kNodePortPrefix) + std::to_string(port);
}

// What is wrong with a port that is asked for; "" when it is the service's now.
base::Task<std::string> take(Registry& registry, const core::Service* service, std::int32_t port,
                             Allocation* allocation) {
    // It stays, even outside the range.
    if (allocation->before.contains(port_key(port))) co_return std::string();
    const PortRange range = registry.admission().config->node_ports;
    if (!range.contains(port))
        co_return fmt::format(
            "provided port is not in the valid range. The range of valid ports is {}-{}",
            range.first, range.last);
    CO_TRY(const bool got,
           co_await reserve(registry, port_key(port), api::key_of(*service), allocation));
    co_return std::string(got ? "" : kTaken);
}

base::Task<std::int32_t> take_any(Registry& registry, const core::Service* service,
                                  Allocation* allocation) {
    const PortRange range = registry.admission().config->node_ports;
    Order order(range.last - range.first + 1, base::entropy64());
    int attempts = 0;
    for (auto i = order.next(); i && attempts < kAttempts; i = order.next()) {
        const auto port = range.first + static_cast<std::int32_t>(*i);
        // One that the service has for something else is not free.
        if (port == 0 || allocation->has(port_key(port)) ||
            registry.admission().services().users().contains(port_key(port)))
            continue;
        ++attempts;
        CO_TRY(const bool got,
               co_await reserve(registry, port_key(port), api::key_of(*service), allocation));
        if (got) co_return port;
    }
    report_free_node_ports(registry);
    co_return base::internal_error(
        fmt::format("failed to allocate a nodePort for Service \"{}\": range is full",
                    service->metadata().name()));
}

base::Task<void> allocate_node_ports(Registry& registry, core::Service* service,
                                     Allocation* allocation) {
    auto* spec = service->mutable_spec();
    std::map<std::int32_t, std::int32_t> leads_to;
    // A port that is served by two protocols is one on the nodes, too.
    std::map<std::int32_t, std::int32_t> node_port_of;
    // First those that are asked for: none of them is given away.
    for (int i = 0; i < spec->ports_size(); ++i) {
        const std::int32_t asked = spec->ports(i).nodeport();
        if (asked == 0) continue;
        node_port_of.emplace(spec->ports(i).port(), asked);
        CO_TRY(std::string trouble, co_await take(registry, service, asked, allocation));
        // In a new service, two ports share one only if they differ in nothing but their protocol.
        if (allocation->before.empty() &&
            leads_to.emplace(asked, spec->ports(i).port()).first->second != spec->ports(i).port())
            trouble = kTaken;
        if (!trouble.empty())
            co_return api::invalid(api::resource_of<core::Service>(), service->metadata().name(),
                                   {api::FieldError::invalid(
                                       fmt::format("spec.ports[{}].nodePort", i), asked, trouble)});
    }
    if (spec->type() == "LoadBalancer" && spec->has_allocateloadbalancernodeports() &&
        !spec->allocateloadbalancernodeports())
        co_return base::Status();
    for (auto& port : *spec->mutable_ports()) {
        if (port.nodeport() != 0) continue;
        std::int32_t& shared = node_port_of[port.port()];
        if (shared == 0) {
            CO_TRY(shared, co_await take_any(registry, service, allocation));
        }
        port.set_nodeport(shared);
    }
    co_return base::Status();
}

base::Task<void> allocate_health_port(Registry& registry, core::Service* service,
                                      Allocation* allocation) {
    auto* spec = service->mutable_spec();
    const std::int32_t asked = spec->healthchecknodeport();
    if (asked == 0) {
        CO_TRY(const std::int32_t got, co_await take_any(registry, service, allocation));
        spec->set_healthchecknodeport(got);
        co_return base::Status();
    }
    // What is no port at all is refused by the kind's rules.
    if (!api::bad_port_number(asked).empty()) co_return base::Status();
    CO_TRY(const std::string trouble, co_await take(registry, service, asked, allocation));
    if (!trouble.empty())
        co_return base::internal_error(fmt::format(
            "failed to allocate requested HealthCheck NodePort {}: {}", asked, trouble));
    co_return base::Status();
}

}  // namespace

void report_free_node_ports(Registry& registry) {
    const PortRange range = registry.admission().config->node_ports;
    const auto& users = registry.admission().services().users();
    // The first ports are given out last, so this usually ends at once.
    for (std::int32_t port = std::max<std::int32_t>(range.first, 1); port <= range.last; ++port)
        if (!users.contains(port_key(port)))
            return base::report_success(base::ConditionType::kNodePorts);
    base::report_failure(base::ConditionType::kNodePorts, "",
                         fmt::format("the range {}-{} is full", range.first, range.last));
}

base::Task<void> allocate_ports(Registry& registry, core::Service* service,
                                Allocation* allocation) {
    if (kinds::has_node_ports(service->spec()))
        CO_TRY_VOID(co_await allocate_node_ports(registry, service, allocation));
    if (kinds::has_health_port(service->spec()))
        CO_TRY_VOID(co_await allocate_health_port(registry, service, allocation));
    co_return base::Status();
}

Reserved ports_of(const core::Service& service) {
    Reserved out;
    for (const auto& port : service.spec().ports())
        if (port.nodeport() != 0) out.insert(port_key(port.nodeport()));
    if (service.spec().healthchecknodeport() != 0)
        out.insert(port_key(service.spec().healthchecknodeport()));
    return out;
}

}  // namespace apiserver
