#pragma once
// EventRecorder: tells users through core/v1 Events what a component did to an object. Calls return
// at once; a task writes in the background. What repeats counts up in one Event. Bounded: when the
// queue is full, new events are dropped, and so are those about an object of which there is much to
// tell: 25, then one in five minutes (as upstream's recorders). Used on its loop.

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/proto/core_v1_event.pb.h"
#include "base/lru_cache.h"
#include "api/client/client.h"

namespace api {

struct EventRecorderOptions {
    std::string component;  // "replicaset-controller"
    std::string host;
    std::size_t max_queue = 1000;
    // As client-go's core/v1 recorder: from the tenth different message with one object and reason
    // on, all share one Event, until there has been none for ten minutes.
    bool combine_similar = false;
};

class EventRecorder {
  public:
    EventRecorder(base::Loop& loop, std::shared_ptr<Client> client, EventRecorderOptions options);
    ~EventRecorder();

    void start();
    // Writes no more; what waits is dropped.
    base::Awaitable<void> stop();

    // `resource`: the object's; of a custom one it must be said. `message` is cut at 4 KiB.
    void normal(const Message& about, std::string_view reason, std::string message,
                const ResourceInfo* resource = nullptr);
    void warning(const Message& about, std::string_view reason, std::string message,
                 const ResourceInfo* resource = nullptr);

  private:
    static constexpr std::size_t kCacheBytes = 2 << 20;

    struct Remembered {
        std::string name;
        std::int64_t first_seconds = 0;
        std::int32_t count = 0;
    };
    void record(const Message& about, const ResourceInfo* resource, std::string_view type,
                std::string_view reason, std::string message);
    base::Awaitable<void> run();
    // Whether one more may be told of this object.
    bool admits(const std::string& uid);
    // Whether `message` goes into the one Event for all that share `subject`.
    bool combines(const std::string& subject, const std::string& message);
    base::Task<void> write(std::string key, std::shared_ptr<core::Event> event);
    void remember(const std::string& key, const core::Event& event);

    std::shared_ptr<Client> client_;
    EventRecorderOptions options_;
    base::TaskGroup tasks_;
    // By what makes two events the same one; a repeat counts up in the event that still waits.
    using Waiting = std::map<std::string, std::shared_ptr<core::Event>>;
    Waiting waiting_;
    std::deque<Waiting::iterator> queue_;  // all of waiting_, the oldest first
    // By subject: the hashes of its recent messages, the oldest first.
    base::LruCache<std::vector<std::size_t>> similar_{kCacheBytes};
    base::LruCache<Remembered> remembered_{kCacheBytes};  // so that repeats can be counted
    struct Budget {
        double left = 0;
        base::SteadyTime at{};
    };
    base::LruCache<Budget> budgets_{kCacheBytes};  // by uid
    base::UniqueFunction<void(bool)> waiter_;
    bool stopped_ = false;
};

}  // namespace api
