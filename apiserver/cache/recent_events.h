#pragma once
// The recent changes of a resource's objects, from which watches begin that go on from a version;
// and how they are made from the store's history when a cache was loaded. API loop.

#include <absl/container/btree_map.h>

#include <array>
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

// The hash of a topic (ObjectCache::subscribe). Only the empty topic has 0.
std::size_t topic_hash(std::string_view topic);
// The topic of a key's namespace; "" without one.
std::string_view namespace_topic(const api::ResourceInfo& resource, std::string_view key);
// The hashes of the topics that an event belongs to. Unused ones are 0.
using Topics = std::array<std::size_t, 4>;
Topics topics_of(const CacheEvent& event);

class RecentEvents {
  public:
    // Forgets all: what happened up to `revision` is unknown.
    void begin(std::int64_t revision);
    // A cache of many `objects` changes faster and takes longer to list, so its bounds grow:
    // to one event and 4 KiB for every eight objects. `stretched` keeps eight times the least.
    void add(CacheEventPtr event, std::size_t objects = 0, bool stretched = false);
    // Those after `revision`, oldest first; false when some of them are not known. With a `topic`,
    // nearly all events of other topics are left out.
    bool since(std::int64_t revision, std::vector<CacheEventPtr>* out,
               std::string_view topic = {}) const;

  private:
    // When all nodes resume their watches, each searches these without touching the objects.
    struct Entry {
        CacheEventPtr event;
        Topics topics;
    };
    std::deque<Entry> events_;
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
