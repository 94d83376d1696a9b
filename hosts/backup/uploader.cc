#include "hosts/backup/uploader.h"

#include <fnmatch.h>

#include <algorithm>
#include <filesystem>

#include "base/conditions.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/thread.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/system/retry.h"
#include "kvstore/backup/snapshot_origin.h"
#include "kvstore/backup/snapshot_series.h"

namespace tools {

SnapshotUploader::SnapshotUploader(Options options)
    : options_(std::move(options)), thread_([this](const std::stop_token& stop) { run(stop); }) {}

std::optional<std::string> SnapshotUploader::error() {
    const std::uint64_t request = ++requested_;
    const auto is_known = [&] { return checked_ >= request || !error_.load()->empty(); };
    if (!retry_for(base::Millis(2000), is_known)) return std::nullopt;
    return *error_.load();
}

void SnapshotUploader::run(const std::stop_token& stop) {
    base::init_thread("upload");
    auto& failing = base::metrics().gauge(
        "coxswain_snapshot_upload_failing",
        "1 if the last attempt to upload a snapshot to S3 failed, otherwise 0.");
    constexpr base::Millis kPoll{1000};
    base::Retry retry({kPoll, std::chrono::minutes(5)}, base::ConditionType::kUpload);
    // The bucket is checked first, because a large upload may take longer than a rollout waits.
    std::optional<std::string> uploaded;
    base::SteadyTime checked;
    for (base::Millis pause{0}; sleep_unless_stopped(pause, stop);) {
        const auto files = kvstore::SnapshotSeries({options_.directory, options_.member}).files();
        std::string newest = files.empty() || !uploaded ? "" : files.back();
        // The directory outlives a cluster. An unreadable file is for the upload to report.
        if (!newest.empty() && newest != uploaded)
            if (const auto origin = kvstore::SnapshotOrigin::read(newest);
                origin && origin->cluster != options_.cluster)
                newest.clear();
        const auto now = std::chrono::steady_clock::now();
        const std::uint64_t request = requested_;
        const bool is_expected = newest == uploaded && error_.load()->empty();
        const bool is_due = request > checked_ || now > checked + std::chrono::hours(1);
        if (is_expected && !is_due) continue;
        checked = now;
        const base::Status done = upload(newest, is_expected, stop);
        if (stop.stop_requested()) return;
        failing.set(done ? 0 : 1);
        error_ = std::make_shared<std::string>(done ? "" : done.error().message);
        checked_ = request;
        pause = done ? kPoll : retry.failed(done.error().message);
        if (!done) {
            LOG_ERROR("store", "cannot upload snapshots: {}; retrying in {} s",
                      done.error().message, pause.count() / 1000);
            continue;
        }
        retry.succeeded();
        uploaded = newest;
    }
}

base::Status SnapshotUploader::upload(const std::string& path, bool is_expected,
                                      const std::stop_token& stop) const {
    TRY(const S3Bucket bucket, S3Bucket::open(options_.s3, stop));
    const std::string cluster = cluster_prefix(options_.cluster);
    const std::string start = cluster + options_.member + "-";
    TRY(auto objects, list_snapshots(bucket, start));
    if (path.empty()) {
        TRY_VOID(bucket.upload(start + "write-test", ""));
        (void)bucket.remove(start + "write-test");  // Object Lock may forbid it
        return {};
    }
    const std::string stem = cluster + std::filesystem::path(path).stem().string();
    const auto is_newest = [&](const auto& object) { return object.name.starts_with(stem); };
    const auto is_whole = [&](const auto& object) {
        std::error_code rotated;
        const auto bytes = std::filesystem::file_size(path, rotated);
        return is_newest(object) &&
               (rotated || object.name.ends_with(".gz") ? object.bytes > 0 : object.bytes == bytes);
    };
    if (std::ranges::none_of(objects, is_whole)) {
        if (is_expected)
            return base::data_loss(bucket.url(stem) + " was deleted or changed after its upload");
        TRY(const std::string url, upload_snapshot(bucket, path, options_.directory));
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
