#pragma once
// Small operations on text. Any thread.

#include <fmt/format.h>

#include <cstdlib>
#include <sstream>
#include <string>
#include <vector>

namespace tools {

// Without their line feeds. The last one may lack it.
inline std::vector<std::string> lines_of(std::string_view text) {
    std::vector<std::string> out;
    std::istringstream stream{std::string(text)};
    for (std::string line; std::getline(stream, line);)
        out.push_back(line);
    return out;
}

// Replaces each byte that is not printable ASCII by \xNN, so that a byte is one column wide, and a
// terminal hides none.
inline std::string printable_ascii(std::string_view text) {
    std::string out;
    for (const unsigned char c : text)
        out += c < ' ' || c > '~' ? fmt::format("\\x{:02x}", c) : std::string(1, char(c));
    return out;
}

// The value of an environment variable, or `fallback` if it is not set.
inline std::string variable(const char* name, const std::string& fallback = "") {
    const char* value = std::getenv(name);
    return value != nullptr ? value : fallback;
}

}  // namespace tools
