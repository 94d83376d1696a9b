#pragma once
// WatchHub: every watcher of a member. Pure, store loop only. A watcher is either synced, then it
// is handed each batch of changes as it is applied, or behind, then pump() reads what it misses
// from history. A watcher whose sink is not ready falls behind and costs nothing but its entry
// here: what it missed is read again from history once it is ready (or the watch is cancelled, if
// that was compacted meanwhile). So memory per watcher is bounded however slow it is. Source: etcd
// v3 watch guarantees (ordered, unique, reliable, atomic, resumable, bookmarkable).
//
// All watchers that are behind share one scan of the history, whatever their keys. A revision that
// is too large to hold reaches the watchers that accept fragments as a RevisionReader.

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kvstore/core/interval_tree.h"
#include "kvstore/core/revision_reader.h"
#include "kvstore/mvcc/event.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/store.h"

namespace kvstore {

// Some events of one watcher: all of its events of one or more whole revisions. Immutable; one for
// all watchers that are handed the same.
struct WatchBatch {
    // The newest revision that the batch covers: everything up to it has been delivered.
    std::int64_t revision = 0;
    struct Entry {
        std::int64_t revision = 0;
        std::shared_ptr<const Event> event;  // keeps all events of its revision alive
    };
    std::vector<Entry> events;
    bool lacks_previous = false;  // of some events, for the hub had no room for them
    // For sinks to keep what they make of it for the next watcher: without and with what the events
    // replaced. Empty until somebody fills it in.
    mutable std::array<std::shared_ptr<const std::string>, 2> encoded;
};
using WatchBatchPtr = std::shared_ptr<const WatchBatch>;

// Who a watcher's events go to. Owned by the caller, who cancels its watchers before it goes.
class WatchSink {
  public:
    virtual ~WatchSink() = default;
    // False while it has more to send than it should keep; call WatchHub::pump() when that is over.
    virtual bool ready() const = 0;
    // `tag` is what the watcher's request carried. Must not add or remove watchers.
    virtual void deliver(std::int64_t tag, const WatchBatchPtr& batch) = 0;
    // Instead of deliver(), and only for a request with `fragment`. The sink reads the events
    // itself, and is not ready until it has sent them. The hub counts them as delivered.
    virtual void deliver_large(std::int64_t /*tag*/, const RevisionReader& /*events*/) {}
    // The watcher is gone: its next revision was compacted, or exceeds max_revision_bytes.
    // `compacted` is the first revision from which it can be watched again.
    virtual void compacted(std::int64_t tag, std::int64_t compacted) = 0;
};

class WatchHub {
  public:
    struct Request {
        std::int64_t tag = 0;  // the sink's own name for the watcher
        bool no_put = false;
        bool no_delete = false;
        bool previous = false;
        bool fragment = false;  // it takes a revision in pieces
        // The first revision to deliver; 0: whatever comes after now.
        std::int64_t start_revision = 0;
        std::string key;
        std::string range_end;
    };

    explicit WatchHub(const MvccStore& store);
    ~WatchHub();

    // The watcher's id, unique in this hub. Nothing is delivered before this returns.
    std::int64_t add(const Request& request, WatchSink* sink);
    void remove(std::int64_t watcher);

    // Call with what was applied, in order, once a batch of the log is in the store. Many watchers
    // are handed it in slices, the first one at once.
    void notify(const std::vector<RevisionEventsPtr>& batch);
    // Called when notify() has left some of that to pump(). Null: it leaves nothing.
    std::function<void()> wants_pump;
    // So many are handed it while everything else waits.
    std::size_t slice = 1000;
    // The most bytes that are loaded for one notify(), or for one watcher's revision of several
    // events.
    std::size_t max_revision_bytes = SIZE_MAX;
    // Instead of that, for the revision of a watcher without `previous`.
    std::size_t max_plain_revision_bytes = SIZE_MAX;
    // Hands out all that notify() left.
    void settle() { hand_out(SIZE_MAX); }
    // Hands out what notify() left, and brings watchers that are behind further, in a slice that
    // does not hold the loop up; true while it could go on at once.
    bool pump();

    // The state was replaced (a snapshot was installed), which stood at `previous_revision`:
    // everyone reads on from history.
    void reset(std::int64_t previous_revision) { reset(previous_revision, {.unbounded = true}); }
    // The same for those who watch some of these keys: notify() was not called with their changes.
    // It is not their fault, so a compaction cancels them only once its scrub has begun.
    void reset(std::int64_t previous_revision, const schema::KeyInterval& keys);
    // Whether one of those still reads the history, so that a scrub should wait.
    bool is_owing() const { return owed_.use_count() > 1; }
    // Once a scrub has begun all the same, they are no reason for the next one to wait.
    void stop_owing() { owed_ = std::make_shared<std::monostate>(); }

    // Whether someone watches one of these keys.
    bool watches(const schema::KeyInterval& keys) const;

    // True when the watcher was handed everything up to the store's revision.
    bool synced(std::int64_t watcher) const;
    std::size_t size() const { return watchers_.size(); }
    std::size_t behind() const;
    // So often was history read since the start.
    std::uint64_t history_reads() const { return history_reads_; }

  private:
    struct Watcher;
    // All watchers of the same keys: what one is handed, all are.
    struct Group {
        // By sinks, but for those who came last. Null: it left.
        std::vector<Watcher*> watchers;
        std::size_t in_order = 0;       // the first of them, which are in that order
        std::size_t size = 0;           // without those who left
        std::size_t want_previous = 0;  // so many of them
        WatchBatch batch;               // being filled by notify()
        WatchBatchPtr handing;          // being handed out, and it is in handing_; null: nothing is
        std::size_t handed = 0;         // the first watchers, who are through with it
    };
    struct SinkEntry {
        std::int64_t number = 0;  // in the order of their coming
        std::size_t watchers = 0;
    };
    // The watchers of a group that are read the same events: its second is a sum of these.
    using Audience = std::pair<const Group*, unsigned>;
    static constexpr unsigned kPrevious = 1;
    static constexpr unsigned kFragment = 2;
    static constexpr unsigned kNoPut = 4;
    static constexpr unsigned kNoDelete = 8;
    struct Missed;
    struct Scan;
    // What a scan has read, for those of its audience whose sinks were not ready then.
    struct Kept {
        Audience audience;
        std::int64_t from = 0;
        std::shared_ptr<WatchBatch> batch;
    };

    template <class F>
    void each_group_of(std::string_view key, const F& f) {
        if (const auto it = by_key_.find(key); it != by_key_.end()) f(it->second);
        by_interval_.each_holding(key, f);
    }
    static KeySpan span_of(const Watcher& watcher);
    void offer(Group& group, const RevisionEventsPtr& owner, const Event& event);
    // To at most `budget` watchers; what is left of that.
    std::size_t hand_out(Group& group, std::size_t budget);
    void hand_out(std::size_t budget);
    void hand(Watcher& watcher, const WatchBatchPtr& batch);
    static void tidy(Group& group);
    void fall_behind(Watcher& watcher);
    void be_synced(Watcher& watcher);
    static WatchBatchPtr part_of(const WatchBatchPtr& batch, const Watcher& watcher);
    void index(Watcher& watcher);
    void unindex(Watcher& watcher);

    // watch_history.cc. One turn's work; true while it could go on at once.
    bool catch_up();
    // The first revision that it may still be handed.
    std::int64_t oldest_for(const Watcher& watcher) const;
    std::int64_t scan_oldest() const;
    // False if no watcher is behind and ready.
    bool begin_scan();
    void read_on();
    // The bytes that it has read for the change.
    std::size_t gather(schema::RevisionKey at, const schema::Change& change);
    void end_reading();
    void hand_missed(Watcher& watcher);

    const MvccStore& store_;
    std::int64_t next_id_ = 0;
    std::map<std::int64_t, std::unique_ptr<Watcher>> watchers_;
    std::map<std::string, Group, std::less<>> by_key_;
    IntervalTree<Group> by_interval_;
    std::map<const WatchSink*, SinkEntry> sinks_;
    std::int64_t next_sink_ = 0;
    // Those of each sink, by its number: addresses would make two runs differ.
    std::map<std::int64_t, std::map<std::int64_t, Watcher*>> behind_;
    std::unique_ptr<Scan> scan_;
    std::uint64_t scans_ = 0;
    HistoryClaim owed_ = std::make_shared<std::monostate>();
    std::deque<Kept> kept_;  // newest last; empty when nobody is behind
    std::uint64_t history_reads_ = 0;
    std::size_t previous_bytes_ = 0;  // loaded during notify
    std::vector<Group*> offered_;  // during notify: those with events in their batch
    std::deque<Group*> handing_;   // in the order in which they began
};

}  // namespace kvstore
