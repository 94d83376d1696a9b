#pragma once
// HashCheck: finds out whether this member's data differs from that of the other members.
//
// A `hash_check` entry in the log makes every member hash its keys and their history as of that
// entry, off the loop, and propose the result as a `hash_report`. So each member sees all results,
// and judges only itself. Neither entry changes the data.
// A member that is outvoted repairs itself, unless another member's DIVERGED alarm shows that the
// operator has a dispute to settle. Store loop only.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "kvstore/node/machine.h"
#include "kvstore/node/timers.h"
#include "kvstore/replica/replica.h"
#include "raft/core/config.h"

namespace kvstore {

// Raise it with any change to the hash, or to what a command does to the data. Otherwise, a rolling
// upgrade would outvote the first upgraded member.
inline constexpr std::uint32_t kHashVersion = 1;

struct Digest {
    std::int64_t revision = 0;
    std::uint32_t hash = 0;  // MvccStore::hash
    friend bool operator==(const Digest&, const Digest&) = default;
};

enum class Agreement {
    kUnknown,   // too few members have reported, and none of them differs
    kAgreed,    // a quorum has this member's digest
    kDisputed,  // a member differs, and no digest has a quorum so far
    kOutvoted,  // a quorum has one other digest
};
// Pure. Only the reports of voters count. `copies` would repeat the fault of their source, so they
// count only if all voters agree.
Agreement compare_digests(const Digest& own, const std::map<raft::NodeId, Digest>& reports,
                          const std::set<raft::NodeId>& copies, const raft::Config& config);

class HashCheck {
  public:
    struct Options {
        // Between checks. A large database gets a second per MiB, which takes about 1% of a core.
        // The first check comes after a tenth of that.
        base::Millis interval{60'000};
        // This member is outvoted. Called at most once per check.
        std::function<void()> on_diverged;
    };
    // `machine` and `replica` must outlive any call into this object from the loop.
    HashCheck(Timers& timers, Machine& machine, Replica& replica, Options options);
    ~HashCheck();
    HashCheck(const HashCheck&) = delete;
    HashCheck& operator=(const HashCheck&) = delete;

    // Raises the DIVERGED alarm for this member, and retries until the cluster has it.
    void raise_alarm() { wants_alarm_ = true; }
    // How many checks a quorum has confirmed since the start.
    std::uint64_t agreed() const { return agreed_; }

  private:
    struct Round {
        raft::Index index;  // of the entry that began it
        std::int64_t began_ms = 0;
        std::shared_ptr<const StoreView> view;  // until its hashing begins
        // Not from `reports`, which may be replayed from before a repair.
        std::optional<Digest> own;
        std::map<raft::NodeId, Digest> reports;
        std::set<raft::NodeId> copies;
        std::uint64_t snapshots_installed = 0;  // when it began
        Agreement agreement = Agreement::kUnknown;
    };

    std::int64_t interval_ms() const;
    void tick();
    void begin_round();
    void hash_view();
    void judge();
    bool has_open_dispute() const;
    void propose_alarm();

    Machine& machine_;
    Replica& replica_;
    const Options options_;
    const raft::Index replayed_to_;  // checks up to here are from before the start
    std::unique_ptr<Timers::Timer> timer_;
    Round round_;
    std::int64_t due_ms_ = 0;
    std::uint64_t agreed_ = 0;
    bool is_hashing_ = false;
    bool wants_alarm_ = false;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvstore
