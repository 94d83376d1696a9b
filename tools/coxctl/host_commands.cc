// `coxctl init`, `join`, `leave`, `start` and `stop`.

#include "tools/coxctl/host_commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <set>
#include <thread>

#include "base/bytes.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/api_names.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/join_host.h"
#include "hosts/lifecycle/own_address.h"
#include "hosts/lifecycle/shell.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace pb = etcdserverpb;

namespace {

constexpr base::Millis kReadyTimeout{60'000};
constexpr std::chrono::seconds kTokenLife = std::chrono::hours(1);

struct Flags {
    HostOptions host;
    bool dry_run = false;
    JoinOptions join;
    // init
    std::vector<std::string> api_names;
    std::vector<std::string> settings;
    int masters = 3;
    // start
    std::string address;
    // leave
    bool yes = false;
    bool force = false;
} flags;

void end_well(const MasterHost& host) {
    say("ready: {}", host.api_url());
    fmt::print("export KUBECONFIG={}\n", shell_word(host.files().kubeconfig()));
}

// --- init

base::Status check_settings(const std::vector<std::string>& settings) {
    const std::set<std::string> per_host{
        "name",          "host-dir",         "data-dir",   "listen-peer",   "advertise-peer",
        "listen-client", "advertise-client", "listen-api", "cluster-token", "initial-cluster",
        "join"};
    std::set<std::string> seen;
    for (const auto& line : settings) {
        if (line.find(": ") == std::string::npos || line.find_first_of("\r\n") != std::string::npos)
            return base::invalid_argument("--set \"" + line + "\" is not \"flag: value\"");
        const std::string key = line.substr(0, line.find(':'));
        if (per_host.contains(key))
            return base::invalid_argument(
                "--set cannot change " + key +
                ", which coxctl sets for each host; see coxctl init --help");
        if (!seen.insert(key).second)
            return base::invalid_argument("--set names " + key + " twice");
    }
    return {};
}

base::Status write_first_host(const MasterHost& host) {
    TRY(hosts::Keyring keyring, hosts::make_keyring(host.lifetimes()));
    keyring.names = flags.api_names;
    keyring.settings = flags.settings;
    return host.write(
        keyring, base::random_bytes(base::kSealKeyBytes),
        fmt::format("cluster-token: \"{}\"\ninitial-cluster: {}={}\n",
                    base::hex_encode(base::random_bytes(8)), host.name(), host.peer_url()));
}

base::Status init() {
    TRY_VOID(check_settings(flags.settings));
    for (const auto& name : flags.api_names)
        if (auto valid = hosts::parse_api_name(name); !valid)
            return valid.error().with_context("--api-address");
    TRY(const MasterHost host, MasterHost::plan(flags.host, flags.settings, ""));
    say("the first master, {}, at {}", host.name(), host.address());
    if (flags.dry_run) {
        fmt::print("make authorities, certificates and keys in {}\nwrite {}\nkeep data in {}\n{}\n",
                   host.files().directory(), host.config_file(), host.data_dir(),
                   host.describe_start());
        return {};
    }
    if (auto written = write_first_host(host); !written) {
        (void)host.forget();
        return written;
    }
    auto ready = host.start();
    if (ready) ready = host.wait_ready(kReadyTimeout);
    if (!ready) {
        (void)host.remove();
        return ready.error().with_context("nothing is left of this try");
    }
    end_well(host);
    say("keep {} somewhere else, too: it opens the keys in snapshots",
        host.files().path("cluster.key"));
    if (flags.masters < 2) return {};
    TRY(const std::string line, make_join_line(host, flags.masters - 1, kTokenLife));
    say("within an hour, on each of the {} other masters' hosts:", flags.masters - 1);
    fmt::print("{}\n", line);
    return {};
}

base::Status join() {
    flags.join.host = flags.host;
    flags.join.dry_run = flags.dry_run;
    TRY_VOID(join_host(flags.join));
    if (flags.dry_run) return {};
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    end_well(host);
    return {};
}

// --- leave

// Takes it out of the store.
base::Status leave_store(const MasterHost& host) {
    TRY(const Target store, host_target(host));
    const auto list = members_of(store);
    if (!list)
        return list.error().with_context(
            "the store does not answer (with --force this host's master goes all the same)");
    // Its name may not have got there yet.
    const pb::Member* own = nullptr;
    for (const auto& m : list->members())
        if (m.name() == host.name() || (m.peerurls_size() > 0 && m.peerurls(0) == host.peer_url()))
            own = &m;
    if (own == nullptr) return {};
    if (list->members_size() > 1)
        return flags.dry_run ? base::Status() : remove_member(store, own->id());
    if (flags.yes) return {};
    return base::Error(base::Code::kFailedPrecondition,
                       "this is the cluster's only master: with --delete-cluster it goes, and all "
                       "that it holds");
}

base::Status leave() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (!flags.force) TRY_VOID(leave_store(host));
    if (flags.dry_run) {
        fmt::print("take {} out of the store\nstop it, and remove {} and what coxctl made in {}\n",
                   host.name(), host.data_dir(), host.files().directory());
        return {};
    }
    TRY_VOID(host.remove());
    say("{} is no master any more", host.name());
    std::error_code missing;
    if (const std::string snapshots = host.state() + "/snapshots";
        !std::filesystem::is_empty(snapshots, missing) && !missing)
        say("its snapshots remain in {}, and contain all Secrets unencrypted", snapshots);
    return {};
}

// --- start and stop

// What this host has says that it is elsewhere.
base::Status move(MasterHost* host) {
    if (auto valid = hosts::check_host(flags.address); !valid)
        return valid.error().with_context("--address");
    if (!may_be_own(flags.address))
        return base::invalid_argument("--address " + flags.address + " is not one of this host's");
    TRY_VOID(host->stop());
    return host->set_address(flags.address);
}

base::Status insist(const std::function<base::Status()>& what) {
    const auto until = std::chrono::steady_clock::now() + kReadyTimeout;
    for (;;) {
        const auto done = what();
        if (done) return done;
        if (std::chrono::steady_clock::now() > until)
            return done.error().with_context("the cluster does not learn of the new address");
        std::this_thread::sleep_for(base::Millis(200));
    }
}

// The others cannot reach it before they know; one that is alone tells itself. Where clients reach
// it, its master tells when it hears the others.
base::Status tell_address(const MasterHost& host) {
    TRY_VOID(insist([&] { return update_peer_url(host); }));
    TRY_VOID(insist([&] { return confirm_client_url(host); }));
    say("{} is at {} now: update the load balancers with coxctl haproxy-config --from haproxy.cfg",
        host.name(), host.address());
    return {};
}

base::Status tell_ready(const MasterHost& host) {
    TRY_VOID(host.wait_ready(kReadyTimeout));
    if (host.is_standby())
        say("{} follows the cluster", host.name());
    else
        say("ready: {}", host.api_url());
    return {};
}

base::Status start() {
    TRY(MasterHost host, MasterHost::open(flags.host.directory));
    const bool moves = !flags.address.empty() && flags.address != host.address();
    if (flags.dry_run) {
        if (moves)
            fmt::print("tell the cluster that {} is at {} now\n", host.name(), flags.address);
        return fmt::print("{}\n", host.describe_start()), base::Status();
    }
    if (moves) TRY_VOID(move(&host));
    TRY_VOID(host.start());
    if (moves) TRY_VOID(tell_address(host));
    return tell_ready(host);
}

base::Status stop() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (flags.dry_run) return fmt::print("stop the master of this host\n"), base::Status();
    return host.stop();
}

base::Status restart() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (!host.runs()) return say("this host's master does not run"), base::Status();
    if (flags.dry_run)
        return fmt::print("stop the master of this host, and start it\n"), base::Status();
    TRY_VOID(host.restart());
    return tell_ready(host);
}

base::Status configure_service() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    return host.configure_service();
}

// --- the command line

CLI::App* command(CLI::App& app, int* exit_code, const char* name, const char* help,
                  base::Status (*run)()) {
    auto* sub = host_command(app, exit_code, name, help, run, &flags.host.directory);
    sub->add_flag("--dry-run", flags.dry_run, "say what would be done, and do nothing");
    return sub;
}

}  // namespace

CLI::App* host_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                       std::function<base::Status()> run, std::string* directory) {
    auto* sub = file_command(parent, exit_code, name, help, std::move(run));
    sub->add_option("--dir", *directory, "where this host's master has its files")
        ->envname("COXSWAIN_HOST_DIR")
        ->capture_default_str();
    return sub;
}

void add_host_options(CLI::App* sub, HostOptions* o) {
    sub->add_option("--name", o->name, "of this master; default: the host's");
    sub->add_option("--address", o->address,
                    "IP address or name by which others reach this host; default: that of its way "
                    "out");
    sub->add_option("--state-dir", o->state, "data and log; default: /var/lib/coxswain");
    sub->add_option("--api-port", o->api_port, "of the Kubernetes API, the same on all masters")
        ->capture_default_str();
    sub->add_option("--client-port", o->client_port, "of the store")->capture_default_str();
    sub->add_option("--peer-port", o->peer_port, "of the masters among themselves")
        ->capture_default_str();
}

void add_join_options(CLI::App* sub, JoinOptions* o) {
    sub->add_option("api", o->api, "host:port of the cluster's API");
    sub->add_option("--token", o->token, "that admits this host");
    sub->add_option("--ca-hash", o->ca_hash, "digest of the cluster's authority");
}

void add_host_commands(CLI::App& app, int* exit_code) {
    auto* first =
        command(app, exit_code, "init", "make this host the first master of a cluster", init);
    add_host_options(first, &flags.host);
    first
        ->add_option("--api-address", flags.api_names,
                     "host or host:port by which users will reach the API, such as a load "
                     "balancer's; may be several")
        ->delimiter(',');
    first->add_option("--masters", flags.masters, "how many there will be: so many hosts may join")
        ->check(CLI::Range(1, 99))
        ->capture_default_str();
    first->add_option("--set", flags.settings,
                      "\"flag: value\" for the configuration of every master");
    auto* other =
        command(app, exit_code, "join",
                "make this host another master; init and token create tell the line", join);
    add_join_options(other, &flags.join);
    for (const char* needed : {"api", "--token", "--ca-hash"})
        other->get_option(needed)->required();
    other->add_option("--replace", flags.join.replaces,
                      "a master that is gone, whose place this takes");
    other->add_flag("--force", flags.join.force,
                    "With --replace: remove that member even if it is running");
    add_host_options(other, &flags.host);
    command(app, exit_code, "start", "start this host's master, and wait until it is ready", start)
        ->add_option("--address", flags.address,
                     "by which others reach this host from now on: IP address or name");
    command(app, exit_code, "stop",
            "Stop this host's control plane gracefully, and keep it from starting at boot until "
            "coxctl start",
            stop);
    command(
        app, exit_code, "restart",
        "start this host's master anew if it runs, as after an upgrade, and wait until it is ready",
        restart);
    host_command(app, exit_code, "configure-service",
                 "Update this host's systemd unit from config.yaml without restarting it. start "
                 "and restart do this too",
                 configure_service, &flags.host.directory);
    auto* last = command(app, exit_code, "leave",
                         "take this host's master out of its cluster, and remove it", leave);
    last->add_flag("--delete-cluster", flags.yes, "even if it is the only one");
    last->add_flag(
        "--force", flags.force,
        "without asking the cluster, which may be gone: the others still count this one");
}

}  // namespace tools
