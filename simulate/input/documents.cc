#include "simulate/input/documents.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>

#include "api/codec/json.h"
#include "api/codec/reader.h"
#include "api/codec/yaml_file.h"

namespace simulate {
namespace {

namespace json = boost::json;

constexpr const char* kBlanks = " \t\r\n";

base::Status parse_json_values(std::string_view text, const std::string& file,
                               std::vector<json::value>* out) {
    for (auto at = text.find_first_not_of(kBlanks); at != std::string::npos;) {
        const auto rest = text.substr(at);
        // Older kubectl releases end with this.
        if (rest.starts_with("Cluster info dumped to ")) break;
        api::codec::Reader reader(rest);
        const std::size_t length = reader.skip() ? reader.position() : rest.size();
        auto value = api::parse_json(rest.substr(0, length));
        if (!value)
            return value.error().with_context(
                fmt::format("{}: the value from line {}", file,
                            std::ranges::count(text.substr(0, at), '\n') + 1));
        out->push_back(std::move(*value));
        at = text.find_first_not_of(kBlanks, at + length);
    }
    return {};
}

}  // namespace

bool blank_out_logs(std::string* text) {
    constexpr std::string_view kStart = "\n==== START logs for ";
    for (auto at = text->find(kStart); at != std::string::npos; at = text->find(kStart, at)) {
        const auto subject = at + kStart.size();
        const std::string last =
            "==== END logs for " +
            text->substr(subject, text->find_first_of("\r\n", subject) - subject);
        const auto end = text->find(last, subject);
        if (end == std::string::npos) return text->resize(at), false;
        for (; at < end + last.size(); ++at)
            if ((*text)[at] != '\n') (*text)[at] = ' ';
    }
    return true;
}

base::Result<std::vector<json::value>> parse_documents(std::string text, const std::string& file) {
    // YAML forbids some characters and escapes that JSON allows.
    std::vector<json::value> values;
    const auto as_json = parse_json_values(text, file, &values);
    if (as_json) return values;
    // In support bundles, this mark of a redacted value would read as an alias.
    boost::replace_all(text, "***HIDDEN***", "HIDDEN");
    // Charts often repeat a label.
    auto documents = api::read_yaml_documents(text, file, {.allows_equal_repeats = true});
    return documents || values.empty() ? std::move(documents) : as_json.error();
}

}  // namespace simulate
