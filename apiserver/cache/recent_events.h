#pragma once
// The recent changes of a resource's objects, from which watches begin that go on from a version;
// and how they are made from the store's history when a cache was loaded. API loop.

#include <absl/container/btree_map.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/cache/cached.h"
#include "kvstore/mvcc/event.h"

namespace apiserver {

// By key. Each key points into its object.
using CachedObjects = absl::btree_map<std::string_view, CachedPtr>;

// As many of the newest as let a watch resume over a reconnect.
inline constexpr std::size_t kRecentEvents = 4096;
inline constexpr std::size_t kRecentBytes = 8 << 20;

class RecentEvents {
  public:
    // Forgets all: what happened up to `revision` is unknown.
    void begin(std::int64_t revision);
    // A cache of many `objects` changes faster and takes longer to list, so its bounds grow:
    // to one event and 4 KiB for every eight objects. `stretched` keeps eight times the least.
    void add(CacheEventPtr event, std::size_t objects = 0, bool stretched = false);
    // Those after `revision`, oldest first; false when some of them are not known.
    bool since(std::int64_t revision, std::vector<CacheEventPtr>* out) const;

  private:
    std::deque<CacheEventPtr> events_;
    std::size_t bytes_ = 0;
    // Every event above it is in events_.
    std::int64_t complete_since_ = 0;
};

// What the store tells of the time before a cache was loaded. As bounded as RecentEvents.
class PastEvents {
  public:
    // In the order of revisions, with what each replaced.
    void add(std::shared_ptr<const kvstore::Event> event);
    // Makes them the only ones of `out`. All after `since` were added. `now`: the objects as they
    // are after them, which share their memory with them.
    void move_to(RecentEvents* out, const api::ResourceInfo& resource, std::int64_t since,
                 const CachedObjects& now);

  private:
    std::deque<std::shared_ptr<const kvstore::Event>> events_;
    std::size_t bytes_ = 0;
    std::int64_t dropped_up_to_ = 0;
};

}  // namespace apiserver
