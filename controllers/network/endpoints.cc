#include "controllers/network/endpoints.h"

#include <set>

#include "api/status.h"
#include "api/util.h"
#include "api/client/write_barrier.h"
#include "controllers/network/service_controller.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::Endpoints;
using api::core::Service;

class EndpointsController final : public ServiceController {
  public:
    EndpointsController(base::Loop& loop, std::shared_ptr<api::Client> client,
                        api::Informers& informers)
        : ServiceController("endpoint-controller", loop, std::move(client), informers),
          endpoints_(informers.of<Endpoints>()) {
        endpoints_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            if (now != nullptr) return add_later(api::key_of(*now));
            widowed_.erase(api::key_of(*before));
            add_soon(api::key_of(*before));
        });
        services_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            if (now == nullptr && endpoints_.get(api::key_of(*before)) != nullptr)
                widowed_.insert(api::key_of(*before));
        });
    }

  private:
    base::Task<void> sync(std::string key) override {
        const auto service = services_.get_as<Service>(key);
        const auto current = endpoints_.get_as<Endpoints>(key);
        if (service == nullptr) {
            // Those that never had a Service (an old leader's lock, say) stay.
            if (current == nullptr || (!current->metadata().labels().contains(kManagedByLabel) &&
                                       widowed_.count(key) == 0))
                co_return base::Status();
            const auto at = api::split_key(key);
            // The cache of Services may be behind that of Endpoints.
            recheck_uncached(queue(), key);
            const auto live = co_await client_->get<Service>(at.namespace_name, at.name);
            if (live) co_return base::Status();
            if (!api::is_not_found(live.error())) co_return live.error();
            auto gone = co_await client_->remove<Endpoints>(at.namespace_name, at.name);
            if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
            widowed_.erase(key);
            co_return base::Status();
        }
        widowed_.erase(key);
        if (!is_ours(*service)) co_return base::Status();
        auto next = current == nullptr ? std::make_shared<Endpoints>() : api::copy(*current);
        auto* m = next->mutable_metadata();
        m->set_namespace_(service->metadata().namespace_());
        m->set_name(service->metadata().name());
        copy_labels(*service, m);
        (*m->mutable_labels())[kManagedByLabel] = "endpoint-controller";
        auto found = subsets_of(*service, selected(key));
        *next->mutable_subsets() = std::move(found.subsets);
        if (found.truncated)
            (*m->mutable_annotations())[kOverCapacity] = "truncated";
        else
            m->mutable_annotations()->erase(kOverCapacity);
        if (current != nullptr && api::equivalent(*next, *current)) co_return base::Status();
        stamp_trigger_time(key, m);
        if (current == nullptr) {
            recheck_uncached(queue(), key);
            CO_TRY_VOID(co_await client_->create<Endpoints>(std::move(next)));
        } else {
            CO_TRY(auto written, co_await client_->update<Endpoints>(std::move(next)));
            endpoints_.barrier().wrote(queue(), key, *written);
        }
        co_return base::Status();
    }

    static constexpr const char* kManagedByLabel = "endpoints.kubernetes.io/managed-by";
    static constexpr const char* kOverCapacity = "endpoints.kubernetes.io/over-capacity";
    api::Informer& endpoints_;
    // Whose Service was deleted: they go with it, also those that a user wrote.
    std::set<std::string> widowed_;
};

}  // namespace

std::unique_ptr<api::Controller> make_endpoints(base::Loop& loop,
                                                std::shared_ptr<api::Client> client,
                                                api::Informers& informers) {
    return std::make_unique<EndpointsController>(loop, std::move(client), informers);
}

}  // namespace controllers
