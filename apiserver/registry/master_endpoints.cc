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
#include "kvstore/drained.h"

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

base::Task<std::vector<MasterEndpoints::Master>> MasterEndpoints::living() {
    CO_TRY(const auto found, co_await read_leases(registry_.store()));
    std::vector<Master> out;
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
    }
    co_return out;
}

// Makes the object, or brings the one that is there up to it.
base::Task<void> MasterEndpoints::put(std::shared_ptr<api::Message> wanted) {
    const auto& resource = api::resource_of(wanted->GetDescriptor());
    Registry::Transform change =
        [wanted](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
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
    if (!made && !api::is_already_exists(made.error())) co_return made.error();
    co_return base::Status();
}

// Today's kube-proxy reads these only. One slice has one set of ports: masters that listen on
// another port, as those of one machine do, stand in another.
base::Task<void> MasterEndpoints::write_slices(std::vector<Master> masters) {
    std::map<std::string, std::shared_ptr<discovery::EndpointSlice>> slices;
    for (const auto& master : masters) {
        const std::string name =
            master.port == masters[0].port ? kName : fmt::format("{}-{}", kName, master.port);
        auto& slice = slices[name];
        if (!slice) {
            slice = std::make_shared<discovery::EndpointSlice>();
            slice->mutable_metadata()->set_name(name);
            slice->mutable_metadata()->set_namespace_(kNamespace);
            (*slice->mutable_metadata()->mutable_labels())["kubernetes.io/service-name"] = kName;
            const bool v6 = master.address.find(':') != std::string::npos;
            slice->set_addresstype(v6 ? "IPv6" : "IPv4");
            auto* port = slice->add_ports();
            port->set_name("https");
            port->set_port(master.port);
            port->set_protocol("TCP");
        }
        auto* endpoint = slice->add_endpoints();
        endpoint->add_addresses(master.address);
        endpoint->mutable_conditions()->set_ready(true);
    }
    for (const auto& [name, slice] : slices)
        CO_TRY_VOID(co_await put(slice));

    const auto& resource = api::resource_of<discovery::EndpointSlice>();
    const std::string prefix = resource.storage_key(kNamespace, std::string(kName) + "-");
    std::map<std::string, std::int64_t> left;  // their revisions, by name
    registry_.caches().of(resource).for_each(prefix, [&](const CachedPtr& cached) {
        const std::string name = api::meta_of(*cached->object()).name();
        // Slices with other names belong to users.
        const bool has_port =
            cached->key().find_first_not_of("0123456789", prefix.size()) == std::string::npos;
        if (has_port && !slices.contains(name) &&
            cached->label("kubernetes.io/service-name") == kName)
            left[name] = cached->revision();
        return true;
    });
    for (const auto& [name, revision] : left) {
        RemoveOptions options;
        options.options.resource_version = std::to_string(revision);
        auto removed = co_await registry_.remove(resource, kNamespace, name, std::move(options),
                                                 WriteContext::own());
        if (!removed && !api::is_not_found(removed.error()) && !api::is_conflict(removed.error()))
            co_return removed.error();
    }
    co_return base::Status();
}

base::Task<void> MasterEndpoints::write(std::vector<Master> masters) {
    std::sort(masters.begin(), masters.end(), [](const Master& a, const Master& b) {
        return std::tie(a.port, a.address) < std::tie(b.port, b.address);
    });
    masters.erase(std::unique(masters.begin(), masters.end()), masters.end());
    auto endpoints = std::make_shared<core::Endpoints>();
    endpoints->mutable_metadata()->set_name(kName);
    endpoints->mutable_metadata()->set_namespace_(kNamespace);
    (*endpoints->mutable_metadata()->mutable_labels())["endpointslice.kubernetes.io/skip-mirror"] =
        "true";
    core::EndpointSubset* subset = nullptr;
    for (const auto& master : masters) {
        if (subset == nullptr || subset->ports(0).port() != master.port) {
            subset = endpoints->add_subsets();
            auto* port = subset->add_ports();
            port->set_name("https");
            port->set_port(master.port);
            port->set_protocol("TCP");
        }
        subset->add_addresses()->set_ip(master.address);
    }
    CO_TRY_VOID(co_await put(endpoints));
    co_return co_await write_slices(std::move(masters));
}

base::Task<void> MasterEndpoints::publish() {
    // The lease of a drained member expires, and the other servers remove its address.
    CO_TRY(const auto status, co_await registry_.store().status());
    if (is_withdrawn_ || kvstore::is_drained(status)) co_return base::Status();
    CO_TRY_VOID(co_await renew());
    CO_TRY(auto masters, co_await living());
    CO_TRY_VOID(co_await write(std::move(masters)));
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
    CO_TRY(auto masters, co_await living());
    co_return co_await write(std::move(masters));
}

}  // namespace apiserver
