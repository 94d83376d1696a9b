#pragma once
// What the YAML reader and writer must agree on. Pure; any thread.

#include <string_view>

namespace api::codec {

// Whether a plain scalar with this text is a string, and not a null, a boolean or a number.
bool resolves_to_string(std::string_view text);

}  // namespace api::codec
