#include "hosts/settings/settings.h"

#include <gtest/gtest.h>

namespace tools {
namespace {

using Texts = std::vector<std::string>;

std::string settings_error(std::string_view text) {
    const auto settings = parse_settings(text, "config.yaml");
    return settings ? "" : settings.error().message;
}

TEST(Settings, ValuesStayText) {
    const auto settings = parse_settings("name: no\ntoken: 0123\nquoted: \"null\"\n", "f");
    ASSERT_TRUE(settings);
    EXPECT_EQ(settings->text("name"), "no");
    EXPECT_EQ(settings->text("token"), "0123");
    EXPECT_EQ(settings->text("quoted"), "null");
    EXPECT_EQ(settings->text("absent", "fallback"), "fallback");
}

TEST(Settings, ReadsListsAndAliases) {
    const auto settings = parse_settings("a: &x [https://h:1, b]\nc: *x\nd:\n- e\n", "f");
    ASSERT_TRUE(settings);
    EXPECT_EQ(settings->list("c"), Texts({"https://h:1", "b"}));
    EXPECT_EQ(settings->list("d"), Texts({"e"}));
}

TEST(Settings, KeepsTheLinesOfKeys) {
    const auto settings = parse_settings("# one\r\n\ra:\t1\r\n  # indented\nb: 2\na: 1", "f");
    ASSERT_TRUE(settings) << settings.error().message;
    ASSERT_EQ(settings->entries.size(), 2U);
    EXPECT_EQ(settings->entries[0].line, 3);
    EXPECT_EQ(settings->entries[1].line, 5);
    EXPECT_EQ(settings->text("a"), "1");
}

TEST(Settings, InvalidYamlIsAnErrorWithItsLine) {
    for (const char* text : {"a: 1\n# f\xFCr\n", "list:\n-\ta\n"})
        EXPECT_TRUE(settings_error(text).starts_with("config.yaml:2:")) << settings_error(text);
}

TEST(Settings, AHashInsideAMultiLineScalarIsNotAComment) {
    const auto settings = parse_settings("a: >-\n  #abc\nb: \"x\n  #y\"\nc: >\n  z", "f");
    ASSERT_TRUE(settings) << settings.error().message;
    EXPECT_EQ(settings->text("a"), "#abc");
    EXPECT_EQ(settings->text("b"), "x #y");
    EXPECT_EQ(settings->text("c"), "z");
}

TEST(Settings, OnlyPathsThatReadBackAreStorable) {
    EXPECT_TRUE(check_storable_path("--dir", "/srv/caf\xC3\xA9 \"a\" #1"));
    for (const char* path : {"", "/caf\xE9", "/a\nb", "/a\x7F", "/a\xC2\x85z"})
        EXPECT_FALSE(check_storable_path("--dir", path)) << path;
}

TEST(Settings, ReadsUtf16) {
    const auto settings = parse_settings(std::string("\xFF\xFEx\0:\0 \0y\0", 10), "f");
    ASSERT_TRUE(settings);
    EXPECT_EQ(settings->text("x"), "y");
}

TEST(Settings, MarksNullAndNestedValues) {
    const auto settings = parse_settings("a:\nb: [[b], {c: d}, ~]\n", "f");
    ASSERT_TRUE(settings);
    EXPECT_TRUE(settings->entries.at(0).is_null);
    EXPECT_EQ(settings->entries.at(1).values.size(), 3U);
    EXPECT_EQ(settings->list("b"), Texts());
}

TEST(Settings, ErrorsNameTheFileAndLine) {
    EXPECT_EQ(settings_error(""), "");
    EXPECT_EQ(settings_error("---\na: b\n---\n"), "");
    EXPECT_EQ(settings_error("\n- a\n"),
              "config.yaml:2: expected a mapping of flag names to values");
    EXPECT_TRUE(settings_error("a: b\n---\nc: d\n").starts_with("config.yaml:3: a second YAML"));
    EXPECT_TRUE(settings_error("a: b\n  c: d\n").starts_with("config.yaml:2: invalid YAML"));
    EXPECT_TRUE(settings_error("a: b\nc: \xFF\n").starts_with("config.yaml:2: invalid YAML"));
}

}  // namespace
}  // namespace tools
