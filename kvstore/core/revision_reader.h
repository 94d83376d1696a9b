#pragma once
// RevisionReader: one watcher's events of a revision that is too large to hold, read from the
// history piece by piece. It holds nothing between two pieces, so a slow client costs nothing.
// Store loop only; the store outlives it.

#include <cstddef>
#include <memory>
#include <variant>
#include <vector>

#include "base/result.h"
#include "kvstore/mvcc/store.h"

namespace kvstore {

// Its holder may read the history until a scrub reaches it, also below the compacted revision.
using HistoryClaim = std::shared_ptr<std::monostate>;

class RevisionReader {
  public:
    struct Options {
        // Of one revision: the first and the last change of the watched keys.
        schema::RevisionKey first;
        schema::RevisionKey last;
        schema::KeyInterval keys;
        bool no_put = false;
        bool no_delete = false;
        bool previous = false;
        HistoryClaim claim{};  // may be null
    };
    RevisionReader(const MvccStore& store, Options options)
        : store_(store), options_(std::move(options)) {}

    std::int64_t revision() const { return options_.first.revision; }
    bool is_through() const { return options_.first.sub > options_.last.sub; }
    // The next events, perhaps none: as many as one turn of the loop can read, and up to about
    // `max_bytes`. Fails if the revision has been compacted.
    base::Result<std::vector<Event>> next(std::size_t max_bytes);

  private:
    const MvccStore& store_;
    Options options_;  // `first` moves on
};

}  // namespace kvstore
