#include <map>

#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/proto/command.pb.h"
#include "test/kvstore/mvcc_fixture.h"

namespace kvstore {
namespace {

TEST_F(MvccTest, CompactionKeepsWhatCanBeReadAndFreesTheRest) {
    for (int i = 0; i < 10; ++i)
        put("a", std::to_string(i));  // revisions 2 to 11
    put("b", "x");                    // 12
    del("b");                         // 13
    put("c", "y");                    // 14
    ASSERT_TRUE(store_->compact(8));
    EXPECT_EQ(store_->compact(8).error().message,
              "etcdserver: mvcc: required revision has been compacted");
    EXPECT_EQ(store_->compact(99).error().message,
              "etcdserver: mvcc: required revision is a future revision");
    const auto hash = store_->hash(0);
    while (store_->scrub(2)) {
    }
    EXPECT_EQ(store_->hash(0).value(), hash.value());
    EXPECT_EQ(show("a", "", 7), "etcdserver: mvcc: required revision has been compacted");
    EXPECT_EQ(show("a", "", 8), "a=6@8");
    EXPECT_EQ(show("a", "", 9), "a=7@9");
    EXPECT_EQ(show("b", "", 12), "b=x@12");
    ASSERT_TRUE(store_->compact(14));
    while (store_->scrub(1)) {
    }
    EXPECT_EQ(show("a", "z"), "a=9@11 c=y@14");
    db_->commit();
    // What is left is what can be read: two records, and the change at the compacted revision.
    std::map<char, int> left;
    auto cursor = db_->cursor();
    for (cursor->seek(""); cursor->valid(); cursor->next())
        ++left[cursor->key()[0]];
    EXPECT_EQ(left['c'], 2);
    EXPECT_EQ(left['v'], 2);
    EXPECT_EQ(left['r'], 1);
}

// Their place is another one, and nothing that can be asked for tells.
TEST_F(MvccTest, LargeValuesLieInTheOrderOfRevisions) {
    const std::string small(schema::kMostInline, 's');
    const std::string large(schema::kMostInline + 1, 'l');
    const auto places = [&](char space) {
        std::string out;
        auto cursor = db_->cursor();
        for (cursor->seek(std::string(1, space)); cursor->valid() && cursor->key()[0] == space;
             cursor->next())
            out += schema::large_user_key(cursor->key());
        return out;
    };
    put("b", large);  // revision 2
    put("a", large);
    put("c", small);
    put("b", small);  // 5
    put("c", large);
    del("a");  // 7
    auto ignoring = txn("");
    auto* again = ignoring.add_success()->mutable_request_put();
    again->set_key("c");
    again->set_ignore_value(true);
    again->set_prev_kv(true);
    const auto answer = store_->txn(ignoring);
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->responses(0).response_put().prev_kv().value(), large);
    for (const bool committed : {false, true}) {
        if (committed) db_->commit();
        EXPECT_EQ(places(schema::kLarge), "bacc") << committed;
        EXPECT_EQ(show("a", "z"), "b=" + small + "@5 c=" + large + "@8");
        EXPECT_EQ(show("a", "z", 4), "a=" + large + "@3 b=" + large + "@2 c=" + small + "@4");
        EXPECT_EQ(show("a", "", 6), "a=" + large + "@3");
        EXPECT_EQ(show("c", "", 8), "c=" + large + "@8");
    }
    std::vector<std::string> values, previous;
    for (const Event& event : history(2)) {
        values.push_back(value_of(event.record));
        previous.push_back(value_of(event.previous));
        EXPECT_EQ(RecordView::parse(event.record)->key, event.key);
    }
    EXPECT_EQ(values, (std::vector{large, large, small, small, large, std::string(), large}));
    EXPECT_EQ(previous, (std::vector{std::string(), std::string(), std::string(), large, small,
                                     large, large}));
    ASSERT_TRUE(store_->compact(6));
    const auto hash = store_->hash(0);
    while (store_->scrub(1)) {
    }
    EXPECT_EQ(places(schema::kLarge), "acc");
    EXPECT_EQ(store_->hash(0).value(), hash.value());
    ASSERT_TRUE(store_->compact(8));
    while (store_->scrub(1)) {
    }
    EXPECT_EQ(places(schema::kLarge), "c");
    del("c");
    ASSERT_TRUE(store_->compact(9));
    while (store_->scrub(1)) {
    }
    EXPECT_EQ(places(schema::kLarge), "");
    put("d", large);  // 10
    const auto then = store_->hash(0);
    put("d", large + "x");
    EXPECT_EQ(store_->hash(10).value(), then.value());
    EXPECT_NE(store_->hash(0).value(), then.value());
}

TEST_F(MvccTest, ADeleteAtTheCompactedRevisionIsStillInHistory) {
    put("a", "1");
    del("a");  // revision 3
    ASSERT_TRUE(store_->compact(3));
    while (store_->scrub(100)) {
    }
    const auto got = history(3);
    ASSERT_EQ(got.size(), 1U);
    EXPECT_TRUE(got[0].is_delete);
    EXPECT_EQ(got[0].previous, "");  // compacted
    EXPECT_EQ(store_->version("a", 2), "");
}

// However many keys one revision changed, and whatever is interrupted.
TEST_F(MvccTest, ASliceOfScrubbingIsNoLongerThanItsBudget) {
    for (int i = 0; i < 10; ++i)
        put("a" + std::to_string(i), "x");
    del("a", "b");  // revision 12
    put("b", "y");
    ASSERT_TRUE(store_->compact(13));
    db_->commit();
    const auto left = [&](const char* kind) {
        int count = 0;
        auto cursor = db_->cursor();
        for (cursor->seek(kind); cursor->valid() && cursor->key()[0] == *kind; cursor->next())
            ++count;
        return count;
    };
    ASSERT_EQ(left("r"), 21);
    int slices = 0;
    for (bool more = true; more; ++slices) {
        more = store_->scrub(4);
        db_->commit();
        EXPECT_EQ(left("r"), std::max(1, 21 - 4 * (slices + 1)));
        // The process ends in the middle of the deletion's revision.
        if (slices != 3) continue;
        ASSERT_TRUE(db_->sync());
        open();
        EXPECT_TRUE(store_->scrubbing());
    }
    EXPECT_EQ(slices, 6);
    EXPECT_EQ(left("v"), 1);
    EXPECT_EQ(show("a", "z", 13), "b=y@13");
}

// `etcdctl endpoint hashkv --rev 32` of an etcd 3.7.4 that was given the same, and `etcdutl hashkv`
// of its snapshot.
TEST_F(MvccTest, ItsHashIsEtcds) {
    EXPECT_NE(store_->hash(0).value(), 0U);
    for (int i = 1; i <= 30; ++i)
        put("k" + std::to_string(i % 4), std::to_string(i));
    del("k1");
    EXPECT_EQ(store_->hash(32).value(), 76078216U);
}

// Likewise by etcdutl, of several changes in a revision, large values, and after compactions.
TEST_F(MvccTest, ItsHashIsEtcdsWhateverHappened) {
    const auto hash = [&](std::int64_t revision) { return store_->hash(revision).value(); };
    ASSERT_TRUE(store_->txn(txn(R"(
        success { request_put { key: "b" value: "1" } }
        success { request_put { key: "a" value: "2" } }
        success { request_put { key: "c" value: "3" } })")));
    ASSERT_TRUE(
        store_->txn(txn("success { request_put { key: 'c' value: '" + std::string(2000, 'x') +
                        "' } } success { request_delete_range { key: 'a' } }")));
    ASSERT_TRUE(
        store_->txn(txn("success { request_put { key: 'd' value: '" + std::string(3000, 'y') +
                        "' } } success { request_put { key: 'a' value: '4' } }")));
    del("b");
    EXPECT_EQ(hash(2), 503739761U);
    EXPECT_EQ(hash(3), 1516496092U);
    EXPECT_EQ(hash(4), 2264540557U);
    EXPECT_EQ(hash(5), 3100508723U);
    ASSERT_TRUE(store_->compact(4));
    for (bool scrubbed = false; !scrubbed; scrubbed = !store_->scrub(2)) {
        EXPECT_EQ(hash(4), 3143681368U);
        EXPECT_EQ(hash(5), 3439983789U);
    }
    del("a", "z");
    EXPECT_EQ(hash(6), 3513480694U);
}

}  // namespace
}  // namespace kvstore
