#include "kvstore/mvcc/system_env.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>

#include "base/file.h"
#include "base/sync.h"

namespace kvstore {
namespace {

using leveldb::Slice;
using leveldb::Status;

constexpr std::string_view kFull = "no space left on the disk";
constexpr std::size_t kBuffered = 64 << 10;

Status failed(const std::string& name, int error) {
    if (error == ENOENT) return Status::NotFound(name, std::strerror(error));
    if (error == ENOSPC || error == EDQUOT) return disk_is_full(name);
    return Status::IOError(name, std::strerror(error));
}

// What the disk cannot give back is lost.
Status unreadable(const std::string& name, int error) {
    if (error != EIO) return failed(name, error);
    return Status::Corruption(name, std::string("read failed: ") + std::strerror(error));
}

class Reader final : public leveldb::SequentialFile, public leveldb::RandomAccessFile {
  public:
    Reader(std::string name, int fd) : name_(std::move(name)), fd_(fd) {}
    ~Reader() override { ::close(fd_); }
    Reader(const Reader&) = delete;
    Reader& operator=(const Reader&) = delete;

    Status Read(std::uint64_t offset, std::size_t n, Slice* out, char* scratch) const override {
        std::size_t got = 0;
        Status status;
        while (got < n) {
            const ssize_t more =
                ::pread(fd_, scratch + got, n - got, static_cast<off_t>(offset + got));
            if (more < 0 && errno == EINTR) continue;
            if (more < 0) status = unreadable(name_, errno);
            if (more <= 0) break;
            got += static_cast<std::size_t>(more);
        }
        *out = Slice(scratch, status.ok() ? got : 0);
        return status;
    }
    Status Read(std::size_t n, Slice* out, char* scratch) override {
        Status status = Read(at_, n, out, scratch);
        at_ += out->size();
        return status;
    }
    Status Skip(std::uint64_t n) override {
        at_ += n;
        return {};
    }

  private:
    const std::string name_;
    const int fd_;
    std::uint64_t at_ = 0;
};

class Writer final : public leveldb::WritableFile {
  public:
    Writer(std::string name, int fd) : name_(std::move(name)), fd_(fd) {}
    ~Writer() override {
        if (fd_ >= 0) ::close(fd_);
    }
    Writer(const Writer&) = delete;
    Writer& operator=(const Writer&) = delete;

    Status Append(const Slice& data) override {
        if (buffer_.size() >= kBuffered)
            if (auto status = Flush(); !status.ok()) return status;
        buffer_.append(data.data(), data.size());
        return {};
    }
    Status Flush() override {
        std::size_t done = 0;
        Status status;
        while (done < buffer_.size()) {
            const ssize_t n = ::write(fd_, buffer_.data() + done, buffer_.size() - done);
            if (n < 0 && errno == EINTR) continue;
            if (n < 0) {
                status = failed(name_, errno);
                break;
            }
            done += static_cast<std::size_t>(n);
        }
        buffer_.erase(0, done);
        return status;
    }
    Status Sync() override {
        if (auto status = Flush(); !status.ok()) return status;
        // A catalogue that is durable must not name tables that are not in the directory.
        if (name_.find("/MANIFEST-") != std::string::npos)
            if (const auto synced = base::sync_directory(name_.substr(0, name_.rfind('/')));
                !synced)
                return Status::IOError(name_, synced.error().message);
        // Whatever it says: the pages count as written from now on, so it is no use to try again.
        if (base::sync_data(fd_) == 0) return {};
        return Status::IOError(name_, std::string("sync: ") + std::strerror(errno));
    }
    Status Close() override {
        if (auto status = Flush(); !status.ok()) return status;
        const int fd = std::exchange(fd_, -1);
        return fd < 0 || ::close(fd) == 0 ? Status() : Status::IOError(name_, std::strerror(errno));
    }

  private:
    const std::string name_;
    int fd_;
    std::string buffer_;
};

class SystemEnv final : public leveldb::EnvWrapper {
  public:
    SystemEnv() : EnvWrapper(leveldb::Env::Default()) {}

    Status NewSequentialFile(const std::string& name, leveldb::SequentialFile** out) override {
        return open<Reader>(name, O_RDONLY, out);
    }
    Status NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** out) override {
        return open<Reader>(name, O_RDONLY, out);
    }
    Status NewWritableFile(const std::string& name, leveldb::WritableFile** out) override {
        return open<Writer>(name, O_WRONLY | O_CREAT | O_TRUNC, out);
    }
    Status NewAppendableFile(const std::string& name, leveldb::WritableFile** out) override {
        return open<Writer>(name, O_WRONLY | O_CREAT | O_APPEND, out);
    }
    Status CreateDir(const std::string& name) override {
        return ::mkdir(name.c_str(), 0700) == 0 ? Status() : failed(name, errno);
    }
    // LevelDB would create these two files with the mode 0644.
    Status LockFile(const std::string& name, leveldb::FileLock** out) override {
        create_private(name);
        return target()->LockFile(name, out);
    }
    Status NewLogger(const std::string& name, leveldb::Logger** out) override {
        create_private(name);
        return target()->NewLogger(name, out);
    }

  private:
    // Unlike open() and close(), it does not release a lock that this process holds on the file.
    static void create_private(const std::string& name) {
        ::mknod(name.c_str(), S_IFREG | 0600, 0);
    }

    template <class Made, class File>
    static Status open(const std::string& name, int flags, File** out) {
        *out = nullptr;
        const int fd = ::open(name.c_str(), flags | O_CLOEXEC, 0600);
        if (fd < 0) return failed(name, errno);
        *out = new Made(name, fd);
        return {};
    }
};

}  // namespace

leveldb::Env& system_env() {
    // Never destroyed: LevelDB's thread has no end.
    static auto* const env = new SystemEnv;
    return *env;
}

Status disk_is_full(const std::string& file) {
    return Status::IOError(file, Slice(kFull.data(), kFull.size()));
}

bool is_disk_full(const Status& status) {
    return status.IsIOError() && status.ToString().ends_with(kFull);
}

}  // namespace kvstore
