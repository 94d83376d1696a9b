#pragma once
// The values of the flags that configure admission plugins and Service allocation.

#include <cstdint>
#include <string>

namespace apiserver {

struct AdmissionOptions {
    std::string config_file;
    std::string node_port_range = "30000-32767";
    std::int64_t not_ready_toleration_seconds = 300;
    std::int64_t unreachable_toleration_seconds = 300;
    bool allow_privileged = true;
};

}  // namespace apiserver
