#pragma once
// ASCII string helpers. Pure and independent of the locale; other bytes are left unchanged.
// Abseil's equivalents need libabsl_strings, which users of the installed libraries do not link.

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace base {

inline constexpr std::string_view kWhitespace = " \t\r\n\v\f";

constexpr bool is_digit(char c) {
    return c >= '0' && c <= '9';
}

// The value of a hexadecimal digit in either case; -1 for any other character.
constexpr int hex_value(char c) {
    if (is_digit(c)) return c - '0';
    if (c >= 'a' && c <= 'f') return c - 'a' + 10;
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

constexpr char to_lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

inline std::string to_lower(std::string_view text) {
    std::string out(text);
    for (char& c : out)
        c = to_lower(c);
    return out;
}

// Returns a view into `text` without its leading and trailing `characters`.
constexpr std::string_view trim(std::string_view text, std::string_view characters = kWhitespace) {
    const auto begin = text.find_first_not_of(characters);
    if (begin == std::string_view::npos) return {};
    return text.substr(begin, text.find_last_not_of(characters) + 1 - begin);
}

// Returns what precedes the first `separator`, and removes both from `text`. Without a separator it
// returns all of `text`, which becomes empty.
constexpr std::string_view take_until(std::string_view* text, char separator) {
    const std::string_view part = text->substr(0, text->find(separator));
    text->remove_prefix(part.size() < text->size() ? part.size() + 1 : part.size());
    return part;
}

// The integer that all of `text` spells, in digits of `radix` without a prefix such as 0x. Nothing
// for an empty text, blanks, a '+', other trailing text, or a value that T cannot hold. Only a
// signed T accepts a '-'.
template <class T>
std::optional<T> parse_number(std::string_view text, int radix = 10) {
    T value = 0;
    const auto read = std::from_chars(text.begin(), text.end(), value, radix);
    if (read.ec != std::errc() || read.ptr != text.end()) return std::nullopt;
    return value;
}

}  // namespace base
