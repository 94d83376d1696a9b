#include "base/memory.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <sstream>

#include "base/virtual_time.h"

// jemalloc's, if the program is linked with it.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);
extern "C" [[gnu::weak]] void* mallocx(std::size_t, int);

namespace base {
namespace {

const auto kPageBytes = static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));

// jemalloc may be loaded while another allocator, such as a preloaded one, provides free().
bool jemalloc_provides_free() {
    const auto library_of = [](const char* symbol) {
        Dl_info info{};
        return ::dladdr(::dlsym(RTLD_DEFAULT, symbol), &info) != 0 ? info.dli_fbase : nullptr;
    };
    return mallocx != nullptr && library_of("free") != nullptr &&
           library_of("free") == library_of("mallocx");
}

// The flags of mallocx() for a new arena, without the thread's cache; 0 if there is none.
int flags_of_new_arena() {
    unsigned arena = 0;
    std::size_t size = sizeof arena;
    if (!jemalloc_provides_free() || mallctl("arenas.create", &arena, &size, nullptr, 0) != 0)
        return 0;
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
    std::size_t size = 0;
    std::size_t resident = 0;
    std::size_t shared = 0;
    std::istringstream(text.data()) >> size >> resident >> shared;
    return (resident - std::min(shared, resident)) * kPageBytes;
}

void* allocate_sparse(std::size_t bytes) {
    static const int kFlags = flags_of_new_arena();
    return kFlags != 0 && bytes > 0 ? mallocx(bytes, kFlags) : std::malloc(bytes);
}

void release_free_memory() {
    if (mallctl != nullptr)
        mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);  // 4096 means all arenas
    else
        ::malloc_trim(0);
}

}  // namespace base
