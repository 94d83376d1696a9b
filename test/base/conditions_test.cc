#include "base/conditions.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/metrics.h"
#include "base/virtual_time.h"

namespace base {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

class Conditions : public testing::Test {
  protected:
    void TearDown() override {
        time_.run_for(minutes(11));
        EXPECT_TRUE(standing_conditions().empty());
    }

    VirtualTime time_{1};
};

TEST_F(Conditions, KeepTheFirstTimeAndTheLastErrorUntilASuccess) {
    report_failure(ConditionType::kPort, "a:1", "first");
    time_.run_for(seconds(5));
    report_failure(ConditionType::kPort, "a:1", "second");
    report_success(ConditionType::kPort, "b:1");
    ASSERT_EQ(standing_conditions().size(), 1U);
    EXPECT_EQ(standing_conditions()[0].text(),
              "cannot listen on a port (a:1) since 2030-01-01T00:00:00Z: second");
    report_success(ConditionType::kPort, "a:1");
    EXPECT_TRUE(standing_conditions().empty());
}

TEST_F(Conditions, StandOnlyIfTheFailuresOutlastTheGracePeriod) {
    report_failure(ConditionType::kWatchCache, "", "x");
    time_.run_for(seconds(11));
    EXPECT_TRUE(standing_conditions().empty());
    report_failure(ConditionType::kWatchCache, "", "x");
    EXPECT_EQ(standing_conditions().size(), 1U);
}

TEST_F(Conditions, ExpireWithoutFurtherFailures) {
    report_failure(ConditionType::kAdmissionWebhook, "a", "x");
    time_.run_for(seconds(119));
    const std::int64_t since = standing_conditions().at(0).since;
    time_.run_for(seconds(2));
    EXPECT_TRUE(standing_conditions().empty());
    report_failure(ConditionType::kAdmissionWebhook, "a", "x");
    EXPECT_EQ(standing_conditions().at(0).since, since + 121);
}

TEST_F(Conditions, OfOneTypeCannotCrowdOutTheOthers) {
    for (int i = 0; i < 100; ++i)
        report_failure(ConditionType::kAdmissionWebhook, std::to_string(i), std::string(9000, 'x'));
    report_failure(ConditionType::kPort, std::string(9000, 'x'), "");
    const auto all = standing_conditions();
    ASSERT_EQ(all.size(), kMaxConditionsOfType + 1);
    EXPECT_EQ(all.front().error.size(), kMaxConditionTextBytes);
    EXPECT_EQ(all.back().subject.size(), kMaxConditionTextBytes);
    report_success(ConditionType::kPort, std::string(9000, 'x'));
    EXPECT_EQ(standing_conditions().size(), kMaxConditionsOfType);
}

TEST_F(Conditions, KeepBothEndsOfALongError) {
    const std::string filler(400, 'x');
    report_failure(ConditionType::kPort, "", "what " + filler + " https://a/" + filler + " why");
    const std::string error = standing_conditions().at(0).error;
    EXPECT_TRUE(error.starts_with("what x") && error.ends_with("x https://a why")) << error;
    EXPECT_NE(error.find("x...x"), error.npos);
}

TEST_F(Conditions, HaveNoUrlPathsAndNoControlCharacters) {
    report_failure(ConditionType::kPort, "", "Post \"https://a:1/secret?x\": \x1b[2J\n\xff");
    EXPECT_EQ(standing_conditions().at(0).error, "Post \"https://a:1\": ?[2J??");
}

TEST_F(Conditions, OfAChildCountWhileItsSourceExists) {
    Registry registry;
    add_condition_metrics(&registry);
    const auto has_count = [&](const std::string& count) {
        return registry.render().find("{type=\"port\"} " + count + "\n") != std::string::npos;
    };
    {
        const ConditionSource child(
            [] { return std::vector{Condition::of(ConditionType::kPort)}; });
        EXPECT_TRUE(has_count("1"));
    }
    EXPECT_TRUE(has_count("0"));
}

TEST_F(Conditions, RetryBacksOffAndPublishes) {
    Retry retry({Millis(10), Millis(35)}, ConditionType::kUpload);
    for (const int pause : {10, 20, 35, 35})
        EXPECT_EQ(retry.failed("x"), Millis(pause));
    EXPECT_TRUE(standing_conditions().at(0).is(ConditionType::kUpload));
    retry.succeeded();
    EXPECT_TRUE(standing_conditions().empty());
    EXPECT_EQ(retry.next_pause(Millis(4)), Millis(4));
    EXPECT_EQ(retry.next_pause(), Millis(10));

    Retry slow({.first = Millis(100), .growth_percent = 150});
    for (const int pause : {100, 150, 225})
        EXPECT_EQ(slow.next_pause(), Millis(pause));
}

}  // namespace
}  // namespace base
