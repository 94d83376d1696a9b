// JSON that has no type: text, values, and what can be said without a message.

#include <fmt/format.h>

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <boost/json/value.hpp>
#include <charconv>

#include "api/codec/json.h"
#include "api/codec/raw_json.h"
#include "api/codec/reader.h"
#include "api/codec/scalars.h"

namespace api {
namespace {

template <class T>
void append_number(std::string* out, T v) {
    char buffer[24];
    out->append(buffer, std::to_chars(buffer, buffer + sizeof buffer, v).ptr);
}

enum class Keys : bool { kAsGiven, kSorted };

void append_value(std::string* out, const boost::json::value& v, Keys keys);

void append_object(std::string* out, const boost::json::object& object, Keys keys) {
    boost::container::small_vector<const boost::json::key_value_pair*, 16> members;
    for (const auto& member : object)
        members.push_back(&member);
    if (keys == Keys::kSorted)
        std::sort(members.begin(), members.end(),
                  [](const auto* a, const auto* b) { return a->key() < b->key(); });
    out->push_back('{');
    for (const auto* member : members) {
        if (member != members.front()) out->push_back(',');
        codec::append_json_string(out, member->key());
        out->push_back(':');
        append_value(out, member->value(), keys);
    }
    out->push_back('}');
}

void append_value(std::string* out, const boost::json::value& v, Keys keys) {
    switch (v.kind()) {
        case boost::json::kind::null:
            out->append("null");
            return;
        case boost::json::kind::bool_:
            out->append(v.get_bool() ? "true" : "false");
            return;
        case boost::json::kind::int64:
            append_number(out, v.get_int64());
            return;
        case boost::json::kind::uint64:
            append_number(out, v.get_uint64());
            return;
        case boost::json::kind::double_:
            codec::append_double(out, v.get_double());
            return;
        case boost::json::kind::string:
            codec::append_json_string(out, v.get_string());
            return;
        case boost::json::kind::array:
            out->push_back('[');
            for (bool comma = false; const auto& item : v.get_array()) {
                if (std::exchange(comma, true)) out->push_back(',');
                append_value(out, item, keys);
            }
            out->push_back(']');
            return;
        case boost::json::kind::object:
            append_object(out, v.get_object(), keys);
            return;
    }
}

}  // namespace

std::string json_text(const boost::json::value& value) {
    std::string out;
    append_value(&out, value, Keys::kAsGiven);
    return out;
}

std::string canonical_json(const boost::json::value& value) {
    std::string out;
    append_value(&out, value, Keys::kSorted);
    return escape_like_go(std::move(out));
}

std::string canonical_json(const boost::json::object& object) {
    std::string out;
    append_object(&out, object, Keys::kSorted);
    return escape_like_go(std::move(out));
}

base::Result<std::string> compact_json(std::string_view text) {
    codec::Reader in(text);
    std::string out;
    out.reserve(text.size());
    if (!in.copy_compact(&out) || !in.at_end()) return base::invalid_argument(in.error());
    return out;
}

base::Result<TypeMeta> peek_type(std::string_view text) {
    codec::Reader in(text);
    TypeMeta out;
    if (in.peek() == codec::Reader::Kind::kObject) {
        in.enter();
        std::string key;
        bool first = true;
        while (in.next_key(&key, &first)) {
            const bool wanted = key == "kind" || key == "apiVersion";
            if (wanted && in.peek() == codec::Reader::Kind::kString)
                in.take_string(key == "kind" ? &out.kind : &out.api_version);
            else
                in.skip();
        }
    } else {
        in.skip();
    }
    if (!in.at_end()) return base::invalid_argument(in.error());
    return out;
}

std::string strict_decoding_error(const JsonProblems& problems) {
    // YAML's duplicate keys come first, and are one error together.
    std::string out;
    for (const std::string& problem : problems) {
        if (problem.starts_with("line "))
            out += out.empty() ? "yaml: unmarshal errors:\n  " : "\n  ";
        else if (!out.empty())
            out += ", ";
        out += problem;
    }
    return "strict decoding error: " + out;
}

}  // namespace api
