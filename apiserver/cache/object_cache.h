#pragma once
// The watch cache: every stored object of every resource, and the recent changes, fed by one watch
// of the store. Reads, lists and watches of any number of clients are served from here; the store
// is asked only where it stands. Each API loop has its own CacheSet. Only the sequencer's watches
// the store; those of the workers follow it, and share its objects.

#include <absl/container/btree_map.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "apiserver/cache/recent_events.h"
#include "apiserver/cache/scan_results.h"
#include "base/account.h"
#include "base/coro.h"
#include "kvstore/client.h"

namespace apiserver {

// All objects of one storage prefix.
class ObjectCache {
  public:
    // The end of stretch_history(), or the epoch. All API loops share it, because a client may come
    // back on any of them.
    using Stretch = std::shared_ptr<std::atomic<base::SteadyTime>>;

    // `progress`: the revision up to which the owner has called apply().
    explicit ObjectCache(const api::ResourceInfo& resource, const std::int64_t* progress = nullptr)
        : resource_(resource), progress_(progress) {}

    // Who is told of changes. Its owner removes it before it goes.
    class Subscriber {
      public:
        virtual ~Subscriber() = default;
        virtual void on_event(const CacheEventPtr& event) = 0;
        // The content changes without events: a watch is over (410), and derived state is invalid.
        virtual void on_reset() = 0;

      private:
        friend class ObjectCache;
        // The hash of its topic, and the order of subscription.
        std::pair<std::size_t, std::uint64_t> place_;
    };
    // A value as the EncryptingStore returned it.
    struct Undecrypted {
        std::int64_t revision;
        std::string value;
    };
    // Everything but the subscribers. A copy shares the objects.
    struct Content {
        CachedObjects objects;
        // The bound pods, by the hash of their node's name and by key. Comparing the names would
        // cost a cache miss at each step of a lookup.
        absl::btree_map<std::pair<std::size_t, std::string_view>, CachedPtr> by_node;
        std::map<std::string, const char*, std::less<>> undecodable;  // why_undecodable(), by key
        // Those of `undecodable` that could not be decrypted, with their values.
        std::map<std::string, std::shared_ptr<const Undecrypted>, std::less<>> undecrypted;
        RecentEvents recent;
        std::size_t bytes = 0;  // of `objects`, as stored
        bool is_loading = false;
        Stretch stretch = std::make_shared<std::atomic<base::SteadyTime>>();
    };
    // The outcome of decrypting a value of Content::undecrypted.
    struct Recovered {
        std::string key;
        CachedPtr object;  // null if the plaintext cannot be decoded
    };
    // False ends the iteration.
    using Visit = std::function<bool(const CachedPtr&)>;

    const api::ResourceInfo& resource() const { return resource_; }
    // Null when there is none.
    CachedPtr find(std::string_view key) const;
    const CachedObjects& objects() const { return content_.objects; }
    // In key order, those that begin with `prefix` and are not before `from`.
    void for_each(std::string_view prefix, const Visit& f, std::string_view from = {}) const;
    // The same for the pods of one node.
    void for_each_on_node(std::string_view node, std::string_view prefix, const Visit& f,
                          std::string_view from = {}) const;
    // How many for_each() would visit. `prefix` ends in '/'.
    std::size_t count(std::string_view prefix, std::string_view from = {}) const;
    // InternalError, naming the key, if the value stored at `key` cannot be decoded. A `key` that
    // ends in '/' is a prefix. The methods above show the last decodable state of such an object,
    // or nothing: check this before reporting that an object does not exist. They never show an
    // earlier state of an object that cannot be decrypted, because it may be a revoked credential.
    // It includes check_loaded().
    base::Status check_decodable(std::string_view key) const;
    // TooManyRequests while the objects are still being loaded. In a ready CacheSet, that can only
    // be the case for Events.
    base::Status check_loaded() const;
    // False if a value at `key`, which is a prefix if it ends in '/', could not be decrypted.
    bool is_decrypted(std::string_view key = "/") const;
    // check_loaded(), and TooManyRequests unless is_decrypted(), as in kube-apiserver. No watch is
    // open meanwhile, and none resumes across a change that could not be decrypted.
    base::Status check_watchable() const;
    ScanResults& scan_results() { return scan_results_; }

    // The events after `revision`, oldest first; false when some of them are no longer kept.
    // `topic` narrows them as in subscribe().
    bool events_since(std::int64_t revision, std::vector<CacheEventPtr>* out,
                      std::string_view topic = {}) const {
        return content_.recent.since(revision, out, topic);
    }
    // Keeps more events for the next minute, so that a watch that is behind can resume.
    void stretch_history();
    // Subscribers have been told of everything up to this revision.
    std::int64_t progress() const { return progress_ == nullptr ? 0 : *progress_; }
    // `topic` narrows the events that it is told of, to at least those of an object's key, of a
    // namespace's key prefix, or of the pods of a node with that name. An event costs nothing for
    // subscribers to other topics.
    void subscribe(Subscriber* subscriber, std::string_view topic = {});
    // How many subscribers a change to `key` goes to, apart from those of one node's pods.
    std::size_t audience(std::string_view key) const;
    // Also while subscribers are being told of something.
    void unsubscribe(Subscriber* subscriber);

    // The feed's side.
    void load(const CachedPtr& object);
    void set_loading(bool is_loading) { content_.is_loading = is_loading; }
    void load_undecodable(const std::string& key, std::int64_t revision = 0,
                          std::string_view value = {});
    // Each key is in Content::undecrypted. It resets the subscribers.
    void recover(const std::vector<Recovered>& all);
    void loaded(std::int64_t revision) { content_.recent.begin(revision); }
    // After loaded(): what had happened before, in order, and then the revision up to which that is
    // unknown.
    void recall(std::shared_ptr<const kvstore::Event> event) { past_.add(std::move(event)); }
    void recalled(std::int64_t since);
    void clear();
    void reset_subscribers();
    // Returns the change that was sent to the subscribers, or null. A change to or from
    // a value that cannot be decrypted resets them instead.
    CacheEventPtr apply(const kvstore::Event& event);
    // A follower's side: what another cache of the same resource has, and what its apply()
    // returned.
    const Content& content() const { return content_; }
    // Returns the previous content.
    Content assign(Content content);
    void apply(const CacheEventPtr& event);
    void share(const Stretch& stretch) {
        if (content_.stretch != stretch) content_.stretch = stretch;
    }

  private:
    using Place = std::pair<std::size_t, std::uint64_t>;
    void replace(const CachedPtr& previous, const CachedPtr& object);
    void find_subscribers(std::size_t hash, std::vector<Place>* out) const;

    const api::ResourceInfo& resource_;
    Content content_;
    ScanResults scan_results_;
    PastEvents past_;  // empty but between loaded() and recalled()
    const std::int64_t* progress_;
    absl::btree_map<Place, Subscriber*> subscribers_;
    std::uint64_t subscriptions_ = 0;
};

// All caches and the watch that feeds them.
class CacheSet {
  public:
    static constexpr std::size_t kMaxBacklogBytes = 64 << 20;

    // With a `sequencer`, which outlives it, this is a follower and is not started.
    CacheSet(base::Loop& loop, kvstore::Client& store, CacheSet* sequencer = nullptr);
    ~CacheSet();
    CacheSet(const CacheSet&) = delete;
    CacheSet& operator=(const CacheSet&) = delete;

    base::Loop& loop() { return loop_; }
    // Starts the feed: loads everything, then watches; after trouble it loads again. A value that
    // cannot be decrypted affects only its own cache, and is retried with back-off.
    // `followers` get every change in order, on their own loops, until stop() has returned. One
    // with a backlog above kMaxBacklogBytes is reset instead, and gets the content again.
    void start(std::vector<CacheSet*> followers = {});
    base::Awaitable<void> stop();
    // Loading that continues after ready() takes its turns on `account`.
    void set_background_account(base::AccountPtr account) { background_ = std::move(account); }

    // CHECKs that the resource is stored. Custom resources are cached whether or not their CRD
    // exists: it may arrive later than they do, or be created again.
    ObjectCache& of(const api::ResourceInfo& resource);
    // Loaded, and told of every revision up to this one. During a reload the caches keep their
    // previous content, so that a request in progress never finds them empty or half loaded.
    bool ready() const { return ready_; }
    std::int64_t revision() const { return revision_; }
    // Whether any cache has a value that could not be decrypted. Constant time.
    bool has_undecrypted() const { return has_undecrypted_; }
    // Whether all built-in resources have been loaded and decrypted at some time since the start.
    bool has_synced() const { return (sequencer_ != nullptr ? sequencer_ : this)->has_synced_; }

    // Returns once the caches hold everything that was acknowledged before the call. Unavailable
    // after `timeout`.
    base::Task<std::int64_t> wait_fresh(base::Millis timeout = base::Millis(10'000));
    // Returns once the caches stand at `revision` or later; Unavailable (a timeout) otherwise.
    base::Task<void> wait_for(std::int64_t revision, base::Millis timeout);

    // These make the workers of a process look like one server: a request on one worker is
    // authorized, admitted and routed with everything that a client has heard from another.
    // Any thread: a write to /registry/ at this revision is about to be acknowledged.
    void announce(std::int64_t revision);
    // Whether this follower lacks something that was announced, or that another has applied.
    bool lags() const;
    // Returns when it has what it lacks now. Unavailable if that takes too long.
    base::Task<void> catch_up();

  private:
    static constexpr std::string_view kRoot = "/registry/";
    struct Change {
        std::shared_ptr<const kvstore::Event> source;
        CacheEventPtr event;  // what the sequencer made of it; may be null
        ObjectCache::Stretch stretch;  // for a cache that was created after the load
    };
    struct Follower {
        CacheSet* caches;
        bool is_attached = false;  // it has been sent the content, and every change since
    };
    void reset();
    void detach(Follower* follower);
    // When all caches have the content of revision `at`.
    void become_ready(std::int64_t at);
    // Where the next content of `cache` is built.
    ObjectCache& staged(const ObjectCache& cache);
    // Sends the content to each detached follower, as soon as that has worked off its backlog.
    void attach_followers();
    void publish(std::vector<Change> changes, std::int64_t revision);
    base::Awaitable<bool> reach(std::int64_t revision, base::Millis timeout);
    base::Awaitable<void> feed();
    base::Task<void> load_and_watch();
    // Applies the datastore's changes until the watch ends.
    base::Task<void> follow();
    // Returns the revision that it has loaded. In a large cluster, most objects are Events, which
    // no other request needs. It leaves those to load_events_late().
    base::Task<std::int64_t> load();
    // Runs beside follow(), and retries until the watch ends.
    base::Task<void> load_events_late(std::int64_t at);
    base::Task<void> load_events(std::int64_t at);
    // Key ranges, by their first key and their end.
    using Pages = std::deque<std::pair<std::string, std::string>>;
    // Adds the pages of a key range to `out`, and returns the datastore's revision.
    base::Task<std::int64_t> plan_pages(std::string_view begin, std::string_view end, Pages* out);
    // Loads them as of revision `at`.
    base::Task<void> load_pages(Pages pages, std::int64_t at);
    base::Task<void> read_pages(Pages* pages, std::int64_t at);
    // Reads what happened before `at`, where the caches stand, so that watches go on from there
    // after this process was started anew. As much as the store has and the caches keep.
    base::Task<void> recall(std::int64_t at);
    base::Task<void> recall_since(std::int64_t since, std::int64_t at);
    // Call it when the set of undecrypted values may have changed. In the sequencer, it starts
    // retry_decryption().
    void note_undecrypted();
    // Runs until no cache has an undecrypted value.
    base::Awaitable<void> retry_decryption();
    // One round for one cache. It begins after the key `*cursor`, and leaves there where the next
    // round continues. Returns the last failure.
    base::Task<void> decrypt_some(ObjectCache* cache, std::string* cursor);
    ObjectCache* cache_of_key(std::string_view key);
    ObjectCache& cache_at(std::string_view prefix);
    void advance(std::int64_t revision);

    base::Loop& loop_;
    kvstore::Client& store_;
    CacheSet* const sequencer_;
    std::vector<Follower> followers_;
    base::Timer attach_timer_{loop_};
    // Of a follower: what the sequencer has posted to it, and it has not run yet.
    std::atomic<std::size_t> backlog_bytes_ = 0;
    std::atomic<int> posted_resets_ = 0;
    std::atomic<std::int64_t> announced_ = 0;  // of the sequencer
    base::TaskGroup tasks_;
    std::map<std::string, std::unique_ptr<ObjectCache>, std::less<>>
        caches_;  // by prefix with '/' at its end
    // A short way to those of them that each write asks for.
    std::unordered_map<const api::ResourceInfo*, ObjectCache*> built_in_;
    // What custom objects are as long as nobody asks for a version of them, by the same prefix.
    std::map<std::string, api::ResourceInfo, std::less<>> custom_;
    std::map<const ObjectCache*, ObjectCache> staged_;  // empty while it is ready
    // What happened after it is in the caches' events.
    std::int64_t known_since_ = 0;
    std::shared_ptr<kvstore::Watcher> watcher_;
    struct Waiter {
        std::int64_t revision;
        std::uint64_t id;
        auto operator<=>(const Waiter&) const = default;
    };
    std::map<Waiter, base::UniqueFunction<void(bool)>> waiters_;
    std::uint64_t next_waiter_ = 0;
    bool ready_ = false;
    base::AccountPtr background_;
    bool has_undecrypted_ = false;
    bool is_retrying_decryption_ = false;
    std::atomic<bool> has_synced_ = false;  // of the sequencer
    bool watch_has_ended_ = false;
    // The changes to Events since the revision that is being loaded.
    std::vector<std::shared_ptr<const kvstore::Event>> late_changes_;
    std::int64_t revision_ = 0;
};

}  // namespace apiserver
