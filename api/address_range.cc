#include "api/address_range.h"

#include <fmt/format.h>

#include <algorithm>

namespace api {
namespace {

IpAddress offset_address(IpAddress address, std::uint64_t offset) {
    for (int i = address.bits() / 8 - 1; i >= 0; --i, offset >>= 8) {
        offset += address.bytes[i];
        address.bytes[i] = static_cast<unsigned char>(offset);
    }
    return address;
}

}  // namespace

base::Result<std::vector<AddressRange>> parse_ranges(const std::string& text) {
    std::vector<AddressRange> out;
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::string part = text.substr(begin, text.find(',', begin) - begin);
        begin += part.size() + 1;
        const auto cidr = read_cidr(part);
        const int host_bits = cidr ? cidr->address.bits() - cidr->length : 0;
        if (host_bits < 3 || host_bits > 64)
            return base::invalid_argument(fmt::format(
                "{} is not an IPv4 CIDR of /29 or larger, or an IPv6 CIDR between /64 and /125",
                part));
        out.push_back({cidr->address.network(cidr->length), cidr->length});
    }
    if (out.size() > 2 || (out.size() == 2 && out[0].network.v4 == out[1].network.v4))
        return base::invalid_argument(text + " must have at most one CIDR of each IP family");
    return out;
}

base::Result<AddressRange> parse_range(const std::string& text) {
    TRY(const auto ranges, parse_ranges(text));
    return ranges.front();
}

std::uint32_t room(const AddressRange& range) {
    const std::uint32_t all = 1U << std::min(range.network.bits() - range.length, 30);
    return all - std::min(all, range.network.v4 ? 2U : 1U);
}

std::string address_at(const AddressRange& range, std::uint32_t index) {
    return offset_address(range.network, std::uint64_t{index} + 1).text();
}

bool is_in(const AddressRange& range, const std::string& address) {
    const auto parsed = read_ip(address);
    if (!parsed) return false;
    const IpAddress& ip = parsed->address;
    const WrittenNetwork cidr{range.network, range.length};
    return cidr.holds(ip) && ip != range.network && (!ip.v4 || cidr.holds(offset_address(ip, 1)));
}

}  // namespace api
