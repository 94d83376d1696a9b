// `coxctl recover`, `restore`, `snapshot list` and `standby promote`.

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <filesystem>
#include <set>

#include "hosts/operations/remote_snapshots.h"
#include "hosts/operations/restore_in_place.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/operations/keep_cluster.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/table.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {
namespace {

RecoveryOptions flags;
S3Options s3_flags;
bool is_in_place = false;
bool keeps_this_cluster = false;

base::Status recover_command(const RecoveryOptions& options) {
    if (!keeps_this_cluster) return recover(options);
    TRY(const MasterHost host, MasterHost::open(options.host.directory));
    return keep_this_cluster(host, options.dry_run);
}

base::Status restore_command(const RecoveryOptions& options) {
    if (!is_in_place && options.cluster_key.empty())
        throw CLI::RequiredError("--cluster-key");
    return with_local_snapshot(options, s3_flags, is_in_place ? restore_in_place : restore);
}

base::Status print_local_snapshots(const std::string& directory) {
    std::set<std::filesystem::path> files;
    std::error_code ec;
    for (const auto& entry : std::filesystem::directory_iterator(directory, ec))
        if (entry.path().extension() == ".db") files.insert(entry.path());
    if (ec && ec.value() != ENOENT) return base::errno_error(ec.value(), directory);
    boost::json::array list;
    Table table({"BYTES", "FILE"});
    for (const auto& file : files) {
        const auto bytes = std::filesystem::file_size(file, ec);
        if (ec) continue;  // it has just expired
        list.push_back({{"file", file.string()}, {"bytes", bytes}});
        table.add(bytes, file.string());
    }
    return print_result({{"snapshots", std::move(list)}}, table.text());
}

base::Status print_snapshots() {
    if (const auto host = MasterHost::open(flags.host.directory); host && s3_flags.url.empty()) {
        TRY(const Config config, host->config());
        if (config.store.snapshot_s3.url.empty())
            return print_local_snapshots(config.store.snapshot_dir);
    }
    TRY(const S3Bucket bucket, open_snapshot_bucket(s3_flags, flags.host.directory));
    TRY(const auto objects, list_snapshots(bucket, ""));
    boost::json::array list;
    Table table({"UPLOADED", "BYTES", "REVISION", "URL"});
    std::set<std::string> clusters;
    for (const auto& [name, bytes, modified] : objects) {
        clusters.insert(cluster_of(name));
        list.push_back({{"url", bucket.url(name)}, {"bytes", bytes}, {"uploaded", modified}});
        const std::int64_t revision = revision_of(name);
        if (revision != 0) list.back().as_object()["revision"] = revision;
        table.add(modified, bytes, revision != 0 ? std::to_string(revision) : "unknown",
                  bucket.url(name));
    }
    if (!as_json()) table.print();
    clusters.erase("");
    if (clusters.size() > 1)
        fmt::print(stderr,
                   "warning: these are from {} clusters, as after a recovery. Each name "
                   "begins with its cluster's ID; choose the right one\n",
                   clusters.size());
    if (as_json()) print_json(boost::json::object{{"snapshots", std::move(list)}});
    return {};
}

CLI::App* command(CLI::App& app, const char* name, const char* help,
                  base::Status (*run)(const RecoveryOptions&)) {
    auto* sub = host_command(app, name, help, [run] { return run(flags); }, &flags.host.directory);
    add_masters_option(sub, &flags.masters);
    return sub;
}

void add_force(CLI::App* sub) {
    sub->add_flag("--force", flags.force,
                  "Proceed even if this node lacks writes, or the cluster appears to have quorum. "
                  "A cluster that has one keeps serving beside the new one.");
    add_dry_run_flag(sub, &flags.dry_run);
}

}  // namespace

void add_promote_command(CLI::App& standby) {
    add_force(command(standby, "promote",
                      "Turn this standby into the first control-plane node of a new cluster, after "
                      "the old cluster is permanently lost.",
                      promote));
}

void add_recovery_commands(CLI::App& app) {
    auto* rebuild = command(
        app, "recover",
        "Rebuild the cluster from this node's data after quorum is permanently lost.",
        recover_command);
    add_force(rebuild);
    rebuild
        ->add_flag("--keep-this-cluster", keeps_this_cluster,
                   "If a recovery or a restore has left two clusters running, keep this node's, "
                   "and stop the other one. Nothing is rebuilt.")
        ->excludes("--force", "--control-plane-nodes");
    auto* again = command(
        app, "restore",
        "Restore a snapshot: of a lost cluster, with this host as its first control-plane node, or "
        "with --in-place into the running cluster.",
        restore_command);
    add_required(again, "file", flags.file, "Path or s3:// URL of the snapshot.");
    again->add_option(
        "--cluster-key", flags.cluster_key,
        "Path of cluster.key from any node of the lost cluster, or the contents of that file.");
    again->add_flag("--dry-run", flags.dry_run,
                    "Check the snapshot and print the planned steps without changing anything.");
    again->add_flag("--drill", flags.is_drill,
                    "Test the snapshot on a copy that replaces no cluster, and has neither the "
                    "cluster's VIP and API names nor its uploads.");
    again->add_flag("--force", flags.force, "Accept a snapshot that was taken of a drill.");
    again->add_flag("--worker", flags.is_worker, "Also run pods on this host, unless it is a drill.");
    add_host_options(again, &flags.host);
    add_s3_options(again, &s3_flags);
    again
        ->add_flag("--in-place", is_in_place,
                   "Replace the data on all nodes of this running cluster, after saving it.")
        ->excludes("--drill", "--worker", "--control-plane-nodes", "--name", "--address", "--state-dir", "--api-port", "--client-port",
                   "--peer-port");
}

void add_snapshot_list_command(CLI::App& snapshot) {
    auto* list = host_command(snapshot, "list",
                              "List the snapshots in S3, by revision. On a control-plane node, "
                              "the defaults come from config.yaml. Without a bucket, list its "
                              "local snapshots.",
                              print_snapshots, &flags.host.directory);
    list->add_option("url", s3_flags.url, "Bucket and prefix, as s3://BUCKET/PREFIX.");
    add_s3_options(list, &s3_flags);
}

}  // namespace tools
