#include "hosts/worker/dial_gate.h"

#include "base/check.h"

namespace tools {

void DialGate::on_dial(Dial dial, base::SteadyTime now) {
    CHECK(due_ || waiting_.empty(), "a waiting dial has a time");
    waiting_.emplace(dial, now);
    if (!due_) due_ = now + kGathering;
}

void DialGate::on_established(Established connection, base::SteadyTime now) {
    if (covers_) return;
    leader_ = connection.dial;
    covers_ = connection.covers;
    due_ = now + kHandOver;
}

void DialGate::on_closed(Dial dial, base::SteadyTime now) {
    if (leader_ != dial) return;
    covers_.reset();
    due_ = now;
}

DialGate::Effects DialGate::on_time(base::SteadyTime now) {
    Effects out;
    if (!due_ || now < *due_) return out;
    while (!waiting_.empty()) {
        const auto [dial, since] = *waiting_.begin();
        if (covers_ < dial && now < since + kAbandoned) break;
        out.drop.push_back(dial);
        waiting_.erase(dial);
    }
    // The latest dial has the most time left for its handshake.
    if (!waiting_.empty()) out.pass = waiting_.extract(std::prev(waiting_.end())).key();
    leader_ = out.pass;
    covers_.reset();
    due_ = out.pass ? std::optional(now + kPatience) : std::nullopt;
    return out;
}

}  // namespace tools
