#include "base/log.h"

#include <gtest/gtest.h>

#include <string>

#include "base/log_format.h"

namespace base {
namespace {

std::string logged_as(LogFormat format, LogLevel level, std::string_view message) {
    set_log_format(format);
    testing::internal::CaptureStderr();
    log(level, "test", "{}", message);
    set_log_format(LogFormat::kText);
    return testing::internal::GetCapturedStderr();
}

// A newline, a quote, a backslash, ESC, the C1 control CSI, a stray byte, a surrogate and an
// umlaut.
constexpr std::string_view kHostileText = "a\n\"\\\x1b\xc2\x9b\xff\xed\xa0\x80ü";

TEST(Log, TextEscapesControlCharactersAndMalformedBytes) {
    const std::string line = logged_as(LogFormat::kText, LogLevel::kError, kHostileText);
    EXPECT_EQ(line.substr(line.find("test: ")), R"(test: a\n"\\x1b\x9b\xff\xed\xa0\x80ü)"
                                                "\n");
}

TEST(Log, JsonIsOneValidObjectWithoutVerbosityForErrors) {
    const std::string line = logged_as(LogFormat::kJson, LogLevel::kError, kHostileText);
    EXPECT_TRUE(line.starts_with(R"({"ts":1)")) << line;
    EXPECT_EQ(line.substr(line.find(',')),
              R"(,"logger":"test","msg":"a\n\"\\\u001b\u009b\ufffd\ufffd\ufffd\ufffdü",)"
              R"("level":"error","member":""})"
              "\n");
}

TEST(Log, ALongMessageIsCutBetweenEscapes) {
    const std::string line = logged_as(LogFormat::kJson, LogLevel::kError, std::string(5000, '"'));
    EXPECT_NE(line.find(R"x(\"... (3250 more bytes)","level")x"), std::string::npos) << line;
}

}  // namespace
}  // namespace base
