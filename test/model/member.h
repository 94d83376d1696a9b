#pragma once
// Member: a real Core with a disk in memory, as the traces of test/raft and the model check drive
// it. Writes stay under way until finish_write(). A copy is independent of the original.

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "raft/core/core.h"
#include "test/model/inspector.h"

namespace raft {

// What survives a crash, as raft/wal keeps it.
struct Durable {
    HardState hard;
    std::vector<Entry> entries;  // from index 1
    Index commit;
    std::optional<Term> damaged_in;

    // The disk of a member that founds a group of `config`.
    static Durable founding(const Config& config);
    // With only its first `keep` entries. `is_noticed`: recovery finds the corruption.
    Durable cut(std::size_t keep, bool is_noticed) const;
    void describe(std::string* out) const;
};

class Member {
  public:
    // Its promise is durable already. `options.origin`, unless it is 0, is another at each start.
    Member(CoreOptions options, Durable durable);
    Member(const Member& other);
    Member& operator=(const Member&) = delete;

    Core& core() { return *core_; }
    const Core& core() const { return *core_; }
    const Durable& disk() const { return disk_; }
    bool is_writing() const { return !writes_.empty(); }
    // They take effect at the next start.
    CoreOptions& options() { return options_; }

    // Crashes, and starts with what was durable.
    void restart() { start(disk_); }
    // Crashes, and starts with another disk.
    void start(Durable durable);
    // Time passes for the leases, but no timer fires.
    void pass(std::uint64_t ms);
    // Takes the core's next effects, begins their write, and applies their entries.
    Effects carry_out();
    // The oldest write becomes durable. Requires is_writing().
    void finish_write();

    // Appends bytes that differ for members that may behave differently.
    void describe(std::string* out, Detail detail = Detail::kExact) const;

  private:
    struct Write {
        std::uint64_t ticket = 0;
        std::optional<HardState> hard;
        std::vector<Entry> entries;
        Index commit;
    };

    CoreOptions options_;
    std::uint64_t starts_ = 0;
    std::uint64_t clock_ms_ = 0;
    Durable disk_;
    std::deque<Write> writes_;
    std::shared_ptr<EntrySource> source_;  // the entries at the start; the core caches the rest
    std::unique_ptr<Core> core_;
};

// A group of the voters 1 to `voters`, followed by learners.
Config numbered_members(std::uint64_t voters, std::uint64_t learners);
// Lease reads with this promise, or none with 0.
void set_promise(CoreOptions& options, std::uint64_t promise_ms);
// The options of a member in traces. With a promise it uses lease reads. With `names_terms` it has
// a fresh origin at each start, as a real member does.
CoreOptions trace_options(NodeId id, std::uint64_t promise_ms, bool names_terms);

}  // namespace raft
