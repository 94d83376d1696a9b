#pragma once
// Deadline: the CPU time that compiling and running expressions may take. Upstream's cost units
// leave out much, such as the content of compared objects and the size of a compiled pattern, so
// they do not bound the time. Code reports its steps, and the deadline reads the thread's CPU clock
// every few of them.
//
// In virtual time (base/virtual_time.h), each step takes kStep instead, so that a simulation is
// repeatable. In real time, a build without optimization or with sanitizers gets a multiple of the
// limit, so that it accepts what the release accepts. Used on one thread.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace api::cel {

class Deadline {
  public:
    using Duration = std::chrono::nanoseconds;

    // For the rules of one object, one policy, or one scheduling attempt. What upstream's cost
    // limits charge for takes a small part of it.
    static constexpr Duration kLimit = std::chrono::seconds(5);
    // For an administrator's expressions on a token or a request's attributes, on an API loop.
    static constexpr Duration kShortLimit = std::chrono::milliseconds(200);
    // For stored expressions, which must compile however slow the host is.
    static constexpr Duration kNone = Duration::max();
    // A generous time for a step, such as visiting one element.
    static constexpr Duration kStep{250};

    // Makes a deadline the thread's current one. The scope must not contain a co_await.
    class Scope {
      public:
        explicit Scope(Deadline& deadline) : outer_(std::exchange(current_, &deadline)) {}
        ~Scope() { current_ = outer_; }
        Scope(const Scope&) = delete;
        Scope& operator=(const Scope&) = delete;

      private:
        Deadline* outer_;
    };

    // The time counts from the first steps, so a deadline that is hardly used reads no clock.
    explicit Deadline(Duration limit = kLimit);
    Deadline(const Deadline&) = delete;
    Deadline& operator=(const Deadline&) = delete;

    // Null outside of any Scope.
    static Deadline* current() { return current_; }
    static Deadline& current_or(Deadline& other) { return current_ != nullptr ? *current_ : other; }

    // Reports `steps` (not negative, and below 2^62). False once the deadline has passed.
    bool spend(std::int64_t steps) {
        unread_steps_ += steps;
        return unread_steps_ < kStepsPerReading ? !has_passed_ : read_clock();
    }
    // As spend(), before work that cannot be interrupted and takes up to `steps`. If those may not
    // fit, the deadline passes now.
    bool reserve(std::int64_t steps);
    // As reserve(), for work whose result a cache keeps. In virtual time, it counts once for each
    // `key`, whether or not the cache had the result, because that depends on earlier simulations.
    bool reserve_cached(std::size_t key, bool is_cached, std::int64_t steps);

    bool has_passed() const { return has_passed_; }
    // Starts the time again.
    void renew();
    // Whether it has passed at any time, also before renew().
    bool has_ever_passed() const { return has_passed_ || had_passed_; }
    // The error text, which names the limit.
    std::string reason() const;

  private:
    static constexpr std::int64_t kStepsPerReading = 64;
    bool read_clock();
    // The time used so far, or more while that is below `enough`, which saves a system call.
    Duration used(Duration enough);

    static inline thread_local Deadline* current_ = nullptr;

    const bool is_virtual_;
    const Duration limit_;
    std::int64_t unread_steps_ = 0;
    std::int64_t steps_ = 0;
    // The monotonic time at which `measured_` was true.
    std::optional<std::chrono::steady_clock::time_point> measured_at_;
    Duration measured_{0};
    std::optional<Duration> cpu_origin_;
    std::set<std::size_t> reserved_keys_;
    bool has_passed_ = false;
    bool had_passed_ = false;
};

}  // namespace api::cel
