#include "base/huge_pages.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <memory>
#include <sstream>
#include <thread>
#include <utility>
#include <vector>

#include "base/account.h"
#include "base/file.h"
#include "base/memory.h"
#include "base/thread.h"

namespace base {
namespace {

constexpr int kMadviseCollapse = 25;            // MADV_COLLAPSE, which glibc 2.36 lacks
constexpr std::uint64_t kPresent = 1ULL << 63;  // in an entry of the page map

void collapse_heap_and_code() {
    const auto maps = read_file("/proc/self/maps");
    std::istringstream lines(maps ? *maps : "");
    for (std::string line; std::getline(lines, line);) {
        void* begin = nullptr;
        void* end = nullptr;
        if (std::sscanf(line.c_str(), "%p-%p", &begin, &end) != 2) continue;
        const std::size_t bytes = static_cast<char*>(end) - static_cast<char*>(begin);
        if (line.find(" rw-p 00000000 00:00 0") != std::string::npos)
            collapse_resident_blocks(begin, bytes);
        else if (line.find(" r-xp ") != std::string::npos)
            ::madvise(begin, bytes, kMadviseCollapse);
    }
}

[[noreturn]] void tend_heap(bool may_collapse) {
    constexpr double kBusyCores = 0.1;
    constexpr double kOwnShare = 0.02;
    constexpr double kLongestPause = 5;
    init_thread("huge-pages");
    std::size_t heap_then = 0;
    for (double before = 0, seconds = 1, cores = 0;;) {
        std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
        const double used = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
        const double own = std::chrono::duration<double>(thread_cpu_time()).count();
        const double cores_then = std::exchange(cores, (used - before) / seconds);
        // jemalloc returns the free pages of a thread's arena only while that thread allocates.
        if (cores_then * kLongestPause >= kBusyCores && cores < cores_then / 2)
            release_free_memory();
        // Starting up takes less than a CPU-second, and does not count as load.
        const bool may_run = may_collapse && cores >= kBusyCores && own < (used - 1) * kOwnShare;
        seconds = used - before >= kBusyCores ? 1 : kLongestPause;
        before = used;
        // A pass reads the whole page map, and finds little unless the heap has grown.
        const std::size_t heap = may_run ? anonymous_memory_bytes() : heap_then;
        heap_then = std::min(heap_then, heap);
        if (heap <= heap_then + heap_then / 16) continue;
        collapse_heap_and_code();
        heap_then = anonymous_memory_bytes();
    }
}

}  // namespace

std::size_t collapse_resident_blocks(void* begin, std::size_t bytes) {
    if (std::align(kHugePageBytes, kHugePageBytes, begin, bytes) == nullptr) return 0;
    // Not mincore(), which systemd's usual system call filter forbids.
    static const int kPageMap = ::open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
    std::vector<std::uint64_t> pages(kHugePageBytes / ::sysconf(_SC_PAGESIZE));
    const ssize_t map_bytes = pages.size() * sizeof(pages[0]);
    std::size_t collapsed = 0;
    for (std::size_t at = 0; at + kHugePageBytes <= bytes; at += kHugePageBytes) {
        char* const block = static_cast<char*>(begin) + at;
        const off_t offset = reinterpret_cast<std::uintptr_t>(block) / kHugePageBytes * map_bytes;
        if (::pread(kPageMap, pages.data(), map_bytes, offset) != map_bytes) break;
        // The kernel fills the gaps, so they bound what the process grows by.
        const auto gaps =
            std::ranges::count_if(pages, [](auto page) { return (page & kPresent) == 0; });
        if (gaps <= std::ssize(pages) / 8 &&
            ::madvise(block, kHugePageBytes, kMadviseCollapse) == 0)
            ++collapsed;
    }
    return collapsed;
}

void use_huge_pages_when_busy() {
    // MADV_COLLAPSE itself ignores this setting.
    const auto setting = read_file("/sys/kernel/mm/transparent_hugepage/enabled");
    const bool may_collapse = setting && setting->find("[never]") == std::string::npos;
    if (uses_jemalloc()) std::thread(tend_heap, may_collapse).detach();
}

}  // namespace base
