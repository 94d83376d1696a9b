#include "base/file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdio>
#include <filesystem>

#include "base/random.h"
#include "base/sha256.h"
#include "base/sync.h"

namespace base {
namespace {

class Fd {
  public:
    explicit Fd(int fd) : fd_(fd) {}
    ~Fd() {
        if (fd_ >= 0) ::close(fd_);
    }
    Fd(const Fd&) = delete;
    Fd& operator=(const Fd&) = delete;
    int get() const { return fd_; }

  private:
    int fd_;
};

}  // namespace

std::size_t max_open_files() {
    static const std::size_t limit = [] {
        struct rlimit files {};
        if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return std::size_t{64};
        files.rlim_cur = files.rlim_max;
        ::setrlimit(RLIMIT_NOFILE, &files);
        ::getrlimit(RLIMIT_NOFILE, &files);
        return std::max<std::size_t>(64, files.rlim_cur);
    }();
    return limit;
}

Status write_all(int fd, std::string_view bytes, const std::string& path) {
    while (!bytes.empty()) {
        const ssize_t n = ::write(fd, bytes.data(), bytes.size());
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno_error(errno, "write " + path);
        bytes.remove_prefix(static_cast<std::size_t>(n));
    }
    return {};
}

Result<Mapping> Mapping::open(const std::string& path) {
    Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat info {};
    if (fd.get() < 0 || ::fstat(fd.get(), &info) != 0) return errno_error(errno, "open " + path);
    if (!S_ISREG(info.st_mode)) return invalid_argument(path + " is not a regular file");
    return of(fd.get(), static_cast<std::size_t>(info.st_size), path);
}

Result<Mapping> Mapping::of(int fd, std::size_t bytes, const std::string& path) {
    if (bytes == 0) return Mapping();
    void* at = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED) return errno_error(errno, "map " + path);
    return Mapping({static_cast<const char*>(at), bytes});
}

Mapping::~Mapping() {
    if (!bytes_.empty()) ::munmap(const_cast<char*>(bytes_.data()), bytes_.size());
}

Result<std::unique_ptr<UnnamedFile>> UnnamedFile::open(const std::string& directory) {
    const std::string path = directory + "/unnamed-" + random_uuid();
    const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return errno_error(errno, "create " + path);
    ::unlink(path.c_str());
    return std::unique_ptr<UnnamedFile>(new UnnamedFile(fd, "a temporary file in " + directory));
}

UnnamedFile::~UnnamedFile() {
    ::close(fd_);
}

Result<std::string> UnnamedFile::read(std::uint64_t at, std::size_t bytes) const {
    std::string out(bytes, '\0');
    for (std::size_t got = 0; got < bytes;) {
        const ssize_t n = ::pread(fd_, out.data() + got, bytes - got, static_cast<off_t>(at + got));
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno_error(errno, "read " + path_);
        if (n == 0) return data_loss(path_ + " was truncated while it was being read");
        got += static_cast<std::size_t>(n);
    }
    return out;
}

// A name in Linux's abstract socket namespace: it is gone with the process, and no file is left.
Result<std::unique_ptr<PlaceInUse>> PlaceInUse::claim(const std::string& path) {
    std::error_code failed;
    std::filesystem::path place = std::filesystem::absolute(path, failed).lexically_normal();
    if (!place.has_filename()) place = place.parent_path();
    struct stat parent {};
    // Processes in containers may have the same names for other places.
    if (failed || ::stat(place.parent_path().c_str(), &parent) != 0)
        return errno_error(failed ? failed.value() : errno, "find " + path);
    const std::string name =
        sha256("coxswain " + std::to_string(parent.st_dev) + " " + std::to_string(parent.st_ino) +
               " " + place.filename().string());
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::copy(name.begin(), name.end(), address.sun_path + 1);
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
    if (::bind(fd, reinterpret_cast<const sockaddr*>(&address), size) != 0 && errno == EADDRINUSE) {
        ::close(fd);
        return unavailable(path + " is in use by another process; wait until that process exits");
    }
    return std::unique_ptr<PlaceInUse>(new PlaceInUse(fd));
}

PlaceInUse::~PlaceInUse() {
    if (fd_ >= 0) ::close(fd_);
}

Status sync_directory(const std::string& path) {
    const std::string name = path.empty() ? "." : path;
    Fd fd(::open(name.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (fd.get() < 0) return errno_error(errno, "open " + name);
    if (sync_file(fd.get()) != 0) return errno_error(errno, "fsync " + name);
    return {};
}

Result<std::string> read_file(const std::string& path) {
    Fd fd(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (fd.get() < 0) return errno_error(errno, "open " + path);
    std::string content;
    char buffer[65536];
    for (;;) {
        const ssize_t n = ::read(fd.get(), buffer, sizeof buffer);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return errno_error(errno, "read " + path);
        if (n == 0) return content;
        content.append(buffer, static_cast<std::size_t>(n));
    }
}

// A crash in write_file_atomic() leaves a temporary file, which may hold a key.
static void remove_stale_temporaries(const std::filesystem::path& path) {
    namespace fs = std::filesystem;
    const std::string prefix = path.filename().string() + ".";
    // A younger one may be another writer's.
    const auto before = fs::file_time_type::clock::now() - std::chrono::minutes(10);
    std::error_code ec;
    for (fs::directory_iterator it(("." / path).parent_path(), ec), end; it != end;
         it.increment(ec)) {
        const std::string name = it->path().filename();
        const std::size_t suffix = prefix.size() + 8;
        if (name.starts_with(prefix) &&
            name.find_first_not_of("0123456789abcdef", prefix.size()) == suffix &&
            name.substr(suffix) == ".tmp" && it->last_write_time(ec) < before)
            ::unlink(it->path().c_str());
    }
}

Status write_file_atomic(const std::string& path, std::string_view content, unsigned mode) {
    remove_stale_temporaries(path);
    // Unique, because coxctl and the server may replace the same file at the same time.
    const std::string temporary = path + "." + random_uuid().substr(0, 8) + ".tmp";
    const Fd fd(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
    if (fd.get() < 0) return errno_error(errno, "create " + path);
    Status done = write_all(fd.get(), content, path);
    if (done && sync_file(fd.get()) != 0) done = errno_error(errno, "fsync " + path);
    if (done && ::rename(temporary.c_str(), path.c_str()) != 0)
        done = errno_error(errno, "replace " + path);
    if (!done) {
        ::unlink(temporary.c_str());
        return done;
    }
    return sync_directory(std::filesystem::path(path).parent_path());
}

Status make_directories(const std::string& path, unsigned mode) {
    std::error_code ec;
    if (std::filesystem::is_directory(path, ec)) return {};
    std::filesystem::create_directories(path, ec);
    if (ec) return errno_error(ec.value(), "mkdir " + path);
    if (::chmod(path.c_str(), mode) != 0) return errno_error(errno, "chmod " + path);
    return {};
}

DiskSpace disk_space(const std::string& path) {
    struct statvfs info {};
    if (::statvfs(path.c_str(), &info) != 0 || info.f_blocks == 0) return {};
    const std::uint64_t unit = info.f_frsize;
    return {info.f_bavail * unit, info.f_blocks * unit};
}

}  // namespace base
