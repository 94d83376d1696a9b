#pragma once
// Informer: a local copy of one resource, kept by list and watch. Handlers are told of each change
// and only enqueue keys. Informers: the shared ones of a process's role, one a resource. Objects
// are immutable and shared. Used on its loop; the client belongs to the same.

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "api/client/client.h"

namespace api {

class ObjectCache;
class WriteBarrier;

// What an informer does to each object before it caches it or shows it to handlers. It never
// returns null, and keeps the type, namespace, name, UID and resourceVersion.
using Transform = std::function<ObjectPtr(ObjectPtr)>;

bool same_labels(const Message& a, const Message& b);

struct InformerOptions {
    std::string namespace_name;  // "" is all
    std::string label_selector;
    std::string field_selector;
    base::Millis first_backoff{200};
    base::Millis max_backoff{10 * 1000};
    std::shared_ptr<const FieldFilter> filter;  // may be null; applied before the transform
    Transform transform;                        // may be empty
    std::int64_t page_size = 500;               // of lists; a relist takes effect in one step
    // If not 0, at most this many objects stay decoded, and only while they are in use: see
    // api/client/object_cache.h for what that requires of readers.
    std::size_t max_decoded = 0;
};

class Informer {
  public:
    using Transform = api::Transform;
    // Values under which an object is found.
    using IndexFunction = std::function<std::vector<std::string>(const Message&)>;
    // `before` is null for a new object, `now` for one that is gone. Called on the loop, after the
    // cache has changed.
    using Handler = std::function<void(const ObjectPtr& before, const ObjectPtr& now)>;

    // The index of the uid of the controlling owner.
    static constexpr std::string_view kByController = "controller";

    Informer(base::Loop& loop, std::shared_ptr<Client> client, const ResourceInfo& resource,
             InformerOptions options = {});
    ~Informer();
    Informer(const Informer&) = delete;
    Informer& operator=(const Informer&) = delete;

    // Any time; an index that exists already stays as it is. What is in the cache is indexed, too.
    void add_index(std::string_view name, IndexFunction function);
    void index_by_controller();
    // A handler added late is told of what is in the cache as new.
    void on_change(Handler handler);
    // A controller's handlers do not see an object that has crashed one of them
    // (base/quarantine.h). This one gets it instead, perhaps without the transform, and does the
    // least that keeps other objects safe.
    void on_quarantined(Handler handler);
    // Assigns the handlers that have no controller yet to this one.
    void assign_handlers(const std::string& controller);
    // The keys of the objects that any handler does not see.
    const std::set<std::string>& quarantined() const { return quarantined_; }

    void start();
    // Ends the watch and waits for it.
    base::Awaitable<void> stop();
    // True once the first list is in the cache and the handlers were told.
    bool has_synced() const { return synced_; }
    // False while the cache gets no updates: between a failed watch and the next one.
    bool is_watching() const { return synced_ && stream_ != nullptr; }
    const ResourceInfo& resource() const { return resource_; }
    // Lists since the start, for tests and metrics.
    int lists() const { return lists_; }

    // Null when there is none. `key` is "namespace/name" or "name".
    ObjectPtr get(const std::string& key) const;
    std::vector<ObjectPtr> list() const;
    std::vector<ObjectPtr> in_namespace(std::string_view namespace_name) const;
    std::vector<ObjectPtr> by_index(std::string_view index, const std::string& value) const;
    std::size_t count_by_index(std::string_view index, const std::string& value) const;
    std::size_t size() const;
    void for_each(const std::function<void(const ObjectPtr&)>& visit) const;
    // For queries that avoid decoding objects.
    const ObjectCache& cache() const { return *cache_; }
    // A controller reports its writes of this resource here.
    WriteBarrier& barrier() { return *barrier_; }

    template <class T>
    Ptr<T> get_as(const std::string& key) const {
        return as<T>(get(key));
    }
    template <class T>
    static std::vector<Ptr<T>> all_as(const std::vector<ObjectPtr>& objects) {
        std::vector<Ptr<T>> out;
        out.reserve(objects.size());
        for (const auto& object : objects)
            out.push_back(as<T>(object));
        return out;
    }

  private:
    struct Subscription {
        Handler handler;
        bool wants_quarantined = false;
        std::string controller;  // may be empty
    };

    base::Awaitable<void> run();
    base::Task<void> list_all();
    base::Task<void> watch_on();
    ObjectPtr transformed(ObjectPtr object, bool filtered) const;
    void put(ObjectPtr object);
    void erase(const std::string& key, const ObjectPtr& last);
    void notify(const ObjectPtr& before, const ObjectPtr& now);

    std::shared_ptr<Client> client_;
    const ResourceInfo& resource_;
    InformerOptions options_;
    base::TaskGroup tasks_;
    std::unique_ptr<ObjectCache> cache_;
    std::unique_ptr<WriteBarrier> barrier_;
    base::Timer pack_timer_;
    std::vector<Subscription> subscriptions_;
    std::set<std::string> quarantined_;
    std::shared_ptr<WatchStream> stream_;
    std::string version_;  // where the next watch begins; "" means that a list is due
    bool started_ = false;
    bool synced_ = false;
    int lists_ = 0;
    base::Millis backoff_{0};
};

class Informers {
  public:
    using OptionsOf = std::function<InformerOptions(const ResourceInfo&)>;

    // Without `options_of`, every informer has the default options.
    Informers(base::Loop& loop, std::shared_ptr<Client> client, OptionsOf options_of = nullptr);
    ~Informers();

    // Replaces the transform in the options. Call it before the informer is first requested.
    void set_transform(const ResourceInfo& resource, Transform transform);

    // For further informers of the same identity.
    const std::shared_ptr<Client>& client() const { return client_; }
    // Made at the first call.
    Informer& of(const ResourceInfo& resource);
    template <class T>
    Informer& of() {
        return of(resource_of<T>());
    }
    // As of(), for a caller that checks has_synced() itself and can work without the cache.
    Informer& optional(const ResourceInfo& resource);

    struct Requested {
        std::vector<const Informer*> required;  // through of()
        std::vector<const Informer*> optional;
    };
    // The informers requested since the last call, each once per list. They live as long as this.
    Requested take_requested() { return std::exchange(requested_, {}); }
    // Calls Informer::assign_handlers() of each.
    void assign_handlers(const std::string& controller);

    void start();
    bool has_synced() const;
    // Returns when all have synced; Cancelled when stopped before.
    base::Task<void> wait_synced();
    base::Awaitable<void> stop();

  private:
    Informer& request(const ResourceInfo& resource, std::vector<const Informer*>* requested);

    base::Loop& loop_;
    std::shared_ptr<Client> client_;
    OptionsOf options_of_;
    std::map<std::string, Transform> transforms_;
    std::map<std::string, std::unique_ptr<Informer>> informers_;
    Requested requested_;
    bool started_ = false;
    bool stopped_ = false;
};

}  // namespace api
