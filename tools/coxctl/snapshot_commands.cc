// `coxctl snapshot …`: copies of the whole store in a file, and new clusters made from one.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "base/counted.h"
#include "hosts/operations/remote_snapshots.h"
#include "hosts/system/table.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/backup/snapshot_file.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/host_commands.h"

namespace tools {

namespace {

base::Status save(std::string path, S3Options s3) {
    TRY(const Target store, target());
    if (path.starts_with("s3://")) {
        s3.url = path;
        TRY(path, save_to_bucket(store, std::move(s3), host_directory()));
    } else {
        TRY_VOID(save_snapshot(store, path));
    }
    return print_result({{"file", path}}, "saved " + path + "\n");
}

base::Status status(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    if (!file->has_checksum())
        fmt::print(stderr, "{} has no SHA-256 checksum, so its integrity cannot be verified\n",
                   path);
    TRY(const auto s, file->summary());
    Table table({"HASH", "REVISION", "COMPACTED", "KEYS", "VERSIONS", "LEASES", "USERS", "BYTES"});
    table.add(fmt::format("{:x}", s.hash), s.revision, s.compacted, s.keys, s.versions, s.leases,
              s.users, s.bytes);
    return print_result({{"hash", s.hash},
                         {"sha256", s.sha256},
                         {"revision", s.revision},
                         {"compactRevision", s.compacted},
                         {"totalKey", s.keys},
                         {"totalVersion", s.versions},
                         {"leases", s.leases},
                         {"users", s.users},
                         {"totalSize", s.bytes}},
                        table.text());
}

base::Status restore(const RestoreRequest& flags) {
    TRY(const kvstore::Restored restored, restore_member(flags));
    return print_result(
        {{"cluster", fmt::format("{:x}", restored.cluster_id)},
         {"member", fmt::format("{:x}", member_id(flags.token, flags.name))},
         {"revision", restored.revision},
         {"keys", restored.snapshot.keys}},
        fmt::format("restored {} at revision {} into {}: member {} of cluster {:x}\n",
                    base::counted(restored.snapshot.keys, "key"), restored.revision, flags.data_dir,
                    flags.name,
                    restored.cluster_id));
}

}  // namespace

void add_snapshot_commands(CLI::App& app) {
    static std::string path;
    static RestoreRequest flags;
    auto* snapshot =
        add_group(app, "snapshot", "Save, inspect and restore datastore snapshots (backups).");
    static S3Options s3;
    auto* saving = store_command(
        *snapshot, "save", "Save a snapshot of the datastore to a file or to S3, and verify it.",
        [] { return save(path, s3); });
    add_required(saving, "file", path, "Path of the snapshot to write, or s3://BUCKET/PREFIX.");
    add_s3_options(saving, &s3);
    file_command(*snapshot, "status", "Verify a snapshot and print a summary of its contents.",
                 [] { return status(path); })
        ->add_option("file", path,
                     "Path of a Coxswain or etcd snapshot, saved by coxctl or etcdctl.")
        ->required();
    auto* command =
        file_command(*snapshot, "restore",
                     "Create the data directory of one member of a new cluster from a snapshot. "
                     "Run it once per member, with the same --initial-cluster and token.",
                     [] { return restore(flags); });
    add_required(command, "file", flags.file,
                 "Path of a Coxswain or etcd snapshot, saved by coxctl or etcdctl.");
    add_required(command, "--data-dir", flags.data_dir,
                 "Data directory to create. It must be empty or not exist.");
    add_text(command, "--name", flags.name, "Name of this member.");
    add_list(
        command, "--initial-cluster", flags.initial_cluster,
        "Name and peer URL of every member of the new cluster, each as name=https://host:port.");
    add_list(command, "--initial-advertise-peer-urls", flags.advertise_peer,
             "Peer URL of this member. It must match --initial-cluster.");
    add_text(command, "--initial-cluster-token", flags.token,
             "Token that identifies the cluster. Members with different tokens reject each other.");
    command->add_option("--bump-revision", flags.bump_revision,
                        "Increase the revision by this amount, so that clients of the old cluster "
                        "never see a revision reused. Requires --mark-compacted.");
    command->add_flag("--mark-compacted", flags.mark_compacted,
                      "Mark all earlier revisions as compacted, which cancels watches that resume "
                      "from them. Requires --bump-revision.");
    command->add_flag("--skip-hash-check", flags.skip_hash_check,
                      "Accept a file without a SHA-256 checksum, such as a database copied from an "
                      "etcd data directory.");
}

}  // namespace tools
