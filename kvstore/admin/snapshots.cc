// Snapshot files: received, checked, and made into data directories.

#include "kvstore/admin/snapshots.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/blocking.h"
#include "base/file.h"
#include "kvstore/admin/identity.h"
#include "kvstore/admin/initial_cluster.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

namespace fs = std::filesystem;
namespace pb = etcdserverpb;

namespace {

base::Task<void> receive(base::Loop* loop, Target t, int fd, std::string path) {
    net::GrpcChannel channel(*loop, t.channel());
    CO_TRY(auto stream,
           co_await channel.open(Rpc<pb::SnapshotRequest>::kPath, t.timeout, t.metadata()));
    CO_TRY_VOID(stream->write(pb::SnapshotRequest().SerializeAsString()));
    stream->half_close();
    std::uint64_t received = 0;
    for (;;) {
        CO_TRY(auto message, co_await stream->read());
        if (!message) break;
        CO_TRY(const auto response, t.decode<pb::SnapshotRequest>(std::move(*message)));
        CO_TRY_VOID(base::write_all(fd, response.blob(), path));
        received += response.blob().size();
        if (::isatty(2) != 0)
            fmt::print(stderr, "\r{} of {} bytes", received, received + response.remaining_bytes());
    }
    if (::isatty(2) != 0) fmt::print(stderr, "\n");
    co_return base::Status();
}

base::Status receive_file(const Target& t, const std::string& path) {
    // A file that is already there would keep its owner and its mode.
    ::unlink(path.c_str());
    const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) return base::errno_error(errno, "create " + path);
    auto saved =
        base::run_blocking<void>([&](base::Loop& loop) { return receive(&loop, t, fd, path); });
    if (saved && ::fsync(fd) != 0) saved = base::errno_error(errno, "sync " + path);
    if (::close(fd) != 0 && saved) saved = base::errno_error(errno, "close " + path);
    return saved;
}

base::Status check_file(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    if (!file->has_checksum())
        return base::data_loss(path + " has no SHA-256 checksum: the download is truncated");
    TRY(const auto summary, file->summary());
    return {};
}

base::Result<std::vector<kvstore::Member>> members_of(const RestoreRequest& flags) {
    std::vector<std::string> list = flags.initial_cluster;
    if (list.empty())
        for (const auto& url : flags.advertise_peer)
            list.push_back(flags.name + "=" + url);
    return parse_initial_cluster(flags.token, list);
}

base::Status check(const RestoreRequest& flags, const std::vector<kvstore::Member>& members) {
    const auto own = std::find_if(members.begin(), members.end(),
                                  [&](const kvstore::Member& m) { return m.name == flags.name; });
    if (members.empty())
        return base::invalid_argument(
            "specify the members with --initial-cluster name=URL,..., or use "
            "--initial-advertise-peer-urls for a single-member cluster");
    if (own == members.end())
        return base::invalid_argument("--initial-cluster does not include this member, --name " +
                                      flags.name);
    if (!flags.advertise_peer.empty() &&
        !std::ranges::is_permutation(flags.advertise_peer, own->peer_urls))
        return base::invalid_argument(
            "--initial-advertise-peer-urls does not match the --initial-cluster entry for " +
            flags.name);
    if (flags.bump_revision < 0)
        return base::invalid_argument("--bump-revision must not be negative");
    if (flags.mark_compacted != (flags.bump_revision > 0))
        return base::invalid_argument("--bump-revision and --mark-compacted must be set together");
    std::error_code ec;
    if (fs::exists(flags.data_dir, ec) && !fs::is_empty(flags.data_dir, ec))
        return base::invalid_argument("--data-dir " + flags.data_dir + " already exists");
    return {};
}

// The members' names are not enough for its id: a member that was restored from something else, or
// not at all, must not be taken for one of the cluster.
std::uint64_t restored_cluster_id(const RestoreRequest& flags,
                                  const std::vector<kvstore::Member>& members,
                                  const kvstore::SnapshotSummary& snapshot) {
    std::vector<std::string> names;
    for (const auto& m : members)
        for (const auto& url : m.peer_urls)
            names.push_back(m.name + "=" + url);
    const std::string content = flags.tail || flags.is_checkpoint
                                    ? fmt::format("{} to {}", snapshot.compacted, snapshot.revision)
                                    : snapshot.sha256;
    names.push_back(fmt::format("restored from {} bump {} compacted {}", content,
                                flags.bump_revision, flags.mark_compacted));
    return cluster_id(flags.token, names);
}

base::Status restore_into(const std::string& directory, const RestoreRequest& flags,
                          std::vector<kvstore::Member> members, kvstore::Restored* restored) {
    kvstore::RestoreOptions options;
    options.snapshot = flags.file;
    options.tail = flags.tail;
    options.is_checkpoint = flags.is_checkpoint;
    options.directory = directory;
    options.id = raft::NodeId(member_id(flags.token, flags.name));
    options.members = std::move(members);
    options.cluster_id = [&](const kvstore::SnapshotSummary& snapshot) {
        if (flags.cluster_id != 0) return flags.cluster_id;
        return restored_cluster_id(flags, options.members, snapshot);
    };
    options.bump_revision = flags.bump_revision;
    options.mark_compacted = flags.mark_compacted;
    options.without_checksum = flags.skip_hash_check;
    TRY(*restored, kvstore::restore_snapshot(options));
    Identity identity;
    identity.cluster = restored->cluster_id;
    identity.id = options.id.value();
    return base::write_file_atomic(directory + "/identity", encode(identity), 0600);
}

}  // namespace

base::Status save_snapshot(const Target& store, const std::string& path) {
    const std::string part = path + ".part";
    auto saved = receive_file(store, part);
    if (saved) saved = check_file(part);
    if (!saved) {
        ::unlink(part.c_str());
        return saved;
    }
    if (::rename(part.c_str(), path.c_str()) != 0)
        return base::errno_error(errno, "rename " + part);
    return base::sync_directory(fs::path(path).parent_path());
}

base::Result<kvstore::Restored> restore_member(const RestoreRequest& flags) {
    TRY(auto members, members_of(flags));
    TRY_VOID(check(flags, members));
    fs::path place = fs::absolute(flags.data_dir).lexically_normal();
    if (place.filename().empty()) place = place.parent_path();
    TRY(const auto ours, base::PlaceInUse::claim(place.string()));
    const std::string part = place.string() + ".restoring";
    std::error_code ec;
    fs::remove_all(part, ec);
    kvstore::Restored restored;
    if (auto made = restore_into(part, flags, std::move(members), &restored); !made) {
        fs::remove_all(part, ec);
        return made.error();
    }
    TRY_VOID(base::sync_directory(part));
    // An empty directory gives way.
    if (::rename(part.c_str(), place.c_str()) != 0)
        return base::errno_error(errno, "rename " + part + " to " + place.string());
    TRY_VOID(base::sync_directory(place.parent_path()));
    return restored;
}

}  // namespace tools
