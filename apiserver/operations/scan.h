#pragma once
// Scan: finds the cached objects that a selection matches, as of one moment, without holding the
// loop for long. It walks the live cache, and remembers the old state of whatever changes ahead of
// it between turns. API loop.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "apiserver/operations/selection.h"

namespace apiserver {

// What objects that have changed were before, by key. Null: there was none.
using Undone = std::map<std::string, CachedPtr, std::less<>>;

class Scan final : ObjectCache::Subscriber {
  public:
    // From this size of the cache on, equal cluster-wide scans with selectors share their result.
    static constexpr std::size_t kMinSharedObjects = 100;

    // Looks for the first `most` matches from the key `from` on, in the present state with `undone`
    // taken back, and takes its first turn. `cache` and `selection` outlive it.
    Scan(ObjectCache& cache, const Selection& selection, std::string from = {},
         std::size_t most = SIZE_MAX, Undone undone = {});
    ~Scan() override { end_walk(); }
    Scan(const Scan&) = delete;
    Scan& operator=(const Scan&) = delete;

    bool is_complete() const { return !is_walking_ && undone_.empty(); }
    // Continues until it is complete or the turn is over.
    void advance();
    // Once it is complete: the matches in key order. TooManyRequests if the cache was reloaded.
    base::Result<std::vector<CachedPtr>> take();
    // An estimate of the memory that ending it would free.
    std::size_t held_bytes() const;

  private:
    void on_event(const CacheEventPtr& event) override;
    void on_reset() override;
    void walk();
    void end_walk();

    ObjectCache& cache_;
    const Selection& selection_;
    std::string next_key_;
    const std::size_t most_;
    Undone undone_;  // skipped by the walk, and matched after it
    std::vector<CachedPtr> found_;
    std::ptrdiff_t unchanged_ = 0;  // how many of those the walk found
    std::string query_;             // in ScanResults; empty if this scan is not shared
    const std::uint64_t generation_;
    bool is_walking_ = true;
    bool was_reset_ = false;
};

}  // namespace apiserver
