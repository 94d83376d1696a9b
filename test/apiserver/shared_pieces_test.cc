#include "apiserver/http/shared_pieces.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_config.pb.h"

namespace apiserver {
namespace {

class SharedPiecesTest : public testing::Test {
  protected:
    static CachedPtr new_item() {
        api::core::ConfigMap object;
        object.mutable_metadata()->set_name("c");
        return Cached::make(api::resource_of<api::core::ConfigMap>(), "key", 1,
                            api::encode_envelope({"v1", "ConfigMap"}, object));
    }
    void add(const std::vector<CachedPtr>& items, std::size_t bytes = 1) {
        pieces_.add({.first = items[0].get()},
                    std::make_shared<SharedPieces::Piece>(
                        SharedPieces::Piece{items, {net::share(std::string(bytes, 'x'))}}));
    }
    bool has(const std::vector<CachedPtr>& items) {
        return pieces_.find({.first = items[0].get()}, items) != nullptr;
    }

    base::Loop loop_{"test"};
    SharedPieces pieces_{loop_};
    const CachedPtr a_ = new_item();
    const CachedPtr b_ = new_item();
    const CachedPtr c_ = new_item();
};

TEST_F(SharedPiecesTest, APieceServesOnlyListsThatContinueWithItsObjects) {
    add({a_, b_});
    EXPECT_TRUE(has({a_, b_}));
    EXPECT_TRUE(has({a_, b_, c_}));
    EXPECT_FALSE(has({a_}));
    EXPECT_FALSE(has({a_, c_, b_}));
    add({a_, c_});
    EXPECT_TRUE(has({a_, c_}));
    EXPECT_FALSE(has({a_, b_}));
}

TEST_F(SharedPiecesTest, WhenFullItKeepsWhatIsUsedAndDropsTheRest) {
    add({a_}, SharedPieces::kMaxBytes / 2);
    add({b_}, SharedPieces::kMaxBytes / 2);
    add({c_});
    EXPECT_FALSE(has({c_}));
    while (!pieces_.has_room()) {
        ASSERT_TRUE(has({a_}));
        loop_.context().run_one();
    }
    EXPECT_TRUE(has({a_}));
    EXPECT_EQ(b_.use_count(), 1);
}

}  // namespace
}  // namespace apiserver
