#pragma once
// Several calls at once. On a loop.

#include <vector>

#include "base/coro.h"

namespace api {

// How many writes a loop over many objects has under way at a time.
inline constexpr std::size_t kWritesAtOnce = 64;

// Runs all of them side by side on the caller's loop and waits for the last; answers in the order
// of `tasks`.
base::Awaitable<std::vector<base::Status>> run_all(std::vector<base::Task<void>> tasks);

}  // namespace api
