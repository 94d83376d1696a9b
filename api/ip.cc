#include "api/ip.h"

#include <arpa/inet.h>
#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"

namespace api {

std::string IpAddress::text() const {
    // The C library would write "::192.0.2.1".
    const auto word = [this](std::size_t at) { return bytes[at] << 8 | bytes[at + 1]; };
    if (!v4 && network(96) == IpAddress{.v4 = false} && word(12) != 0)
        return fmt::format("::{:x}:{:x}", word(12), word(14));
    char out[INET6_ADDRSTRLEN];
    return inet_ntop(v4 ? AF_INET : AF_INET6, bytes.data(), out, sizeof out);
}

IpAddress IpAddress::network(int length) const {
    IpAddress out = *this;
    for (int bit = length; bit < bits(); ++bit)
        out.bytes[static_cast<std::size_t>(bit / 8)] &=
            static_cast<unsigned char>(~(0x80 >> (bit % 8)));
    return out;
}

std::optional<WrittenAddress> read_ip(std::string_view text) {
    WrittenAddress out;
    IpAddress& ip = out.address;
    ip.v4 = text.find(':') == text.npos;
    // An IPv6 address may end with an IPv4 address.
    const std::size_t octets = text.find('.') == text.npos ? text.size() : text.rfind(':') + 1;
    std::string plain;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool starts_octet = plain.empty() || plain.back() == '.' || plain.back() == ':';
        const bool digit_follows = i + 1 < text.size() && text[i + 1] >= '0' && text[i + 1] <= '9';
        if (i >= octets && text[i] == '0' && starts_octet && digit_follows)
            out.has_zeros = true;
        else
            plain += text[i];
    }
    if (plain.find('\0') != plain.npos ||
        inet_pton(ip.v4 ? AF_INET : AF_INET6, plain.c_str(), ip.bytes.data()) != 1)
        return std::nullopt;
    constexpr std::array<unsigned char, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    out.is_mapped = !ip.v4 && std::equal(kMapped.begin(), kMapped.end(), ip.bytes.begin());
    if (!out.is_mapped) return out;
    IpAddress v4;
    std::copy(ip.bytes.begin() + 12, ip.bytes.end(), v4.bytes.begin());
    ip = v4;
    return out;
}

std::optional<WrittenNetwork> read_cidr(std::string_view text) {
    const auto slash = text.find('/');
    if (slash == text.npos) return std::nullopt;
    const auto ip = text.substr(0, slash);
    const auto digits = text.substr(slash + 1);
    const auto length = base::parse_number<int>(digits);
    const auto address = read_ip(ip);
    if (!address || !length || digits.starts_with('-')) return std::nullopt;
    WrittenNetwork out;
    out.length = *length;
    out.address = address->address;
    out.is_mapped = address->is_mapped;
    if (out.is_mapped) out.length -= 96;
    if (out.length < 0 || out.length > out.address.bits()) return std::nullopt;
    out.has_zeros = (digits.size() > 1 && digits[0] == '0') || address->has_zeros;
    return out;
}

}  // namespace api
