#pragma once
// IPv4 and IPv6 addresses and CIDRs as they appear in API objects. Pure.
//
// The parsers accept the legacy forms that Kubernetes still accepts in some fields, and report
// them, so that each caller can reject them or warn about them.

#include <array>
#include <optional>
#include <string>
#include <string_view>

namespace api {

struct IpAddress {
    bool v4 = true;
    std::array<unsigned char, 16> bytes{};  // network byte order; IPv4 uses the first four

    int bits() const { return v4 ? 32 : 128; }
    // The canonical text form.
    std::string text() const;
    // This address with all bits after the first `length` cleared.
    IpAddress network(int length) const;
    bool operator==(const IpAddress&) const = default;
};

struct WrittenAddress {
    IpAddress address;       // for an IPv4-mapped address, the IPv4 address
    bool has_zeros = false;  // an IPv4 octet has leading zeros, which some parsers read as octal
    bool is_mapped = false;  // written as ::ffff:10.0.0.1
};

struct WrittenNetwork {
    IpAddress address;       // as written, including any host bits
    int length = 0;          // relative to `address`: 96 less than written if `is_mapped`
    bool has_zeros = false;  // in the address or in the prefix length
    bool is_mapped = false;

    bool holds(const IpAddress& ip) const {
        return ip.v4 == address.v4 && ip.network(length) == address.network(length);
    }
};

// Both return nullopt for invalid text. Zones ("%eth0") are invalid.
std::optional<WrittenAddress> read_ip(std::string_view text);
std::optional<WrittenNetwork> read_cidr(std::string_view text);

}  // namespace api
