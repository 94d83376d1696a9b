#pragma once
// coxctl's access to the snapshots in S3. Blocking; main thread.

#include "hosts/backup/s3_bucket.h"
#include "hosts/operations/recovery.h"
#include "kvstore/admin/store_call.h"

namespace tools {

// Options that are empty take the value in `directory`/config.yaml, if that file exists.
base::Result<S3Bucket> open_snapshot_bucket(S3Options options, const std::string& directory);

// Saves a snapshot of `store` below `s3.url`, and returns its URL. No retention deletes it.
base::Result<std::string> save_to_bucket(const Target& store, S3Options s3,
                                         const std::string& directory);

// Calls `run`. If `options.file` is an s3:// URL, `run` gets a temporary copy of that object. A
// name that ends in .gz is decompressed.
base::Status with_local_snapshot(RecoveryOptions options, S3Options s3,
                                 base::Status (*run)(const RecoveryOptions&));

}  // namespace tools
