// Cluster IPs of services: each is an IPAddress object, so that active-active API servers cannot
// give one out twice.

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/status.h"
#include "apiserver/admission/allocation.h"
#include "apiserver/admission/service_range.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/random.h"
#include "api/kinds/shared.h"

namespace apiserver {

namespace core = api::core;

namespace {

// Of addresses that were free in the cache and turn out to be taken.
constexpr int kAttempts = 64;

// An IPv6 address has many spellings, but one key.
std::string ip_key(const std::string& ip) {
    const auto parsed = api::read_ip(ip);
    return api::resource_of<api::networking::IPAddress>().storage_key(
        "", parsed ? parsed->address.text() : ip);
}

base::Task<void> allocate_asked(Registry& registry, core::Service* service, std::string ip,
                                Allocation* allocation) {
    // It stays, also when its range is to end.
    if (allocation->before.contains(ip_key(ip))) co_return base::Status();
    const auto refuse = [&](const char* why) {
        return api::invalid(api::resource_of<core::Service>(), service->metadata().name(),
                            {api::FieldError::invalid_raw(
                                "spec.clusterIPs", kinds::shown(service->spec().clusterips()),
                                fmt::format("failed to allocate IP {}: {}", ip, why))});
    };
    const auto ranges = service_ranges(registry.caches(), registry.admission().service_ranges);
    if (std::none_of(ranges.begin(), ranges.end(),
                     [&](const auto& r) { return api::is_in(r, ip); }))
        co_return refuse("the provided network does not match the current range");
    ip = api::read_ip(ip)->address.text();
    CO_TRY(const bool got,
           co_await reserve(registry, ip_key(ip), ip_object(*service, ip), allocation));
    if (!got) co_return refuse("provided IP is already allocated");
    co_return base::Status();
}

base::Task<void> allocate_any(Registry& registry, core::Service* service, std::string family,
                              Allocation* allocation) {
    auto& taken = registry.caches().of(api::resource_of<api::networking::IPAddress>());
    int attempts = 0;
    for (const auto& range :
         service_ranges(registry.caches(), registry.admission().service_ranges)) {
        if (range.family() != family) continue;
        Order order(api::room(range), base::entropy64());
        for (auto i = order.next(); i && attempts < kAttempts; i = order.next()) {
            const std::string ip = api::address_at(range, *i);
            if (taken.find(ip_key(ip)) != nullptr) continue;
            ++attempts;
            CO_TRY(const bool got,
                   co_await reserve(registry, ip_key(ip), ip_object(*service, ip), allocation));
            if (!got) continue;
            service->mutable_spec()->add_clusterips(ip);
            co_return base::Status();
        }
    }
    report_free_ips(registry);
    co_return base::internal_error(
        fmt::format("failed to allocate a serviceIP for Service \"{}\": range is full",
                    service->metadata().name()));
}

}  // namespace

void report_free_ips(Registry& registry) {
    auto& taken = registry.caches().of(api::resource_of<api::networking::IPAddress>());
    const auto is_full = [&](const api::AddressRange& range) {
        const std::uint32_t room = api::room(range);
        if (room > taken.objects().size()) return false;
        for (std::uint32_t i = 0; i < room; ++i)
            if (taken.find(ip_key(api::address_at(range, i))) == nullptr) return false;
        return true;
    };
    for (const std::string family : {"IPv4", "IPv6"}) {
        auto ranges = service_ranges(registry.caches(), registry.admission().service_ranges);
        std::erase_if(ranges, [&](const auto& range) { return range.family() != family; });
        if (!ranges.empty() && std::ranges::all_of(ranges, is_full))
            base::report_failure(base::ConditionType::kServiceIps, family, "the range is full");
        else
            base::report_success(base::ConditionType::kServiceIps, family);
    }
}

std::string ip_object(const core::Service& service, const std::string& ip) {
    api::networking::IPAddress object;
    auto* m = object.mutable_metadata();
    m->set_name(ip);
    m->set_uid(base::random_uuid());
    *m->mutable_creationtimestamp() = api::to_time(base::system_now());
    (*m->mutable_labels())[kIpManagedBy] = kIpAllocator;
    (*m->mutable_labels())["ipaddress.kubernetes.io/ip-family"] =
        ip.find(':') == ip.npos ? "IPv4" : "IPv6";
    auto* parent = object.mutable_spec()->mutable_parentref();
    parent->set_resource("services");
    parent->set_namespace_(service.metadata().namespace_());
    parent->set_name(service.metadata().name());
    return api::encode_envelope({"networking.k8s.io/v1", "IPAddress"}, object);
}

base::Task<void> allocate_ip(Registry& registry, core::Service* service, Allocation* allocation) {
    auto* spec = service->mutable_spec();
    for (const auto& ip : spec->clusterips())
        CO_TRY_VOID(co_await allocate_asked(registry, service, ip, allocation));
    for (int i = spec->clusterips_size(); i < spec->ipfamilies_size(); ++i)
        CO_TRY_VOID(co_await allocate_any(registry, service, spec->ipfamilies(i), allocation));
    spec->set_clusterip(spec->clusterips(0));
    co_return base::Status();
}

Reserved ips_of(const core::Service& service) {
    const std::string& ip = service.spec().clusterip();
    if (service.spec().type() == "ExternalName" || ip.empty() || ip == "None") return {};
    Reserved out{ip_key(ip)};
    for (const auto& each : service.spec().clusterips())
        out.insert(ip_key(each));
    return out;
}

}  // namespace apiserver
