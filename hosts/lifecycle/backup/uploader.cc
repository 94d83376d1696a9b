#include "hosts/lifecycle/backup/uploader.h"

#include <fnmatch.h>

#include <filesystem>

#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/thread.h"
#include "hosts/lifecycle/recovery.h"
#include "hosts/lifecycle/retry.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/backup/snapshot_series.h"

namespace tools {

SnapshotUploader::SnapshotUploader(Options options)
    : options_(std::move(options)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

void SnapshotUploader::run(const std::stop_token& stop) {
    base::init_thread("upload");
    auto& failing = base::metrics().gauge(
        "coxswain_snapshot_upload_failing",
        "1 if the last attempt to upload a snapshot to S3 failed, otherwise 0.");
    constexpr base::Millis kPoll{1000}, kMaxBackoff{300'000};
    // The bucket is checked first, because a large upload may take longer than a rollout waits.
    std::optional<std::string> uploaded;
    for (base::Millis pause{0}; sleep_unless_stopped(pause, stop);) {
        const auto files = kvstore::SnapshotSeries({options_.directory, options_.member}).files();
        const std::string newest = files.empty() || !uploaded ? "" : files.back();
        const base::Status done = newest == uploaded ? base::Status() : upload(newest, stop);
        if (stop.stop_requested()) return;
        failing.set(done ? 0 : 1);
        error_ = std::make_shared<std::string>(done ? "" : done.error().message);
        pause = done ? kPoll : std::clamp(2 * pause, kPoll, kMaxBackoff);
        if (done)
            uploaded = newest;
        else
            LOG_ERROR("store", "cannot upload snapshots: {}; retrying in {} s",
                      done.error().message, pause.count() / 1000);
    }
}

base::Status SnapshotUploader::upload(const std::string& path, const std::stop_token& stop) const {
    TRY(const S3Bucket bucket, S3Bucket::open(options_.s3, stop));
    const std::string cluster = fmt::format("{:016x}-", options_.cluster);
    const std::string start = cluster + options_.member + "-";
    const std::string name = cluster + std::filesystem::path(path).filename().string();
    TRY(auto objects, bucket.list(start));
    if (path.empty()) return {};
    if (std::ranges::count(objects, name, &S3Bucket::Object::name) == 0) {
        TRY_VOID(verify_snapshot(path));
        TRY(const auto file, base::Mapping::open(path));
        TRY_VOID(bucket.upload(name, file.bytes()));
        LOG_INFO("store", "uploaded snapshot {}", bucket.url(name));
    }
    // The member "cp" must leave those of "cp-2" alone.
    std::erase_if(objects, [&](const auto& object) {
        return object.name >= name ||
               ::fnmatch("2???????T??????Z.db", &object.name[start.size()], FNM_PATHNAME) != 0;
    });
    for (std::size_t i = 0; i + options_.keep <= objects.size(); ++i)
        TRY_VOID(bucket.remove(objects[i].name));
    return {};
}

}  // namespace tools
