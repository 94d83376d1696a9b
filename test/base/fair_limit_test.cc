#include "base/fair_limit.h"

#include <gtest/gtest.h>

#include <list>

namespace base {
namespace {

TEST(FairLimit, EachHolderGetsHalfOfWhatTheOthersLeave) {
    FairLimit limit(160);
    std::list<FairLimit::Permit> permits;
    const auto take_all = [&](const char* holder) {
        const std::size_t before = permits.size();
        while (auto permit = limit.acquire(holder, 10))
            permits.push_back(std::move(*permit));
        return permits.size() - before;
    };
    EXPECT_EQ(take_all("first"), 8U);
    EXPECT_EQ(take_all("second"), 4U);
    EXPECT_EQ(take_all("first"), 0U);
    EXPECT_FALSE(limit.acquire("large", 30));
    permits.clear();
    EXPECT_EQ(take_all("second"), 8U);
}

}  // namespace
}  // namespace base
