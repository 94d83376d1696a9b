#include "tools/coxctl/help.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <numeric>
#include <sstream>

#include "tools/coxctl/command_line.h"
#include "tools/coxctl/commands.h"
#include "tools/describe.h"

namespace tools {

namespace {

using TextPair = std::pair<std::string_view, const char*>;

// A command that is in none of these appears under the last.
constexpr TextPair kCommandGroups[] = {
    {"Set up", "init join token leave addons migrate standby separate cluster"},
    {"Inspect", "doctor status top bench explain-scheduling"},
    {"Operate", "start stop restart config upgrade rollout"},
    {"Back up and recover", "snapshot restore recover runbook"},
    {"Credentials", "kubeconfig certs secrets revoke"},
    {"Load balancers", "haproxy-config haproxy-sync keepalived-config"},
    {"Datastore",
     "get list put del watch txn lease lock member move-leader alarm compact defrag hash import"},
    {"Datastore authentication", "auth user role"},
    {"Run by services", ""},
};

constexpr TextPair kExamples[] = {
    {"coxctl",
     "  coxctl init --worker             Create a cluster that runs containers on this host\n"
     "  coxctl token create --worker     Print the command that adds a worker\n"
     "  coxctl doctor                    Find faults, and print their cures\n"
     "  coxctl help COMMAND              Show a command's flags\n"
     "  coxctl version"},
    {"init",
     "  coxctl init --worker\n"
     "  coxctl init --worker --set \"pod-network: external\" --set \"cluster-cidr: 10.42.0.0/16\"\n"
     "  coxctl init --vip 10.0.0.9"},
    {"join",
     "  coxctl join 10.0.0.11:6443 --token TOKEN --ca-hash HASH --worker\n"
     "  coxctl join 10.0.0.11:6443 --token TOKEN --ca-hash HASH --worker-only"},
    {"config", "  coxctl config get >cluster.yaml\n  coxctl config apply cluster.yaml"},
    {"cluster", "  coxctl cluster up --dir /tmp/demo\n  coxctl cluster down --dir /tmp/demo"},
    {"get",
     "  coxctl get /registry/namespaces/ --prefix --keys-only\n"
     "  coxctl get /registry/namespaces/default -o yaml"},
    {"watch", "  coxctl watch app/ --prefix\n  coxctl watch app/config -- systemctl reload app"},
    {"lock", "  coxctl lock backup -- tar -czf backup.tar.gz data"},
};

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
    {"coxctl cluster chaos", "this command always starts a temporary cluster of its own."},
    {"coxctl snapshot status", "this command works on a file, and not on a cluster."},
    {"coxctl snapshot restore", "this command works on a file, and not on a cluster."},
    {"coxctl secrets",
     "this command is only for hosts, because a local cluster has no keyring. To encrypt its "
     "Secrets, create it with --set \"encryption-provider-config: FILE\"."},
    {"coxctl",
     "this command is only for hosts, and does not work on a local cluster. coxctl cluster --help "
     "lists the commands that start, stop and copy one."},
};

std::string help_row(const std::string& name, const std::string& text, std::size_t column) {
    constexpr std::size_t kWidth = 100;
    std::string out, line = name;
    bool is_full = name.size() >= column && column > 0;
    for (const std::string& word : CLI::detail::split(text, ' ')) {
        if (std::exchange(is_full, false) || line.size() + word.size() >= kWidth)
            out += std::exchange(line, "") + "\n";
        line.resize(std::max(column, line.empty() ? 0 : line.size() + 1), ' ');
        line += word;
    }
    return out + line + "\n";
}

class HelpFormatter final : public CLI::Formatter {
  public:
    std::string make_description(const CLI::App* app) const override {
        return help_row("", app->get_description(), 0);
    }
    std::string make_option(const CLI::Option* option, bool is_positional) const override {
        return help_row("  " + make_option_name(option, is_positional) + make_option_opts(option),
                        option->get_description(), 30);
    }
    std::string make_subcommand(const CLI::App* command) const override {
        const std::string text = command->get_description() + " ";
        return help_row("  " + command->get_name(), text.substr(0, text.find(". ")), 22);
    }
    std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
        if (app->get_parent() != nullptr) return Formatter::make_subcommands(app, mode);
        std::string out;
        auto rest = app->get_subcommands({});
        for (const auto& [title, names] : kCommandGroups) {
            out += fmt::format("\n{}:\n", title);
            for (const std::string& name : CLI::detail::split(names, ' ')) {
                if (name.empty()) continue;
                out += make_subcommand(app->get_subcommand(name));
                std::erase(rest, app->get_subcommand(name));
            }
        }
        for (const CLI::App* command : rest)
            if (!command->get_group().empty()) out += make_subcommand(command);
        return out;
    }
};

void use_formatter(CLI::App* app) {
    app->formatter(std::make_shared<HelpFormatter>());
    for (CLI::App* command : app->get_subcommands({}))
        use_formatter(command);
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    std::iota(row.begin(), row.end(), 0);
    for (const char c : a) {
        std::size_t diagonal = row[0]++;
        for (std::size_t j = 1; j < row.size(); ++j)
            diagonal = std::exchange(
                row[j], std::min({row[j] + 1, row[j - 1] + 1, diagonal + (c == b[j - 1] ? 0 : 1)}));
    }
    return row.back();
}

// What the user may have meant by `word` after `command`, whose whole name is `path`, or "".
std::string suggestion(const CLI::App& command, const std::string& path, const std::string& word) {
    for (const auto& [theirs, ours] : kSynonyms)
        if (theirs == path + " " + word) return ours;
    std::string out;
    std::size_t least = 6;  // three edits
    for (const Candidate& one : complete_words(command, {word.starts_with('-') ? "--" : ""})) {
        // Among equals, swapped letters win.
        const std::size_t cost = 2 * edit_distance(word, one.word) +
                                 (std::ranges::is_permutation(word, one.word) ? 0 : 1);
        if (cost >= least) continue;
        least = cost;
        out = one.word;
    }
    return out;
}

// Through stdout and stderr, which protect a terminal from the words that the message repeats.
int print_error(const CLI::App& app, const CLI::ParseError& error) {
    std::ostringstream out, errors;
    const int code = app.exit(error, out, errors);
    fmt::print("{}", out.str());
    fmt::print(stderr, "{}", errors.str());
    return code;
}

std::vector<std::string> unknown_words(const CLI::App& command) {
    std::vector<std::string> out = command.remaining();
    std::erase(out, "--");
    return out;
}

// CLI11 keeps words in reverse, and its messages expect that.
std::vector<std::string> reversed(const std::vector<std::string>& words) {
    return {words.rbegin(), words.rend()};
}

int explain_error(const CLI::App& app, const CLI::ParseError& error) {
    const CLI::App* command = &app;
    std::string path = app.get_name();
    while (unknown_words(*command).empty() && !command->get_subcommands().empty()) {
        command = command->get_subcommands().front();
        path += " " + command->get_name();
    }
    const bool lacks_command = command->get_require_subcommand_min() > 0;
    if (error.get_exit_code() == 0) return print_error(app, error);
    if (unknown_words(*command).empty()) {
        if (!lacks_command || !app.parsed()) return print_error(app, error);
        fmt::print(stderr, "{}", app.help());
        return error.get_exit_code();
    }
    std::string word = unknown_words(*command).front();
    word.resize(std::min(word.size(), word.find('=')));
    for (const auto& [start, reason] : kWithoutCluster) {
        if (word != "--cluster" || lacks_command || !path.starts_with(start)) continue;
        fmt::print(stderr, "{}: --cluster: {}\n", path, reason);
        return int(CLI::ExitCodes::ExtrasError);
    }
    int code = int(CLI::ExitCodes::RequiredError);
    if (lacks_command && !word.starts_with('-'))
        fmt::print(stderr, "{0}: unknown command {1:?}. {0} --help lists them.\n", path, word);
    else if (error.get_exit_code() == int(CLI::ExitCodes::ExtrasError))
        code = print_error(app, CLI::ExtrasError(reversed(unknown_words(*command))));
    else
        code = print_error(app, error);
    if (const std::string meant = suggestion(*command, path, word); !meant.empty())
        fmt::print(stderr, "Did you mean {}?\n", meant);
    return code;
}

}  // namespace

int parse_with_help(CLI::App& app, int argc, char** argv) {
    use_formatter(&app);
    for (const auto& [name, lines] : kExamples)
        (name == app.get_name() ? &app : app.get_subcommand(std::string(name)))
            ->footer(std::string("Examples:\n") + lines);
    std::vector<std::string> words(argv + 1, argv + argc);
    if (words == std::vector<std::string>{"version"}) words = {"--version"};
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
        return explain_error(app, error);
    }
    return 0;
}

}  // namespace tools
