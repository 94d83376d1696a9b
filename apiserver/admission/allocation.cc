#include "apiserver/admission/allocation.h"

#include <algorithm>

#include "api/proto/core_v1_service.pb.h"
#include "api/proto/networking_v1.pb.h"
#include "api/status.h"
#include "apiserver/registry/node_ports.h"
#include "apiserver/admission/service_index.h"
#include "api/kinds/core/service_addresses.h"
#include "kvstore/client/compare.h"

namespace apiserver {

namespace core = api::core;

namespace {

// Whether a Service other than `own` uses the IP or port, even if its key is missing.
base::Task<bool> is_used_by_another(Registry& registry, std::string key, std::string own) {
    const auto& all = registry.admission().services().users();
    const auto found = all.find(key);
    if (found == all.end()) co_return false;
    const ServiceIndex::Users users = found->second;
    for (const auto& [service, cached] : users) {
        if (service == own) continue;
        // The cache may be behind a deletion or an update.
        etcdserverpb::RangeRequest request;
        request.set_key(service);
        CO_TRY(const auto stored, co_await registry.store().range(std::move(request)));
        for (const auto& kv : stored.kvs()) {
            const auto now =
                Cached::make(cached->resource(), service, kv.mod_revision(), kv.value());
            if (now == nullptr || reserved_by(*now->object()).contains(key)) co_return true;
        }
    }
    co_return false;
}

// False if the key has to be reserved at once.
bool defer(Registry& registry, const std::string& key, const std::string& value,
           DeferredClaims* claims) {
    // A transaction takes only so many operations.
    constexpr std::size_t kMaxClaims = 100;
    if (claims == nullptr || claims->keys.size() == kMaxClaims) return false;
    if (key.starts_with(kNodePortPrefix)) {
        if (!claims->takes_ports) return false;
        if (!std::exchange(claims->has_ports, true))
            kvstore::require_revision(kBitmapKey, 0, &claims->txn);
    } else {
        const auto& known = registry.caches().of(api::resource_of<api::networking::IPAddress>());
        // Only one, because a watch cannot resume between two IPAddresses of one revision.
        if (known.find(key) || std::exchange(claims->has_ip, true)) return false;
    }
    claims->keys.insert(key);
    kvstore::require_revision(key, 0, &claims->txn);
    auto* put = claims->txn.add_success()->mutable_request_put();
    put->set_key(key);
    put->set_value(value);
    return true;
}

}  // namespace

base::Task<bool> reserve(Registry& registry, std::string key, std::string value,
                         Allocation* allocation) {
    // The same port may be there with two protocols.
    if (allocation->has(key)) co_return true;
    CO_TRY(const bool is_used, co_await is_used_by_another(registry, key, allocation->service));
    if (is_used) co_return false;
    if (defer(registry, key, value, allocation->deferred)) co_return true;
    CO_TRY(const auto claim, co_await claim_in_bitmap(registry.store(), key, allocation->dry_run));
    if (claim == BitmapClaim::kTaken) co_return false;
    // The bit has to be released even if the write below fails.
    if (claim == BitmapClaim::kClaimed && !allocation->dry_run) allocation->taken.insert(key);
    etcdserverpb::TxnRequest txn;
    // When kube-apiserver deletes a Service, it leaves the keys of the node ports behind.
    if (claim == BitmapClaim::kNotShared) kvstore::require_revision(key, 0, &txn);
    if (!allocation->dry_run) {
        auto* put = txn.add_success()->mutable_request_put();
        put->set_key(key);
        put->set_value(std::move(value));
    }
    CO_TRY(auto answer, co_await registry.store().txn(std::move(txn)));
    if (answer.succeeded() && !allocation->dry_run) allocation->taken.insert(std::move(key));
    co_return answer.succeeded();
}

Reserved reserved_by(const api::Message& object) {
    if (object.GetDescriptor() != core::Service::descriptor()) return {};
    const auto& service = api::as<core::Service>(object);
    Reserved out = ips_of(service);
    out.merge(ports_of(service));
    return out;
}

namespace {

// A Service from a dual-stack cluster keeps what could not be allocated here.
bool keeps_families(const core::ServiceSpec& now, const core::ServiceSpec& before) {
    // A change of type is the occasion to add the second family.
    if (now.type() != before.type() && now.ipfamilypolicy() == "PreferDualStack" &&
        now.ipfamilies_size() == 1)
        return false;
    return !before.ipfamilies().empty() && before.has_ipfamilypolicy() &&
           now.ipfamilypolicy() == before.ipfamilypolicy() &&
           std::ranges::equal(now.ipfamilies(), before.ipfamilies()) &&
           std::ranges::equal(now.clusterips(), before.clusterips());
}

// What can be said without looking at other services: an address that is wrong is not reserved.
base::Status settle_addresses(core::Service* service, const api::ObjectPtr& old,
                              const std::vector<api::AddressRange>& ranges) {
    kinds::FieldErrors errors;
    const auto spec = kinds::Place("", &errors) / "spec";
    kinds::check_service_addresses(service->spec(), spec);
    if (old && errors.empty())
        kinds::check_released_family(service->spec(), api::as<core::Service>(*old).spec(), spec);
    if (old && errors.empty())
        kinds::check_address_changes(service->spec(), api::as<core::Service>(*old).spec(), spec);
    const bool is_settled =
        old && keeps_families(service->spec(), api::as<core::Service>(*old).spec());
    if (errors.empty() && !is_settled)
        kinds::settle_families(service->mutable_spec(), ranges, spec);
    if (errors.empty()) return {};
    return api::invalid(api::resource_of<core::Service>(), service->metadata().name(), errors);
}

base::Task<void> allocate(Registry& registry, core::Service* service, api::ObjectPtr old,
                          Allocation* allocation) {
    if (!kinds::has_address(service->spec())) co_return base::Status();
    CO_TRY_VOID(settle_addresses(service, old, registry.admission().service_ranges));
    if (service->spec().clusterip() != "None")
        CO_TRY_VOID(co_await allocate_ip(registry, service, allocation));
    co_return co_await allocate_ports(registry, service, allocation);
}

}  // namespace

base::Task<Reserved> allocate_service(Registry& registry, std::shared_ptr<api::Message> object,
                                      api::ObjectPtr old, bool dry_run, DeferredClaims* deferred) {
    Allocation allocation;
    allocation.deferred = deferred;
    const auto& m = api::meta_of(*object);
    allocation.service = api::resource_of<core::Service>().storage_key(m.namespace_(), m.name());
    allocation.dry_run = dry_run;
    if (old) allocation.before = reserved_by(*old);
    auto done =
        co_await allocate(registry, static_cast<core::Service*>(object.get()), old, &allocation);
    if (done) co_return std::move(allocation.taken);
    co_await registry.admission().release(std::move(allocation.taken), old);
    co_return done.error();
}

}  // namespace apiserver
