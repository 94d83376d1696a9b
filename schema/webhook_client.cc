#include "schema/webhook_client.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/field_errors.h"
#include "api/names.h"

namespace api {
namespace {

struct Url {
    std::string scheme, user, host, path, query, fragment;
};

// RFC 3986, appendix B, with the user apart; it matches any text.
Url split_url(std::string_view text) {
    static const re2::RE2 kParts(
        R"((?s)(?:([a-zA-Z][-+.a-zA-Z0-9]*):)?(?://([^/?#]*@)?([^/?#]*))?([^?#]*)\??([^#]*)#?(.*))",
        re2::RE2::Latin1);
    Url out;
    re2::RE2::FullMatch(std::string(text), kParts, &out.scheme, &out.user, &out.host, &out.path,
                        &out.query, &out.fragment);
    return out;
}

// Why Go's url.Parse cannot read it; "" when it can.
std::string unreadable(std::string_view text, const Url& url) {
    static const re2::RE2 kBadPort(R"((?:\]|^[^\[].*|^)(:[^:\]]*[^:\]0-9][^:\]]*)$)");
    static const re2::RE2 kBadInHost(R"(([ \\^`{|}]))");
    static const re2::RE2 kBadEscape(R"((%(?:.?$|[^[:xdigit:]].|.[^[:xdigit:]])))");
    if (std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }))
        return "net/url: invalid control character in URL";
    if (text.starts_with(':')) return "missing protocol scheme";
    if (url.scheme.empty() && url.path.find(':') < url.path.find('/'))
        return "first path segment in URL cannot contain colon";
    std::string part;
    if (re2::RE2::PartialMatch(url.host, kBadPort, &part))
        return fmt::format("invalid port {:?} after host", part);
    if (re2::RE2::PartialMatch(url.host, kBadInHost, &part))
        return fmt::format("invalid character {:?} in host name", part);
    if (re2::RE2::PartialMatch(url.host + url.path, kBadEscape, &part))
        return fmt::format("invalid URL escape {:?}", part);
    return {};
}

void check_service_path(std::string_view path, const std::string& field,
                        std::vector<FieldError>* errors) {
    if (path.empty() || path == "/") return;
    const auto invalid = [&](std::string why) {
        if (has_room(errors)) errors->push_back(FieldError::invalid(field, path, std::move(why)));
    };
    if (path.front() != '/') invalid("must start with a '/'");
    std::string_view rest = path.substr(1);
    if (rest.ends_with('/')) rest.remove_suffix(1);
    for (int i = 0;; ++i) {
        const auto slash = rest.find('/');
        const std::string_view segment = rest.substr(0, slash);
        if (segment.empty())
            invalid(fmt::format("segment[{}] may not be empty", i));
        else if (const auto wrong = bad_dns1123_subdomain(segment); !wrong.empty())
            invalid(fmt::format("segment[{}]: {}", i, wrong));
        if (slash == std::string_view::npos) return;
        rest.remove_prefix(slash + 1);
    }
}

}  // namespace

void check_webhook_url(std::string_view text, const std::string& field,
                       std::vector<FieldError>* errors) {
    const std::string form = "; desired format: https://host[/path]";
    const Url url = split_url(text);
    if (const auto why = unreadable(text, url); !why.empty())
        return errors->push_back(FieldError::required(
            field, fmt::format("url must be a valid URL: parse {:?}: {}{}", text, why, form)));
    const auto invalid = [&](std::string_view value, std::string why) {
        errors->push_back(FieldError::invalid(field, value, std::move(why)));
    };
    if (url.scheme != "https") invalid(url.scheme, "'https' is the only allowed URL scheme" + form);
    if (url.host.empty()) invalid("", "host must be specified" + form);
    if (!url.user.empty())
        invalid(url.user.substr(0, url.user.size() - 1),
                "user information is not permitted in the URL");
    if (!url.fragment.empty()) invalid(url.fragment, "fragments are not permitted in the URL");
    if (!url.query.empty()) invalid(url.query, "query parameters are not permitted in the URL");
}

void check_webhook_service(const WebhookService& service, const std::string& field,
                           std::vector<FieldError>* errors) {
    // Upstream takes the one for the other.
    if (service.namespace_name.empty())
        errors->push_back(FieldError::required(field + ".name", ""));
    if (service.name.empty()) errors->push_back(FieldError::required(field + ".namespace", ""));
    if (const auto wrong = bad_port_number(service.port); !wrong.empty())
        errors->push_back(
            FieldError::invalid(field + ".port", service.port, "port is not valid: " + wrong));
    check_service_path(service.path, field + ".path", errors);
}

}  // namespace api
