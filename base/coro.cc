#include "base/coro.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/redirect_error.hpp>
#include <vector>

#include "base/beat.h"
#include "base/later.h"
#include "base/log.h"
#include "base/virtual_time.h"

namespace base {

namespace asio = boost::asio;

void post_resumption(const asio::any_io_executor& executor, Loop* home, AccountPtr account,
                     UniqueFunction<void()> resume) {
    auto run = [payer = std::move(account), work = std::move(resume)]() mutable {
        run_as(std::move(payer), std::move(work));
    };
    // From another thread, a loop's own queue wakes it more cheaply than Asio's.
    if (home != nullptr && home != running_loop()) return home->post(std::move(run));
    asio::post(executor, std::move(run));
}

Awaitable<int> yield() {
    return suspend<int>([](UniqueFunction<void(int)> resolve) { resolve(0); });
}

namespace {

Task<void> sleep_in_virtual_time(VirtualTime* time, Millis duration) {
    Status outcome;
    auto start = [time, duration, &outcome](auto handler) {
        auto slot = asio::get_associated_cancellation_slot(handler);
        const auto id = time->schedule(later(time->steady_now(), duration), std::move(handler));
        if (!slot.is_connected()) return;
        slot.assign([time, id, &outcome](asio::cancellation_type) {
            auto resume = time->cancel(id);
            if (!resume) return;
            outcome = cancelled("sleep was cancelled");
            time->loop().post(std::move(resume));
        });
    };
    co_await asio::async_initiate<const asio::use_awaitable_t<>, void()>(start, asio::use_awaitable);
    co_return outcome;
}

template <class DurationOrTime>
Task<void> sleep_in_real_time(DurationOrTime end) {
    AccountPtr account = current_account();
    asio::steady_timer timer(co_await asio::this_coro::executor, end);
    boost::system::error_code ec;
    co_await timer.async_wait(asio::redirect_error(asio::use_awaitable, ec));
    charge_to(std::move(account));
    if (ec) co_return cancelled("sleep was cancelled");
    co_return Status();
}

}  // namespace

Task<void> sleep_for(Millis duration) {
    if (auto* time = VirtualTime::current()) return sleep_in_virtual_time(time, duration);
    return sleep_in_real_time(duration);
}

Task<void> sleep_until_beat(Millis period) {
    return in_virtual_time() ? sleep_for(period) : sleep_in_real_time(next_beat(period));
}

struct TaskGroup::Impl {
    explicit Impl(Loop& l) : loop(l) {}

    struct Entry {
        std::string name;
        asio::cancellation_signal signal;
    };
    Loop& loop;
    std::list<Entry> tasks;
    bool stopping = false;
    std::vector<UniqueFunction<void(int)>> stoppers;  // resumed when the last task has ended
};

TaskGroup::TaskGroup(Loop& loop) : impl_(std::make_shared<Impl>(loop)) {}

TaskGroup::~TaskGroup() {
    CHECK(impl_->tasks.empty(), "{} tasks are left, the first is {}", impl_->tasks.size(),
          impl_->tasks.front().name);
}

void TaskGroup::spawn(std::string name, Awaitable<void> task) {
    if (impl_->stopping) return;
    auto entry = impl_->tasks.emplace(impl_->tasks.end());
    entry->name = std::move(name);
    auto done = [impl = impl_, entry](const std::exception_ptr& failure) {
        if (failure) {
            try {
                std::rethrow_exception(failure);
            } catch (const std::exception& e) {
                if (!impl->stopping)
                    LOG_ERROR("base", "task {} failed with an exception: {}", entry->name,
                              e.what());
            }
        }
        impl->tasks.erase(entry);
        if (!impl->tasks.empty()) return;
        for (auto& resume : std::exchange(impl->stoppers, {}))
            resume(0);
    };
    // The task may begin right here.
    const Charging nobody(nullptr);
    asio::co_spawn(impl_->loop.context(), std::move(task),
                   asio::bind_cancellation_slot(entry->signal.slot(), std::move(done)));
}

Awaitable<void> TaskGroup::stop() {
    auto impl = impl_;
    impl->stopping = true;
    // Emitting can end a task at once and take it off the list, so step on before.
    for (auto it = impl->tasks.begin(); it != impl->tasks.end();)
        (it++)->signal.emit(asio::cancellation_type::all);
    if (impl->tasks.empty()) co_return;
    auto wait = [group = impl.get()](UniqueFunction<void(int)> resume) {
        group->stoppers.push_back(std::move(resume));
    };
    co_await suspend<int>(wait);
}

bool TaskGroup::stopping() const {
    return impl_->stopping;
}
std::size_t TaskGroup::size() const {
    return impl_->tasks.size();
}

}  // namespace base
