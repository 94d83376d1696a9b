#include "base/overload.h"

#include <gtest/gtest.h>

namespace base::overload {
namespace {

int seconds_of_deferral(Reconnects reconnects) {
    int seconds = 0;
    for (; applies(Action::kDeferConnections, {.reconnects = reconnects.severity(0)}); ++seconds)
        reconnects.tick(0, Severity::kNone);
    return seconds;
}

TEST(Overload, ConnectionsAreDeferredForAMinuteAfterReconnectsOrLoading) {
    Reconnects few, many, loading;
    few.tick(9, Severity::kNone);
    many.tick(10, Severity::kNone);
    loading.tick(0, Severity::kHigh);
    EXPECT_EQ(seconds_of_deferral(few), 0);
    EXPECT_EQ(seconds_of_deferral(many), 60);
    EXPECT_EQ(seconds_of_deferral(loading), 60);
    EXPECT_FALSE(applies(Action::kFavorHandshakes, {.reconnects = many.severity(9)}));
    EXPECT_TRUE(applies(Action::kFavorHandshakes, {.reconnects = few.severity(10)}));
}

}  // namespace
}  // namespace base::overload
