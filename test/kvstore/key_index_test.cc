#include "kvstore/mvcc/key_index.h"

#include <fmt/format.h>

#include <map>

#include "kvstore/mvcc/key_order.h"
#include "test/kvstore/mvcc_fixture.h"

namespace kvstore {
namespace {

// Pairs that the index cannot tell apart if it has one bucket.
std::vector<std::string> colliding_keys(std::size_t pairs) {
    std::map<std::uint64_t, std::string> seen;
    std::vector<std::string> out;
    for (int i = 0; out.size() < 2 * pairs; ++i) {
        const std::string key = std::to_string(i);
        const auto [first, is_new] = seen.emplace(std::hash<std::string_view>()(key) >> 40U, key);
        if (!is_new) out.insert(out.end(), {first->second, key});
    }
    return out;
}

TEST(KeyIndex, KnowsAbsenceAndRevisionsOnlyWhereItCan) {
    KeyIndex index(1024);
    index.cover("b");
    EXPECT_TRUE(index.guess("a").is_absent);
    EXPECT_FALSE(index.guess("b").is_absent);
    EXPECT_FALSE(index.guess("c").is_absent);
    index.finish(true);
    EXPECT_TRUE(index.guess("c").is_absent);
    index.note_put("c", 7, true);
    EXPECT_EQ(index.guess("c").revision, 7);
    index.note_put("c", (std::int64_t{1} << 40U) + 7, false);
    EXPECT_EQ(index.guess("c").revision, 0);
    index.note_deletion("c");
    EXPECT_TRUE(index.guess("c").is_absent);
}

struct Sizes {
    std::size_t index_bytes = 0;
    std::size_t key_pairs = 0;
    std::size_t write_buffer_bytes = 0;  // a lazy commit keeps a part of that
};

class Shortcuts : public MvccTest, public testing::WithParamInterface<Sizes> {
  protected:
    struct Live {
        std::string value;
        std::int64_t version = 0;
    };

    Shortcuts() {
        index_bytes_ = GetParam().index_bytes;
        write_buffer_bytes_ = GetParam().write_buffer_bytes;
        open();
    }

    // Of one key, or of both in one revision.
    void put_from_pair(std::size_t pair, const std::string& value) {
        etcdserverpb::TxnRequest request;
        for (const std::string& key : {keys_[2 * pair], keys_[(2 * pair) + 1]}) {
            if (random_.chance(1, 3)) continue;
            auto* put = request.add_success()->mutable_request_put();
            put->set_key(key);
            put->set_value(value);
            model_[key] = {value, model_[key].version + 1};
        }
        ASSERT_TRUE(store_->txn(request));
    }

    void take_step(int step) {
        const std::string& key = keys_[random_.below(keys_.size())];
        const std::uint64_t choice = random_.below(40);
        if (choice < 14) {
            const std::size_t padding = random_.chance(1, 4) ? schema::kMostInline : 0;
            put_from_pair(random_.below(keys_.size() / 2),
                          std::to_string(step) + std::string(padding, '.'));
        } else if (choice < 26) {
            EXPECT_EQ(del(key), std::int64_t(model_.erase(key)));
        } else if (choice < 30) {
            store_->index_keys(1);
        } else if (choice < 38) {
            db_->commit_lazily();
        } else if (choice == 38) {
            (void)store_->compact(store_->revision());
            store_->scrub(100);
        } else if (random_.chance(1, 3)) {
            db_->commit_lazily();
            const auto fork = db_->fork();
            expect_model(MvccStore(*fork));
            store_->rebind(*db_);
        }
    }

    void expect_model(const MvccStore& store) {
        ASSERT_EQ(store.keys(), std::ssize(model_));
        for (const std::string& key : keys_) {
            const auto record = store.record(key, 0);
            ASSERT_EQ(record.has_value(), model_.contains(key)) << key;
            if (!record) continue;
            ASSERT_EQ(value_of(*record), model_.at(key).value) << key;
            ASSERT_EQ(RecordView::parse(*record).value_or(RecordView()).version,
                      model_.at(key).version);
        }
    }

    const std::vector<std::string> keys_ = colliding_keys(GetParam().key_pairs);
    base::Random random_{7};
    std::map<std::string, Live> model_;
};

TEST_P(Shortcuts, ChangeNoResult) {
    for (int step = 0; step < 6000 && !HasFailure(); ++step) {
        SCOPED_TRACE(step);
        take_step(step);
        expect_model(*store_);
    }
    db_->commit_lazily();
    ASSERT_TRUE(db_->sync());
    open();
    expect_model(*store_);
}

INSTANTIATE_TEST_SUITE_P(Mvcc, Shortcuts,
                         testing::Values(Sizes{0, 2, 64 << 10}, Sizes{64, 2, 32 << 20},
                                         Sizes{64, 9, 1 << 20}, Sizes{4096, 9, 32 << 20}),
                         [](const auto& one) {
                             return fmt::format("{}Bytes{}Pairs", one.param.index_bytes,
                                                one.param.key_pairs);
                         });

TEST_F(MvccTest, TheIndexSparesANewKeyItsLookup) {
    index_bytes_ = 1 << 20;
    open();
    for (int i = 0; i < 20'000; ++i)
        put(fmt::format("{:05}", i), "v");
    db_->commit();
    ASSERT_TRUE(db_->sync());
    store_->index_keys(30'000);
    const std::uint64_t before = KeyOrder::comparisons;
    put("10000-new", "v");
    EXPECT_FALSE(store_->record("10001-absent", 0));
    EXPECT_EQ(KeyOrder::comparisons, before);
}

}  // namespace
}  // namespace kvstore
