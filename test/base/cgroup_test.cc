#include "base/cgroup.h"

#include <gtest/gtest.h>
#include <sched.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <thread>

#include "base/random.h"

namespace base {
namespace {

class Cgroup : public testing::Test {
  protected:
    void SetUp() override {
        write("proc/self/cgroup",
              "4:memory:/old\n3:cpu,cpuacct:/old\n2:cpuset:/set\n0::/system.slice/a:b.service\n");
    }
    void TearDown() override { std::filesystem::remove_all(root_); }
    void write(const char* path, const char* text) const {
        std::filesystem::create_directories((root_ / path).parent_path());
        std::ofstream(root_ / path) << text;
    }

    const std::filesystem::path root_ = testing::TempDir() + random_uuid();
};

TEST_F(Cgroup, TheLowestMemoryLimitCounts) {
    const std::size_t machine = available_memory_bytes(root_);
    write("sys/fs/cgroup/system.slice/a:b.service/memory.max", "max\n");
    EXPECT_EQ(available_memory_bytes(root_), machine);
    write("sys/fs/cgroup/system.slice/memory.max", "3000\n");
    EXPECT_EQ(available_memory_bytes(root_), 3000U);
    write("sys/fs/cgroup/memory/memory.limit_in_bytes", "2000\n");
    EXPECT_EQ(available_memory_bytes(root_), 2000U);
}

TEST_F(Cgroup, TheLowestCpuQuotaCountsAndIsRoundedUp) {
    const std::size_t machine = available_cores(root_);
    write("sys/fs/cgroup/system.slice/a:b.service/cpu.max", "max 100000\n");
    write("sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "-1\n");
    write("sys/fs/cgroup/cpu/old/cpu.cfs_period_us", "100000\n");
    write("sys/fs/cgroup/cpu/set/cpu.max", "1 100000\n");
    EXPECT_EQ(available_cores(root_), machine);
    write("sys/fs/cgroup/system.slice/cpu.max", "110000 100000\n");
    EXPECT_EQ(available_cores(root_), std::min<std::size_t>(machine, 2));
    write("sys/fs/cgroup/system.slice/cpu.max", "100000 100000\n");
    EXPECT_EQ(available_cores(root_), 1U);
    write("sys/fs/cgroup/system.slice/cpu.max", "max 100000\n");
    write("sys/fs/cgroup/cpu/old/cpu.cfs_quota_us", "5000\n");
    EXPECT_EQ(available_cores(root_), 1U);
}

TEST_F(Cgroup, TheAffinityMaskLimitsTheCores) {
    std::thread([this] {
        cpu_set_t mask{};
        CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &mask);
        ASSERT_EQ(::sched_setaffinity(0, sizeof mask, &mask), 0);
        EXPECT_EQ(available_cores(root_), 1U);
    }).join();
}

}  // namespace
}  // namespace base
