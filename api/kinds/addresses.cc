#include "api/kinds/addresses.h"

#include <fmt/format.h>

#include "api/release.h"
#include "api/kinds/shared.h"

namespace kinds {

bool is_ipv6(std::string_view text) {
    if (text.find(':') == text.npos) return false;
    const auto ip = read_ip(text.substr(0, text.find('/')));
    return !ip || !ip->is_mapped;
}

std::string bad_cidr(std::string_view text) {
    const auto network = read_cidr(text);
    if (!network) return "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    if (network->has_zeros) return "must not have leading 0s in IP or prefix length";
    if (network->is_mapped) return "must not have an IPv4-mapped IPv6 address";
    if (network->address != network->address.network(network->length))
        return "must not have bits set beyond the prefix length";
    return {};
}

std::string bad_legacy_ip(std::string_view text) {
    return !api::is_enabled("StrictIPCIDRValidation") && read_ip(text) ? "" : bad_ip(text);
}

std::string bad_legacy_cidr(std::string_view text) {
    return !api::is_enabled("StrictIPCIDRValidation") && read_cidr(text) ? "" : bad_cidr(text);
}

std::string bad_service_name(std::string_view text) {
    return api::is_enabled("RelaxedServiceNameValidation") ? api::bad_dns1123_label(text)
                                                           : api::bad_dns1035_label(text);
}

std::string bad_endpoint_ip(std::string_view text) {
    const auto written = read_ip(text);
    if (!written) return "must be a valid IP address";
    const Address* ip = &written->address;
    const auto& b = ip->bytes;
    const std::string plain = ip->text();
    if (plain == "0.0.0.0" || plain == "::")
        return fmt::format("may not be unspecified ({})", text);
    if (ip->v4 ? b[0] == 127 : plain == "::1")
        return "may not be in the loopback range (127.0.0.0/8, ::1/128)";
    if (ip->v4 ? b[0] == 169 && b[1] == 254 : b[0] == 0xfe && (b[1] & 0xc0) == 0x80)
        return "may not be in the link-local range (169.254.0.0/16, fe80::/10)";
    if (ip->v4 ? b[0] == 224 && b[1] == 0 && b[2] == 0 : b[0] == 0xff && (b[1] & 0x0f) == 2)
        return "may not be in the link-local multicast range (224.0.0.0/24, ff02::/10)";
    return {};
}

void warn_of_ip(std::string_view text, const std::string& path, Warnings* out) {
    const auto written = read_ip(text);
    if (!written || written->address.text() == text) return;
    const Address* ip = &written->address;
    if (written->has_zeros || written->is_mapped)
        out->push_back(fmt::format("{}: non-standard IP address \"{}\" is invalid: use \"{}\"",
                                   path, text, ip->text()));
    else
        out->push_back(
            fmt::format("{}: IPv6 address \"{}\" should be in RFC 5952 canonical format (\"{}\")",
                        path, text, ip->text()));
}

void warn_of_cidr(std::string_view text, const std::string& path, Warnings* out) {
    const auto given = read_cidr(text);
    if (!given) return;
    const Address network = given->address.network(given->length);
    const std::string right = fmt::format("{}/{}", network.text(), given->length);
    const bool is_ambiguous = network != given->address;
    const bool is_odd = given->has_zeros || given->is_mapped;
    if (is_ambiguous)
        out->push_back(
            fmt::format("{}: CIDR value \"{}\" is ambiguous in this context (should be "
                        "\"{}\" or \"{}/{}\"?)",
                        path, text, right, given->address.text(), given->address.bits()));
    if (is_odd)
        out->push_back(fmt::format("{}: non-standard CIDR value \"{}\" is invalid: use \"{}\"",
                                   path, text, right));
    if (!is_ambiguous && !is_odd && right != text)
        out->push_back(fmt::format(
            "{}: IPv6 CIDR value \"{}\" should be in RFC 5952 canonical format (\"{}\")", path,
            text, right));
}

}  // namespace kinds
