#include "raft/wal/reserve_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>

namespace raft {
namespace {

// A crash, or a copy that keeps holes, can leave a file that has no blocks.
bool is_allocated(const std::string& path) {
    constexpr std::uint64_t kBlockBytes = 512;
    struct stat info {};
    return ::stat(path.c_str(), &info) == 0 && std::cmp_equal(info.st_size, ReserveFiles::kBytes) &&
           static_cast<std::uint64_t>(info.st_blocks) * kBlockBytes >= ReserveFiles::kBytes;
}

}  // namespace

std::string ReserveFiles::path_of(int number) const {
    return directory_ + "/.reserve-" + std::to_string(number);
}

void ReserveFiles::refill() const {
    for (int number = 0; number < kCount; ++number) {
        const std::string path = path_of(number);
        if (is_allocated(path)) continue;
        const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (fd < 0) return;
        if (::fallocate(fd, 0, 0, kBytes) != 0) ::unlink(path.c_str());
        ::close(fd);
    }
}

bool ReserveFiles::take(const std::string& path) const {
    for (int number = 0; number < kCount; ++number)
        if (is_allocated(path_of(number)) &&
            std::rename(path_of(number).c_str(), path.c_str()) == 0)
            return true;
    return false;
}

}  // namespace raft
