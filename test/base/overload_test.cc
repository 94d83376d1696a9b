#include "base/overload.h"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace base::overload {
namespace {

using std::chrono::nanoseconds;
using std::chrono::seconds;
using Actions = std::vector<Action>;

Actions actions_under(const Pressure& pressure) {
    Actions out;
    for (int i = 0; i <= static_cast<int>(Action::kRejectGrowth); ++i)
        if (applies(static_cast<Action>(i), pressure)) out.push_back(static_cast<Action>(i));
    return out;
}

TEST(Overload, AnIdleServerTakesNoAction) {
    EXPECT_EQ(actions_under({.cpu = cpu_severity(0.1, false),
                             .memory = memory_severity(100 << 20, 1 << 30),
                             .writes = write_severity(1 << 20),
                             .syncs = SyncLoad().add(5000, {})}),
              Actions());
}

TEST(Overload, SyncPressureEndsSoonAfterAnyBurst) {
    SyncLoad load;
    const std::chrono::steady_clock::time_point start;
    for (int i = 0; i < 1000; ++i)
        (void)load.add(5000, start);
    EXPECT_EQ(load.add(1, start + seconds(1)), Severity::kHigh);
    EXPECT_EQ(load.add(1, start + seconds(4)), Severity::kNone);
}

}  // namespace
}  // namespace base::overload
