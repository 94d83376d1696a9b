#include "kvstore/node/state_guard.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "kvstore/errors.h"
#include "kvstore/replica/replica.h"
#include "raft/core/core.h"

namespace kvstore {
namespace {

constexpr base::Millis kStatePoll{5};
constexpr std::size_t kMaxHeldCalls = 10'000;

}  // namespace

// A member publishes itself once it is in contact with a leader, so its committed log has the
// cluster's state if it has that entry, and the member needs no quorum to serve again. Under
// repair, the entry may be from before a loss of data.
StateGuard::StateGuard(Timers& timers, Replica& replica)
    : replica_(replica),
      deadline_(timers.make_timer()),
      retry_(timers.make_timer()),
      committed_at_start_(replica.committed_index()) {
    const raft::Core& core = replica_.core();
    deadline_->after(replica_.request_timeout(), [this] { release(); });
    // The copy of a whole database is not worth waiting for.
    if (core.lacks_state()) release();
    const raft::Peer* own = core.log().config_at(committed_at_start_).find(replica_.id());
    if (own != nullptr && own->started && !core.repairing())
        await_replay();
    else
        ask_leader();
}

void StateGuard::await_replay() {
    if (replica_.core().lacks_state() || replica_.applied_index() < committed_at_start_)
        return retry_->after(kStatePoll, [this] { await_replay(); });
    has_state_ = true;
    release();
}

void StateGuard::ask_leader() {
    replica_.read_index([this, alive = std::weak_ptr(alive_)](const auto& index) {
        if (alive.expired()) return;
        if (!index) return retry_->after(kStatePoll, [this] { ask_leader(); });
        has_state_ = true;
        release();
    });
}

base::Status StateGuard::status() const {
    TRY_VOID(open_);
    if (replica_.core().lacks_state())
        return base::unavailable("this member has lost its database, and waits for a copy");
    if (has_state_) return {};
    // Not etcd's error for a missing leader, on which its clients give up a watch.
    return base::unavailable(std::string("this member has not caught up with the cluster yet") +
                             (replica_.leader() == raft::kNobody ? ", and has no leader" : ""));
}

void StateGuard::hold(base::UniqueFunction<void(base::Status)> resume) {
    CHECK(is_holding_);
    if (held_.size() == kMaxHeldCalls) return resume(errors::too_many_requests());
    held_.push_back(std::move(resume));
}

void StateGuard::release() {
    is_holding_ = false;
    for (auto& resume : std::exchange(held_, {}))
        resume({});
}

void StateGuard::close(const base::Error& why) {
    open_ = why;
    release();
    for (const auto& [id, end] : std::exchange(watches_, {}))
        end(why);
}

void StateGuard::on_close(std::int64_t watch, std::function<void(const base::Error&)> end) {
    watches_[watch] = std::move(end);
}

}  // namespace kvstore
