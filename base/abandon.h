#pragma once
// Skips the freeing of large caches in a process that is about to exit. Freeing takes about a
// second for each million objects. Any thread.

#include <atomic>
#include <utility>

namespace base {

// Set by main() when it begins to shut down.
inline std::atomic<bool> g_is_exiting = false;

// Destroys `data`, unless the process is exiting. Its destructor must only free memory.
template <class T>
void abandon(T data) {
    if (!g_is_exiting) return;
    struct Abandoned {
        T data;
        const Abandoned* next = nullptr;
    };
    // They stay reachable, for leak checkers.
    static std::atomic<const Abandoned*> all;
    auto* one = new Abandoned{std::move(data)};
    one->next = all.exchange(one);
}

}  // namespace base
