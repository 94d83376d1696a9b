#pragma once
// The WatchHub's record of a watcher, and of a scan of the history. Private to watch_hub.cc and
// watch_history.cc.

#include <boost/unordered/unordered_flat_map.hpp>
#include <optional>
#include <set>
#include <utility>

#include "kvstore/core/watch_hub.h"

namespace kvstore {

struct WatchHub::Watcher {
    // What is looked at for every batch lies together.
    std::int64_t next_revision = 0;  // the first that is not delivered
    WatchSink* sink = nullptr;
    bool is_behind = false;  // it is in behind_
    Request request;
    schema::KeyInterval interval;
    std::int64_t id = 0;
    std::int64_t sink_number = 0;
    Group* group = nullptr;
    std::size_t place = 0;       // in its group
    std::size_t scan_place = 0;  // in the scan's watchers, if it is one of them
    bool is_compacted = false;   // as that scan has found
    HistoryClaim claim;          // from a reset() until it is synced

    bool wants(const Event& event) const {
        return event.is_delete ? !request.no_delete : !request.no_put;
    }
    bool wants_all() const { return !request.no_delete && !request.no_put; }
    Audience audience() const {
        return {group, (request.previous ? kPrevious : 0) | (request.fragment ? kFragment : 0) |
                           (request.no_put ? kNoPut : 0) | (request.no_delete ? kNoDelete : 0)};
    }
};

// What a scan has read for one audience.
struct WatchHub::Missed {
    std::int64_t from = INT64_MAX;  // the first revision that one of its watchers lacks
    std::shared_ptr<WatchBatch> batch = std::make_shared<WatchBatch>();
    std::size_t bytes = 0;
    // Its first and its last change, once there is one.
    std::optional<schema::RevisionKey> first{};
    schema::RevisionKey last{};
    // The scan's first revision has too much for it, so `batch` is empty.
    bool is_large = false;
    // The others took all the memory, so it waits for the next scan.
    bool is_postponed = false;
};

// It reads a slice of whole revisions in one turn, or a single large revision in many. Then it
// hands out what it has read.
struct WatchHub::Scan {
    std::int64_t from = INT64_MAX;
    schema::RevisionKey at;            // the next change to read
    std::optional<std::int64_t> next;  // the revision after the last one, once all is read
    bool has_large_revision = false;   // its first, which is then its only one
    std::vector<Watcher*> watchers;    // null: it has left
    std::size_t handed = 0;
    boost::unordered_flat_map<Audience, Missed> missed;
    std::size_t bytes = 0;     // of all of them
    std::set<unsigned> kinds;  // of their audiences
    bool has_claim = false;    // one of its watchers
};

}  // namespace kvstore
