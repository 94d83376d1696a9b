#include "controllers/unindexed.h"

#include <algorithm>

#include "base/quarantine.h"

namespace controllers {
namespace {

// Their keys are NAMESPACE/NAME, and a sync needs no object of another namespace.
constexpr std::string_view kNamespacedRows[] = {
    "cronjob",    "daemonset", "deployment", "endpointslice",
    "endpoints",  "job",       "replicaset", "replicationcontroller",
    "statefulset"};

std::optional<base::ObjectActivity> unindexed_object(std::string_view text) {
    const auto out = base::ObjectActivity::parse(text);
    return out && out->step == base::ObjectActivity::Step::kIndexing ? out : std::nullopt;
}

}  // namespace

bool waits_for_unindexed(std::string_view row, const api::Informers::Requested& caches) {
    return std::ranges::any_of(base::g_quarantined_activities, [&](const std::string& text) {
        const auto object = unindexed_object(text);
        if (!object) return false;
        const auto needs = [&](const api::Informer* cache) {
            return cache->resource().kind == object->kind &&
                   !(cache->resource().namespaced && std::ranges::count(kNamespacedRows, row) > 0);
        };
        // The garbage collector adds caches while it runs.
        return row == "garbage_collector" || std::ranges::any_of(caches.required, needs) ||
               std::ranges::any_of(caches.optional, needs);
    });
}

bool release_unindexed(const std::vector<const api::Informer*>& caches) {
    bool is_any_left = false;
    std::erase_if(base::g_quarantined_activities, [&](const std::string& text) {
        const auto object = unindexed_object(text);
        if (!object) return false;
        const bool is_whole = text.size() < sizeof(base::ActivityRecord::bytes);
        const bool is_deleted =
            is_whole && std::ranges::any_of(caches, [&](const api::Informer* cache) {
                return cache->resource().kind == object->kind && cache->has_synced() &&
                       cache->get(std::string(object->key)) == nullptr;
            });
        is_any_left = is_any_left || !is_deleted;
        return is_deleted;
    });
    return is_any_left;
}

}  // namespace controllers
