#include "base/loop.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <cerrno>
#include <cstring>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/account.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/later.h"
#include "base/load_meter.h"
#include "base/log.h"
#include "base/thread.h"
#include "base/virtual_time.h"

namespace base {

namespace asio = boost::asio;

namespace {
thread_local Loop* running = nullptr;

int new_eventfd() {
    const int fd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(fd >= 0, "eventfd: {}", std::strerror(errno));
    return fd;
}
}  // namespace

// What is posted waits in a queue of its own, of which an eventfd tells the loop. asio::post from
// another thread would wake the loop while it holds the lock that the loop then has to wait for:
// two sleeps for each value that is handed over.
struct Loop::Impl {
    explicit Impl(std::string n) : name(std::move(n)), work(context.get_executor()) {
        if (in_virtual_time()) return;
        posted.emplace(context, new_eventfd());
        listen();
    }
    // What is dropped, here or with the context, may post more.
    ~Impl() {
        {
            const std::lock_guard lock(mutex);
            ended = true;
        }
        take();
        std::exchange(batch, {}).clear();
    }

    bool on_loop() { return context.get_executor().running_in_this_thread(); }

    void post(UniqueFunction<void()> f) {
        {
            const std::lock_guard lock(mutex);
            if (ended) return;
            queue.push_back(std::move(f));
            if (std::exchange(told, true)) return;
        }
        if (!posted || on_loop()) return asio::post(context, [this] { drain(); });
        const std::uint64_t one = 1;
        CHECK(::write(posted->native_handle(), &one, sizeof one) == sizeof one);
    }

    void listen() {
        posted->async_read_some(asio::buffer(&count, sizeof count),
                                [this](const boost::system::error_code& ec, std::size_t) {
                                    if (ec) return;
                                    drain();
                                    listen();
                                });
    }

    std::vector<UniqueFunction<void()>> take() {
        const std::lock_guard lock(mutex);
        told = false;
        return std::exchange(queue, {});
    }

    void drain() {
        auto all = take();
        run_each(all);
    }

    void run_each(std::vector<UniqueFunction<void()>>& all) {
        for (auto& f : all) {
            if (context.stopped()) return;
            auto now = std::move(f);
            now();
            charge_to(nullptr);
        }
    }

    void run_in_real_time() {
        while (!context.stopped()) {
            // Noticing idleness costs a system call, which only loops with batches pay.
            if (!uses_batches) {
                context.run_one();
            } else if (context.poll_one() > 0) {
                if (!batch.empty() && steady_now() >= batch_due) release_batch();
            } else if (!batch.empty()) {
                release_batch();
            } else {
                load.begin_idle(steady_now());
                context.run_one();
                load.end_idle(steady_now());
            }
            charge_to(nullptr);
        }
    }

    void release_batch() {
        asio::post(context, [this, all = std::exchange(batch, {})]() mutable { run_each(all); });
    }

    std::string name;
    std::mutex mutex;
    std::vector<UniqueFunction<void()>> queue;
    bool told = false;   // drain() will run
    bool ended = false;  // nothing is queued any more
    asio::io_context context{1};
    asio::executor_work_guard<asio::io_context::executor_type> work;
    // None in virtual time, where run() returns as soon as no handler is ready.
    std::optional<asio::posix::stream_descriptor> posted;
    std::uint64_t count = 0;  // of `posted`, and of no interest
    std::thread thread;
    bool uses_batches = false;
    std::vector<UniqueFunction<void()>> batch;
    SteadyTime batch_due;
    LoadMeter load;
};

Loop::Loop(std::string name) : impl_(std::make_unique<Impl>(std::move(name))) {}

Loop::~Loop() {
    stop();
    join();
}

asio::io_context& Loop::context() {
    return impl_->context;
}

void Loop::start() {
    CHECK(!impl_->thread.joinable() && impl_->posted.has_value());
    impl_->thread = std::thread([this] {
        init_thread(impl_->name);
        running = this;
        // No exception is caught, so that a crash report shows where it was thrown.
        impl_->run_in_real_time();
        running = nullptr;
    });
}

Loop* running_loop() {
    return running;
}

void Loop::run() {
    Loop* const outer = std::exchange(running, this);
    try {
        if (impl_->posted)
            impl_->run_in_real_time();
        else
            impl_->context.poll();
    } catch (const std::exception& e) {
        CHECK(false, "an exception left a handler of loop {}: {}", impl_->name, e.what());
    }
    running = outer;
}

void Loop::stop() {
    impl_->context.stop();
}

void Loop::join() {
    if (impl_->thread.joinable()) impl_->thread.join();
}

void Loop::post(UniqueFunction<void()> f) {
    impl_->post(std::move(f));
}

void Loop::post_batched(UniqueFunction<void()> f) {
    // With a longer delay, a few clients would wait in lockstep, and leave the loop idle.
    constexpr Millis kShortDelay{2};
    // Only run() notices idleness, and only in real time.
    if (running != this || !impl_->posted) return asio::post(impl_->context, std::move(f));
    if (!std::exchange(impl_->uses_batches, true)) impl_->load = LoadMeter(steady_now());
    if (impl_->batch.empty())
        impl_->batch_due = steady_now() + (is_saturated() ? kMaxBatchDelay : kShortDelay);
    impl_->batch.push_back(std::move(f));
}

bool Loop::is_saturated() const {
    return impl_->uses_batches && impl_->load.is_saturated(steady_now());
}

void Loop::run_and_wait(UniqueFunction<void()> f) {
    CHECK(!on_loop());
    std::promise<void> done;
    auto finished = done.get_future();
    post([&f, &done] {
        f();
        done.set_value();
    });
    finished.wait();
}

bool Loop::on_loop() const {
    return impl_->on_loop();
}

struct Timer::Impl : std::enable_shared_from_this<Timer::Impl> {
    explicit Impl(Loop& loop) {
        if (virtual_time == nullptr) timer.emplace(loop.context());
    }

    void wait_until(SteadyTime time) {
        due = time;
        if (virtual_time != nullptr) {
            virtual_time->cancel(scheduled);
            scheduled = virtual_time->schedule(due, [self = shared_from_this()] { self->fire(); });
            return;
        }
        timer->expires_at(due);
        timer->async_wait(
            [self = shared_from_this(), g = generation](const boost::system::error_code& ec) {
                if (ec || g != self->generation) return;
                self->fire();
            });
    }

    void fire() {
        if (period == Millis::zero()) {
            auto f = std::move(callback);
            f();
            return;
        }
        const auto now = steady_now();
        auto next = later(due, period);
        if (next < now) next = later(now, period);
        // Timers share their wake-ups (base/beat.h). No interval is more than a tenth short.
        const std::chrono::nanoseconds beat = Millis(period.count() % 1000 == 0 ? 1000 : 500);
        if (virtual_time == nullptr && period.count() % 500 == 0)
            next -= std::min(next.time_since_epoch() % beat, beat / 10);
        wait_until(next);
        // The callback may replace or cancel itself: it runs from a local and goes back only if it
        // was not touched.
        auto f = std::move(callback);
        const auto g = generation;
        f();
        if (g == generation) callback = std::move(f);
    }

    void set(Millis delay, Millis repeat, UniqueFunction<void()> f) {
        ++generation;
        period = repeat;
        callback = std::move(f);
        wait_until(later(steady_now(), delay));
    }

    void cancel() {
        ++generation;
        callback = nullptr;
        if (virtual_time != nullptr)
            virtual_time->cancel(scheduled);
        else
            timer->cancel();
    }

    VirtualTime* const virtual_time = VirtualTime::current();
    VirtualTime::TimerId scheduled;
    std::optional<asio::steady_timer> timer;  // in real time
    SteadyTime due;
    UniqueFunction<void()> callback;
    Millis period{0};
    std::uint64_t generation = 0;
};

Timer::Timer(Loop& loop) : impl_(std::make_shared<Impl>(loop)) {}
Timer::~Timer() {
    impl_->cancel();
}
void Timer::after(Millis delay, UniqueFunction<void()> f) {
    impl_->set(delay, Millis::zero(), std::move(f));
}
void Timer::every(Millis period, UniqueFunction<void()> f) {
    CHECK(period > Millis::zero());
    impl_->set(period, period, std::move(f));
}
void Timer::cancel() {
    impl_->cancel();
}

struct WorkerPool::Impl {
    Impl(std::string n, unsigned threads) : name(std::move(n)), pool(threads) {}
    const std::string name;
    asio::thread_pool pool;
};

WorkerPool::WorkerPool(const std::string& name, unsigned threads) {
    if (in_virtual_time()) return;
    impl_ = std::make_unique<Impl>(name, threads);
    for (unsigned i = 0; i < threads; ++i)
        submit([] {});  // names the thread
}
WorkerPool::~WorkerPool() {
    if (impl_) impl_->pool.join();
}
void WorkerPool::submit(UniqueFunction<void()> work) {
    if (!impl_) return VirtualTime::current()->loop().post(std::move(work));
    asio::post(impl_->pool, [impl = impl_.get(), run = std::move(work),
                             submitter = std::string(current_activity().text())]() mutable {
        init_thread(impl->name);
        const Activity activity(submitter);
        run();
    });
}

}  // namespace base
