// A Database remembers the heads and leases that it has read.

#include "kvstore/mvcc/recent_reads.h"

#include "test/kvstore/mvcc_fixture.h"

namespace kvstore {
namespace {

TEST_F(MvccTest, RememberedReadsFollowEveryWrite) {
    const std::string key = schema::current_key("a");
    EXPECT_EQ(db_->get(key), std::nullopt);
    db_->put(key, "1");
    db_->commit();
    EXPECT_EQ(db_->get(key), "1");
    db_->erase(key);
    db_->commit();
    EXPECT_EQ(db_->get(key), std::nullopt);

    // This front's next commit must not hide the fork's.
    const auto fork = db_->fork();
    fork->put(key, "2");
    fork->commit();
    db_->put("other", "");
    db_->commit();
    EXPECT_EQ(db_->get(key), "2");
}

TEST(RecentReads, ReadsAgainOnlyAfterAForeignWriteOrWhenFull) {
    RecentReads recent;
    int reads = 0;
    const auto get = [&](std::size_t key, std::uint64_t writes) {
        return recent.get(schema::current_key(std::to_string(key)), writes,
                          [&] { return RecentReads::Value(std::to_string(++reads)); });
    };
    EXPECT_EQ(get(0, 0), "1");
    recent.wrote();
    EXPECT_EQ(get(0, 1), "1");
    EXPECT_EQ(get(0, 2), "2");
    for (std::size_t key = 1; key < RecentReads::kMaxKeys; ++key)
        get(key, 2);
    EXPECT_EQ(get(0, 2), "2");
    get(RecentReads::kMaxKeys, 2);
    EXPECT_NE(get(0, 2), "2");
}

}  // namespace
}  // namespace kvstore
