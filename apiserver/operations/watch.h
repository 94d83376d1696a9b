#pragma once
// A client's watch: the initial state or what happened since its version, then every change that it
// selects, with bookmarks. Serves the HTTP stream and the in-process client alike. API loop.

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <vector>

#include "apiserver/cache/object_cache.h"
#include "apiserver/operations/scan.h"
#include "apiserver/operations/watch_set.h"

namespace apiserver {

struct WatchItem {
    enum class Type { kAdded, kModified, kDeleted, kBookmark };
    Type type = Type::kAdded;
    CachedPtr object;           // null for a bookmark
    std::int64_t revision = 0;  // of a bookmark
    bool initial_events_end = false;
    // Of one that had to wait: what other watchers make of the object meanwhile is not made again.
    Cached::Kept kept;
    // Of a change that the selection can judge only after conversion: what was there before.
    CachedPtr previous;
};

// A cluster has hundreds of thousands, nearly all idle. So an idle one has no timer, coroutine or
// buffer of its own.
class CacheWatch final : public ObjectCache::Subscriber,
                         public std::enable_shared_from_this<CacheWatch> {
  public:
    struct Options {
        Selection selection;
        // In whose version objects are shown; null: as they are stored.
        const api::ResourceInfo* resource = nullptr;
        // Where a webhook converts them to that: has it asked, so that Cached::in_version() knows.
        std::function<base::Task<void>(std::vector<CachedPtr>)> convert;
        // 0: from the state as it is, as synthetic ADDED events.
        std::int64_t since = 0;
        // The whole state first, then a bookmark that says so.
        bool initial_events = false;
        bool bookmarks = false;
        // It is not cancelled when the definition of a custom `resource` changes.
        bool survives_redefinition = false;
        // It gets each event immediately, however many other watches get it too.
        bool is_urgent = false;
        // Watches with the same number get their bookmarks together, so that those of one client
        // share a packet.
        std::size_t bookmark_group = 0;
        // After this it is cancelled. 0: never.
        base::Millis timeout{0};
    };
    // Expired (410) when what happened since is no longer kept.
    static base::Result<std::shared_ptr<CacheWatch>> open(WatchSet& set, ObjectCache& cache,
                                                          std::int64_t revision, Options options);
    ~CacheWatch() override;

    const Options& options() const { return options_; }
    // Behind what is queued.
    void add_bookmark();

    // The next item. Nullopt when the watch is over: `ended()` says why. One caller at a time.
    base::Awaitable<std::optional<WatchItem>> next();
    // The next item, if it is ready.
    std::optional<WatchItem> take();
    // Makes items ready when take() has returned none although has_items(): finishes selecting the
    // initial state, or has objects converted.
    base::Awaitable<void> prepare();
    bool has_items() const { return !queue_.empty() || scan_ || state_left() > 0; }
    // Whether next() would wait.
    bool is_idle() const { return !has_items() && !over_; }
    // Whether items remain from before it was opened.
    bool is_starting() const { return initial_ > 0 || scan_ || state_left() > 0; }
    // The memory that its items keep. Other watches may share most of it.
    std::size_t backlog_bytes() const;
    // Instead of next(), while it is idle: `wake` is called once, when it no longer is. It must
    // not destroy the watch.
    void when_ready(base::UniqueFunction<void(int)> wake) { waiting_ = std::move(wake); }
    // While somebody waits, a new item is first offered to `reader`, which says whether it took
    // it: that is cheaper than waking a coroutine for each. It must not end the watch. Null: to
    // nobody.
    using Reader = std::function<bool(const WatchItem&)>;
    void offer_to(Reader reader) { reader_ = std::move(reader); }
    // Ends a pending next(), too.
    void cancel();
    // For a shutdown. An idle watch ends with a bookmark, from which its client can resume on
    // another server or after a restart. Any other is cancelled.
    void hand_over();
    // Drops its backlog and ends it. The client can resume from the last event that it got, so this
    // is an error only while the initial state is incomplete.
    void cut_off();
    // `f` is called when it ends, and must not destroy it.
    void on_end(base::UniqueFunction<void()> f) { on_end_ = std::move(f); }
    // Why it is over; OK for cancel().
    const base::Status& ended() const { return ended_; }

    void on_event(const CacheEventPtr& event) override;
    void on_reset() override;

  private:
    friend class WatchSet;
    CacheWatch(WatchSet& set, ObjectCache& cache, Options options);
    // Whether its client is another program than this server's controllers and scheduler.
    bool is_remote() const { return options_.bookmark_group != 0 && !options_.is_urgent; }
    // When the next bookmark or the timeout after `now` is due.
    base::SteadyTime next_due(base::SteadyTime now) const;
    // Offers what was deferred, and wakes the reader for the rest.
    void deliver();
    void drop_front();
    void drop_backlog();
    std::size_t state_left() const { return state_.size() - state_taken_; }
    void take_scanned_state();
    // Moves the next objects of the initial state to the front of the queue.
    void stage_state();
    bool is_behind() const;
    void check_lag();
    // Whether the selection matches before and after the change.
    std::pair<bool, bool> match(const CacheEventPtr& event) const;
    std::optional<WatchItem> select(const CacheEventPtr& change) const;
    // The first of the queue, if nobody has to convert it.
    std::optional<WatchItem> pop();
    // Has the next objects converted that have to be.
    base::Task<void> convert();
    // Whether `reader_` took it.
    bool offer(const WatchItem& item);
    void push(WatchItem item, bool defer = false);
    void end(base::Status why);
    void wake();

    // A watch with more unread changes than this, or more bytes of them as they are stored, is cut
    // off when its client has read nothing for kMaxStalledTicks, or has been behind for
    // kMaxBehindTicks. So a burst of any size reaches a prompt client. The initial state does not
    // count: it is the cache's own.
    static constexpr int kMaxStalledTicks = 5;
    static constexpr int kMaxBehindTicks = 60;
    static constexpr std::size_t kMaxQueued = 10000;
    static constexpr std::size_t kMaxQueuedBytes = 16 << 20;
    static constexpr base::Millis kBookmarkEvery{60'000};

    WatchSet& set_;
    ObjectCache& cache_;
    Options options_;
    std::shared_ptr<WatchSet::Match> shared_match_;  // may be null
    struct Queued {
        WatchItem item;
        std::size_t bytes = 0;
    };
    std::list<Queued> queue_;
    std::size_t queued_bytes_ = 0;
    // How many in the queue are of the beginning.
    std::size_t initial_ = 0;
    std::unique_ptr<Scan> scan_;  // until it has found the initial state
    std::vector<CachedPtr> state_;
    std::size_t state_taken_ = 0;
    std::size_t staged_ = 0;  // how many in the queue are from state_
    struct Lag {
        explicit Lag(base::Loop& loop) : timer(loop) {}
        base::Timer timer;
        int ticks = 0;
        int stalled_ticks = 0;
    };
    std::unique_ptr<Lag> lag_;  // while it is_behind()
    base::UniqueFunction<void()> on_end_;
    base::SteadyTime began_;
    WatchSet::Place place_;
    base::UniqueFunction<void(int)> waiting_;
    Reader reader_;
    bool over_ = false;
    bool deferred_ = false;
    base::Status ended_;
};

}  // namespace apiserver
