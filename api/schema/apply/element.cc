#include "api/schema/apply/element.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "api/codec/json.h"
#include "api/codec/reader.h"
#include "base/ascii.h"

namespace api::apply {

using codec::Reader;
using Kind = PathElement::Kind;

namespace {

// A value, most often a scalar, in its usual form.
bool read_value(Reader* in, std::string* out) {
    if (in->peek() != Reader::Kind::kString) return in->copy_compact(out);
    std::string value;
    if (!in->take_string(&value)) return false;
    std::string json;
    codec::append_json_string(&json, value);
    out->append(element_text(std::move(json)));
    return true;
}

// The parts of a key, by name; each name once.
using KeyParts = std::map<std::string, std::string>;

std::string key_text(const KeyParts& parts) {
    std::string out = "{";
    for (const auto& [name, value] : parts) {
        if (out.size() > 1) out.push_back(',');
        codec::append_json_string(&out, name);
        out.push_back(':');
        out.append(value);
    }
    out.push_back('}');
    return out;
}

bool read_key(std::string_view text, KeyParts* out) {
    Reader in(text);
    if (in.peek() != Reader::Kind::kObject || !in.enter()) return false;
    std::string name;
    bool first = true;
    while (in.next_key(&name, &first)) {
        std::string value;
        if (!read_value(&in, &value)) return false;
        out->insert_or_assign(name, std::move(value));
    }
    return !in.failed() && in.at_end();
}

base::Result<PathElement> keyed_element(const boost::json::value& item, const Type& list) {
    if (item.is_null())
        return base::invalid_argument("associative list with keys may not have a null element");
    const auto* object = item.if_object();
    if (object == nullptr)
        return base::invalid_argument("associative list with keys may not have non-map elements");
    KeyParts parts;
    for (const auto& key : list.keys) {
        const auto* value = object->if_contains(key.name);
        if (value != nullptr)
            parts.emplace(key.name, element_text(json_text(*value)));
        else if (!key.otherwise.empty())
            parts.emplace(key.name, key.otherwise);
    }
    if (!parts.empty()) return PathElement{Kind::kKey, key_text(parts)};
    std::vector<std::string> names;
    for (const auto& key : list.keys)
        names.push_back('"' + key.name + '"');
    return base::invalid_argument(
        fmt::format("associative list with keys has an element that omits all key fields [{}] (and "
                    "doesn't have default values for any key fields)",
                    fmt::join(names, " ")));
}

// A JSON string as errors show it: without what is escaped for HTML.
std::string shown(std::string_view json) {
    Reader in(json);
    std::string value;
    if (in.peek() != Reader::Kind::kString || !in.take_string(&value)) return std::string(json);
    std::string out;
    codec::append_json_string(&out, value);
    return out;
}

}  // namespace

std::string element_text(std::string json) {
    if (json.find_first_of("<>&") == json.npos) return json;
    std::string out;
    for (const char c : json) {
        if (c == '<' || c == '>' || c == '&')
            fmt::format_to(std::back_inserter(out), "\\u{:04x}", static_cast<unsigned>(c));
        else
            out.push_back(c);
    }
    return out;
}

std::string PathElement::to_string() const {
    switch (kind) {
        case Kind::kField:
            return "." + text;
        case Kind::kValue:
            return "[=" + shown(text) + "]";
        case Kind::kIndex:
            return "[" + text + "]";
        case Kind::kKey:
            break;
    }
    KeyParts parts;
    read_key(text, &parts);
    std::vector<std::string> texts;
    for (const auto& [name, value] : parts)
        texts.push_back(name + "=" + shown(value));
    return fmt::format("[{}]", fmt::join(texts, ","));
}

std::string to_string(const Path& path) {
    std::string out;
    for (const auto& element : path)
        out += element.to_string();
    return out;
}

bool parse_element(std::string_view text, std::optional<PathElement>* out) {
    if (text.size() < 2 || text[1] != ':') return false;
    const std::string_view rest = text.substr(2);
    switch (text[0]) {
        case 'f':
            *out = field_element(rest);
            return true;
        case 'k': {
            KeyParts parts;
            if (!read_key(rest, &parts)) return false;
            *out = PathElement{Kind::kKey, key_text(parts)};
            return true;
        }
        case 'v': {
            Reader in(rest);
            std::string value;
            if (!read_value(&in, &value) || !in.at_end()) return false;
            *out = PathElement{Kind::kValue, std::move(value)};
            return true;
        }
        case 'i': {
            const auto index = base::parse_number<int>(rest);
            if (!index) return false;
            *out = PathElement{Kind::kIndex, std::to_string(*index)};
            return true;
        }
        default:
            return true;
    }
}

base::Result<PathElement> element_of(const boost::json::value& item, const Type& list) {
    if (!list.keys.empty()) return keyed_element(item, list);
    if (item.is_object())
        return base::invalid_argument(
            "associative list without keys has an element that's a map type");
    if (item.is_array())
        return base::invalid_argument("not supported: associative list with lists as elements");
    if (item.is_null())
        return base::invalid_argument(
            "associative list without keys has an element that's an explicit null");
    return PathElement{Kind::kValue, element_text(json_text(item))};
}

}  // namespace api::apply
