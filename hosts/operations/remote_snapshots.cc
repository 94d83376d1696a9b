#include "hosts/operations/remote_snapshots.h"

#include <boost/algorithm/string/replace.hpp>

#include "base/file.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/system/progress.h"
#include "hosts/system/temporary_directory.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

namespace {

// /tmp may be in memory.
std::string large_files_directory() {
    return variable("TMPDIR", "/var/tmp");
}

base::Status download_snapshot(const std::string& url, S3Options s3, const std::string& directory,
                               int fd) {
    const std::string name = url.substr(url.rfind('/') + 1);
    s3.url = url.substr(0, url.rfind('/'));
    if (name.empty() || s3.url == "s3:/")
        return base::invalid_argument(url +
                                      " names no snapshot; coxctl snapshot list prints their URLs");
    TRY(const S3Bucket bucket, open_snapshot_bucket(std::move(s3), directory));
    say("downloading {}", url);
    return bucket.download(name, fd);
}

}  // namespace

base::Result<S3Bucket> open_snapshot_bucket(S3Options options, const std::string& directory) {
    const auto host = MasterHost::open(directory);
    if (!host && host.error().code != base::Code::kNotFound) return host.error();
    TRY(const Config config, host ? host->config() : Config());
    const S3Options& own = config.store.snapshot_s3;
    for (const S3Flag& flag : kS3Flags)
        if ((options.*flag.value).empty()) options.*flag.value = own.*flag.value;
    if (options.url.empty()) options.url = own.url;
    if (options.url.empty())
        return base::invalid_argument("this host has no snapshot-s3-url; pass s3://BUCKET/PREFIX");
    options.proxy = config.api.proxy();
    return S3Bucket::open(std::move(options));
}

base::Result<std::string> save_to_bucket(const Target& store, S3Options s3,
                                         const std::string& directory) {
    TRY(const S3Bucket bucket, open_snapshot_bucket(std::move(s3), directory));
    TRY(const TemporaryDirectory scratch, make_temporary_directory(large_files_directory()));
    const std::filesystem::path file = snapshot_path(*scratch, "manual", std::time(nullptr));
    TRY_VOID(save_snapshot(store, file));
    return upload_snapshot(bucket, file, *scratch);
}

base::Status with_local_snapshot(RecoveryOptions options, S3Options s3,
                                 base::Status (*run)(const RecoveryOptions&)) {
    const std::string url = options.file;
    // Without a name, so that a killed command leaves no copy of the cluster's data behind.
    std::unique_ptr<base::UnnamedFile> copy;
    if (url.starts_with("s3://")) {
        TRY(copy, base::UnnamedFile::open(large_files_directory()));
        TRY_VOID(download_snapshot(url, std::move(s3), options.host.directory, copy->fd()));
        options.file = path_of(*copy);
    }
    if (url.ends_with(".gz")) {
        TRY(auto plain, in_context(decompressed(options.file, large_files_directory()), url));
        copy = std::move(plain);
        options.file = path_of(*copy);
    }
    base::Status done = run(options);
    if (!done) boost::replace_all(done.error().message, options.file, url);
    return done;
}

}  // namespace tools
