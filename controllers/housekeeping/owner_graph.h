#pragma once
// OwnerGraph: the garbage collector's view of who owns what, across built-in, custom and aggregated
// resources. Owned by the collector and used on its loop; await stop() before destruction.

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "api/client/informer.h"
#include "api/schema/custom_resource.h"
#include "controllers/housekeeping/aggregated_apis.h"
#include "controllers/housekeeping/dynamic_informers.h"

namespace controllers {

// An object and its resource, which lives as long as the graph.
struct GraphNode {
    const api::ResourceInfo* resource = nullptr;
    api::ObjectPtr object;
};

class OwnerGraph {
  public:
    struct Handlers {
        // As Informer::Handler.
        std::function<void(const api::ResourceInfo&, const api::ObjectPtr& before,
                           const api::ObjectPtr& now)>
            on_change;
        // A resource or an APIService came or went: call refresh() and take_late_dependents().
        std::function<void()> on_resources_changed;
        // The object is not watched any longer, although it may exist.
        std::function<void(const GraphNode&)> on_unwatched;
    };

    OwnerGraph(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers);
    // Call once.
    void watch(Handlers handlers);
    base::Awaitable<void> stop() { return dynamic_.stop(); }

    // Runs discovery of aggregated APIs and watches what it finds.
    base::Task<void> refresh();
    bool has_unsynced() const { return !unsynced_.empty(); }
    // Dependents whose owner is missing from a cache that has synced since the last call.
    std::vector<GraphNode> take_late_dependents();

    // From the caches. `object` is null if it is not there; `resource`, if that is not watched.
    GraphNode find(const std::string& qualified_resource, const std::string& key) const;
    GraphNode owner(const api::meta::OwnerReference& reference, const std::string& ns) const;
    // Whether an object with the kind and the UID of the reference is in any namespace.
    bool has_uid(const api::meta::OwnerReference& reference);
    std::vector<GraphNode> cached_dependents(const std::string& uid) const;
    std::size_t count_cached_dependents(const api::ResourceInfo& resource,
                                        const std::string& uid) const;

    // Every dependent, or an error. Resources whose cache has not synced, or depends on a webhook
    // or on another server, are listed live.
    base::Task<std::vector<GraphNode>> all_dependents(api::ObjectPtr owner);

  private:
    void add(api::Informer& informer);
    void remove(api::Informer& informer);
    void on_definition(const api::ObjectPtr& before, const api::ObjectPtr& now);
    void update_informers();

    std::shared_ptr<api::Client> client_;
    api::Informers& informers_;
    Handlers handlers_;
    api::CustomResources custom_;
    AggregatedApis aggregated_;
    DynamicInformers dynamic_;
    std::map<std::string, api::Informer*> by_resource_;  // "deployments.apps"
    std::map<std::string, api::Informer*> by_kind_;      // "apps/Deployment"
    std::set<const api::Informer*> unsynced_;
};

// "apps/Deployment": the version does not identify an owner.
std::string group_kind(const api::meta::OwnerReference& reference);
std::string group_kind(const api::ResourceInfo& resource);

}  // namespace controllers
