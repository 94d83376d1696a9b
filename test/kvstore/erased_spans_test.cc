#include "kvstore/mvcc/erased_spans.h"

#include <fmt/format.h>

#include "test/kvstore/mvcc_fixture.h"

namespace kvstore {
namespace {

constexpr std::uint64_t kWorth = 50'000;

std::string place(int number) {
    return fmt::format("c{:06}", number);
}

void add_samples(ErasedSpans& erased, int from, int count, int step) {
    for (int i = 0; i < count; ++i)
        erased.add({place(from + (i * step)), place(from + (i * step)), 256, kWorth});
}

// From one number to the next, the tables have half a sample's worth.
std::vector<ErasedSpans::Span> dense_in(const ErasedSpans& erased, std::uint64_t piece_bytes) {
    const auto size_of = [](std::string_view first, std::string_view last) {
        return (std::stoi(std::string(last.substr(1))) - std::stoi(std::string(first.substr(1)))) *
               kWorth / 2;
    };
    return ErasedSpans::dense_runs(erased.spans(), size_of, piece_bytes);
}

TEST(ErasedSpans, OnlyDenseRunsAreWorthMergingOrSlow) {
    ErasedSpans erased;
    add_samples(erased, 1000, 100, 1);
    add_samples(erased, 10'000, 100, 1000);
    EXPECT_TRUE(erased.may_be_slow(place(20'000)));
    const auto runs = dense_in(erased, UINT64_MAX);
    ASSERT_EQ(runs.size(), 1U);
    EXPECT_EQ(runs[0].first + runs[0].last, place(1000) + place(1099));
    erased.set_assessed(runs);
    EXPECT_TRUE(erased.may_be_slow(place(0)));
    EXPECT_FALSE(erased.may_be_slow(place(1100)));
    EXPECT_FALSE(erased.may_be_slow("b"));

    erased.begin_merge(runs[0]);
    EXPECT_TRUE(erased.may_be_slow(place(0)));
    erased.end_merge();
    EXPECT_FALSE(erased.may_be_slow(place(0)));
    EXPECT_EQ(erased.spans().size(), 100U);
}

TEST(ErasedSpans, ItKeepsTheWeightOfAnyNumberOfSamplesInBoundedMemory) {
    ErasedSpans erased;
    add_samples(erased, 0, 20'000, 1);
    erased.add({"v" + std::string(5000, 'x'), "v" + std::string(5000, 'x'), 0, 0});
    EXPECT_LE(erased.spans().size(), ErasedSpans::kMaxSpans);
    EXPECT_LE(erased.spans().back().last.size(), ErasedSpans::kMaxKeyBytes + 1);
    erased.begin_merge(erased.spans().back());
    std::uint64_t worth = 0;
    const auto runs = dense_in(erased, 1000 * kWorth);
    for (const auto& run : runs)
        worth += run.worth_bytes;
    EXPECT_EQ(worth, 20'000 * kWorth);
    EXPECT_NEAR(static_cast<double>(runs.size()), 10, 1);
}

class MergeErased : public MvccTest {
  protected:
    void overwrite_and_compact() {
        base::Random random(1);
        for (int i = 0; i < 400; ++i) {
            std::string value(20'000, '\0');
            for (char& c : value)
                c = static_cast<char>(random.next());
            put("k" + std::to_string(i % 4), value);
        }
        db_->commit();
        reader_ = db_->fork();
        ASSERT_TRUE(store_->compact(store_->revision()));
        while (store_->scrub(1000)) {
        }
        db_->commit();
    }
    void merge() {
        while (db_->has_erased() && db_->merge_erased()) {
        }
    }

    void delete_many_keys() {
        for (int i = 0; i < 40'000; ++i)
            put(place(i), "");
        db_->commit();
        ASSERT_TRUE(db_->sync());
        del("c", "d");
        db_->commit();
    }
    void restart() {
        ASSERT_TRUE(db_->sync());
        open();
    }

    std::unique_ptr<Database> reader_;
};

TEST_F(MergeErased, TheDiskShrinksOnceNobodyCanReadWhatWasErased) {
    overwrite_and_compact();
    merge();
    EXPECT_GT(db_->approximate_size(), 7'000'000);
    reader_.reset();
    merge();
    EXPECT_LT(db_->approximate_size(), 200'000);
    EXPECT_FALSE(db_->has_erased());
    EXPECT_EQ(store_->range(range_request("k", "l")).value().count(), 4);
}

TEST_F(MergeErased, TheNextStartKnowsWhatWasErased) {
    delete_many_keys();
    restart();
    auto request = range_request("c", "d");
    request.set_keys_only(true);
    EXPECT_TRUE(store_->may_be_slow(request));
    merge();
    EXPECT_FALSE(store_->may_be_slow(request));
    put("a", "");
    db_->commit();
    restart();
    EXPECT_FALSE(store_->may_be_slow(request));
}

TEST_F(MergeErased, ASlowReadFindsWhatHasNoSample) {
    delete_many_keys();
    db_->put(schema::kMetaErased,
             "\x05"
             "cut");
    db_->commit();
    restart();
    auto request = range_request("c", "d");
    request.set_keys_only(true);
    EXPECT_FALSE(store_->may_be_slow(request));
    EXPECT_EQ(store_->range(request).value().count(), 0);
    EXPECT_TRUE(store_->may_be_slow(request));
    // Until the reads have cost as much as a merge.
    for (int i = 0; i < 10; ++i)
        ASSERT_TRUE(store_->range(request));
    merge();
    EXPECT_FALSE(store_->may_be_slow(request));
    EXPECT_EQ(store_->range(request).value().count(), 0);
    EXPECT_FALSE(store_->may_be_slow(request));
}

}  // namespace
}  // namespace kvstore
