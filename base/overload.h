#pragma once
// The overload policy: which pressure there is, and what the control plane does about it. Code
// that delays or rejects work because of load asks here, and has no threshold of its own. Without
// pressure, no action applies. Any thread.

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace base::overload {

enum class Severity : std::uint8_t { kNone, kHigh, kCritical };

struct Pressure {
    Severity cpu = Severity::kNone;     // of one worker
    Severity memory = Severity::kNone;  // of the process
    Severity writes = Severity::kNone;  // of large request bodies, to the process
    Severity syncs = Severity::kNone;   // of changes, on one controller
};

// `cores` is the worker's CPU usage. A saturated worker is never idle, even if it gets less.
Severity cpu_severity(double cores, bool is_saturated);
Severity memory_severity(std::size_t used, std::size_t limit);
// The most that may be in use without pressure.
std::size_t memory_target(std::size_t limit);
Severity write_severity(std::size_t bytes_per_second);

// Measures the pressure on one controller. Pure; one thread.
class SyncLoad {
  public:
    // Counts a change whose sync would visit or notify so many objects.
    Severity add(std::size_t objects, std::chrono::steady_clock::time_point now);

  private:
    std::chrono::steady_clock::time_point paid_until_;
};

// docs/internals/flow-control.md describes each.
enum class Action : std::uint8_t {
    kLimitFanOut,
    kTightenFanOut,
    kPaceLargeWrites,
    kBatchSyncs,
    kLimitNodeQueue,
    kShedBacklog,
    kRejectHeavyWriters,
    kShedActive,
    kRejectGrowth,
};

// Pure.
bool applies(Action action, const Pressure& pressure);
// As applies(), for a caller that then takes the action. Counts it in a metric.
bool take(Action action, const Pressure& pressure);

}  // namespace base::overload
