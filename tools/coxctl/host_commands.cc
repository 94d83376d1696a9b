// `coxctl init`, `join`, `leave`, `start` and `stop`.

#include "tools/coxctl/host_commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <set>
#include <thread>
#include <unistd.h>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/api_names.h"
#include "hosts/lifecycle/agent/node_call.h"
#include "hosts/lifecycle/config_check.h"
#include "hosts/lifecycle/doctor/doctor.h"
#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/join_host.h"
#include "hosts/lifecycle/migration/migrate.h"
#include "hosts/lifecycle/own_address.h"
#include "hosts/lifecycle/recovery.h"
#include "hosts/lifecycle/retry.h"
#include "hosts/lifecycle/shell.h"
#include "hosts/lifecycle/spec/rollout.h"
#include "hosts/lifecycle/vip.h"
#include "kvstore/admin/find_identity.h"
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
    std::string spec;
    std::string vip;
    std::string snapshot;
    std::string pki;
    int masters = 3;
    // start
    std::string address;
    // restart
    RolloutOptions rollout;
    // leave
    bool yes = false;
    bool force = false;
} flags;

void check_after(const MasterHost& host) {
    if (!host.is_standby() && !setting_of(host.settings().value_or(Spec()), "vip").empty())
        retry_for(base::Millis(10'000), [&] { return vip_problem(host).empty(); });
    print_checkup(host.files().directory(), "now");
}

void end_well(const MasterHost& host) {
    check_after(host);
    say("ready: {}", host.api_url());
    fmt::print("export KUBECONFIG={}\n", shell_word(host.files().kubeconfig()));
}

// --- init

base::Status check_settings(const std::vector<std::string>& settings) {
    std::set<std::string> seen;
    for (const auto& line : settings) {
        if (line.find(": ") == std::string::npos || line.find_first_of("\r\n") != std::string::npos)
            return base::invalid_argument("--set \"" + line + "\": expected \"flag: value\"");
        const std::string key = line.substr(0, line.find(':'));
        if (is_per_host(key))
            return base::invalid_argument(
                "--set cannot change " + key +
                ", which coxctl sets for each host; see coxctl init --help");
        if (!seen.insert(key).second)
            return base::invalid_argument("--set specifies " + key + " twice");
    }
    return {};
}

base::Result<hosts::Keyring> first_keyring(const MasterHost& host) {
    TRY(hosts::Keyring keyring, flags.pki.empty() && flags.snapshot.empty()
                                    ? hosts::make_keyring(host.lifetimes())
                                    : adopt_offline(flags.snapshot, flags.pki, host));
    keyring.names.insert(keyring.names.begin(), flags.api_names.begin(), flags.api_names.end());
    for (const auto& line : flags.settings) {
        const std::string key = line.substr(0, line.find(':') + 1);
        std::erase_if(keyring.settings, [&](const auto& old) { return old.starts_with(key); });
        keyring.settings.push_back(line);
    }
    keyring.admin_group = hosts::kAdminGroup;
    if (keyring.is_adopted)
        TRY_VOID(check_adopted_config(flags.host, {keyring.settings, ""},
                                      std::filesystem::absolute(flags.snapshot)));
    else
        keyring.secrets.add_key();
    return keyring;
}

base::Status write_first_host(const MasterHost& host, const hosts::Keyring& keyring) {
    const std::string token = base::hex_encode(base::random_bytes(8));
    TRY_VOID(host.write(keyring, base::random_bytes(base::kSealKeyBytes),
                        fmt::format("cluster-token: \"{}\"\n", token)));
    if (keyring.is_adopted) return restore_data(host, flags.snapshot);
    return found_cluster({.name = host.name(),
                          .data_dir = host.data_dir(),
                          .cluster_token = token,
                          .advertise_peer = host.peer_url()});
}

// Makes the VIP, if there is one, the endpoint in kubeconfigs. Returns its URL, or "".
base::Result<std::string> plan_vip(const MasterHost& host) {
    TRY(Spec settings, spec_from_lines(flags.settings));
    const net::Endpoint vip{setting_of(settings, "vip"), flags.host.api_port};
    if (vip.host.empty()) return "";
    settings["listen-api"] = {net::Endpoint{listen_address(host.address()), vip.port}.to_string()};
    TRY_VOID(check_vip(settings));
    const std::string url = "https://" + vip.to_string();
    TRY_VOID(check_vip_is_free(vip.host));
    flags.api_names.push_back(vip.to_string());
    return url;
}

base::Status wait_for_vip(const MasterHost& host, const std::string& url) {
    say("waiting for the VIP");
    const auto ready = retry_for(kReadyTimeout / 2, [&] {
        return http_get(url + "/readyz", host.api_tls(), base::Millis(1000));
    });
    if (ready) return {};
    for (const char* log : {"/haproxy/log", "/keepalived/log"})
        say("{}", base::read_file(vip_directory(host) + log).value_or("").substr(0, 2000));
    return ready.error().with_context("--vip");
}

base::Status check_dry_run(const MasterHost& host, hosts::Keyring keyring) {
    // A setting may name a file that init has yet to write.
    std::erase_if(keyring.settings, [&](const std::string& line) {
        return line.find(host.files().path("")) != line.npos;
    });
    return check_planned_config(flags.host, keyring);
}

base::Status init() {
    if (!flags.vip.empty()) flags.settings.push_back(spec_lines({{"vip", {flags.vip}}}).front());
    if (!flags.spec.empty()) {
        TRY(const Spec spec, read_spec(flags.spec));
        std::ranges::copy(spec_lines(spec), std::back_inserter(flags.settings));
    }
    TRY_VOID(check_settings(flags.settings));
    if (!flags.vip.empty() &&
        !spec_from_lines(flags.settings).value_or(Spec()).contains("proxy-protocol-port"))
        flags.settings.emplace_back("proxy-protocol-port: 6446");
    for (const auto& name : flags.api_names)
        if (auto valid = hosts::parse_api_name(name); !valid)
            return valid.error().with_context("--api-address");
    TRY(const MasterHost host, MasterHost::plan(flags.host, flags.settings, ""));
    TRY(const std::string vip_url, plan_vip(host));
    TRY(const hosts::Keyring keyring, first_keyring(host));
    say("initializing the first control-plane node, {}, at {}", host.name(), host.address());
    if (flags.dry_run) {
        if (!keyring.is_adopted) TRY_VOID(check_dry_run(host, keyring));
        fmt::print(
            "generate CAs, certificates and keys in {}\n"
            "write {}\n"
            "store data in {}\n"
            "{}\n",
            host.files().directory(), host.config_file(), host.data_dir(), host.describe_start());
        return {};
    }
    if (auto written = write_first_host(host, keyring); !written) {
        (void)host.forget();
        return written;
    }
    auto ready = host.start();
    if (ready) ready = host.wait_ready(kReadyTimeout);
    if (ready && !vip_url.empty()) ready = wait_for_vip(host, vip_url);
    if (!ready) {
        (void)host.remove();
        return ready.error().with_context("init failed and was rolled back");
    }
    bind_administrators(host);
    end_well(host);
    say("back up {} to another host: restoring a snapshot and its Secrets requires it. Do so again "
        "after coxctl revoke keys or revoke node",
        host.files().path("cluster.key"));
    if (flags.masters < 2) return {};
    TRY(const std::string line, make_join_line(host, flags.masters - 1, kTokenLife));
    say("within one hour, run this command on each of the {} other control-plane nodes:",
        flags.masters - 1);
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
            "cannot list the datastore members (--force removes this node without contacting the "
            "cluster)");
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
                       "this is the cluster's only control-plane node; add --delete-cluster to "
                       "delete it and all cluster data. That also deletes cluster.key: save it "
                       "first, or no snapshot can be restored");
}

base::Status leave() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    if (!flags.force) {
        const auto members = print_checkup(flags.host.directory, "before this node leaves");
        if (const std::string hazard = stop_hazard(members, host.name());
            !hazard.empty() && !has_quorum_without(members, host.name(), true))
            return base::Error(base::Code::kFailedPrecondition, hazard);
        TRY_VOID(leave_store(host));
    }
    if (flags.dry_run) {
        fmt::print(
            "remove member {} from the datastore\n"
            "stop it, and delete {} and the files that coxctl created in {}, including "
            "cluster.key\n",
            host.name(), host.data_dir(), host.files().directory());
        return {};
    }
    TRY_VOID(host.remove());
    say("{} is no longer a control-plane node", host.name());
    std::error_code missing;
    if (const std::string snapshots = host.state() + "/snapshots";
        !std::filesystem::is_empty(snapshots, missing) && !missing)
        say("its snapshots remain in {}. Restoring one needs cluster.key, which is now deleted from "
            "this host. Any taken without encryption hold Secrets in plaintext",
            snapshots);
    for (const auto& entry : std::filesystem::directory_iterator(host.state(), missing))
        if (entry.path().extension() == ".db" || entry.path().stem().string().starts_with("data-"))
            say("{} remains too, and holds earlier cluster data", entry.path().string());
    return {};
}

// --- start and stop

// What this host has says that it is elsewhere.
base::Status move(MasterHost* host) {
    if (auto valid = hosts::check_host(flags.address); !valid)
        return valid.error().with_context("--address");
    if (!may_be_own(flags.address))
        return base::invalid_argument("--address " + flags.address +
                                      " is not an address of this host");
    TRY_VOID(host->stop());
    return host->set_address(flags.address);
}

base::Status insist(const std::function<base::Status()>& what) {
    const auto until = std::chrono::steady_clock::now() + kReadyTimeout;
    for (;;) {
        const auto done = what();
        if (done) return done;
        if (std::chrono::steady_clock::now() > until)
            return done.error().with_context("cannot register the new address with the cluster");
        std::this_thread::sleep_for(base::Millis(200));
    }
}

// The others cannot reach it before they know; one that is alone tells itself. Where clients reach
// it, its master tells when it hears the others.
base::Status tell_address(const MasterHost& host) {
    TRY_VOID(insist([&] { return update_peer_url(host); }));
    TRY_VOID(insist([&] { return confirm_client_url(host); }));
    // A member that lags behind publishes its client URL together with its old peer URL.
    TRY_VOID(insist([&] { return update_peer_url(host); }));
    say("{} moved to {}; update separate load balancers with coxctl haproxy-config --from "
        "haproxy.cfg",
        host.name(), host.address());
    return {};
}

base::Status tell_ready(const MasterHost& host) {
    TRY_VOID(host.wait_ready(kReadyTimeout));
    check_after(host);
    if (host.is_standby())
        say("{} is replicating the cluster as a standby", host.name());
    else
        say("ready: {}", host.api_url());
    return {};
}

base::Status start() {
    TRY(MasterHost host, MasterHost::open(flags.host.directory));
    const bool moves = !flags.address.empty() && flags.address != host.address();
    if (flags.dry_run) {
        if (moves)
            fmt::print("register {}'s new address, {}, with the cluster\n", host.name(),
                       flags.address);
        return fmt::print("{}\n", host.describe_start()), base::Status();
    }
    if (moves) TRY_VOID(move(&host));
    TRY_VOID(host.start());
    if (moves) TRY_VOID(tell_address(host));
    return tell_ready(host);
}

// Package scripts, and those that shut a whole cluster down, get only a warning.
base::Status check_stop(const MasterHost& host, std::string_view when) {
    const std::string hazard = stop_hazard(print_checkup(flags.host.directory, when), host.name());
    if (hazard.empty()) return {};
    const bool is_interactive = ::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1;
    TRY_VOID(refuse_hazards({hazard}, flags.rollout.force || !is_interactive));
    say("warning: {}", hazard);
    return {};
}

base::Status stop() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    TRY_VOID(check_stop(host, "before this node stops"));
    if (flags.dry_run) return fmt::print("stop the control plane on this host\n"), base::Status();
    TRY_VOID(host.set_vip_service(false));
    return host.stop();
}

base::Status restart() {
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    flags.rollout.dry_run = flags.dry_run;
    if (flags.rollout.restarts_all) return roll_out(host, flags.rollout);
    if (!host.runs()) return say("the control plane is not running on this host"), base::Status();
    TRY_VOID(check_stop(host, "before the restart"));
    if (flags.dry_run)
        return fmt::print("restart the control plane on this host\n"), base::Status();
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
    sub->add_flag("--dry-run", flags.dry_run, "Print the planned steps without changing anything.");
    return sub;
}

}  // namespace

CLI::App* host_command(CLI::App& parent, int* exit_code, const char* name, const char* help,
                       std::function<base::Status()> run, std::string* directory) {
    auto* sub = file_command(parent, exit_code, name, help, std::move(run));
    // CLI11 also applies the variable to the commands that were not chosen, which share `directory`.
    const auto set = [sub, directory](const std::string& value) {
        if (sub->parsed()) *directory = value;
    };
    sub->add_option_function<std::string>(
           "--dir", set, "Directory with this node's configuration, certificates and keys.")
        ->envname("COXSWAIN_HOST_DIR")
        ->default_str(*directory);
    return sub;
}

void add_host_options(CLI::App* sub, HostOptions* o) {
    sub->add_option("--name", o->name, "Name of this control-plane node. Default: the hostname.");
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

void add_host_commands(CLI::App& app, int* exit_code) {
    auto* first = command(app, exit_code, "init",
                          "Create a cluster with this host as its first control-plane node.", init);
    add_host_options(first, &flags.host);
    first
        ->add_option(
            "--api-address", flags.api_names,
            "Host or host:port at which clients will reach the API, such as a load balancer's. It "
            "is added to the serving certificates. Repeat the flag for several names.")
        ->delimiter(',');
    first
        ->add_option("--masters", flags.masters,
                     "Planned number of control-plane nodes, including this one. The printed join "
                     "token admits the others.")
        ->check(CLI::Range(1, 99))
        ->capture_default_str();
    first->add_option(
        "--set", flags.settings,
        "Add a \"flag: value\" line to the configuration of every control-plane node.");
    first->add_option("--config", flags.spec,
                      "Path of the cluster specification, as for coxctl config apply.");
    first->add_option("--vip", flags.vip,
                      "Unused IP address in the control-plane nodes' subnet. They serve the API at "
                      "it with HAProxy and keepalived, which must be installed.");
    auto* snapshot =
        first->add_option("--from-snapshot", flags.snapshot,
                          "Snapshot of a stopped kubeadm cluster's etcd to start from.");
    auto* pki = first->add_option(
        "--pki", flags.pki,
        "That cluster's /etc/kubernetes/pki. The settings come from the manifests beside it.");
    snapshot->needs(pki);
    pki->needs(snapshot);
    auto* other = command(app, exit_code, "join",
                          "Add this host to a cluster as a control-plane node. coxctl init and "
                          "coxctl token create print the full command.",
                          join);
    add_join_options(other, &flags.join);
    for (const char* needed : {"api", "--token", "--ca-hash"})
        other->get_option(needed)->required();
    other->add_option("--replace", flags.join.replaces,
                      "Name of the failed control-plane node that this host replaces.");
    other->add_flag("--force", flags.join.force,
                    "With --replace, remove that member even if it is running.");
    add_host_options(other, &flags.host);
    command(app, exit_code, "start",
            "Start the control plane on this host and wait until it is ready.", start)
        ->add_option("--address", flags.address,
                     "Change the IP address or DNS name at which other hosts reach this one.");
    command(app, exit_code, "stop",
            "Stop this host's control plane gracefully, and keep it from starting at boot until "
            "coxctl start.",
            stop)
        ->add_flag("--force", flags.rollout.force, "Proceed although this ends the quorum.");
    auto* again = command(app, exit_code, "restart",
                          "Restart this host's control plane if it is running, for example after "
                          "an upgrade, and wait until it is ready.",
                          restart);
    again->add_flag("--force", flags.rollout.force, "Proceed although this interrupts the quorum.");
    again->add_flag("--all", flags.rollout.restarts_all,
                    "Restart all control-plane nodes one at a time, the leader last. Stop if "
                    "coxctl doctor finds a new error.");
    add_timeout_option(again, &flags.rollout.timeout, "Time for each node to become healthy.")
        ->needs("--all");
    host_command(app, exit_code, "configure-service",
                 "Update this host's systemd unit from config.yaml without restarting it. coxctl "
                 "start and coxctl restart also do this.",
                 configure_service, &flags.host.directory);
    auto* last = command(
        app, exit_code, "leave",
        "Remove this node from its cluster and delete its data, configuration and keys.", leave);
    last->add_flag("--delete-cluster", flags.yes,
                   "Allow removing the only control-plane node, which deletes the cluster.");
    last->add_flag("--force", flags.force,
                   "Do not contact the cluster. If it still exists, it keeps this node as a member "
                   "until coxctl member remove.");
}

}  // namespace tools
