#pragma once
// The memory of this process. Any thread.

#include <atomic>
#include <cstddef>

namespace base {

// Resident anonymous memory. Mapped files are left out, because the kernel can reclaim them. 0 if
// /proc is not mounted.
std::size_t anonymous_memory_bytes();
// The same for another process. 0 if it has ended.
std::size_t anonymous_memory_bytes(int pid);

// The resident anonymous memory of the child processes, as their supervisor last measured it.
inline std::atomic<std::size_t> g_child_memory_bytes{0};

// Whether jemalloc provides malloc() and free().
bool uses_jemalloc();

// As malloc(), for a buffer of which usually only the first page is touched. Such buffers get
// address ranges of their own, since their gaps would keep the rest of the heap from being moved
// into huge pages (base/huge_pages.h). Release it with free() or realloc().
void* allocate_sparse(std::size_t bytes);

// Has the allocator return its unused pages to the kernel. May take tens of milliseconds.
void release_free_memory();

}  // namespace base
