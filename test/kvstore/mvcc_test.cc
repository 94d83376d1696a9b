#include <fstream>
#include <map>

#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/proto/command.pb.h"
#include "mvcc_fixture.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;

TEST(Record, IsTheSameBytesAsTheMessage) {
    mvccpb::KeyValue kv;
    kv.set_key(std::string("a\0b", 3));
    kv.set_value(std::string(300, 'x'));
    kv.set_create_revision(7);
    kv.set_mod_revision(1LL << 40);
    kv.set_version(3);
    kv.set_lease(-5);
    const std::string bytes = kv.SerializeAsString();
    auto view = RecordView::parse(bytes);
    ASSERT_TRUE(view);
    EXPECT_EQ(view->encode(), bytes);
    EXPECT_FALSE(RecordView::parse(bytes.substr(0, bytes.size() - 1)));
}

TEST_F(MvccTest, AnEmptyStoreIsAtRevisionOneAndDeletingNothingKeepsIt) {
    EXPECT_EQ(store_->revision(), 1);
    EXPECT_EQ(del("a"), 0);
    EXPECT_EQ(store_->revision(), 1);
    EXPECT_EQ(put("a", "1"), 2);
    EXPECT_EQ(put("a", "1"), 3);  // the same value again is a change
    EXPECT_EQ(del("a"), 1);
    EXPECT_EQ(store_->revision(), 4);
}

TEST_F(MvccTest, VersionAndCreateRevisionStartAnewAfterADelete) {
    put("a", "1");
    put("a", "2");
    del("a");
    put("a", "3");
    auto out = store_->range(range_request("a"));
    ASSERT_EQ(out->kvs_size(), 1);
    EXPECT_EQ(out->kvs(0).create_revision(), 5);
    EXPECT_EQ(out->kvs(0).version(), 1);
    EXPECT_EQ(show("a", "", 3), "a=2@3");
    EXPECT_EQ(show("a", "", 4), "");
    EXPECT_EQ(show("a", "", 6), "etcdserver: mvcc: required revision is a future revision");
}

TEST_F(MvccTest, RangesCountLimitSortAndFilter) {
    for (const char* key : {"b", "a", "d", "c"})
        put(key, key);
    auto r = range_request("a", "d");
    r.set_limit(2);
    auto out = store_->range(r);
    EXPECT_EQ(out->count(), 3);
    EXPECT_TRUE(out->more());
    EXPECT_EQ(out->kvs_size(), 2);
    r.set_limit(0);
    r.set_sort_target(pb::RangeRequest::MOD);
    r.set_sort_order(pb::RangeRequest::DESCEND);
    out = store_->range(r);
    EXPECT_EQ(out->kvs(0).key(), "c");
    EXPECT_EQ(out->kvs(2).key(), "b");
    r.set_min_mod_revision(3);
    out = store_->range(r);
    EXPECT_EQ(out->kvs_size(), 2);
    EXPECT_EQ(out->count(), 3);  // the count ignores filters
    auto all = range_request("", std::string(1, '\0'));
    all.set_count_only(true);
    EXPECT_EQ(store_->range(all)->count(), 4);
    EXPECT_EQ(store_->range(all)->kvs_size(), 0);
}

TEST_F(MvccTest, KeysWithZeroBytesKeepTheirOrderInHistory) {
    const std::string a0("a\0", 2), a0b("a\0b", 3), a1("a\1", 2);
    for (const auto& key : {a1, a0b, std::string("a"), a0})
        put(key, "old");
    const auto at = store_->revision();
    for (const auto& key : {a1, a0b, std::string("a"), a0})
        put(key, "new");
    auto out = store_->range(range_request("a", "b", at));
    ASSERT_EQ(out->kvs_size(), 4);
    EXPECT_EQ(out->kvs(0).key(), "a");
    EXPECT_EQ(out->kvs(1).key(), a0);
    EXPECT_EQ(out->kvs(2).key(), a0b);
    EXPECT_EQ(out->kvs(3).key(), a1);
    for (const auto& kv : out->kvs())
        EXPECT_EQ(kv.value(), "old");
}

TEST_F(MvccTest, OperationsOfATxnShareOneRevisionAndSeeEachOther) {
    put("a", "1");
    auto out = store_->txn(txn(R"(
        compare { key: "a" target: VALUE result: EQUAL value: "1" }
        success { request_put { key: "b" value: "2" } }
        success { request_range { key: "b" } }
        success { request_delete_range { key: "a" prev_kv: true } }
        success { request_range { key: "a" } }
        failure { request_put { key: "c" } })"));
    ASSERT_TRUE(out);
    EXPECT_TRUE(out->succeeded());
    EXPECT_EQ(out->header().revision(), 3);
    EXPECT_EQ(out->responses(0).response_put().header().revision(), 3);
    EXPECT_EQ(out->responses(1).response_range().kvs(0).value(), "2");
    EXPECT_EQ(out->responses(2).response_delete_range().deleted(), 1);
    EXPECT_EQ(out->responses(2).response_delete_range().header().revision(), 3);
    EXPECT_EQ(out->responses(2).response_delete_range().prev_kvs(0).value(), "1");
    EXPECT_EQ(out->responses(3).response_range().kvs_size(), 0);
    ASSERT_EQ(events_.size(), 2U);
    EXPECT_EQ(events_[1]->events.size(), 2U);
    EXPECT_TRUE(events_[1]->events[1].is_delete);
}

TEST_F(MvccTest, ARangeOfATxnCountsBehindItsLimitWhatTheTxnHasDone) {
    for (const char* key : {"a", "b", "c", "d"})
        put(key, "1");
    const auto revision = store_->revision();
    auto out = store_->txn(txn(R"(
        success { request_put { key: "e" value: "2" } }
        success { request_delete_range { key: "c" } }
        success { request_range { key: "a" range_end: "z" limit: 2 } }
        success { request_range { key: "a" range_end: "z" limit: 4 } })"));
    ASSERT_TRUE(out);
    EXPECT_EQ(out->responses(2).response_range().kvs_size(), 2);
    EXPECT_EQ(out->responses(2).response_range().count(), 4);  // a, b, d and e
    EXPECT_TRUE(out->responses(2).response_range().more());
    EXPECT_EQ(out->responses(3).response_range().kvs_size(), 4);
    EXPECT_EQ(out->responses(3).response_range().count(), 4);
    EXPECT_FALSE(out->responses(3).response_range().more());
    auto before = range_request("a", "z", revision);
    before.set_limit(1);
    EXPECT_EQ(store_->range(before)->count(), 4);
    EXPECT_TRUE(store_->range(before)->more());
}

TEST_F(MvccTest, ARangeOfATxnAtTheRevisionBeforeItDoesNotSeeWhatTheTxnHasDone) {
    put("a", "1");
    put("b", "1");  // revision 3
    auto out = store_->txn(txn(R"(
        success { request_range { key: "a" range_end: "z" revision: 3 } }
        success { request_put { key: "a" value: "2" } }
        success { request_put { key: "c" value: "2" } }
        success { request_delete_range { key: "b" } }
        success { request_range { key: "a" range_end: "z" revision: 3 } }
        success { request_range { key: "b" revision: 3 } }
        success { request_range { key: "a" range_end: "z" revision: 3 count_only: true } }
        success { request_range { key: "a" range_end: "z" } })"));
    ASSERT_TRUE(out);
    EXPECT_EQ(out->responses(0).response_range().header().revision(), 3);
    for (const int i : {0, 4, 7}) {
        std::string seen;
        for (const auto& kv : out->responses(i).response_range().kvs())
            seen += kv.key() + kv.value() + " ";
        EXPECT_EQ(seen, i == 7 ? "a2 c2 " : "a1 b1 ") << i;
    }
    EXPECT_EQ(out->responses(5).response_range().kvs_size(), 1);
    EXPECT_EQ(out->responses(6).response_range().count(), 2);
    EXPECT_EQ(out->responses(7).response_range().header().revision(), 4);
}

TEST_F(MvccTest, ComparesOnMissingKeysAndRanges) {
    struct Case {
        const char* compare;
        bool holds;
    };
    put("r1", "x");
    put("r2", "y");
    const Case kCases[] = {
        {R"(key: "no" target: VALUE result: EQUAL value: "")", false},
        {R"(key: "no" target: VALUE result: NOT_EQUAL value: "x")", false},
        {R"(key: "no" target: VERSION result: EQUAL version: 0)", true},
        {R"(key: "no" target: MOD result: LESS mod_revision: 1)", true},
        {R"(key: "no" target: CREATE result: GREATER create_revision: 0)", false},
        {R"(key: "r" range_end: "s" target: VERSION result: EQUAL version: 1)", true},
        {R"(key: "r" range_end: "s" target: VALUE result: EQUAL value: "x")", false},
        {R"(key: "r1" target: MOD result: EQUAL mod_revision: 2)", true},
        {R"(key: "r1" target: LEASE result: EQUAL lease: 0)", true},
        {R"(key: "r1" target: MOD result: 9)", true},  // of a newer client
        {R"(key: "r1" target: 9 result: EQUAL)", true},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(store_->txn(txn("compare {" + std::string(c.compare) + "}"))->succeeded(),
                  c.holds)
            << c.compare;
}

TEST_F(MvccTest, ATxnThatFailsHalfwayWritesNothing) {
    auto out = store_->txn(txn(R"(
        success { request_put { key: "a" value: "1" } }
        success { request_put { key: "b" value: "2" lease: 77 } })"));
    ASSERT_FALSE(out);
    EXPECT_EQ(out.error().message, "etcdserver: requested lease not found");
    EXPECT_EQ(show("a"), "");
    EXPECT_EQ(store_->revision(), 1);
    out = store_->txn(txn(R"(
        success { request_put { key: "a" value: "1" } }
        success { request_range { key: "a" revision: 99 } })"));
    EXPECT_EQ(out.error().message, "etcdserver: mvcc: required revision is a future revision");
    EXPECT_EQ(show("a"), "");
}

TEST(Validate, RefusesWhatEtcdRefuses) {
    struct Case {
        const char* request;
        const char* error;  // "" when it is good
    };
    const Case kCases[] = {
        {R"(success { request_put { key: "a" } } success { request_put { key: "a" } })",
         "etcdserver: duplicate key given in txn request"},
        {R"(success { request_put { key: "b" } } success { request_delete_range { key: "a" range_end: "c" } })",
         "etcdserver: duplicate key given in txn request"},
        {R"(success { request_put { key: "a" } } failure { request_put { key: "a" } })", ""},
        {R"(success { request_txn { success { request_put { key: "a" } } failure { request_put { key: "a" } } } })",
         ""},
        {R"(success { request_put { key: "a" } } success { request_txn { failure { request_put { key: "a" } } } })",
         "etcdserver: duplicate key given in txn request"},
        {R"(success { request_delete_range { key: "a" } } success { request_delete_range { key: "a" } })",
         ""},
        {R"(success { request_put { } })", "etcdserver: key is not provided"},
        {R"(compare { })", "etcdserver: key is not provided"},
        {R"(success { request_put { key: "a" value: "x" ignore_value: true } })",
         "etcdserver: value is provided"},
    };
    for (const auto& c : kCases) {
        auto status = validate(txn(c.request));
        EXPECT_EQ(status ? "" : status.error().message, c.error) << c.request;
    }
    pb::TxnRequest many;
    for (int i = 0; i < 129; ++i)
        many.add_success()->mutable_request_put()->set_key(std::to_string(i));
    EXPECT_EQ(validate(many).error().message, "etcdserver: too many operations in txn request");
}

// Against each operation compared with each other one.
TEST(Validate, FindsWhatTwoOperationsHaveInCommon) {
    base::Random random(5);
    const auto key = [&] { return std::string(1, static_cast<char>('a' + random.below(12))); };
    int refused = 0;
    for (int round = 0; round < 3000; ++round) {
        pb::TxnRequest request;
        std::vector<std::vector<schema::KeyInterval>> puts;
        std::vector<std::vector<schema::KeyInterval>> deletes;
        const auto add = [&](pb::TxnRequest* to, bool success) {
            auto* op = success ? to->add_success() : to->add_failure();
            if (random.chance(2, 3)) {
                op->mutable_request_put()->set_key(key());
                puts.back().push_back(schema::KeyInterval::of(op->request_put().key(), ""));
                return;
            }
            auto* erase = op->mutable_request_delete_range();
            erase->set_key(key());
            if (random.chance(2, 3))
                erase->set_range_end(random.chance(1, 9) ? std::string(1, '\0') : key());
            deletes.back().push_back(schema::KeyInterval::of(erase->key(), erase->range_end()));
        };
        for (std::uint64_t i = 0, ops = 1 + random.below(5); i < ops; ++i) {
            puts.emplace_back();
            deletes.emplace_back();
            if (random.chance(2, 3)) {
                add(&request, true);
                continue;
            }
            auto* nested = request.add_success()->mutable_request_txn();
            add(nested, true);
            add(nested, false);
        }
        const auto meet = [](const auto& some, const auto& others) {
            return std::ranges::any_of(some, [&](const auto& a) {
                return std::ranges::any_of(others, [&](const auto& b) { return a.overlaps(b); });
            });
        };
        bool common = false;
        for (std::size_t i = 0; i < puts.size(); ++i)
            for (std::size_t j = 0; j < puts.size(); ++j)
                common =
                    common || (i != j && (meet(puts[i], puts[j]) || meet(puts[i], deletes[j])));
        EXPECT_EQ(validate(request).has_value(), !common) << request.ShortDebugString();
        refused += common ? 1 : 0;
    }
    EXPECT_GT(refused, 500);
    EXPECT_LT(refused, 2500);
}

// As many as the limits allow, which 128 times 128 times … operations are far above.
TEST(Validate, TakesAHundredThousandPutsInItsStride) {
    pb::TxnRequest request;
    for (int i = 0; i < 100'000; ++i) {
        if (i % 1000 == 0) request.add_success()->mutable_request_txn();
        request.mutable_success(i / 1000)
            ->mutable_request_txn()
            ->add_success()
            ->mutable_request_put()
            ->set_key(std::to_string(i));
    }
    EXPECT_TRUE(validate(request, 2000));
    request.mutable_success(99)
        ->mutable_request_txn()
        ->mutable_success(7)
        ->mutable_request_put()
        ->set_key("0");
    EXPECT_EQ(validate(request, 2000).error().message,
              "etcdserver: duplicate key given in txn request");
}

TEST_F(MvccTest, RevokingALeaseDeletesItsKeysInOneRevision) {
    ASSERT_TRUE(store_->lease_grant(7, 60));
    EXPECT_EQ(store_->lease_grant(7, 60).error().message, "etcdserver: lease already exists");
    put("b", "1", 7);
    put("a", "1", 7);
    put("c", "1", 7);
    put("c", "2");  // takes it off the lease
    EXPECT_EQ(store_->lease_keys(7), (std::vector<std::string>{"a", "b"}));
    const auto before = store_->revision();
    ASSERT_TRUE(store_->lease_revoke(7));
    EXPECT_EQ(store_->revision(), before + 1);
    EXPECT_EQ(show("a", "z"), "c=2@5");
    EXPECT_EQ(events_.back()->events.size(), 2U);
    EXPECT_EQ(store_->lease_revoke(7).error().message, "etcdserver: requested lease not found");
    EXPECT_TRUE(store_->leases().empty());
}

TEST_F(MvccTest, ReopenedItStandsWhereItWasSynced) {
    put("a", "1");
    db_->commit();
    ASSERT_TRUE(db_->sync());
    put("a", "lost: the log still has it");
    db_->commit();
    put("a", "never committed");
    open();
    EXPECT_EQ(show("a"), "a=1@2");
    EXPECT_EQ(store_->revision(), 2);
}

// Against a model: a map for every revision.
TEST_F(MvccTest, AgreesWithAModelOverRandomHistories) {
    base::Random random(42);
    std::vector<std::map<std::string, std::string>> at(2);
    std::int64_t compacted = 0;
    for (int step = 0; step < 1500; ++step) {
        const std::string key(1, static_cast<char>('a' + random.below(6)));
        auto next = at.back();
        switch (random.below(8)) {
            case 0: {
                const std::string end(1, static_cast<char>(key[0] + 2));
                const auto erased = std::distance(next.lower_bound(key), next.lower_bound(end));
                EXPECT_EQ(del(key, end), erased);
                next.erase(next.lower_bound(key), next.lower_bound(end));
                if (erased > 0) at.push_back(next);
                break;
            }
            case 1:
                if (random.chance(1, 8) && store_->revision() > compacted) {
                    compacted += static_cast<std::int64_t>(random.between(
                        1, static_cast<std::uint64_t>(store_->revision() - compacted)));
                    ASSERT_TRUE(store_->compact(compacted));
                }
                store_->scrub(3);
                break;
            case 2:
                db_->commit();
                break;
            default:
                put(key, std::to_string(step));
                next[key] = std::to_string(step);
                at.push_back(next);
        }
        ASSERT_EQ(store_->revision(), static_cast<std::int64_t>(at.size()) - 1);
        const auto low = static_cast<std::uint64_t>(std::max<std::int64_t>(compacted, 1));
        const auto revision = random.between(low, at.size() - 1);
        auto out = store_->range(range_request("a", "z", static_cast<std::int64_t>(revision)));
        ASSERT_TRUE(out) << out.error().message;
        std::map<std::string, std::string> got;
        for (const auto& kv : out->kvs())
            got[kv.key()] = kv.value();
        ASSERT_EQ(got, at[revision]) << "revision " << revision << " at step " << step;
    }
}

TEST_F(MvccTest, HistoryTellsWhatWasReplaced) {
    put("a", "1");  // revision 2
    put("a", "2");
    put("b", "1");
    put("a", "3");
    del("b");
    put("b", "2");  // 7
    std::string seen;
    for (const Event& e : history(2))
        seen += e.key + value_of(e.record) + "<" + value_of(e.previous) + " ";
    EXPECT_EQ(seen, "a1< a2<1 b1< a3<2 b<1 b2< ");
}

TEST_F(MvccTest, WhatChangesManyKeysIsKnownBefore) {
    ASSERT_TRUE(store_->lease_grant(7, 60));
    for (int i = 0; i < 5; ++i)
        put("k" + std::to_string(i), "v", i < 3 ? 7 : 0);
    Command command;
    command.mutable_delete_range()->set_key("k0");
    EXPECT_FALSE(store_->touches_more_than(command, 0));  // one key
    command.mutable_delete_range()->set_range_end("k4");
    EXPECT_TRUE(store_->touches_more_than(command, 3));
    EXPECT_FALSE(store_->touches_more_than(command, 4));
    command.mutable_lease_revoke()->set_id(7);
    EXPECT_TRUE(store_->touches_more_than(command, 2));
    EXPECT_FALSE(store_->touches_more_than(command, 3));
    auto* txn = command.mutable_txn()->add_failure()->mutable_request_txn();
    for (const char* end : {"k2", "k9"}) {
        auto* erase = txn->add_success()->mutable_request_delete_range();
        erase->set_key("k0");
        erase->set_range_end(end);
    }
    EXPECT_TRUE(store_->touches_more_than(command, 6));
    EXPECT_FALSE(store_->touches_more_than(command, 7));
    for (int i = 0; i < 10; ++i)
        txn->add_success()->mutable_request_put()->set_key("new" + std::to_string(i));
    EXPECT_TRUE(store_->touches_more_than(command, 16));
    EXPECT_FALSE(store_->touches_more_than(command, 17));
    command.mutable_put()->set_key("k0");
    EXPECT_FALSE(store_->touches_more_than(command, 0));
}

// A block that is damaged on disk ends the process; it is never a shorter answer.
TEST_F(MvccTest, DamageInATableIsNotReadOver) {
    for (int i = 0; i < 20000; ++i)
        put("k" + std::to_string(100000 + i), base::random_uuid());
    db_->commit();
    ASSERT_TRUE(db_->sync());
    int damaged = 0;
    for (const auto& entry : std::filesystem::directory_iterator(directory_)) {
        if (entry.path().extension() != ".ldb") continue;
        const auto size = std::filesystem::file_size(entry.path());
        std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
        file.seekp(static_cast<std::streamoff>(3 * size / 4));  // where the records lie
        file.put('\x5a').put('\x5a').put('\x5a');
        ++damaged;
    }
    ASSERT_GT(damaged, 0);
    open();
    db_->on_failure = [](const base::Error& error) {
        EXPECT_EQ(error.code, base::Code::kDataLoss);
        throw std::runtime_error(error.message);
    };
    EXPECT_THROW(
        {
            auto all = store_->range(range_request("k", "l"));
            EXPECT_EQ(all->count(), 20000);
        },
        std::runtime_error);
}

// A cursor opens the tables of the first level at once. Its steps may then read no table.
TEST_F(MvccTest, ATableThatCannotBeOpenedIsNotReadOver) {
    for (int table = 0; table < 3; ++table) {
        db_->put("x", "y");
        db_->commit();
        ASSERT_TRUE(db_->sync());
    }
    std::filesystem::path newest;
    for (const auto& entry : std::filesystem::directory_iterator(directory_))
        if (entry.path().extension() == ".ldb") newest = std::max(newest, entry.path());
    std::fstream(newest, std::ios::in | std::ios::out).seekp(-8, std::ios::end) << "no magic";
    open();
    db_->on_failure = [](const base::Error& error) { throw std::runtime_error(error.message); };
    EXPECT_THROW(db_->cursor(), std::runtime_error);
}

}  // namespace
}  // namespace kvstore
