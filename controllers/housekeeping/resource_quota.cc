#include "controllers/housekeeping/resource_quota.h"

#include <algorithm>
#include <set>

#include "api/proto/core_v1_config.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "base/clock.h"
#include "api/client/object_cache.h"
#include "api/client/write_barrier.h"
#include "controllers/custom_resources.h"
#include "controllers/housekeeping/dynamic_informers.h"
#include "controllers/selector_index.h"
#include "api/kinds/core/quota_usage.h"

namespace controllers {
namespace {

using api::core::ResourceQuota;

constexpr int kWorkers = 5;
// A queue key that names no quota.
constexpr const char* kCustomResourcesKey = "custom resources";
constexpr base::Millis kCountAgain{5 * 60 * 1000};
// Covers deletions that happen while the informer of a resource has not synced.
constexpr base::Millis kCountLiveAgain{30 * 1000};

class Quotas final : public api::Controller {
  public:
    Quotas(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers)
        : Controller("resourcequota-controller", loop, kWorkers),
          client_(std::move(client)),
          quotas_(informers.of<ResourceQuota>()),
          device_classes_(
              informers.optional(*api::find_resource("resource.k8s.io", "v1", "deviceclasses"))),
          custom_informers_(
              loop, client_, [this](api::Informer& informer) { watch_usage(informer); }, nullptr) {
        quotas_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            // At first sight, too: what went while nobody led is still in its status.
            if (now != nullptr && (before == nullptr || !is_counted(api::as<ResourceQuota>(*now))))
                queue().add(api::key_of(*now));
            if (before == nullptr || now == nullptr ||
                !api::same(api::as<ResourceQuota>(*before).spec(),
                           api::as<ResourceQuota>(*now).spec()))
                queue().add(kCustomResourcesKey);
        });
        for (const auto* resource : built_in_kinds())
            if (resource->namespaced) follow(informers.optional(*resource));
        // A DeviceClass decides which extended resource its claims count as.
        device_classes_.on_change([this](const auto&, const auto&) {
            quotas_.for_each([this](const auto& quota) { queue().add(api::key_of(*quota)); });
        });
        auto& definitions = informers.of<api::apiextensions::CustomResourceDefinition>();
        controllers::follow(definitions, &custom_);
        definitions.on_change(
            [this](const auto&, const auto&) { queue().add(kCustomResourcesKey); });
    }

    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await custom_informers_.stop();
    }

  private:
    static bool is_counted(const ResourceQuota& quota) {
        const auto& hard = quota.spec().hard();
        const auto& known = quota.status().hard();
        if (hard.size() != known.size()) return false;
        return std::all_of(hard.begin(), hard.end(), [&](const auto& entry) {
            const auto it = known.find(entry.first);
            return it != known.end() &&
                   api::Quantity::from(it->second) == api::Quantity::from(entry.second) &&
                   quota.status().used().contains(entry.first);
        });
    }

    void follow(api::Informer& informer) {
        counted_.push_back(&informer);
        watch_usage(informer);
    }

    // Only custom resources that some quota counts are watched.
    void watch_counted_custom_resources() {
        std::set<std::string> names;
        quotas_.for_each([&](const api::ObjectPtr& quota) {
            for (const auto& entry : api::as<ResourceQuota>(*quota).spec().hard())
                if (entry.first.starts_with("count/")) names.insert(entry.first);
        });
        auto resources = custom_.preferred();
        std::erase_if(resources, [&](const auto* resource) {
            return !resource->namespaced || !names.contains("count/" + resource->qualified());
        });
        custom_informers_.set(resources);
    }

    void watch_usage(api::Informer& informer) {
        informer.on_change(
            [this, &informer](const api::ObjectPtr& before, const api::ObjectPtr& now) {
                if (before != nullptr && quotas_.size() > 0) recount(informer, *before, now.get());
            });
    }

    // Quotas of which the object takes less than it did. `now`: null when it is gone.
    void recount(const api::Informer& informer, const api::Message& before,
                 const api::Message* now) {
        const auto& resource = informer.resource();
        const auto at = base::system_now();
        const auto& ns = api::meta_of(before).namespace_();
        for (const auto& quota : quotas_.in_namespace(ns)) {
            const auto& q = api::as<ResourceQuota>(*quota);
            // The status may still include a pod whose grace period has expired since.
            const auto had = kinds::quota_usage(q, resource, before, {}, lookup());
            const auto has = now == nullptr ? kinds::QuotaAmounts()
                                            : kinds::quota_usage(q, resource, *now, at, lookup());
            if (had != has) queue().add_batched(api::key_of(*quota), informer.size(), 20);
        }
    }

    base::Task<void> reconcile(std::string key) override {
        if (key == kCustomResourcesKey) {
            watch_counted_custom_resources();
            co_return base::Status();
        }
        const auto quota = quotas_.get_as<ResourceQuota>(key);
        if (quota == nullptr) co_return base::Status();
        kinds::QuotaAmounts used;
        for (const auto& [name, limit] : quota->spec().hard())
            used[name] = api::Quantity::of(0, api::Quantity::from(limit).format());
        auto uncached = custom_.preferred();
        std::vector<const api::Informer*> cached;
        for (const auto* informer : counted_) {
            // A cache that is unsynced or frozen would understate the usage.
            if (!informer->is_watching())
                uncached.push_back(&informer->resource());
            else if (counts(*quota, informer->resource()))
                cached.push_back(informer);
        }
        std::vector<const api::ResourceInfo*> unknown;
        const auto listed = co_await count_live(quota, std::move(uncached), &used, &unknown);
        // Last, because admission does not charge a new quota for what is created during the lists.
        for (const auto* informer : cached)
            informer->cache().for_each(
                quota->metadata().namespace_() + "/",
                [&](const auto& object) { count(*quota, informer->resource(), *object, &used); });
        for (const auto* resource : unknown)
            keep_last_usage(*quota, *resource, &used);
        queue().add_after(key, !listed || *listed ? kCountLiveAgain : kCountAgain);
        CO_TRY_VOID(co_await write(quota, std::move(used)));
        CO_TRY_VOID(listed);
        co_return base::Status();
    }

    static bool counts(const ResourceQuota& quota, const api::ResourceInfo& resource) {
        return std::any_of(quota.spec().hard().begin(), quota.spec().hard().end(),
                           [&](const auto& entry) { return kinds::counts(entry.first, resource); });
    }

    kinds::ObjectLookup lookup() {
        return [this](const api::ResourceInfo& resource, const std::string& ns,
                      const std::string& name) {
            const auto it = std::ranges::find(counted_, &resource,
                                              [](const auto* one) { return &one->resource(); });
            const api::Informer& informer = it == counted_.end() ? device_classes_ : **it;
            CHECK(&informer.resource() == &resource);
            if (name.empty()) return informer.in_namespace(ns);
            const auto found = informer.get(ns.empty() ? name : ns + "/" + name);
            return std::vector<api::ObjectPtr>(found ? 1 : 0, found);
        };
    }

    void count(const ResourceQuota& quota, const api::ResourceInfo& resource,
               const api::Message& object, kinds::QuotaAmounts* used) {
        const auto now = base::system_now();
        for (const auto& [name, amount] :
             kinds::quota_usage(quota, resource, object, now, lookup()))
            (*used)[name] += amount;
    }

    base::Task<void> count_pages(api::Ptr<ResourceQuota> quota, const api::ResourceInfo* resource,
                                 kinds::QuotaAmounts* used) {
        api::ListOptions options;
        options.limit = 500;
        do {
            CO_TRY(auto page,
                   co_await client_->list(*resource, quota->metadata().namespace_(), options));
            for (const auto& object : page.items)
                count(*quota, *resource, *object, used);
            options.continue_token = std::move(page.continue_token);
        } while (!options.continue_token.empty());
        co_return base::Status();
    }

    // Returns whether the quota counts any of the resources. One that cannot be listed is added to
    // `unknown`, so that the others are still updated, and its error is returned.
    base::Task<bool> count_live(api::Ptr<ResourceQuota> quota,
                                std::vector<const api::ResourceInfo*> resources,
                                kinds::QuotaAmounts* used,
                                std::vector<const api::ResourceInfo*>* unknown) {
        base::Result<bool> out = false;
        for (const auto* resource : resources) {
            if (!resource->namespaced || !counts(*quota, *resource)) continue;
            const auto found = co_await count_pages(quota, resource, used);
            if (found) {
                if (out) out = true;
                continue;
            }
            out = found.error().with_context("listing " + resource->qualified());
            unknown->push_back(resource);
        }
        co_return out;
    }

    static void keep_last_usage(const ResourceQuota& quota, const api::ResourceInfo& resource,
                                kinds::QuotaAmounts* used) {
        const auto& last = quota.status().used();
        for (const auto& [name, limit] : quota.spec().hard()) {
            if (!kinds::counts(name, resource)) continue;
            if (const auto it = last.find(name); it != last.end())
                (*used)[name] = api::Quantity::from(it->second);
            else
                used->erase(name);
        }
    }

    base::Task<void> write(api::Ptr<ResourceQuota> quota, kinds::QuotaAmounts used) {
        auto next = api::copy(*quota);
        auto* status = next->mutable_status();
        *status->mutable_hard() = quota->spec().hard();
        status->clear_used();
        for (const auto& [name, amount] : used)
            (*status->mutable_used())[name] = amount.to_message();
        if (api::same(next->status(), quota->status())) co_return base::Status();
        // Admission may have added something meanwhile: then it is a conflict, and counted again.
        CO_TRY(const auto written, co_await client_->update_status<ResourceQuota>(std::move(next)));
        quotas_.barrier().wrote(queue(), api::key_of(*quota), *written);
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& quotas_;
    api::Informer& device_classes_;
    std::vector<const api::Informer*> counted_;
    api::CustomResources custom_;
    DynamicInformers custom_informers_;
};

}  // namespace

std::unique_ptr<api::Controller> make_resource_quota(base::Loop& loop,
                                                     std::shared_ptr<api::Client> client,
                                                     api::Informers& informers) {
    return std::make_unique<Quotas>(loop, std::move(client), informers);
}

}  // namespace controllers
