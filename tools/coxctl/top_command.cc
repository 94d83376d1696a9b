// coxctl top: its flags, and which kubeconfig it uses.

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "hosts/node/master_host.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/top/top.h"

namespace tools {

void add_top_command(CLI::App& app) {
    static top::Options options;
    static std::string host = kHostDirectory, sort = "load";
    const auto run = []() -> base::Status {
        const std::string admin = host + "/admin.kubeconfig";
        TRY(const std::string local, local_kubeconfig());
        if (!local.empty()) options.kubeconfig = local;
        const bool is_node = has_flag("--host-dir") || (std::getenv("KUBECONFIG") == nullptr &&
                                                        ::access(admin.c_str(), R_OK) == 0);
        if (options.kubeconfig.empty() && is_node) options.kubeconfig = admin;
        for (const auto& choice : top::kSortChoices)
            if (sort == choice.name) options.view.sort = choice.key;
        options.as_json = as_json();
        return top::run(options);
    };
    auto* command = file_command(
        app, "top", "Show the API servers, and the users and resources that load them.", run);
    command->add_option("--kubeconfig", options.kubeconfig,
                        "Path of the kubeconfig. Default: the local cluster's, $KUBECONFIG, the "
                        "one in --host-dir, or ~/.kube/config.");
    add_cluster_option(command);
    add_text(command, "--host-dir", host, "Configuration directory of this control-plane node.")
        ->envname("COXSWAIN_HOST_DIR");
    std::vector<std::string> keys;
    keys.reserve(top::kSortChoices.size());
    for (const auto& choice : top::kSortChoices)
        keys.emplace_back(choice.name);
    add_text(command, "--sort", sort, "Order of the rows. load combines CPU, memory and 429s.",
             keys);
    command->add_flag("--resources", options.view.shows_resources, "Show resources, not users.");
    add_number(command, "--interval-ms", options.interval_ms, "Refresh interval, in milliseconds.",
               100, 3'600'000);
    add_number(command, "--timeout-ms", options.timeout_ms, "Request timeout, in milliseconds.", 1,
               3'600'000);
}

}  // namespace tools
