#include "hosts/settings/settings.h"

#include <fmt/format.h>
#include <yaml.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "api/codec/quote.h"
#include "base/check.h"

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

// Removes what libyaml rejects and earlier releases accepted: comments that are not UTF-8, and tabs
// on empty lines, around a list's dash or before its closing bracket. Line numbers are preserved.
std::string tolerated(std::string_view text) {
    if (text.starts_with("\xEF\xBB\xBF")) text.remove_prefix(3);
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
std::optional<std::string> scalar_text(const yaml_node_t& node) {
    if (node.type != YAML_SCALAR_NODE) return std::nullopt;
    std::string text(reinterpret_cast<const char*>(node.data.scalar.value),
                     node.data.scalar.length);
    const bool spells_null =
        text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL";
    if (spells_null && node.data.scalar.style == YAML_PLAIN_SCALAR_STYLE) return std::nullopt;
    return text;
}

bool is_null_node(const yaml_node_t& node) {
    return node.type == YAML_SCALAR_NODE && !scalar_text(node);
}

Setting read_setting(yaml_document_t* document, const yaml_node_pair_t& pair) {
    const yaml_node_t& key = *yaml_document_get_node(document, pair.key);
    const yaml_node_t& value = *yaml_document_get_node(document, pair.value);
    Setting out;
    out.key = scalar_text(key).value_or("");
    out.line = static_cast<int>(key.start_mark.line) + 1;
    out.is_null = is_null_node(value);
    if (value.type != YAML_SEQUENCE_NODE) {
        out.values.push_back(scalar_text(value));
        return out;
    }
    const auto& items = value.data.sequence.items;
    for (const yaml_node_item_t* item = items.start; item != items.top; ++item)
        out.values.push_back(scalar_text(*yaml_document_get_node(document, *item)));
    return out;
}

// Counted from 0. An encoding error has only a byte offset.
std::size_t error_line(const yaml_parser_t& parser, std::string_view text) {
    if (parser.error != YAML_READER_ERROR) return parser.problem_mark.line;
    return static_cast<std::size_t>(
        std::ranges::count(text.substr(0, parser.problem_offset), '\n'));
}

std::string describe_error(const yaml_parser_t& parser) {
    const std::string context = parser.context != nullptr ? std::string(parser.context) + ": " : "";
    return "invalid YAML: " + context + (parser.problem != nullptr ? parser.problem : "no memory");
}

base::Result<Settings> parse_strictly(std::string_view input, std::string_view source) {
    const auto error_at = [source](std::size_t line, std::string_view problem) {
        return base::invalid_argument(fmt::format("{}:{}: {}", source, line + 1, problem));
    };
    yaml_parser_t parser;
    const int initialized = yaml_parser_initialize(&parser);
    CHECK(initialized == 1, "cannot allocate a YAML parser");
    const std::unique_ptr<yaml_parser_t, void (*)(yaml_parser_t*)> parser_owner(&parser,
                                                                                yaml_parser_delete);
    yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(input.data()),
                                 input.size());
    Settings out;
    for (bool has_mapping = false;;) {
        yaml_document_t document;
        if (yaml_parser_load(&parser, &document) != 1)
            return error_at(error_line(parser, input), describe_error(parser));
        const std::unique_ptr<yaml_document_t, void (*)(yaml_document_t*)> document_owner(
            &document, yaml_document_delete);
        const yaml_node_t* root = yaml_document_get_root_node(&document);
        if (root == nullptr) return out;
        if (is_null_node(*root)) continue;
        if (std::exchange(has_mapping, true))
            return error_at(root->start_mark.line,
                            "a second YAML document begins here; remove the --- above it");
        if (root->type != YAML_MAPPING_NODE)
            return error_at(root->start_mark.line, "expected a mapping of flag names to values");
        const auto& pairs = root->data.mapping.pairs;
        for (const yaml_node_pair_t* pair = pairs.start; pair != pairs.top; ++pair)
            out.entries.push_back(read_setting(&document, *pair));
    }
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
    const bool is_utf16 = text.find('\0') != text.npos;
    if (settings || is_utf16) return settings;
    return parse_strictly(tolerated(text), source);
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
