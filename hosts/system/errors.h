#pragma once
// Additions to base/result.h for commands, whose errors are read by people. Pure.

#include "base/result.h"

namespace tools {

// For a request that is valid, but that the state of the host or the cluster forbids.
inline base::Error failed_precondition(std::string message) {
    return {base::Code::kFailedPrecondition, std::move(message)};
}

// `result`, with "`context`: " before the message of its error, if it has one.
template <class T>
base::Result<T> in_context(base::Result<T> result, std::string_view context) {
    if (!result) return result.error().with_context(context);
    return result;
}

}  // namespace tools
