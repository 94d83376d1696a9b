#pragma once
// IP addresses and networks in objects: what is refused, and what their writers are warned of.
// Pure.

#include <string>
#include <string_view>

#include "api/ip.h"
#include "api/kinds/kind_rules.h"

namespace kinds {

using Address = api::IpAddress;
using api::read_cidr;
using api::read_ip;
using api::WrittenNetwork;

bool is_ipv6(std::string_view text);
// As the rules of api/names.h. Addresses alone: bad_ip() in api/kinds/shared.h.
std::string bad_cidr(std::string_view text);
// For the fields that predate those rules, which accept any readable form in earlier releases.
std::string bad_legacy_ip(std::string_view text);
std::string bad_legacy_cidr(std::string_view text);
// A Service's name, which is part of its DNS address.
std::string bad_service_name(std::string_view text);
// An address that traffic can be sent to.
std::string bad_endpoint_ip(std::string_view text);

// Of what is right, but is better written otherwise. `path`: where it stands.
void warn_of_ip(std::string_view text, const std::string& path, Warnings* out);
void warn_of_cidr(std::string_view text, const std::string& path, Warnings* out);

}  // namespace kinds
