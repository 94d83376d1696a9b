#pragma once
// Registry: reads and writes of objects with all that Kubernetes promises about them: names and
// uids, generations, conflicts on resourceVersion, finalizers and graceful deletion, admission,
// validation. HTTP handlers and the in-process client both end here. Objects come and go in the
// version of the resource that is asked for; inside, they are what is stored. API loop; errors
// carry a metav1.Status.

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/object.h"
#include "apiserver/request/user.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/defaults.h"
#include "apiserver/registry/key_queues.h"
#include "api/client/client.h"
#include "kvstore/client.h"

namespace net {
class Exchange;
}

namespace apiserver {

class Admission;
class Authorizer;
class CelRunner;
class Converter;
class SchemaPin;
namespace audit {
class Trail;
}

// On whose behalf, and how, something is written.
struct WriteContext {
    User user;
    bool dry_run = false;
    // Who owns in managedFields what is written ("kubectl-create").
    std::string manager;
    // The object comes with the managedFields that server-side apply gave it.
    bool applied = false;
    // Nothing is written when this is over.
    std::optional<api::LeaseTerm> term = std::nullopt;
    // Warnings for the client, as they come up.
    std::vector<std::string>* warnings = nullptr;
    // Null when the request is in no audit log.
    audit::Trail* trail = nullptr;
    // The time spent in admission webhooks is added to this, unless it is null.
    std::chrono::nanoseconds* webhook_time = nullptr;
    // Each admission webhook call is appended to this, unless it is null.
    std::vector<std::pair<std::string, std::chrono::nanoseconds>>* webhook_calls = nullptr;
    // The HTTP request, whose trace context webhooks get. Null if there is none.
    const net::Exchange* exchange = nullptr;
    std::string_view traceparent = {};  // of its span, if it is sampled
    // For a caller that needs the written object only as a protobuf envelope. create() and update()
    // may then put that here and return null, which saves encoding the object a second time.
    std::string* envelope = nullptr;
    // The update's transform neither reads nor changes the spec, and may be called without it.
    bool ignores_spec = false;
    // The API server itself writes. No credential gives this, whatever its user name.
    bool is_own = false;
    // As upstream, repeated owner references in a patch are dropped only after admission.
    bool is_patch = false;
    // Of a create: the result of kinds::owned_empty_lists().
    std::string empty_lists;
    // Of an update of a built-in kind: it fails with AlreadyExists if any of these keys exists.
    std::vector<std::string> absent_keys;

    // Of what the API server writes by itself.
    static WriteContext own();
};

struct RemoveOptions {
    api::DeleteOptions options;
    bool dry_run = false;
};

struct Removed {
    api::ObjectPtr object;    // its last state
    bool immediately = true;  // gone; false: marked, and waiting for its grace or its finalizers
};

class Registry {
  public:
    // The registries of a process share the queues and the threads of the `sequencer`'s.
    Registry(kvstore::Client& store, CacheSet& caches, const Registry* sequencer = nullptr);
    ~Registry();

    CacheSet& caches() { return caches_; }
    kvstore::Client& store() { return store_; }
    Admission& admission() { return *admission_; }
    const Authorizer& authorizer() const { return *authorizer_; }
    Authorizer& authorizer() { return *authorizer_; }
    // How long Events are kept after their last write. 0: for ever.
    void set_event_ttl(base::Millis ttl) { event_ttl_ = ttl; }
    Converter& converter() { return *converter_; }
    CelRunner& cel() { return *cel_; }

    // The object as of now (not older than any write acknowledged before the call). NotFound.
    base::Task<CachedPtr> get(const api::ResourceInfo& resource, std::string namespace_name,
                              std::string name);

    // The same as the cache has it, in the stored version. It is as recent as the caller's last
    // get().
    base::Result<CachedPtr> get_cached(const api::ResourceInfo& resource,
                                       std::string_view namespace_name, std::string_view name);

    // The datastore's value at this storage key. Null if there is none.
    base::Task<CachedPtr> read_store(const api::ResourceInfo& resource, std::string key);

    // Stores a new object. `object` is completed: name, uid, defaults, what admission adds.
    base::Task<api::ObjectPtr> create(const api::ResourceInfo& resource, std::string namespace_name,
                                      std::unique_ptr<api::Message> object, WriteContext context);

    // Answers the object that shall replace `current`. May be called again when somebody else wrote
    // meanwhile.
    using Transform =
        std::function<base::Result<std::unique_ptr<api::Message>>(const api::Message& current)>;
    // A resourceVersion in what `transform` answers must be the present one (Conflict).
    // `subresource`: "", "status", ….
    base::Task<api::ObjectPtr> update(const api::ResourceInfo& resource, std::string namespace_name,
                                      std::string name, std::string subresource,
                                      Transform transform, WriteContext context);
    // The server's own update of a status that many requests change at once, such as a quota's.
    // Concurrent calls for one object, on any worker, share a transaction. So `transform` may run
    // on another thread, and gets what the earlier ones made. Its error fails only this call.
    // AlreadyExists if the storage key `absent_key`, which may be empty, exists. `resource` is a
    // built-in one in its stored version.
    base::Task<void> update_status_shared(const api::ResourceInfo& resource,
                                          std::string namespace_name, std::string name,
                                          Transform transform, std::string absent_key = {});

    base::Task<Removed> remove(const api::ResourceInfo& resource, std::string namespace_name,
                               std::string name, RemoveOptions options, WriteContext context);
    // Deletes a value that cannot be decoded or decrypted, without admission or finalizers.
    // Conflict if it can be read. A failure of a KMS plugin is returned, and deletes nothing.
    base::Task<void> remove_corrupt(const api::ResourceInfo& resource, std::string namespace_name,
                                    std::string name, WriteContext context);

  private:
    class Write;

    // The same in the stored version. `asked` is what was asked for: errors name it.
    base::Task<api::ObjectPtr> create_stored(const api::ResourceInfo* resource,
                                             const api::ResourceInfo* asked,
                                             std::string namespace_name,
                                             std::unique_ptr<api::Message> object,
                                             WriteContext context);
    // `turn`, unless it is null, is the caller's for the object's key.
    base::Task<api::ObjectPtr> update_stored(const api::ResourceInfo* resource,
                                             const api::ResourceInfo* asked,
                                             std::string namespace_name, std::string name,
                                             std::string subresource, Transform transform,
                                             WriteContext context, KeyQueues::Turn* turn = nullptr);
    base::Task<Removed> remove_stored(const api::ResourceInfo& resource,
                                      const api::ResourceInfo& asked, std::string namespace_name,
                                      std::string name, RemoveOptions options,
                                      WriteContext context);
    struct Removal;
    // Nullopt if the object has changed.
    base::Task<std::optional<Removed>> try_remove(Removal* removal);
    base::Awaitable<api::ObjectPtr> last_seen(CachedPtr current, const api::ResourceInfo& asked);
    // Carries `txn` out if the key is at `at_revision` (0: not there). Answers its own revision, or
    // nullopt when something else is there; `found` is then what.
    base::Task<std::optional<std::int64_t>> commit(const api::ResourceInfo& resource,
                                                   std::string key, etcdserverpb::TxnRequest txn,
                                                   std::int64_t at_revision,
                                                   std::optional<api::LeaseTerm> term,
                                                   CachedPtr* found);
    // As put(), and conditional on `schema`, which is from before the object was defaulted.
    base::Task<std::optional<std::int64_t>> write(const api::ResourceInfo& resource,
                                                  std::string key, std::string value,
                                                  etcdserverpb::TxnRequest txn,
                                                  std::int64_t at_revision, const SchemaPin* schema,
                                                  std::optional<api::LeaseTerm> term,
                                                  CachedPtr* found);
    // Adds the put to `txn`, and commits that.
    base::Task<std::optional<std::int64_t>> put(const api::ResourceInfo& resource, std::string key,
                                                std::string value, etcdserverpb::TxnRequest txn,
                                                std::int64_t at_revision,
                                                std::optional<api::LeaseTerm> term,
                                                CachedPtr* found);
    // `held`: keys that go with it.
    base::Task<bool> erase(const api::ResourceInfo& resource, std::string key,
                           std::int64_t at_revision, std::set<std::string> held,
                           std::optional<api::LeaseTerm> term, CachedPtr* found);
    base::Task<std::int64_t> event_lease();

    kvstore::Client& store_;
    CacheSet& caches_;
    std::shared_ptr<KeyQueues> queues_;
    std::shared_ptr<CelRunner> cel_;
    std::unique_ptr<Authorizer> authorizer_;
    std::unique_ptr<Converter> converter_;
    std::unique_ptr<Admission> admission_;
    std::optional<bool> has_atomic_txns_;  // unlike kine
    // kube-apiserver's. Until it is seen, transactions on node ports require that there is none.
    bool has_port_bitmap_ = false;
    // Consecutive Events share a lease, because each lease costs a grant and a revocation.
    std::int64_t lease_id_ = 0;
    std::size_t events_written_ = 0;
    base::SteadyTime lease_renew_at_{};
    base::Millis event_ttl_ = kDefaultEventTtl;
};

}  // namespace apiserver
