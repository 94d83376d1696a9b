#include "base/account.h"

#include <algorithm>
#include <ctime>

namespace base {
namespace {

using std::chrono::steady_clock;

// Time is measured by the monotonic clock, because reading the thread's CPU clock is a system call.
// That clock only caps long slices, during which the thread may have been preempted.
struct Meter {
    AccountPtr account;
    steady_clock::time_point since;
    steady_clock::time_point sampled_at;
    std::chrono::nanoseconds sampled_cpu{0};
};
thread_local Meter meter;

}  // namespace

std::chrono::nanoseconds thread_cpu_time() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

const AccountPtr& current_account() {
    return meter.account;
}

void charge_to(AccountPtr account) {
    Meter& m = meter;
    if (account == m.account) return;
    const auto now = steady_clock::now();
    std::chrono::nanoseconds used = now - std::exchange(m.since, now);
    if (now - m.sampled_at > kTurnLength) {
        m.sampled_at = now;
        const auto cpu = thread_cpu_time();
        used = std::min(used, cpu - std::exchange(m.sampled_cpu, cpu));
    }
    // The previous account may be destroyed here, so the meter is consistent first.
    m.account.swap(account);
    if (account) account->charge(used);
}

bool turn_is_over() {
    return meter.account && steady_clock::now() - meter.since > kTurnLength;
}

}  // namespace base
