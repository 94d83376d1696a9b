#include "api/address_range.h"

#include <fmt/format.h>

namespace api {

namespace ip = boost::asio::ip;

base::Result<AddressRange> parse_range(const std::string& text) {
    constexpr int kLargest = 12, kSmallest = 29;
    boost::system::error_code failure;
    const auto range = ip::make_network_v4(text, failure);
    if (failure || range != range.canonical() || range.prefix_length() < kLargest ||
        range.prefix_length() > kSmallest)
        return base::invalid_argument(
            fmt::format("{} is not an IPv4 CIDR with a prefix length between /{} and /{}", text,
                        kLargest, kSmallest));
    return range;
}

std::uint32_t room(const AddressRange& range) {
    constexpr int kBits = 32;
    const std::uint64_t all = std::uint64_t{1} << (kBits - range.prefix_length());
    return all > 2 ? static_cast<std::uint32_t>(all - 2) : 0;
}

std::string address_at(const AddressRange& range, std::uint32_t index) {
    return ip::address_v4(range.network().to_uint() + 1 + index).to_string();
}

bool is_in(const AddressRange& range, const std::string& address) {
    boost::system::error_code failure;
    const auto found = ip::make_address_v4(address, failure);
    if (failure) return false;
    const std::uint32_t index = found.to_uint() - range.network().to_uint() - 1;
    return index < room(range);
}

}  // namespace api
