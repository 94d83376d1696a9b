#include <gtest/gtest.h>

#include "api/object.h"

namespace {

auto at_unix_time(std::int64_t seconds) {
    api::meta::Time time;
    time.set_seconds(seconds);
    return api::from_time(time);
}

TEST(Time, YearsThatTheClockCannotHoldKeepTheirOrder) {
    const auto year_1 = at_unix_time(-62'135'596'800);
    const auto year_2026 = at_unix_time(1'767'225'600);
    const auto year_9999 = at_unix_time(253'402'300'799);
    EXPECT_LT(year_1, year_2026);
    EXPECT_LT(year_2026, year_9999);
    EXPECT_GT(year_9999 - year_1, year_9999 - year_2026);
    EXPECT_EQ(api::to_time(year_2026).seconds(), 1'767'225'600);
}

}  // namespace
