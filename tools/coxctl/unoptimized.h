#pragma once
// What a measurement says of a build that distorts it.

#include <string_view>

namespace tools {

// Whether the including file is optimized. tools/dev up optimizes only the datastore's path.
#ifdef __OPTIMIZE__
constexpr bool kIsFileOptimized = true;
#else
constexpr bool kIsFileOptimized = false;
#endif

inline constexpr std::string_view kUnoptimizedNote =
    "These figures include code that is not optimized. The build of tools/dev build is several "
    "times faster.";

}  // namespace tools
