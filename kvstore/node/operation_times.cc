#include "kvstore/node/operation_times.h"

#include <google/protobuf/descriptor.h>

#include <array>
#include <atomic>

#include "base/metrics.h"
#include "kvstore/proto/command.pb.h"

namespace kvstore {

namespace {

constexpr std::size_t kOperations = 64;
constexpr double kSlowSeconds = 0.1;

double seconds_since(OperationClock::time_point began) {
    return std::chrono::duration<double>(OperationClock::now() - began).count();
}

base::Histogram& apply_histogram(std::size_t operation, bool success) {
    // Made when they are first needed; the registry gives all threads the same.
    static std::array<std::atomic<base::Histogram*>, 2 * kOperations> all{};
    auto& place = all[2 * operation + (success ? 1 : 0)];
    if (auto* there = place.load(std::memory_order_acquire)) return *there;
    // "delete_range" is DeleteRange to etcd.
    const auto* field = Command::descriptor()->FindFieldByNumber(static_cast<int>(operation));
    std::string name(field == nullptr ? "other" : field->camelcase_name());
    name[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(name[0])));
    auto& made = base::metrics().histogram(
        "etcd_server_apply_duration_seconds", "Latency of applying a Raft log entry, in seconds.",
        base::exponential_bounds(0.0001, 2, 20),
        {{"op", name}, {"success", success ? "true" : "false"}, {"version", "v3"}});
    place.store(&made, std::memory_order_release);
    return made;
}

base::Histogram& range_histogram(bool success) {
    static const auto make = [](const char* label) -> base::Histogram& {
        return base::metrics().histogram(
            "etcd_server_range_duration_seconds", "Latency of range requests, in seconds.",
            base::exponential_bounds(0.0001, 2, 20), {{"success", label}});
    };
    static base::Histogram& good = make("true");
    static base::Histogram& bad = make("false");
    return success ? good : bad;
}

base::Counter& slow_applies() {
    static base::Counter& out =
        base::metrics().counter("etcd_server_slow_apply_total",
                                "Number of Raft log entries that took more than 100 ms to apply.");
    return out;
}

base::Histogram& compaction_histogram() {
    static base::Histogram& out = base::metrics().histogram(
        "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
        "Time taken to remove compacted revisions from the database, in milliseconds.",
        base::exponential_bounds(100, 2, 14));
    return out;
}

}  // namespace

void announce_operation_times() {
    range_histogram(true);
    slow_applies();
    compaction_histogram();
}

void observe_range(OperationClock::time_point began, bool success) {
    range_histogram(success).observe(seconds_since(began));
}

void observe_apply(OperationClock::time_point began, int operation, bool success) {
    const double took = seconds_since(began);
    const auto number = static_cast<std::size_t>(operation);
    apply_histogram(number < kOperations ? number : 0, success).observe(took);
    if (took > kSlowSeconds) slow_applies().add();
}

void observe_compaction(std::chrono::milliseconds took) {
    compaction_histogram().observe(static_cast<double>(took.count()));
}

}  // namespace kvstore
