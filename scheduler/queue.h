#pragma once
// The pods that wait for a node: active (by priority, then by arrival), backing off, and
// unschedulable until something changes that the plugins which refused them care for. Pure: time is
// given. One thread.

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "scheduler/plugin.h"

namespace scheduler {

enum class SubQueue { kActive, kBackoff, kUnschedulable };

struct QueueOptions {
    std::chrono::milliseconds first_backoff{1000};
    std::chrono::milliseconds max_backoff{10 * 1000};
    std::chrono::milliseconds flush{5 * 60 * 1000};
    // Told when a pod enters a sub-queue. `event` is a literal with upstream's name of the cause.
    std::function<void(SubQueue queue, const char* event)> on_enter = nullptr;
};

class Queue {
  public:
    using Time = std::chrono::steady_clock::time_point;
    explicit Queue(QueueOptions options) : options_(std::move(options)) {}

    // A new pod, or one that has changed: a change that may matter brings it back.
    void set(PodInfoPtr pod, Time now);
    void remove(const std::string& key);
    // The pod whose turn it is; it is under way until it comes back or is removed. When none is
    // active, one that backs off comes before its time, but not after an error.
    PodInfoPtr pop(Time now);
    struct History {
        Time queued{};     // when the pod first entered the queue
        int attempts = 0;  // including this one
    };
    // Of the pod that pop() last returned.
    History last_popped() const { return last_popped_; }
    // It found no node: it waits for a change, unless one came while it was under way. Refused by
    // nobody, it waits for any.
    enum class Attempt { kCounts, kDoesNotCount };
    void refused(const std::string& key, const std::set<const Plugin*>& by, Time now,
                 Attempt attempt = Attempt::kCounts);
    // Something went wrong: it comes again after its backoff.
    void failed(const std::string& key, Time now);
    // What followed its last refusal went wrong: it comes again after a backoff that is not cut
    // short, and that grows with its refusals.
    void failed_later(const std::string& key, Time now);
    // It need not wait for a change any more.
    void retry(const std::string& key, Time now, const char* event = "ForceActivate");
    // Something changed that may make room.
    void wake(const Change& change, const Cluster& cluster, Time now);
    // When pop() may have more than now; nullopt when only a change brings more.
    std::optional<Time> next_due() const;

    std::size_t active() const { return active_.size(); }
    std::size_t backing_off() const { return backoff_.size() + errors_.size(); }
    std::size_t unschedulable() const { return unschedulable_.size(); }
    bool contains(const std::string& key) const { return pods_.contains(key); }
    bool is_under_way(const std::string& key) const;
    // Whether wake() may have anything to do.
    bool listens() const { return !unschedulable_.empty() || under_way_ > 0; }

  private:
    enum class Place { kActive, kBackoff, kErrors, kUnschedulable, kUnderWay };
    struct Entry {
        PodInfoPtr pod;
        Place place = Place::kActive;
        std::uint64_t order = 0;
        std::int64_t priority = 0;
        int refusals = 0;  // attempts that found no node
        int errors = 0;    // in a row
        History history;
        Time failed_at{};
        Time due{};
        std::uint64_t popped = 0;  // when it was: how many changes there had been
        bool changed = false;      // itself, since then
        std::set<const Plugin*> refused_by;
    };
    // -priority, order, key
    using ActiveKey = std::tuple<std::int64_t, std::uint64_t, std::string>;
    using ByTime = std::set<std::pair<Time, std::string>>;

    void take_out(const std::string& key, const Entry& entry);
    void activate(const std::string& key, Entry* entry, const char* event);
    void release(const std::string& key, Entry* entry, Time now, const char* event);
    std::chrono::milliseconds backoff_of(int attempts) const;
    void advance(Time now);
    bool missed_change(const Entry& entry) const;

    QueueOptions options_;
    std::map<std::string, Entry> pods_;
    std::set<ActiveKey> active_;
    ByTime backoff_;
    ByTime errors_;         // backing off, too
    ByTime unschedulable_;  // by the time they failed
    // Who waits for changes that these plugins care for; null: for any.
    std::map<const Plugin*, std::map<std::string, const Entry*>> waiting_;
    History last_popped_;
    std::uint64_t next_order_ = 0;
    std::size_t under_way_ = 0;
    std::uint64_t changes_ = 0;                      // that there have been
    std::map<unsigned, std::uint64_t> last_change_;  // which of them was the last of its kind
};

}  // namespace scheduler
