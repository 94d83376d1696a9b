// net/proxy_protocol.h and net/https_proxy.h.

#include <gtest/gtest.h>

#include "net/client.h"
#include "net/https_proxy.h"
#include "net/proxy_protocol.h"

namespace net {
namespace {

std::string client_in(const std::string& header) {
    const auto parsed = parse_proxy_header(header + "\x16\x03");
    if (!parsed) return "invalid";
    EXPECT_EQ(parsed->size, header.size());
    for (std::size_t size = 0; size < header.size(); ++size)
        EXPECT_FALSE(parse_proxy_header(header.substr(0, size)));
    return parsed->client;
}

std::string binary_header(char command, char protocol, const std::string& rest) {
    return std::string("\r\n\r\n\0\r\nQUIT\n", 12) + command + protocol + '\0' + char(rest.size()) +
           rest;
}

TEST(ProxyProtocol, Version1) {
    EXPECT_EQ(client_in("PROXY TCP4 192.0.2.1 192.0.2.2 65535 443\r\n"), "192.0.2.1:65535");
    EXPECT_EQ(client_in("PROXY TCP6 FD00:0::1 ::2 0 443\r\n"), "[fd00::1]:0");
    EXPECT_EQ(client_in("PROXY UNKNOWN" + std::string(92, ' ') + "\r\n"), "");
    EXPECT_EQ(client_in("PROXY UNKNOWN" + std::string(93, ' ') + "\r\n"), "invalid");
    for (const std::string bad : {"TCP4 ::1 ::2 1 2", "TCP6 ::1 x 1 2", "TCP6 ::1 ::2 01 2",
                                  "TCP6 ::1 ::2 1 65536", "TCP6 ::1 ::2 1", "TCP6  ::1 ::2 1 2",
                                  "UDP6 ::1 ::2 1 2", "TCP4 192.0.2.01 192.0.2.2 1 2"})
        EXPECT_EQ(client_in("PROXY " + bad + "\r\n"), "invalid") << bad;
}

TEST(ProxyProtocol, Version2) {
    const std::string ends = "\12\1\2\3\12\1\2\4\377\1\1\273";
    EXPECT_EQ(client_in(binary_header(0x21, 0x11, ends + "TLVs")), "10.1.2.3:65281");
    EXPECT_EQ(client_in(binary_header(0x21, 0x21, "\375" + std::string(31, 0) + "\1\1\1\2")),
              "[fd00::]:257");
    EXPECT_EQ(client_in(binary_header(0x20, 0x11, ends)), "");
    EXPECT_EQ(client_in(binary_header(0x21, 0x00, "")), "");
    EXPECT_EQ(client_in(binary_header(0x21, 0x11, ends.substr(1))), "invalid");
    EXPECT_EQ(client_in(binary_header(0x22, 0x11, ends)), "invalid");
    EXPECT_EQ(client_in(binary_header(0x21, 0x41, ends)), "invalid");
}

TEST(HttpsProxy, NoProxyFollowsGo) {
    const auto proxy = *HttpsProxySettings{"proxy",
                                           " A.test,.b.test,*.c.test,,d.test:443,e.test:1,10.1.0.0/"
                                           "16,10.2.0.1,fd00::/64,[fd01::1]:443,fd02::1,0.9"}
                            .proxy();
    for (const char* host :
         {"a.test", "X.a.test", "x.b.test", "x.c.test", "d.test", "10.1.9.9", "10.2.0.1",
          "::ffff:10.2.0.1", "fd00::9", "fd01::1", "fd02:0::1", "localhost", "127.9.9.9", "::1"})
        EXPECT_FALSE(proxy->applies({{host, 443}, ClientTls()})) << host;
    for (const char* host :
         {"xa.test", "b.test", "c.test", "e.test", "f.test.", "10.2.0.9", "fd03::1"})
        EXPECT_TRUE(proxy->applies({{host, 443}, ClientTls()})) << host;
    EXPECT_FALSE(proxy->applies({{"plaintext.test", 80}}));
    EXPECT_FALSE((*HttpsProxySettings{"proxy", "*"}.proxy())->applies({{"a", 1}, ClientTls()}));
}

TEST(HttpsProxy, Urls) {
    const auto proxy = *HttpsProxySettings{"https://a:b%40@proxy/"}.proxy();
    EXPECT_EQ(proxy->endpoint.to_string(), "proxy:443");
    EXPECT_EQ(proxy->authorization, "Basic YTpiQA==");
    EXPECT_TRUE(proxy->tls);
    for (const char* bad : {"socks5://proxy:1", "http://", "proxy:x", "a:%@proxy"})
        EXPECT_FALSE(HttpsProxySettings{bad}.proxy()) << bad;
}

}  // namespace
}  // namespace net
