#pragma once
// Priorities: the FlowSchemas and priority levels that are in force on one API loop, with their
// state and metrics. It follows the watch cache. Until that holds any FlowSchema, the defaults
// apply.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/cache/object_cache.h"
#include "apiserver/flow/fair_queue.h"
#include "apiserver/flow/matching.h"
#include "apiserver/flow/seats.h"
#include "base/guarded.h"
#include "base/metrics.h"

namespace apiserver::flow {

// The Retry-After of a level. As upstream's, it doubles up to 32 s while the level keeps rejecting
// three requests per second, and falls by one with every quiet second.
class RetryAfter {
  public:
    int seconds() const { return seconds_; }
    void note_rejection() { ++rejected_now_; }
    // Once a second.
    void tick();

  private:
    int seconds_ = 1;
    int rejected_now_ = 0;
    int busy_seconds_ = 0;
};

struct Level {
    std::string name;
    std::string uid;
    bool is_quiescing = false;  // its object was deleted, and its last requests are running
    bool is_exempt = false;
    Seats::LevelPtr seats;  // shared by all workers, under the lock of Seats
    FairQueue::NodePtr cpu;
    RetryAfter retry_after;
    std::uint64_t dispatched = 0;
    std::uint64_t rejected = 0;
    std::uint64_t timed_out = 0;
    std::uint64_t cancelled = 0;
};

// The apiserver_flowcontrol_ series of one FlowSchema.
struct SchemaMetrics {
    explicit SchemaMetrics(const base::Labels& labels);

    base::Counter& rejected(std::string_view reason);
    base::Histogram& wait_of_rejected();

    base::Labels labels;
    base::Counter& dispatched;
    base::Gauge& queued;
    base::Gauge& executing;
    base::Gauge& seats;
    base::Histogram& wait_of_executed;

  private:
    std::map<std::string, base::Counter*, std::less<>> rejected_;
    base::Histogram* wait_of_rejected_ = nullptr;
};

class Schema {
  public:
    Schema(api::Ptr<v1::FlowSchema> object, std::shared_ptr<Level> level)
        : object_(std::move(object)), level_(std::move(level)) {}

    const v1::FlowSchema& object() const { return *object_; }
    const std::string& name() const { return object_->metadata().name(); }
    // "ByUser", "ByNamespace" or "".
    const std::string& method() const { return object_->spec().distinguishermethod().type(); }
    Level& level() const { return *level_; }
    // The series appear at the first call.
    SchemaMetrics& metrics();

  private:
    api::Ptr<v1::FlowSchema> object_;
    std::shared_ptr<Level> level_;
    std::optional<SchemaMetrics> metrics_;
};

class Priorities {
  public:
    // The three outlive it.
    Priorities(CacheSet& caches, base::Guarded<Seats>& seats, FairQueue& cpu,
               std::int64_t total_seats);
    ~Priorities();
    Priorities(const Priorities&) = delete;
    Priorities& operator=(const Priorities&) = delete;

    // Never null.
    std::shared_ptr<Schema> classify(const User& user, const RequestInfo& request);
    const std::map<std::string, std::shared_ptr<Level>>& levels() const { return levels_; }
    // Grows with each change to the objects.
    std::uint64_t changes() const { return schema_changes_.count + level_changes_.count; }

  private:
    struct Changes final : ObjectCache::Subscriber {
        void on_event(const CacheEventPtr&) override { ++count; }
        void on_reset() override {
            ++count;
            was_reset = true;
        }
        bool was_reset = false;
        std::uint64_t count = 0;
    };
    void rebuild();
    void set_levels(const std::vector<api::Ptr<v1::PriorityLevelConfiguration>>& objects);

    CacheSet& caches_;
    base::Guarded<Seats>& seats_;
    FairQueue& cpu_;
    std::int64_t total_seats_;
    Changes schema_changes_;
    Changes level_changes_;
    // changes() and whether the caches were ready, at the last rebuild().
    std::optional<std::pair<std::uint64_t, bool>> built_for_;
    std::map<std::string, std::shared_ptr<Level>> levels_;
    std::vector<std::shared_ptr<Schema>> schemas_;  // by precedence, then name
};

}  // namespace apiserver::flow
