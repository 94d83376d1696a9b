#include "hosts/backup/snapshot_contents.h"

#include "hosts/keys/join.h"
#include "kvstore/backup/snapshot_file.h"

namespace tools {

base::Result<std::string> keyring_in(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    std::string out;
    TRY_VOID(file->for_each_version([&out](const kvstore::SnapshotFile::Version& version) {
        if (version.record.key == hosts::kKeyringKey)
            out = version.is_deletion ? std::string() : std::string(version.record.value);
        return base::Status();
    }));
    if (out.empty())
        return base::invalid_argument(path +
                                      " contains no cluster CAs or keys, because coxctl init did "
                                      "not create its cluster; use coxctl snapshot restore, or "
                                      "coxctl init --from-snapshot for a kubeadm cluster");
    return out;
}

base::Result<kvstore::SnapshotSummary> verify_snapshot(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    if (!file->has_checksum()) return base::data_loss(path + " is truncated: it has no checksum");
    return file->summary();
}

}  // namespace tools
