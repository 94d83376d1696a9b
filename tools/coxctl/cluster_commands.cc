#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <csignal>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/local/cluster.h"
#include "hosts/local/owned.h"
#include "hosts/local/temporary_cluster.h"
#include "hosts/local/manifests.h"
#include "hosts/settings/spec.h"
#include "hosts/system/shell.h"
#include "tools/coxctl/cluster_status.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"
#include "hosts/system/progress.h"

namespace tools {

namespace {

constexpr const char* kClusterVariable = "COXCTL_CLUSTER_DIR";

// The flags of up, clone and run.
struct StartFlags {
    ClusterOptions options;
    FixtureSources sources;
    std::string original;  // the directory to clone, or ""
    std::string format = "text";
    bool foreground = false;
    base::Millis timeout{60'000};
    // Only of run.
    std::uint16_t webhook_port = 0;  // 0: the webhooks stay as they are
    bool keeps_failed = false;
};

// Gives the Nodes among the objects to the options, and returns the other objects.
base::Result<std::vector<Manifest>> read_fixture(StartFlags* flags) {
    TRY(ClusterFixture fixture, ClusterFixture::read(flags->sources));
    if (!flags->original.empty() && !fixture.nodes.empty())
        return base::invalid_argument("--manifests: a clone cannot get more Nodes");
    flags->options.shaped_nodes = std::move(fixture.nodes);
    return std::move(fixture.manifests);
}

// Whether the configuration of that process has each of `lines`.
bool has_settings(const Daemon& process, const std::vector<std::string>& lines) {
    const std::string text = base::read_file(process.path("config.yaml")).value_or("");
    const Spec own = parse_spec(text, "").value_or(Spec());
    return std::ranges::all_of(lines, [&](const std::string& line) {
        const auto wanted = parse_spec(line, "--set");
        return wanted && std::ranges::includes(own, *wanted);
    });
}

// A script may repeat the flags with which it has created the cluster, but none can change it.
base::Status check_creation_flags(const Cluster& cluster, const ClusterOptions& wanted) {
    const std::string& first = cluster.members().front().name;
    const Daemon nodes = cluster.daemon("hollow-nodes");
    const std::string shapes = base::read_file(nodes.path("nodes.json")).value_or("");
    const auto has_shape = [&](const auto& node) { return shapes.find(node.second) != shapes.npos; };
    const auto certificate =
        net::parse_certificate(base::read_file(cluster.pki(first + ".crt")).value_or(""));
    const auto has_name = [&](const std::string& name) {
        return !certificate || std::ranges::count(certificate->dns_names, name) > 0 ||
               std::ranges::count(certificate->ip_addresses, hosts::canonical_ip(name)) > 0;
    };
    const std::pair<const char*, bool> matches[] = {
        {"--members", wanted.members == std::ssize(cluster.members())},
        {"--haproxy", wanted.haproxy == cluster.has_haproxy()},
        {"--insecure", wanted.insecure == cluster.insecure()},
        {"--separate", wanted.separate != cluster.processes().empty()},
        {"--hollow-nodes", has_settings(nodes, {fmt::format("count: {}", wanted.hollow_nodes)}) ||
                               (wanted.hollow_nodes == 0 && !base::read_file(nodes.path("config.yaml")))},
        {"--node-pool", std::ranges::all_of(wanted.shaped_nodes, has_shape)},
        {"--scenario", std::ranges::all_of(wanted.shaped_nodes, has_shape)},
        {"--tls-san", std::ranges::all_of(wanted.api_names, has_name)},
        {"--set", has_settings(cluster.daemon(first), wanted.extra_flags)}};
    for (const auto& [flag, is_same] : matches)
        if (has_flag(flag) && !is_same)
            return base::invalid_argument(fmt::format(
                "{} would not be applied, because {} already has a cluster without it. Leave the "
                "flag out, or run coxctl cluster down --remove first",
                flag, wanted.directory));
    return {};
}

// Opens, creates or clones it. `is_new` is false if it was there already.
base::Result<Cluster> prepare_cluster(const StartFlags& flags, bool* is_new) {
    const ClusterOptions& options = flags.options;
    if (!flags.original.empty()) {
        TRY(const Cluster source, Cluster::open_even_if_moved(flags.original));
        TRY_VOID(source.copy_to(options.directory));
    }
    auto opened = Cluster::open_even_if_moved(options.directory);
    *is_new = !opened || !flags.original.empty();
    if (!opened && opened.error().code == base::Code::kNotFound) return Cluster::create(options);
    TRY_VOID(opened);
    if (!*is_new) TRY_VOID(check_creation_flags(*opened, options));
    if (!*is_new && opened->has_moved())
        fmt::print(stderr, "the cluster was moved or copied: it gets new ports and a new kubeconfig\n");
    TRY_VOID(opened->relocate(options.base_port));
    return opened;
}

base::Status down(const std::string& directory, bool remove) {
    TRY(const Cluster cluster, Cluster::open_even_if_moved(directory));
    TRY(const auto stopped, cluster.stop(SIGTERM));
    for (const auto& what : stopped)
        fmt::print(stderr, "stopped {}\n", what);
    std::error_code ec;
    if (remove) std::filesystem::remove_all(directory, ec);
    return {};
}

// In the foreground: until a signal, or until no member runs.
base::Status announce_and_serve(const Cluster& cluster, const StartFlags& flags) {
    if (cluster.members().size() == 1)
        fmt::print(stderr, "the member is ready\n");
    else
        fmt::print(stderr, "all {} members are ready\n", cluster.members().size());
    if (flags.format == "json")
        fmt::print("{}\n", boost::json::serialize(cluster_status_json(cluster)));
    else
        fmt::print("export KUBECONFIG={}\nexport {}={}\nkubectl get nodes\n{}",
                   shell_word(cluster.kubeconfig_path()), kClusterVariable,
                   shell_word(cluster.directory()),
                   flags.foreground ? "the cluster is ready\n" : "");
    std::fflush(stdout);
    while (flags.foreground && g_is_interrupted == 0) {
        if (!cluster.is_running())
            return base::unavailable("every member has exited; see " + cluster.daemon("m1").log());
        std::this_thread::sleep_for(base::Millis(100));
    }
    return {};
}

base::Status up(StartFlags flags) {
    if (flags.foreground) note_interruptions({SIGINT, SIGTERM, SIGHUP});
    TRY(auto manifests, read_fixture(&flags));
    bool is_new = false;
    TRY(Cluster cluster, prepare_cluster(flags, &is_new));
    const std::string& directory = flags.options.directory;
    if (!flags.original.empty())
        fmt::print(stderr, "cloned {} to {}\n", flags.original, directory);
    else
        fmt::print(stderr, "{} a {}-member cluster in {}\n", is_new ? "created" : "starting",
                   cluster.members().size(), directory);
    if (flags.foreground) cluster.end_with_this_process(SIGKILL);
    base::Status outcome = cluster.start(flags.timeout);
    if (outcome) outcome = apply_manifests(cluster, std::move(manifests));
    if (outcome) outcome = announce_and_serve(cluster, flags);
    // A fixture that fails gets no teardown.
    if (!flags.foreground && (outcome || !is_new)) return outcome;
    const base::Status stopped = down(directory, false);
    return outcome ? stopped : outcome;
}

// Without a command: until standard input ends.
base::Result<int> use_cluster(const TemporaryCluster& temporary, std::uint16_t webhook_port,
                              std::vector<Manifest> manifests,
                              const std::vector<std::string>& command) {
    const Cluster& cluster = temporary.cluster;
    if (webhook_port != 0) {
        const std::string certificates = temporary.directory->path() + "/webhook";
        TRY(const int count, redirect_webhooks(webhook_port, certificates, &manifests));
        if (count == 0) say("coxctl: --webhook-port: no webhook in --manifests names a Service");
        ::setenv("COXCTL_WEBHOOK_PORT", std::to_string(webhook_port).c_str(), 1);
        ::setenv("COXCTL_WEBHOOK_CERT_DIR", certificates.c_str(), 1);
    }
    TRY_VOID(apply_manifests(cluster, std::move(manifests)));
    ::setenv("KUBECONFIG", cluster.kubeconfig_path().c_str(), 1);
    ::setenv(kClusterVariable, temporary.directory->path().c_str(), 1);
    if (!command.empty()) return run_owned(command, STDOUT_FILENO);
    fmt::print("{}\n", cluster.kubeconfig_path());
    std::fflush(stdout);
    while (std::getchar() != EOF) {
    }
    return 0;
}

// A negative number of hollow nodes is the default.
base::Result<int> run_with_cluster(StartFlags flags, const std::vector<std::string>& command) {
    TRY(auto manifests, read_fixture(&flags));
    ClusterOptions& options = flags.options;
    if (options.hollow_nodes < 0) options.hollow_nodes = options.shaped_nodes.empty() ? 1 : 0;
    TRY(const TemporaryCluster temporary,
        TemporaryCluster::start({.cluster = options,
                                 .original = flags.original,
                                 .needed_mib = 1,
                                 .timeout = flags.timeout,
                                 .keeps_failed = flags.keeps_failed}));
    auto code = use_cluster(temporary, flags.webhook_port, std::move(manifests), command);
    if (flags.keeps_failed && code.value_or(1) != 0) temporary.directory->keep();
    return code;
}

// The separate process that `which` names, or the one that leads the role `which`. Nullopt if it is
// neither, and so may name a member.
base::Result<std::optional<ClusterProcess>> find_process(const Cluster& cluster,
                                                         const std::string& which) {
    std::string name = which;
    const bool is_role = which == "controllers" || which == "scheduler";
    if (is_role && cluster.processes().empty())
        return base::invalid_argument(
            "no such member: " + which + "; only a cluster with --separate has such a process");
    if (is_role) name = cluster_status_json(cluster).at(which + "_leader").as_string();
    for (const ClusterProcess& process : cluster.processes())
        if (process.name == name) return std::optional(process);
    if (is_role) return base::unavailable("no process of this cluster leads the " + which);
    return std::optional<ClusterProcess>();
}

base::Status signal_member(const std::string& directory, const std::string& which, int signal) {
    TRY(Cluster cluster, Cluster::open(directory));
    TRY(const auto process, find_process(cluster, which));
    std::string name = process ? process->name : "";
    if (!process) {
        TRY(const ClusterMember* member, cluster.find(which));
        name = member->name;
    }
    const std::string what = process ? name : "member " + name;
    const int pid = cluster.daemon(name).pid();
    TRY(const bool ran, cluster.daemon(name).stop(signal));
    if (!ran) return base::unavailable(what + " is not running");
    const bool led = which == "leader" || (process && which != name);
    fmt::print(stderr, "{} {} (pid {}){}. To start it again, run coxctl cluster start-member {}\n",
               signal == SIGKILL ? "killed" : "stopped", what, pid,
               led ? ", which was the leader" : "", name);
    fmt::print("{}\n", name);
    return {};
}

base::Status start_member(const std::string& directory, const std::string& which) {
    TRY(Cluster cluster, Cluster::open(directory));
    TRY(const auto process, find_process(cluster, which));
    if (process) {
        TRY_VOID(cluster.start_process(*process));
        fmt::print("{}\n", process->name);
        return {};
    }
    TRY(const ClusterMember* member, cluster.find(which));
    TRY_VOID(cluster.start_member(*member));
    fmt::print("{}\n", member->name);
    return {};
}

// Returns the flags that a clone takes from its original.
std::vector<CLI::Option*> add_creation_flags(CLI::App* app, StartFlags& flags) {
    ClusterOptions& options = flags.options;
    return {
        app->add_option("--members", options.members,
                        "Number of control-plane members. It must be odd.")
            ->capture_default_str(),
        app->add_option("--hollow-nodes", options.hollow_nodes, "Number of simulated nodes.")
            ->check(CLI::Range(0, 100000))
            ->default_str("0"),
        app->add_option("--node-pool", flags.sources.pools,
                        "Add simulated nodes, as a pool of a scenario: '{name: gpu, count: 2, "
                        "zones: [a, b], capacity: {cpu: 8}}'. Repeatable.")
            ->allow_extra_args(false),
        app->add_option("--scenario", flags.sources.scenario,
                        "Use the cluster and the node pools of this scenario, without its steps."),
        app->add_flag("--separate", options.separate,
                      "Run the datastore members, the API servers, the controllers and the "
                      "scheduler as separate processes, with a standby for each of the last two."),
        app->add_flag("--haproxy", options.haproxy, "Run HAProxy in front of the API servers."),
        app->add_flag(
            "--insecure", options.insecure,
            "Serve plain HTTP on loopback, without authentication. Use it only for benchmarks."),
        app->add_option("--set", options.extra_flags,
                        "Add a \"flag: value\" line to every member's configuration."),
        app->add_option("--tls-san", options.api_names,
                        "Add a DNS name or an IP address to the API servers' certificates.")};
}

// Those of up, clone and run.
void add_common_flags(CLI::App* app, StartFlags& flags) {
    app->add_option("--manifests", flags.sources.manifests,
                    "Apply manifests or a dump: a file, directory, kustomization or archive, or - "
                    "for standard input. Repeatable.")
        ->allow_extra_args(false);
    add_timeout_option(app, &flags.timeout,
                       "Time to wait for each part of the cluster to become ready.");
}

void add_start_flags(CLI::App* app, StartFlags& flags) {
    add_common_flags(app, flags);
    app->add_flag("--foreground", flags.foreground,
                  "Print \"the cluster is ready\", and keep running. The cluster stops when this "
                  "process ends.");
    add_text(app, "-o,--output", flags.format, "Output format: text, or the json of status.",
             {"text", "json"});
}

std::vector<std::string> g_command;  // of run

void add_run_command(CLI::App* cluster) {
    static constexpr int kNoCluster = 125;  // as with env and docker run
    static StartFlags flags{.options = {.members = 1, .hollow_nodes = -1}};
    static bool until_eof = false;
    auto* app = cluster->add_subcommand(
        "run",
        "Run the command after -- with KUBECONFIG set to a temporary cluster, and return its exit "
        "code.");
    auto* from = app->add_option("--from", flags.original,
                                 "Clone the running or stopped cluster in this directory.")
                     ->check(CLI::ExistingDirectory);
    for (CLI::Option* option : add_creation_flags(app, flags))
        option->allow_extra_args(false)->excludes(from);
    app->get_option("--hollow-nodes")
        ->description("Number of simulated nodes. Default: 1, unless pools or manifests add nodes.")
        ->default_str("");
    add_common_flags(app, flags);
    app->add_option("--webhook-port", flags.webhook_port,
                    "Point the admission and conversion webhooks of --manifests at this port of "
                    "127.0.0.1. The command finds its certificate in $COXCTL_WEBHOOK_CERT_DIR.")
        ->check(CLI::Range(1, 65535));
    app->add_flag("--keep-on-failure", flags.keeps_failed,
                  "If the start or the command fails, stop the cluster, but keep its directory "
                  "with its data and logs.");
    app->add_flag("--until-eof", until_eof,
                  "Instead of running a command, print the kubeconfig's path and wait until "
                  "standard input is closed.");
    app->callback([] {
        if (g_command.empty() != until_eof)
            throw CLI::RequiredError("Either -- COMMAND or --until-eof");
        const auto code = run_with_cluster(flags, g_command);
        if (!code) say("coxctl: {}", code.error().message);
        set_exit_code(code.value_or(kNoCluster));
    });
}

}  // namespace

int take_cluster_run_command(int argc, char** argv) {
    using namespace std::string_view_literals;
    if (argc < 3 || argv[1] != "cluster"sv || argv[2] != "run"sv) return argc;
    char** const mark = std::find(argv, argv + argc, "--"sv);
    if (mark != argv + argc) g_command.assign(mark + 1, argv + argc);
    return static_cast<int>(mark - argv);
}

void add_cluster_commands(CLI::App& app) {
    auto* cluster = add_group(app, "cluster", "Run a local cluster as processes on this machine.");
    // CLI11 keeps references: these live as long as the process.
    static StartFlags flags;
    static ClusterOptions& options = flags.options;
    static std::string format = "table";
    static std::string which;
    static bool remove = false;
    auto command = [&](const char* name, const char* help, base::Status (*run)()) {
        auto* sub = plain_command(*cluster, name, help, run);
        const auto set = [](const std::string& value) {
            if (value.empty()) throw CLI::RequiredError("--cluster");
            options.directory = value;
        };
        sub->add_option_function<std::string>(
               "--cluster,--dir", set,
               "Directory that holds the local cluster's configuration, data and logs.")
            ->envname(kClusterVariable)
            ->required();
        return sub;
    };
    auto* up_command = command("up",
                               "Create a local cluster, or start the stopped processes of an "
                               "existing one, and wait until it is healthy.",
                               [] { return up(flags); });
    add_creation_flags(up_command, flags);
    up_command->add_option(
        "--base-port", options.base_port,
        "First port of a range with three ports per member, plus one. Default: "
        "free ports are chosen. If it includes 10257 or 10259, m1 does not serve "
        "health and metrics on that port.");
    add_start_flags(up_command, flags);

    add_run_command(cluster);

    static std::string destination;
    const auto clone = [] {
        flags.original = std::exchange(options.directory, destination);
        return up(flags);
    };
    auto* clone_command = command(
        "clone", "Start an independent copy of a running or stopped cluster, on ports of its own.",
        clone);
    add_required(clone_command, "--to", destination, "Empty or new directory for the copy.");
    clone_command->add_option("--base-port", options.base_port,
                              "First port of the copy's range. Default: free ports are chosen.");
    add_start_flags(clone_command, flags);

    command("down", "Stop all processes of the local cluster.", [] {
        return down(options.directory, remove);
    })->add_flag("--remove", remove, "Also delete the cluster's directory.");

    auto* status_command =
        command("status",
                "Show each member's health and endpoints, and the current leaders. Exit with 1 if "
                "the cluster has no quorum, or no API server.",
                []() -> base::Status {
                    TRY(const Cluster opened, Cluster::open(options.directory));
                    return print_cluster_status(opened, format == "json");
                });
    add_text(status_command, "-o,--output", format, "Output format: table or json.",
             {"table", "json"});

    auto member_command = [&](const char* name, const char* help, auto run) {
        command(name, help, run)
            ->add_option(
                "member", which,
                "Member name, member ID, or \"leader\". In a cluster with --separate, also "
                "a process's name, or \"controllers\" or \"scheduler\" for their leader.")
            ->required();
    };
    member_command("stop-member", "Stop a member gracefully (SIGTERM).",
                   [] { return signal_member(options.directory, which, SIGTERM); });
    member_command("kill-member", "Kill a member (SIGKILL).",
                   [] { return signal_member(options.directory, which, SIGKILL); });
    member_command("start-member", "Start a member that was stopped or killed.",
                   [] { return start_member(options.directory, which); });
}

}  // namespace tools
