#pragma once
// KeyCounts: how many keys an interval has at a revision, without visiting all of them. Each page
// of a range reports that for the rest of the range, so visiting them would make paging quadratic.
//
// A count that visits many keys leaves a tally: every 128th key as a mark, and the number of keys
// from each mark to the interval's end. A later count with the same end visits keys only up to the
// next mark, and corrects that mark's number by the changes between the two revisions, which the
// history has. So counts are exact, writes cost nothing, and nothing is stored on disk. A tally
// that would outgrow its share of kMaxBytes keeps every second mark.
//
// One for each database, shared by its forks. Any thread.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/guarded.h"
#include "base/lru_cache.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {

class Database;

class KeyCounts {
  public:
    struct Count {
        std::int64_t keys = 0;
        std::int64_t visited = 0;  // keys and changes that it has read: its cost
    };

    // `interval` is not a single key. `revision` can be read in `db`; 0 is the newest. `db` must
    // not change during the call, and may be in the middle of a command.
    Count count(const Database& db, const schema::KeyInterval& interval, std::int64_t revision);

    static constexpr std::int64_t kKeysPerMark = 128;
    static constexpr std::size_t kMaxBytes = std::size_t{8} << 20;

  private:
    // Immutable once it is shared. The marks ascend, and need not be live keys.
    struct Tally {
        std::int64_t revision = 0;
        std::shared_ptr<const std::vector<std::string>> marks;
        std::vector<std::int64_t> keys_from;  // one for each mark
        std::size_t mark_bytes = 0;
        std::int64_t keys_per_mark = kKeysPerMark;
    };
    // Of one end, and of different revisions. The newest addition is last.
    using Tallies = std::vector<std::shared_ptr<const Tally>>;
    class Counter;

    Tallies find(const std::string& end);
    void keep(const std::string& end, std::shared_ptr<const Tally> tally);

    base::Guarded<base::LruCache<Tallies>> by_end_{base::LruCache<Tallies>(kMaxBytes)};
};

}  // namespace kvstore
