#include "api/codec/reader.h"

#include <fmt/format.h>

#include <boost/locale/utf.hpp>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <iterator>

#include "api/codec/json.h"
#include "api/codec/quote.h"
#include "api/codec/scan.h"
#include "base/ascii.h"
#include "base/utf8.h"

namespace api::codec {
namespace {

constexpr std::string_view kReplacement = "\xEF\xBF\xBD";  // U+FFFD

std::string quoted_char(char c) {
    if (c == '\'') return "'\\''";
    if (c == '"') return "'\"'";
    const auto u = static_cast<unsigned char>(c);
    if (u < 0x20 || u == 0x7f) {
        if (c == '\n') return "'\\n'";
        if (c == '\t') return "'\\t'";
        if (c == '\r') return "'\\r'";
        return fmt::format("'\\x{:02x}'", u);
    }
    if (u < 0x80) return std::string("'") + c + "'";
    return fmt::format("'\\u{:04x}'", u);
}

}  // namespace

bool read_double(std::string_view number, double* out) {
    const auto ec = std::from_chars(number.data(), number.data() + number.size(), *out).ec;
    if (ec == std::errc()) return true;
    // Too small is zero, or next to it; only strtod tells that from too large.
    *out = std::strtod(std::string(number).c_str(), nullptr);
    return std::isfinite(*out);
}

std::string too_large(std::string_view number) {
    return fmt::format("json: cannot unmarshal number {} into Go value of type float64", number);
}

void append_utf8(std::string* out, char32_t c) {
    boost::locale::utf::utf_traits<char>::encode(c, std::back_inserter(*out));
}

void append_json_string(std::string* out, std::string_view text) {
    out->push_back('"');
    std::size_t run = 0;
    for (std::size_t i = 0; i < text.size();) {
        i = skip_plain(text, i);
        if (i == text.size()) break;
        const auto c = static_cast<unsigned char>(text[i]);
        if (c >= 0x80) {
            if (const std::size_t n = base::utf8_length(text.substr(i)); n > 0) {
                i += n;
                continue;
            }
        }
        out->append(text, run, i - run);
        switch (c) {
            case '"':
                out->append("\\\"");
                break;
            case '\\':
                out->append("\\\\");
                break;
            case '\n':
                out->append("\\n");
                break;
            case '\r':
                out->append("\\r");
                break;
            case '\t':
                out->append("\\t");
                break;
            case '\b':
                out->append("\\b");
                break;
            case '\f':
                out->append("\\f");
                break;
            default:
                if (c >= 0x80)
                    out->append(kReplacement);
                else
                    fmt::format_to(std::back_inserter(*out), "\\u{:04x}", c);
        }
        run = ++i;
    }
    out->append(text, run, text.size() - run);
    out->push_back('"');
}

bool Reader::fail(std::string message) {
    if (error_.empty()) error_ = std::move(message);
    return false;
}

bool Reader::fail_here(std::string_view where) {
    if (at_ >= text_.size()) return fail("unexpected end of JSON input");
    return fail(fmt::format("invalid character {} {}", quoted_char(text_[at_]), where));
}

bool Reader::draw_element() {
    return budget_ == nullptr || budget_->draw(depth_, 0) || fail(budget_->reason());
}

bool Reader::draw_key(std::size_t members, std::string_view key) {
    return budget_ == nullptr || arrays_ > 0 || budget_->draw_key(members, key) ||
           fail(budget_->reason());
}

void Reader::skip_blanks() {
    while (at_ < text_.size()) {
        const char c = text_[at_];
        if (c != ' ' && c != '\n' && c != '\t' && c != '\r') return;
        ++at_;
    }
}

Reader::Kind Reader::peek() {
    if (failed()) return Kind::kBad;
    skip_blanks();
    if (at_ < text_.size()) {
        const char c = text_[at_];
        if (c == '"') return Kind::kString;
        if (c == '{') return Kind::kObject;
        if (c == '[') return Kind::kArray;
        if (c == '-' || base::is_digit(c)) return Kind::kNumber;
        if (c == 't' || c == 'f') return Kind::kBool;
        if (c == 'n') return Kind::kNull;
    }
    fail_here("looking for beginning of value");
    return Kind::kBad;
}

bool Reader::take_word(std::string_view word) {
    for (const char c : word) {
        if (at_ >= text_.size() || text_[at_] != c)
            return fail_here(fmt::format("in literal {} (expecting '{}')", word, c));
        ++at_;
    }
    return true;
}

bool Reader::take_null() {
    return !failed() && take_word("null");
}

bool Reader::take_bool(bool* out) {
    if (failed()) return false;
    *out = text_[at_] == 't';
    return take_word(*out ? "true" : "false");
}

bool Reader::take_number(std::string_view* out) {
    if (failed()) return false;
    const std::size_t start = at_;
    const auto digits = [&] {
        const std::size_t from = at_;
        while (at_ < text_.size() && base::is_digit(text_[at_]))
            ++at_;
        return at_ > from;
    };
    if (text_[at_] == '-') ++at_;
    if (at_ < text_.size() && text_[at_] == '0') {
        ++at_;
    } else if (!digits()) {
        return fail_here("in numeric literal");
    }
    if (at_ < text_.size() && text_[at_] == '.') {
        ++at_;
        if (!digits()) return fail_here("after decimal point in numeric literal");
    }
    if (at_ < text_.size() && (text_[at_] == 'e' || text_[at_] == 'E')) {
        ++at_;
        if (at_ < text_.size() && (text_[at_] == '+' || text_[at_] == '-')) ++at_;
        if (!digits()) return fail_here("in exponent of numeric literal");
    }
    *out = text_.substr(start, at_ - start);
    return true;
}

bool Reader::scan_string(bool* plain) {
    const std::size_t start = ++at_;
    *plain = true;
    for (;;) {
        at_ = skip_plain(text_, at_);
        if (at_ >= text_.size()) return fail("unexpected end of JSON input");
        const char c = text_[at_];
        if (c == '"') break;
        *plain = false;
        if (static_cast<unsigned char>(c) < 0x20) return fail_here("in string literal");
        at_ += c == '\\' ? 2 : 1;
    }
    written_ = text_.substr(start, at_ - start);
    ++at_;
    return true;
}

bool Reader::unescape(std::string_view raw, std::string* out) {
    const auto hex4 = [&](std::size_t from, char32_t* value) {
        *value = 0;
        for (std::size_t i = from; i < from + 4; ++i) {
            const int digit = i < raw.size() ? base::hex_value(raw[i]) : -1;
            if (digit < 0) return false;
            *value = *value * 16 + static_cast<char32_t>(digit);
        }
        return true;
    };
    for (std::size_t i = 0; i < raw.size();) {
        const char c = raw[i];
        if (is_plain_byte(c)) {
            const std::size_t end = skip_plain(raw, i);
            out->append(raw.substr(i, end - i));
            i = end;
            continue;
        }
        if (c != '\\') {
            const std::size_t n = base::utf8_length(raw.substr(i));
            out->append(n > 0 ? raw.substr(i, n) : kReplacement);
            was_repaired_ |= n == 0;
            i += n > 0 ? n : 1;
            continue;
        }
        const char e = i + 1 < raw.size() ? raw[i + 1] : '\0';
        i += 2;
        switch (e) {
            case '"':
                out->push_back('"');
                break;
            case '\\':
                out->push_back('\\');
                break;
            case '/':
                out->push_back('/');
                break;
            case 'b':
                out->push_back('\b');
                break;
            case 'f':
                out->push_back('\f');
                break;
            case 'n':
                out->push_back('\n');
                break;
            case 'r':
                out->push_back('\r');
                break;
            case 't':
                out->push_back('\t');
                break;
            case 'u': {
                char32_t value = 0;
                if (!hex4(i, &value))
                    return fail("invalid character in \\u hexadecimal character escape");
                i += 4;
                char32_t low = 0;
                if (value >= 0xD800 && value < 0xDC00 && raw.substr(i, 2) == "\\u" &&
                    hex4(i + 2, &low) && low >= 0xDC00 && low < 0xE000) {
                    value = 0x10000 + ((value - 0xD800) << 10) + (low - 0xDC00);
                    i += 6;
                } else if (value >= 0xD800 && value < 0xE000) {
                    value = 0xFFFD;
                    was_repaired_ = true;
                }
                append_utf8(out, value);
                break;
            }
            default:
                return fail(
                    fmt::format("invalid character {} in string escape code", quoted_char(e)));
        }
    }
    return true;
}

bool Reader::take_string(std::string_view* out) {
    bool plain = true;
    if (failed() || !scan_string(&plain)) return false;
    if (budget_ != nullptr && !budget_->draw_bytes(written_.size())) return fail(budget_->reason());
    *out = written_;
    if (plain) return true;
    unescaped_.clear();
    was_repaired_ = false;
    if (!unescape(written_, &unescaped_)) return false;
    *out = unescaped_;
    return true;
}

bool Reader::take_string(std::string* out) {
    std::string_view value;
    if (!take_string(&value)) return false;
    out->clear();
    out->append(value);
    return true;
}

bool Reader::enter() {
    if (failed()) return false;
    if (++depth_ > max_depth_) return fail("exceeded max depth");
    if (text_[at_++] == '[') ++arrays_;
    return true;
}

bool Reader::next_key(std::string* key, bool* first) {
    std::string_view value;
    if (!next_key(&value, first)) return false;
    key->clear();
    key->append(value);
    return true;
}

bool Reader::next_key(std::string_view* key, bool* first) {
    if (failed()) return false;
    skip_blanks();
    if (at_ < text_.size() && text_[at_] == '}') {
        --depth_;
        ++at_;
        return false;
    }
    if (!*first) {
        if (at_ >= text_.size() || text_[at_] != ',')
            return fail_here("after object key:value pair");
        ++at_;
        skip_blanks();
    }
    *first = false;
    if (at_ >= text_.size() || text_[at_] != '"')
        return fail_here("looking for beginning of object key string");
    if (!take_string(key)) return false;
    skip_blanks();
    if (at_ >= text_.size() || text_[at_] != ':') return fail_here("after object key");
    ++at_;
    return draw_element();
}

bool Reader::next_element(bool* first) {
    if (failed()) return false;
    skip_blanks();
    if (at_ < text_.size() && text_[at_] == ']') {
        --depth_;
        --arrays_;
        ++at_;
        return false;
    }
    if (!*first) {
        if (at_ >= text_.size() || text_[at_] != ',') return fail_here("after array element");
        ++at_;
        skip_blanks();
        if (at_ < text_.size() && text_[at_] == ']')
            return fail_here("looking for beginning of value");
    }
    *first = false;
    if (at_ >= text_.size()) return fail("unexpected end of JSON input");
    return draw_element();
}

std::string_view Reader::take_compact(Escapes escapes) {
    if (budget_ != nullptr || scans_to_decline_ == 0) return {};
    const std::string_view rest = text_.substr(at_);
    const auto length = compact_length(rest, max_depth_ - depth_, escapes == Escapes::kAsWritten);
    if (length == 0) --scans_to_decline_;
    at_ += length;
    return rest.substr(0, length);
}

bool Reader::skip(std::string_view* out) {
    const Kind kind = peek();
    const std::size_t start = at_;
    bool first = true;
    bool flag = false;
    std::string_view raw;
    switch (kind) {
        case Kind::kBad:
            return false;
        case Kind::kNull:
            take_null();
            break;
        case Kind::kBool:
            take_bool(&flag);
            break;
        case Kind::kNumber:
            take_number(&raw);
            break;
        case Kind::kString:
            // Escapes are checked, too: what is kept as text must be JSON.
            take_string(&raw);
            break;
        case Kind::kArray:
        case Kind::kObject:
            if (!take_compact(Escapes::kAsWritten).empty()) break;
            enter();
            while (kind == Kind::kArray ? next_element(&first) : next_key(&raw, &first))
                skip();
            break;
    }
    if (failed()) return false;
    if (out != nullptr) *out = text_.substr(start, at_ - start);
    return true;
}

// `value` is the latest string or key.
void Reader::copy_string(std::string* out, std::string_view value, Escapes escapes) const {
    if (value.data() != written_.data() && (escapes == Escapes::kFewest || was_repaired_))
        return append_json_string(out, value);
    out->append(written_.data() - 1, written_.size() + 2);
}

bool Reader::copy_compact(std::string* out, Escapes escapes) {
    const Kind kind = peek();
    if (kind == Kind::kArray || kind == Kind::kObject) {
        if (const auto whole = take_compact(escapes); !whole.empty()) {
            out->append(whole);
            return true;
        }
    }
    bool first = true;
    switch (kind) {
        case Kind::kArray:
            enter();
            out->push_back('[');
            for (bool comma = false; next_element(&first); comma = true) {
                if (comma) out->push_back(',');
                copy_compact(out, escapes);
            }
            out->push_back(']');
            break;
        case Kind::kObject: {
            enter();
            out->push_back('{');
            std::string_view key;
            for (std::size_t members = 0; next_key(&key, &first); ++members) {
                if (!draw_key(members, key)) return false;
                if (members > 0) out->push_back(',');
                copy_string(out, key, escapes);
                out->push_back(':');
                copy_compact(out, escapes);
            }
            out->push_back('}');
            break;
        }
        case Kind::kString: {
            std::string_view value;
            if (take_string(&value)) copy_string(out, value, escapes);
            break;
        }
        case Kind::kNumber: {
            std::string_view number;
            double value = 0;
            // Nothing shorter without an exponent can be too large.
            constexpr std::size_t kLong = 300;
            if (!take_number(&number)) break;
            if ((number.size() > kLong || number.find_first_of("eE") != number.npos) &&
                !read_double(number, &value))
                return fail(too_large(number));
            out->append(number);
            break;
        }
        default: {
            std::string_view raw;
            if (skip(&raw)) out->append(raw);
        }
    }
    return !failed();
}

bool Reader::at_end() {
    if (failed()) return false;
    skip_blanks();
    if (at_ == text_.size()) return true;
    return fail_here("after top-level value");
}

}  // namespace api::codec

std::string api::json_quote(std::string_view text) {
    std::string out;
    codec::append_json_string(&out, text);
    return out;
}
