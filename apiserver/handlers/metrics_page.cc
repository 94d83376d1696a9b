#include "apiserver/handlers/metrics_page.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "api/client/diagnostics/scrape.h"
#include "api/release.h"
#include "apiserver/config/reload_metrics.h"
#include "apiserver/proxy/availability.h"
#include "apiserver/worker.h"
#include "base/metrics.h"

namespace apiserver {
namespace {

// The series of objects that can be deleted are made anew for each scrape.
struct CacheCensus {
    struct Size {
        std::size_t count = 0;
        std::size_t bytes = 0;
    };
    std::map<std::pair<std::string, std::string>, Size> objects;  // by group and resource
    std::map<std::string, bool> available;                        // by APIService name
};

CacheCensus take_census(Worker& server) {
    CacheCensus out;
    CacheSet& caches = server.caches();
    auto resources = server.definitions().all();
    for (const api::ResourceInfo& resource : api::served_resources())
        resources.push_back(&resource);
    for (const auto* resource : resources) {
        // Upstream has a local APIService for each of these.
        out.available[fmt::format("{}.{}", resource->version, resource->group)] = true;
        if (resource->storage_prefix.empty()) continue;
        const auto& content = caches.of(*resource).content();
        if (content.is_loading || !content.undecrypted.empty()) continue;
        out.objects[{std::string(resource->group), std::string(resource->plural)}] = {
            content.objects.size(), content.bytes};
    }
    // They are the core group's Events in another form.
    out.objects.erase({"events.k8s.io", "events"});
    for (const auto& [key, cached] : caches.of(api::resource_of<APIService>()).objects()) {
        const auto service = api::as<APIService>(cached->object());
        out.available[service->metadata().name()] = is_available(*service);
    }
    return out;
}

std::string render_census(const CacheCensus& census, const std::string& version) {
    base::Registry registry;
    api::add_build_info(version, &registry);
    add_config_info(&registry);
    for (const auto& [name, size] : census.objects) {
        const auto& [group, resource] = name;
        const auto& [count, bytes] = size;
        registry
            .gauge("apiserver_resource_size_estimate_bytes",
                   "Total size of the stored objects in bytes, before encryption.",
                   {{"group", group}, {"resource", resource}})
            .set(static_cast<std::int64_t>(bytes));
        registry
            .gauge("apiserver_resource_objects", "Number of stored objects.",
                   {{"group", group}, {"resource", resource}})
            .set(static_cast<std::int64_t>(count));
        registry
            .gauge(
                "apiserver_storage_objects",
                "Number of stored objects. Upstream deprecates it for apiserver_resource_objects.",
                {{"resource", group.empty() ? resource : fmt::format("{}.{}", resource, group)}})
            .set(static_cast<std::int64_t>(count));
    }
    for (const auto& [name, available] : census.available)
        registry
            .gauge("aggregator_unavailable_apiservice",
                   "1 for a group version whose APIService is not Available, otherwise 0.",
                   {{"name", name}})
            .set(available ? 0 : 1);
    return registry.render();
}

}  // namespace

base::Awaitable<api::DiagnosticPage> render_metrics(Worker& server, base::WorkerPool& pool,
                                                    std::string accept) {
    const CacheCensus census = take_census(server);
    const std::string version = server.options().version;
    // The task owns copies, since it outlives this coroutine if the loop stops first.
    auto start = [&](base::UniqueFunction<void(api::DiagnosticPage)> resolve) {
        pool.submit([census, version, accept, refresh = server.options().refresh_metrics,
                     done = std::move(resolve)]() mutable {
            if (refresh) refresh();
            done(api::scrape_page(accept, [&](bool with_native) {
                return base::metrics().render("", with_native) + render_census(census, version);
            }));
        });
    };
    co_return co_await base::suspend<api::DiagnosticPage>(start);
}

base::Awaitable<void> report_storage_size(Registry& registry, const base::TaskGroup& tasks) {
    while (!tasks.stopping()) {
        const bool is_ready = registry.caches().ready();
        if (is_ready) {
            const auto status = co_await registry.store().status();
            if (status)
                base::metrics()
                    .gauge("apiserver_storage_size_bytes",
                           "Size of the datastore's database in bytes.",
                           {{"storage_cluster_id", "etcd-0"}})
                    .set(status->dbsize());
        }
        if (tasks.stopping()) co_return;
        const auto slept = co_await base::sleep_for(base::Millis(is_ready ? 15'000 : 100));
        if (!slept) co_return;
    }
}

}  // namespace apiserver
