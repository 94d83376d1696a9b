// `coxctl haproxy-config` and `keepalived-config`, on a master's host: what stands in front of the
// masters. `coxctl haproxy-sync` and `wake-clients`, on a load balancer's.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>

#include "base/counted.h"
#include "base/file.h"
#include "hosts/balancer/haproxy.h"
#include "hosts/balancer/haproxy_sync.h"
#include "hosts/system/shell.h"
#include "hosts/balancer/wake_clients.h"
#include "tools/coxctl/host_commands.h"
#include "tools/coxctl/store_client.h"
#include "hosts/balancer/backends.h"

namespace tools {

namespace {

struct Flags {
    std::string from;
    std::string bind;
    std::vector<std::string> balancers;
    std::string patience;
    std::optional<std::string> user;
    KeepalivedOptions vrrp{.interface = "eth0"};
    std::string socket = kHaproxySocket;
} flags;

base::Result<std::vector<NamedHost>> balancers() {
    std::vector<NamedHost> out;
    for (const auto& text : flags.balancers) {
        const auto equals = text.find('=');
        if (equals == 0 || equals == text.npos || equals + 1 == text.size())
            return base::invalid_argument("--balancers " + text + ": expected NAME=ADDRESS");
        out.push_back({text.substr(0, equals), text.substr(equals + 1)});
    }
    return out;
}

// Values go into another program's configuration, where a blank or a line break would add to it.
base::Status check_word(const char* flag, const std::string& value, std::string_view punctuation) {
    const auto is_allowed = [&](unsigned char c) {
        return c < 0x80 && (std::isalnum(c) != 0 || punctuation.find(char(c)) != punctuation.npos);
    };
    if (!value.empty() && std::ranges::all_of(value, is_allowed)) return {};
    return base::invalid_argument(fmt::format("{} {}: expected letters, digits and any of {}", flag,
                                              shell_word(value), punctuation));
}

base::Result<HaproxyOptions> chosen_haproxy_options() {
    HaproxyOptions options;
    options.bind = "0.0.0.0:6443";
    options.user = default_haproxy_user();
    if (!flags.from.empty()) {
        TRY(const std::string text, base::read_file(flags.from));
        const auto read = read_haproxy_options(text, options);
        if (!read) return read.error().with_context("--from " + flags.from);
        options = *read;
    }
    if (!flags.bind.empty()) options.bind = flags.bind;
    if (flags.user) options.user = *flags.user;
    if (!flags.balancers.empty()) {
        TRY(options.balancers, balancers());
    }
    if (!flags.patience.empty()) {
        TRY(options.patience, parse_patience("--patience", flags.patience));
    }
    TRY_VOID(check_word("--bind", options.bind, "-_.:,[]*@/"));
    if (!options.user.empty()) TRY_VOID(check_word("--user", options.user, "-_."));
    for (const auto& balancer : options.balancers) {
        TRY_VOID(check_word("--balancers", balancer.name, "-_."));
        TRY_VOID(check_word("--balancers", balancer.address, "-_.:[]"));
    }
    return options;
}

base::Status print_haproxy_config() {
    TRY(HaproxyOptions options, chosen_haproxy_options());
    TRY(const MasterHost host, MasterHost::open(host_directory()));
    TRY_VOID(add_backends(host, base::Millis(5000), &options));
    fmt::print("{}", haproxy_config(options));
    return {};
}

base::Status print_keepalived_config() {
    KeepalivedOptions options = flags.vrrp;
    TRY_VOID(check_word("--address", options.address, ".:/"));
    TRY_VOID(check_word("--interface", options.interface, "-_.:@"));
    options.on_arrival =
        shell_word(std::filesystem::read_symlink("/proc/self/exe").string()) + " wake-clients";
    fmt::print("{}", keepalived_config(options));
    return {};
}

base::Status wake() {
    note_ignored_cluster();
    TRY(const std::size_t count, wake_clients(flags.socket));
    fmt::print("notified {}\n", base::counted(count, "connection"));
    return {};
}

void add_sync_command(CLI::App& app) {
    static HaproxySyncOptions options;
    auto* sync = file_command(app, "haproxy-sync",
                              "On a load balancer, update HAProxy's servers if the control-plane "
                              "nodes have changed.",
                              [] { return sync_haproxy(options); });
    add_text(sync, "file", options.file, "Path of haproxy.cfg.");
    add_required(sync, "--kubeconfig", options.kubeconfig,
                 "Kubeconfig with a client certificate of the group coxswain:load-balancers.")
        ->check(CLI::ExistingFile);
    add_text(sync, "--reload", options.reload, "Shell command that reloads HAProxy.");
    sync->add_flag("--force", options.force,
                   "Do not check the new file with haproxy -c, for an HAProxy that needs further "
                   "files or flags.");
    sync->add_flag("--dry-run", options.dry_run, "Print the change without making it.");
}

}  // namespace

void add_balancer_commands(CLI::App& app) {
    auto* haproxy = host_command(
        app, "haproxy-config",
        "Print an HAProxy configuration that load-balances this cluster's API servers.",
        print_haproxy_config);
    haproxy->add_option("--from", flags.from,
                        "Path of the haproxy.cfg in use. Its --bind, --balancers, --patience and "
                        "--user are kept unless they are given again.");
    haproxy->add_option(
        "--bind", flags.bind,
        "Address (host:port) on which HAProxy accepts API clients. Default: 0.0.0.0:6443.");
    haproxy->add_option(
        "--patience", flags.patience,
        "How long an API server may fail health checks before HAProxy moves its clients to the "
        "others, as a duration. Increase it on hosts that are short of CPU. Default: 540ms.");
    haproxy->add_option_function<std::string>(
        "--user", [](const std::string& user) { flags.user = user; },
        "User and group that HAProxy switches to, in the chroot /var/lib/haproxy. With \"\", "
        "HAProxy keeps its privileges. Default: haproxy.");
    add_list(haproxy, "--balancers", flags.balancers,
             "Load balancer hosts that share a virtual IP, each as NAME=ADDRESS, where "
             "NAME is the hostname.");
    add_sync_command(app);
    auto* keepalived = host_command(app, "keepalived-config",
                                    "Print a Keepalived configuration that fails a virtual IP over "
                                    "between two load balancer hosts.",
                                    print_keepalived_config);
    add_required(keepalived, "--address", flags.vrrp.address,
                 "Virtual IP with its prefix length, such as 10.0.0.9/24.");
    add_text(keepalived, "--interface", flags.vrrp.interface,
             "Network interface that carries the virtual IP.");
    add_number(keepalived, "--priority", flags.vrrp.priority,
               "VRRP priority. The healthy host with the highest priority holds the virtual IP.", 1,
               254);
    add_number(keepalived, "--router-id", flags.vrrp.router_id,
               "VRRP router ID. It must differ between clusters on one network segment.", 1, 255);
    file_command(app, "wake-clients",
                 "Make the clients of the failed load balancer reconnect. Keepalived runs this "
                 "command on the host that takes over the virtual IP.",
                 wake)
        ->add_option("--socket", flags.socket, "Path of HAProxy's stats socket.")
        ->capture_default_str();
}

}  // namespace tools
