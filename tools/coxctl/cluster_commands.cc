#include "tools/coxctl/cluster_commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <csignal>
#include <filesystem>
#include <thread>

#include "hosts/lifecycle/cluster.h"
#include "hosts/lifecycle/manifests.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{30'000};

int report(const base::Status& status) {
    if (status) return 0;
    fmt::print(stderr, "coxctl: {}\n", status.error().message);
    return 1;
}

// As a shell takes it for one word.
std::string shell_word(const std::string& text) {
    constexpr std::string_view kPlain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./,@%=";
    if (text.find_first_not_of(kPlain) == text.npos) return text;
    std::string out = "'";
    for (const char c : text)
        out += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return out + "'";
}

base::Status start_cluster(Cluster& cluster, std::vector<Manifest> manifests) {
    for (const auto& member : cluster.members())
        TRY_VOID(cluster.start_member(member));
    TRY_VOID(cluster.wait_ready(kReadyTimeout));
    fmt::print(stderr, "all {} members are ready\n", cluster.members().size());
    TRY_VOID(cluster.start_haproxy());
    TRY_VOID(cluster.wait_api(kReadyTimeout));
    TRY_VOID(cluster.start_hollow_nodes());
    TRY_VOID(apply_manifests(cluster, std::move(manifests)));
    fmt::print("export KUBECONFIG={}\nkubectl get nodes\n", shell_word(cluster.kubeconfig_path()));
    return {};
}

base::Status up(const ClusterOptions& options, const std::string& manifest_directory) {
    std::vector<Manifest> manifests;
    if (!manifest_directory.empty()) {
        TRY(manifests, read_manifests(manifest_directory));
    }
    auto opened = Cluster::open_even_if_moved(options.directory);
    if (!opened && opened.error().code != base::Code::kNotFound) return opened.error();
    const bool existing = opened.has_value();
    if (!existing) opened = Cluster::create(options);
    if (!opened) return opened.error();
    Cluster& cluster = *opened;
    if (cluster.has_moved())
        fmt::print(stderr, "the cluster was moved or copied: it gets new ports and a new kubeconfig\n");
    TRY_VOID(cluster.relocate(options.base_port));
    fmt::print(
        stderr, "{} a {}-member cluster in {}{}\n", existing ? "starting" : "created",
        cluster.members().size(), options.directory,
        existing ? " with its original options; the flags for a new cluster are ignored" : "");
    return start_cluster(cluster, std::move(manifests));
}

base::Status down(const std::string& directory, bool remove) {
    TRY(Cluster cluster, Cluster::open_even_if_moved(directory));
    std::vector<std::string> all{"hollow-nodes", "haproxy"};
    for (const auto& m : cluster.members())
        all.push_back(m.name);
    for (const auto& what : all) {
        TRY(const bool ran, cluster.daemon(what).stop(SIGTERM));
        if (ran) fmt::print(stderr, "stopped {}\n", what);
    }
    std::error_code ec;
    if (remove) std::filesystem::remove_all(directory, ec);
    return {};
}

volatile std::sig_atomic_t g_is_stopping = 0;

// Until a signal, or until no member runs.
base::Status serve_until_signal(const ClusterOptions& options, const std::string& manifests) {
    for (const int signal : {SIGINT, SIGTERM, SIGHUP})
        std::signal(signal, [](int) { g_is_stopping = 1; });
    TRY_VOID(up(options, manifests));
    TRY(const Cluster cluster, Cluster::open(options.directory));
    TRY_VOID(cluster.wait_nodes(kReadyTimeout));
    fmt::print("the cluster is ready\n");
    std::fflush(stdout);
    const auto runs = [&](const ClusterMember& m) { return cluster.daemon(m.name).pid() != 0; };
    while (g_is_stopping == 0) {
        if (std::ranges::none_of(cluster.members(), runs))
            return base::unavailable("every member has exited; see " + cluster.daemon("m1").log());
        std::this_thread::sleep_for(base::Millis(100));
    }
    return {};
}

base::Status run_in_foreground(const ClusterOptions& options, const std::string& manifests) {
    const base::Status served = serve_until_signal(options, manifests);
    const base::Status stopped = down(options.directory, false);
    return served ? stopped : served;
}

base::Status clone_cluster(const ClusterOptions& options, const std::string& destination) {
    TRY(const Cluster source, Cluster::open(options.directory));
    TRY_VOID(source.copy_to(destination));
    TRY(Cluster clone, Cluster::open_even_if_moved(destination));
    TRY_VOID(clone.relocate(options.base_port));
    fmt::print(stderr, "cloned {} to {}\n", options.directory, destination);
    return start_cluster(clone, {});
}

boost::json::object status_json(const Cluster& cluster) {
    boost::json::array members;
    // Those that hang are not asked again and again.
    const ClusterMember* healthy = nullptr;
    for (const auto& m : cluster.members()) {
        const auto s = cluster.status(m);
        if (s.healthy && healthy == nullptr) healthy = &m;
        members.push_back(boost::json::object{{"id", fmt::format("{:x}", s.id)},
                                              {"name", m.name},
                                              {"pid", s.pid},
                                              {"leader", s.leader},
                                              {"healthy", s.healthy},
                                              {"client", cluster.member_url(m, "client")},
                                              {"peer", cluster.member_url(m, "peer")},
                                              {"api", cluster.member_url(m, "api")},
                                              {"revision", s.revision},
                                              {"applied_index", s.applied_index}});
    }
    boost::json::object out{{"members", std::move(members)}};
    out["haproxy"] = nullptr;
    if (cluster.has_haproxy())
        out["haproxy"] = boost::json::object{{"pid", cluster.daemon("haproxy").pid()},
                                             {"api", cluster.api_url()}};
    const auto holder = [&](const char* lease) {
        return healthy == nullptr ? std::string() : cluster.lease_holder(*healthy, lease);
    };
    out["controllers_leader"] = holder("kube-controller-manager");
    out["scheduler_leader"] = holder("kube-scheduler");
    out["ca"] = cluster.insecure() ? "" : cluster.pki("ca.crt");
    out["cert"] = cluster.insecure() ? "" : cluster.pki("admin.crt");
    out["key"] = cluster.insecure() ? "" : cluster.pki("admin.key");
    out["kubeconfig"] = cluster.kubeconfig_path();
    return out;
}

base::Status print_cluster(const std::string& directory, const std::string& format) {
    TRY(const Cluster cluster, Cluster::open(directory));
    const auto json = status_json(cluster);
    if (format == "json") {
        fmt::print("{}\n", boost::json::serialize(json));
        return {};
    }
    fmt::print("{:<8} {:<18} {:<8} {:<8} {:<8} {:<10} {}\n", "NAME", "ID", "PID", "HEALTHY",
               "LEADER", "REVISION", "API");
    for (const auto& m : json.at("members").as_array()) {
        const auto& o = m.as_object();
        auto text = [&](const char* key) { return std::string(o.at(key).as_string()); };
        fmt::print("{:<8} {:<18} {:<8} {:<8} {:<8} {:<10} {}\n", text("name"), text("id"),
                   o.at("pid").as_int64(), o.at("healthy").as_bool() ? "yes" : "no",
                   o.at("leader").as_bool() ? "yes" : "no", o.at("revision").as_int64(),
                   text("api"));
    }
    if (cluster.has_haproxy())
        fmt::print("haproxy  {} (pid {})\n", cluster.api_url(), cluster.daemon("haproxy").pid());
    fmt::print("controllers run on: {}\nscheduler runs on: {}\nkubeconfig: {}\n",
               std::string(json.at("controllers_leader").as_string()),
               std::string(json.at("scheduler_leader").as_string()), cluster.kubeconfig_path());
    return {};
}

base::Status signal_member(const std::string& directory, const std::string& which, int signal) {
    TRY(Cluster cluster, Cluster::open(directory));
    TRY(const ClusterMember* member, cluster.find(which));
    TRY(const bool ran, cluster.daemon(member->name).stop(signal));
    if (!ran) return base::unavailable("member " + member->name + " is not running");
    fmt::print("{}\n", member->name);
    return {};
}

base::Status start_member(const std::string& directory, const std::string& which) {
    TRY(Cluster cluster, Cluster::open(directory));
    TRY(const ClusterMember* member, cluster.find(which));
    TRY_VOID(cluster.start_member(*member));
    fmt::print("{}\n", member->name);
    return {};
}

}  // namespace

void add_cluster_commands(CLI::App& app, int* exit_code) {
    auto* cluster =
        app.add_subcommand("cluster", "Run a local cluster as processes on this machine.");
    cluster->require_subcommand(1);
    // CLI11 keeps references: these live as long as the process.
    static ClusterOptions options;
    static std::string format = "table";
    static std::string which;
    static bool remove = false;
    auto command = [&](const char* name, const char* help) {
        auto* sub = cluster->add_subcommand(name, help);
        sub->add_option("--dir", options.directory,
                        "Directory that holds the local cluster's configuration, data and logs.")
            ->required();
        return sub;
    };
    auto* up_command = command("up",
                               "Create a local cluster, or start the stopped processes of an "
                               "existing one, and wait until it is healthy.");
    up_command
        ->add_option("--members", options.members,
                     "Number of control-plane members. It must be odd.")
        ->capture_default_str();
    up_command->add_option("--hollow-nodes", options.hollow_nodes, "Number of simulated nodes.")
        ->check(CLI::Range(0, 100000))
        ->capture_default_str();
    up_command->add_flag("--haproxy", options.haproxy, "Run HAProxy in front of the API servers.");
    up_command->add_flag(
        "--insecure", options.insecure,
        "Serve plain HTTP on loopback, without authentication. Use it only for benchmarks.");
    up_command->add_option(
        "--base-port", options.base_port,
        "First port of a range with three ports per member, plus one. Default: "
        "free ports are chosen. If it includes 10257 or 10259, m1 does not serve "
        "health and metrics on that port.");
    up_command->add_option("--set", options.extra_flags,
                           "Add a \"flag: value\" line to every member's configuration.");
    up_command->add_option("--tls-san", options.api_names,
                           "Add a DNS name or an IP address to the API servers' certificates.");
    static std::string manifests;
    up_command->add_option("--manifests", manifests,
                           "Apply the .yaml, .yml and .json files in this directory.");
    static bool foreground = false;
    up_command->add_flag("--foreground", foreground,
                         "Print \"the cluster is ready\" once the hollow nodes have registered, and "
                         "stop the cluster on SIGINT or SIGTERM.");
    up_command->callback([exit_code] {
        *exit_code = report((foreground ? run_in_foreground : up)(options, manifests));
    });

    auto* clone_command = command(
        "clone", "Start an independent copy of a running local cluster, on ports of its own.");
    static std::string destination;
    clone_command->add_option("--to", destination, "Empty or new directory for the copy.")
        ->required();
    clone_command->add_option("--base-port", options.base_port,
                              "First port of the copy's range. Default: free ports are chosen.");
    clone_command->callback(
        [exit_code] { *exit_code = report(clone_cluster(options, destination)); });

    auto* down_command = command("down", "Stop all processes of the local cluster.");
    down_command->add_flag("--remove", remove, "Also delete the cluster's directory.");
    down_command->callback([exit_code] { *exit_code = report(down(options.directory, remove)); });

    auto* status_command =
        command("status", "Show each member's health and endpoints, and the current leaders.");
    status_command->add_option("-o,--output", format, "Output format: table or json.")
        ->check(CLI::IsMember({"table", "json"}))
        ->capture_default_str();
    status_command->callback(
        [exit_code] { *exit_code = report(print_cluster(options.directory, format)); });

    auto member_command = [&](const char* name, const char* help, auto run) {
        auto* sub = command(name, help);
        sub->add_option("member", which, "Member name, member ID, or \"leader\".")->required();
        sub->callback([exit_code, run] { *exit_code = report(run()); });
    };
    member_command("stop-member", "Stop a member gracefully (SIGTERM).",
                   [] { return signal_member(options.directory, which, SIGTERM); });
    member_command("kill-member", "Kill a member (SIGKILL).",
                   [] { return signal_member(options.directory, which, SIGKILL); });
    member_command("start-member", "Start a member that was stopped or killed.",
                   [] { return start_member(options.directory, which); });
}

}  // namespace tools
