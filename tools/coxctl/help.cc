#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <string>
#include <utility>
#include <vector>

#include "tools/coxctl/command_line.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/examples.h"
#include "tools/usage.h"

namespace tools {

namespace {

using TextPair = std::pair<std::string_view, const char*>;

// A command that is in none of these appears under the last.
constexpr CommandGroup kCommandGroups[] = {
    {"Set up", "init join token leave addons migrate standby separate cluster"},
    {"Inspect", "doctor status top bench explain-scheduling version"},
    {"Operate", "start stop restart config upgrade rollout"},
    {"Back up and recover", "snapshot restore recover runbook"},
    {"Credentials", "kubeconfig certs secrets revoke"},
    {"Load balancers", "haproxy-config haproxy-sync keepalived-config"},
    {"Datastore",
     "get list put del watch txn lease lock member move-leader alarm compact defrag hash import"},
    {"Datastore authentication", "auth user role"},
    {"Run by services", ""},
};

constexpr const char* kFirstSteps = R"(Examples:
  # Create a cluster that also runs pods on this host.
  coxctl init --worker
  # Print the command that adds workers.
  coxctl token create --worker
  # Find faults, and print their cures.
  coxctl doctor
  # Show the flags and the examples of a command.
  coxctl help token create
  # Print the completion script for bash, zsh or fish.
  coxctl completion bash)";

// The words of other tools.
constexpr TextPair kSynonyms[] = {
    {"coxctl reset", "coxctl leave"},
    {"coxctl uninstall", "coxctl leave"},
    {"coxctl up", "coxctl init, or coxctl cluster up"},
    {"coxctl down", "coxctl stop, or coxctl cluster down"},
    {"coxctl simulate", "coxswain simulate"},
    {"coxctl server", "coxswain server"},
    {"coxctl endpoint", "coxctl status, or coxctl hash"},
    {"coxctl compaction", "coxctl compact"},
    {"coxctl init --cluster-cidr", "--set \"cluster-cidr: CIDR\""},
    {"coxctl init --pod-network-cidr", "--set \"cluster-cidr: CIDR\""},
    {"coxctl init --service-cidr", "--set \"service-cluster-ip-range: CIDR\""},
    {"coxctl init --tls-san", "--api-address"},
    {"coxctl init --control-plane-endpoint", "--api-address"},
};

// Why the commands whose names start with these words reject --cluster. The first match counts.
constexpr TextPair kWithoutCluster[] = {
    {"coxctl cluster chaos", "This command always starts a temporary cluster of its own."},
    {"coxctl snapshot status", "This command works on a file, and not on a cluster."},
    {"coxctl snapshot restore", "This command works on a file, and not on a cluster."},
    {"coxctl version", "coxctl status shows the versions of a cluster's members."},
    {"coxctl secrets",
     "This command is only for hosts, because a local cluster has no keyring. To encrypt its "
     "Secrets, create it with --set \"encryption-provider-config: FILE\"."},
    {"coxctl",
     "This command is only for hosts, and does not work on a local cluster. coxctl cluster --help "
     "lists the commands that start, stop and copy one."},
};

std::string advice_on(const CLI::App& command, const std::string& word) {
    const std::string name = whole_name(command);
    for (const auto& [theirs, ours] : kSynonyms)
        if (theirs == name + " " + word) return fmt::format("Did you mean {}?", ours);
    if (word == "--cluster" && command.get_require_subcommand_min() == 0)
        for (const auto& [start, reason] : kWithoutCluster)
            if (name.starts_with(start)) return reason;
    return "";
}

}  // namespace

void add_help(CLI::App& app) {
    format_help(app, kCommandGroups);
    add_examples(app, kCoxctlExamples);
    app.footer(kFirstSteps);
}

int parse_with_help(CLI::App& app, int argc, char** argv) {
    std::vector<std::string> words(argv + 1, argv + argc);
    if (!words.empty() && words.front() == "help") {
        words.erase(words.begin());
        words.emplace_back("--help");
    }
    try {
        words = arrange_command_line(app, words);
        std::vector<char*> arranged{argv[0]};
        for (std::string& word : words)
            arranged.push_back(word.data());
        app.parse(take_cluster_run_command(int(arranged.size()), arranged.data()), arranged.data());
    } catch (const CLI::ParseError& error) {
        return print_parse_result(app, error, advice_on);
    }
    return 0;
}

}  // namespace tools
