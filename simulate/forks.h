#pragma once
// Runs tasks on all cores, each in a copy of this process. A copy starts from the caller's state,
// such as a cluster that has warmed up, and cannot change it. The process must have one thread.

#include <boost/json/value.hpp>
#include <functional>

#include "base/result.h"

namespace simulate {

// Returns the results of task(0) to task(count - 1) in that order, or the first error that occurs.
// `on_done` gets the number of finished tasks. No copy outlives the call or the process.
base::Result<boost::json::array> run_forked(
    std::size_t count, const std::function<base::Result<boost::json::object>(std::size_t)>& task,
    const std::function<void(std::size_t)>& on_done);

}  // namespace simulate
