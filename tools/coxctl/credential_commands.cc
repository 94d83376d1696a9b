// `coxctl revoke`, `kubeconfig`, `token list` and `token delete`.

#include <CLI/CLI.hpp>

#include "hosts/local/cluster.h"
#include "hosts/operations/credentials.h"
#include "hosts/operations/revocation.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {

void add_credential_commands(CLI::App& app) {
    static std::string argument;
    static std::vector<std::string> lost;
    static KubeconfigRequest request;
    static RollingOptions options;

    auto* token = app.get_subcommand("token");
    node_command(*token, "list",
                 "List the join tokens and bootstrap tokens, without their secrets.",
                 [](const auto& host) { return print_tokens(host, as_json()); });
    node_command(*token, "delete", "Delete a join token or a bootstrap token.",
                 [](const auto& host) { return delete_token(host, argument); })
        ->add_option("id", argument, "ID of the token, or the whole token.")
        ->required();

    auto* kubeconfig = add_group(app, "kubeconfig", "Issue credentials for the Kubernetes API.");
    const auto issue = []() -> base::Status {
        if (!local_cluster_directory().empty()) {
            TRY(const Cluster cluster, open_local_cluster());
            return print_kubeconfig(cluster, request);
        }
        TRY(const MasterHost host, MasterHost::open(host_directory()));
        return print_kubeconfig(host, request);
    };
    auto* create = host_command(*kubeconfig, "create",
                                "Print a kubeconfig with a new client certificate.", issue);
    add_cluster_option(create);
    add_required(create, "--user", request.user, "Name of the user.");
    create->add_option("--group", request.groups, "Group of the user. Repeat it for several.");
    add_text(create, "--ttl", request.ttl, "Lifetime of the certificate, as a duration.");

    auto* revoke = add_group(app, "revoke", "Lock out leaked credentials.");
    node_command(*revoke, "list", "List the revoked users, certificates and CAs.",
                 [](const auto& host) { return print_revocations(host, as_json()); });
    auto* file =
        node_command(*revoke, "kubeconfig", "Revoke the client certificate of a kubeconfig.",
                     [](const auto& host) { return revoke_kubeconfig(host, argument, options); });
    add_required(file, "file", argument, "Path of the kubeconfig.");
    auto* user = node_command(
        *revoke, "user", "Revoke all client certificates that were issued to a user until now.",
        [](const auto& host) { return revoke_user(host, argument, options); });
    add_required(user, "name", argument, "Name of the user.");
    const auto replace = [](const auto& host) { return revoke_keys(host, lost, options); };
    auto* cas = node_command(*revoke, "old-cas",
                             "Stop trusting all but the newest CAs. All members restart.",
                             [](const auto& host) { return revoke_old_cas(host, options); });
    auto* keys =
        node_command(*revoke, "keys", "Replace all CAs and keys. All members restart.", replace);
    auto* node =
        node_command(*revoke, "node",
                     "Remove a lost control-plane node, and replace all CAs and keys.", replace);
    node->add_option("name", lost, "Names of the lost nodes or standbys.")->required();
    for (auto* one : {cas, keys, node})
        one->add_flag("--force", options.force,
                      "Proceed although kubelets may need new certificates.");
    for (auto* one : {file, user, cas, keys, node})
        add_dry_run_flag(one, &options.dry_run);
}

}  // namespace tools
