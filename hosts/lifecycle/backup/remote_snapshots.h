#pragma once
// coxctl's access to the snapshots in S3. Blocking; main thread.

#include "hosts/lifecycle/backup/s3_bucket.h"
#include "hosts/lifecycle/recovery.h"

namespace tools {

// Options that are empty take the value in `directory`/config.yaml, if that file exists.
base::Result<S3Bucket> open_snapshot_bucket(S3Options options, const std::string& directory);

// Calls `run`. If `options.file` is an s3:// URL, `run` gets a temporary copy of that object.
base::Status with_local_snapshot(RecoveryOptions options, S3Options s3,
                                 base::Status (*run)(const RecoveryOptions&));

}  // namespace tools
