#include "base/ascii.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace base {
namespace {

TEST(ParseNumber, ReadsDigitsInTheGivenRadix) {
    EXPECT_EQ(parse_number<int>("042"), 42);
    EXPECT_EQ(parse_number<int>("-7"), -7);
    EXPECT_EQ(parse_number<int>("fF", 16), 255);
}

TEST(ParseNumber, RejectsAnyOtherText) {
    for (const char* text : {"", "-", "+1", " 1", "1 ", "1s", "1.0", "0x1"})
        EXPECT_FALSE(parse_number<int>(text).has_value()) << text;
}

TEST(ParseNumber, RejectsWhatTheTypeCannotHold) {
    EXPECT_TRUE(parse_number<std::uint16_t>("65535").has_value());
    EXPECT_FALSE(parse_number<std::uint16_t>("65536").has_value());
    EXPECT_FALSE(parse_number<std::int64_t>("9223372036854775808").has_value());
    EXPECT_FALSE(parse_number<std::uint64_t>("-1").has_value());
}

}  // namespace
}  // namespace base
