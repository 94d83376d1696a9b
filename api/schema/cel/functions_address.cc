// IP addresses and networks: Kubernetes' libraries ip and cidr.

#include "api/ip.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

using Address = IpAddress;
struct Network {
    Address address;
    int length = 0;
    bool operator==(const Network&) const = default;
};

constexpr char kIp[] = "net.IP";
constexpr char kCidr[] = "net.CIDR";
using Ip = Of<Address, kIp>;
using Cidr = Of<Network, kCidr>;

// IPv6 addresses that stand for IPv4 ones are refused, as upstream does: they compare unequal.
std::optional<Address> parse_address(std::string_view text) {
    const auto ip = read_ip(text);
    if (!ip || ip->has_zeros || ip->is_mapped) return std::nullopt;
    return ip->address;
}

std::optional<Network> parse_network(std::string_view text) {
    const auto cidr = read_cidr(text);
    if (!cidr || cidr->has_zeros || cidr->is_mapped) return std::nullopt;
    return Network{cidr->address, cidr->length};
}

std::string to_text(const Address& a) {
    return a.text();
}

Value ip(Arguments args) {
    const auto a = parse_address(args[0].text());
    if (a) return Ip::make(*a);
    return Value::error("IP Address \"" + std::string(args[0].text()) +
                        "\" parse error during conversion from string");
}
Value cidr(Arguments args) {
    const auto n = parse_network(args[0].text());
    if (n) return Cidr::make(*n);
    return Value::error("network address parse error during conversion from string: \"" +
                        std::string(args[0].text()) + "\"");
}

Address masked(const Network& n) {
    return n.address.network(n.length);
}

bool contains(const Network& n, const Address& a) {
    return n.address.v4 == a.v4 && masked({a, n.length}) == masked(n);
}
bool contains(const Network& n, const Network& other) {
    return other.length >= n.length && contains(n, other.address);
}

bool is_loopback(const Address& a) {
    static const Address kSix = *parse_address("::1");
    return a.v4 ? a.bytes[0] == 127 : a == kSix;
}
bool is_unspecified(const Address& a) {
    return a == Address{a.v4, {}};
}
bool is_multicast(const Address& a) {
    return a.v4 ? (a.bytes[0] & 0xF0U) == 0xE0U : a.bytes[0] == 0xFF;
}
bool is_link_local(const Address& a) {
    return a.v4 ? a.bytes[0] == 169 && a.bytes[1] == 254
                : a.bytes[0] == 0xFE && (a.bytes[1] & 0xC0U) == 0x80U;
}
bool is_link_local_multicast(const Address& a) {
    return a.v4 ? a.bytes[0] == 224 && a.bytes[1] == 0 && a.bytes[2] == 0
                : a.bytes[0] == 0xFF && (a.bytes[1] & 0x0FU) == 0x02;
}
bool is_global(const Address& a) {
    static const Address kBroadcast = *parse_address("255.255.255.255");
    return a != kBroadcast && !is_unspecified(a) && !is_loopback(a) && !is_multicast(a) &&
           !is_link_local(a);
}

template <bool (*Is)(const Address&)>
Value test(Arguments args) {
    return Is(Ip::get(args[0]));
}

constexpr Function kFunctions[] = {
    {"ip(string): net.IP", ip},
    {"isIP(string): bool",
     [](Arguments args) -> Value { return parse_address(args[0].text()).has_value(); }},
    {"ip.isCanonical(string): bool",
     [](Arguments args) -> Value {
         const Value v = ip(args);
         return v.is_error() ? v : Value(to_text(Ip::get(v)) == args[0].text());
     }},
    {"(net.IP).family(): int",
     [](Arguments args) -> Value { return std::int64_t{Ip::get(args[0]).v4 ? 4 : 6}; }},
    {"(net.IP).isUnspecified(): bool", test<is_unspecified>},
    {"(net.IP).isLoopback(): bool", test<is_loopback>},
    {"(net.IP).isLinkLocalMulticast(): bool", test<is_link_local_multicast>},
    {"(net.IP).isLinkLocalUnicast(): bool", test<is_link_local>},
    {"(net.IP).isGlobalUnicast(): bool", test<is_global>},
    {"string(net.IP): string", [](Arguments args) -> Value { return to_text(Ip::get(args[0])); }},
    {"cidr(string): net.CIDR", cidr},
    {"isCIDR(string): bool",
     [](Arguments args) -> Value { return parse_network(args[0].text()).has_value(); }},
    {"(net.CIDR).containsIP(net.IP): bool",
     [](Arguments args) -> Value { return contains(Cidr::get(args[0]), Ip::get(args[1])); }},
    {"(net.CIDR).containsIP(string): bool",
     [](Arguments args) -> Value {
         const Value a = ip({args.subspan(1), args.equal});
         return a.is_error() ? a : Value(contains(Cidr::get(args[0]), Ip::get(a)));
     }},
    {"(net.CIDR).containsCIDR(net.CIDR): bool",
     [](Arguments args) -> Value { return contains(Cidr::get(args[0]), Cidr::get(args[1])); }},
    {"(net.CIDR).containsCIDR(string): bool",
     [](Arguments args) -> Value {
         const Value n = cidr({args.subspan(1), args.equal});
         return n.is_error() ? n : Value(contains(Cidr::get(args[0]), Cidr::get(n)));
     }},
    {"(net.CIDR).ip(): net.IP",
     [](Arguments args) { return Ip::make(Cidr::get(args[0]).address); }},
    {"(net.CIDR).prefixLength(): int",
     [](Arguments args) -> Value { return std::int64_t{Cidr::get(args[0]).length}; }},
    {"(net.CIDR).masked(): net.CIDR",
     [](Arguments args) {
         const Network& n = Cidr::get(args[0]);
         return Cidr::make({masked(n), n.length});
     }},
    {"string(net.CIDR): string",
     [](Arguments args) -> Value {
         const Network& n = Cidr::get(args[0]);
         return to_text(n.address) + "/" + std::to_string(n.length);
     }},
};

}  // namespace

std::span<const Function> address_functions() {
    return kFunctions;
}

}  // namespace api::cel
