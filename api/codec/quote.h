#pragma once
// Quoting for error messages and generated configuration files. Pure.

#include <string>
#include <string_view>

namespace api {

// Returns `text` as a JSON string literal, which is also a valid double-quoted YAML scalar.
std::string json_quote(std::string_view text);

}  // namespace api
