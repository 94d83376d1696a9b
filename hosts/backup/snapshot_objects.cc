#include "hosts/backup/snapshot_objects.h"

#include <fmt/chrono.h>
#include <unistd.h>
#include <zlib.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "base/log.h"
#include "hosts/backup/snapshot_contents.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/backup/snapshot_origin.h"

namespace tools {

namespace {

// zlib reads plain and compressed files alike. `mode` is that of gzopen() for the copy.
base::Result<std::unique_ptr<base::UnnamedFile>> zlib_copy(const std::string& path,
                                                           const std::string& scratch,
                                                           const char* mode) {
    using GzipFile = std::unique_ptr<gzFile_s, int (*)(gzFile)>;
    TRY(auto copy, base::UnnamedFile::open(scratch));
    GzipFile from(::gzopen(path.c_str(), "rbe"), ::gzclose);
    if (!from) return base::errno_error(errno, path);
    GzipFile to(::gzopen(path_of(*copy).c_str(), mode), ::gzclose);
    std::string piece(std::size_t{1} << 20, '\0');
    int size = 0;
    while ((size = ::gzread(from.get(), piece.data(), unsigned(piece.size()))) > 0)
        if (::gzwrite(to.get(), piece.data(), unsigned(size)) != size)
            return base::errno_error(errno, "write in " + scratch);
    if (size < 0 || ::gzclose(from.release()) != Z_OK)
        return base::data_loss("the file is truncated or corrupt");
    if (::gzclose(to.release()) != Z_OK) return base::errno_error(errno, "write in " + scratch);
    return copy;
}

}  // namespace

std::int64_t revision_of(const std::string& name) {
    const std::size_t at = name.rfind("Z-r");
    return at == name.npos ? 0 : std::strtoll(&name[at + 3], nullptr, 10);
}

std::string cluster_prefix(std::uint64_t cluster) {
    return fmt::format("{:016x}-", cluster);
}

std::string cluster_of(const std::string& name) {
    constexpr std::size_t kDigits = 16;
    const std::string file = name.substr(name.rfind('/') + 1);
    return file.find_first_not_of("0123456789abcdef") == kDigits ? file.substr(0, kDigits) : "";
}

base::Result<std::vector<S3Bucket::Object>> list_snapshots(const S3Bucket& bucket,
                                                           const std::string& start) {
    TRY(auto objects, bucket.list(start));
    std::erase_if(objects, [](const auto& object) {
        return !object.name.ends_with(".db") && !object.name.ends_with(".db.gz");
    });
    std::map<std::string, std::string> last_upload;
    for (const auto& object : objects) {
        std::string& last = last_upload[cluster_of(object.name)];
        last = std::max(last, object.modified);
    }
    std::ranges::stable_sort(objects, {}, [&](const S3Bucket::Object& object) {
        return std::tuple(last_upload[cluster_of(object.name)], revision_of(object.name),
                          object.modified);
    });
    return objects;
}

base::Result<std::string> upload_snapshot(const S3Bucket& bucket, const std::string& path,
                                          const std::string& scratch) {
    TRY(const auto summary, verify_snapshot(path));
    std::unique_ptr<base::UnnamedFile> packed;
    if (bucket.compresses()) {
        TRY(packed, zlib_copy(path, scratch, "wbe1"));
    }
    TRY(const auto origin, kvstore::SnapshotOrigin::read(path));
    const std::string name = fmt::format(
        "{}{}-r{}.db{}", origin.cluster == 0 ? "" : cluster_prefix(origin.cluster),
        std::filesystem::path(path).stem().string(), summary.revision, packed ? ".gz" : "");
    TRY(const auto file, base::Mapping::open(packed ? path_of(*packed) : path));
    TRY_VOID(bucket.upload(name, file.bytes()));
    TRY(const auto stored, bucket.list(name));
    if (!stored.empty() && stored.front().bytes == file.bytes().size()) return bucket.url(name);
    // On some servers, a list lags behind.
    if (!stored.empty()) (void)bucket.remove(name);
    return base::data_loss(bucket.url(name) + " is missing or incomplete after its upload");
}

base::Result<std::unique_ptr<base::UnnamedFile>> decompressed(const std::string& path,
                                                              const std::string& scratch) {
    return zlib_copy(path, scratch, "wbeT");
}

std::string path_of(const base::UnnamedFile& file) {
    return fmt::format("/proc/{}/fd/{}", ::getpid(), file.fd());
}

std::string snapshot_path(const std::string& directory, const std::string& member,
                          std::time_t time) {
    return std::filesystem::path(directory) /
           fmt::format("{}-{:%Y%m%dT%H%M%SZ}.db", member, fmt::gmtime(time));
}

void redate_future_snapshots(const std::vector<std::string>& files, const std::string& member,
                             std::time_t now) {
    if (files.empty()) return;
    const std::string directory = std::filesystem::path(files.back()).parent_path();
    if (files.back() <= snapshot_path(directory, member, now)) return;
    // The oldest moves first, so that none replaces another.
    std::time_t latest = now - std::ssize(files);
    for (const std::string& file : files)
        if (const std::string name = snapshot_path(directory, member, latest++);
            file > name && std::rename(file.c_str(), name.c_str()) == 0)
            LOG_WARN("store", "renamed {} to {}, because the clock has gone back", file, name);
}

}  // namespace tools
