#pragma once
// The values that shell completion offers from the cluster itself: the names of members, and of the
// runbook's pages. Blocking; main thread.

#include <string>
#include <vector>

#include "tools/describe.h"

namespace tools {

// It only reads, and never prompts. It returns nothing for another flag or argument, or if the
// cluster does not respond. Call it at most once, and instead of parsing the command line.
std::vector<std::string> complete_from_cluster(const OpenValue& value);

}  // namespace tools
