#include "hosts/worker/dial_gate.h"

#include "base/check.h"

namespace tools {

DialGate::Effects DialGate::on_dial(Dial dial, base::SteadyTime now) {
    CHECK(leader_ || waiting_.empty(), "a dial waits only for another one");
    waiting_.push_back(dial);
    return leader_ ? Effects{} : pass_next(now);
}

DialGate::Effects DialGate::on_established(Dial dial, base::SteadyTime now) {
    if (leader_ && !leader_->is_established) leader_ = {dial, now + kHandOver, true};
    return {};
}

DialGate::Effects DialGate::on_closed(Dial dial, base::SteadyTime now) {
    return leader_ && leader_->dial == dial ? pass_next(now) : Effects{};
}

DialGate::Effects DialGate::on_time(base::SteadyTime now) {
    if (!leader_ || now < leader_->until) return {};
    if (!leader_->is_established) return pass_next(now);
    Effects out{.pass = {}, .drop = {waiting_.begin(), waiting_.end()}};
    waiting_.clear();
    leader_.reset();
    return out;
}

std::optional<base::SteadyTime> DialGate::due() const {
    return leader_ ? std::optional(leader_->until) : std::nullopt;
}

DialGate::Effects DialGate::pass_next(base::SteadyTime now) {
    leader_.reset();
    if (waiting_.empty()) return {};
    const Dial next = waiting_.front();
    waiting_.pop_front();
    leader_ = {next, now + kPatience};
    return {.pass = next, .drop = {}};
}

}  // namespace tools
