#include "controllers/network/endpoint_mirroring.h"

#include <algorithm>

#include "api/status.h"
#include "api/util.h"

namespace controllers {
namespace {

using api::core::Endpoints;
using api::core::Service;
using api::discovery::EndpointSlice;
using Slices = std::vector<api::Ptr<EndpointSlice>>;

constexpr int kWorkers = 5;
constexpr std::string_view kMirrored = "mirrored";  // an index of slices, by their Service's key
constexpr const char* kServiceName = "kubernetes.io/service-name";
constexpr const char* kManagedBy = "endpointslice.kubernetes.io/managed-by";
constexpr const char* kManager = "endpointslicemirroring-controller.k8s.io";
constexpr const char* kSkip = "endpointslice.kubernetes.io/skip-mirror";
// Of Endpoints that are a lock and no addresses.
constexpr const char* kLeader = "control-plane.alpha.kubernetes.io/leader";

bool is_ipv6(const api::core::EndpointAddress& address) {
    return address.ip().find(':') != std::string::npos;
}

void add_endpoints(const google::protobuf::RepeatedPtrField<api::core::EndpointAddress>& addresses,
                   bool ipv6, bool ready, EndpointSlice* slice) {
    for (const auto& address : addresses) {
        if (is_ipv6(address) != ipv6) continue;
        if (slice->endpoints_size() == kMaxMirroredEndpoints) return;
        auto* endpoint = slice->add_endpoints();
        endpoint->add_addresses(address.ip());
        endpoint->mutable_conditions()->set_ready(ready);
        if (!address.hostname().empty()) endpoint->set_hostname(address.hostname());
        if (address.has_nodename()) endpoint->set_nodename(address.nodename());
        if (address.has_targetref()) *endpoint->mutable_targetref() = address.targetref();
    }
}

class Mirroring final : public api::Controller {
  public:
    Mirroring(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("endpointslice-mirroring-controller", loop, kWorkers),
          client_(std::move(client)),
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
            *m->add_ownerreferences() = api::controller_ref(endpoints);
        }
        *m->mutable_labels() = from.labels();
        (*m->mutable_labels())[kServiceName] = from.name();
        (*m->mutable_labels())[kManagedBy] = kManager;
        *m->mutable_annotations() = from.annotations();
        m->mutable_annotations()->erase("endpoints.kubernetes.io/last-change-trigger-time");
        m->mutable_annotations()->erase("kubectl.kubernetes.io/last-applied-configuration");
        out->set_addresstype(wanted.addresstype());
        *out->mutable_endpoints() = std::move(*wanted.mutable_endpoints());
        *out->mutable_ports() = std::move(*wanted.mutable_ports());
        return out;
    }

    // Takes the slice that may become `wanted`, whose address type never changes, out of `left`;
    // null when there is none.
    static api::Ptr<EndpointSlice> take(const EndpointSlice& wanted, Slices* left) {
        const auto it = std::find_if(left->begin(), left->end(), [&](const auto& slice) {
            return slice->addresstype() == wanted.addresstype();
        });
        if (it == left->end()) return nullptr;
        auto out = *it;
        left->erase(it);
        return out;
    }

    base::Task<void> reconcile(std::string key) override {
        Slices left;
        for (const auto& slice : slices_.by_index(kMirrored, key))
            if (!api::is_deleting(*slice)) left.push_back(api::as<EndpointSlice>(slice));
        const std::size_t before = left.size();
        const auto endpoints = endpoints_.get_as<Endpoints>(key);
        std::vector<EndpointSlice> wanted;
        if (is_mirrored(key, endpoints)) wanted = mirrored_slices(*endpoints);
        std::size_t made = 0;
        for (auto& slice : wanted) {
            const auto current = take(slice, &left);
            auto next = over(current, *endpoints, std::move(slice));
            if (current == nullptr) {
                CO_TRY_VOID(co_await client_->create<EndpointSlice>(std::move(next)));
                ++made;
            } else if (!api::equivalent(*next, *current)) {
                CO_TRY_VOID(co_await client_->update<EndpointSlice>(std::move(next)));
            }
        }
        // The cache must have them before the next round, or there would be too many.
        for (int i = 0;
             made > 0 && i < 400 && slices_.by_index(kMirrored, key).size() < before + made; ++i)
            CO_TRY_VOID(co_await base::sleep_for(base::Millis(5)));
        for (const auto& slice : left) {
            const auto& m = slice->metadata();
            auto gone = co_await client_->remove<EndpointSlice>(m.namespace_(), m.name());
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        }
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& endpoints_;
    api::Informer& services_;
    api::Informer& slices_;
};

}  // namespace

std::vector<EndpointSlice> mirrored_slices(const Endpoints& endpoints) {
    std::vector<EndpointSlice> out;
    for (const auto& subset : endpoints.subsets())
        for (const bool ipv6 : {false, true}) {
            EndpointSlice slice;
            slice.set_addresstype(ipv6 ? "IPv6" : "IPv4");
            add_endpoints(subset.addresses(), ipv6, true, &slice);
            add_endpoints(subset.notreadyaddresses(), ipv6, false, &slice);
            if (slice.endpoints().empty()) continue;
            for (const auto& port : subset.ports()) {
                auto* made = slice.add_ports();
                made->set_name(port.name());
                made->set_port(port.port());
                made->set_protocol(port.protocol().empty() ? "TCP" : port.protocol());
                if (port.has_appprotocol()) made->set_appprotocol(port.appprotocol());
            }
            out.push_back(std::move(slice));
        }
    return out;
}

std::unique_ptr<api::Controller> make_endpoint_mirroring(base::Loop& loop,
                                                         std::shared_ptr<api::Client> client,
                                                         api::Informers& informers) {
    return std::make_unique<Mirroring>(loop, std::move(client), informers);
}

}  // namespace controllers
