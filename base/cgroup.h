#pragma once
// How much of the machine this process may use. The lowest limit of its cgroup and that group's
// ancestors counts, in both cgroup versions. `root` is a prefix for /proc and /sys. Any thread.

#include <cstddef>
#include <string>

namespace base {

// The machine's memory, or the lowest limit of the cgroups, RLIMIT_DATA and RLIMIT_AS if that is
// less.
std::size_t available_memory_bytes(const std::string& root = {});

// The CPUs in the affinity mask, or the CPU quota, rounded up, if that is less. At least 1.
std::size_t available_cores(const std::string& root = {});

}  // namespace base
