#include "base/built_once.h"

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <memory>
#include <thread>
#include <vector>

namespace {

TEST(BuiltOnce, ThreadsShareOneBuild) {
    base::BuiltOnce<int> values;
    std::atomic<int> builds = 0;
    std::array<std::shared_ptr<const int>, 8> found;
    std::vector<std::thread> threads;
    threads.reserve(found.size());
    for (auto& one : found)
        threads.emplace_back([&values, &builds, out = &one] {
            *out = values.get("a", [&] { return std::make_unique<int>(++builds); });
        });
    for (auto& thread : threads)
        thread.join();
    EXPECT_EQ(builds, 1);
    for (const auto& one : found)
        EXPECT_EQ(one, found[0]);
}

TEST(BuiltOnce, ABuildDoesNotBlockOtherKeys) {
    base::BuiltOnce<int> values;
    const auto inner = [] { return std::make_unique<int>(1); };
    EXPECT_EQ(*values.get("a", [&] { return std::make_unique<int>(*values.get("b", inner) + 1); }),
              2);
}

TEST(BuiltOnce, AValueEndsWithItsLastUser) {
    base::BuiltOnce<int> values;
    int builds = 0;
    const auto build = [&] { return std::make_unique<int>(++builds); };
    auto held = values.get("a", build);
    EXPECT_EQ(*values.get("a", build), 1);
    held.reset();
    EXPECT_EQ(*values.get("a", build), 2);
}

}  // namespace
