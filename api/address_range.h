#pragma once
// AddressRange: an IPv4 or IPv6 CIDR from which Services get their cluster IPs. Pure.

#include <cstdint>
#include <string>
#include <vector>

#include "api/ip.h"
#include "base/result.h"

namespace api {

struct AddressRange {
    IpAddress network;  // without host bits
    int length = 0;

    // As in a Service's ipFamilies.
    const char* family() const { return network.v4 ? "IPv4" : "IPv6"; }
    std::string to_string() const { return network.text() + "/" + std::to_string(length); }
};
// Upstream's, too.
inline constexpr const char* kDefaultServiceRange = "10.96.0.0/12";

// The value of --service-cluster-ip-range: one CIDR, or one of each family with a comma between.
// InvalidArgument also for fewer than 8 addresses, or more than an IPv6 /64.
base::Result<std::vector<AddressRange>> parse_ranges(const std::string& text);
// The first of them, which is the primary range.
base::Result<AddressRange> parse_range(const std::string& text);

// The number of addresses that are assigned automatically, at most 2^30, and each one by its index.
std::uint32_t room(const AddressRange& range);
std::string address_at(const AddressRange& range, std::uint32_t index);
// Whether a Service may have the address: any but the network's own and an IPv4 broadcast address.
bool is_in(const AddressRange& range, const std::string& address);

}  // namespace api
