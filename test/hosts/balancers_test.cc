// What stands in front of masters: hosts/balancer/haproxy.h and wake_clients.h. test/chaos runs it
// all.

#include <gmock/gmock.h>

#include "hosts/balancer/haproxy.h"
#include "hosts/balancer/vip.h"
#include "hosts/balancer/wake_clients.h"
#include "hosts/balancer/syntax_check.h"

namespace tools {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

TEST(Haproxy, NamesWhatItIsGiven) {
    HaproxyOptions o;
    o.bind = "10.0.0.9:6443";
    o.masters = {{"a", "10.0.0.1:6443"}, {"b", "10.0.0.2:6443"}};
    const std::string alone = haproxy_config(o);
    EXPECT_THAT(alone, HasSubstr("bind 10.0.0.9:6443 transparent\n    use_backend slow_masters if "
                                 "{ nbsrv(masters) eq 0 }\n"));
    EXPECT_THAT(alone, HasSubstr(" /readyz?balancer "));
    EXPECT_THAT(alone, HasSubstr("server b 10.0.0.2:6443\n"));
    EXPECT_THAT(alone, Not(HasSubstr("peers")));
    o.cluster = "abc";
    o.balancers = {{"l1", "10.0.0.7"}, {"l2", "10.0.0.8"}};
    const std::string pair = haproxy_config(o);
    EXPECT_THAT(pair, HasSubstr(" /readyz?balancer&cluster=abc "));
    EXPECT_THAT(pair, HasSubstr(" sni str(abc.invalid) "));
    EXPECT_THAT(pair, Not(HasSubstr("set-var-fmt"))) << "HAProxy 2.4 rejects it";
    EXPECT_THAT(pair, HasSubstr("peer l2 10.0.0.8:6445\n"));
    EXPECT_THAT(pair, HasSubstr(std::string("stats socket ") + kHaproxySocket));
}

TEST(WakeClients, KnowsTheConnectionsOfTheOtherHost) {
    const auto found = others_connections(
        "# table: balancers/clients, type: string, size:20480, used:4\n"
        "0x55b4: key=10.0.0.9-6443-10.0.0.41-56026 use=0 exp=86397968\n"
        "0x55b5: key=10.0.0.9-6443-10.0.0.41-56027 use=1 exp=86397968\n"
        "0x55b6: key=fd00::9-6443-fd00::41-400 use=0 exp=86397968\n"
        "0x55b7: key=nonsense use=0 exp=1\n\n");
    EXPECT_THAT(found, ElementsAre(ClientConnection{{"10.0.0.9", 6443}, {"10.0.0.41", 56026}},
                                   ClientConnection{{"fd00::9", 6443}, {"fd00::41", 400}}));
}

// Of all 16-bit words, the checksum among them: RFC 1071.
std::uint32_t sum(std::string_view bytes) {
    std::uint32_t out = 0;
    for (std::size_t i = 0; i + 1 < bytes.size(); i += 2)
        out += static_cast<std::uint8_t>(bytes[i]) * 256U + static_cast<std::uint8_t>(bytes[i + 1]);
    while (out > 0xffff)
        out = (out & 0xffff) + (out >> 16);
    return out;
}

TEST(WakeClients, TheSegmentIsWhole) {
    using namespace std::string_literals;
    const std::string v4 = waking_segment({{"10.0.0.9", 6443}, {"10.0.0.41", 56026}});
    ASSERT_EQ(v4.size(), 20U);
    EXPECT_EQ(v4.substr(0, 4), "\x19\x2b\xda\xda"s);
    EXPECT_EQ(v4[13], 0x10) << "only ACK is set";
    EXPECT_EQ(sum("\x0a\x00\x00\x09\x0a\x00\x00\x29\x00\x06\x00\x14"s + v4), 0xffffU);
    const std::string v6 = waking_segment({{"::9", 6443}, {"::41", 400}});
    EXPECT_EQ(sum("\x00\x09\x00\x41\x00\x06\x00\x14"s + v6), 0xffffU);
    EXPECT_EQ(waking_segment({{"::9", 6443}, {"10.0.0.41", 400}}), "");
    EXPECT_EQ(waking_segment({{"a name", 6443}, {"10.0.0.41", 400}}), "");
}

TEST(Haproxy, ReadsItsOwnOptionsBack) {
    HaproxyOptions o;
    o.bind = "10.0.0.9:6443";
    o.patience = std::chrono::milliseconds(2100);
    o.balancers = {{"lb1", "10.0.0.7"}, {"lb2", "fd00::8"}};
    o.user = "proxy";
    o.with_keepalived = true;
    const std::string text = haproxy_config(o);
    EXPECT_THAT(text, HasSubstr("hard-stop-after"));
    HaproxyOptions defaults;
    defaults.with_keepalived = true;
    EXPECT_EQ(haproxy_config(read_haproxy_options(text, defaults).value()), text);
    EXPECT_FALSE(read_haproxy_options("frontend web\n    bind :80\n", defaults));
}

TEST(SyntaxCheck, ReturnsTheProgramsReasonOnOneLine) {
    const SyntaxCheck check{
        .command = {"/bin/sh", "-c", R"(! grep -H wrong "$2" >&2)", "sh"},
        .oldest_release = "sh 7",
    };
    EXPECT_TRUE(check_syntax(check, "right\n", ""));
    const base::Status rejected = check_syntax(check, "wrong 1\nright\nwrong 2\n", "");
    ASSERT_FALSE(rejected);
    EXPECT_EQ(rejected.error().message,
              "/bin/sh -c rejects the new configuration, which needs sh 7 or later: "
              "config:wrong 1; config:wrong 2");
}

TEST(Vip, IsOnLinkOnlyAsAnotherHostOfASubnet) {
    EXPECT_TRUE(is_on_link("127.0.0.9"));
    for (const char* vip : {"127.0.0.1", "127.0.0.0", "127.255.255.255", "127.0.0.9/8", "a", ""})
        EXPECT_FALSE(is_on_link(vip)) << vip;
}

}  // namespace
}  // namespace tools
