// What the database takes on the disk, and what of it is in use.

#include "kvstore/mvcc/live_size.h"
#include "mvcc_fixture.h"

namespace kvstore {
namespace {

TEST(LiveSize, IsAllUntilItWasMeasured) {
    LiveSize size;
    EXPECT_EQ(size.in_use(500), 500);
    size.measured(100, 500);
    EXPECT_EQ(size.in_use(500), 100);
    // What comes is in use, too.
    EXPECT_EQ(size.in_use(550), 150);
    // It was defragmented, and then grows again.
    EXPECT_EQ(size.in_use(120), 100);
    EXPECT_EQ(size.in_use(300), 280);
}

TEST_F(MvccTest, OfACompactedDatabaseLittleIsInUse) {
    base::Random random(1);
    const auto value = [&] {
        std::string out(100'000, '\0');
        for (char& c : out)
            c = static_cast<char>(random.next());
        return out;
    };
    for (int i = 0; i < 80; ++i)
        put("k" + std::to_string(i % 4), value());
    db_->commit();
    ASSERT_TRUE(db_->sync());
    EXPECT_GT(db_->approximate_size(), 7'500'000);
    EXPECT_GT(db_->measure_live(), 7'500'000);
    // From LevelDB's statistics, which give each level in whole MiB.
    EXPECT_GE(db_->room_to_merge(), 7U << 20);
    EXPECT_LT(db_->room_to_merge(), 10U << 20);
    ASSERT_TRUE(store_->compact(store_->revision()));
    while (store_->scrub(1000)) {
    }
    db_->commit();
    EXPECT_GT(db_->approximate_size(), 7'500'000);
    const std::int64_t live = db_->measure_live();
    EXPECT_GT(live, 400'000);
    EXPECT_LT(live, 450'000);
    EXPECT_EQ(*db_->defragment("", 100 << 20), std::nullopt);
    EXPECT_GT(db_->approximate_size(), 400'000);
    EXPECT_LT(db_->approximate_size(), 500'000);
}

TEST_F(MvccTest, ADatabaseThatHasNoTableYetIsDefragmentedToo) {
    for (int i = 0; i < 5000; ++i)
        put("k", std::to_string(i));
    db_->commit();
    ASSERT_TRUE(store_->compact(store_->revision()));
    while (store_->scrub(1000)) {
    }
    db_->commit();
    EXPECT_EQ(*db_->defragment("", 100 << 20), std::nullopt);
    EXPECT_LT(db_->approximate_size(), 10'000);
}

}  // namespace
}  // namespace kvstore
