#pragma once
// What the result of a messageExpression must be like, in a CRD's rules and in admission policies.

#include <cstddef>
#include <optional>
#include <string_view>

#include "api/schema/cel/value.h"
#include "base/ascii.h"

namespace api::cel {

// A view into `result`, without the whitespace around it. Nullopt unless that is one line of text
// of 1 byte to 5 KiB; the caller then uses the rule's fixed message.
inline std::optional<std::string_view> usable_message(const Value& result) {
    constexpr std::size_t kLongest = 5 << 10;
    const auto* text = result.as<Value::Text>();
    if (text == nullptr) return std::nullopt;
    const std::string_view line = base::trim(text->view);
    if (line.empty() || line.size() > kLongest || line.find('\n') != std::string_view::npos)
        return std::nullopt;
    return line;
}

}  // namespace api::cel
