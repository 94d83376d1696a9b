#pragma once
// SnapshotUploader: copies a member's newest scheduled snapshot to S3 once it has verified it, and
// then deletes that member's oldest ones there. It retries until it succeeds or there is a newer
// snapshot. It has its own thread, and keeps no state besides the bucket.

#include <atomic>
#include <memory>
#include <optional>
#include <thread>

#include "hosts/backup/s3_bucket.h"

namespace tools {

class SnapshotUploader {
  public:
    struct Options {
        S3Options s3;
        std::string directory;  // of the snapshots
        std::string member;
        std::uint64_t cluster =
            0;  // its ID is in the objects' names, since clusters may share a URL
        std::size_t keep = 1;
    };
    explicit SnapshotUploader(Options options);

    // Why the last attempt failed, or "". The first attempt writes and deletes an empty object. A
    // call also makes it check that the bucket still has the newest snapshot, and returns nullopt
    // if that takes over two seconds. Any thread.
    std::optional<std::string> error();

  private:
    void run(const std::stop_token& stop);
    // With `is_expected`, it is an error if the bucket lacks the file.
    base::Status upload(const std::string& path, bool is_expected,
                        const std::stop_token& stop) const;

    const Options options_;
    std::atomic<std::shared_ptr<std::string>> error_{
        std::make_shared<std::string>("the S3 server has not responded yet")};
    // Counts of error()'s requests.
    std::atomic<std::uint64_t> requested_ = 0, checked_ = 0;
    std::jthread thread_;
};

}  // namespace tools
