#include "simulate/hollow/ip_families.h"

#include <algorithm>

#include "api/ip.h"

namespace tools {
namespace {

bool is_ipv4(const std::string& text) {
    return text.find(':') == std::string::npos;
}

std::string in_other_family(const std::string& text) {
    const api::IpAddress from = api::read_ip(text).value_or(api::WrittenAddress()).address;
    api::IpAddress out{.v4 = !from.v4, .bytes = {0xfd, 0x00, 0x00, 0x10}};
    std::copy_n(from.bytes.begin() + (from.v4 ? 0 : 12), 4, out.bytes.begin() + (out.v4 ? 0 : 12));
    return out.text();
}

}  // namespace

IpFamilies::IpFamilies(const api::networking::ServiceCIDR& services)
    : is_primary_v4_(services.spec().cidrs().empty() || is_ipv4(services.spec().cidrs(0))),
      is_dual_stack_(services.spec().cidrs_size() > 1) {}

std::string IpFamilies::primary(const std::string& ip) const {
    return is_ipv4(ip) == is_primary_v4_ ? ip : in_other_family(ip);
}

void IpFamilies::add_secondary(api::core::PodStatus* status) const {
    if (!is_dual_stack_) return;
    status->add_podips()->set_ip(in_other_family(status->podip()));
    status->add_hostips()->set_ip(in_other_family(status->hostip()));
}

void IpFamilies::add_ipv6(const std::string& ip, api::core::Node* node) const {
    if (is_primary_v4_ && !is_dual_stack_) return;
    auto* address = node->mutable_status()->add_addresses();
    address->set_type("InternalIP");
    address->set_address(in_other_family(ip));
}

}  // namespace tools
