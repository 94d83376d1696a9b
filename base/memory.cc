#include "base/memory.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <sstream>

#include "base/file.h"
#include "base/virtual_time.h"

// jemalloc's, if the program is linked with it.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);
extern "C" [[gnu::weak]] void* mallocx(std::size_t, int);
// Weak, so that it does not pull glibc's allocator into a static program.
extern "C" [[gnu::weak]] int malloc_trim(std::size_t) noexcept;

namespace base {
namespace {

const auto kPageBytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));

std::size_t anonymous_bytes_in(const char* statm) {
    std::size_t size = 0;
    std::size_t resident = 0;
    std::size_t shared = 0;
    std::istringstream(statm) >> size >> resident >> shared;
    return (resident - std::min(shared, resident)) * kPageBytes;
}

// The flags of mallocx() for a new arena, without the thread's cache; 0 if there is none.
int flags_of_new_arena() {
    unsigned arena = 0;
    std::size_t size = sizeof arena;
    if (!uses_jemalloc() || mallctl("arenas.create", &arena, &size, nullptr, 0) != 0) return 0;
    return static_cast<int>(arena + 1) << 20 | 1 << 8;  // MALLOCX_ARENA, MALLOCX_TCACHE_NONE
}

}  // namespace

std::size_t anonymous_memory_bytes() {
    // A simulation must not depend on the machine.
    if (in_virtual_time()) return 0;
    // It stays open, so that it can be read when clients have used up all descriptors.
    static const int kStatm = ::open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    std::array<char, 128> text{};
    if (::pread(kStatm, text.data(), text.size() - 1, 0) <= 0) return 0;
    return anonymous_bytes_in(text.data());
}

std::size_t anonymous_memory_bytes(int pid) {
    const auto statm = read_file("/proc/" + std::to_string(pid) + "/statm");
    return statm ? anonymous_bytes_in(statm->c_str()) : 0;
}

// jemalloc may be linked while another allocator, such as a preloaded one, serves the program.
bool uses_jemalloc() {
    const auto allocated = [] {
        std::uint64_t bytes = 0;
        std::size_t size = sizeof bytes;
        if (mallctl != nullptr) mallctl("thread.allocated", &bytes, &size, nullptr, 0);
        return bytes;
    };
    const std::uint64_t before = allocated();
    void* volatile block = std::malloc(1);
    std::free(block);
    return allocated() != before;
}

void* allocate_sparse(std::size_t bytes) {
    static const int kFlags = flags_of_new_arena();
    return kFlags != 0 && bytes > 0 ? mallocx(bytes, kFlags) : std::malloc(bytes);
}

void release_free_memory() {
    if (mallctl != nullptr)
        mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);  // 4096 means all arenas
    else if (::malloc_trim != nullptr)
        ::malloc_trim(0);
}

}  // namespace base
