#include "kvstore/backup/snapshot_series.h"

#include <fcntl.h>
#include <fmt/chrono.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/file.h"

namespace kvstore {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view kTime = "20261231T235900Z";
constexpr std::string_view kEnd = ".db";
constexpr std::size_t kPiece = 1 << 20;

base::Status copy(const SnapshotExport::File& from, int to, const std::string& path) {
    for (std::uint64_t at = 0; at < from.bytes;) {
        TRY(const std::string piece,
            from.file->read(at, std::min<std::uint64_t>(kPiece, from.bytes - at)));
        TRY_VOID(base::write_all(to, piece, path));
        at += piece.size();
    }
    return ::fsync(to) == 0 ? base::Status() : base::errno_error(errno, "sync " + path);
}

}  // namespace

std::vector<std::string> SnapshotSeries::files() const {
    std::vector<std::string> out;
    std::error_code ec;
    for (const auto& entry : fs::directory_iterator(options_.directory, ec)) {
        const std::string file = entry.path().filename();
        const std::string begin = options_.name + "-";
        if (file.size() == begin.size() + kTime.size() + kEnd.size() && file.starts_with(begin) &&
            file.ends_with(kEnd))
            out.push_back(entry.path());
    }
    std::sort(out.begin(), out.end());
    return out;
}

base::Result<std::string> SnapshotSeries::add(SnapshotExport& store,
                                              std::chrono::system_clock::time_point now,
                                              const std::stop_token& stop) const {
    TRY_VOID(base::make_directories(options_.directory, 0700));
    const std::string path =
        fmt::format("{}/{}-{:%Y%m%dT%H%M%SZ}{}", options_.directory, options_.name,
                    fmt::gmtime(std::chrono::system_clock::to_time_t(now)), kEnd);
    const std::string part = path + ".part";
    TRY(const SnapshotExport::File exported, store.write(options_.directory, stop));
    // A file that is already there would keep its owner and its mode.
    ::unlink(part.c_str());
    const int fd = ::open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return base::errno_error(errno, "create " + part);
    auto copied = copy(exported, fd, part);
    ::close(fd);
    if (copied && ::rename(part.c_str(), path.c_str()) != 0)
        copied = base::errno_error(errno, "rename " + part);
    if (!copied) {
        ::unlink(part.c_str());
        return copied.error();
    }
    TRY_VOID(base::sync_directory(options_.directory));
    if (options_.keep == 0) return path;
    // The directory outlives a cluster, and may hold the only copies of an earlier one's data.
    TRY(const SnapshotOrigin own, SnapshotOrigin::read(path));
    auto all = files();
    std::erase_if(all, [&](const std::string& file) {
        const auto origin = SnapshotOrigin::read(file);
        return !origin || origin->cluster != own.cluster;
    });
    for (std::size_t i = 0; i + options_.keep < all.size(); ++i)
        ::unlink(all[i].c_str());
    return path;
}

}  // namespace kvstore
