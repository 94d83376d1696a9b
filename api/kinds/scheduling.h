#pragma once
// The priority classes that every cluster has, and whose names and values nobody else may use.

#include <cstdint>
#include <string>
#include <vector>

namespace kinds {

struct SystemPriority {
    std::string name;
    std::int32_t value = 0;
    std::string description;
};
const std::vector<SystemPriority>& system_priorities();

}  // namespace kinds
