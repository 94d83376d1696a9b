#pragma once
// WorkQueue: keys that wait to be worked on, first come first served. A key stands in it once
// however often it is added; a key added while it is being worked on comes again when it is done,
// so no two workers ever have the same key. Bounded by the number of different keys. Used on its
// loop only.

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/coro.h"
#include "base/overload.h"

namespace api {

struct WorkQueueOptions {
    base::Millis first_backoff{5};
    base::Millis max_backoff{1000 * 1000};
    // Its label in the workqueue_* metrics of base::component_metrics(). Empty: it has none.
    std::string name = {};
};

// How long a change waits for others under pressure: `millis`, but at most 1 s.
inline base::Millis batch_delay(std::size_t millis) {
    return base::Millis(std::min<std::size_t>(millis, 1000));
}

class WorkQueueMetrics;

class WorkQueue {
  public:
    explicit WorkQueue(base::Loop& loop, WorkQueueOptions options = {});
    ~WorkQueue();
    WorkQueue(const WorkQueue&) = delete;
    WorkQueue& operator=(const WorkQueue&) = delete;

    void add(const std::string& key);
    // Not before `delay` has passed; of several, the earliest counts.
    void add_after(const std::string& key, base::Millis delay);
    // For a change whose sync visits `objects`. Under pressure, the key waits for further changes:
    // 1 ms for each `per_milli` objects, and at most 1 s.
    void add_batched(const std::string& key, std::size_t objects, std::size_t per_milli = 1);
    // Counts work that visits or notifies `objects`. True if the queue is under pressure.
    bool must_batch(std::size_t objects);
    // After the key's backoff, which doubles with each call until forget().
    void add_rate_limited(const std::string& key);
    void forget(const std::string& key);
    int failures(const std::string& key) const;
    // The delay that the next add_rate_limited() of this key has.
    base::Millis backoff(const std::string& key) const;

    // Waits for a key; nullopt once the queue is shut down. Who got a key says done().
    base::Awaitable<std::optional<std::string>> get();
    void done(const std::string& key);
    // get() does not return the key until each hold() of it has had its release().
    void hold(const std::string& key);
    void release(const std::string& key);

    // Drops what waits and wakes all who wait in get().
    void shut_down();
    // Keys that wait now, the delayed ones left out.
    std::size_t size() const { return order_.size(); }
    std::size_t delayed() const { return due_.size(); }

  private:
    void offer(const std::string& key);
    void wake_one();
    void on_timer();
    void arm();

    WorkQueueOptions options_;
    base::Timer timer_;
    base::overload::SyncLoad load_;
    std::deque<std::string> order_;
    // Both with the time since when the key is in them.
    std::unordered_map<std::string, base::SteadyTime> dirty_;
    std::unordered_map<std::string, base::SteadyTime> processing_;
    std::unique_ptr<WorkQueueMetrics> metrics_;  // null without a name
    std::unordered_map<std::string, int> failures_;
    std::unordered_map<std::string, int> holds_;
    std::unordered_map<std::string, base::SteadyTime> due_;
    std::multimap<base::SteadyTime, std::string> by_time_;
    std::deque<base::UniqueFunction<void(bool)>> waiters_;
    bool shut_down_ = false;
};

}  // namespace api
