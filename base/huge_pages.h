#pragma once
// Transparent huge pages for a busy process. In a virtual machine, TLB misses are a large part of
// the control plane's CPU time. Asking for huge pages at allocation would inflate a small or idle
// process, so only memory that is already resident is converted.

#include <cstddef>

namespace base {

inline constexpr std::size_t kHugePageBytes = 2 << 20;

// Converts each aligned block of kHugePageBytes in the range that is almost entirely resident. The
// content does not change. Returns the number of such blocks that are huge pages now, which is 0
// before Linux 6.1. Any thread; takes about a millisecond for each converted block.
std::size_t collapse_resident_blocks(void* begin, std::size_t bytes);

// Starts a thread that converts the heap and the program's code while the process is busy, for at
// most 2% of the process's CPU time. When a burst of work ends, it returns free pages to the
// kernel, also if the host has disabled huge pages. It inherits the caller's signal mask, and never
// ends. Does nothing without jemalloc, as under a sanitizer.
void use_huge_pages_when_busy();

}  // namespace base
