#include "hosts/settings/settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/quote.h"
#include "api/codec/yaml_file.h"
#include "base/text_file.h"

namespace tools {

namespace {

std::string_view without_comment(std::string_view line) {
    char quote = 0;
    for (std::size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        const char before = i == 0 ? ' ' : line[i - 1];
        const bool after_space = before == ' ' || before == '\t';
        if (quote == '"' && c == '\\')
            ++i;
        else if (quote != 0)
            quote = c == quote ? '\0' : quote;
        else if (c == '#' && after_space)
            return line.substr(0, i);
        else if ((c == '"' || c == '\'') &&
                 (after_space || before == '[' || before == ',' || before == c))
            quote = c;
    }
    return line;
}

// Removes what libyaml rejects and a host directory may hold: comments that are not UTF-8, and tabs
// on empty lines, around a list's dash or before its closing bracket. Line numbers are preserved.
std::string tolerated(std::string_view text) {
    std::string out;
    while (!text.empty()) {
        const std::string_view whole = text.substr(0, text.find_first_of("\r\n"));
        text.remove_prefix(whole.size());
        std::string line(without_comment(whole));
        const std::size_t indent = std::min(line.find_first_not_of(" \t-"), line.size());
        if (!line.starts_with('\t') || indent == line.size() || line[indent] == ']')
            std::replace(line.data(), line.data() + indent, '\t', ' ');
        out += line;
        if (text.empty()) break;
        out += '\n';
        text.remove_prefix(text.starts_with("\r\n") ? 2 : 1);
    }
    return out;
}

// Nullopt for a collection or null.
std::optional<std::string> scalar_text(const boost::json::value& value) {
    if (!value.is_string()) return std::nullopt;
    return std::string(value.get_string());
}

base::Result<Settings> parse_strictly(std::string_view text, std::string_view source) {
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
    // Valid YAML is never edited: a # inside a multi-line scalar is not a comment.
    auto settings = parse_strictly(text, source);
    if (settings) return settings;
    return parse_strictly(tolerated(base::to_utf8(std::string(text))), source);
}

base::Status check_storable_path(std::string_view flag, std::string_view path) {
    const auto is_control = [](unsigned char c) { return c < 0x20; };
    const auto stored = parse_strictly("path: " + api::json_quote(path), flag);
    if (!path.empty() && std::ranges::none_of(path, is_control) && stored &&
        stored->text("path") == path)
        return {};
    return base::invalid_argument(
        fmt::format("{} is empty, contains a control character or is not UTF-8", flag));
}

}  // namespace tools
