#pragma once
// Snapshots of a store in files, and new clusters made from them: what `coxctl snapshot`, `restore`
// and `recover` do. Blocking; main thread.

#include <cstdint>
#include <string>
#include <vector>

#include "kvstore/admin/store_call.h"
#include "kvstore/backup/restore.h"

namespace tools {

// Beside its place first, and there only once it is whole, checked as it lies on the disk.
base::Status save_snapshot(const Target& store, const std::string& path);

struct RestoreRequest {
    std::string file;
    std::string data_dir;  // must be empty or not there
    std::string name = "default";
    std::string token = "coxswain";
    std::vector<std::string> initial_cluster;  // "name=URL" each; a name may stand more than once
    std::vector<std::string> advertise_peer;   // of this member
    std::int64_t bump_revision = 0;
    bool mark_compacted = false;
    bool skip_hash_check = false;
    kvstore::ReadTail tail;
    bool is_checkpoint = false;    // as in kvstore::RestoreOptions
    std::uint64_t cluster_id = 0;  // 0: derive it from the snapshot and the members
};
// Makes a member's data directory, whole or not at all. InvalidArgument names the flag.
base::Result<kvstore::Restored> restore_member(const RestoreRequest& request);

}  // namespace tools
