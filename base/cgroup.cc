#include "base/cgroup.h"

#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <vector>

namespace base {
namespace {

// The directories of this process's cgroups and their ancestors that may limit `controller`.
std::vector<std::filesystem::path> cgroup_directories(const std::string& root,
                                                      const std::string& controller) {
    std::vector<std::filesystem::path> out;
    std::ifstream groups(root + "/proc/self/cgroup");
    // Each line is id:controllers:path. Version 2 names no controllers.
    for (std::string id, controllers, group; std::getline(groups, id, ':') &&
                                             std::getline(groups, controllers, ':') &&
                                             std::getline(groups, group);) {
        std::filesystem::path directory = root + "/sys/fs/cgroup";
        if (("," + controllers + ",").find("," + controller + ",") != std::string::npos)
            directory /= controller;
        else if (!controllers.empty())
            continue;
        out.push_back(directory);
        for (const auto& name : std::filesystem::path(group).relative_path())
            out.push_back(directory /= name);
    }
    return out;
}

}  // namespace

std::size_t available_memory_bytes(const std::string& root) {
    auto out = static_cast<std::size_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
    for (const auto& directory : cgroup_directories(root, "memory"))
        for (const char* name : {"memory.max", "memory.limit_in_bytes"})
            if (std::size_t limit = 0; std::ifstream(directory / name) >> limit)
                out = std::min(out, limit);
    for (const auto resource : {RLIMIT_DATA, RLIMIT_AS})
        if (rlimit limit{}; ::getrlimit(resource, &limit) == 0)
            out = std::min<std::size_t>(out, limit.rlim_cur);
    return out;
}

std::size_t available_cores(const std::string& root) {
    cpu_set_t mask{};
    std::int64_t out = ::sched_getaffinity(0, sizeof mask, &mask) == 0
                           ? CPU_COUNT(&mask)
                           : ::sysconf(_SC_NPROCESSORS_ONLN);
    for (const auto& directory : cgroup_directories(root, "cpu")) {
        // No quota is "max" in version 2, and -1 in version 1.
        std::int64_t quota_us = 0;
        std::int64_t period_us = 0;
        if (!(std::ifstream(directory / "cpu.max") >> quota_us >> period_us)) {
            std::ifstream(directory / "cpu.cfs_quota_us") >> quota_us;
            std::ifstream(directory / "cpu.cfs_period_us") >> period_us;
        }
        if (quota_us > 0 && period_us > 0) out = std::min(out, (quota_us - 1) / period_us + 1);
    }
    return static_cast<std::size_t>(std::max<std::int64_t>(out, 1));
}

}  // namespace base
