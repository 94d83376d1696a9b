#include "hosts/keys/api_names.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/split.hpp>
#include <boost/asio/ip/address.hpp>
#include <cctype>
#include <vector>

#include "hosts/system/text.h"

namespace hosts {
namespace {

constexpr std::uint16_t kDefaultApiPort = 6443;

bool is_dns_label(const std::string& label) {
    const auto is_allowed = [](unsigned char c) {
        return c < 0x80 && (std::isalnum(c) != 0 || c == '-' || c == '_');
    };
    return !label.empty() && label.size() <= 63 && std::ranges::all_of(label, is_allowed);
}

}  // namespace

std::string canonical_ip(std::string_view text) {
    // Asio ignores whatever follows the % of a zone.
    if (text.find_first_not_of("0123456789abcdefABCDEF.:") != text.npos) return {};
    boost::system::error_code ec;
    const auto address = boost::asio::ip::make_address(text, ec);
    return ec ? std::string() : address.to_string();
}

base::Status check_host(std::string_view host) {
    if (!canonical_ip(host).empty()) return {};
    std::vector<std::string> labels;
    boost::split(labels, host, [](char c) { return c == '.'; });
    if (labels.size() > 1 && labels.back().empty()) labels.pop_back();  // an absolute name
    if (host.size() <= 253 && std::ranges::all_of(labels, is_dns_label)) return {};
    return base::invalid_argument(
        fmt::format("\"{}\" is not an IP address or a DNS name", tools::printable_ascii(host)));
}

base::Result<net::Endpoint> parse_api_name(std::string_view name) {
    net::Endpoint out{std::string(name), kDefaultApiPort};
    if (canonical_ip(name).empty() && name.find(':') != name.npos) {
        bool secure = true;
        const auto parsed = net::Endpoint::parse(name, &secure);
        if (!parsed || !secure || parsed->port == 0)
            return base::invalid_argument(fmt::format(
                "\"{}\" is not HOST, HOST:PORT or an https URL", tools::printable_ascii(name)));
        out = *parsed;
    }
    TRY_VOID(check_host(std::string_view(out.host).substr(out.host.starts_with("*.") ? 2 : 0)));
    return out;
}

}  // namespace hosts
