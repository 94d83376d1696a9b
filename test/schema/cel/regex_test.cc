#include "api/schema/cel/regex.h"

#include <gtest/gtest.h>

namespace {

using api::Regex;

TEST(Regex, FindsAsGoDoes) {
    EXPECT_TRUE(Regex::compile("b+")->matches("abbc"));
    EXPECT_FALSE(Regex::compile("^b+$")->matches("abbc"));
    EXPECT_EQ(Regex::compile("b+")->find("abbc"), "bb");
    const auto all = [](const char* pattern, std::string_view text, long limit = -1) {
        std::string out;
        for (const auto found : Regex::compile(pattern)->find_all(text, limit))
            out += "<" + std::string(found) + ">";
        return out;
    };
    EXPECT_EQ(all("[0-9]+", "a12b3c"), "<12><3>");
    EXPECT_EQ(all("[0-9]+", "a12b3c", 1), "<12>");
    // An empty match behind another one is none.
    EXPECT_EQ(all("a*", "baac"), "<><aa><>");
    EXPECT_EQ(all("", "äb"), "<><><>");
}

TEST(Regex, SaysWhatIsWrongAsGoDoes) {
    const std::pair<const char*, const char*> kCases[] = {
        {"a(", "error parsing regexp: missing closing ): `a(`"},
        {"a[", "error parsing regexp: missing closing ]: `[`"},
        {"*a", "error parsing regexp: missing argument to repetition operator: `*`"},
        {"[b-a]", "error parsing regexp: invalid character class range: `b-a`"},
        {R"(\y)", R"(error parsing regexp: invalid escape sequence: `\y`)"},
        {"(?=a)", "error parsing regexp: invalid or unsupported Perl syntax: `(?=`"},
    };
    for (const auto& [pattern, error] : kCases) {
        const auto regex = Regex::compile(pattern);
        ASSERT_FALSE(regex.has_value()) << pattern;
        EXPECT_EQ(regex.error().message, error);
    }
}

TEST(Regex, CountsUnicodeClassesUpToGosLimit) {
    const auto regex = Regex::compile(R"(^[\p{L}\p{N}]{1,1000}$)");
    ASSERT_TRUE(regex.has_value());
    std::string text;
    for (int i = 0; i < 250; ++i)
        text += "é世1a";
    EXPECT_TRUE(regex->matches(text));
    EXPECT_FALSE(regex->matches(text + "é"));
    EXPECT_FALSE(regex->matches("é—"));
}

TEST(Regex, TakesEachInvalidByteForTheReplacementCharacter) {
    EXPECT_EQ(Regex::compile(R"(\x{fffd}+.)")->find("é\xff\xc3世a"), "\xff\xc3世");
}

TEST(Regex, HasLimits) {
    const auto fault = [](const std::string& pattern) {
        const auto regex = Regex::compile(pattern);
        return regex ? "" : regex.error().message.substr(0, regex.error().message.find(": `"));
    };
    EXPECT_EQ(fault(std::string(999, '(') + "a" + std::string(999, ')')), "");
    EXPECT_EQ(fault(std::string(1000, '(') + "a" + std::string(1000, ')')),
              "error parsing regexp: expression nests too deeply");
    std::string classes;
    for (int i = 0; i < 800; ++i)
        classes += R"(\pL)";
    EXPECT_EQ(fault("[" + classes + "]"), "error parsing regexp: expression too large");
}

// What takes a backtracking matcher for ever.
TEST(Regex, TakesLinearTime) {
    EXPECT_FALSE(Regex::compile("^(a+)+$")->matches(std::string(100'000, 'a') + "b"));
}

}  // namespace
