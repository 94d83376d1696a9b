#pragma once
// Client: the one way to the Kubernetes API for controllers, the scheduler and tools. Two
// implementations: in process (apiserver/local_client.h: nothing is serialized, objects are shared)
// and over HTTP (api/client/http_client.h). A client belongs to one loop, on which its coroutines are
// awaited.
//
// Errors carry a metav1.Status (api/status.h). Every call has a deadline of its own; a write that
// fails with DeadlineExceeded or Unavailable may have happened.

#include <boost/json/value.hpp>
#include <optional>
#include <string>
#include <vector>

#include "api/lease_term.h"
#include "api/object.h"
#include "base/coro.h"
#include "api/client/field_filter.h"

namespace api {

struct ListOptions {
    std::string label_selector;
    std::string field_selector;
    std::int64_t limit = 0;
    std::string continue_token;
    // "" the newest, "0" whatever is there; with a match: "NotOlderThan" or "Exact".
    std::string resource_version;
    std::string resource_version_match;
    // A client that decodes protobuf applies it first. The result says whether it did.
    std::shared_ptr<const FieldFilter> filter;
};

struct List {
    std::vector<ObjectPtr> items;
    std::string resource_version;
    std::string continue_token;
    bool filtered = false;
};

struct WatchOptions {
    std::string label_selector;
    std::string field_selector;
    std::string resource_version;               // events after this one
    std::shared_ptr<const FieldFilter> filter;  // as in ListOptions
};

enum class EventType { kAdded, kModified, kDeleted, kBookmark };

struct WatchEvent {
    EventType type = EventType::kAdded;
    ObjectPtr object;                 // of a bookmark only metadata.resourceVersion is set
    bool initial_events_end = false;  // this bookmark ends the initial events
    bool filtered = false;
};

// Dropping it ends the watch.
class WatchStream {
  public:
    virtual ~WatchStream() = default;
    // The next event; nullopt when the server ended the watch in good order (watch again from the
    // last version). An error with HTTP code 410 means that the version is too old: list again. One
    // caller at a time.
    virtual base::Task<std::optional<WatchEvent>> next() = 0;
    // Ends a pending next(), too, with Cancelled.
    virtual void cancel() = 0;
};

enum class PatchType { kJson, kMerge, kStrategic };

// A server-side apply that takes over conflicting fields.
struct ForcedApply {
    std::string namespace_name;
    std::string name;
    std::string subresource;
    std::string manager;
    std::string body;  // JSON. With a UID, it never creates the object
};

struct DeleteOptions {
    std::optional<std::int64_t> grace_period_seconds;
    std::string propagation_policy;  // "", "Orphan", "Background", "Foreground"
    std::string uid;                 // preconditions, where not empty
    std::string resource_version;
};

class Client {
  public:
    virtual ~Client() = default;

    // Ends the calls that are under way, where it can, and refuses new ones, with Cancelled: for
    // who must stop though nobody answers. What is under way may still happen.
    virtual void give_up() {}
    // What is written from here on is refused once another holds the lease; nothing: whoever does.
    virtual void write_in(std::optional<LeaseTerm>) {}

    virtual base::Task<ObjectPtr> get(const ResourceInfo& resource, std::string namespace_name,
                                      std::string name) = 0;
    // The scale subresource: an autoscaling/v1 Scale.
    virtual base::Task<ObjectPtr> get_scale(const ResourceInfo& resource,
                                            std::string namespace_name, std::string name) = 0;
    // All namespaces when `namespace_name` is empty.
    virtual base::Task<List> list(const ResourceInfo& resource, std::string namespace_name,
                                  ListOptions options) = 0;
    virtual base::Task<std::shared_ptr<WatchStream>> watch(const ResourceInfo& resource,
                                                           std::string namespace_name,
                                                           WatchOptions options) = 0;
    // `object`'s metadata says namespace and name. With a subresource (binding, eviction, …) the
    // object is of that one's kind and `name` is the parent's.
    virtual base::Task<ObjectPtr> create(const ResourceInfo& resource, ObjectPtr object) = 0;
    // As create(), but only the metadata of the result may be read, which saves decoding the rest.
    virtual base::Task<ObjectPtr> create_for_metadata(const ResourceInfo& resource,
                                                      ObjectPtr object) {
        return create(resource, std::move(object));
    }
    virtual base::Task<ObjectPtr> create_sub(const ResourceInfo& resource,
                                             std::string namespace_name, std::string name,
                                             std::string subresource, ObjectPtr object) = 0;
    // A resourceVersion in the object makes it conditional: Conflict (409) when it is not the
    // present one. With the subresource "scale" the object is a Scale, and so is the answer.
    virtual base::Task<ObjectPtr> update(const ResourceInfo& resource, ObjectPtr object,
                                         std::string subresource = {}) = 0;
    virtual base::Task<ObjectPtr> patch(const ResourceInfo& resource, std::string namespace_name,
                                        std::string name, PatchType type, std::string body,
                                        std::string subresource = {}) = 0;
    virtual base::Task<ObjectPtr> apply(const ResourceInfo& resource, ForcedApply what) = 0;
    virtual base::Task<void> remove(const ResourceInfo& resource, std::string namespace_name,
                                    std::string name, DeleteOptions options) = 0;
    virtual base::Task<void> remove_all(const ResourceInfo& resource, std::string namespace_name,
                                        ListOptions which, DeleteOptions options) = 0;
    // What a GET of `path`, which may have a query, answers: of APIs that other servers have, and
    // of which nothing is known here. NotFound (404) for one that nobody has, ServiceUnavailable
    // (503) while its server does not answer.
    virtual base::Task<boost::json::value> get_json(std::string path) = 0;

    // The same by type.
    template <class T>
    base::Task<Ptr<T>> get(std::string namespace_name, std::string name) {
        CO_TRY(ObjectPtr object,
               co_await get(resource_of<T>(), std::move(namespace_name), std::move(name)));
        co_return as<T>(object);
    }
    template <class T>
    base::Task<Ptr<T>> create(std::shared_ptr<T> object) {
        ObjectPtr plain = std::move(object);
        CO_TRY(ObjectPtr made, co_await create(resource_of<T>(), std::move(plain)));
        co_return as<T>(made);
    }
    template <class T>
    base::Task<Ptr<T>> update(std::shared_ptr<T> object) {
        CO_TRY_VOID(check_complete(*object));
        ObjectPtr plain = std::move(object);
        CO_TRY(ObjectPtr made, co_await update(resource_of<T>(), std::move(plain), std::string()));
        co_return as<T>(made);
    }
    template <class T>
    base::Task<Ptr<T>> update_status(std::shared_ptr<T> object) {
        CO_TRY_VOID(check_complete(*object));
        ObjectPtr plain = std::move(object);
        CO_TRY(ObjectPtr made,
               co_await update(resource_of<T>(), std::move(plain), std::string("status")));
        co_return as<T>(made);
    }
    template <class T>
    base::Task<void> remove(std::string namespace_name, std::string name, DeleteOptions options) {
        co_return co_await remove(resource_of<T>(), std::move(namespace_name), std::move(name),
                                  std::move(options));
    }
    // An overload and no default argument, which GCC 12 would destroy twice in a co_await.
    template <class T>
    base::Task<void> remove(std::string namespace_name, std::string name) {
        DeleteOptions options;
        co_return co_await remove(resource_of<T>(), std::move(namespace_name), std::move(name),
                                  std::move(options));
    }
    // Deletes `object`, but not a newer one of the same name: that is a Conflict. It reads `object`
    // before it returns.
    template <class T>
    base::Task<void> remove_exactly(const T& object) {
        DeleteOptions options;
        options.uid = object.metadata().uid();
        return remove<T>(object.metadata().namespace_(), object.metadata().name(),
                         std::move(options));
    }
};

}  // namespace api
