#include "scheduler/resources.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>

#include "api/pod.h"
#include "api/quantity.h"

namespace scheduler {
namespace {

using api::core::Pod;

// What containers that ask for nothing count as in scores.
constexpr std::int64_t kDefaultMilliCpu = 100;
constexpr std::int64_t kDefaultMemory = 200LL * 1024 * 1024;

void put(const std::string& name, const api::Quantity& amount, Resources* out) {
    if (amount.sign() <= 0) return;
    if (name == "cpu")
        out->milli_cpu += amount.milli_value();
    else if (name == "memory")
        out->memory += amount.value();
    else if (name == "ephemeral-storage")
        out->ephemeral_storage += amount.value();
    else if (name != "pods")
        out->others[name] += amount.value();
}

Resources total(const Pod& pod, const api::ResourceTotals& defaults) {
    const auto status =
        pod.spec().nodename().empty() ? api::ResizeStatus::kIgnore : api::ResizeStatus::kOfPod;
    Resources out;
    for (const auto& [name, amount] : api::pod_requests(pod, status, defaults))
        put(name, amount, &out);
    return out;
}

}  // namespace

Resources Resources::from(const Amounts& amounts) {
    Resources out;
    for (const auto& [name, quantity] : amounts)
        put(name, api::Quantity::from(quantity), &out);
    return out;
}

ResourceName::ResourceName(std::string name) : text(std::move(name)) {
    if (text == "cpu") kind = Kind::kCpu;
    if (text == "memory") kind = Kind::kMemory;
    if (text == "ephemeral-storage") kind = Kind::kEphemeralStorage;
}

Amount Resources::other(const std::string& name) const {
    const auto it = others.find(name);
    return it == others.end() ? 0 : it->second;
}

void Resources::add(const Resources& more, int sign) {
    milli_cpu += sign * more.milli_cpu;
    memory += sign * more.memory;
    ephemeral_storage += sign * more.ephemeral_storage;
    for (const auto& [name, amount] : more.others)
        if ((others[name] += sign * amount) == 0) others.erase(name);
}

Resources requests_of(const Pod& pod) {
    return total(pod, {});
}
Resources scored_requests_of(const Pod& pod) {
    api::ResourceTotals defaults{{"cpu", api::Quantity::of_milli(kDefaultMilliCpu)},
                                 {"memory", api::Quantity::of(kDefaultMemory)}};
    // With pod-level requests, a default applies only to a resource that nothing requests.
    if (!pod.spec().resources().requests().empty()) {
        const Resources real = requests_of(pod);
        if (real.milli_cpu != 0) defaults.erase("cpu");
        if (real.memory != 0) defaults.erase("memory");
    }
    return total(pod, defaults);
}

bool counts_in_score(const ResourceName& name, const Resources& requests) {
    return name.kind != ResourceName::Kind::kOther || requests.of(name) != 0;
}

std::vector<HostPort> host_ports_of(const Pod& pod) {
    std::vector<HostPort> out;
    const auto add = [&out](const api::core::Container& container) {
        for (const auto& port : container.ports())
            if (port.hostport() > 0)
                out.push_back({port.hostip().empty() ? "0.0.0.0" : port.hostip(),
                               port.protocol().empty() ? "TCP" : port.protocol(), port.hostport()});
    };
    for (const auto& container : pod.spec().containers())
        add(container);
    for (const auto& container : pod.spec().initcontainers())
        if (container.restartpolicy() == "Always") add(container);
    return out;
}

bool conflict(const HostPort& a, const HostPort& b) {
    return a.port == b.port && a.protocol == b.protocol &&
           (a.ip == b.ip || a.ip == "0.0.0.0" || b.ip == "0.0.0.0");
}

HostPorts::HostPorts(const Pod& pod) {
    for (auto& port : host_ports_of(pod))
        ips_[{port.port, std::move(port.protocol)}].insert(std::move(port.ip));
}

std::size_t HostPorts::hash() const {
    return boost::hash_value(ips_);
}

bool HostPorts::conflicts_with(const HostPorts& other) const {
    if (other.ips_.size() < ips_.size()) return other.conflicts_with(*this);
    return std::ranges::any_of(ips_, [&](const auto& entry) {
        const auto it = other.ips_.find(entry.first);
        if (it == other.ips_.end()) return false;
        const auto* few = &entry.second;
        const auto* many = &it->second;
        if (many->size() < few->size()) std::swap(few, many);
        return few->contains("0.0.0.0") || many->contains("0.0.0.0") ||
               std::ranges::any_of(*few, [&](const auto& ip) { return many->contains(ip); });
    });
}

}  // namespace scheduler
