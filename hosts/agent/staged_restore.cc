#include "hosts/agent/staged_restore.h"

#include <fmt/format.h>

#include <unistd.h>
#include <boost/json.hpp>
#include <filesystem>
#include <fstream>

#include "base/bytes.h"
#include "base/file.h"
#include "base/log.h"
#include "hosts/agent/operations.h"
#include "hosts/backup/snapshot_contents.h"
#include "hosts/keys/join.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_api.h"
#include "hosts/node/self_restart.h"
#include "hosts/system/remove_tree.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/backup/restore.h"

namespace tools {

namespace {

// Inside the data directory, which may be a mount point.
constexpr const char* kStaged = "/restore.staged";
constexpr const char* kCommitted = "/restore.committed";
constexpr const char* kReceived = "/snapshot.db";
constexpr const char* kRestoreId = "/restore-id";

base::Status rename_durably(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0)
        return base::errno_error(errno, "rename " + from);
    TRY_VOID(base::sync_directory(fs::path(to).parent_path()));
    return base::sync_directory(fs::path(from).parent_path());
}

base::Status move_into_place(const std::string& data_dir) {
    const std::string committed = data_dir + kCommitted;
    TRY(const auto place, base::PlaceInUse::claim(data_dir));
    for (const char* name : {"/identity.new", "/identity.repair"})
        TRY_VOID(remove_tree(data_dir + name));
    for (const char* name : {"/db", "/log", "/identity", kRestoreId}) {
        if (std::error_code ec; !fs::exists(committed + name, ec) && !ec) continue;
        TRY_VOID(remove_tree(data_dir + name));
        TRY_VOID(rename_durably(committed + name, data_dir + name));
    }
    return remove_tree(committed);
}

}  // namespace

base::Status check_replaceable(const std::string& data_dir) {
    for (const char* name : {"/db", "/log"})
        if (is_mount_point(data_dir + name))
            return base::invalid_argument(
                data_dir + name +
                " is a mount point, so it cannot be replaced; move its "
                "files to the data directory's disk, and unmount it permanently");
    return {};
}

RestoreState restore_state(const std::string& data_dir) {
    const std::string installed = base::read_file(data_dir + kRestoreId).value_or("");
    return {base::read_file(data_dir + kStaged + kRestoreId).value_or(""),
            base::read_file(data_dir + kCommitted + kRestoreId).value_or(installed)};
}

base::Status install_committed_restore(const std::string& data_dir) {
    const std::string committed = data_dir + kCommitted;
    std::error_code ec;
    if (!fs::exists(committed, ec))
        return ec ? base::errno_error(ec.value(), committed) : base::Status();
    LOG_WARN("store", "replacing this member's data with the restored snapshot");
    return move_into_place(data_dir);
}

base::Status replace_data_directory(const std::string& data_dir,
                                    const std::function<base::Status(const std::string&)>& build) {
    TRY_VOID(base::make_directories(data_dir, 0700));
    TRY_VOID(base::sync_directory(fs::path(data_dir).parent_path()));
    TRY_VOID(remove_tree(data_dir + kStaged));
    if (auto built = build(data_dir + kStaged); !built) {
        ::rmdir(data_dir.c_str());
        return built;
    }
    TRY_VOID(rename_durably(data_dir + kStaged, data_dir + kCommitted));
    return move_into_place(data_dir);
}

NodeResult receive_snapshot(const RunningNode& node, const json::value& request) {
    const std::string staged = node.host.data_dir() + kStaged, path = staged + kReceived;
    const std::int64_t offset = request.at("offset").as_int64();
    TRY_VOID(check_replaceable(node.host.data_dir()));
    if (offset == 0) TRY_VOID(remove_tree(staged));
    TRY_VOID(base::make_directories(staged, 0700));
    TRY(const std::string bytes, base::base64_decode(request.at("bytes").as_string()));
    // stage_restore() verifies the checksum.
    std::ofstream file(path, std::ios::binary | std::ios::app);
    if (!(file << bytes).flush()) return base::errno_error(errno, "write " + path);
    return json::object();
}

NodeResult stage_restore(const RunningNode& node, const json::value& request) {
    const std::string id(request.at("id").as_string());
    const Identity identity{.cluster = request.at("cluster").to_number<std::uint64_t>(),
                            .id = member_id(id, node.host.name())};
    kvstore::RestoreOptions options;
    options.directory = node.host.data_dir() + kStaged;
    options.snapshot = options.directory + kReceived;
    options.id = raft::NodeId(identity.id);
    for (const auto& member : request.at("members").as_array()) {
        const std::string name = string_at(member, "/name");
        options.members.push_back({raft::NodeId(member_id(id, name)),
                                   name,
                                   {string_at(member, "/peer")},
                                   {string_at(member, "/client")},
                                   member.at("learner").as_bool(),
                                   value_at(member, "/arbiter") == true});
    }
    if (std::ranges::count(options.members, options.id, &kvstore::Member::id) != 1)
        return base::invalid_argument("the cluster must have exactly one member named " +
                                      node.host.name());
    options.cluster_id = [&](const auto&) { return identity.cluster; };
    options.bump_revision = request.at("bump").as_int64();
    options.mark_compacted = true;
    options.tail =
        [&](const kvstore::SnapshotSummary& summary) -> base::Result<kvstore::SnapshotTail> {
        if (summary.sha256 != string_at(request, "/sha256"))
            return base::data_loss("it has received another snapshot");
        // So that a restore undoes no rotation or revocation, and revives no token.
        TextByName keep;
        for (const auto& [key, value] : request.at("keep").as_object()) {
            TRY(keep[key], base::base64_decode(value.as_string()));
        }
        return replacing_tail(options.snapshot, {"/coxswain/", hosts::kWorkerTokenPrefix}, keep,
                              summary.revision);
    };
    TRY_VOID(inspect_config(node.host.config_file(), kWithRunningKeys + options.snapshot));
    TRY_VOID(kvstore::restore_snapshot(options));
    TRY_VOID(remove_tree(options.snapshot));
    TRY_VOID(base::write_file_atomic(options.directory + "/identity", encode(identity), 0600));
    TRY_VOID(base::write_file_atomic(options.directory + kRestoreId, id, 0600));
    TRY_VOID(base::sync_directory(node.host.data_dir()));
    return json::object();
}

NodeResult commit_restore(const RunningNode& node, const json::value& request) {
    const std::string data = node.host.data_dir(), id(request.at("id").as_string());
    const RestoreState state = restore_state(data);
    if (state.committed == id) return json::object();
    if (id.empty() || state.staged != id) return base::not_found("it has not staged this restore");
    TRY_VOID(rename_durably(data + kStaged, data + kCommitted));
    restart_self();
    return json::object();
}

NodeResult discard_restore(const RunningNode& node, const json::value& /*request*/) {
    TRY_VOID(remove_tree(node.host.data_dir() + kStaged + kRestoreId));
    TRY_VOID(remove_tree(node.host.data_dir() + kStaged));
    return json::object();
}

}  // namespace tools
