#include "apiserver/operations/remove_many.h"

#include "api/status.h"
#include "apiserver/request/phase.h"
#include "api/client/batch.h"

namespace apiserver {
namespace {

base::Task<void> remove_one(Registry& registry, const api::ResourceInfo* resource, CachedPtr item,
                            RemoveOptions options, WriteContext context) {
    const auto object = item->object();
    const auto& m = api::meta_of(*object);
    const auto removed = co_await registry.remove(*resource, m.namespace_(), m.name(),
                                                  std::move(options), std::move(context));
    // Somebody else removed it first: so much the better.
    if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
    co_return base::Status();
}

}  // namespace

base::Task<void> remove_many(Registry& registry, const api::ResourceInfo* resource,
                             std::vector<CachedPtr> items, RemoveOptions options,
                             WriteContext context) {
    for (std::size_t i = 0; i < items.size();) {
        CO_TRY_VOID(flow::check_deadline());
        std::vector<base::Task<void>> some;
        for (; i < items.size() && some.size() < api::kWritesAtOnce; ++i)
            some.push_back(remove_one(registry, resource, items[i], options, context));
        const auto results = co_await api::run_all(std::move(some));
        for (const auto& result : results)
            if (!result) co_return result.error();
    }
    co_return base::Status();
}

base::Task<void> remove_collection(Registry& registry, ListQuery query, RemoveOptions options,
                                   WriteContext context) {
    const auto* resource = query.resource;
    CO_TRY(auto page, co_await list_stored(registry, std::move(query)));
    co_return co_await remove_many(registry, resource, std::move(page.items), std::move(options),
                                   std::move(context));
}

}  // namespace apiserver
