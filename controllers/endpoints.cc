#include "controllers/endpoints.h"

#include <algorithm>
#include <set>

#include "api/proto/core_v1_node.pb.h"
#include "api/selector.h"
#include "api/status.h"
#include "api/util.h"
#include "client/batch.h"
#include "controllers/selector_index.h"

namespace controllers {
namespace {

using api::core::Endpoints;
using api::core::Pod;
using api::core::Service;
using api::discovery::EndpointSlice;
constexpr int kWorkers = 5;
constexpr const char* kServiceName = "kubernetes.io/service-name";
constexpr const char* kManagedBy = "endpointslice.kubernetes.io/managed-by";
constexpr const char* kManager = "endpointslice-controller.k8s.io";
constexpr const char* kHeadless = "service.kubernetes.io/headless";

// What both controllers watch: Services, and the pods behind them.
class ServiceController : public api::Controller {
  protected:
    ServiceController(std::string name, base::Loop& loop, std::shared_ptr<api::Client> client,
                      api::Informers& informers)
        : Controller(std::move(name), loop, kWorkers),
          client_(std::move(client)),
          services_(informers.of<Service>()),
          members_(informers.of<Pod>()) {
        services_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const std::string key = api::key_of(now != nullptr ? *now : *before);
            if (now != nullptr && is_ours(api::as<Service>(*now)))
                members_.set(
                    key, api::LabelSelector::from_set(api::as<Service>(*now).spec().selector()));
            else
                members_.erase(key);
            queue().add(key);
        });
        informers.of<Pod>().on_change(
            [this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
                for (const auto& key : members_.on_change(before, now))
                    add_soon(key);
            });
    }

    PodList selected(const std::string& key) const {
        PodList out;
        for (const auto& [name, pod] : members_.of(key))
            out.push_back(api::as<Pod>(pod));
        return out;
    }
    // Each change costs a look at all of the Service's pods.
    void add_soon(const std::string& key) {
        queue().add_after(key, time_to_collect(members_.of(key).size()));
    }
    // Whose endpoints others write are left alone.
    static bool is_ours(const Service& service) {
        return !service.spec().selector().empty() && service.spec().type() != "ExternalName";
    }
    static bool is_headless(const Service& service) { return service.spec().clusterip() == "None"; }

    std::shared_ptr<api::Client> client_;
    api::Informer& services_;

  private:
    Members members_;
};

class EndpointsController final : public ServiceController {
  public:
    EndpointsController(base::Loop& loop, std::shared_ptr<api::Client> client,
                        api::Informers& informers)
        : ServiceController("endpoint-controller", loop, std::move(client), informers),
          endpoints_(informers.of<Endpoints>()) {
        endpoints_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            add_soon(api::key_of(now != nullptr ? *now : *before));
        });
        services_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            if (now == nullptr && endpoints_.get(api::key_of(*before)) != nullptr)
                widowed_.insert(api::key_of(*before));
        });
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto service = services_.get_as<Service>(key);
        const auto current = endpoints_.get_as<Endpoints>(key);
        if (service == nullptr) {
            // Those that never had a Service (an old leader's lock, say) stay.
            if (current == nullptr || (!current->metadata().labels().contains(kManagedByLabel) &&
                                       widowed_.count(key) == 0))
                co_return base::Status();
            const auto at = api::split_key(key);
            auto gone = co_await client_->remove<Endpoints>(at.namespace_name, at.name);
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
            widowed_.erase(key);
            co_return base::Status();
        }
        widowed_.erase(key);
        if (!is_ours(*service) || api::is_deleting(*service)) co_return base::Status();
        auto next = current == nullptr ? std::make_shared<Endpoints>() : api::copy(*current);
        auto* m = next->mutable_metadata();
        m->set_namespace_(service->metadata().namespace_());
        m->set_name(service->metadata().name());
        *m->mutable_labels() = service->metadata().labels();
        (*m->mutable_labels())[kManagedByLabel] = "endpoint-controller";
        if (is_headless(*service)) (*m->mutable_labels())[kHeadless] = "";
        auto found = subsets_of(*service, selected(key));
        *next->mutable_subsets() = std::move(found.subsets);
        if (found.truncated)
            (*m->mutable_annotations())[kOverCapacity] = "truncated";
        else
            m->mutable_annotations()->erase(kOverCapacity);
        if (current != nullptr && api::equivalent(*next, *current)) co_return base::Status();
        if (current == nullptr) {
            CO_TRY_VOID(co_await client_->create<Endpoints>(std::move(next)));
        } else {
            CO_TRY_VOID(co_await client_->update<Endpoints>(std::move(next)));
        }
        co_return base::Status();
    }

    static constexpr const char* kManagedByLabel = "endpoints.kubernetes.io/managed-by";
    static constexpr const char* kOverCapacity = "endpoints.kubernetes.io/over-capacity";
    api::Informer& endpoints_;
    // Whose Service was deleted: they go with it, also those that a user wrote.
    std::set<std::string> widowed_;
};

class SliceController final : public ServiceController {
  public:
    SliceController(base::Loop& loop, std::shared_ptr<api::Client> client,
                    api::Informers& informers)
        : ServiceController("endpointslice-controller", loop, std::move(client), informers),
          slices_(informers.of<EndpointSlice>()),
          nodes_(informers.of<api::core::Node>()) {
        slices_.add_index("service", [](const api::Message& slice) {
            const auto service = api::label(slice, kServiceName);
            if (service.empty() || api::label(slice, kManagedBy) != kManager)
                return std::vector<std::string>();
            return std::vector<std::string>{api::key_of(api::meta_of(slice).namespace_(), service)};
        });
        slices_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const auto& slice = now != nullptr ? *now : *before;
            const auto service = api::label(slice, kServiceName);
            if (!service.empty() && api::label(slice, kManagedBy) == kManager)
                add_soon(api::key_of(api::meta_of(slice).namespace_(), service));
        });
    }

  private:
    // The slice's content on top of what was written before.
    static std::shared_ptr<EndpointSlice> over(const api::Ptr<EndpointSlice>& current,
                                               const Service& service, EndpointSlice wanted) {
        auto out = current == nullptr ? std::make_shared<EndpointSlice>() : api::copy(*current);
        auto* m = out->mutable_metadata();
        if (current == nullptr) {
            m->set_namespace_(service.metadata().namespace_());
            m->set_generatename(service.metadata().name() + "-");
            *m->add_ownerreferences() = api::controller_ref(service);
        }
        *m->mutable_labels() = service.metadata().labels();
        (*m->mutable_labels())[kServiceName] = service.metadata().name();
        (*m->mutable_labels())[kManagedBy] = kManager;
        if (is_headless(service)) (*m->mutable_labels())[kHeadless] = "";
        out->set_addresstype("IPv4");
        *out->mutable_endpoints() = std::move(*wanted.mutable_endpoints());
        *out->mutable_ports() = std::move(*wanted.mutable_ports());
        return out;
    }

    base::Task<void> reconcile(std::string key) override {
        const auto service = services_.get_as<Service>(key);
        SliceList current;
        for (const auto& slice : slices_.by_index("service", key))
            if (!api::is_deleting(*slice)) current.push_back(api::as<EndpointSlice>(slice));
        std::vector<EndpointSlice> wanted(current.size());
        if (service != nullptr && is_ours(*service)) {
            if (api::is_deleting(*service)) co_return base::Status();
            const auto zone_of = [this](const std::string& name) {
                const auto node = nodes_.get(name);
                return std::string(
                    node == nullptr ? "" : api::label(*node, "topology.kubernetes.io/zone"));
            };
            wanted = slices_of(*service, selected(key), current, zone_of);
            // One slice always, so that a Service without pods shows as such.
            if (wanted.empty()) wanted.emplace_back();
        }
        const bool one_stays = service != nullptr && is_ours(*service) &&
                               std::all_of(wanted.begin(), wanted.end(), [](const auto& slice) {
                                   return slice.endpoints().empty();
                               });
        // New ones first, needless ones last: who moves is rather in two than in none.
        if (wanted.size() > current.size()) {
            std::vector<base::Task<void>> batch;
            for (std::size_t i = current.size(); i < wanted.size(); ++i)
                batch.push_back(create(over(nullptr, *service, std::move(wanted[i]))));
            const auto made = co_await api::run_all(std::move(batch));
            std::size_t there = current.size();
            for (const auto& result : made)
                if (result) ++there;
            // The cache must have them before the next round, or there would be too many.
            CO_TRY_VOID(co_await wait_for_cache(key, there));
            for (const auto& result : made)
                if (!result) co_return result.error();
            queue().add(key);
            co_return base::Status();
        }
        SliceList needless;
        for (std::size_t i = 0; i < current.size(); ++i) {
            if (wanted[i].endpoints().empty() && !(one_stays && i == 0)) {
                needless.push_back(current[i]);
                continue;
            }
            auto next = over(current[i], *service, std::move(wanted[i]));
            if (api::stable_bytes(*next) == api::stable_bytes(*current[i]) ||
                api::equivalent(*next, *current[i]))
                continue;
            CO_TRY_VOID(co_await client_->update<EndpointSlice>(std::move(next)));
        }
        for (const auto& slice : needless) {
            const auto& m = slice->metadata();
            auto gone = co_await client_->remove<EndpointSlice>(m.namespace_(), m.name());
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        }
        co_return base::Status();
    }

    base::Task<void> create(std::shared_ptr<EndpointSlice> slice) {
        CO_TRY_VOID(co_await client_->create<EndpointSlice>(std::move(slice)));
        co_return base::Status();
    }

    base::Task<void> wait_for_cache(std::string key, std::size_t count) {
        for (int i = 0; i < 400 && slices_.by_index("service", key).size() < count; ++i)
            CO_TRY_VOID(co_await base::sleep_for(base::Millis(5)));
        co_return base::Status();
    }

    api::Informer& slices_;
    api::Informer& nodes_;
};

}  // namespace

std::unique_ptr<api::Controller> make_endpoints(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers) {
    return std::make_unique<EndpointsController>(loop, std::move(client), informers);
}

std::unique_ptr<api::Controller> make_endpointslice(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers) {
    return std::make_unique<SliceController>(loop, std::move(client), informers);
}

}  // namespace controllers
