// `coxctl migrate`.

#include <CLI/CLI.hpp>

#include "hosts/migration/migrate.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {

void add_migrate_commands(CLI::App& app) {
    static MigrateOptions options;
    const auto add = [](CLI::App& parent, const char* name, const char* help,
                        std::function<base::Status()> run) {
        auto* sub = host_command(parent, name, help, std::move(run), &options.host.directory);
        add_text(sub, "--kubernetes-dir", options.kubernetes_dir, "Directory of kubeadm's files.")
            ->envname("COXSWAIN_KUBERNETES_DIR");
        return sub;
    };
    auto* move =
        add(app, "migrate", "Replace a kubeadm control plane. Run it on every control-plane node.",
            [] { return migrate(options); });
    move->require_subcommand(0, 1);
    auto* check = add(*move, "check", "Show what carries over and what blocks. Changes nothing.",
                      [] { return check_migration(options, as_json()); });
    for (auto* sub : {move, check}) {
        add_host_options(sub, &options.host);
        sub->remove_option(sub->get_option("--address"));
        sub->remove_option(sub->get_option("--api-port"));
        sub->get_option("--name")->description("Name of this node. Default: its etcd member's.");
    }
    auto* back = add(*move, "rollback",
                     "Return to kubeadm's control plane, with all data. Run it on every node.",
                     [] { return roll_back_migration(options); });
    for (auto* sub : {check, back})
        add_text(sub, "--etcdutl", options.etcdutl, "Program that restores etcd's data directory.");
    back->add_flag("--force", options.force, "Proceed although revoked certificates become valid.");
}

}  // namespace tools
