#include "controllers/network/endpoint_mirroring.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "api/status.h"
#include "api/util.h"
#include "api/client/write_barrier.h"
#include "api/kinds/addresses.h"

namespace controllers {
namespace {

using api::core::Endpoints;
using api::core::Service;
using api::discovery::EndpointSlice;
using Slices = std::vector<api::Ptr<EndpointSlice>>;

constexpr int kWorkers = 5;
// Merging can repeat every address for every port. Beyond this total the subsets stay separate, so
// that one Endpoints object cannot exhaust the controller's memory.
constexpr std::int64_t kMaxMergedAddresses = 100'000;
constexpr std::string_view kMirrored = "mirrored";  // an index of slices, by their Service's key
constexpr const char* kServiceName = "kubernetes.io/service-name";
constexpr const char* kManagedBy = "endpointslice.kubernetes.io/managed-by";
constexpr const char* kManager = "endpointslicemirroring-controller.k8s.io";
constexpr const char* kSkip = "endpointslice.kubernetes.io/skip-mirror";
// Of Endpoints that are a lock and no addresses.
constexpr const char* kLeader = "control-plane.alpha.kubernetes.io/leader";

using AddressKey = std::pair<std::string, std::string>;  // IP, UID of the target
using Readiness = std::map<AddressKey, bool>;
// Name, number, protocol and appProtocol. Number 0 stands for a subset without ports.
using PortKey = std::tuple<std::string, int, std::string, std::optional<std::string>>;

struct MergedSubsets {
    std::map<AddressKey, const api::core::EndpointAddress*> addresses;  // the first mention
    std::map<Readiness, std::set<PortKey>> ports;
};

using PortGroups = std::map<std::set<int>, std::vector<PortKey>>;  // by the indexes of subsets

// Groups the ports that appear in the same subsets.
PortGroups group_ports(const Endpoints& endpoints) {
    std::map<PortKey, std::set<int>> subsets_of_port;
    for (int i = 0; i < endpoints.subsets_size(); ++i) {
        if (endpoints.subsets(i).ports().empty()) subsets_of_port[PortKey()].insert(i);
        for (const auto& port : endpoints.subsets(i).ports()) {
            PortKey key(port.name(), port.port(), port.protocol().empty() ? "TCP" : port.protocol(),
                        std::nullopt);
            if (port.has_appprotocol()) std::get<3>(key) = port.appprotocol();
            subsets_of_port[key].insert(i);
        }
    }
    PortGroups groups;
    for (const auto& [port, subsets] : subsets_of_port)
        groups[subsets].push_back(port);
    std::int64_t addresses = 0;
    for (const auto& group : groups)
        for (const int i : group.first)
            addresses += endpoints.subsets(i).addresses_size() +
                         endpoints.subsets(i).notreadyaddresses_size();
    if (addresses <= kMaxMergedAddresses) return groups;
    groups.clear();
    for (const auto& [port, subsets] : subsets_of_port)
        for (const int i : subsets)
            groups[std::set<int>{i}].push_back(port);
    return groups;
}

MergedSubsets merge_subsets(const Endpoints& endpoints) {
    MergedSubsets out;
    for (const auto& [subsets, ports] : group_ports(endpoints)) {
        Readiness readiness;
        for (const int i : subsets)
            for (const bool ready : {true, false})
                for (const auto& address : ready ? endpoints.subsets(i).addresses()
                                                 : endpoints.subsets(i).notreadyaddresses()) {
                    const AddressKey key(address.ip(), address.targetref().uid());
                    out.addresses.emplace(key, &address);
                    readiness.emplace(key, ready).first->second &= ready;
                }
        out.ports[std::move(readiness)].insert(ports.begin(), ports.end());
    }
    return out;
}

EndpointSlice empty_slice(const char* address_type, const std::set<PortKey>& ports) {
    EndpointSlice slice;
    slice.set_addresstype(address_type);
    for (const auto& [name, number, protocol, app_protocol] : ports) {
        if (number == 0) continue;
        auto* port = slice.add_ports();
        port->set_name(name);
        port->set_port(number);
        port->set_protocol(protocol);
        if (app_protocol) port->set_appprotocol(*app_protocol);
    }
    return slice;
}

void add_endpoint(const api::core::EndpointAddress& address, std::string ip, bool ready,
                  EndpointSlice* slice) {
    auto* endpoint = slice->add_endpoints();
    endpoint->add_addresses(std::move(ip));
    endpoint->mutable_conditions()->set_ready(ready);
    if (!address.hostname().empty()) endpoint->set_hostname(address.hostname());
    if (address.has_nodename()) endpoint->set_nodename(address.nodename());
    if (address.has_targetref()) *endpoint->mutable_targetref() = address.targetref();
}

void copy_metadata(const api::meta::ObjectMeta& from, api::meta::ObjectMeta* m) {
    *m->mutable_labels() = from.labels();
    (*m->mutable_labels())[kServiceName] = from.name();
    (*m->mutable_labels())[kManagedBy] = kManager;
    *m->mutable_annotations() = from.annotations();
    m->mutable_annotations()->erase("endpoints.kubernetes.io/last-change-trigger-time");
    m->mutable_annotations()->erase("kubectl.kubernetes.io/last-applied-configuration");
}

class Mirroring final : public api::Controller {
  public:
    Mirroring(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
              api::EventRecorder& events)
        : Controller("endpointslice-mirroring-controller", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          endpoints_(informers.of<Endpoints>()),
          services_(informers.of<Service>()),
          slices_(informers.of<EndpointSlice>()) {
        slices_.add_index(kMirrored, [](const api::Message& slice) {
            const std::string key = service_key(slice);
            return key.empty() ? std::vector<std::string>() : std::vector<std::string>{key};
        });
        watch_own(endpoints_);
        watch_own(services_);
        slices_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const std::string key = service_key(now != nullptr ? *now : *before);
            if (!key.empty()) queue().add(key);
        });
    }

  private:
    // "" for a slice that is no mirror.
    static std::string service_key(const api::Message& slice) {
        if (api::label(slice, kManagedBy) != kManager) return "";
        return api::key_of(api::meta_of(slice).namespace_(), api::label(slice, kServiceName));
    }

    bool is_mirrored(const std::string& key, const api::Ptr<Endpoints>& endpoints) const {
        if (endpoints == nullptr || api::is_deleting(*endpoints)) return false;
        const auto service = services_.get_as<Service>(key);
        return service != nullptr && service->spec().selector().empty() &&
               api::label(*endpoints, kSkip) != "true" &&
               !endpoints->metadata().annotations().contains(kLeader);
    }

    static std::shared_ptr<EndpointSlice> over(const api::Ptr<EndpointSlice>& current,
                                               const Endpoints& endpoints, EndpointSlice wanted) {
        auto out = current == nullptr ? std::make_shared<EndpointSlice>() : api::copy(*current);
        auto* m = out->mutable_metadata();
        const auto& from = endpoints.metadata();
        if (current == nullptr) {
            m->set_namespace_(from.namespace_());
            m->set_generatename(from.name() + "-");
        }
        // The Endpoints may have been recreated under the same name.
        m->clear_ownerreferences();
        *m->add_ownerreferences() = api::controller_ref(endpoints);
        copy_metadata(from, m);
        out->set_addresstype(wanted.addresstype());
        *out->mutable_endpoints() = std::move(*wanted.mutable_endpoints());
        *out->mutable_ports() = std::move(*wanted.mutable_ports());
        return out;
    }

    // Takes the slice that may become `wanted`, whose address type never changes, out of `left`;
    // null when there is none.
    static api::Ptr<EndpointSlice> take(const EndpointSlice& wanted, Slices* left) {
        const auto same_type = [&](const auto& slice) {
            return slice->addresstype() == wanted.addresstype();
        };
        auto it = std::ranges::find_if(*left, [&](const auto& slice) {
            return same_type(slice) &&
                   std::ranges::equal(slice->ports(), wanted.ports(),
                                      [](const auto& a, const auto& b) { return api::same(a, b); });
        });
        if (it == left->end()) it = std::ranges::find_if(*left, same_type);
        if (it == left->end()) return nullptr;
        auto out = *it;
        left->erase(it);
        return out;
    }

    base::Task<void> reconcile(std::string key) override {
        Slices left;
        for (const auto& slice : slices_.by_index(kMirrored, key))
            if (!api::is_deleting(*slice)) left.push_back(api::as<EndpointSlice>(slice));
        const auto endpoints = endpoints_.get_as<Endpoints>(key);
        MirroredSlices wanted;
        if (is_mirrored(key, endpoints)) wanted = mirrored_slices(*endpoints);
        if (wanted.invalid > 0)
            events_.warning(
                *endpoints, "InvalidIPAddress",
                fmt::format("Skipped {} invalid IP addresses when mirroring to EndpointSlices",
                            wanted.invalid));
        if (wanted.over_limit > 0)
            events_.warning(*endpoints, "TooManyAddressesToMirror",
                            fmt::format("A max of {} addresses can be mirrored to EndpointSlices "
                                        "per Endpoints subset. {} addresses were skipped",
                                        kMaxMirroredEndpoints, wanted.over_limit));
        if (wanted.over_size > 0)
            events_.warning(*endpoints, "TooManyAddressesToMirror",
                            fmt::format("The EndpointSlices would exceed {} MiB. {} addresses "
                                        "were skipped",
                                        kMaxMirroredBytes >> 20, wanted.over_size));
        for (auto& slice : wanted.slices) {
            const auto current = take(slice, &left);
            auto next = over(current, *endpoints, std::move(slice));
            if (current == nullptr) {
                CO_TRY(const auto made, co_await client_->create<EndpointSlice>(std::move(next)));
                slices_.barrier().wrote(queue(), api::key_of(*endpoints), *made);
            } else if (!api::equivalent(*next, *current)) {
                CO_TRY_VOID(co_await client_->update<EndpointSlice>(std::move(next)));
            }
        }
        for (const auto& slice : left) {
            const auto& m = slice->metadata();
            auto gone = co_await client_->remove<EndpointSlice>(m.namespace_(), m.name());
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        }
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& endpoints_;
    api::Informer& services_;
    api::Informer& slices_;
};

}  // namespace

MirroredSlices mirrored_slices(const Endpoints& endpoints) {
    MirroredSlices out;
    const MergedSubsets merged = merge_subsets(endpoints);
    api::meta::ObjectMeta copied;
    copy_metadata(endpoints.metadata(), &copied);
    const std::size_t metadata_bytes = copied.ByteSizeLong();
    std::size_t bytes = 0;
    for (const auto& [readiness, ports] : merged.ports) {
        if (bytes > kMaxMirroredBytes) {
            out.over_size += static_cast<int>(readiness.size());
            continue;
        }
        EndpointSlice v4 = empty_slice("IPv4", ports);
        EndpointSlice v6 = empty_slice("IPv6", ports);
        for (const bool pass : {true, false})
            for (const auto& [key, ready] : readiness) {
                if (ready != pass) continue;
                const auto ip = kinds::read_ip(key.first);
                if (!ip)
                    ++out.invalid;
                else if (v4.endpoints_size() + v6.endpoints_size() == kMaxMirroredEndpoints)
                    ++out.over_limit;
                else
                    add_endpoint(*merged.addresses.at(key), ip->address.text(), ready,
                                 ip->address.v4 ? &v4 : &v6);
            }
        for (auto* slice : {&v4, &v6}) {
            if (slice->endpoints().empty()) continue;
            bytes += metadata_bytes + slice->ByteSizeLong();
            out.slices.push_back(std::move(*slice));
        }
    }
    return out;
}

std::unique_ptr<api::Controller> make_endpoint_mirroring(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers,
                                                         api::EventRecorder& events) {
    return std::make_unique<Mirroring>(loop, std::move(client), informers, events);
}

}  // namespace controllers
