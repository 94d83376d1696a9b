#include "hosts/coordination/key_changes.h"

#include <boost/asio/redirect_error.hpp>

namespace hosts {
namespace {

struct KeyWait {
    boost::asio::steady_timer timer;
    std::shared_ptr<kvstore::Watcher> watcher;
    std::optional<base::Status> outcome;
};

}  // namespace

base::Task<void> wait_for_keys(kvstore::Client* store, etcdserverpb::RangeRequest keys,
                               std::int64_t revision, base::Millis timeout) {
    namespace asio = boost::asio;
    const base::Millis retry = std::min(timeout, base::Millis(1000));
    kvstore::WatchOptions options{keys.key(), keys.range_end(), revision + 1};
    const auto watcher = co_await store->watch(std::move(options));
    if (!watcher) co_return co_await base::sleep_for(retry);
    // A task group can cancel a timer, but not Watcher::next().
    const auto executor = co_await asio::this_coro::executor;
    const auto wait = std::make_shared<KeyWait>(KeyWait{{executor, timeout}, *watcher, {}});
    const auto next = [](std::shared_ptr<KeyWait> w) -> base::Awaitable<void> {
        const auto update = co_await w->watcher->next();
        w->outcome = update ? base::Status() : update.error();
        w->timer.cancel();
    };
    asio::co_spawn(executor, next(wait), [](const std::exception_ptr&) {});
    boost::system::error_code ec;
    if (!wait->outcome)
        co_await wait->timer.async_wait(asio::redirect_error(asio::use_awaitable, ec));
    wait->watcher->cancel();
    if (!wait->outcome) co_return ec ? base::cancelled("the wait was cancelled") : base::Status();
    if (!*wait->outcome) co_return co_await base::sleep_for(retry);
    co_return base::Status();
}

}  // namespace hosts
