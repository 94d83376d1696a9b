// JSON text as values.

#include <fmt/format.h>

#include <boost/json.hpp>
#include <charconv>

#include "api/codec/bounded.h"
#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/codec/reader.h"

namespace api {
namespace {

namespace json = boost::json;

// Whole numbers stay whole where they fit; all others are the nearest double there is.
bool number(std::string_view text, json::value* out) {
    const char* const end = text.data() + text.size();
    if (text.find_first_of(".eE") == text.npos) {
        std::int64_t whole = 0;
        if (std::from_chars(text.data(), end, whole).ec == std::errc()) return *out = whole, true;
        std::uint64_t positive = 0;
        if (text[0] != '-' && std::from_chars(text.data(), end, positive).ec == std::errc())
            return *out = positive, true;
    }
    double real = 0;
    if (!codec::read_double(text, &real)) return false;
    *out = real;
    return true;
}

class Builder {
  public:
    Builder(std::string_view text, int max_depth, Budget* budget)
        : reader_(text, max_depth, budget), is_small_(text.size() <= 64 << 10) {}

    base::Result<json::value> all() {
        json::value out;
        if (!value(&out) || !reader_.at_end())
            return base::invalid_argument(why_.empty() ? reader_.error() : why_);
        return out;
    }
    bool saw_duplicate() const { return saw_duplicate_; }

  private:
    bool value(json::value* out) {
        switch (reader_.peek()) {
            case codec::Reader::Kind::kNull:
                *out = nullptr;
                return reader_.take_null();
            case codec::Reader::Kind::kBool: {
                bool b = false;
                if (!reader_.take_bool(&b)) return false;
                *out = b;
                return true;
            }
            case codec::Reader::Kind::kNumber: {
                std::string_view text;
                if (!reader_.take_number(&text)) return false;
                if (number(text, out)) return true;
                why_ = codec::too_large(text);
                return false;
            }
            case codec::Reader::Kind::kString: {
                if (!reader_.take_string(&text_)) return false;
                out->emplace_string() = text_;
                return true;
            }
            case codec::Reader::Kind::kArray:
                return array(&out->emplace_array());
            case codec::Reader::Kind::kObject:
                return object(&out->emplace_object());
            default:
                return false;
        }
    }
    bool array(json::array* out) {
        if (!reader_.enter()) return false;
        for (bool first = true; reader_.next_element(&first);) {
            if (!value(&out->emplace_back(nullptr))) return false;
        }
        return !reader_.failed();
    }
    bool object(json::object* out) {
        if (!reader_.enter()) return false;
        for (bool first = true; reader_.next_key(&text_, &first);) {
            if (!reader_.draw_key(out->size(), text_)) return false;
            // Left to itself, it would grow at 1, 2, 3, 4 and 6 members.
            if (is_small_ && out->size() == 1) out->reserve(6);
            const auto [member, is_new] = out->emplace(text_, nullptr);
            saw_duplicate_ = saw_duplicate_ || !is_new;
            if (!value(&member->value())) return false;
        }
        return !reader_.failed();
    }

    codec::Reader reader_;
    const bool is_small_;
    std::string_view text_;  // the latest key or string
    std::string why_;
    bool saw_duplicate_ = false;
};

}  // namespace

base::Result<json::value> parse_json(std::string_view text, int max_depth) {
    return Builder(text, max_depth, nullptr).all();
}

base::Result<json::value> parse_json(std::string_view text, Budget budget, int max_depth) {
    return Builder(text, max_depth, &budget).all();
}

base::Status from_json(std::string_view text, google::protobuf::Message* message, Budget budget,
                       TypeMeta* type) {
    return from_json(text, message, type, nullptr, &budget);
}

base::Result<json::value> parse_json(std::string_view text, JsonProblems* problems,
                                     Budget* budget) {
    Builder builder(text, kMaxJsonDepth, budget);
    auto out = builder.all();
    if (out && problems != nullptr && builder.saw_duplicate()) find_duplicates(text, problems);
    return out;
}

base::Status from_value(const json::value& value, google::protobuf::Message* message,
                        TypeMeta* type, JsonProblems* problems) {
    return from_json(json_text(value), message, type, problems);
}

const json::value* find_member(const json::value& object, std::string_view name) {
    return object.is_object() ? object.get_object().if_contains(name) : nullptr;
}

std::string string_member(const json::value& object, std::string_view name) {
    return object.is_object() ? string_member(object.get_object(), name) : "";
}

std::string string_member(const json::object& object, std::string_view name) {
    const auto* value = object.if_contains(name);
    return value != nullptr && value->is_string() ? std::string(value->get_string()) : "";
}

const json::value& value_at(const json::value& root, std::string_view pointer) {
    static const json::value null;
    boost::system::error_code ec;
    const json::value* found = root.find_pointer(pointer, ec);
    return found != nullptr ? *found : null;
}

std::string string_at(const json::value& root, std::string_view pointer) {
    const json::value& found = value_at(root, pointer);
    return found.is_string() ? std::string(found.get_string()) : "";
}

}  // namespace api
