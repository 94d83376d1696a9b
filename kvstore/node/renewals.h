#pragma once
// Renewals: one member's lease renewals, on their way to the leader's Lessor. The leader extends a
// lease when the renewal arrives, and acknowledges that once a quorum has confirmed that it still
// leads. It does not wait until its log is applied: it reads in the committed entries whether they
// touch the lease. The renewals of one turn of the loop share the confirmation, and on a follower
// the call to the leader. Owned by the Node; store loop only.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/function.h"
#include "base/result.h"
#include "raft/core/types.h"

namespace kvstore {

class Machine;
class Replica;
class Timers;

class Renewals {
  public:
    struct Renewed {
        std::int64_t ttl_seconds = 0;  // 0: the lease does not exist
        std::int64_t revision = 0;     // of the leader's database
    };
    using Callback = base::UniqueFunction<void(base::Result<Renewed>)>;
    using Respond = base::UniqueFunction<void(base::Result<std::string>)>;
    // Sends a request to the leader, which is another member.
    using Forward = std::function<void(const std::string& path, std::string message, Respond done)>;

    // The path of the forwarded requests that serve() takes.
    static constexpr std::string_view kBatchPath = "/etcdserverpb.Lease/RenewBatch";

    // `timers`, `machine` and `replica` outlive it.
    Renewals(Timers& timers, Machine& machine, Replica& replica, Forward forward);
    // Fails the renewals that it has not passed on.
    ~Renewals();
    Renewals(const Renewals&) = delete;
    Renewals& operator=(const Renewals&) = delete;

    // One attempt, on any member; `done` runs once. Unavailable means that the caller should try
    // again: the leader has failed, the lease has expired but its revocation is not committed, or
    // the outcome depends on an entry that the leader has not applied yet.
    void renew(std::int64_t id, Callback done);
    // Serves another member's batch. The request has the IDs. The response has the revision, and
    // then each TTL, or -1 for "try again". Each number is 8 bytes, little-endian.
    void serve(std::string_view request, Respond respond);

    // How many renewals this member has acknowledged as the leader.
    std::uint64_t acknowledged() const { return acknowledged_; }

  private:
    using Numbers = std::vector<std::int64_t>;
    using Decided = base::UniqueFunction<void(base::Result<Numbers>)>;
    struct Waiting {
        std::int64_t id = 0;
        Callback done;
    };
    // The latest committed entries about one lease. They matter until they are applied.
    struct Unapplied {
        raft::Index granted_or_revoked;
        bool is_gone = false;  // that entry is a revocation that nothing can reject
        raft::Index checkpointed;
        std::int64_t remaining_seconds = 0;  // by that checkpoint
    };

    void schedule_flush();
    void flush();
    void send_batch(std::vector<Waiting> batch);
    // On the leader. `done` gets the numbers of a response.
    void confirm(Numbers ids, Decided done);
    Numbers decide(const Numbers& ids);
    std::int64_t decide_one(std::int64_t id, Numbers* to_clear);
    // False if the log no longer has all unapplied entries.
    bool read_unapplied();
    void note_unapplied(raft::Position entry, std::string_view payload);
    void clear_checkpoints(Numbers ids);

    Timers& timers_;
    Machine& machine_;
    Replica& replica_;
    Forward forward_;
    std::deque<Waiting> queue_;
    bool is_flush_scheduled_ = false;
    std::map<std::int64_t, Unapplied> unapplied_;
    raft::Index read_up_to_;
    raft::Index rules_changed_;  // the latest entry with an alarm, or that enables authentication
    std::set<std::int64_t> clearing_;  // leases whose checkpoint of 0 is proposed
    std::uint64_t acknowledged_ = 0;
    std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace kvstore
