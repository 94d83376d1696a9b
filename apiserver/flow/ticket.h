#pragma once
// Ticket: one request's way through flow control, from its headers to the end of its handler. It
// holds the request's deadline, its FlowSchema, its seats and its times. API loop.

#include <array>
#include <memory>
#include <optional>
#include <string>

#include "apiserver/flow/consumer.h"
#include "apiserver/flow/seats.h"
#include "apiserver/request/phase.h"
#include "base/coro.h"

namespace apiserver {
struct RequestContext;
}

namespace apiserver::flow {

class ClientConnection;
class FlowControl;
class Schema;

class Ticket final : public Consumer {
  public:
    // `context` must live until finish(). `connection` is null for the server's own controllers
    // and scheduler, whose requests take turns but need no seats.
    Ticket(FlowControl& control, RequestContext& context,
           std::shared_ptr<ClientConnection> connection);

    // The steps of a request, in order.
    // From --request-timeout and ?timeout=. BadRequest if that is not a duration.
    base::Status set_deadline();
    // `user` is who authenticated, before impersonation; empty if nobody did.
    void identify(std::string_view user);
    // Waits for seats and a turn. On failure it has sent the 429. `resource` is for /debug/load.
    base::Task<void> admit(std::string resource);
    // The same again after the body has been read, if that needs more seats than it holds.
    base::Task<void> admit_body(std::size_t bytes);
    // Before a write that goes to many watches: waits until its flow may cause that many events.
    base::Task<void> pace_fan_out(std::size_t watches);
    // Before a write that makes the stored objects larger. On failure it has sent the 429.
    base::Status admit_growth(std::size_t bytes);
    // Counts memory that the handler holds.
    void hold(std::size_t bytes) { held_bytes_ += bytes; }
    // For a request that goes on indefinitely without much work.
    void release_seats();
    void finish();

    // Several times a second: enforces the deadlines.
    void check(base::SteadyTime now);
    // Rejects it if it is waiting for seats.
    void reject_if_waiting(std::string_view reason);

    // The payer for the events of the watch that this request opens. After admit().
    Payer watch_payer() const;
    bool has_timed_out() const { return has_timed_out_; }
    bool is_own() const { return is_own_; }
    bool is_waiting() const { return is_queued_; }
    bool is_executing() const { return width_ > 0 && !is_queued_; }
    const RequestContext& context() const { return *context_; }
    // Null before admit(), and for exec, logs and proxies.
    const Schema* schema() const { return schema_.get(); }
    const std::string& flow() const { return flow_; }
    std::int64_t width() const { return width_; }
    base::SteadyTime deadline() const { return deadline_; }
    base::SteadyTime arrived() const { return arrived_; }
    std::chrono::nanoseconds cpu_time() const { return cpu_time_; }
    std::chrono::nanoseconds time_in(Phase phase) const {
        return phases_.at(static_cast<std::size_t>(phase));
    }

    void charge(std::chrono::nanoseconds cpu_time) override;
    void enqueue(base::UniqueFunction<void()> work) override;
    Holding holding() const override;
    void shed() override;

  private:
    friend class PhaseScope;
    void join_flow(const std::string& resource);
    base::Task<void> take_seats(std::int64_t width);
    void count_seats(std::int64_t sign);
    // Sends the 429, and returns the error that ends the handler.
    base::Error reject(std::string_view reason);
    void count_response();
    std::chrono::nanoseconds time_in_phases() const;

    FlowControl& control_;
    RequestContext* context_;  // null after finish()
    std::shared_ptr<ClientConnection> connection_;
    const bool is_own_;
    const std::uint64_t order_;
    const base::SteadyTime arrived_;
    base::SteadyTime deadline_ = base::SteadyTime::max();
    base::Millis wait_limit_{0};

    std::shared_ptr<Schema> schema_;
    std::string flow_;
    FairQueue::NodePtr flow_node_;
    std::int64_t width_ = 0;  // of its claim; 0 without one
    bool is_queued_ = false;
    base::SteadyTime waits_since_;
    bool is_patient_ = false;  // it waits without a limit, and its timeout does not run meanwhile
    // These two are under the lock of Seats, because any worker may grant the claim.
    Seats::Claim claim_;
    // Resumes take_seats() with "" for a grant, or with the reason for the rejection.
    base::UniqueFunction<void(std::string_view)> resume_;
    std::int64_t wanted_width_ = 0;
    bool was_dispatched_ = false;
    bool has_timed_out_ = false;

    std::array<std::chrono::nanoseconds, kPhaseNames.size()> phases_{};
    std::optional<base::SteadyTime> waits_for_client_since_;
    int turns_awaited_ = 0;
    std::chrono::nanoseconds cpu_time_{0};
    std::size_t held_bytes_ = 0;
    std::size_t counted_response_bytes_ = 0;
};

}  // namespace apiserver::flow
