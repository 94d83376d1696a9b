#include "base/huge_pages.h"

#include <gtest/gtest.h>
#include <sys/mman.h>

#include <algorithm>
#include <memory>

namespace base {
namespace {

TEST(HugePages, OnlyResidentBlocksAreConvertedAndKeepTheirContent) {
    constexpr std::size_t kBytes = 3 * kHugePageBytes;
    void* const mapping =
        mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT_NE(mapping, MAP_FAILED);
    void* aligned = mapping;
    std::size_t room = kBytes;
    auto* full = static_cast<char*>(std::align(kHugePageBytes, kHugePageBytes, aligned, room));
    char* const gap = full + kHugePageBytes * 3 / 2;
    std::fill_n(full, 2 * kHugePageBytes, 'x');
    ASSERT_EQ(madvise(gap, kHugePageBytes / 2, MADV_DONTNEED), 0);

    const std::size_t converted = collapse_resident_blocks(mapping, kBytes);
    EXPECT_EQ(std::count(full, gap, 'x'), gap - full);
    munmap(mapping, kBytes);
    if (converted == 0) GTEST_SKIP() << "the kernel has no huge page to give";
    EXPECT_EQ(converted, 1U);
}

}  // namespace
}  // namespace base
