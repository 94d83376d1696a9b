#include "base/abandon.h"

#include <gtest/gtest.h>

#include <memory>

namespace base {
namespace {

// The sanitized build also checks that this is not reported as a leak.
TEST(Abandon, FreesUnlessTheProcessIsExiting) {
    const auto data = std::make_shared<int>();
    abandon(data);
    EXPECT_EQ(data.use_count(), 1);
    g_is_exiting = true;
    abandon(data);
    abandon(data);
    g_is_exiting = false;
    EXPECT_EQ(data.use_count(), 3);
}

}  // namespace
}  // namespace base
