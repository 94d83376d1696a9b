#pragma once
// Splitting of text. Pure. absl::StrSplit is no substitute: Debian 12 builds Abseil with a
// string_view of its own, and users of the installed libraries do not link it.

#include <string_view>
#include <vector>

namespace base {

// Views into `text`, as Go's strings.Split returns them: one more than there are separators, so
// empty ones too. Each takes 16 bytes, so bound the size of a client's text first.
inline std::vector<std::string_view> split(std::string_view text, char separator) {
    std::vector<std::string_view> out;
    for (std::size_t at = 0; at <= text.size(); at += out.back().size() + 1)
        out.push_back(text.substr(at, text.find(separator, at) - at));
    return out;
}

}  // namespace base
