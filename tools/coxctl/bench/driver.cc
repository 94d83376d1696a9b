#include "tools/coxctl/bench/driver.h"

#include <algorithm>
#include <atomic>
#include <boost/asio/use_future.hpp>
#include <deque>
#include <future>

#include "tools/coxctl/unoptimized.h"

namespace tools::bench {
namespace {

using std::chrono::steady_clock;

constexpr base::Millis kPoll{10};
constexpr base::Millis kPatienceOnceStopped{2000};

bool is_permanent(base::Code code) {
    using enum base::Code;
    return code == kInvalidArgument || code == kPermissionDenied || code == kUnauthenticated ||
           code == kUnimplemented;
}

// What all threads share.
struct Load {
    Pace pace;
    const MakeSession* make_session = nullptr;
    base::SteadyTime started{};  // set before Worker::run()
    std::atomic<bool> is_stopped = false;
};

// Its steps are called in this order, each once all threads have finished the one before.
class Worker final : public Thread {
  public:
    Worker(Load& load, int index) : load_(load), pace_(load.pace), index_(index), next_(index) {
        loop_.start();
    }

    base::Awaitable<void> open() {
        session_ = (*load_.make_session)(*this);
        const base::Status opened = co_await session_->open();
        if (!opened) stop(opened.error());
    }

    base::Awaitable<void> run() {
        measured_from_ = load_.started + pace_.warmup;
        const Nanos cpu_before = base::thread_cpu_time();
        if (pace_.rate > 0) co_await follow_schedule();
        for (int i = 0; pace_.rate == 0 && i < max_clients_; ++i)
            clients_.spawn("client", run_client(std::nullopt));
        for (base::Millis patience = kPatienceOnceStopped;
             clients_.size() > 0 && patience.count() > 0;) {
            (void)co_await base::sleep_for(kPoll);
            if (load_.is_stopped) patience -= kPoll;
        }
        out_.client_cpu_share = to_seconds(base::thread_cpu_time() - cpu_before) /
                                to_seconds(steady_clock::now() - load_.started);
    }

    base::Awaitable<void> close() {
        const auto deadline = steady_clock::now() + pace_.timeout;
        while (!load_.is_stopped && !session_->is_caught_up() && steady_clock::now() < deadline)
            (void)co_await base::sleep_for(kPoll);
        if (!load_.is_stopped && !session_->is_caught_up())
            record(base::deadline_exceeded("a watch still lacks events"), deadline - pace_.timeout);
        is_closed_ = true;
        co_await session_->close();
        while (clients_.size() > 0)
            (void)co_await base::sleep_for(kPoll);
        session_.reset();
    }

    // Any thread.
    std::int64_t count() const { return count_; }
    // After close().
    const Measurement& measurement() const { return out_; }

    base::Loop& loop() override { return loop_; }
    int share_of(int total) const override {
        return (total + pace_.threads - 1 - index_) / pace_.threads;
    }

    void record(const Outcome& outcome, base::SteadyTime due) override {
        const Nanos now = steady_clock::now() - measured_from_;
        // A closed loop sends nothing during a stall, so one that began in the warm-up would be
        // lost.
        if (pace_.rate == 0 && now > Nanos(0)) due = std::max(due, measured_from_);
        out_.add(outcome, due - measured_from_, now);
        count_.store(out_.count + out_.warmup_count, std::memory_order_relaxed);
    }
    void record(const base::Error& error, base::SteadyTime due) override {
        if (is_closed_) return;
        if (is_permanent(error.code)) return stop(error);
        add_error(error, due);
    }

  private:
    void add_error(const base::Error& error, base::SteadyTime due) {
        out_.add_error(error, due - measured_from_, steady_clock::now() - measured_from_);
    }

    void stop(const base::Error& error) {
        if (out_.ending) out_.ending = error;
        load_.is_stopped = true;
    }

    base::SteadyTime next_due() const {
        if (pace_.rate == 0) return steady_clock::now();
        const std::chrono::duration<double> offset(double(next_) / pace_.rate);
        return load_.started + std::chrono::round<Nanos>(offset);
    }

    bool has_turn(base::SteadyTime due) {
        if (load_.is_stopped) return false;
        if (pace_.operations > 0) return next_ < pace_.operations;
        if (next_ == 0) return true;
        if (due >= measured_from_ + pace_.duration) return false;
        out_.is_cut_short = !session_->has_room();
        return !out_.is_cut_short;
    }

    bool is_full() const { return std::cmp_greater_equal(clients_.size(), max_clients_); }

    // The next operation, if it is due.
    std::optional<Turn> take_turn() {
        const Turn turn{next_, next_due()};
        const auto now = steady_clock::now();
        if (turn.due > now || !has_turn(turn.due)) return std::nullopt;
        next_ += pace_.threads;
        if (is_full()) full_at_ = now;
        if (pace_.rate > 0 && turn.due >= measured_from_)
            out_.lateness.add(now - std::max(turn.due, full_at_));
        return turn;
    }

    base::Awaitable<void> follow_schedule() {
        // base::Timer counts in milliseconds.
        boost::asio::steady_timer timer(loop_.context());
        while (has_turn(next_due())) {
            if (const auto turn = is_full() ? std::nullopt : take_turn()) {
                clients_.spawn("client", run_client(turn));
                continue;
            }
            // A client that finishes takes what is overdue.
            const auto now = steady_clock::now();
            const auto due = is_full() ? std::max(next_due(), now + base::Millis(1)) : next_due();
            timer.expires_at(std::min(due, now + kPoll));
            co_await timer.async_wait(boost::asio::use_awaitable);
        }
        if (!load_.is_stopped && index_ == 0) note_end_of_schedule();
    }

    // The last operation has its interval too, or a short load would exceed its rate.
    void note_end_of_schedule() {
        const double planned = pace_.operations > 0 ? double(pace_.operations) / pace_.rate
                                                    : to_seconds(pace_.duration);
        if (!out_.is_cut_short) out_.seconds = std::max(out_.seconds, planned);
    }

    base::Awaitable<void> run_client(std::optional<Turn> first) {
        for (auto turn = first ? first : take_turn(); turn; turn = take_turn()) {
            if (steady_clock::now() - turn->due > pace_.timeout) {
                record(base::deadline_exceeded("no client was free to send it"), turn->due);
                continue;
            }
            const auto outcome = co_await session_->perform(*turn);
            if (outcome) {
                record(*outcome, turn->due);
                continue;
            }
            if (is_closed_)
                co_return add_error(base::cancelled("no response before the end"), turn->due);
            record(outcome.error(), turn->due);
            // A closed loop would spin on a server that fails at once.
            if (pace_.rate == 0) (void)co_await base::sleep_for(kPoll);
        }
    }

    Load& load_;
    const Pace& pace_;
    const int index_;
    const int max_clients_ = share_of(pace_.clients);
    base::Loop loop_{"load"};
    base::TaskGroup clients_{loop_};
    std::unique_ptr<Session> session_;
    std::int64_t next_;  // the number of its next turn
    base::SteadyTime measured_from_ = base::SteadyTime::max();
    base::SteadyTime full_at_;  // when it last had no free client
    bool is_closed_ = false;
    Measurement out_;
    std::atomic<std::int64_t> count_ = 0;
};

}  // namespace

Measurement drive(const Pace& pace, const MakeSession& make_session,
                  const std::function<bool(std::int64_t)>& on_progress) {
    CHECK(pace.clients > 0 && pace.threads > 0 && pace.rate >= 0);
    CHECK(pace.operations == 0 || pace.warmup.count() == 0, "a counted load has no warm-up");
    Load load{.pace = pace, .make_session = &make_session};
    Measurement out;
    out.threads = load.pace.threads = std::min(pace.threads, pace.clients);
    std::deque<Worker> workers;
    for (int i = 0; i < out.threads; ++i)
        workers.emplace_back(load, i);
    const auto report_progress = [&] {
        std::int64_t count = 0;
        for (const Worker& worker : workers)
            count += worker.count();
        if (on_progress(count)) return;
        out.ending = base::cancelled("interrupted");
        load.is_stopped = true;
    };
    const auto on_all = [&](base::Awaitable<void> (Worker::*step)()) {
        std::vector<std::future<void>> steps;
        steps.reserve(workers.size());
        for (Worker& worker : workers)
            steps.push_back(boost::asio::co_spawn(worker.loop().context(), (worker.*step)(),
                                                  boost::asio::use_future));
        for (std::future<void>& done : steps) {
            while (done.wait_for(base::Millis(100)) != std::future_status::ready)
                report_progress();
            done.get();
        }
    };
    report_progress();
    on_all(&Worker::open);
    load.started = steady_clock::now();
    on_all(&Worker::run);
    on_all(&Worker::close);
    for (const Worker& worker : workers)
        out.merge(worker.measurement());
    if (pace.rate == 0) out.add_held_back();
    return out;
}

bool is_generator_optimized() {
    return kIsFileOptimized;
}

}  // namespace tools::bench
