#pragma once
// WriteBarrier: keeps a controller from syncing a key until an informer's cache shows what the
// controller has written for it. Otherwise it would take its own work for undone, and create a pod
// twice. It compares revisions, so it needs no timeout, and an object that the watch never reports
// cannot block it. Each Informer has one; used on its loop.

#include <cstdint>
#include <map>
#include <string>

#include "api/client/object_cache.h"
#include "api/client/workqueue.h"

namespace api {

class WriteBarrier {
  public:
    // `cache` outlives it, and has all objects of its resource.
    explicit WriteBarrier(const ObjectCache& cache) : cache_(cache) {}

    // Holds `key` back until the cache has reached `written`, the response to a create or an
    // update. If the object is gone by then, it queues the key, because no handler may hear of it.
    // `queue` must live until the informer has stopped.
    void wrote(WorkQueue& queue, const std::string& key, const Message& written);
    // The same after a deletion, until the cached object is gone or terminating.
    void deleted(WorkQueue& queue, const std::string& key, const Message& object);

    // The informer's side. It calls these after it has changed the cache.
    void on_event(const Message& object);
    void begin_list() { ++lists_; }
    void end_list(std::int64_t revision);

  private:
    struct Hold {
        WorkQueue* queue = nullptr;
        std::string key;
        std::string object;       // the key of a written object, or the UID of a deleted one
        std::uint64_t lists = 0;  // that had begun before the write's response
    };
    bool shows_deletion(const std::string& object_key, const std::string& uid) const;
    void release_write(const Hold& hold) const;

    const ObjectCache& cache_;
    std::int64_t revision_ = 0;  // of the cache
    std::uint64_t lists_ = 0;
    std::multimap<std::int64_t, Hold> writes_;    // by revision, all after revision_
    std::multimap<std::string, Hold> deletions_;  // by the object's key
};

}  // namespace api
