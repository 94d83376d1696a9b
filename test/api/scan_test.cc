#include "api/codec/scan.h"

#include <gtest/gtest.h>

#include <array>

#include "api/codec/projection.h"
#include "api/codec/reader.h"
#include "base/random.h"

namespace api::codec {
namespace {

constexpr std::string_view kScanned =
    R"({"f:spec":{".":{},"k:{\"name\":\"a long name, beyond one vector\"}":{}},)"
    R"("a":[0,-1.5,20,true,false,null,[],[{}]],"é":"\n\\"})";

// A reader with a budget takes no shortcut.
std::string outcome(std::string_view text, int depth, Reader::Escapes escapes, bool has_budget) {
    Budget budget;
    Reader copier(text, depth, has_budget ? &budget : nullptr);
    Reader skipper = copier;
    std::string out;
    if (!copier.copy_compact(&out, escapes)) out = copier.error();
    return out + (skipper.skip() ? std::to_string(skipper.position()) : skipper.error());
}

TEST(Scan, AgreesWithTheReaderOnMutatedText) {
    const auto pieces = std::to_array<std::string_view>(
        {"",       " ",    "\"",   "\\",   "\\/",  "\\u003c", "\\u00", "\\ud800", "\\ufffd",
         "\uFFFD", "\xff", "\xc3", "\x01", "\x7f", "{",       "}",     "[",       "]",
         ",",      ":",    "0",    "-",    ".",    "e999",    "t",     {"\0", 1}});
    base::Random random(1);
    int accepted = 0;
    for (int i = 0; i < 5000; ++i) {
        std::string text(kScanned);
        for (auto edits = random.below(3); edits > 0; --edits) {
            const auto at = random.below(text.size());
            text.replace(at, random.below(2), pieces.at(random.below(pieces.size())));
        }
        if (random.chance(1, 10)) text.resize(random.below(text.size()));
        const int depth = random.chance(1, 5) ? static_cast<int>(random.below(5)) : kMaxJsonDepth;
        accepted += compact_length(text, depth, true) > 0 ? 1 : 0;
        for (const auto escapes : {Reader::Escapes::kFewest, Reader::Escapes::kAsWritten})
            ASSERT_EQ(outcome(text, depth, escapes, false), outcome(text, depth, escapes, true))
                << text;
    }
    EXPECT_GT(accepted, 1000);
}

TEST(Scan, FindsEachSpecialByteAtEachPosition) {
    for (int byte = 0; byte < 256; ++byte) {
        const bool is_special = byte < 0x20 || byte >= 0x80 || byte == '"' || byte == '\\';
        for (std::size_t at = 0; at < 40; ++at) {
            std::string text(40, 'a');
            text[at] = static_cast<char>(byte);
            ASSERT_EQ(skip_plain(text, 0), is_special ? at : text.size());
        }
    }
}

TEST(Projection, BuildsOnlyTheSelectedFields) {
    constexpr std::string_view kText =
        R"({"metadata":{"name":"a","uid":"u"},"spec":{"metadata":1,"b":[{"c":2}],"d":{"e":3}}})";
    Projection projection;
    projection.add({"metadata", "name"});
    projection.add({"spec", "d", "missing"});
    projection.add({"spec", "d"});
    projection.add({"status", "phase"});
    EXPECT_EQ(json_text(projection.read(kText).fields),
              R"({"metadata":{"name":"a"},"spec":{"d":{"e":3}}})");
    EXPECT_EQ(projection.read(kText).metadata, R"({"name":"a","uid":"u"})");
    projection.add({});
    EXPECT_EQ(json_text(projection.read(kText).fields), kText);
}

}  // namespace
}  // namespace api::codec
