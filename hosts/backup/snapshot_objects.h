#pragma once
// Snapshots as objects in a bucket, named STEM-rREVISION.db or .db.gz. Every restore raises the
// revision, so it orders a cluster's snapshots whatever the clocks say. Blocking; any thread.

#include "base/file.h"
#include "hosts/backup/s3_bucket.h"

namespace tools {

// 0 for a name from an earlier release.
std::int64_t revision_of(const std::string& name);
// How the names of that cluster's snapshots begin.
std::string cluster_prefix(std::uint64_t cluster);
// The ID of the cluster in a name, or "".
std::string cluster_of(const std::string& name);
// Those whose names begin with `start`, each cluster's oldest data first. The cluster that has
// uploaded last comes last: the revisions of a restore drill are higher, but its data is older.
base::Result<std::vector<S3Bucket::Object>> list_snapshots(const S3Bucket& bucket,
                                                           const std::string& start);
// Verifies the file at `path`, uploads it, and checks that the bucket lists it with its size.
// Its name begins with the cluster of its origin. Returns its URL. `scratch` is a directory with
// room for a compressed copy.
base::Result<std::string> upload_snapshot(const S3Bucket& bucket, const std::string& path,
                                          const std::string& scratch);
base::Result<std::unique_ptr<base::UnnamedFile>> decompressed(const std::string& path,
                                                              const std::string& scratch);
// By which this process and its children can open it.
std::string path_of(const base::UnnamedFile& file);

// As in a kvstore::SnapshotSeries.
std::string snapshot_path(const std::string& directory, const std::string& member,
                          std::time_t time);
// Renames the `files` of a series that a wrong clock has dated after `now`, keeping their order.
void redate_future_snapshots(const std::vector<std::string>& files, const std::string& member,
                             std::time_t now);

}  // namespace tools
