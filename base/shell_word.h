#pragma once
// Quoting for command lines that are printed or run. Pure.

#include <fmt/format.h>

#include <string>
#include <string_view>

namespace base {

// `text` as one word of a POSIX shell; unchanged when it needs no quotes.
inline std::string shell_word(std::string_view text) {
    constexpr std::string_view kPlain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=.,:/@%";
    if (!text.empty() && text.find_first_not_of(kPlain) == text.npos) return std::string(text);
    std::string out = "'";
    for (const unsigned char c : text) {
        // A terminal must not get control characters, and sh has no other escape for them.
        if ((c < ' ' && c != '\n') || c == 0x7f)
            out += fmt::format(R"sh('"$(printf '\{:03o}')"')sh", c);
        else
            out += c == '\'' ? "'\\''" : std::string(1, static_cast<char>(c));
    }
    return out + "'";
}

}  // namespace base
