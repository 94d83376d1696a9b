#include "base/result.h"

#include <gtest/gtest.h>

#include <memory>

namespace base {
namespace {

Result<int> half(int n) {
    if (n % 2 != 0) return invalid_argument("odd");
    return n / 2;
}
Result<std::unique_ptr<int>> quarter(int n) {
    TRY(int h, half(n));
    TRY(int q, half(h));
    return std::make_unique<int>(q);
}

TEST(Result, TryPassesValuesAndErrorsOn) {
    EXPECT_EQ(*quarter(8).value(), 2);
    EXPECT_EQ(quarter(6).error().message, "odd");
    EXPECT_EQ(quarter(6).error().code, Code::kInvalidArgument);
}

TEST(Result, OwnsWhatItHoldsThroughCopiesAndAssignments) {
    static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
    const auto value = std::make_shared<int>(1);
    Result<std::shared_ptr<int>> first = value;
    auto second = first;
    EXPECT_EQ(value.use_count(), 3);
    first = not_found("gone");
    EXPECT_EQ(value.use_count(), 2);
    std::swap(first, second);
    EXPECT_EQ(*first, value);
    second = second.error();
    EXPECT_EQ(second.error().message, "gone");
    first = second;
    EXPECT_EQ(value.use_count(), 1);
}

TEST(Result, ContextKeepsCodeAndDetail) {
    auto detail = std::make_shared<ErrorDetail>();
    Error e(Code::kNotFound, "no key", detail);
    auto wrapped = e.with_context("reading x");
    EXPECT_EQ(wrapped.to_string(), "NotFound: reading x: no key");
    EXPECT_EQ(wrapped.detail, detail);
}

TEST(ResultDeathTest, ReadingTheValueOfAnErrorAborts) {
    Result<int> r = not_found("nothing");
    EXPECT_DEATH((void)r.value(), "nothing");
}

}  // namespace
}  // namespace base
