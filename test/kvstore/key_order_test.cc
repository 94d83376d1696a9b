#include "kvstore/mvcc/key_order.h"

#include <gtest/gtest.h>

#include "base/random.h"

namespace kvstore {
namespace {

TEST(KeyOrder, IsTheBytewiseOrderOfExistingDatabases) {
    const KeyOrder order;
    const leveldb::Comparator& bytewise = *leveldb::BytewiseComparator();
    EXPECT_STREQ(order.Name(), bytewise.Name());
    base::Random random(1);
    const auto random_byte = [&] { return "\x00\x01\x7F\x80\xFF"[random.below(5)]; };
    for (int i = 0; i < 20'000; ++i) {
        std::string a(random.below(40), '\0');
        std::ranges::generate(a, random_byte);
        std::string b = a.substr(0, random.below(a.size() + 1));
        for (auto more = random.below(12); more > 0; --more)
            b.push_back(random_byte());
        ASSERT_EQ(order.Compare(a, b) <=> 0, bytewise.Compare(a, b) <=> 0) << i;
        ASSERT_EQ(order.Compare(b, a) <=> 0, bytewise.Compare(b, a) <=> 0) << i;
    }
}

}  // namespace
}  // namespace kvstore
