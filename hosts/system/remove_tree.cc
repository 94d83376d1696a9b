#include "hosts/system/remove_tree.h"

#include <absl/cleanup/cleanup.h>
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/file.h"

namespace tools {

namespace {

// Unlike the device number, it tells bind mounts apart.
base::Result<std::string> mount_id(int fd) {
    TRY(const std::string info, base::read_file("/proc/self/fdinfo/" + std::to_string(fd)));
    const std::size_t at = info.find("mnt_id:");
    if (at == info.npos) return base::unavailable("the kernel does not report mount IDs");
    return info.substr(at, info.find('\n', at) - at);
}

base::Status remove_at(int parent, const std::filesystem::path& path, const std::string& mount,
                       int depth) {
    constexpr int kMaxDepth = 500;
    const std::string name = path.filename();
    if (::unlinkat(parent, name.c_str(), 0) == 0 || errno == ENOENT) return {};
    if (errno != EISDIR) return base::errno_error(errno, "remove " + path.string());
    if (depth == kMaxDepth) return base::unavailable("directories are nested too deeply to delete");
    DIR* directory = ::fdopendir(
        ::openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (directory == nullptr) return base::unavailable("cannot open " + path.string());
    const absl::Cleanup close = [directory] { ::closedir(directory); };
    TRY(const std::string own, mount_id(::dirfd(directory)));
    if (own != mount) return base::unavailable(path.string() + " is a mount point, and was kept");
    base::Status out;
    while (const dirent* entry = ::readdir(directory)) {
        const std::string_view child = entry->d_name;
        if (child == "." || child == "..") continue;
        base::Status removed = remove_at(::dirfd(directory), path / child, mount, depth + 1);
        if (out) out = std::move(removed);
    }
    if (!out || ::unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0) return out;
    return base::errno_error(errno, "remove " + path.string());
}

}  // namespace

std::vector<std::filesystem::path> entries_of(const std::filesystem::path& directory) {
    std::vector<std::filesystem::path> out;
    std::error_code ec;
    for (std::filesystem::directory_iterator it(directory, ec); it != end(it); it.increment(ec))
        out.push_back(it->path());
    std::ranges::sort(out);
    return out;
}

base::Status remove_tree(const std::filesystem::path& path) {
    const int parent = ::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0)
        return errno == ENOENT ? base::Status() : base::errno_error(errno, path.string());
    const absl::Cleanup close = [parent] { ::close(parent); };
    TRY(const std::string mount, mount_id(parent));
    return remove_at(parent, path, mount, 0);
}

bool is_mount_point(const std::string& path) {
    struct statx info {};
    return ::statx(AT_FDCWD, path.c_str(), 0, 0, &info) == 0 &&
           (info.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

}  // namespace tools
