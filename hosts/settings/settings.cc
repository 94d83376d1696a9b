#include "hosts/settings/settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/quote.h"
#include "api/codec/yaml_file.h"

namespace tools {

namespace {

// Nullopt for a collection or null.
std::optional<std::string> scalar_text(const boost::json::value& value) {
    if (!value.is_string()) return std::nullopt;
    return std::string(value.get_string());
}

}  // namespace

std::vector<std::string> Settings::list(std::string_view key) const {
    std::vector<std::string> out;
    const auto entry = std::ranges::find(entries, key, &Setting::key);
    if (entry == entries.end()) return out;
    for (const auto& value : entry->values)
        if (value) out.push_back(*value);
    return out;
}

std::string Settings::text(std::string_view key, std::string_view fallback) const {
    const auto values = list(key);
    return values.empty() ? std::string(fallback) : values.front();
}

base::Result<Settings> parse_settings(std::string_view text, std::string_view source) {
    TRY(const api::YamlDocument file,
        api::read_yaml_file(text, source, {.keeps_text = true, .allows_equal_repeats = true}));
    Settings out;
    if (file.root.is_null()) return out;
    if (!file.root.is_object())
        return base::invalid_argument(fmt::format(
            "{}:{}: expected a mapping of flag names to values", source, file.line_of("")));
    for (const auto& [key, value] : file.root.get_object()) {
        Setting& entry = out.entries.emplace_back();
        entry.key = key;
        entry.line = static_cast<int>(file.line_of("." + entry.key));
        entry.is_null = value.is_null();
        if (value.is_array())
            std::ranges::transform(value.get_array(), std::back_inserter(entry.values),
                                   scalar_text);
        else
            entry.values.push_back(scalar_text(value));
    }
    return out;
}

base::Status check_storable_path(std::string_view flag, std::string_view path) {
    const auto is_control = [](unsigned char c) { return c < 0x20; };
    const auto stored = parse_settings("path: " + api::json_quote(path), flag);
    if (!path.empty() && std::ranges::none_of(path, is_control) && stored &&
        stored->text("path") == path)
        return {};
    return base::invalid_argument(
        fmt::format("{} is empty, contains a control character or is not UTF-8", flag));
}

}  // namespace tools
