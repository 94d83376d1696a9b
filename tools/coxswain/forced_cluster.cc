#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "base/file.h"
#include "base/log.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/system/errors.h"
#include "kvstore/admin/data_directory.h"
#include "kvstore/backup/salvage.h"
#include "tools/coxswain/store_role.h"

namespace tools {
namespace {

// It has the ID of the cluster that the flag has created.
constexpr const char* kForcedMark = "/forced-cluster";

// Nullopt if the flag has created the directory's cluster.
base::Result<std::optional<kvstore::Salvaged>> save_old_cluster(const std::string& directory) {
    TRY(const auto lock, base::PlaceInUse::claim(directory));
    TRY(const std::optional<Identity> identity, open_data_directory(directory));
    const auto mark = base::read_file(directory + kForcedMark);
    if (!mark && mark.error().code != base::Code::kNotFound) return mark.error();
    if (identity && mark && *mark == fmt::format("{:x}\n", identity->cluster))
        return std::optional<kvstore::Salvaged>();
    TRY(const bool has_never_run, is_first_start(directory));
    if (!identity || has_never_run)
        return failed_precondition("the data directory " + directory + " has no cluster's data");
    TRY(auto saved, kvstore::salvage({.directory = directory,
                                      .cluster_id = identity->cluster,
                                      .id = raft::NodeId(identity->id),
                                      .snapshots = {.directory = directory, .name = "forced"}}));
    return std::optional(std::move(saved));
}

base::Status replace_cluster(RestoreRequest member) {
    const std::string directory = member.data_dir;
    TRY_VOID(check_replaceable(directory));
    TRY(const auto saved, save_old_cluster(directory));
    if (!saved) {
        LOG_WARN("store",
                 "ignoring --force-new-cluster, which has created this cluster; to use it again, "
                 "delete {}{}",
                 directory, kForcedMark);
        return {};
    }
    if (saved->lacks_entries)
        LOG_WARN("store", "this member's log was incomplete, so acknowledged writes may be lost");
    member.file = saved->file;
    TRY_VOID(replace_data_directory(directory, [&](const std::string& staged) -> base::Status {
        member.data_dir = staged;
        TRY(const auto restored, restore_member(member));
        return base::write_file_atomic(directory + kForcedMark,
                                       fmt::format("{:x}\n", restored.cluster_id), 0600);
    }));
    LOG_WARN("store",
             "this is now the only member of a new cluster, at revision {}; remove "
             "--force-new-cluster, and {} once you have another backup",
             saved->revision, saved->file);
    return {};
}

}  // namespace

base::Status force_new_cluster(RestoreRequest member) {
    return in_context(replace_cluster(std::move(member)), "--force-new-cluster");
}

base::Status forget_forced_cluster(const std::string& data_dir) {
    const std::string mark = data_dir + kForcedMark;
    if (::access(mark.c_str(), F_OK) != 0) return {};
    if (::unlink(mark.c_str()) != 0) return base::errno_error(errno, "remove " + mark);
    return base::sync_directory(data_dir);
}

}  // namespace tools
