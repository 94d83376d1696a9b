#include "kvstore/mvcc/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "base/file.h"
#include "kvstore/mvcc/level.h"
#include "kvstore/mvcc/system_env.h"

namespace kvstore {
namespace {

namespace fs = std::filesystem;

base::Status status_of(const std::error_code& ec, const std::string& what) {
    if (!ec) return {};
    return base::internal_error(what + ": " + ec.message());
}

void close_to_others(const fs::path& path, std::error_code& ec) {
    constexpr fs::perms kOthers = fs::perms::group_all | fs::perms::others_all;
    if ((fs::status(path, ec).permissions() & kOthers) != fs::perms::none)
        fs::permissions(path, kOthers, fs::perm_options::remove, ec);
}

base::Result<std::vector<std::string>> names_in(const std::string& path, bool of_directories) {
    std::error_code ec;
    std::vector<std::string> out;
    for (fs::directory_iterator it(path, ec), end; !ec && it != end; it.increment(ec))
        if (std::error_code gone; it->is_directory(gone) == of_directories)
            out.push_back(it->path().filename().string());
    if (ec) return status_of(ec, "list " + path).error();
    std::sort(out.begin(), out.end());
    return out;
}

class SystemFiles final : public Files {
  public:
    base::Result<std::string> read(const std::string& path) override {
        return base::read_file(path);
    }
    base::Status read_into(const std::string& path, std::string* out) override {
        std::error_code ec;
        const std::uintmax_t bytes = fs::file_size(path, ec);
        if (ec) return status_of(ec, "read " + path);
        leveldb::SequentialFile* opened = nullptr;
        auto status = system_env().NewSequentialFile(path, &opened);
        const std::unique_ptr<leveldb::SequentialFile> file(opened);
        out->resize(bytes);
        leveldb::Slice got;
        if (status.ok()) status = file->Read(bytes, &got, out->data());
        out->resize(got.size());
        return status.ok() ? base::Status() : to_error(status, "read");
    }
    base::Status write_atomic(const std::string& path, std::string_view content) override {
        return base::write_file_atomic(path, content, 0600);
    }
    base::Status make_directories(const std::string& path) override {
        TRY_VOID(base::make_directories(path, 0700));
        std::error_code ec;
        close_to_others(path, ec);
        if (ec) return status_of(ec, "restrict " + path + " to its owner");
        // The directory already shields these, so a failure exposes nothing.
        for (fs::recursive_directory_iterator it(path, ec), end; !ec && it != end; it.increment(ec))
            if (std::error_code ignored; !it->is_symlink(ignored)) close_to_others(*it, ignored);
        return {};
    }
    base::Result<std::vector<std::string>> directories_in(const std::string& path) override {
        return names_in(path, /*of_directories=*/true);
    }
    base::Result<std::vector<std::string>> files_in(const std::string& path) override {
        return names_in(path, /*of_directories=*/false);
    }
    base::Status link(const std::string& from, const std::string& to) override {
        if (::link(from.c_str(), to.c_str()) == 0) return {};
        return base::errno_error(errno, "link " + from + " to " + to);
    }
    base::Status remove_all(const std::string& path) override {
        std::error_code ec;
        fs::remove_all(path, ec);
        return status_of(ec, "remove " + path);
    }
    base::Status rename(const std::string& from, const std::string& to) override {
        std::error_code ec;
        fs::rename(from, to, ec);
        return status_of(ec, "rename " + from + " to " + to);
    }
    base::Status sync_directory(const std::string& path) override {
        return base::sync_directory(path);
    }
    bool exists(const std::string& path) override { return ::access(path.c_str(), F_OK) == 0; }
    base::DiskSpace space(const std::string& path) override { return base::disk_space(path); }
    base::Status reserve(const std::string& path, std::uint64_t bytes) override {
        const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
        if (fd < 0) return base::errno_error(errno, "create " + path);
        // Where that cannot be had at once it is not worth writing so much.
        const bool made = ::fallocate(fd, 0, 0, static_cast<off_t>(bytes)) == 0;
        const int error = errno;
        ::close(fd);
        if (made) return {};
        ::unlink(path.c_str());
        return base::errno_error(error, "reserve " + path);
    }
};

}  // namespace

Files& Files::of_system() {
    static SystemFiles files;
    return files;
}

}  // namespace kvstore
