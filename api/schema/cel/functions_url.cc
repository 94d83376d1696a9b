// URLs: Kubernetes' library, which reads them as Go's url.ParseRequestURI does.

#include <map>

#include "api/url.h"
#include "api/schema/cel/functions.h"
#include "api/schema/cel/opaque.h"

namespace api::cel {
namespace {

struct ComparableUrl : Url {
    bool operator==(const ComparableUrl& other) const { return text() == other.text(); }
};

constexpr char kUrl[] = "kubernetes.URL";
using UrlValue = Of<ComparableUrl, kUrl>;

Value to_url(Arguments args) {
    auto url = Url::parse_request(args[0].text());
    // Only this parser separates the fragment.
    if (url) url = Url::parse(args[0].text());
    if (url) return UrlValue::make({std::move(*url)});
    return Value::error("URL parse error during conversion from string: " + url.error().message);
}

Value query(Arguments args) {
    std::map<std::string, std::vector<Value>> values;
    for (auto& [key, value] : UrlValue::get(args[0]).query_pairs())
        values[key].emplace_back(std::move(value));
    std::vector<std::pair<Value, Value>> out;
    for (auto& [key, list] : values)
        out.emplace_back(Value(key), Value(std::move(list)));
    return Value::map(std::move(out));
}

constexpr Function kFunctions[] = {
    {"url(string): kubernetes.URL", to_url},
    {"isURL(string): bool",
     [](Arguments args) -> Value { return Url::parse_request(args[0].text()).has_value(); }},
    {"(kubernetes.URL).getScheme(): string",
     [](Arguments args) -> Value { return UrlValue::get(args[0]).scheme; }},
    {"(kubernetes.URL).getHost(): string",
     [](Arguments args) -> Value { return UrlValue::get(args[0]).host; }},
    {"(kubernetes.URL).getHostname(): string",
     [](Arguments args) -> Value { return std::string(UrlValue::get(args[0]).host_name()); }},
    {"(kubernetes.URL).getPort(): string",
     [](Arguments args) -> Value { return std::string(UrlValue::get(args[0]).port()); }},
    {"(kubernetes.URL).getEscapedPath(): string",
     [](Arguments args) -> Value { return UrlValue::get(args[0]).escaped_path; }},
    {"(kubernetes.URL).getQuery(): map(string, list(string))", query},
};

}  // namespace

std::span<const Function> url_functions() {
    return kFunctions;
}

}  // namespace api::cel
