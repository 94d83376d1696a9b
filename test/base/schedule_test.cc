#include "base/schedule.h"

#include <gtest/gtest.h>

namespace base {
namespace {

using namespace std::chrono;

Schedule::Time at(int y, unsigned m, unsigned d, int hour, int minute, int second = 0) {
    return sys_days(year(y) / month(m) / day(d)) + hours(hour) + minutes(minute) + seconds(second);
}

TEST(Schedule, NamesTheNextTime) {
    struct Case {
        const char* text;
        Schedule::Time after;
        Schedule::Time next;
    };
    const Case cases[] = {
        {"* * * * *", at(2026, 12, 21, 4, 5, 30), at(2026, 12, 21, 4, 6)},
        {"0 */6 * * *", at(2026, 12, 21, 4, 5), at(2026, 12, 21, 6, 0)},
        {"0 */6 * * *", at(2026, 12, 21, 6, 0), at(2026, 12, 21, 12, 0)},
        {"30 23 * * *", at(2026, 12, 31, 23, 30), at(2027, 1, 1, 23, 30)},
        {"15,45 8-10 * * *", at(2026, 12, 21, 10, 45), at(2026, 12, 22, 8, 15)},
        {"0 0 29 2 *", at(2026, 12, 21, 0, 0), at(2028, 2, 29, 0, 0)},
        {"0 0 * * MON", at(2026, 12, 21, 0, 0), at(2026, 12, 28, 0, 0)},
        {"0 0 * * 7", at(2026, 12, 21, 0, 0), at(2026, 12, 27, 0, 0)},
        // Either of the two days.
        {"0 0 13 * fri", at(2026, 12, 21, 0, 0), at(2026, 12, 25, 0, 0)},
        {"0 0 13 * fri", at(2027, 1, 9, 0, 0), at(2027, 1, 13, 0, 0)},
        {"5/20 * * jan,Feb *", at(2026, 12, 21, 0, 0), at(2027, 1, 1, 0, 5)},
        {"5/20 * * jan *", at(2027, 1, 1, 0, 45), at(2027, 1, 1, 1, 5)},
        {"@daily", at(2026, 12, 21, 4, 5), at(2026, 12, 22, 0, 0)},
        {"@weekly", at(2026, 12, 21, 4, 5), at(2026, 12, 27, 0, 0)},
    };
    for (const auto& c : cases)
        EXPECT_EQ(Schedule::parse(c.text)->next(c.after), c.next) << c.text;
    EXPECT_EQ(Schedule::parse("0 0 30 2 *")->next(at(2026, 1, 1, 0, 0)), std::nullopt);
}

TEST(Schedule, FollowsTheClockOfAPlace) {
    const TimeZone york = TimeZone::load("America/New_York").value();
    struct Case {
        const char* text;
        Schedule::Time after;
        Schedule::Time next;
    };
    const Case cases[] = {
        {"0 1 * * *", at(2012, 3, 11, 5, 0), at(2012, 3, 11, 6, 0)},
        {"0 1 * * *", at(2012, 3, 11, 6, 0), at(2012, 3, 12, 5, 0)},
        // On 11 March 2012 there is no hour from 2 to 3.
        {"30 2 * * *", at(2012, 3, 11, 5, 0), at(2012, 3, 12, 6, 30)},
        {"0 3 * * *", at(2012, 3, 11, 5, 0), at(2012, 3, 11, 7, 0)},
        {"0 * * * *", at(2012, 3, 11, 6, 0), at(2012, 3, 11, 7, 0)},
        // On 4 November there are two from 1 to 2.
        {"0 1 * * *", at(2012, 11, 4, 4, 0), at(2012, 11, 4, 5, 0)},
        {"0 1 * * *", at(2012, 11, 4, 5, 0), at(2012, 11, 4, 6, 0)},
        {"0 1 * * *", at(2012, 11, 4, 6, 0), at(2012, 11, 5, 6, 0)},
        {"30 1 4 11 *", at(2012, 11, 4, 5, 45), at(2012, 11, 4, 6, 30)},
        {"0 0 1 1 *", at(2045, 7, 1, 0, 0), at(2046, 1, 1, 5, 0)},
    };
    for (const auto& c : cases)
        EXPECT_EQ(Schedule::parse(c.text)->next(c.after, york), c.next) << c.text;
    EXPECT_EQ(Schedule::parse("0 0 30 2 *")->next(at(2026, 1, 1, 0, 0), york), std::nullopt);
    EXPECT_EQ(Schedule::parse("0 9 * * *")->next(at(2026, 1, 1, 0, 0), TimeZone()),
              at(2026, 1, 1, 9, 0));
    for (const char* name :
         {"", "Nowhere", "localtime", "/etc/localtime", "../x", "Fixed/UTC+01:00:00"})
        EXPECT_FALSE(TimeZone::load(name)) << name;
}

TEST(Schedule, KnowsWhereCronJobsDiffer) {
    const auto parse = [](const char* text) {
        return Schedule::parse(text, Schedule::Dialect::kCronJob);
    };
    EXPECT_FALSE(parse("0 0 * * 7"));
    // Each second day, or Monday; with crontab(5) only Mondays that are such days.
    EXPECT_EQ(parse("0 0 */2 * mon")->next(at(2026, 12, 21, 0, 0)), at(2026, 12, 23, 0, 0));
    EXPECT_EQ(Schedule::parse("0 0 */2 * mon")->next(at(2026, 12, 21, 0, 0)),
              at(2027, 1, 11, 0, 0));
    EXPECT_EQ(parse("0 0 */1 * mon")->next(at(2026, 12, 21, 0, 0)), at(2026, 12, 28, 0, 0));
}

TEST(Schedule, SaysWhichFieldIsWrong) {
    const std::pair<const char*, const char*> cases[] = {{"", "five fields"},
                                                         {"* * * *", "five fields"},
                                                         {"60 * * * *", "valid minute"},
                                                         {"* 24 * * *", "valid hour"},
                                                         {"* * 0 * *", "day of the month"},
                                                         {"* * * 13 *", "valid month"},
                                                         {"* * * * 8", "of the week"},
                                                         {"5-1 * * * *", "valid minute"},
                                                         {"*/0 * * * *", "valid minute"},
                                                         {"1, * * * *", "valid minute"},
                                                         {"a * * * *", "valid minute"},
                                                         {"@often", "five fields"}};
    for (const auto& [text, wanted] : cases) {
        const auto parsed = Schedule::parse(text);
        ASSERT_FALSE(parsed) << text;
        EXPECT_NE(parsed.error().message.find(wanted), std::string::npos) << parsed.error().message;
    }
}

}  // namespace
}  // namespace base
