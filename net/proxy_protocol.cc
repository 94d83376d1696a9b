#include "net/proxy_protocol.h"

#include <arpa/inet.h>

#include <boost/algorithm/string/split.hpp>
#include <charconv>

#include "net/http.h"

namespace net {
namespace {

std::string client_text(int family, const void* address, std::uint16_t port) {
    char text[INET6_ADDRSTRLEN] = {};
    return Endpoint{::inet_ntop(family, address, text, sizeof text), port}.to_string();
}

std::optional<ProxyHeader> parse_text_header(std::string_view bytes) {
    constexpr std::size_t kMaxLineBytes = 107;
    const std::size_t end = bytes.substr(0, kMaxLineBytes).find("\r\n");
    if (end == bytes.npos) return {};
    ProxyHeader out{end + 2};
    if (bytes.starts_with("PROXY UNKNOWN")) return out;
    std::vector<std::string> words;
    boost::split(words, bytes.substr(0, end), [](char c) { return c == ' '; });
    if (words.size() != 6 || (words[1] != "TCP4" && words[1] != "TCP6") || bytes.find('\0') < end)
        return {};
    const int family = words[1] == "TCP4" ? AF_INET : AF_INET6;
    for (const std::size_t i : {2U, 3U}) {  // the source, and the destination
        in6_addr address{};
        std::uint16_t port = 0;
        const std::string& digits = words[i + 2];
        (void)std::from_chars(digits.data(), digits.data() + digits.size(), port);
        if (::inet_pton(family, words[i].c_str(), &address) != 1 || std::to_string(port) != digits)
            return {};
        if (i == 2) out.client = client_text(family, &address, port);
    }
    return out;
}

}  // namespace

std::optional<ProxyHeader> parse_proxy_header(std::string_view bytes) {
    if (bytes.starts_with("PROXY ")) return parse_text_header(bytes);
    constexpr std::string_view kSignature("\r\n\r\n\0\r\nQUIT\n", 12);
    constexpr std::size_t kFixedBytes = 16;
    constexpr unsigned kLocal = 0x20, kRelayed = 0x21, kTcp4 = 0x11, kTcp6 = 0x21;
    if (!bytes.starts_with(kSignature) || bytes.size() < kFixedBytes) return {};
    const auto byte = [&](std::size_t at) -> unsigned { return std::uint8_t(bytes[at]); };
    const auto word = [&](std::size_t at) { return std::uint16_t(byte(at) << 8 | byte(at + 1)); };
    const unsigned command = byte(12), protocol = byte(13);
    ProxyHeader out{kFixedBytes + word(14)};
    if (bytes.size() < out.size) return {};
    if (command == kLocal) return out;
    if (command != kRelayed || (protocol >> 4) > 3 || (protocol & 15) > 2) return {};
    if (protocol != kTcp4 && protocol != kTcp6) return out;
    const std::size_t ports_at = kFixedBytes + (protocol == kTcp4 ? 8 : 32);
    if (out.size < ports_at + 4) return {};
    out.client =
        client_text(protocol == kTcp4 ? AF_INET : AF_INET6, &bytes[kFixedBytes], word(ports_at));
    return out;
}

}  // namespace net
