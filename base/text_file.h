#pragma once
// Text as people's editors save it: UTF-8, or UTF-16 with a byte order mark. Any thread.

#include <string>

#include "base/result.h"

namespace base {

// Converts UTF-16, and removes a leading byte order mark. Other text stays as it is.
std::string to_utf8(std::string text);
// read_file(), and then to_utf8(). Blocking.
Result<std::string> read_text(const std::string& path);

}  // namespace base
