#pragma once
// AddressRange: an IPv4 network from which services get their addresses. Pure.

#include <boost/asio/ip/network_v4.hpp>
#include <cstdint>
#include <string>

#include "base/result.h"

namespace api {

using AddressRange = boost::asio::ip::network_v4;
// Upstream's, too.
inline constexpr const char* kDefaultServiceRange = "10.96.0.0/12";

// InvalidArgument for what is no network, has less than 8 addresses or more than 2^20.
base::Result<AddressRange> parse_range(const std::string& text);

// How many services have room, and their addresses: all but the first and the last of a range.
std::uint32_t room(const AddressRange& range);
std::string address_at(const AddressRange& range, std::uint32_t index);
bool is_in(const AddressRange& range, const std::string& address);

}  // namespace api
