#include "net/certificate_names.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>

#include "base/ascii.h"
#include "base/x509.h"

namespace net {
namespace {

constexpr auto kNowhere = std::string_view::npos;

// An IPv4-mapped address equals its IPv4 address.
std::string_view unmapped(std::string_view address) {
    constexpr std::string_view kPrefix("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
    return address.size() == 16 && address.starts_with(kPrefix) ? address.substr(12) : address;
}

std::optional<std::string> address_bytes(std::string_view host) {
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    const std::string text(host);
    std::array<char, 16> bytes{};
    if (inet_pton(AF_INET, text.c_str(), bytes.data()) == 1) return std::string(bytes.data(), 4);
    if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return std::string(bytes.data(), 16);
    return std::nullopt;
}

bool has_empty_label(std::string_view name) {
    return name.starts_with('.') || name.ends_with('.') || name.find("..") != kNowhere;
}

// `name` is in lower case.
bool is_host_name(std::string_view name) {
    return !name.empty() && !has_empty_label(name) && !name.starts_with('-') &&
           name.find(".-") == kNowhere &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == kNowhere;
}

// ".b.c" for "a.b.c", and "" for a single label.
std::string_view after_first_label(std::string_view name) {
    return name.substr(std::min(name.find('.'), name.size()));
}

bool covers_dns_name(std::string_view pattern, std::string_view host) {
    const bool is_wildcard = pattern.starts_with("*.");
    const std::string_view relative = host.substr(0, host.size() - (host.ends_with('.') ? 1 : 0));
    if (!is_host_name(relative) || !is_host_name(pattern.substr(is_wildcard ? 2 : 0)))
        return pattern == host && host != ".";
    return is_wildcard ? pattern.substr(1) == after_first_label(relative) : pattern == relative;
}

// A constraint with a leading dot covers only subdomains.
bool is_in_domain(std::string_view name, std::string_view constraint) {
    if (constraint.empty() || name == constraint) return true;
    return name.ends_with(constraint) &&
           (constraint[0] == '.' || name[name.size() - constraint.size() - 1] == '.');
}

// `network` is an address and its mask.
bool is_in_network(std::string_view address, std::string_view network) {
    if (network.size() != 2 * address.size()) return false;
    for (std::size_t i = 0; i < address.size(); ++i)
        if (((address[i] ^ network[i]) & network[address.size() + i]) != 0) return false;
    return true;
}

// The part of a name that constraints apply to, in lower case. Nullopt if it has none.
std::optional<std::string> domain_of(const GENERAL_NAME& name) {
    std::string_view text = base::asn1_bytes(name.d.ia5);
    if (name.type == GEN_EMAIL) {
        const auto at = text.rfind('@');
        if (at == kNowhere || at == 0) return std::nullopt;
        text.remove_prefix(at + 1);
    } else if (name.type == GEN_URI) {
        const auto slashes = text.find("://");
        if (slashes == kNowhere) return std::nullopt;
        text.remove_prefix(slashes + 3);
        text = text.substr(0, text.find_first_of("/?#"));
        text.remove_prefix(text.rfind('@') + 1);
        text = text.substr(0, text.find(':'));
        if (text.empty() || text[0] == '[' || address_bytes(text)) return std::nullopt;
    }
    const auto is_visible = [](char c) { return c > ' ' && c < 0x7f; };
    if (has_empty_label(text) || !std::ranges::all_of(text, is_visible)) return std::nullopt;
    return base::to_lower(text);
}

bool is_within(const GENERAL_NAME& name, std::string_view domain, std::string_view constraint,
               bool is_exclusion) {
    const std::string_view text = base::asn1_bytes(name.d.ia5);
    if (name.type == GEN_IPADD) return is_in_network(text, constraint);
    const std::string lower = base::to_lower(constraint);
    if (const auto at = constraint.rfind('@'); name.type == GEN_EMAIL && at != kNowhere)
        return text.substr(0, text.rfind('@')) == constraint.substr(0, at) &&
               domain == lower.substr(at + 1);
    // A wildcard could stand for the excluded name.
    const bool may_expand_to_it = is_exclusion && domain.starts_with('*') &&
                                  !after_first_label(domain).empty() &&
                                  after_first_label(domain) == after_first_label(lower);
    return may_expand_to_it || is_in_domain(domain, lower);
}

// Nullopt if no subtree has the name's type.
std::optional<bool> is_in_subtrees(const GENERAL_NAME& name, std::string_view domain,
                                   const STACK_OF(GENERAL_SUBTREE) * subtrees, bool is_exclusion) {
    std::optional<bool> found;
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees) && found != true; ++i)
        if (const GENERAL_NAME* root = sk_GENERAL_SUBTREE_value(subtrees, i)->base;
            root->type == name.type)
            found = is_within(name, domain, base::asn1_bytes(root->d.ia5), is_exclusion);
    return found;
}

}  // namespace

bool is_known_name_type(int type) {
    return type == GEN_DNS || type == GEN_IPADD || type == GEN_EMAIL || type == GEN_URI;
}

bool names_cover_host(const GENERAL_NAMES* names, std::string_view host) {
    const auto address = address_bytes(host);
    const std::string lower = base::to_lower(host);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
        if (name->type != (address ? GEN_IPADD : GEN_DNS)) continue;
        const std::string_view text = base::asn1_bytes(name->d.ia5);
        if (address ? unmapped(text) == unmapped(*address)
                    : covers_dns_name(base::to_lower(text), lower))
            return true;
    }
    return false;
}

bool names_obey(const GENERAL_NAMES* names, const NAME_CONSTRAINTS& constraints) {
    constexpr long kMaxComparisons = 250'000;
    const long subtrees = std::max(sk_GENERAL_SUBTREE_num(constraints.permittedSubtrees), 0) +
                          std::max(sk_GENERAL_SUBTREE_num(constraints.excludedSubtrees), 0);
    if (subtrees * sk_GENERAL_NAME_num(names) > kMaxComparisons) return false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
        const GENERAL_NAME& name = *sk_GENERAL_NAME_value(names, i);
        if (!is_known_name_type(name.type)) continue;
        const auto domain = name.type == GEN_IPADD ? std::string() : domain_of(name);
        if (!domain ||
            is_in_subtrees(name, *domain, constraints.permittedSubtrees, false) == false ||
            is_in_subtrees(name, *domain, constraints.excludedSubtrees, true) == true)
            return false;
    }
    return true;
}

}  // namespace net
