#include "hosts/lifecycle/backup/uploader.h"

#include <fnmatch.h>

#include <filesystem>

#include "base/log.h"
#include "base/metrics.h"
#include "base/thread.h"
#include "hosts/lifecycle/backup/snapshot_objects.h"
#include "hosts/lifecycle/retry.h"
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
    base::SteadyTime checked;
    for (base::Millis pause{0}; sleep_unless_stopped(pause, stop);) {
        const auto files = kvstore::SnapshotSeries({options_.directory, options_.member}).files();
        const std::string newest = files.empty() || !uploaded ? "" : files.back();
        const auto now = std::chrono::steady_clock::now();
        const bool is_due = is_check_due_.exchange(false) || now > checked + std::chrono::hours(1);
        if (newest == uploaded && !is_due && error_.load()->empty()) continue;
        checked = now;
        const base::Status done = upload(newest, stop);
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
    TRY(auto objects, list_snapshots(bucket, start));
    if (path.empty()) {
        TRY_VOID(bucket.upload(start + "write-test", ""));
        (void)bucket.remove(start + "write-test");  // Object Lock may forbid it
        return {};
    }
    const std::string stem = cluster + std::filesystem::path(path).stem().string();
    const auto is_newest = [&](const auto& object) { return object.name.starts_with(stem); };
    if (std::ranges::none_of(objects, is_newest)) {
        TRY(const std::string url, upload_snapshot(bucket, stem, path, options_.directory));
        LOG_INFO("store", "uploaded snapshot {}", url);
        TRY(objects, list_snapshots(bucket, start));
    }
    // The member "cp" must leave those of "cp-2" alone.
    std::erase_if(objects, [&](const auto& object) {
        return ::fnmatch("[12]???????T??????Z*", &object.name[start.size()], FNM_PATHNAME) != 0;
    });
    for (std::size_t i = 0; i + options_.keep < objects.size(); ++i)
        if (!is_newest(objects[i])) TRY_VOID(bucket.remove(objects[i].name));
    return {};
}

}  // namespace tools
