#include "apiserver/admission/service_repair.h"

#include <fmt/format.h>

#include "api/proto/core_v1_service.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "apiserver/admission/allocation.h"
#include "apiserver/admission/service_index.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/planted_cluster.h"
#include "kvstore/client/compare.h"

namespace apiserver {
namespace {

const api::ResourceInfo& services() {
    return api::resource_of<api::core::Service>();
}

// Whether a Service has a cluster IP without an IPAddress. It reads only the caches.
bool lacks_ip_address(Registry& registry) {
    const auto& addresses = registry.caches().of(api::resource_of<api::networking::IPAddress>());
    return std::ranges::any_of(registry.admission().services().users(), [&](const auto& entry) {
        return !entry.first.starts_with(kNodePortPrefix) && !addresses.find(entry.first);
    });
}

}  // namespace

base::Task<ServiceRepair::Records> ServiceRepair::read_records() {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(kNodePortPrefix));
    request.set_range_end(std::string(kNodePortPrefix) + ":");  // the character after '9'
    CO_TRY(const auto ports, co_await registry_.store().range(std::move(request)));
    Records out;
    for (const auto& kv : ports.kvs()) {
        const auto owner = api::split_key(kv.value());
        out[kv.key()] = {kv.mod_revision(),
                         services().storage_key(owner.namespace_name, owner.name)};
    }
    const auto& addresses = registry_.caches().of(api::resource_of<api::networking::IPAddress>());
    for (const auto& [key, cached] : addresses.objects()) {
        const auto address = api::as<api::networking::IPAddress>(cached->object());
        const auto& parent = address->spec().parentref();
        Record& record = out[cached->key()];
        record.revision = cached->revision();
        record.is_ours = api::label(*address, kIpManagedBy) == kIpAllocator;
        if (parent.group().empty() && parent.resource() == "services")
            record.owner = services().storage_key(parent.namespace_(), parent.name());
    }
    co_return out;
}

void ServiceRepair::plan_missing(const Records& records, std::vector<Repair>* out) {
    std::set<std::string> conflicts;
    for (const auto& [key, users] : registry_.admission().services().users()) {
        if (users.size() > 1) {
            conflicts.insert(key);
            if (!reported_conflicts_.contains(key))
                LOG_WARN("apiserver", "{} is used by both {} and {}: recreate one of the Services",
                         key, users.begin()->first, users.rbegin()->first);
        }
        const auto record = records.find(key);
        const bool exists = record != records.end();
        if (exists && record->second.is_ours && users.contains(record->second.owner)) continue;
        const auto& user = *users.begin()->second;
        const auto service = api::as<api::core::Service>(user.object());
        Repair& repair = out->emplace_back();
        repair.what = fmt::format("restored {} for Service {}", key, api::key_of(*service));
        kvstore::require_revision(key, exists ? record->second.revision : 0, &repair.txn);
        kvstore::require_revision(user.key(), user.revision(), &repair.txn);
        auto* put = repair.txn.add_success()->mutable_request_put();
        put->set_key(key);
        put->set_value(key.starts_with(kNodePortPrefix)
                           ? api::key_of(*service)
                           : ip_object(*service, key.substr(key.rfind('/') + 1)));
    }
    reported_conflicts_ = std::move(conflicts);
}

void ServiceRepair::plan_leaked(const Records& records, base::SteadyTime now,
                                std::vector<Repair>* out) {
    const auto& users = registry_.admission().services().users();
    const auto before = std::exchange(unused_since_, {});
    for (const auto& [key, record] : records) {
        if (!record.is_ours || users.contains(key)) continue;
        const auto known = before.find({key, record.revision});
        const auto since = known == before.end() ? now : known->second;
        unused_since_[{key, record.revision}] = since;
        if (now - since < kLeakGrace) continue;
        Repair& repair = out->emplace_back();
        repair.what = fmt::format("freed {}, which no Service uses", key);
        kvstore::require_revision(key, record.revision, &repair.txn);
        // Fails if the store has a Service that the cache lacks or could not decode.
        if (!record.owner.empty()) {
            const auto owner = registry_.caches().of(services()).find(record.owner);
            kvstore::require_revision(record.owner, owner ? owner->revision() : 0, &repair.txn);
        }
        repair.txn.add_success()->mutable_request_delete_range()->set_key(key);
    }
}

base::Task<void> ServiceRepair::repair(base::SteadyTime now) {
    if (PLANTED("allocator-trusts-records")) co_return base::Status();
    CO_TRY(const Records records, co_await read_records());
    std::vector<Repair> repairs;
    plan_missing(records, &repairs);
    plan_leaked(records, now, &repairs);
    for (auto& one : repairs) {
        CO_TRY(const auto response, co_await registry_.store().txn(std::move(one.txn)));
        if (response.succeeded()) LOG_INFO("apiserver", "{}", one.what);
    }
    co_return base::Status();
}

base::Awaitable<void> repair_services(Registry& registry, const base::TaskGroup& tasks) {
    ServiceRepair repair(registry);
    base::SteadyTime due{};
    while (!tasks.stopping()) {
        const bool is_ready = registry.caches().ready();
        const base::Millis pause{is_ready ? 5'000 : 100};
        if (is_ready) {
            report_free_ips(registry);
            report_free_node_ports(registry);
        }
        if (is_ready && (base::steady_now() >= due || lacks_ip_address(registry))) {
            const auto done = co_await repair.repair(base::steady_now());
            if (!done)
                LOG_DEBUG("apiserver", "cannot repair cluster IPs and node ports: {}",
                          done.error().message);
            due = base::steady_now() + base::Millis(done ? 30'000 : 5'000);
        }
        if (tasks.stopping()) co_return;
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
    }
}

}  // namespace apiserver
