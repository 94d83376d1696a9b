#pragma once
// Metrics in Prometheus' text format (version 0.0.4). A Registry owns its metrics for the life of
// the process; the references it hands out stay valid as long as it does. Updating is lock-free
// from any thread.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace base {

class Counter {
  public:
    void add(std::uint64_t n = 1) { value_.fetch_add(n, std::memory_order_relaxed); }
    // To what is counted elsewhere; one thread, and never back.
    void advance_to(std::uint64_t n) { value_.store(n, std::memory_order_relaxed); }
    std::uint64_t value() const { return value_.load(std::memory_order_relaxed); }

  private:
    std::atomic<std::uint64_t> value_{0};
};

class Gauge {
  public:
    void set(std::int64_t v) { value_.store(v, std::memory_order_relaxed); }
    void add(std::int64_t n) { value_.fetch_add(n, std::memory_order_relaxed); }
    std::int64_t value() const { return value_.load(std::memory_order_relaxed); }

  private:
    std::atomic<std::int64_t> value_{0};
};

// Counts observations in buckets with the given upper bounds (ascending; +Inf is added), and in
// those of a Prometheus native histogram. Observations are not negative.
class Histogram {
  public:
    // Native bucket i ends at 2^(i / 2^kNativeSchema). The first and the last one are open-ended.
    static constexpr int kNativeSchema = 3;
    static constexpr int kFirstNativeBucket = -30 * (1 << kNativeSchema);

    explicit Histogram(std::vector<double> bounds);
    ~Histogram();
    void observe(double v);
    void observe(std::chrono::nanoseconds time) {
        observe(std::chrono::duration<double>(time).count());
    }
    const std::vector<double>& bounds() const { return bounds_; }
    std::uint64_t bucket(std::size_t i) const { return counts_[i].load(std::memory_order_acquire); }
    double sum() const { return sum_.load(std::memory_order_relaxed); }
    // The index and count of each native bucket that is not empty, in ascending order. They include
    // every observation that an earlier call of bucket() has seen.
    std::vector<std::pair<int, std::uint64_t>> native_buckets() const;

  private:
    using NativePage = std::array<std::atomic<std::uint64_t>, 32>;

    std::array<std::atomic<NativePage*>, 16> native_{};  // owned; allocated at their first use
    std::vector<double> bounds_;
    std::vector<std::atomic<std::uint64_t>> counts_;  // one more than bounds_
    std::atomic<double> sum_{0};
};

// `count` bucket bounds, each `factor` times the one before.
std::vector<double> exponential_bounds(double first, double factor, int count);

// Bounds the series of a label whose values clients choose. Any thread; it takes a lock, so callers
// cache the series.
class LabelLimit {
  public:
    static constexpr std::string_view kOverflow = "other";

    explicit LabelLimit(std::size_t max_values);
    ~LabelLimit();
    // True for the first `max_values` different values, whenever they recur.
    bool admits(std::string_view value);
    // `value` if it is admitted, otherwise kOverflow.
    std::string bounded(std::string_view value) {
        return std::string(admits(value) ? value : kOverflow);
    }

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

using Labels = std::vector<std::pair<std::string, std::string>>;

class Registry {
  public:
    Registry();
    ~Registry();
    // The metric with this name and these labels, made at the first call. CHECKs that a name keeps
    // its type.
    Counter& counter(std::string_view name, std::string_view help, Labels labels = {});
    Gauge& gauge(std::string_view name, std::string_view help, Labels labels = {});
    Histogram& histogram(std::string_view name, std::string_view help, std::vector<double> bounds,
                         Labels labels = {});
    // A gauge read when the page is made; `read` runs on the thread that calls render().
    void gauge_callback(std::string_view name, std::string_view help, std::function<double()> read,
                        Labels labels = {});
    // The same for what only grows.
    void counter_callback(std::string_view name, std::string_view help,
                          std::function<double()> read, Labels labels = {});

    // Sets rendered families of another registry, whose names this one lacks, to end the page.
    void set_appendix(std::string text);

    // The families whose names start with `prefix`, and the appendix. Other threads can create
    // series meanwhile. `with_native` follows each histogram with the comment line
    // "# NATIVE INDEX COUNT INDEX COUNT ...", because the text format has no native buckets.
    std::string render(std::string_view prefix = {}, bool with_native = false) const;

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

// The process's registry, with process_resident_memory_bytes, process_virtual_memory_bytes,
// process_cpu_seconds_total, process_open_fds, process_max_fds and process_start_time_seconds.
Registry& metrics();
// Adds those six to another registry.
void add_process_metrics(Registry* registry);
// As Unix time in seconds.
double process_start_time();

// The registry of the component that runs on this thread: metrics() unless another one was set. The
// scheduler and the controllers have their own, also when they share the API server's process.
Registry& component_metrics();
// `registry` outlives this thread's use of it.
void set_component_metrics(Registry* registry);

}  // namespace base
