#include "kvstore/admin/data_directory.h"

#include <fmt/format.h>

#include <cstdio>
#include <filesystem>

#include "base/check.h"
#include "base/file.h"
#include "base/log.h"
#include "kvstore/backup/salvage.h"

namespace tools {

namespace fs = std::filesystem;

namespace {

constexpr const char* kIdentity = "/identity";
constexpr const char* kNewIdentity = "/identity.new";
constexpr const char* kRepairIdentity = "/identity.repair";
constexpr const char* kRemoved = "/removed";

// Unlike fs::exists, it does not take a path that cannot be examined for a missing one.
base::Result<bool> is_present(const std::string& path) {
    std::error_code ec;
    const bool found = fs::exists(path, ec);
    if (ec) return base::errno_error(ec.value(), "stat " + path);
    return found;
}

base::Result<bool> has_log(const std::string& directory) {
    std::error_code ec;
    for (fs::directory_iterator it(directory + "/log", ec), end; !ec && it != end; it.increment(ec))
        if (it->path().extension() == ".wal" || it->path().stem() == "vote") return true;
    if (ec && ec != std::errc::no_such_file_or_directory)
        return base::errno_error(ec.value(), "list " + directory + "/log");
    return false;
}

// Does nothing if `from` does not exist.
base::Status rename_identity(const std::string& directory, const char* from, const char* to) {
    if (std::rename((directory + from).c_str(), (directory + to).c_str()) == 0)
        return base::sync_directory(directory);
    return errno == ENOENT ? base::Status()
                           : base::errno_error(errno, "rename " + directory + from);
}

base::Result<std::optional<Identity>> read_identity(const std::string& path) {
    const auto text = base::read_file(path);
    if (!text && text.error().code == base::Code::kNotFound) return std::optional<Identity>();
    if (!text) return text.error();
    auto identity = decode_identity(*text);
    if (!identity) return identity.error().with_context(path);
    return std::optional(std::move(*identity));
}

kvstore::SnapshotSeries::Options diverged_series(const std::string& directory) {
    return {.directory = directory, .name = "diverged"};
}

base::Status save_diverged(const std::string& directory, const Identity& identity) {
    // A member that keeps diverging has a fault that no repair cures, and would fill its disk.
    constexpr std::size_t kMaxSaved = 3;
    if (diverged_snapshots(directory).size() >= kMaxSaved)
        return base::unavailable(
            "it has diverged repeatedly; check this host's memory and disk, "
            "then move away " +
            directory + "/diverged-*.db");
    TRY(const auto saved, kvstore::salvage({.directory = directory,
                                            .cluster_id = identity.cluster,
                                            .id = raft::NodeId(identity.id),
                                            .snapshots = diverged_series(directory)}));
    LOG_ERROR("store", "saved this member's data in {}; fetching the cluster's", saved.file);
    return {};
}

base::Status discard_if_requested(const std::string& directory) {
    TRY(const bool is_requested, is_present(directory + kRepairIdentity));
    if (!is_requested) return {};
    // The identity is deleted first, so it exists exactly until the data is saved.
    TRY(const auto identity, read_identity(directory + kIdentity));
    if (identity)
        if (const auto saved = save_diverged(directory, *identity); !saved)
            return saved.error().with_context(
                "this member's data differs from the cluster's, and must be saved before it is "
                "replaced");
    for (const char* name : {kIdentity, "/log", "/db"}) {
        std::error_code ec;
        fs::remove_all(directory + name, ec);
        if (ec) return base::errno_error(ec.value(), "remove " + directory + name);
        TRY_VOID(base::sync_directory(directory));
    }
    return rename_identity(directory, kRepairIdentity, kNewIdentity);
}

base::Error incomplete(const std::string& directory, const char* missing) {
    return {base::Code::kFailedPrecondition,
            fmt::format("the data directory {} is incomplete: {} is missing. If this member never "
                        "ran, or the other members have a quorum, move the directory away and "
                        "start again. Otherwise, restore a snapshot with coxctl restore, or with "
                        "coxctl snapshot restore if coxctl init did not create the cluster",
                        directory, missing)};
}

base::Status check_holds_no_data(const std::string& directory) {
    TRY(const bool has_database, is_present(directory + "/db"));
    TRY(const bool has_entries, has_log(directory));
    if (has_database || has_entries) return incomplete(directory, "the identity file");
    TRY(const bool is_etcd, is_present(directory + "/member"));
    if (!is_etcd) return {};
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format(
            "the data directory {0} holds etcd's files, which Coxswain cannot run on. "
            "Convert a snapshot with coxctl snapshot restore FILE --data-dir NEW-DIRECTORY. "
            "If etcdutl snapshot restore created the directory, FILE can be "
            "{0}/member/snap/db, with --skip-hash-check",
            directory));
}

}  // namespace

base::Result<std::optional<Identity>> open_data_directory(const std::string& directory) {
    TRY_VOID(discard_if_requested(directory));
    TRY(auto identity, read_identity(directory + kIdentity));
    if (identity) {
        TRY(const bool is_complete, has_log(directory));
        if (!is_complete) return incomplete(directory, "the Raft log");
        return identity;
    }
    TRY(identity, read_identity(directory + kNewIdentity));
    if (!identity) TRY_VOID(check_holds_no_data(directory));
    return identity;
}

base::Status create_data_directory(const std::string& directory, const Identity& identity) {
    TRY_VOID(base::make_directories(directory, 0700));
    return base::write_file_atomic(directory + kNewIdentity, encode(identity), 0600);
}

base::Result<bool> is_first_start(const std::string& directory) {
    TRY(const bool has_run, is_present(directory + kIdentity));
    return !has_run;
}

base::Status replace_first_start(const std::string& directory, const Identity& identity) {
    CHECK(identity.joined);
    TRY_VOID(base::write_file_atomic(directory + kRepairIdentity, encode(identity), 0600));
    return discard_if_requested(directory);
}

base::Status confirm_data_directory(const std::string& directory) {
    return rename_identity(directory, kNewIdentity, kIdentity);
}

base::Status discard_at_next_start(const std::string& directory, Identity identity) {
    TRY_VOID(confirm_data_directory(directory));
    identity.joined = true;
    return base::write_file_atomic(directory + kRepairIdentity, encode(identity), 0600);
}

std::vector<std::string> diverged_snapshots(const std::string& directory) {
    return kvstore::SnapshotSeries(diverged_series(directory)).files();
}

base::Status mark_removed(const std::string& directory, const Identity& identity) {
    return base::write_file_atomic(directory + kRemoved, encode(identity), 0600);
}

base::Status check_not_removed(const std::string& directory, const Identity& identity) {
    TRY(const auto removed, read_identity(directory + kRemoved));
    // A restore in place gives the member another ID.
    if (!removed || removed->cluster != identity.cluster || removed->id != identity.id) return {};
    return base::Error(base::Code::kFailedPrecondition,
                       "this member was removed from the cluster; to add it again, run coxctl "
                       "member add and start it with an empty --data-dir",
                       std::make_shared<MemberRemoved>());
}

}  // namespace tools
