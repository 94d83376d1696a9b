#include "apiserver/proxy/headers.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>
#include <set>

#include "base/ascii.h"
#include "base/bytes.h"

namespace apiserver {

namespace {

// Of the connection, not of the message (RFC 9110, section 7.6.1).
constexpr std::string_view kOfConnection[] = {"connection",
                                              "keep-alive",
                                              "proxy-authenticate",
                                              "proxy-authorization",
                                              "proxy-connection",
                                              "te",
                                              "trailer",
                                              "transfer-encoding",
                                              "upgrade"};
constexpr std::string_view kOfClient[] = {"authorization", "expect", "host", "x-forwarded-for"};

template <class List>
bool is_in(const List& list, std::string_view name) {
    return std::find(std::begin(list), std::end(list), name) != std::end(list);
}

std::set<std::string_view> field_names(const net::Headers& headers) {
    std::set<std::string_view> out;
    for (const auto& field : headers)
        out.insert(field.first);
    return out;
}

// The names of the fields that are not hop-by-hop.
std::set<std::string_view> end_to_end_names(const net::Headers& headers) {
    auto out = field_names(headers);
    for (const auto name : kOfConnection)
        out.erase(name);
    for (auto options : headers.all("connection"))
        while (!options.empty())
            out.erase(base::to_lower(base::trim(base::take_until(&options, ','), " \t")));
    return out;
}

std::vector<std::string> all_protocols(std::string_view header) {
    std::vector<std::string> out;
    boost::split(out, header, [](char c) { return c == ','; });
    for (auto& protocol : out)
        boost::trim(protocol);
    return out;
}

// "user@example.com" may not stand in a field's name as it is.
std::string escaped_key(std::string_view key) {
    constexpr std::string_view kPlain = "!#$&'*+-.^_`|~";
    std::string out;
    for (const char c : boost::to_lower_copy(std::string(key))) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < 0x80 && (std::isalnum(byte) || kPlain.find(c) != kPlain.npos))
            out += c;
        else
            out += fmt::format("%{:02X}", byte);
    }
    return out;
}

}  // namespace

std::vector<std::string> offered_protocols(std::string_view header) {
    auto out = all_protocols(header);
    std::erase_if(out, [](const auto& p) { return p.empty() || p.starts_with(kTokenProtocol); });
    return out;
}

std::string offered_token(std::string_view header) {
    for (const auto& protocol : all_protocols(header))
        if (protocol.starts_with(kTokenProtocol))
            return base::base64url_decode(protocol.substr(kTokenProtocol.size())).value_or("");
    return {};
}

net::Headers passed_request_headers(const net::Request& request) {
    const auto passed = end_to_end_names(request.headers);
    net::Headers out;
    for (const auto& [name, value] : request.headers) {
        if (!passed.contains(name) || is_in(kOfClient, name) || name.starts_with("x-remote-") ||
            name.starts_with("impersonate-"))
            continue;
        if (name == "sec-websocket-protocol") {
            const auto offered = boost::join(offered_protocols(value), ", ");
            if (!offered.empty()) out.add(name, offered);
            continue;
        }
        out.add(name, value);
    }
    std::string way(request.headers.get("x-forwarded-for"));
    if (const auto from = net::Endpoint::parse(request.remote_address))
        way += (way.empty() ? "" : ", ") + from->host;
    if (!way.empty()) out.add("x-forwarded-for", way);
    return out;
}

net::Headers passed_response_headers(const net::Headers& headers) {
    const auto passed = end_to_end_names(headers);
    net::Headers out;
    for (const auto& [name, value] : headers)
        if (passed.contains(name)) out.add(name, value);
    return out;
}

void override_headers(const net::Headers& overrides, net::Headers* headers) {
    const auto replaced = field_names(overrides);
    for (const auto& [name, value] : std::exchange(*headers, {}))
        if (!replaced.contains(name)) headers->add(name, value);
    for (const auto& [name, value] : overrides)
        headers->add(name, value);
}

void add_user(const User& user, net::Headers* headers) {
    headers->add("x-remote-user", user.name);
    if (!user.uid.empty()) headers->add("x-remote-uid", user.uid);
    for (const auto& group : user.groups)
        headers->add("x-remote-group", group);
    for (const auto& [key, values] : user.extra)
        for (const auto& value : values)
            headers->add("x-remote-extra-" + escaped_key(key), value);
}

std::string passed_location(std::string_view location, std::string_view host,
                            std::string_view prefix) {
    std::string_view path = location;
    if (const auto scheme = location.find("://"); scheme != location.npos) {
        const auto rest = location.substr(scheme + 3);
        const auto end = std::min(rest.find_first_of("/?#"), rest.size());
        if (!net::equals_ignoring_case(rest.substr(0, end), host)) return std::string(location);
        path = rest.substr(end);
        if (!path.starts_with('/')) return std::string(prefix) + "/" + std::string(path);
    }
    // What is relative to the page that was asked for needs no help; "//host/…" is elsewhere.
    if (!path.starts_with('/') || path.starts_with("//")) return std::string(location);
    return std::string(prefix) + std::string(path);
}

}  // namespace apiserver
