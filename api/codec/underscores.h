#pragma once
// Underscores in the text of a number. Pure.

#include <cstddef>
#include <string_view>

namespace api::codec {

// Whether each '_' is between two digits, as Go's strconv.ParseFloat requires.
constexpr bool has_only_inner_underscores(std::string_view number) {
    const auto is_digit_at = [number](std::size_t i) {
        return i < number.size() && number[i] >= '0' && number[i] <= '9';
    };
    for (std::size_t i = 0; i < number.size(); ++i)
        if (number[i] == '_' && !(is_digit_at(i - 1) && is_digit_at(i + 1))) return false;
    return true;
}

}  // namespace api::codec
