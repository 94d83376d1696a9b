// `coxctl separate init` and `coxctl separate issue`.

#include <CLI/CLI.hpp>

#include "hosts/operations/separate_hosts.h"
#include "tools/coxctl/host_commands.h"

namespace tools {
namespace {

void add_process_settings_flag(CLI::App* command, std::vector<std::string>* settings) {
    command
        ->add_option("--set", *settings,
                     "Add a \"flag: value\" line to the process's configuration. Repeatable.")
        ->allow_extra_args(false);
}

void add_separate_init(CLI::App& parent) {
    static SeparateClusterOptions options{.directory = kHostDirectory};
    CLI::App* init = host_command(
        parent, "init",
        "Create the CAs and keys of a new cluster, and configure this host's datastore member.",
        [] { return init_separate_cluster(options); }, &options.directory);
    add_list(init, "--store", options.stores,
             "Name and address of every datastore member, as NAME=HOST,NAME=HOST.")
        ->allow_extra_args(false)
        ->required();
    add_list(init, "--api-address", options.api_names,
             "Host or host:port at which clients reach the API: a load balancer, or the "
             "only API server. Further ones are added to the serving certificates.")
        ->allow_extra_args(false)
        ->required();
    init->add_option("--name", options.name,
                     "Name of this host's member in --store. Default: the hostname.");
    add_process_settings_flag(init, &options.settings);
}

void add_separate_issue(CLI::App& parent) {
    static ProcessRequest request;
    const auto run = [](const MasterHost& host) { return issue_process(host, request); };
    CLI::App* issue = node_command(
        parent, "issue",
        "Write a directory with the credentials and the configuration of one process. Run it on a "
        "datastore member or a control-plane node.",
        run);
    issue->add_option("role", request.role, "The command of coxswain that the process runs.")
        ->check(CLI::IsMember({"store", "apiserver", "controllers", "scheduler"}))
        ->required();
    add_required(issue, "--to", request.output, "Empty or new directory to write.");
    issue->add_option("--name", request.name,
                      "Name of the process. It is required for a datastore member.");
    issue->add_option("--address", request.address,
                      "IP or IP:PORT on which the API server listens, or the host of a datastore "
                      "member that joins a running cluster.");
    issue->add_option("--server", request.server,
                      "Host or host:port of the API, for the controllers or the scheduler. "
                      "Default: the cluster's API address.");
    issue->add_option("--install-dir", request.install_directory,
                      "Path that the directory will have on the process's host. Default: "
                      "/etc/coxswain for a datastore member, otherwise /etc/coxswain-ROLE.");
    add_process_settings_flag(issue, &request.settings);
}

}  // namespace

void add_separate_commands(CLI::App& app) {
    CLI::App* separate = add_group(
        app, "separate", "Set up the control plane's components as separate processes on hosts.");
    add_separate_init(*separate);
    add_separate_issue(*separate);
    // host_command() adds --output, but these commands print only a command line.
    for (CLI::App* command : separate->get_subcommands({}))
        command->remove_option(command->get_option("--output"));
}

}  // namespace tools
