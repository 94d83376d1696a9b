#pragma once
// The values of `format` that the API server checks, as kube-openapi's strfmt. Pure; any thread.

#include <string_view>

namespace api {

// Whether `format` means something for values of `type` ("" counts as "string").
bool is_checked_format(std::string_view type, std::string_view format);

// Whether the text is what `format` (one that is checked for strings) says.
bool has_format(std::string_view format, std::string_view text);

}  // namespace api
