#include "api/schema/cel/formats.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace {

TEST(Formats, TellTextsApart) {
    const struct {
        const char* format;
        std::vector<std::string> good, bad;
    } kCases[] = {
        {"uri",
         {"http://a.b/c?d#e", "/a/b", "mailto:x@y", "https://[::1]:8443/", "urn:a:b"},
         {"", "a/b", "http://a b/", "http://a/%zz", "a.b", ":x", "http://#%blah$#@", "http://a#b",
          "http://a/#%zz", "http://a^b/"}},
        {"email", {"a@b", "A B <a.b@c.de>", "\"a b\"@c"}, {"a", "@b", "a@", "a@b c", "<a@b> c"}},
        {"hostname", {"a", "a-b.example", "xn--p1ai.com", "a1"}, {"-a", "a..b", "a_b", ""}},
        {"ipv4", {"1.2.3.4", "010.0.0.1"}, {"1.2.3", "1.2.3.256", "::1", "1.2.3.4.5", ""}},
        {"ipv6", {"::1", "fe80::1", "::ffff:1.2.3.4"}, {"1.2.3.4", "1::2::3", "g::"}},
        {"cidr", {"10.0.0.0/8", "::/0"}, {"10.0.0.0", "10.0.0.0/33", "::/129", "/8"}},
        {"mac",
         {"00:11:22:33:44:55", "00-11-22-33-44-55", "0011.2233.4455", "001122334455"},
         {"00:11:22:33:44", "00:11-22:33:44:55", "0011223344"}},
        {"uuid",
         {"123E4567-e89b-12d3-a456-426614174000", "123e4567e89b12d3a456426614174000"},
         {"123e4567-e89b-12d3-a456-42661417400", "123e456-7e89b-12d3-a456-426614174000", ""}},
        {"uuid4",
         {"123e4567-e89b-42d3-a456-426614174000"},
         {"123e4567-e89b-12d3-a456-426614174000", "123e4567-e89b-42d3-7456-426614174000"}},
        {"isbn", {"0321751043", "978-0321751041"}, {"0321751044", "9780321751042", "1"}},
        {"creditcard", {"4111-1111-1111-1111"}, {"4111-1111-1111-1112", "1"}},
        {"ssn", {"111-22-3333"}, {"111223333", "111-22-333"}},
        {"hexcolor", {"#FFF", "a0b1c2"}, {"#FFFF", "ggg"}},
        {"rgbcolor", {"rgb(1, 255,0)"}, {"rgb(1,256,0)", "rgb(1,2)"}},
        {"byte", {"YQ==", "YWJj"}, {"YQ", "Y===", "", "a b="}},
        {"date", {"2024-02-29"}, {"2023-02-29", "2024-2-1", "2024-02-29T00:00:00Z"}},
        {"date-time",
         {"2024-02-29T10:20:30Z", "2024-02-29t10:20:30.5+01:00"},
         {"2024-02-29", "2024-02-29T24:00:00Z", "2024-02-29T10:20:30"}},
        {"duration", {"1h30m", "22 ns", "3 days"}, {"1x", "h", ""}},
        {"k8s-short-name", {"a-1"}, {"A", "a.b", "-a"}},
        {"k8s-long-name", {"a.b-1"}, {"a..b"}},
        {"bsonobjectid", {"507f1f77bcf86cd799439011"}, {"507f1f77bcf86cd79943901"}},
        {"password", {"", "anything"}, {}},
    };
    for (const auto& c : kCases) {
        EXPECT_TRUE(api::is_checked_format("string", c.format)) << c.format;
        for (const auto& text : c.good)
            EXPECT_TRUE(api::has_format(c.format, text)) << c.format << ": " << text;
        for (const auto& text : c.bad)
            EXPECT_FALSE(api::has_format(c.format, text)) << c.format << ": " << text;
    }
}

TEST(Formats, CountForTheirTypeOnly) {
    EXPECT_TRUE(api::is_checked_format("integer", "int32"));
    EXPECT_FALSE(api::is_checked_format("string", "int32"));
    EXPECT_FALSE(api::is_checked_format("integer", "ipv4"));
    EXPECT_FALSE(api::is_checked_format("object", "ipv4"));
    EXPECT_FALSE(api::is_checked_format("string", "semver"));
}

}  // namespace
