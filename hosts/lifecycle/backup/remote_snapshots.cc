#include "hosts/lifecycle/backup/remote_snapshots.h"

#include <unistd.h>

#include <boost/algorithm/string/replace.hpp>

#include "base/file.h"
#include "hosts/lifecycle/progress.h"

namespace tools {

base::Result<S3Bucket> open_snapshot_bucket(S3Options options, const std::string& directory) {
    const auto host = MasterHost::open(directory);
    if (!host && host.error().code != base::Code::kNotFound) return host.error();
    TRY(const Spec settings, host ? host->settings() : Spec());
    for (const S3Flag& flag : kS3Flags)
        if ((options.*flag.value).empty()) options.*flag.value = setting_of(settings, flag.name);
    if (options.url.empty()) options.url = setting_of(settings, "snapshot-s3-url");
    if (options.url.empty())
        return base::invalid_argument("this host has no snapshot-s3-url; pass s3://BUCKET/PREFIX");
    return S3Bucket::open(std::move(options));
}

base::Status with_local_snapshot(RecoveryOptions options, S3Options s3,
                                 base::Status (*run)(const RecoveryOptions&)) {
    const std::string url = options.file, name = url.substr(url.rfind('/') + 1);
    if (!url.starts_with("s3://")) return run(options);
    s3.url = url.substr(0, url.rfind('/'));
    if (name.empty() || s3.url == "s3:/")
        return base::invalid_argument(url +
                                      " names no snapshot; coxctl snapshot list prints their URLs");
    TRY(const S3Bucket bucket, open_snapshot_bucket(std::move(s3), options.host.directory));
    // Without a name, so that a killed command leaves no copy of the cluster's data behind.
    const char* temporary = std::getenv("TMPDIR");
    TRY(const auto file, base::UnnamedFile::open(temporary != nullptr ? temporary : "/var/tmp"));
    say("downloading {}", url);
    TRY_VOID(bucket.download(name, file->fd()));
    options.file = fmt::format("/proc/{}/fd/{}", ::getpid(), file->fd());
    base::Status done = run(options);
    if (!done) boost::replace_all(done.error().message, options.file, url);
    return done;
}

}  // namespace tools
