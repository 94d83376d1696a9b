#include "api/schema/cel/deadline.h"

#include <absl/base/config.h>
#include <fmt/format.h>

#include <algorithm>

#include "base/account.h"
#include "base/clock.h"
#include "base/virtual_time.h"

namespace api::cel {
namespace {

#ifdef __OPTIMIZE__
constexpr int kUnoptimizedFactor = 1;
#else
constexpr int kUnoptimizedFactor = 5;
#endif
#if defined(ABSL_HAVE_ADDRESS_SANITIZER) || defined(ABSL_HAVE_THREAD_SANITIZER)
constexpr int kSanitizerFactor = 10;
#else
constexpr int kSanitizerFactor = 1;
#endif

// Reading the CPU clock is a system call, which work that ends sooner never makes.
constexpr std::chrono::milliseconds kUnmeasured{1};
// Sums of two such numbers of steps fit a Duration.
constexpr std::int64_t kMaxSteps = Deadline::kNone / Deadline::kStep / 4;

}  // namespace

Deadline::Deadline(Duration limit)
    : is_virtual_(base::in_virtual_time()),
      limit_(is_virtual_ || limit == kNone ? limit
                                           : limit * kUnoptimizedFactor * kSanitizerFactor) {}

Deadline::Duration Deadline::used(Duration enough) {
    if (is_virtual_) return steps_ * kStep;
    const auto now = base::steady_now();
    if (!measured_at_) measured_at_ = now;
    // A thread uses no more CPU time than has gone by.
    const Duration at_most = measured_ + (now - *measured_at_);
    if (at_most < (cpu_origin_ ? enough : std::min<Duration>(enough, kUnmeasured))) return at_most;
    const Duration cpu = base::thread_cpu_time();
    if (!cpu_origin_) cpu_origin_ = cpu - std::min<Duration>(at_most, kUnmeasured);
    measured_at_ = now;
    measured_ = cpu - *cpu_origin_;
    return measured_;
}

bool Deadline::read_clock() {
    steps_ = std::min(steps_ + std::exchange(unread_steps_, 0), kMaxSteps);
    has_passed_ = has_passed_ || used(limit_) >= limit_;
    return !has_passed_;
}

bool Deadline::reserve(std::int64_t steps) {
    steps = std::min(steps, kMaxSteps);
    const Duration needed = steps * kStep;
    if (needed >= kUnmeasured && used(Duration(0)) + needed >= limit_) has_passed_ = true;
    return spend(steps);
}

bool Deadline::reserve_cached(std::size_t key, bool is_cached, std::int64_t steps) {
    const bool counts = is_virtual_ ? reserved_keys_.insert(key).second : !is_cached;
    return reserve(counts ? steps : 1);
}

void Deadline::renew() {
    had_passed_ = has_ever_passed();
    has_passed_ = false;
    steps_ = 0;
    measured_at_.reset();
    measured_ = Duration(0);
    cpu_origin_.reset();
}

std::string Deadline::reason() const {
    return fmt::format("operation interrupted: it needs more than {:g}s of CPU time",
                       std::chrono::duration<double>(limit_).count());
}

}  // namespace api::cel
