#include "controllers/housekeeping/dynamic_informers.h"

#include <set>

#include "base/planted_cluster.h"
#include "controllers/cache_options.h"

namespace controllers {

DynamicInformers::DynamicInformers(base::Loop& loop, std::shared_ptr<api::Client> client,
                                   Callback on_added, Callback on_removed)
    : loop_(loop),
      client_(std::move(client)),
      on_added_(std::move(on_added)),
      on_removed_(std::move(on_removed)),
      tasks_(loop) {}

void DynamicInformers::set(const std::vector<const api::ResourceInfo*>& resources) {
    if (tasks_.stopping()) return;
    std::set<const api::ResourceInfo*> missing(resources.begin(), resources.end());
    for (auto it = running_.begin(); it != running_.end();) {
        if (missing.erase(it->first) > 0) {
            ++it;
            continue;
        }
        if (on_removed_) on_removed_(*it->second);
        retiring_.push_back(it->second);
        tasks_.spawn("stopping an informer", retire(it->second));
        it = running_.erase(it);
    }
    for (const auto* resource : resources) {
        if (missing.erase(resource) == 0) continue;
        const auto informer =
            std::make_shared<api::Informer>(loop_, client_, *resource, cache_options(*resource));
        running_.emplace_back(resource, informer);
        on_added_(*informer);
        informer->start();
    }
}

base::Awaitable<void> DynamicInformers::retire(std::shared_ptr<api::Informer> informer) {
    co_await informer->stop();
    if (!PLANTED("frozen-crd-cache")) std::erase(retiring_, informer);
}

base::Awaitable<void> DynamicInformers::stop() {
    // From here on neither container changes.
    co_await tasks_.stop();
    for (auto& [resource, informer] : running_)
        co_await informer->stop();
    for (auto& informer : retiring_)
        co_await informer->stop();
}

}  // namespace controllers
