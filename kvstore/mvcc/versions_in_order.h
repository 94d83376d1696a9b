#pragma once
// VersionsInOrder: the readable versions of all keys in etcd's order, which is that of revisions.
// LevelDB has them in the order of keys, so they are sorted, in bounded memory and with temporary
// files. It leaves out what a compaction has made unreadable, however far the scrub is. Blocking;
// one thread, with rests while others write.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/sorter.h"

namespace kvstore {

class VersionsInOrder {
  public:
    struct Options {
        std::int64_t up_to = 0;
        std::int64_t compacted = 0;
        std::string directory;  // for the temporary files
        // Appends what is to be kept of a serialized mvccpb.KeyValue. Only that is sorted.
        std::function<void(std::string_view record, std::string* out)> keep;
        // Asked after each megabyte. Its error ends the work.
        std::function<base::Status()> may_go_on = [] { return base::Status(); };
    };
    struct Version {
        std::int64_t revision = 0;
        // Its position in the revision. Below the compacted one, that is in the order of keys.
        std::int64_t sub = 0;
        bool is_deletion = false;  // its record then has only the key
        bool is_newest = false;    // of its key, as of `up_to`
        std::string_view kept;
    };
    using Visit = std::function<base::Status(const Version& version)>;

    // `cursor` gives the moment, and outlives this.
    VersionsInOrder(const Cursor& cursor, Rests rests, Options options);

    // Once each, in this order. Errors are those of Sorter and of the callbacks, and DataLoss if
    // the versions and the history do not match.
    base::Status gather();
    base::Status visit(const Visit& f);

    // After gather(): whether a key lives as of `up_to`.
    bool has_live_key() const { return has_live_key_; }

  private:
    base::Status step(std::size_t bytes);
    base::Status emit(std::int64_t revision, std::int64_t sub, std::string_view item,
                      const Visit& f);
    bool has_more_of(std::int64_t revision) const;
    // Takes the rest of a revision from `by_revision_`, whose first version is `first`.
    base::Status emit_as_it_happened(std::int64_t revision, std::string_view first, const Visit& f);

    const std::unique_ptr<Cursor> cursor_;
    Rests rests_;
    const Options options_;
    Sorter by_revision_{options_.directory};
    // Of one revision.
    Sorter changes_by_key_{options_.directory};
    Sorter by_sub_{options_.directory};
    std::size_t steps_ = 0;
    std::size_t unchecked_bytes_ = 0;
    bool has_live_key_ = false;
};

}  // namespace kvstore
