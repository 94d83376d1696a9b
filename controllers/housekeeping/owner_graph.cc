#include "controllers/housekeeping/owner_graph.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/client/object_cache.h"
#include "api/release.h"
#include "api/scheme.h"
#include "api/status.h"
#include "base/planted_cluster.h"
#include "controllers/custom_resources.h"

namespace controllers {
namespace {

constexpr std::string_view kByOwner = "any owner";
constexpr std::string_view kByOwnerKind = "owner kind";
constexpr std::string_view kByUid = "uid";  // made when the first owner is missed

std::vector<std::string> owner_uids(const api::Message& object) {
    std::vector<std::string> out;
    for (const auto& owner : api::meta_of(object).ownerreferences())
        out.push_back(owner.uid());
    return out;
}

std::vector<std::string> owner_kinds(const api::Message& object) {
    std::vector<std::string> out;
    for (const auto& owner : api::meta_of(object).ownerreferences())
        out.push_back(group_kind(owner));
    return out;
}

// A cache freezes without a watch, and while its conversion webhook or aggregated API server is
// down.
bool is_reliable(const api::Informer& informer) {
    const auto& resource = informer.resource();
    return informer.is_watching() && !resource.converted_by_webhook &&
           !resource.storage_prefix.empty();
}

}  // namespace

std::string group_kind(const api::meta::OwnerReference& reference) {
    return fmt::format("{}/{}", api::split_api_version(reference.apiversion()).group,
                       reference.kind());
}

std::string group_kind(const api::ResourceInfo& resource) {
    return fmt::format("{}/{}", resource.group, resource.kind);
}

OwnerGraph::OwnerGraph(base::Loop& loop, std::shared_ptr<api::Client> client,
                       api::Informers& informers)
    : client_(std::move(client)),
      informers_(informers),
      aggregated_(client_, informers),
      dynamic_(
          loop, client_, [this](api::Informer& informer) { add(informer); },
          [this](api::Informer& informer) { remove(informer); }) {}

void OwnerGraph::watch(Handlers handlers) {
    handlers_ = std::move(handlers);
    for (const auto* resource : built_in_kinds())
        add(informers_.optional(*resource));
    auto& definitions = informers_.of<api::apiextensions::CustomResourceDefinition>();
    follow(definitions, &custom_);
    definitions.on_change(
        [this](const auto& before, const auto& now) { on_definition(before, now); });
    aggregated_.api_services().on_change(
        [this](const auto&, const auto&) { handlers_.on_resources_changed(); });
}

void OwnerGraph::add(api::Informer& informer) {
    const auto& resource = informer.resource();
    const bool added = by_resource_.emplace(resource.qualified(), &informer).second;
    CHECK(added, "{} is watched twice", resource.qualified());
    by_kind_.emplace(group_kind(resource), &informer);
    unsynced_.insert(&informer);
    informer.add_index(kByOwner, owner_uids);
    informer.add_index(kByOwnerKind, owner_kinds);
    informer.on_change([this, &resource](const auto& before, const auto& now) {
        handlers_.on_change(resource, before, now);
    });
}

void OwnerGraph::remove(api::Informer& informer) {
    if (PLANTED("frozen-crd-cache")) by_resource_[std::to_string(by_resource_.size())] = &informer;
    by_resource_.erase(informer.resource().qualified());
    std::erase_if(by_kind_, [&](const auto& entry) { return entry.second == &informer; });
    unsynced_.erase(&informer);
    for (const auto& object : informer.list())
        handlers_.on_unwatched({&informer.resource(), object});
}

void OwnerGraph::on_definition(const api::ObjectPtr& before, const api::ObjectPtr& now) {
    // Deleting a CRD deletes its objects, but their last events may not have arrived yet.
    if (now == nullptr)
        if (const auto it = by_resource_.find(api::meta_of(*before).name());
            it != by_resource_.end() && it->second->resource().custom != nullptr)
            for (const auto& object : it->second->list())
                handlers_.on_change(it->second->resource(), object, nullptr);
    update_informers();
    handlers_.on_resources_changed();
}

void OwnerGraph::update_informers() {
    // An aggregated API server takes precedence over a CRD of the same name.
    auto candidates = aggregated_.resources();
    for (const auto* resource : custom_.preferred())
        candidates.push_back(resource);
    std::set<std::string> taken;
    for (const api::ResourceInfo& resource : api::served_resources())
        taken.insert(resource.qualified());
    std::vector<const api::ResourceInfo*> wanted;
    for (const auto* resource : candidates)
        if (resource->has_verb("list") && resource->has_verb("watch") &&
            taken.insert(resource->qualified()).second)
            wanted.push_back(resource);
    dynamic_.set(wanted);
}

base::Task<void> OwnerGraph::refresh() {
    co_await aggregated_.discover();
    update_informers();
    co_return co_await aggregated_.annotate();
}

std::vector<GraphNode> OwnerGraph::take_late_dependents() {
    std::set<std::string> kinds;
    std::erase_if(unsynced_, [&](const api::Informer* informer) {
        if (informer->has_synced()) kinds.insert(group_kind(informer->resource()));
        return informer->has_synced();
    });
    std::vector<GraphNode> out;
    for (const auto& kind : kinds)
        for (const auto& entry : by_resource_)
            entry.second->cache().for_each_by_index(
                kByOwnerKind, kind, [&](const api::ObjectPtr& object) {
                    const auto& meta = api::meta_of(*object);
                    for (const auto& reference : meta.ownerreferences())
                        if (group_kind(reference) == kind &&
                            owner(reference, meta.namespace_()).object == nullptr)
                            out.push_back({&entry.second->resource(), object});
                });
    return out;
}

GraphNode OwnerGraph::find(const std::string& qualified_resource, const std::string& key) const {
    const auto it = by_resource_.find(qualified_resource);
    if (it == by_resource_.end()) return {};
    return {&it->second->resource(), it->second->get(key)};
}

GraphNode OwnerGraph::owner(const api::meta::OwnerReference& reference,
                            const std::string& ns) const {
    const auto it = by_kind_.find(group_kind(reference));
    if (it == by_kind_.end()) return {};
    const auto& resource = it->second->resource();
    auto found = it->second->get(api::key_of(resource.namespaced ? ns : "", reference.name()));
    if (found != nullptr && api::meta_of(*found).uid() != reference.uid()) found = nullptr;
    return {&resource, std::move(found)};
}

bool OwnerGraph::has_uid(const api::meta::OwnerReference& reference) {
    const auto it = by_kind_.find(group_kind(reference));
    if (it == by_kind_.end()) return false;
    it->second->add_index(kByUid, [](const api::Message& object) {
        return std::vector<std::string>{api::meta_of(object).uid()};
    });
    return it->second->count_by_index(kByUid, reference.uid()) > 0;
}

std::vector<GraphNode> OwnerGraph::cached_dependents(const std::string& uid) const {
    std::vector<GraphNode> out;
    for (const auto& [name, informer] : by_resource_)
        for (auto& object : informer->by_index(kByOwner, uid))
            out.push_back({&informer->resource(), std::move(object)});
    return out;
}

std::size_t OwnerGraph::count_cached_dependents(const api::ResourceInfo& resource,
                                                const std::string& uid) const {
    const auto it = by_resource_.find(resource.qualified());
    return it == by_resource_.end() ? 0 : it->second->count_by_index(kByOwner, uid);
}

base::Task<std::vector<GraphNode>> OwnerGraph::all_dependents(api::ObjectPtr owner) {
    CO_TRY_VOID(aggregated_.check_complete());
    // A dependent may be of a kind whose CRD the cache lacks.
    const auto& definitions = *by_kind_.at("apiextensions.k8s.io/CustomResourceDefinition");
    CO_TRY_VOID(check_followed(definitions));
    if (!definitions.is_watching())
        co_return base::unavailable("the watch of CustomResourceDefinitions is down");
    // Discovery may have found resources that refresh() has not come to watch yet.
    if (!aggregated_.resources().empty()) update_informers();
    const std::string uid = api::meta_of(*owner).uid();
    const std::string ns = api::meta_of(*owner).namespace_();
    std::vector<GraphNode> out;
    std::vector<const api::ResourceInfo*> to_list;
    for (const auto& [name, informer] : by_resource_) {
        if (is_reliable(*informer) || PLANTED("orphan-before-sync"))
            for (auto& object : informer->by_index(kByOwner, uid))
                out.push_back({&informer->resource(), std::move(object)});
        else if (ns.empty() || informer->resource().namespaced)
            to_list.push_back(&informer->resource());
    }
    for (const auto* resource : to_list) {
        api::ListOptions everything;
        const auto listed = co_await client_->list(*resource, ns, everything);
        if (!listed) co_return listed.error().with_context("listing " + resource->qualified());
        for (const auto& object : listed->items)
            if (const auto uids = owner_uids(*object); std::ranges::find(uids, uid) != uids.end())
                out.push_back({resource, object});
    }
    co_return out;
}

}  // namespace controllers
