#pragma once
// Durations in flags and configuration files.

#include <string>

#include "base/loop.h"
#include "base/result.h"

namespace base {

// Parses "5m", "1h30m" or "0". Values above 100 years are capped. InvalidArgument names `flag`.
Result<Millis> parse_duration(const char* flag, const std::string& text);

}  // namespace base
