// `coxctl snapshot …`: copies of the whole store in a file, and new clusters made from one.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "kvstore/admin/member_id.h"
#include "kvstore/admin/snapshots.h"
#include "kvstore/backup/snapshot_file.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_commands.h"

namespace tools {

namespace json = boost::json;

namespace {

void print(const kvstore::SnapshotSummary& s) {
    if (as_json())
        return print_json(json::object{{"hash", s.hash},
                                       {"sha256", s.sha256},
                                       {"revision", s.revision},
                                       {"compactRevision", s.compacted},
                                       {"totalKey", s.keys},
                                       {"totalVersion", s.versions},
                                       {"leases", s.leases},
                                       {"users", s.users},
                                       {"totalSize", s.bytes}});
    fmt::print("{:<10} {:>12} {:>12} {:>10} {:>10} {:>8} {:>6} {:>14}\n", "HASH", "REVISION",
               "COMPACTED", "KEYS", "VERSIONS", "LEASES", "USERS", "BYTES");
    fmt::print("{:<10x} {:>12} {:>12} {:>10} {:>10} {:>8} {:>6} {:>14}\n", s.hash, s.revision,
               s.compacted, s.keys, s.versions, s.leases, s.users, s.bytes);
}

base::Status save(const std::string& path) {
    TRY(const Target store, target());
    TRY_VOID(save_snapshot(store, path));
    fmt::print("saved {}\n", path);
    return {};
}

base::Status status(const std::string& path) {
    TRY(const auto file, kvstore::SnapshotFile::open(path));
    if (!file->has_checksum())
        fmt::print(stderr, "{} has no SHA-256: it cannot be told whether it is damaged\n", path);
    TRY(const auto summary, file->summary());
    print(summary);
    return {};
}

base::Status restore(const RestoreRequest& flags) {
    TRY(const kvstore::Restored restored, restore_member(flags));
    if (as_json())
        return print_json(
                   json::object{{"cluster", fmt::format("{:x}", restored.cluster_id)},
                                {"member", fmt::format("{:x}", member_id(flags.token, flags.name))},
                                {"revision", restored.revision},
                                {"keys", restored.snapshot.keys}}),
               base::Status();
    fmt::print("restored {} keys at revision {} into {}: member {} of cluster {:x}\n",
               restored.snapshot.keys, restored.revision, flags.data_dir, flags.name,
               restored.cluster_id);
    return {};
}

}  // namespace

void add_snapshot_commands(CLI::App& app, int* exit_code) {
    static std::string path;
    static RestoreRequest flags;
    auto* snapshot = app.add_subcommand("snapshot", "copies of the whole store");
    snapshot->require_subcommand(1);
    store_command(*snapshot, exit_code, "save", "write one to a file, and check it",
                  [] { return save(path); })
        ->add_option("file", path, "where to")
        ->required();
    file_command(*snapshot, exit_code, "status", "check a file, and say what is in it",
                 [] { return status(path); })
        ->add_option("file", path,
                     "of snapshot save, coxctl's or etcdctl's; of Coxswain or of etcd")
        ->required();
    auto* command = file_command(*snapshot, exit_code, "restore",
                                 "make the data directory of a member of a new cluster from a "
                                 "file; once for each member, with the same flags but --name",
                                 [] { return restore(flags); });
    command
        ->add_option("file", flags.file,
                     "of snapshot save, coxctl's or etcdctl's; of Coxswain or of etcd")
        ->required();
    command->add_option("--data-dir", flags.data_dir, "where to; must be empty or not there")
        ->required();
    command->add_option("--name", flags.name, "of this member")->capture_default_str();
    command
        ->add_option("--initial-cluster", flags.initial_cluster,
                     "name=https://host:port of every member, as the others reach it")
        ->delimiter(',');
    command
        ->add_option("--initial-advertise-peer-urls", flags.advertise_peer,
                     "of this member; checked against --initial-cluster")
        ->delimiter(',');
    command
        ->add_option("--initial-cluster-token", flags.token,
                     "clusters with different tokens refuse each other")
        ->capture_default_str();
    command->add_option("--bump-revision", flags.bump_revision,
                        "add this to the revision, so that none is given twice to a client of the "
                        "old cluster; needs --mark-compacted");
    command->add_flag("--mark-compacted", flags.mark_compacted,
                      "what was before counts as compacted: watches from old revisions end");
    command->add_flag("--skip-hash-check", flags.skip_hash_check,
                      "take a file without a SHA-256, as an etcd member's own is");
}

}  // namespace tools
