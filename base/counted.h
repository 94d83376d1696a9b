#pragma once
// Numbers with their nouns, for messages. Pure.

#include <cstdint>
#include <string>
#include <string_view>

namespace base {

// "1 key", "2 keys". `several` replaces `one` + "s", as in counted(n, "key is", "keys are"). A
// fraction of `count` is dropped.
template <class Number>
std::string counted(Number count, std::string_view one, std::string_view several = {}) {
    const auto whole = static_cast<std::int64_t>(count);
    std::string out = std::to_string(whole) + " ";
    if (whole == 1) return out.append(one);
    return several.empty() ? out.append(one).append("s") : out.append(several);
}

}  // namespace base
