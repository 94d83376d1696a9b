// `coxctl config`, `rollout`, `upgrade`, `addons` and `vip`.

#include <CLI/CLI.hpp>

#include "hosts/balancer/vip.h"
#include "hosts/engine/host_change.h"
#include "hosts/node/host_record.h"
#include "hosts/objects/addons.h"
#include "hosts/operations/restore_in_place.h"
#include "hosts/operations/revocation.h"
#include "hosts/operations/rollout.h"
#include "hosts/operations/secrets.h"
#include "hosts/operations/upgrade.h"
#include "hosts/worker/service.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {
namespace {

struct OperationFlags {
    std::string vip_files;
    RolloutOptions rollout;
    UpgradeOptions upgrade;
    AddonOptions addons;
};

void add_upgrade_command(CLI::App& app, OperationFlags& given) {
    UpgradeOptions& options = given.upgrade;
    auto* sub = node_command(
        app, "upgrade",
        "Take all control-plane nodes to another Coxswain release, or to the next Kubernetes "
        "version, one at a time, with coxctl doctor between them.",
        [&](const auto& host) -> base::Status {
            if (!options.kubernetes.empty()) return upgrade_kubernetes(host, options);
            if (options.install.empty())
                return base::invalid_argument("pass --to and --install, or --kubernetes");
            return upgrade_cluster(host, options);
        });
    auto* to = sub->add_option("--to", options.version,
                               "Coxswain version that the nodes must run afterwards.");
    sub->add_option("--install", options.install,
                    "Shell command that installs that release on $NODE_NAME at $NODE_ADDRESS, and "
                    "restarts it.")
        ->needs(to);
    sub->add_option(
           "--rollback", options.rollback,
           "The same for the current release. Default: stop at a failure without rolling back.")
        ->needs(to);
    sub->add_option("--kubernetes", options.kubernetes,
                    "Raise the cluster's Kubernetes version by one minor release, to this one.")
        ->excludes(to);
    sub->add_flag(
        "--force", options.force,
        "Continue although a restart interrupts the quorum, or a partial upgrade has errors. With "
        "--kubernetes, continue despite old kubelets or invalid objects.");
    add_dry_run_flag(sub, &options.dry_run);
    add_timeout_option(sub, &options.timeout, "Time for each node to become healthy.");
}

void add_addon_commands(CLI::App& app, OperationFlags& given) {
    AddonOptions& options = given.addons;
    auto* addons = add_group(app, "addons", "Install and upgrade kube-proxy and CoreDNS.");
    const auto add = [&](const char* name, const char* help, auto* run) {
        auto* sub = node_command(*addons, name, help,
                                 [&options, run](const auto& host) { return run(host, options); });
        sub->add_option("names", options.names,
                        "Add-ons: kube-proxy, coredns or metrics-server. Default: the first two.");
        sub->add_option("--image", options.image, "Image of the one named add-on, with its tag.");
        add_dry_run_flag(sub, &options.dry_run);
        return sub;
    };
    add("install", "Create the add-ons' objects that are missing.", install_addons)
        ->add_option("--image-repository", options.repository,
                     "Registry or mirror that has the images kube-proxy, coredns/coredns and "
                     "metrics-server/metrics-server. Default: registry.k8s.io.");
    add_timeout_option(
        add("upgrade", "Update the installed add-ons' images to this release's versions.",
            upgrade_addons),
        &options.timeout, "Time after which a rollout without progress is undone.");
}

// Ends the rollout, or else the first of the other operations, none of which is a restore.
base::Status end_change(const MasterHost& host, const StoredSpec& stored,
                        const RolloutOptions& options) {
    if (!stored.rollout.id.empty() || stored.unfinished.empty()) return roll_out(host, options);
    const auto& [command, record] = *stored.unfinished.begin();
    if (!options.resumes)
        return base::invalid_argument(command + " cannot be undone; run coxctl rollout resume");
    if (command == kRevokeCasCommand) return revoke_old_cas(host, options);
    if (command == kSecretsCommand && !record.empty())
        return run_secrets_command(host, record[0], options);
    if (command == kRevokeKeysCommand && !record.empty())
        return resume_revoke_keys(host, record, options);
    return base::unimplemented("this release cannot resume " + command);
}

base::Status end_host_change(const MasterHost& host, const HostRecord& record,
                             const RolloutOptions& options) {
    if (!options.resumes || !record.is_prepared || record.adds_worker) return record.error();
    if (options.dry_run) return fmt::print("{}\n", host.describe_start()), base::Status();
    TRY(const auto lock, lock_host(host.files().directory()));
    TRY_VOID(host.start());
    TRY_VOID(host.wait_ready(options.timeout));
    say("{} is complete", record.command);
    return conclude_host_change(host);
}

// `coxctl rollout resume` and `undo`. Each call ends at most one operation.
base::Status end_operation(const MasterHost& host, const RolloutOptions& options) {
    const auto own = read_host_record(host.files().directory());
    // The cluster's operations come first, because one of them may keep this node from starting.
    if (const auto all = own && host.serves_api() ? read_stored_spec(host) : StoredSpec();
        own && (!all || !host.runs() || (all->rollout.id.empty() && all->unfinished.empty())))
        return end_host_change(host, *own, options);
    TRY_VOID(host.check_serves_api());
    TRY(StoredSpec stored, read_stored_spec(host));
    if (stored.unfinished.erase(kRestoreCommand) == 0) return end_change(host, stored, options);
    // First, because the others need a quorum.
    base::Status ended = end_restore(host, options);
    const bool is_alone = stored.rollout.id.empty() && stored.unfinished.empty();
    if (ended || is_alone || ended.error().code != base::Code::kUnavailable) return ended;
    // The other operation may be what keeps a member down.
    say("{}: {}", kRestoreCommand, ended.error().message);
    TRY_VOID(end_change(host, stored, options));
    return base::unavailable(kRestoreCommand +
                             std::string(" is still unfinished; run this command again"));
}

void add_config_commands(CLI::App& app, OperationFlags& given) {
    auto* config = add_group(app, "config",
                             "Manage the settings and files that all control-plane nodes share.");
    node_command(*config, "get",
                 "Print the cluster specification, including any secrets in its files.",
                 [](const MasterHost& host) { return print_spec(host, as_json()); });
    auto* diff = node_command(*config, "diff",
                              "Show what a specification would change, and each node's overrides.",
                              [&given](const MasterHost& host) {
                                  return print_spec_diff(host, given.rollout, as_json());
                              });
    auto* apply =
        node_command(*config, "apply",
                     "Check a specification on all nodes and restart them one at a time. Roll "
                     "back if one does not become healthy.",
                     [&given](const MasterHost& host) { return roll_out(host, given.rollout); });
    for (auto* sub : {diff, apply}) {
        sub->add_option("file", given.rollout.file,
                        "Path of the whole new specification. Default: the current one.")
            ->check(CLI::ExistingFile);
        sub->add_flag("--reset-overrides", given.rollout.resets_overrides,
                      "Also replace the settings that were edited in a node's config.yaml, except "
                      "for those that may differ between nodes.");
    }
    auto* rollout =
        add_group(app, "rollout",
                  "End an interrupted coxctl config apply, restart --all, upgrade "
                  "--kubernetes, restore, revoke or secrets, or this host's init, join or "
                  "recovery.");
    const auto add_ending = [&](const char* name, const char* help, bool resumes) {
        const auto run = [&given, resumes](const MasterHost& host) {
            given.rollout.resumes = resumes;
            return end_operation(host, given.rollout);
        };
        return node_command(*rollout, name, help, run);
    };
    for (auto* sub :
         {apply, add_ending("resume", "Complete the interrupted operation.", true),
          add_ending("undo",
                     "Return all nodes to the committed specification, or discard a restore.",
                     false)}) {
        sub->add_flag("--dry-run", given.rollout.dry_run,
                      "Check the specification on all nodes without changing anything.");
        sub->add_flag("--force", given.rollout.force,
                      "Proceed although the change cuts off clients, invalidates tokens, "
                      "interrupts the quorum, overwrites another edit, or removes settings that "
                      "the file is not based on.");
        add_timeout_option(sub, &given.rollout.timeout, "Time for each node to become healthy.");
    }
}

}  // namespace

CLI::Option* add_timeout_option(CLI::App* command, base::Millis* value, const char* help) {
    const auto set = [value](base::Millis time) {
        if (time < std::chrono::seconds(1))
            throw CLI::ValidationError("--timeout must be at least 1s");
        *value = time;
    };
    return add_duration(command, "--timeout", help, set)
        ->type_name("TEXT")
        ->default_str(fmt::format("{}s", value->count() / 1000));
}

void add_operation_commands(CLI::App& app) {
    static OperationFlags given;
    add_config_commands(app, given);
    add_upgrade_command(app, given);
    add_addon_commands(app, given);
    file_command(app, "worker",
                 "Run this worker's node programs. coxctl start runs this as a service.",
                 [] { return note_ignored_cluster(), serve_worker(); });
    host_command(
        app, "vip",
        "Run HAProxy and keepalived for the cluster's VIP. coxctl start runs this as a service.",
        [] { return serve_vip(host_directory(), given.vip_files); })
        ->add_option("--files", given.vip_files,
                     "Directory for their files. Default: vip in the node's state directory.");
}

}  // namespace tools
