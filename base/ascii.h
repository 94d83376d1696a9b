#pragma once
// ASCII string helpers. Pure and independent of the locale; other bytes are left unchanged.
// Abseil's equivalents need libabsl_strings, which users of the installed libraries do not link.

#include <string>
#include <string_view>

namespace base {

inline constexpr std::string_view kWhitespace = " \t\r\n\v\f";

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

}  // namespace base
