#include "hosts/node/lineage.h"

#include <gtest/gtest.h>

namespace tools {
namespace {

const std::string kLineageTestKey(32, 'k');

Lineage extended(Lineage lineage, const char* cluster, std::int64_t time, bool is_drill = false,
                 const std::string& key = kLineageTestKey) {
    EXPECT_TRUE(lineage.extend({.cluster = cluster, .time = time, .former_members = {"url"}}, key,
                               is_drill));
    return Lineage::decode(json_of(lineage)).value();
}

std::string successor_of(const Lineage& own, std::uint64_t cluster, const Lineage& other) {
    const auto successors = own.successors_in(other, cluster, 1, kLineageTestKey);
    return successors.empty() ? "" : successors.back().cluster;
}

TEST(Lineage, ADescendantWinsWhateverItsClockSays) {
    const Lineage second = extended({}, "2", 9000), third = extended(second, "3", 5);
    EXPECT_EQ(successor_of({}, 1, second), "2");
    EXPECT_EQ(successor_of({}, 1, third), "3");
    EXPECT_EQ(successor_of(second, 2, third), "3");
    EXPECT_EQ(successor_of(third, 3, second), "");
    EXPECT_EQ(successor_of(second, 2, {}), "");
}

TEST(Lineage, ExactlyOneOfTwoRestoresOfASnapshotWins) {
    for (const std::int64_t later : {100, 101}) {
        const Lineage a = extended({}, "a", 100), b = extended({}, "b", later);
        EXPECT_EQ(successor_of(a, 0xa, b), "b");
        EXPECT_EQ(successor_of(b, 0xb, a), "");
    }
}

TEST(Lineage, AClusterNeverReplacesItself) {
    EXPECT_EQ(successor_of({}, 2, extended({}, "2", 100)), "");
}

TEST(Lineage, ADrillAndItsOriginalIgnoreEachOther) {
    const Lineage original = extended({}, "2", 100), drill = extended(original, "d", 200, true);
    const Lineage recovered_drill = extended(drill, "e", 300);
    EXPECT_TRUE(drill.epochs.front().former_members.empty());
    EXPECT_EQ(successor_of(original, 2, recovered_drill), "");
    EXPECT_EQ(successor_of(drill, 0xd, extended(original, "3", 400)), "");
    EXPECT_EQ(successor_of(drill, 0xd, recovered_drill), "e");
}

TEST(Lineage, OnlyWhatIsSealedWithTheOwnKeyCounts) {
    const std::string other_key(32, 'x');
    EXPECT_EQ(successor_of({}, 1, extended({}, "2", 100, false, other_key)), "");
    const Lineage second = extended({}, "2", 100);
    EXPECT_EQ(successor_of({}, 1, extended(second, "3", 200, false, other_key)), "2");
    Lineage forged = second;
    forged.epochs[0].number = 1000;
    EXPECT_EQ(successor_of(extended(second, "3", 200), 3, forged), "");
    EXPECT_FALSE(Lineage::decode("{\"epochs\": 1}"));
}

TEST(Lineage, ARestoreInPlaceReplacesOnlyEarlierDataOfItsOwnCluster) {
    Lineage restored;
    ASSERT_TRUE(restored.note_restore({.cluster = "1", .revision = 100}, kLineageTestKey));
    EXPECT_TRUE(Lineage().successors_in(restored, 1, 99, kLineageTestKey).at(0).is_binding_on(1));
    EXPECT_TRUE(Lineage().successors_in(restored, 1, 100, kLineageTestKey).empty());
    EXPECT_TRUE(Lineage().successors_in(restored, 2, 99, kLineageTestKey).empty());
    EXPECT_TRUE(Lineage().successors_in(restored, 1, 99, std::string(32, 'x')).empty());
    EXPECT_EQ(successor_of(restored, 1, extended({}, "2", 100)), "2");
}

TEST(Lineage, OnlyAChoiceThatNamesAClusterBindsIt) {
    const Lineage recovered = extended({}, "2", 100);
    EXPECT_FALSE(recovered.latest().is_binding_on(1));
    Lineage kept;
    ASSERT_TRUE(kept.note_restore({.cluster = "1", .revision = 100}, kLineageTestKey));
    ASSERT_TRUE(kept.extend({.number = 101, .cluster = "1", .stops = "2"}, kLineageTestKey));
    EXPECT_TRUE(recovered.successors_in(kept, 2, 1, kLineageTestKey).at(0).is_binding_on(2));
    EXPECT_FALSE(kept.latest().is_binding_on(3));
    EXPECT_EQ(successor_of(kept, 1, recovered), "");
    EXPECT_EQ(kept.restore.revision, 100);
}

TEST(Lineage, OnlyASealedEpochShowsTheKey) {
    EXPECT_TRUE(extended({}, "2", 100).is_sealed_with(kLineageTestKey));
    EXPECT_FALSE(extended({}, "2", 100).is_sealed_with(std::string(32, 'x')));
    EXPECT_FALSE(Lineage().is_sealed_with(kLineageTestKey));
}

}  // namespace
}  // namespace tools
