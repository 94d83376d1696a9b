#pragma once
// A cap on the growth of the heap, for targets that fail on amplification. It needs ASan. Any
// thread.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "base/check.h"

// From <sanitizer/allocator_interface.h>, which the linter's Clang does not have.
// NOLINTBEGIN(clang-diagnostic-reserved-identifier)
extern "C" {
int __sanitizer_get_ownership(const volatile void* block);
std::size_t __sanitizer_get_allocated_size(const volatile void* block);
int __sanitizer_install_malloc_and_free_hooks(void (*on_malloc)(const volatile void*, std::size_t),
                                              void (*on_free)(const volatile void*));
}
// NOLINTEND(clang-diagnostic-reserved-identifier)

namespace fuzz {

inline constexpr std::int64_t kUnlimited = std::numeric_limits<std::int64_t>::max() / 2;

// What the current request may still allocate.
inline std::atomic<std::int64_t> bytes_left = kUnlimited;

inline void on_allocation(const volatile void* /*block*/, std::size_t size) {
    bytes_left -= static_cast<std::int64_t>(size);
    if (bytes_left >= 0) return;
    bytes_left = kUnlimited;
    CHECK(false, "amplification: the request exceeds its share of memory");
}

inline void on_free(const volatile void* block) {
    if (__sanitizer_get_ownership(block) != 0)
        bytes_left += static_cast<std::int64_t>(__sanitizer_get_allocated_size(block));
}

// Call it once. From then on, the allocation that exceeds bytes_left ends the process.
inline void watch_heap() {
    __sanitizer_install_malloc_and_free_hooks(on_allocation, on_free);
}

}  // namespace fuzz
