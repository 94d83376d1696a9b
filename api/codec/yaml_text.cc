// Values as YAML text.

#include <yaml.h>

#include <algorithm>
#include <boost/json.hpp>
#include <charconv>
#include <vector>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/codec/yaml_scalar.h"
#include "base/check.h"

namespace api {
namespace {

bool has_only(std::string_view text, std::string_view allowed) {
    return text.find_first_not_of(allowed) == text.npos;
}

// Numbers that only some readers accept: those beyond 64 bits, and forms such as "0x_" or "0b-1".
bool looks_like_number(std::string_view text) {
    if (text.find_first_of("0123456789+-.") != 0) return false;
    std::string digits(text.substr(text[0] == '+' || text[0] == '-' ? 1 : 0));
    std::ranges::replace(digits, '_', '0');
    if (digits.starts_with("0x")) return has_only(digits.substr(2), "0123456789abcdefABCDEF");
    if (digits.starts_with('0') && digits.find_first_of("bo") != digits.npos)
        return has_only(digits, "01234567bo+-");
    double unused = 0;
    const char* end = digits.data() + digits.size();
    return digits.find_first_of("0123456789.") == 0 &&
           std::from_chars(digits.data(), end, unused).ptr == end;
}

// YAML 1.1 takes NEL, LS and PS for line breaks, and 1.2 does not. Both understand their escapes.
bool has_ambiguous_break(std::string_view text) {
    return text.find("\xC2\x85") != text.npos || text.find("\u2028") != text.npos ||
           text.find("\u2029") != text.npos;
}

// YAML 1.1 readers, such as PyYAML, take "2024-01-02" for a date and "12:30" for a number.
bool looks_like_time(std::string_view text) {
    if (text.find('-') == 4 && has_only(text, "0123456789-+:. TtZ")) return true;
    const std::size_t colon = text.rfind(':');
    return colon != text.npos && has_only(text.substr(0, colon), "0123456789_:+-") &&
           has_only(text.substr(colon), "0123456789_:.");
}

// Whether `text` needs no quotes. The emitter also quotes what it cannot print.
bool may_be_plain(std::string_view text) {
    constexpr std::string_view kIndicators = " ,[]{}#&*!|>'\"%@`";
    if (!codec::resolves_to_string(text) || looks_like_time(text) || looks_like_number(text) ||
        text == "<<" || text == "=")
        return false;
    for (const std::string_view marker : {"-", "?", "---", "..."})
        if (text.starts_with(marker) && (text == marker || text[marker.size()] == ' '))
            return false;
    return kIndicators.find(text.front()) == text.npos && !text.ends_with(' ') &&
           !text.ends_with(':') && text.find(": ") == text.npos && text.find(" #") == text.npos &&
           text.find('\n') == text.npos;
}

namespace json = boost::json;

int append(void* out, unsigned char* bytes, std::size_t size) {
    static_cast<std::string*>(out)->append(reinterpret_cast<const char*>(bytes), size);
    return 1;
}

class Emitter {
  public:
    explicit Emitter(std::string* out) {
        CHECK(yaml_emitter_initialize(&emitter_) == 1, "no memory for an emitter");
        yaml_emitter_set_output(&emitter_, append, out);
        yaml_emitter_set_unicode(&emitter_, 1);
        yaml_emitter_set_width(&emitter_, -1);
    }
    ~Emitter() { yaml_emitter_delete(&emitter_); }
    Emitter(const Emitter&) = delete;
    Emitter& operator=(const Emitter&) = delete;

    void document(const json::value& value) {
        yaml_event_t event;
        yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING);
        emit(&event);
        yaml_document_start_event_initialize(&event, nullptr, nullptr, nullptr, 1);
        emit(&event);
        add(value);
        yaml_document_end_event_initialize(&event, 1);
        emit(&event);
        yaml_stream_end_event_initialize(&event);
        emit(&event);
    }

  private:
    void emit(yaml_event_t* event) {
        CHECK(yaml_emitter_emit(&emitter_, event) == 1, "YAML could not be written: {}",
              emitter_.problem == nullptr ? "" : emitter_.problem);
    }
    void scalar(std::string_view text, yaml_scalar_style_t style) {
        yaml_event_t event;
        auto* bytes = reinterpret_cast<yaml_char_t*>(const_cast<char*>(text.data()));
        yaml_scalar_event_initialize(&event, nullptr, nullptr, bytes, static_cast<int>(text.size()),
                                     1, 1, style);
        emit(&event);
    }
    void string(std::string_view text) {
        if (has_ambiguous_break(text)) return scalar(text, YAML_DOUBLE_QUOTED_SCALAR_STYLE);
        // Each line of a literal is indented, which must not multiply a deeply nested text.
        const auto breaks = static_cast<std::size_t>(std::ranges::count(text, '\n'));
        const bool lines = breaks > 0 && (breaks - 1) * depth_ <= 8 * text.size();
        scalar(text, lines                ? YAML_LITERAL_SCALAR_STYLE
                     : may_be_plain(text) ? YAML_PLAIN_SCALAR_STYLE
                                          : YAML_DOUBLE_QUOTED_SCALAR_STYLE);
    }
    void add(const json::value& value) {
        yaml_event_t event;
        ++depth_;
        if (value.is_object()) {
            yaml_mapping_start_event_initialize(&event, nullptr, nullptr, 1,
                                                YAML_BLOCK_MAPPING_STYLE);
            emit(&event);
            std::vector<const json::key_value_pair*> members;
            for (const auto& member : value.get_object())
                members.push_back(&member);
            std::sort(members.begin(), members.end(),
                      [](const auto* a, const auto* b) { return a->key() < b->key(); });
            for (const auto* member : members) {
                string(member->key());
                add(member->value());
            }
            yaml_mapping_end_event_initialize(&event);
            emit(&event);
        } else if (value.is_array()) {
            yaml_sequence_start_event_initialize(&event, nullptr, nullptr, 1,
                                                 YAML_BLOCK_SEQUENCE_STYLE);
            emit(&event);
            for (const auto& item : value.get_array())
                add(item);
            yaml_sequence_end_event_initialize(&event);
            emit(&event);
        } else if (value.is_string()) {
            string(value.get_string());
        } else {
            scalar(json_text(value), YAML_PLAIN_SCALAR_STYLE);
        }
        --depth_;
    }

    yaml_emitter_t emitter_;
    std::size_t depth_ = 0;
};

}  // namespace

std::string to_yaml(const json::value& value) {
    std::string out;
    Emitter(&out).document(value);
    return out;
}

}  // namespace api
