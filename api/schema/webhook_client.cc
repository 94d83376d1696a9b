#include "api/schema/webhook_client.h"

#include <fmt/format.h>

#include "api/field_errors.h"
#include "api/names.h"
#include "api/url.h"

namespace api {
namespace {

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
    const auto parsed = Url::parse(text);
    if (!parsed)
        return errors->push_back(FieldError::required(
            field, fmt::format("url must be a valid URL: {}{}", parsed.error().message, form)));
    const Url& url = *parsed;
    const auto invalid = [&](std::string_view value, std::string why) {
        errors->push_back(FieldError::invalid(field, value, std::move(why)));
    };
    if (url.scheme != "https") invalid(url.scheme, "'https' is the only allowed URL scheme" + form);
    if (url.host.empty()) invalid("", "host must be specified" + form);
    if (url.user) invalid(*url.user, "user information is not permitted in the URL");
    if (!url.escaped_fragment.empty())
        invalid(url.fragment(), "fragments are not permitted in the URL");
    if (url.query && !url.query->empty())
        invalid(*url.query, "query parameters are not permitted in the URL");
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
