#pragma once
// Durations in Go's syntax, for objects, flags and configuration files.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/loop.h"
#include "base/result.h"

namespace base {

// In nanoseconds. InvalidArgument in the words of Go's time.ParseDuration.
Result<std::int64_t> parse_go_duration(std::string_view text);

// For a flag, which cannot be negative. Values above 100 years are capped. InvalidArgument names
// `flag`.
Result<Millis> parse_duration(const char* flag, const std::string& text);

}  // namespace base
