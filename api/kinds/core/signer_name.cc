#include "api/kinds/core/signer_name.h"

#include <fmt/format.h>

#include "api/names.h"
#include "base/ascii.h"

namespace kinds {

namespace {

// Only the first part that is wrong is told of.
void check_parts(std::string_view text, const Place& at, Place::Rule bad) {
    for (std::size_t begin = 0; begin <= text.size();) {
        const auto end = std::min(text.find('.', begin), text.size());
        const auto part = text.substr(begin, end - begin);
        if (const auto wrong = bad(part); !wrong.empty()) {
            at.invalid(text, fmt::format("validating label \"{}\": {}", part, wrong));
            return;
        }
        begin = end + 1;
    }
}

}  // namespace

void check_signer(std::string_view name, const Place& at) {
    constexpr std::size_t kLongestDomain = 253, kLongest = 571;
    if (name.empty()) return at.required();
    const auto slash = name.find('/');
    if (slash == name.npos || name.find('/', slash + 1) != name.npos)
        return at.invalid(name,
                          "must be a fully qualified domain and path of the form "
                          "'example.com/signer-name'");
    const auto domain = name.substr(0, slash);
    if (domain.size() > kLongestDomain) at.too_long(kLongestDomain);
    check_parts(domain, at, api::bad_dns1123_label);
    if (domain.find('.') == domain.npos)
        at.invalid(domain, "should be a domain with at least two segments separated by dots");
    check_parts(name.substr(slash + 1), at, api::bad_dns1123_subdomain);
    if (name.size() > kLongest) at.too_long(kLongest);
}

void check_user_annotations(const api::Labels& annotations, const Place& at) {
    constexpr std::size_t kMost = 256 << 10;
    std::size_t size = 0;
    for (const auto& [key, value] : annotations) {
        size += key.size() + value.size();
        const std::string lower = base::to_lower(key);
        if (key.empty())
            at.required();
        else if (at.obeys(lower, api::bad_qualified_name) && lower.find('/') == lower.npos)
            at.invalid(lower, "must be a domain-prefixed key (such as \"acme.io/foo\")");
    }
    if (size > kMost) at.too_long(kMost);
}

std::int32_t longest_pod_certificate_s(const std::string& signer) {
    constexpr std::int32_t kDay = 24 * 3600;
    const std::string domain = "." + signer.substr(0, signer.find('/'));
    return domain.ends_with(".kubernetes.io") ? kDay : 91 * kDay;
}

}  // namespace kinds
