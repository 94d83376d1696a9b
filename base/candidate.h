#pragma once
// The identity of a candidate in a leader election: its name, an underscore and a random UUID, as
// in Kubernetes. The UUID is new at each start, so candidates with equal names are still distinct.
// Pure; any thread.

#include <cstddef>
#include <string>
#include <string_view>

namespace base {

inline constexpr std::size_t kUuidChars = 36;

// `uuid` is from random_uuid().
inline std::string candidate_identity(std::string_view name, std::string_view uuid) {
    return std::string(name).append("_").append(uuid);
}

// The name in `identity`, for people and for comparisons with the members' names. An identity of
// another form, such as the bare name that an earlier release uses, is returned whole.
inline std::string candidate_name(std::string_view identity) {
    constexpr std::string_view kSuffix = "_xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    constexpr std::string_view kDigits = "0123456789abcdef";
    if (identity.size() <= kSuffix.size()) return std::string(identity);
    const std::size_t length = identity.size() - kSuffix.size();
    for (std::size_t i = 0; i < kSuffix.size(); ++i) {
        const char c = identity[length + i];
        const bool fits =
            kSuffix[i] == 'x' ? kDigits.find(c) != std::string_view::npos : c == kSuffix[i];
        if (!fits) return std::string(identity);
    }
    return std::string(identity.substr(0, length));
}

}  // namespace base
