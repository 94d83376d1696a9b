// The flags and checks that the commands of a host share.

#include <unistd.h>

#include <CLI/CLI.hpp>

#include "hosts/operations/separate_hosts.h"
#include "hosts/worker/worker_host.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

// The other commands manage `coxswain server`, through its unit, its agent or its API server.
base::Status check_applies(const std::string& parent, const std::string& name,
                           const std::string& directory) {
    const std::string role = separate_role(directory);
    if (role.empty()) return {};
    const std::string command = parent == "coxctl" ? name : parent + " " + name;
    const bool needs_only_store = parent == "separate" || parent == "secrets" ||
                                  parent == "kubeconfig" || command == "revoke user" ||
                                  command == "revoke kubeconfig" || command == "certs status";
    if (role == "store" && needs_only_store) return {};
    return failed_precondition(fmt::format(
        "{} belongs to a separate {} process, and coxctl {} needs {}", directory, role, command,
        needs_only_store ? "a datastore member or a control-plane node"
                         : "a control-plane node from coxctl init or coxctl join"));
}

}  // namespace

void note_ignored_cluster() {
    if (!variable("COXCTL_CLUSTER_DIR").empty())
        say("note: this command acts on this host, and not on the local cluster in "
            "COXCTL_CLUSTER_DIR");
}

CLI::App* host_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status()> run, std::string* directory) {
    const auto run_on_host = [&parent, name, directory, run = std::move(run)]() -> base::Status {
        if (local_cluster_directory().empty())
            TRY_VOID(check_applies(parent.get_name(), name, *directory));
        if (!has_flag("--dir") &&
            parent.get_subcommand(name)->get_option_no_throw("--cluster") == nullptr)
            note_ignored_cluster();
        return run();
    };
    auto* sub = file_command(parent, name, help, run_on_host);
    sub->add_option("--dir", *directory,
                    "Directory with this node's configuration, certificates and keys.")
        ->envname("COXSWAIN_HOST_DIR")
        ->default_str(*directory);
    return sub;
}

CLI::App* node_command(CLI::App& parent, const char* name, const char* help,
                       std::function<base::Status(const MasterHost&)> run, std::string* directory) {
    const auto open_and_run = [directory, run = std::move(run)]() -> base::Status {
        TRY(const MasterHost host, MasterHost::open(*directory));
        return run(host);
    };
    return host_command(parent, name, help, open_and_run, directory);
}

void add_host_options(CLI::App* sub, HostOptions* o) {
    sub->add_option("--name", o->name, "Name of this node. Default: the hostname.");
    sub->add_option("--address", o->address,
                    "IP address or DNS name at which other hosts reach this one. Default: the "
                    "source address of the default route.");
    sub->add_option("--state-dir", o->state,
                    "Directory for data, snapshots and the log. Default: /var/lib/coxswain, or the "
                    "subdirectory state of a non-default --dir.");
    sub->add_option("--api-port", o->api_port,
                    "Port of the Kubernetes API. It must be the same on all control-plane nodes.")
        ->capture_default_str();
    sub->add_option("--client-port", o->client_port, "Port of the datastore's etcd API.")
        ->capture_default_str();
    sub->add_option("--peer-port", o->peer_port,
                    "Port for Raft traffic between control-plane nodes.")
        ->capture_default_str();
}

void add_join_options(CLI::App* sub, JoinOptions* o) {
    sub->add_option("api", o->api, "Address (host:port) of the cluster's Kubernetes API.");
    sub->add_option("--token", o->token, "Join token from coxctl init or coxctl token create.");
    sub->add_option(
        "--ca-hash", o->ca_hash,
        "Hash of the cluster CA, with which this host verifies the cluster before it joins.");
}

void add_masters_option(CLI::App* command, int* masters) {
    add_number(command, "--control-plane-nodes", *masters,
               "Planned number of control-plane nodes, including this one. The printed join token "
               "admits the others. With --worker, it is printed only if this flag is given.",
               1, 99);
}

void add_s3_options(CLI::App* command, S3Options* options) {
    for (const S3Flag& flag : kS3Flags)
        command->add_option(std::string("--") + flag.name, options->*flag.value, flag.help);
}

void add_dry_run_flag(CLI::App* command, bool* dry_run) {
    command->add_flag("--dry-run", *dry_run, "Print the planned steps without changing anything.");
}

bool is_only_worker(const std::string& directory) {
    const auto member = MasterHost::open(directory);
    return !member && member.error().code == base::Code::kNotFound && has_worker(directory) &&
           !hosts::HostFiles(directory).keyring();
}

base::Status act_on_worker(const std::string& directory, bool dry_run, const char* verb,
                           base::Status (*run)()) {
    if (!has_worker(directory)) return {};
    if (!dry_run) return run();
    fmt::print("{} the worker on this host\n", verb);
    return {};
}

}  // namespace tools
