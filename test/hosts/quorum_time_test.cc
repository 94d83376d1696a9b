#include "hosts/keys/quorum_time.h"

#include <gtest/gtest.h>

namespace hosts {
namespace {

constexpr std::nullopt_t kSilentVoter = std::nullopt;

QuorumTime time_with_offsets(const std::vector<std::optional<int>>& offsets_s) {
    QuorumTime out;
    for (const auto& offset : offsets_s) {
        auto& entry = out.offsets["cp" + std::to_string(out.offsets.size() + 2)];
        if (offset) entry = std::chrono::seconds(*offset);
    }
    return out;
}

// The strictest check that passes. Each includes the ones before it.
std::string clock_verdict(const std::vector<std::optional<int>>& offsets_s) {
    const QuorumTime time = time_with_offsets(offsets_s);
    if (time.check_unanimous()) return "unanimous";
    if (time.check_confirmed()) return "confirmed";
    return time.check_not_outvoted() ? "unconfirmed" : "outvoted";
}

TEST(QuorumTime, ClocksAgreeWithinAMinute) {
    EXPECT_EQ(clock_verdict({}), "unanimous");
    EXPECT_EQ(clock_verdict({60, -60}), "unanimous");
    EXPECT_EQ(clock_verdict({61, 0}), "confirmed");
    EXPECT_EQ(clock_verdict({61, -61}), "outvoted");
}

TEST(QuorumTime, ATieConfirmsNeitherClock) {
    EXPECT_EQ(clock_verdict({110}), "unconfirmed");
    EXPECT_EQ(clock_verdict({110, kSilentVoter}), "unconfirmed");
    EXPECT_EQ(clock_verdict({0, 110, 110}), "unconfirmed");
}

TEST(QuorumTime, SilentVotersCountOnlyForTheSizeOfTheQuorum) {
    EXPECT_EQ(clock_verdict({0, kSilentVoter}), "unanimous");
    EXPECT_EQ(clock_verdict({kSilentVoter, kSilentVoter}), "unconfirmed");
    EXPECT_EQ(clock_verdict({0, kSilentVoter, kSilentVoter, kSilentVoter}), "unconfirmed");
    EXPECT_EQ(clock_verdict({110, 110, kSilentVoter, kSilentVoter}), "outvoted");
    EXPECT_EQ(clock_verdict({0, 0, 110, 110}), "confirmed");
}

TEST(QuorumTime, TheErrorNamesTheVotersThatDoNotAgree) {
    const base::Status status = time_with_offsets({0, 90, -120, kSilentVoter}).check_confirmed();
    ASSERT_FALSE(status);
    EXPECT_TRUE(is_wrong_clock(status.error().with_context("a command")));
    EXPECT_EQ(status.error().message,
              "no quorum confirms this host's clock: cp3 is 90 s ahead, cp4 is 120 s behind, cp5 "
              "does not respond");
}

TEST(QuorumTime, TheLeadIsThatOfTheFastestClockThatAgrees) {
    EXPECT_EQ(time_with_offsets({30, 5, 3600, kSilentVoter}).lead().count(), 30);
    EXPECT_EQ(time_with_offsets({-30}).lead().count(), 0);
}

}  // namespace
}  // namespace hosts
