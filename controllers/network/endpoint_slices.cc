#include <algorithm>
#include <optional>

#include "api/client/batch.h"
#include "api/client/write_barrier.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/network/endpoints.h"
#include "controllers/network/service_controller.h"
#include "controllers/network/topology_hints.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Service;
using api::discovery::EndpointSlice;

constexpr const char* kServiceName = "kubernetes.io/service-name";
constexpr const char* kManagedBy = "endpointslice.kubernetes.io/managed-by";
constexpr const char* kManager = "endpointslice-controller.k8s.io";
constexpr const char* kZoneLabel = "topology.kubernetes.io/zone";
constexpr std::string_view kByService = "service";

// The key of the slice's Service, if this controller manages the slice.
std::vector<std::string> managing_service(const api::Message& slice) {
    const auto service = api::label(slice, kServiceName);
    if (service.empty() || api::label(slice, kManagedBy) != kManager) return {};
    return {api::key_of(api::meta_of(slice).namespace_(), service)};
}

class SliceController final : public ServiceController {
  public:
    SliceController(base::Loop& loop, std::shared_ptr<api::Client> client,
                    api::Informers& informers, api::EventRecorder& events)
        : ServiceController("endpointslice-controller", loop, std::move(client), informers),
          slices_(informers.of<EndpointSlice>()),
          nodes_(informers.of<Node>()),
          pods_(informers.of<api::core::Pod>()),
          events_(events) {
        index_by_node(pods_);
        slices_.add_index(kByService, managing_service);
        slices_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            for (const auto& slice : {before, now})
                if (slice != nullptr)
                    for (const auto& key : managing_service(*slice))
                        now == nullptr ? add_soon(key) : add_later(key);
        });
        nodes_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            on_node(api::as<Node>(before), api::as<Node>(now));
        });
    }

  private:
    std::size_t watching_nodes() const override { return nodes_.size(); }

    void on_node(const api::Ptr<Node>& before, const api::Ptr<Node>& now) {
        const bool same_zone = before != nullptr && now != nullptr &&
                               api::label(*before, kZoneLabel) == api::label(*now, kZoneLabel);
        if (!same_zone) add_services_of(pods_.by_index(kByNode, api::key_of(now ? *now : *before)));
        if (!shares_ || (same_zone && capacity_of(*before) == capacity_of(*now))) return;
        shares_.reset();
        for (const auto& [key, outcome] : hint_outcomes_)
            add_soon(key);
    }

    // The slice's content on top of what was written before.
    static std::shared_ptr<EndpointSlice> over(const api::Ptr<EndpointSlice>& current,
                                               const Service& service,
                                               const std::string& address_type,
                                               EndpointSlice wanted) {
        auto out = current == nullptr ? std::make_shared<EndpointSlice>() : api::copy(*current);
        auto* m = out->mutable_metadata();
        if (current == nullptr) {
            m->set_namespace_(service.metadata().namespace_());
            m->set_generatename(service.metadata().name() + "-");
            *m->add_ownerreferences() = api::controller_ref(service);
        }
        copy_labels(service, m);
        (*m->mutable_labels())[kServiceName] = service.metadata().name();
        (*m->mutable_labels())[kManagedBy] = kManager;
        out->set_addresstype(address_type);
        *out->mutable_endpoints() = std::move(*wanted.mutable_endpoints());
        *out->mutable_ports() = std::move(*wanted.mutable_ports());
        return out;
    }

    base::Task<void> sync(std::string key) override {
        const auto service = services_.get_as<Service>(key);
        const bool managed = service != nullptr && is_ours(*service);
        if (!managed || !wants_topology_hints(*service)) hint_outcomes_.erase(key);
        std::map<std::string, SliceList> current;  // by address type
        if (managed)
            for (const auto& type : address_types_of(*service))
                current[type];
        SliceList needless;
        for (const auto& object : slices_.by_index(kByService, key)) {
            const auto slice = api::as<EndpointSlice>(object);
            if (api::is_deleting(*slice)) continue;
            // One of an earlier Service of the same name is about to be garbage-collected.
            const auto same_type = current.find(slice->addresstype());
            if (same_type != current.end() &&
                api::is_controlled_by(*slice, service->metadata().uid()))
                same_type->second.push_back(slice);
            else
                needless.push_back(slice);
        }
        // New ones first, needless ones last: an endpoint that moves is never missing.
        base::Status result;
        for (const auto& entry : current) {
            auto written = co_await write_slices(service, entry.first, entry.second, &needless);
            if (result) result = std::move(written);
        }
        CO_TRY_VOID(result);
        for (const auto& slice : needless) {
            const auto& m = slice->metadata();
            auto gone = co_await client_->remove<EndpointSlice>(m.namespace_(), m.name());
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        }
        co_return base::Status();
    }

    // The contents of `current`, then of new slices. Never empty, so that a Service without pods
    // shows as such.
    std::vector<EndpointSlice> plan(const Service& service, const std::string& address_type,
                                    const SliceList& current) {
        PodList pods = selected(api::key_of(service));
        // Pod GC takes a while to remove the pods of a deleted Node.
        if (!service.spec().publishnotreadyaddresses())
            std::erase_if(pods, [this](const auto& pod) {
                return !pod->spec().nodename().empty() &&
                       nodes_.get(pod->spec().nodename()) == nullptr;
            });
        const auto zone_of = [this](const std::string& name) {
            const auto node = nodes_.get(name);
            return std::string(node == nullptr ? "" : api::label(*node, kZoneLabel));
        };
        auto out = slices_of(service, pods, current, zone_of, address_type);
        if (wants_topology_hints(service)) add_hints(service, address_type, &out);
        if (out.empty()) out.emplace_back();
        return out;
    }

    void add_hints(const Service& service, const std::string& address_type,
                   std::vector<EndpointSlice>* slices) {
        if (!shares_) shares_ = zone_shares(api::Informer::all_as<Node>(nodes_.list()));
        const auto hinted = add_topology_hints(*shares_, slices);
        const std::string outcome = (hinted ? std::string("Topology Aware Hints has been enabled")
                                            : hinted.error().message) +
                                    ", addressType: " + address_type;
        if (std::exchange(hint_outcomes_[api::key_of(service)][address_type], outcome) == outcome)
            return;
        if (hinted)
            events_.normal(service, "TopologyAwareHintsEnabled", outcome);
        else
            events_.warning(service, "TopologyAwareHintsDisabled", outcome);
    }

    // Adds those of `current` that have no use left to `needless`.
    base::Task<void> write_slices(api::Ptr<Service> service, std::string address_type,
                                  SliceList current, SliceList* needless) {
        const std::string key = api::key_of(*service);
        auto wanted = plan(*service, address_type, current);
        const bool all_empty = std::ranges::all_of(
            wanted, [](const auto& slice) { return slice.endpoints().empty(); });
        std::vector<std::shared_ptr<EndpointSlice>> fresh;
        // A new slice would hold up the deletion of its Service.
        for (std::size_t i = current.size(); i < wanted.size() && !api::is_deleting(*service); ++i)
            fresh.push_back(over(nullptr, *service, address_type, std::move(wanted[i])));
        // If new slices are rejected, departed pods must still leave the existing ones.
        const auto created = co_await create_all(key, std::move(fresh));
        for (std::size_t i = 0; i < current.size(); ++i) {
            if (wanted[i].endpoints().empty() && !(all_empty && i == 0)) {
                needless->push_back(current[i]);
                continue;
            }
            auto next = over(current[i], *service, address_type, std::move(wanted[i]));
            if (api::stable_bytes(*next) == api::stable_bytes(*current[i]) ||
                api::equivalent(*next, *current[i]))
                continue;
            stamp_trigger_time(key, next->mutable_metadata());
            CO_TRY(auto written, co_await client_->update<EndpointSlice>(std::move(next)));
            slices_.barrier().wrote(queue(), key, *written);
        }
        co_return created;
    }

    base::Task<void> create_all(std::string key,
                                std::vector<std::shared_ptr<EndpointSlice>> slices) {
        if (slices.empty()) co_return base::Status();
        std::vector<base::Task<void>> batch;
        for (auto& slice : slices) {
            stamp_trigger_time(key, slice->mutable_metadata());
            batch.push_back(create(std::move(slice), key));
        }
        const auto results = co_await api::run_all(std::move(batch));
        for (const auto& result : results)
            if (!result) co_return result.error();
        co_return base::Status();
    }

    base::Task<void> create(std::shared_ptr<EndpointSlice> slice, std::string key) {
        CO_TRY(const auto made, co_await client_->create<EndpointSlice>(std::move(slice)));
        slices_.barrier().wrote(queue(), key, *made);
        co_return base::Status();
    }

    api::Informer& slices_;
    api::Informer& nodes_;
    api::Informer& pods_;
    api::EventRecorder& events_;
    std::optional<ZoneShares> shares_;  // computed on demand
    // By Service that wants hints and by address type, the message of the last event.
    std::map<std::string, std::map<std::string, std::string>> hint_outcomes_;
};

}  // namespace

std::unique_ptr<api::Controller> make_endpointslice(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events) {
    return std::make_unique<SliceController>(loop, std::move(client), informers, events);
}

}  // namespace controllers
