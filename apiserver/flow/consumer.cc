#include "apiserver/flow/consumer.h"

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>

#include "base/clock.h"

namespace apiserver::flow {

void Turns::begin_round(base::SteadyTime now) {
    round_began_ = now;
    // Asio polls for I/O before it runs what is posted from now on.
    boost::asio::post(loop_.context(), [self = shared_from_this()] { self->run_round(); });
}

bool Turns::may_run() {
    if (!queue_.empty()) return false;
    const auto now = base::steady_now();
    if (!round_began_) begin_round(now);
    return now - round_began_.value_or(now) < base::kTurnLength;
}

void Turns::push(FairQueue::Node& node, std::uint64_t order, FairQueue::Work work) {
    node.push(order, std::move(work));
    if (!round_began_) begin_round(base::steady_now());
}

void Turns::run_round() {
    if (on_round) on_round(base::steady_now());
    if (queue_.empty()) return round_began_.reset();
    const auto began = base::steady_now();
    round_began_ = began;
    while (!queue_.empty() && base::steady_now() - began < base::kTurnLength)
        queue_.pop()();
    begin_round(began);
}

void Consumer::charge(std::chrono::nanoseconds cpu_time) {
    payer_.node->charge(cpu_time);
    payer_.usage->current.cpu_seconds += std::chrono::duration<double>(cpu_time).count();
}

void Consumer::enqueue(base::UniqueFunction<void()> work) {
    enqueue_at(payer_.turns->next_order(), std::move(work));
}

void Consumer::enqueue_at(std::uint64_t order, base::UniqueFunction<void()> work) {
    payer_.turns->push(*payer_.node, order,
                       [self = shared_from_this(), run = std::move(work)]() mutable {
                           const base::Charging charging(self);
                           run();
                       });
}

}  // namespace apiserver::flow
