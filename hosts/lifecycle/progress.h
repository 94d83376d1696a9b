#pragma once
// Progress messages of long operations on a host.

#include <fmt/format.h>

#include <utility>

namespace tools {

// Prints one line to standard error, which keeps standard output free for the command's result.
template <class... Args>
void say(fmt::format_string<Args...> text, Args&&... args) {
    fmt::print(stderr, "{}\n", fmt::format(text, std::forward<Args>(args)...));
}

}  // namespace tools
