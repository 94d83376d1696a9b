// KeyCounts, against a model of the keys at each revision.

#include "kvstore/mvcc/key_counts.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "kvstore/mvcc/range_reader.h"
#include "test/kvstore/mvcc_fixture.h"

namespace kvstore {
namespace {

class KeyCountsTest : public MvccTest {
  protected:
    static std::string key_of(std::int64_t number) { return fmt::format("k{:05}", number); }

    void fill(int keys, int step) {
        for (int i = 0; i < keys; ++i)
            put(key_of(std::int64_t{i} * step), "");
        db_->commit();
    }

    KeyCounts::Count count_from(std::int64_t number, std::int64_t revision = 0) {
        return db_->key_counts().count(*db_, schema::KeyInterval::of(key_of(number), "l"),
                                       revision);
    }

    // The same from both readers of a range.
    std::int64_t range_count(const etcdserverpb::RangeRequest& request) {
        RangeReader reader(
            db_, {.interval = schema::KeyInterval::of(request.key(), request.range_end()),
                  .revision = store_->is_newest(request.revision()) ? 0 : request.revision(),
                  .limit = request.limit(),
                  .count_only = request.count_only(),
                  .keys_only = request.keys_only()});
        while (reader.step(50)) {
        }
        const auto response = store_->range(request).value();
        const std::int64_t kept =
            request.count_only() ? 0 : std::min(request.limit(), reader.count());
        EXPECT_EQ(response.count(), reader.count());
        EXPECT_EQ(response.kvs_size(), kept);
        EXPECT_EQ(response.more(), !request.count_only() && reader.count() > kept);
        EXPECT_EQ(reader.more(), response.more());
        return reader.count();
    }
};

TEST_F(KeyCountsTest, PagingVisitsEachKeyAboutOnceWhileOthersWrite) {
    constexpr int kKeys = 6000;
    fill(kKeys, 2);
    const std::int64_t first = store_->revision();
    std::int64_t then = 0;
    std::int64_t now = 0;
    for (std::int64_t page = 0; page < 30; ++page) {
        put(key_of((2 * kKeys) - 1 - (2 * page)), "");
        db_->commit();
        const auto old = count_from(page * 400, first);
        const auto newest = count_from(page * 400);
        ASSERT_EQ(old.keys, kKeys - (page * 200));
        ASSERT_EQ(newest.keys, old.keys + page + 1);
        then += old.visited;
        now += newest.visited;
    }
    // Without tallies, each would be 93,000.
    EXPECT_LT(then, 2 * kKeys);
    EXPECT_LT(now, kKeys);
}

TEST_F(KeyCountsTest, ATallyWhoseChangesAreCompactedIsNotUsed) {
    fill(1000, 1);
    ASSERT_EQ(count_from(0).keys, 1000);
    del(key_of(500), key_of(510));
    ASSERT_TRUE(store_->compact(put("other", "")));
    ASSERT_FALSE(store_->scrub(10'000));
    db_->commit();
    EXPECT_EQ(count_from(0).keys, 990);
}

TEST_F(KeyCountsTest, AForkIgnoresTalliesOfItsFuture) {
    fill(1000, 1);
    const auto before = db_->fork();
    del(key_of(500), key_of(510));
    db_->commit();
    ASSERT_EQ(count_from(0).keys, 990);
    EXPECT_EQ(before->key_counts().count(*before, schema::KeyInterval::of("k", "l"), 0).keys, 1000);
}

TEST_F(KeyCountsTest, ATransactionCountsItsOwnWritesAndLeavesNoTallyOfThem) {
    fill(1000, 1);
    const auto response = store_->txn(txn(R"(
        success { request_put { key: "k00900a" } }
        success { request_range { key: "k" range_end: "l" count_only: true } }
        success { request_put { key: "k00900b" } })"));
    EXPECT_EQ(response->responses(1).response_range().count(), 1001);
    db_->commit();
    EXPECT_EQ(count_from(0).keys, 1002);
}

TEST_F(KeyCountsTest, ATransactionCountsAnEarlierRevisionWithoutItsOwnWrites) {
    fill(1000, 1);
    const auto response = store_->txn(txn(R"(
        success { request_put { key: "k00900a" } }
        success { request_range { key: "k" range_end: "l" count_only: true revision: 1001 } })"));
    EXPECT_EQ(response->responses(1).response_range().count(), 1000);
}

TEST_F(KeyCountsTest, LongKeysThinATallyButDoNotLoseIt) {
    const std::string shared(60'000, 'k');
    constexpr int kKeys = 6000;
    for (int i = 0; i < kKeys; ++i) {
        db_->put(schema::current_key(shared + key_of(i)), "");
        db_->commit();
    }
    for (const int from : {0, 1, 3000, 5999}) {
        const auto count =
            db_->key_counts().count(*db_, schema::KeyInterval::of(shared + key_of(from), "l"), 0);
        EXPECT_EQ(count.keys, kKeys - from);
        EXPECT_LE(count.visited, from == 0 ? kKeys : 4 * KeyCounts::kKeysPerMark);
    }
}

TEST_F(KeyCountsTest, RangesAreCountedExactlyAtEveryRevision) {
    constexpr int kSpan = 4000;
    base::Random random(5);
    fill(kSpan / 2, 2);
    std::set<std::int64_t> live;
    for (int i = 0; i < kSpan; i += 2)
        live.insert(i);
    std::map<std::int64_t, std::vector<std::int64_t>> states;
    for (int round = 0; round < 150; ++round) {
        const std::int64_t at = random.between(0, kSpan);
        if (const std::int64_t length = random.between(1, 300); random.below(6) == 0) {
            del(key_of(at), key_of(at + length));
            live.erase(live.lower_bound(at), live.lower_bound(at + length));
        }
        const std::int64_t puts = random.below(20) == 0 ? 500 : random.between(0, 10);
        for (std::int64_t number = at; number < at + puts; ++number) {
            put(key_of(number), "");
            live.insert(number);
        }
        states[store_->revision()].assign(live.begin(), live.end());
        if (round % 40 == 39) {
            states.erase(states.begin(), std::prev(states.end(), 10));
            ASSERT_TRUE(store_->compact(states.begin()->first));
            store_->scrub(100'000);
        }
        db_->commit();
        for (int query = 0; query < 3; ++query) {
            const auto& [revision, keys] = *std::prev(
                states.end(), random.between(1, std::min<std::int64_t>(12, std::ssize(states))));
            const std::int64_t begin = random.between(0, 2500);
            const bool is_bounded = random.below(2) == 0;
            auto request = range_request(
                key_of(begin), is_bounded ? key_of(3000) : std::string(1, '\0'), revision);
            request.set_limit(random.between(1, 150));
            request.set_count_only(random.below(4) == 0);
            request.set_keys_only(random.below(4) == 0);
            const auto end = is_bounded ? std::ranges::lower_bound(keys, 3000) : keys.end();
            ASSERT_EQ(range_count(request), end - std::ranges::lower_bound(keys, begin))
                << "round " << round << ": " << request.ShortDebugString();
        }
    }
}

}  // namespace
}  // namespace kvstore
