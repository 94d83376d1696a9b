#include "controllers/housekeeping/garbage_collector.h"

#include <algorithm>
#include <set>

#include "api/status.h"
#include "api/util.h"
#include "base/log.h"
#include "base/lru_cache.h"
#include "base/planted_cluster.h"
#include "api/client/batch.h"
#include "controllers/housekeeping/owner_graph.h"
#include "controllers/patches.h"
#include "controllers/selector_index.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

constexpr int kWorkers = 20;
constexpr const char* kForeground = "foregroundDeletion";
constexpr const char* kOrphan = "orphan";
// For the owners that are known to be gone.
constexpr std::size_t kGoneBytes = 4 << 20;
// Queue keys that name no object.
constexpr const char* kDiscoveryKey = "discovery";
constexpr const char* kLateSyncKey = "late sync";
constexpr base::Millis kDiscoveryPeriod{30'000};
constexpr base::Millis kSyncPollPeriod{500};
// For an owner whose dependents cannot be listed, or were found only by a live list.
constexpr base::Millis kOwnerRetryPeriod{5'000};
constexpr std::chrono::seconds kForegroundTimeout{30};
constexpr int kFailuresBeforeEvent = 5;

bool deletes_dependents(const api::Message& object) {
    return api::is_deleting(object) && api::has_finalizer(object, kForeground);
}
bool blocks_owners(const api::Message& object) {
    const auto& owners = api::meta_of(object).ownerreferences();
    return std::any_of(owners.begin(), owners.end(),
                       [](const auto& owner) { return owner.blockownerdeletion(); });
}
// Most changes are of the status: they are nothing to owners and dependents.
bool is_nothing_new(const api::Message& before, const api::Message& now) {
    const auto& a = api::meta_of(before).ownerreferences();
    const auto& b = api::meta_of(now).ownerreferences();
    return !api::is_deleting(now) &&
           std::equal(a.begin(), a.end(), b.begin(), b.end(), [](const auto& x, const auto& y) {
               return x.uid() == y.uid() && x.blockownerdeletion() == y.blockownerdeletion();
           });
}
bool orphans_dependents(const api::Message& object) {
    return api::is_deleting(object) && api::has_finalizer(object, kOrphan);
}

// A tenant chooses what its owner references say, so a UID alone does not identify an owner.
std::string owner_identity(const std::string& kind, const std::string& key,
                           const std::string& uid) {
    return fmt::format("{} {} {}", uid, kind, key);
}

// A 404 also means that the resource is not served, which says nothing about the object.
bool is_object_missing(const base::Error& error) {
    return api::is_not_found(error) && error.message != api::no_such_path().message;
}

bool has_blocking_dependent(const api::Message& owner, const std::vector<GraphNode>& dependents) {
    const auto& meta = api::meta_of(owner);
    for (const auto& dependent : dependents) {
        const auto& other = api::meta_of(*dependent.object);
        if (!meta.namespace_().empty() && other.namespace_() != meta.namespace_()) continue;
        for (const auto& reference : other.ownerreferences())
            if (reference.uid() == meta.uid() && reference.blockownerdeletion()) return true;
    }
    return false;
}

class GarbageCollector final : public api::Controller {
  public:
    GarbageCollector(base::Loop& loop, std::shared_ptr<api::Client> client,
                     api::Informers& informers, api::EventRecorder& events)
        : Controller("garbage-collector", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          graph_(loop, client_, informers) {
        queue().add(kDiscoveryKey);
        OwnerGraph::Handlers handlers;
        handlers.on_change = [this](const auto& resource, const auto& before, const auto& now) {
            on_change(resource, before, now);
        };
        handlers.on_resources_changed = [this] { queue().add(kDiscoveryKey); };
        handlers.on_unwatched = [this](const GraphNode& node) { wake_owners(node); };
        graph_.watch(std::move(handlers));
    }

    base::Awaitable<void> stop() override {
        co_await Controller::stop();
        co_await graph_.stop();
    }

  private:
    enum class Owner { kSolid, kGone, kWaiting };

    void note_gone(std::string identity) { gone_.put(std::move(identity), true, 0); }
    static std::string queue_key(const GraphNode& node) {
        return node.resource->qualified() + " " + api::key_of(*node.object);
    }
    void enqueue(const std::vector<GraphNode>& nodes) {
        for (const auto& node : nodes)
            queue().add(queue_key(node));
    }

    void on_change(const api::ResourceInfo& resource, const api::ObjectPtr& before,
                   const api::ObjectPtr& now) {
        const GraphNode node{&resource, now != nullptr ? now : before};
        const auto& object = *node.object;
        const auto& meta = api::meta_of(object);
        if (now == nullptr) {
            const auto dependents = graph_.cached_dependents(meta.uid());
            if (!dependents.empty())
                note_gone(owner_identity(group_kind(resource), api::key_of(object), meta.uid()));
            enqueue(dependents);
            wake_owners(node);
            return;
        }
        if (before != nullptr && is_nothing_new(*before, object)) return;
        if (deletes_dependents(object) || orphans_dependents(object)) {
            queue().add(queue_key(node));
            enqueue(graph_.cached_dependents(meta.uid()));
        }
        if (before != nullptr) wake_owners({&resource, before});
        for (const auto& reference : meta.ownerreferences()) {
            const auto owner = graph_.owner(reference, meta.namespace_()).object;
            if (owner == nullptr || api::is_deleting(*owner)) {
                queue().add(queue_key(node));
                break;
            }
        }
    }

    // Owners that wait for this one to go.
    void wake_owners(const GraphNode& node) {
        const auto& meta = api::meta_of(*node.object);
        for (const auto& reference : meta.ownerreferences()) {
            const auto owner = graph_.owner(reference, meta.namespace_());
            if (owner.object == nullptr || !deletes_dependents(*owner.object)) continue;
            // Each look at it is one at all of its dependents.
            const auto left = graph_.count_cached_dependents(*node.resource, reference.uid());
            queue().add_batched(queue_key(owner), left, 20);
        }
    }

    base::Task<void> reconcile(std::string key) override {
        if (key == kDiscoveryKey) {
            queue().add_after(key, kDiscoveryPeriod);
            auto refreshed = co_await graph_.refresh();
            queue().add_after(kLateSyncKey, kSyncPollPeriod);
            co_return refreshed;
        }
        if (key == kLateSyncKey) {
            enqueue(graph_.take_late_dependents());
            if (graph_.has_unsynced()) queue().add_after(key, kSyncPollPeriod);
            co_return base::Status();
        }
        const auto space = key.find(' ');
        const GraphNode node = graph_.find(key.substr(0, space), key.substr(space + 1));
        const auto object = node.object;
        if (object == nullptr) co_return base::Status();
        if (orphans_dependents(*object)) co_return co_await orphan(node);
        if (deletes_dependents(*object)) co_return co_await finish_foreground(node);
        if (api::is_deleting(*object) || api::meta_of(*object).ownerreferences().empty())
            co_return base::Status();
        co_return co_await judge(node);
    }

    base::Task<void> judge(GraphNode node) {
        const auto& meta = api::meta_of(*node.object);
        std::set<std::string> unneeded;
        bool solid = false;
        bool waiting = false;
        for (const auto& reference : meta.ownerreferences()) {
            CO_TRY(const auto state, co_await look(reference, node));
            solid = solid || state == Owner::kSolid;
            waiting = waiting || state == Owner::kWaiting;
            if (state != Owner::kSolid) unneeded.insert(reference.uid());
        }
        if (unneeded.empty()) co_return base::Status();
        // An aggregated API server may ignore the preconditions that guard against a stale object.
        // This read must follow those of the owners: orphaning edits the object before they go.
        if (node.resource->storage_prefix.empty()) {
            const auto live = co_await client_->get(*node.resource, meta.namespace_(), meta.name());
            if (!live && !is_object_missing(live.error())) co_return live.error();
            if (!live || api::is_deleting(**live)) co_return base::Status();
            const GraphNode fresh{node.resource, *live};
            if (!is_nothing_new(*node.object, **live)) co_return co_await judge(fresh);
            node = fresh;
        }
        if (solid) co_return co_await drop_references(node, std::move(unneeded));
        co_return co_await collect(node, waiting);
    }

    // Deletes an object that has no solid owner. `waiting`: an owner waits for that.
    base::Task<void> collect(GraphNode node, bool waiting) {
        const auto& meta = api::meta_of(*node.object);
        const auto dependents = graph_.cached_dependents(meta.uid());
        const bool circle = std::ranges::any_of(dependents, [](const auto& dependent) {
            return deletes_dependents(*dependent.object);
        });
        // Its dependent waits for it already, perhaps in a circle: somebody has to give way. The
        // change brings it here again.
        if (waiting && circle && blocks_owners(*node.object))
            co_return co_await stop_blocking(node);
        api::DeleteOptions options;
        options.uid = meta.uid();
        options.resource_version = meta.resourceversion();
        options.propagation_policy = waiting && !dependents.empty()                  ? "Foreground"
                                     : api::has_finalizer(*node.object, kOrphan)     ? "Orphan"
                                     : api::has_finalizer(*node.object, kForeground) ? "Foreground"
                                                                                     : "Background";
        auto removed = co_await client_->remove(*node.resource, meta.namespace_(), meta.name(),
                                                std::move(options));
        if (!removed && !is_object_missing(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    // An owner is looked for in the dependent's namespace only: who names one elsewhere is told.
    void tell_misplaced(const api::meta::OwnerReference& owner, const GraphNode& dependent) {
        const auto& ns = api::meta_of(*dependent.object).namespace_();
        events_.warning(
            *dependent.object, "OwnerRefInvalidNamespace",
            fmt::format("ownerRef [{}/{}, namespace: {}, name: {}, uid: {}] does not "
                        "exist in namespace \"{}\"",
                        owner.apiversion(), owner.kind(), ns, owner.name(), owner.uid(), ns),
            dependent.resource);
    }

    base::Task<Owner> look(api::meta::OwnerReference reference, GraphNode dependent) {
        const std::string ns = api::meta_of(*dependent.object).namespace_();
        const auto identity = [&](const std::string& in) {
            return owner_identity(group_kind(reference), api::key_of(in, reference.name()),
                                  reference.uid());
        };
        GraphNode owner = graph_.owner(reference, ns);
        if (owner.object == nullptr) {
            if (gone_.find(identity(ns)) || gone_.find(identity(""))) co_return Owner::kGone;
            // An owner of an unknown kind may well exist.
            if (owner.resource == nullptr) co_return Owner::kSolid;
            // An owner in a namespace for an object in none: nobody can say which is meant.
            if (owner.resource->namespaced && ns.empty()) {
                tell_misplaced(reference, dependent);
                co_return Owner::kSolid;
            }
            if (PLANTED("owner-from-cache")) co_return Owner::kGone;
            const std::string where = owner.resource->namespaced ? ns : "";
            auto live = co_await client_->get(*owner.resource, where, reference.name());
            if (!live && !is_object_missing(live.error())) co_return live.error();
            if (!live || api::meta_of(**live).uid() != reference.uid()) {
                if (graph_.has_uid(reference))
                    tell_misplaced(reference, dependent);
                else
                    note_gone(identity(where));
                co_return Owner::kGone;
            }
            owner.object = *live;
            recheck_uncached(queue(), queue_key(dependent));
        }
        co_return deletes_dependents(*owner.object) ? Owner::kWaiting : Owner::kSolid;
    }

    base::Task<void> drop_references(GraphNode node, std::set<std::string> uids) {
        auto next = api::clone(*node.object);
        auto* owners = api::mutable_meta(next.get())->mutable_ownerreferences();
        for (int i = owners->size() - 1; i >= 0; --i)
            if (uids.count(owners->Get(i).uid()) != 0) owners->DeleteSubrange(i, 1);
        return write(node.resource, std::move(next));
    }

    base::Task<void> stop_blocking(GraphNode node) {
        auto next = api::clone(*node.object);
        for (auto& owner : *api::mutable_meta(next.get())->mutable_ownerreferences())
            owner.set_blockownerdeletion(false);
        return write(node.resource, std::move(next));
    }

    base::Task<void> drop_finalizer(GraphNode node, std::string_view name) {
        auto next = api::clone(*node.object);
        api::remove_finalizer(next.get(), name);
        return write(node.resource, std::move(next));
    }

    base::Task<void> write(const api::ResourceInfo* resource,
                           std::unique_ptr<api::Message> changed) {
        const auto written = co_await patch_owners_and_finalizers(client_, *resource, *changed);
        if (!written && !is_object_missing(written.error())) co_return written.error();
        co_return base::Status();
    }

    base::Task<std::vector<GraphNode>> all_dependents(GraphNode owner) {
        auto found = co_await graph_.all_dependents(owner.object);
        if (found) co_return found;
        queue().add_after(queue_key(owner), kOwnerRetryPeriod);
        if (queue().failures(queue_key(owner)) >= kFailuresBeforeEvent)
            events_.warning(
                *owner.object, "DependentsUnknown",
                "Deletion is blocked until all dependents can be listed: " + found.error().message,
                owner.resource);
        co_return found;
    }

    base::Task<void> orphan(GraphNode owner) {
        std::set<std::string> uids;
        uids.insert(api::meta_of(*owner.object).uid());
        CO_TRY(const auto dependents, co_await all_dependents(owner));
        for (std::size_t i = 0; i < dependents.size();) {
            std::vector<base::Task<void>> some;
            for (; i < dependents.size() && some.size() < api::kWritesAtOnce; ++i)
                some.push_back(drop_references(dependents[i], uids));
            const auto results = co_await api::run_all(std::move(some));
            for (const auto& result : results)
                if (!result) co_return result.error();
        }
        co_return co_await drop_finalizer(owner, kOrphan);
    }

    base::Task<void> finish_foreground(GraphNode owner) {
        const auto cached = graph_.cached_dependents(api::meta_of(*owner.object).uid());
        for (const auto& dependent : cached)
            if (!api::is_deleting(*dependent.object)) queue().add(queue_key(dependent));
        if (has_blocking_dependent(*owner.object, cached)) co_return base::Status();
        const auto dependents = co_await all_dependents(owner);
        // Unlike orphaning, this loses nothing: a dependent that it misses is collected later.
        const auto began = api::from_time(api::meta_of(*owner.object).deletiontimestamp());
        if (!dependents && api::wall_now() < began + kForegroundTimeout)
            co_return dependents.error();
        if (!dependents || !has_blocking_dependent(*owner.object, *dependents))
            co_return co_await drop_finalizer(owner, kForeground);
        queue().add_after(queue_key(owner), kOwnerRetryPeriod);
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    OwnerGraph graph_;
    base::LruCache<bool> gone_{kGoneBytes};  // owner_identity()
};

}  // namespace

std::unique_ptr<api::Controller> make_garbage_collector(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        api::EventRecorder& events) {
    return std::make_unique<GarbageCollector>(loop, std::move(client), informers, events);
}

}  // namespace controllers
