#include "api/kinds/hosts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/names.h"
#include "api/kinds/addresses.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

std::string not_in_form(std::string_view text, const std::string& form) {
    return text == form ? std::string() : fmt::format("must be in canonical form (\"{}\")", form);
}

std::string bad_wildcard(std::string_view text) {
    constexpr std::size_t kMost = 253;
    if (text.size() > kMost) return "must be no more than 253 characters";
    if (text.starts_with("*.") && api::bad_dns1123_subdomain(text.substr(2)).empty()) return {};
    return "a wildcard DNS-1123 subdomain must start with '*.', followed by a valid DNS subdomain, "
           "which must consist of lower case alphanumeric characters, '-' or '.' and end with an "
           "alphanumeric character (e.g. '*.example.com', regex used for validation is "
           "'\\*\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";
}

std::string bad_path(std::string_view text) {
    const bool is_right = std::all_of(text.begin(), text.end(), [](char c) {
        return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
               std::string_view("/-._~%!$&'()*+,;=:").find(c) != std::string_view::npos;
    });
    return is_right ? ""
                    : "Invalid path (regex used for validation is "
                      "'[A-Za-z0-9/\\-._~%!$&'()*+,;=:]+')";
}

}  // namespace

bool is_ip(std::string_view text) {
    return read_ip(text).has_value();
}

std::string bad_canonical_ip(std::string_view text) {
    if (auto wrong = bad_ip(text); !wrong.empty()) return wrong;
    return not_in_form(text, read_ip(text)->address.text());
}

std::string bad_canonical_cidr(std::string_view text) {
    if (auto wrong = bad_cidr(text); !wrong.empty()) return wrong;
    const auto cidr = read_cidr(text);
    return not_in_form(text, fmt::format("{}/{}", cidr->address.text(), cidr->length));
}

bool is_part_of(std::string_view part, std::string_view whole) {
    const auto inner = read_cidr(part), outer = read_cidr(whole);
    return inner && outer && inner->length > outer->length && outer->holds(inner->address);
}

std::string bad_host(std::string_view text) {
    return text.find('*') == text.npos ? api::bad_dns1123_subdomain(text) : bad_wildcard(text);
}

void check_domain_path(std::string_view text, const Place& at) {
    if (!at.needs(text)) return;
    const auto slash = text.find('/');
    if (slash == text.npos || slash == 0 || slash + 1 == text.size())
        return at.invalid(text, R"(must be a domain-prefixed path (such as "acme.io/foo"))");
    at.obeys(text.substr(0, slash), api::bad_dns1123_subdomain);
    at.obeys(text.substr(slash + 1), bad_path);
}

}  // namespace kinds
