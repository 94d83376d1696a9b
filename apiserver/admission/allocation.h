#pragma once
// What is reserved for one service while it is written: keys that only one object can have. API
// loop.

#include <string>

#include "apiserver/admission/admission.h"
#include "apiserver/registry/node_ports.h"

namespace k8s::io::api::core::v1 {
class Service;
}

namespace apiserver {

// The label, and its value, of the IPAddress objects of cluster IPs.
inline constexpr const char* kIpManagedBy = "ipaddress.kubernetes.io/managed-by";
inline constexpr const char* kIpAllocator = "ipallocator.k8s.io";

// The stored form of the IPAddress that reserves `ip` for the Service.
std::string ip_object(const api::core::Service& service, const std::string& ip);

struct Allocation {
    std::string service;   // its storage key
    bool dry_run = false;  // looks, and reserves nothing
    Reserved before;       // what it had already
    Reserved taken;
    DeferredClaims* deferred = nullptr;

    bool has(const std::string& key) const {
        return before.contains(key) || taken.contains(key) ||
               (deferred != nullptr && deferred->keys.contains(key));
    }
};

// Whether `key` was free, or the service has it.
base::Task<bool> reserve(Registry& registry, std::string key, std::string value,
                         Allocation* allocation);

// Both complete `service`. Invalid for what is taken or out of range, and asked for.
base::Task<void> allocate_ip(Registry& registry, api::core::Service* service,
                             Allocation* allocation);
// Node ports, and the one where load balancers ask for a node's health.
base::Task<void> allocate_ports(Registry& registry, api::core::Service* service,
                                Allocation* allocation);

// Each begins or ends the standing condition of a range that is full. They read only the caches.
void report_free_ips(Registry& registry);
void report_free_node_ports(Registry& registry);

Reserved ips_of(const api::core::Service& service);
Reserved ports_of(const api::core::Service& service);

}  // namespace apiserver
