#include "apiserver/registry/master_endpoints.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/asio/ip/address.hpp>
#include <charconv>
#include <map>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/status.h"
#include "kvstore/client/drained.h"

namespace apiserver {

namespace core = api::core;
namespace discovery = api::discovery;

namespace {

constexpr std::string_view kPrefix = "/registry/masterleases/";
constexpr const char* kNamespace = "default";
constexpr const char* kName = "kubernetes";

bool is_reachable(const std::string& address) {
    boost::system::error_code ec;
    const auto parsed = boost::asio::ip::make_address(address, ec);
    return !ec && !parsed.is_unspecified();
}

// What this kind of object says, beside its metadata.
void take_content(const api::Message& from, api::Message* to) {
    const auto metadata = api::meta_of(*to);
    to->CopyFrom(from);
    auto* m = api::mutable_meta(to);
    *m = metadata;
    m->clear_resourceversion();
    for (const auto& [key, value] : api::meta_of(from).labels())
        (*m->mutable_labels())[key] = value;
}

base::Task<etcdserverpb::RangeResponse> read_leases(kvstore::Client& store) {
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(kPrefix));
    std::string end(kPrefix);
    end.back() = '0';  // follows '/'
    request.set_range_end(std::move(end));
    return store.range(std::move(request));
}

// kube-apiserver reads only the values of the leases, and Coxswain only their keys.
std::string lease_value(const std::string& address) {
    core::Endpoints value;
    value.add_subsets()->add_addresses()->set_ip(address);
    return api::encode_envelope({"v1", "Endpoints"}, value);
}

// Its key is an address, and ours is address:port, which for IPv6 may look like an address too.
// Earlier releases wrote no value.
bool is_of_kube_apiserver(const mvccpb::KeyValue& lease) {
    const std::string name = lease.key().substr(kPrefix.size());
    return !lease.value().empty() && is_reachable(name) &&
           lease.value() != lease_value(name.substr(0, name.rfind(':')));
}

}  // namespace

base::Task<bool> has_kube_apiserver(kvstore::Client& store) {
    CO_TRY(const auto leases, co_await read_leases(store));
    co_return std::ranges::any_of(leases.kvs(), is_of_kube_apiserver);
}

MasterEndpoints::MasterEndpoints(Registry& registry, std::string address, std::uint16_t port)
    : registry_(registry), address_(std::move(address)), port_(port) {}

base::Task<void> MasterEndpoints::renew() {
    if (!is_reachable(address_)) co_return base::Status();
    auto& store = registry_.store();
    if (lease_ != 0) {
        auto kept = co_await store.lease_keep_alive(lease_);
        if (kept && kept->ttl() > 0) co_return base::Status();
        if (!kept && kept.error().code != base::Code::kNotFound) co_return kept.error();
    }
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(3 * kRenewEvery.count() / 1000);
    CO_TRY(const auto granted, co_await store.lease_grant(std::move(request)));
    etcdserverpb::PutRequest put;
    put.set_key(fmt::format("{}{}:{}", kPrefix, address_, port_));
    put.set_value(lease_value(address_));
    put.set_lease(granted.id());
    CO_TRY_VOID(co_await store.put(std::move(put)));
    lease_ = granted.id();
    co_return base::Status();
}

base::Task<MasterEndpoints::Masters> MasterEndpoints::living() {
    CO_TRY(const auto found, co_await read_leases(registry_.store()));
    std::vector<Master> out;
    std::set<std::int64_t> others;
    for (const auto& kv : found.kvs()) {
        const std::string_view text = std::string_view(kv.key()).substr(kPrefix.size());
        // kube-apiserver expects all servers to have the same port.
        if (is_of_kube_apiserver(kv)) {
            out.push_back({std::string(text), port_});
            continue;
        }
        const auto colon = text.rfind(':');
        if (colon == text.npos) continue;
        Master master{std::string(text.substr(0, colon)), 0};
        std::from_chars(text.data() + colon + 1, text.data() + text.size(), master.port);
        if (master.port != 0) out.push_back(std::move(master));
        if (kv.lease() != lease_) others.insert(kv.lease());
    }
    has_arrival_ |= others_ && !std::ranges::includes(*others_, others);
    others_ = std::move(others);
    std::ranges::sort(out, {}, [](const Master& m) { return std::tie(m.port, m.address); });
    out.erase(std::unique(out.begin(), out.end()), out.end());
    co_return Masters{std::move(out), found.header().revision()};
}

// Makes the object, or brings the one that is there up to it.
base::Task<void> MasterEndpoints::put(std::shared_ptr<api::Message> wanted, std::int64_t revision) {
    const auto& resource = api::resource_of(wanted->GetDescriptor());
    Registry::Transform change =
        [wanted, revision,
         &resource](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        const auto& metadata = api::meta_of(current);
        if (std::stoll(metadata.resourceversion()) > revision)
            return api::conflict(resource.qualified(), metadata.name());
        auto out = api::clone(current);
        take_content(*wanted, out.get());
        return out;
    };
    const std::string name = api::meta_of(*wanted).name();
    auto updated = co_await registry_.update(resource, kNamespace, name, "", std::move(change),
                                             WriteContext::own());
    if (updated) co_return base::Status();
    if (!api::is_not_found(updated.error())) co_return updated.error();
    auto made =
        co_await registry_.create(resource, kNamespace, api::clone(*wanted), WriteContext::own());
    if (made) co_return base::Status();
    if (api::is_already_exists(made.error())) co_return api::conflict(resource.qualified(), name);
    co_return made.error();
}

base::Task<void> MasterEndpoints::remove(CachedPtr object, std::int64_t revision) {
    const std::string name = api::meta_of(*object->object()).name();
    RemoveOptions options;
    options.options.resource_version = std::to_string(std::min(object->revision(), revision));
    auto removed = co_await registry_.remove(object->resource(), kNamespace, name,
                                             std::move(options), WriteContext::own());
    if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
    co_return base::Status();
}

// Today's kube-proxy reads these only. One slice has one set of ports: masters that listen on
// another port, as those of one machine do, stand in another.
// The last server leaves its address there, so that pods reach it as soon as it has restarted.
base::Task<void> MasterEndpoints::write_slices(Masters masters) {
    if (masters.all.empty()) co_return base::Status();
    // A slice has one address family. As upstream, IPv4 wins.
    const auto is_v6 = [](const Master& m) { return m.address.find(':') != std::string::npos; };
    const bool v6 = std::ranges::all_of(masters.all, is_v6);
    if (!v6) std::erase_if(masters.all, is_v6);
    const std::string family = v6 ? "IPv6" : "IPv4";
    std::map<std::string, std::shared_ptr<discovery::EndpointSlice>> slices;
    for (const auto& master : masters.all) {
        const std::string name =
            master.port == masters.all[0].port ? kName : fmt::format("{}-{}", kName, master.port);
        auto& slice = slices[name];
        if (!slice) {
            slice = std::make_shared<discovery::EndpointSlice>();
            slice->mutable_metadata()->set_name(name);
            slice->mutable_metadata()->set_namespace_(kNamespace);
            (*slice->mutable_metadata()->mutable_labels())["kubernetes.io/service-name"] = kName;
            slice->set_addresstype(family);
            auto* port = slice->add_ports();
            port->set_name("https");
            port->set_port(master.port);
            port->set_protocol("TCP");
        }
        auto* endpoint = slice->add_endpoints();
        endpoint->add_addresses(master.address);
        endpoint->mutable_conditions()->set_ready(true);
    }
    const auto& resource = api::resource_of<discovery::EndpointSlice>();
    for (const auto& [name, slice] : slices) {
        // The family cannot be updated.
        const auto old =
            registry_.caches().of(resource).find(resource.storage_key(kNamespace, name));
        if (old && api::as<discovery::EndpointSlice>(old->object())->addresstype() != family)
            CO_TRY_VOID(co_await remove(old, masters.revision));
        CO_TRY_VOID(co_await put(slice, masters.revision));
    }

    const std::string prefix = resource.storage_key(kNamespace, std::string(kName) + "-");
    std::vector<CachedPtr> left;
    registry_.caches().of(resource).for_each(prefix, [&](const CachedPtr& cached) {
        // Slices with other names belong to users.
        const bool has_port =
            cached->key().find_first_not_of("0123456789", prefix.size()) == std::string::npos;
        if (has_port && !slices.contains(api::meta_of(*cached->object()).name()) &&
            cached->label("kubernetes.io/service-name") == kName)
            left.push_back(cached);
        return true;
    });
    for (const auto& slice : left)
        CO_TRY_VOID(co_await remove(slice, masters.revision));
    co_return base::Status();
}

base::Task<void> MasterEndpoints::write(Masters masters) {
    auto endpoints = std::make_shared<core::Endpoints>();
    endpoints->mutable_metadata()->set_name(kName);
    endpoints->mutable_metadata()->set_namespace_(kNamespace);
    (*endpoints->mutable_metadata()->mutable_labels())["endpointslice.kubernetes.io/skip-mirror"] =
        "true";
    core::EndpointSubset* subset = nullptr;
    for (const auto& master : masters.all) {
        if (subset == nullptr || subset->ports(0).port() != master.port) {
            subset = endpoints->add_subsets();
            auto* port = subset->add_ports();
            port->set_name("https");
            port->set_port(master.port);
            port->set_protocol("TCP");
        }
        subset->add_addresses()->set_ip(master.address);
    }
    CO_TRY_VOID(co_await put(endpoints, masters.revision));
    co_return co_await write_slices(std::move(masters));
}

base::Task<void> MasterEndpoints::reconcile() {
    constexpr int kAttempts = 5;
    for (int attempt = 1;; ++attempt) {
        CO_TRY(auto masters, co_await living());
        auto written = co_await write(std::move(masters));
        if (written || !api::is_conflict(written.error()) || attempt == kAttempts)
            co_return written;
    }
}

base::Task<void> MasterEndpoints::publish() {
    // The lease of a drained member expires, and the other servers remove its address.
    CO_TRY(const auto status, co_await registry_.store().status());
    if (is_withdrawn_ || kvstore::is_drained(status)) co_return base::Status();
    CO_TRY_VOID(co_await renew());
    CO_TRY_VOID(co_await reconcile());
    // This may have undone a concurrent withdrawal.
    if (is_withdrawn_) co_return co_await withdraw();
    co_return base::Status();
}

base::Task<void> MasterEndpoints::withdraw() {
    is_withdrawn_ = true;
    if (lease_ == 0) co_return base::Status();
    // Where nobody leads, the lease's own end has to do.
    CO_TRY(const auto status, co_await registry_.store().status());
    if (status.leader() == 0) co_return base::Status();
    etcdserverpb::LeaseRevokeRequest request;
    request.set_id(lease_);
    const auto revoked = co_await registry_.store().lease_revoke(std::move(request));
    if (!revoked && revoked.error().code != base::Code::kNotFound) co_return revoked.error();
    co_return co_await reconcile();
}

}  // namespace apiserver
