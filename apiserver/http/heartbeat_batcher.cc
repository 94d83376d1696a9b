#include "apiserver/http/heartbeat_batcher.h"

#include <utility>

#include "base/clock.h"

namespace apiserver {

base::Awaitable<void> HeartbeatBatcher::wait_for_group() {
    const auto now = base::steady_now();
    if (now - std::exchange(last_arrival_, now) > kWindow) co_return;
    if (waiting_.empty())
        timer_.after(kWindow, [this] {
            for (auto& resume : std::exchange(waiting_, {}))
                resume(0);
        });
    auto join = [this](base::UniqueFunction<void(int)> resume) {
        waiting_.push_back(std::move(resume));
    };
    co_await base::suspend<int>(std::move(join));
}

}  // namespace apiserver
