#include "api/url.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "api/ip.h"
#include "base/ascii.h"

namespace api {
namespace {

constexpr auto kAbsent = std::string_view::npos;

// What each part may have unescaped, besides letters, digits and "-_.~".
constexpr std::string_view kInHost = "!$&'()*+,;=:[]<>\"";
constexpr std::string_view kInUser = "$&+,;=";
constexpr std::string_view kInPath = "$&+,/:;=@";
constexpr std::string_view kInFragment = "$&+,/:;=?@!()*";

bool is_ascii_letter(char c) {
    return base::to_lower(c) >= 'a' && base::to_lower(c) <= 'z';
}

bool is_plain_in(std::string_view part, char c) {
    return is_ascii_letter(c) || std::string_view("0123456789-_.~").find(c) != kAbsent ||
           part.find(c) != kAbsent;
}

std::string url_escape(std::string_view text, std::string_view part) {
    std::string out;
    for (const char c : text)
        out += is_plain_in(part, c) ? std::string(1, c)
                                    : fmt::format("%{:02X}", static_cast<unsigned char>(c));
    return out;
}

enum class Escapes { kAny, kOfHost, kOfZone };

base::Result<std::string> url_unescape(std::string_view text, Escapes escapes = Escapes::kAny) {
    std::string out;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] != '%') {
            const bool is_ascii = static_cast<unsigned char>(text[i]) < 0x80;
            if (escapes != Escapes::kAny && is_ascii && !is_plain_in(kInHost, text[i]))
                return base::invalid_argument(
                    fmt::format("invalid character {:?} in host name", text.substr(i, 1)));
            out += text[i];
            continue;
        }
        const std::string_view escape = text.substr(i, 3);
        unsigned char byte = 0;
        const bool is_hexadecimal =
            escape.size() == 3 &&
            std::from_chars(escape.begin() + 1, escape.end(), byte, 16).ptr == escape.end();
        const char c = static_cast<char>(byte);
        const bool is_allowed =
            escapes == Escapes::kAny || c == '%' ||
            (escapes == Escapes::kOfHost ? byte >= 0x80 : c == ' ' || is_plain_in(kInHost, c));
        if (!is_hexadecimal || !is_allowed)
            return base::invalid_argument(fmt::format("invalid URL escape {:?}", escape));
        out += c;
        i += 2;
    }
    return out;
}

// Go keeps the escapes of a path or fragment as they are written, unless one is missing.
base::Result<std::string> with_all_escapes(std::string_view text, std::string_view part) {
    TRY(const std::string plain, url_unescape(text));
    const bool is_complete = std::ranges::all_of(text, [part](char c) {
        return is_plain_in(part, c) || std::string_view("!'()*[]%").find(c) != kAbsent;
    });
    return is_complete ? std::string(text) : url_escape(plain, part);
}

bool is_port_suffix(std::string_view text) {
    return text.empty() || (text[0] == ':' && text.find_first_not_of("0123456789", 1) == kAbsent);
}

base::Status check_port_suffix(std::string_view text) {
    if (is_port_suffix(text)) return {};
    return base::invalid_argument(fmt::format("invalid port {:?} after host", text));
}

base::Result<std::string> read_ip_literal(std::string_view text) {
    const auto close = text.rfind(']');
    if (close == kAbsent) return base::invalid_argument("missing ']' in host");
    TRY_VOID(check_port_suffix(text.substr(close + 1)));
    const std::string_view inside = text.substr(1, close - 1);
    const auto zone_at = std::min(inside.find("%25"), inside.size());
    TRY(const std::string address, url_unescape(inside.substr(0, zone_at), Escapes::kOfHost));
    TRY(const std::string zone, url_unescape(inside.substr(zone_at), Escapes::kOfZone));
    const auto ip = read_ip(address);
    if (!ip || ip->has_zeros || zone == "%")
        return base::invalid_argument(
            fmt::format("invalid host: {:?} is not an IPv6 address", address + zone));
    if (address.find(':') == kAbsent) return base::invalid_argument("invalid IP-literal");
    return fmt::format("[{}{}{}", address, zone, text.substr(close));
}

base::Result<std::string> read_host(std::string_view text, std::string_view scheme) {
    if (const auto open = text.rfind('['); open != kAbsent)
        return open == 0 ? read_ip_literal(text) : base::invalid_argument("invalid IP-literal");
    // Other schemes may list several hosts.
    const auto colon = scheme == "http" || scheme == "https" ? text.find(':') : text.rfind(':');
    if (colon != kAbsent) TRY_VOID(check_port_suffix(text.substr(colon)));
    return url_unescape(text, Escapes::kOfHost);
}

base::Result<std::string> read_user(std::string_view text) {
    if (!std::ranges::all_of(text, [](char c) { return is_plain_in(":!$&'()*+,;=%@", c); }))
        return base::invalid_argument("net/url: invalid userinfo");
    const auto colon = text.find(':');
    TRY(const std::string name, url_unescape(text.substr(0, colon)));
    if (colon == kAbsent) return url_escape(name, kInUser);
    TRY(const std::string password, url_unescape(text.substr(colon + 1)));
    return url_escape(name, kInUser) + ":" + url_escape(password, kInUser);
}

// `text` has no fragment.
base::Result<Url> read_url(std::string_view text, bool is_request) {
    if (std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }))
        return base::invalid_argument("net/url: invalid control character in URL");
    if (text.empty() && is_request) return base::invalid_argument("empty url");
    if (text == "*") return Url{.escaped_path = "*"};
    if (text.starts_with(':')) return base::invalid_argument("missing protocol scheme");
    Url out;
    const std::string_view scheme = text.substr(0, text.find(':'));
    const auto is_of_scheme = [](char c) { return is_plain_in("+", c) && c != '_' && c != '~'; };
    if (scheme.size() < text.size() && is_ascii_letter(scheme[0]) &&
        std::ranges::all_of(scheme, is_of_scheme)) {
        out.scheme = base::to_lower(scheme);
        text.remove_prefix(scheme.size() + 1);
    }
    if (const auto mark = text.find('?'); mark != kAbsent) {
        out.query = text.substr(mark + 1);
        text = text.substr(0, mark);
    }
    if (!text.starts_with('/')) {
        out.opaque = out.scheme.empty() ? "" : text;
        if (!out.scheme.empty()) return out;
        if (is_request) return base::invalid_argument("invalid URI for request");
        if (text.find(':') < text.find('/'))
            return base::invalid_argument("first path segment in URL cannot contain colon");
    }
    out.has_authority = text.starts_with("//") &&
                        (!out.scheme.empty() || (!is_request && !text.starts_with("///")));
    if (out.has_authority) {
        const std::string_view authority = text.substr(2, text.find('/', 2) - 2);
        text.remove_prefix(2 + authority.size());
        const auto at = authority.rfind('@');
        TRY(out.host, read_host(authority.substr(at + 1), out.scheme));
        if (at != kAbsent) {
            TRY(out.user, read_user(authority.substr(0, at)));
        }
    }
    TRY(out.escaped_path, with_all_escapes(text, kInPath));
    return out;
}

base::Error unparsable(std::string_view text, const base::Error& cause) {
    return base::invalid_argument(fmt::format("parse {:?}: {}", text, cause.message));
}

// The index of the colon before the port, or the size if there is none.
std::size_t port_colon(std::string_view host) {
    const auto colon = host.rfind(':');
    return colon != kAbsent && is_port_suffix(host.substr(colon)) ? colon : host.size();
}

}  // namespace

base::Result<Url> Url::parse(std::string_view text) {
    const std::string_view front = text.substr(0, text.find('#'));
    auto out = read_url(front, false);
    if (!out) return unparsable(front, out.error());
    if (front.size() == text.size()) return out;
    auto fragment = with_all_escapes(text.substr(front.size() + 1), kInFragment);
    if (!fragment) return unparsable(text, fragment.error());
    out->escaped_fragment = std::move(*fragment);
    return out;
}

base::Result<Url> Url::parse_request(std::string_view text) {
    auto out = read_url(text, true);
    if (!out) return unparsable(text, out.error());
    return out;
}

std::string_view Url::host_name() const {
    const std::string_view name = std::string_view(host).substr(0, port_colon(host));
    return name.starts_with('[') && name.ends_with(']') ? name.substr(1, name.size() - 2) : name;
}

std::string_view Url::port() const {
    return std::string_view(host).substr(std::min(port_colon(host) + 1, host.size()));
}

std::string Url::fragment() const {
    return url_unescape(escaped_fragment).value_or(escaped_fragment);
}

std::vector<std::pair<std::string, std::string>> Url::query_pairs() const {
    constexpr long kMaxPairs = 10'000;  // Go reads none of a longer query
    std::string all = query.value_or("");
    if (std::ranges::count(all, '&') >= kMaxPairs) return {};
    std::ranges::replace(all, '+', ' ');
    std::vector<std::pair<std::string, std::string>> out;
    for (std::string_view rest = all; !rest.empty();) {
        const std::string_view pair = rest.substr(0, rest.find('&'));
        rest.remove_prefix(std::min(pair.size() + 1, rest.size()));
        const auto equals = pair.find('=');
        auto key = url_unescape(pair.substr(0, equals));
        auto value = url_unescape(equals == kAbsent ? "" : pair.substr(equals + 1));
        if (!pair.empty() && pair.find(';') == kAbsent && key && value)
            out.emplace_back(std::move(*key), std::move(*value));
    }
    return out;
}

std::string Url::text() const {
    std::string out = scheme.empty() ? "" : scheme + ":" + opaque;
    if (has_authority && (!host.empty() || !escaped_path.empty() || user)) out += "//";
    if (user) out += *user + "@";
    out += url_escape(host, kInHost) + escaped_path;
    if (query) out += "?" + *query;
    if (!escaped_fragment.empty()) out += "#" + escaped_fragment;
    return out;
}

}  // namespace api
