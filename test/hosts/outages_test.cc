#include "hosts/node/outages.h"

#include <gtest/gtest.h>

namespace tools {
namespace {

void note_each_second(Outages* outages, bool has_quorum, std::int64_t first, std::int64_t last) {
    for (std::int64_t now = first; now <= last; ++now)
        outages->note(has_quorum, now);
}

TEST(Outages, AnElectionIsNone) {
    Outages outages({}, 100);
    note_each_second(&outages, false, 101, 103);
    EXPECT_FALSE(outages.include(102));
    note_each_second(&outages, true, 104, 110);
    EXPECT_TRUE(outages.periods().empty());
}

TEST(Outages, OneLastsFromTheLastQuorumToTheNext) {
    Outages outages({}, 100);
    note_each_second(&outages, true, 101, 110);
    note_each_second(&outages, false, 111, 5000);
    EXPECT_TRUE(outages.include(6000));
    note_each_second(&outages, true, 5001, 5010);
    EXPECT_EQ(outages.periods(), (std::vector<Outage>{{110, 5001}}));
    EXPECT_FALSE(outages.include(109));
    EXPECT_FALSE(outages.include(5002));
}

TEST(Outages, APausedHostHasOneAlthoughItStillNamesALeader) {
    Outages outages({}, 100);
    outages.note(true, 160);
    EXPECT_TRUE(outages.include(130));
}

TEST(Outages, TheDowntimeEndsWithTheFirstQuorumAndIsForgottenLater) {
    Outages outages({{.from = 50}}, 100);
    note_each_second(&outages, true, 101, 101 + Outages::kMemorySeconds);
    EXPECT_TRUE(outages.include(60));
    outages.note(true, 102 + Outages::kMemorySeconds);
    EXPECT_FALSE(outages.include(60));
}

TEST(Outages, AClockThatWasAheadLeavesNoneInTheFuture) {
    Outages outages({{.from = 50}}, 9000);
    outages.note(true, 9001);
    outages.note(true, 102);
    EXPECT_FALSE(outages.include(200));
}

TEST(Outages, AForgottenOneDoesNotReturn) {
    Outages outages({{.from = 50}}, 100);
    outages.forget(110);
    note_each_second(&outages, false, 111, 200);
    EXPECT_FALSE(outages.include(60));
}

}  // namespace
}  // namespace tools
