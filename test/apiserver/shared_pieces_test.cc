#include "apiserver/http/shared_pieces.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <set>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_config.pb.h"

namespace apiserver {
namespace {

class SharedPiecesTest : public testing::Test {
  protected:
    static CachedPtr new_item(const std::string& key = "key") {
        api::core::ConfigMap object;
        object.mutable_metadata()->set_name("c");
        (*object.mutable_data())["a"] = std::string(2000, 'x');
        return Cached::make(api::resource_of<api::core::ConfigMap>(), key, 1,
                            api::encode_envelope({"v1", "ConfigMap"}, object));
    }
    void add(const std::vector<CachedPtr>& items, std::size_t bytes = 1) {
        pieces_.add({.first = items[0].get()}, items, {net::share(std::string(bytes, 'x'))});
    }
    bool has(const std::vector<CachedPtr>& items) {
        return pieces_.find({.first = items[0].get()}, items).has_value();
    }
    static std::set<std::vector<CachedPtr>> split(std::span<const CachedPtr> items) {
        std::set<std::vector<CachedPtr>> out;
        while (!items.empty()) {
            const auto piece = items.first(SharedPieces::first_piece(items));
            out.emplace(piece.begin(), piece.end());
            items = items.subspan(piece.size());
        }
        return out;
    }

    base::Loop loop_{"test"};
    SharedPieces pieces_{loop_};
    const CachedPtr a_ = new_item();
    const CachedPtr b_ = new_item();
    const CachedPtr c_ = new_item();
};

TEST_F(SharedPiecesTest, APieceServesOnlyItsObjectsAndDoesNotKeepThem) {
    add({a_, b_});
    EXPECT_EQ(b_.use_count(), 1);
    EXPECT_TRUE(has({a_, b_}));
    EXPECT_FALSE(has({a_, b_, c_}));
    EXPECT_FALSE(has({a_}));
    EXPECT_FALSE(has({a_, c_}));
    add({a_, c_});
    EXPECT_TRUE(has({a_, c_}));
    EXPECT_FALSE(has({a_, b_}));
}

TEST_F(SharedPiecesTest, WhenFullItKeepsWhatIsUsedAndDropsTheRest) {
    add({a_}, SharedPieces::kMaxBytes / 2);
    add({b_}, SharedPieces::kMaxBytes / 2);
    add({c_});
    EXPECT_FALSE(has({c_}));
    while (!has({c_})) {
        ASSERT_TRUE(has({a_}));
        loop_.context().run_one();
        add({c_});
    }
    EXPECT_TRUE(has({a_}));
    EXPECT_FALSE(has({b_}));
}

TEST_F(SharedPiecesTest, RemovingTheFirstObjectLeavesMostPieces) {
    std::vector<CachedPtr> items(3000);
    for (std::size_t i = 0; i < items.size(); ++i)
        items[i] = new_item(std::to_string(i));
    const auto before = split(items);
    EXPECT_GT(before.size(), 50U);
    EXPECT_LT(before.size(), 200U);
    auto after = split(std::span(items).subspan(1));
    std::erase_if(after, [&](const auto& piece) { return before.contains(piece); });
    EXPECT_LT(after.size(), 6U);
}

}  // namespace
}  // namespace apiserver
