#include "api/codec/scan.h"

#include <algorithm>
#include <cctype>

#include "api/codec/reader.h"
#include "base/utf8.h"

namespace api::codec {
namespace {

// Each method takes the position of something, and returns the one after it, or 0 to decline.
class CompactScanner {
  public:
    CompactScanner(std::string_view text, bool with_any_escapes)
        : text_(text), with_any_escapes_(with_any_escapes) {}

    std::size_t container(std::size_t at, int depth) const {
        const bool is_object = byte(at) == '{';
        const char end = is_object ? '}' : ']';
        if (depth <= 0) return 0;
        if (byte(at + 1) == end) return at + 2;
        for (;;) {
            if (is_object) {
                at = byte(at + 1) == '"' ? string(at + 1) : 0;
                if (at == 0 || byte(at) != ':') return 0;
            }
            const char first = byte(++at);
            if (first == '"')
                at = string(at);
            else if (first == '{' && byte(at + 1) == '}' && depth > 1)  // most of managedFields
                at += 2;
            else
                at = first == '{' || first == '[' ? container(at, depth - 1) : scalar(at);
            if (at == 0) return 0;
            if (byte(at) != ',') return byte(at) == end ? at + 1 : 0;
        }
    }

  private:
    char byte(std::size_t at) const { return at < text_.size() ? text_[at] : '\0'; }

    [[gnu::always_inline]] std::size_t string(std::size_t at) const {
        for (++at; at != 0;) {
            at = skip_plain(text_, at);
            if (byte(at) == '"') return at + 1;
            at = byte(at) == '\\' && byte(at + 1) == '"' ? at + 2 : special(at);
        }
        return 0;
    }

    // It leaves invalid UTF-8 and surrogates to Reader, which repairs them.
    std::size_t special(std::size_t at) const {
        const std::string_view rest = text_.substr(at, 6);
        if (!rest.starts_with('\\')) {
            const std::size_t length = base::utf8_length(rest);
            return length > 1 ? at + length : 0;
        }
        if (std::string_view("\\bfnrt").find(byte(at + 1)) != std::string_view::npos) return at + 2;
        const auto is_hex = [](unsigned char c) { return std::isxdigit(c) != 0; };
        const bool is_usual = with_any_escapes_ && rest.size() == 6 && rest[1] == 'u' &&
                              rest[2] <= '9' && std::ranges::all_of(rest.substr(2), is_hex);
        return is_usual ? at + rest.size() : 0;
    }

    std::size_t digits(std::size_t at) const {
        constexpr std::size_t kMost = 100;  // far too few to overflow a double
        const std::size_t from = at;
        while (byte(at) >= '0' && byte(at) <= '9' && at - from < kMost)
            ++at;
        return at > from ? at : 0;
    }

    std::size_t scalar(std::size_t at) const {
        for (const std::string_view word : {"true", "false", "null"})
            if (byte(at) == word[0])
                return text_.substr(at).starts_with(word) ? at + word.size() : 0;
        if (byte(at) == '-') ++at;
        at = byte(at) == '0' ? at + 1 : digits(at);
        return at != 0 && byte(at) == '.' ? digits(at + 1) : at;
    }

    std::string_view text_;
    bool with_any_escapes_;
};

}  // namespace

std::size_t compact_length(std::string_view text, int max_depth, bool with_any_escapes) {
    if (!text.starts_with('{') && !text.starts_with('[')) return 0;
    return CompactScanner(text, with_any_escapes).container(0, max_depth);
}

}  // namespace api::codec
