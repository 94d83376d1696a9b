#include "hosts/keys/api_names.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "hosts/keys/host_files.h"

namespace hosts {
namespace {

TEST(ApiNames, AcceptsHostsPortsAndUrls) {
    const std::pair<const char*, const char*> cases[] = {
        {"api.example", "api.example:6443"},
        {"api.example:443", "api.example:443"},
        {"https://api.example:8443", "api.example:8443"},
        {"https://api.example/", "api.example:443"},
        {"api.example.:443", "api.example.:443"},
        {"10.0.0.9", "10.0.0.9:6443"},
        {"fd00::9", "[fd00::9]:6443"},
        {"[fd00::9]:443", "[fd00::9]:443"},
        {"*.api.example", "*.api.example:6443"}};
    for (const auto& [name, expected] : cases)
        EXPECT_EQ(parse_api_name(name).value().to_string(), expected);
}

TEST(ApiNames, RejectsWhatACertificateOrAKubeconfigCannotHold) {
    for (const char* name :
         {"", "a b", "a\nb", "api.example\u00a0", "b\u00fccher.example", "a..b", "a:0", "a:x",
          "a/b", "http://a", "https://a/b", "fd00::9%\nx", "a.*.b"})
        EXPECT_FALSE(parse_api_name(name)) << name;
    EXPECT_EQ(check_host("a\u00a0").error().message,
              R"("a\xc2\xa0" is not an IP address or a DNS name)");
}

TEST(ApiNames, AMalformedNameInTheKeyringIsLeftOut) {
    Keyring keyring;
    keyring.names = {"api.example\u00a0", "https://lb.example:6443"};
    const auto names = master_spec(keyring, {"m1", {}, ""}, {}).dns_names;
    EXPECT_EQ(std::ranges::count(names, keyring.names[0]), 0);
    EXPECT_EQ(names.back(), "lb.example");
    EXPECT_EQ(api_url(keyring, ""), "https://lb.example:6443");
}

}  // namespace
}  // namespace hosts
