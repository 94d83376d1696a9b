// `coxctl init`, `join`, `start`, `stop` and `restart`.

#include "tools/coxctl/host_commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <filesystem>
#include <set>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/node_call.h"
#include "hosts/node/config_check.h"
#include "hosts/doctor/doctor.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/node/member_roles.h"
#include "hosts/operations/join_host.h"
#include "hosts/migration/migrate.h"
#include "hosts/system/own_address.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/retry.h"
#include "hosts/system/shell.h"
#include "hosts/operations/rollout.h"
#include "hosts/balancer/vip.h"
#include "hosts/worker/worker_host.h"
#include "kvstore/admin/find_identity.h"
#include "hosts/engine/host_change.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{60'000};
constexpr std::chrono::seconds kTokenLife = std::chrono::hours(1);

struct Flags {
    HostOptions host;
    bool dry_run = false;
    JoinOptions join;
    bool is_worker = false;
    bool is_only_worker = false;
    bool is_arbiter = false;
    WorkerConfig worker;
    bool has_planned_worker = false;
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
} flags;

void check_after(const MasterHost& host) {
    // It is live before it restarts to catch up with the specification.
    if (!host.serves_api())
        retry_for(base::Millis(10'000), [&] {
            return diagnose(gather_facts(host, {.is_quick = true})).findings.empty();
        });
    if (host.serves_api() && !host.config().value_or(Config()).store.vip.empty())
        retry_for(base::Millis(10'000), [&] { return vip_problem(host).empty(); });
    print_checkup(host.files().directory(), "now");
}

void say_ready(const MasterHost& host) {
    check_after(host);
    if (host.serves_api())
        say("ready: {}", host.api_url());
    else if (host.is_standby())
        say("{} is replicating the cluster as a standby", host.name());
    else
        say("{} is voting in the cluster as an arbiter", host.name());
}

void warn_without_systemd() {
    if (!has_systemd())
        say("warning: without systemd, nothing starts this node after a reboot or a crash. It "
            "keeps its data, so have your init system run coxctl start");
}

void end_well(const MasterHost& host) {
    warn_without_systemd();
    say_ready(host);
    if (!host.serves_api()) return;
    fmt::print("export KUBECONFIG={}\n", shell_word(host.files().kubeconfig()));
    if (std::getenv("SUDO_USER") != nullptr)
        say("only root can read that file; for your own user, run: sudo cat {} | install -Dm600 "
            "/dev/stdin ~/.kube/coxswain && export KUBECONFIG=~/.kube/coxswain",
            shell_word(host.files().kubeconfig()));
}

// --- workers

base::Status read_worker_flags() {
    flags.worker.name = flags.host.name;
    flags.worker.host_directory = flags.host.directory;
    if (flags.is_worker || flags.is_only_worker ||
        (flags.worker.programs.empty() && flags.worker.runtime_socket.empty() &&
         flags.worker.labels.empty() && flags.worker.taints.empty()))
        return {};
    return base::invalid_argument(
        "--node-label, --node-taint, --programs and --runtime-socket need --worker");
}

// `api` is as for plan_worker().
base::Status plan_member_worker(const MasterHost& host, const Config& config,
                                const ApiEndpoint* api) {
    TRY(const ClusterProfile cluster, profile_of(config));
    TRY_VOID(check_worker_address(address_towards(host.api_url()).value_or(""), cluster));
    // After a recovery, the Node is still there, and its local volumes depend on it.
    const bool returns = api != nullptr && succeeds_worker(host);
    TRY(flags.worker,
        plan_worker(flags.worker, cluster, api, returns ? host.name() : flags.join.replaces));
    flags.has_planned_worker = true;
    return {};
}

base::Status add_member_worker(const MasterHost& host) {
    if (!flags.is_worker) return {};
    // An interrupted run has prepared the control plane, and perhaps the worker.
    if (!flags.has_planned_worker && has_worker(flags.host.directory)) return start_worker();
    if (!flags.has_planned_worker) {
        TRY(const Config config, host.config());
        const ApiEndpoint api{host.api_url(), host.api_tls()};
        TRY_VOID(plan_member_worker(host, config, &api));
    }
    base::Status done = add_worker(flags.worker, host);
    if (!done && !has_worker(flags.host.directory))
        say("the control plane runs; to retry, repeat this command, or run here what coxctl token "
            "create --worker prints");
    return done;
}

base::Status on_worker(const char* verb, base::Status (*run)()) {
    return act_on_worker(flags.host.directory, flags.dry_run, verb, run);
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
    TRY_VOID(check_settings_text(fmt::to_string(fmt::join(settings, "\n")), "--set"));
    TRY(const Spec spec, spec_from_lines(settings));
    return check_spec_files(spec);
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

// Makes the VIP, if there is one, the endpoint in kubeconfigs.
base::Status plan_vip(const MasterHost& host) {
    TRY(Config config, config_of_lines(flags.settings));
    const net::Endpoint vip{config.store.vip, flags.host.api_port};
    if (vip.host.empty()) return {};
    config.api.listen_api = net::Endpoint{listen_address(host.address()), vip.port}.to_string();
    TRY_VOID(check_vip(config));
    TRY_VOID(check_vip_is_free(vip.host));
    flags.api_names.push_back(vip.to_string());
    return {};
}

base::Status start_first_host(const MasterHost& host) {
    TRY_VOID(host.start());
    TRY_VOID(host.wait_ready(kReadyTimeout));
    TRY(const Config config, config_of_lines(flags.settings));
    if (config.store.vip.empty()) return {};
    say("waiting for the VIP");
    const net::Endpoint vip{config.store.vip, flags.host.api_port};
    const auto ready = retry_for(kReadyTimeout / 2, [&] {
        return http_get("https://" + vip.to_string() + "/readyz", host.api_tls(),
                        base::Millis(1000));
    });
    if (ready) return {};
    for (const char* log : {"/haproxy/log", "/keepalived/log"})
        say("{}", base::read_file(host.vip_directory() + log).value_or("").substr(0, 2000));
    return ready.error().with_context("--vip");
}

base::Status check_dry_run(const MasterHost& host, hosts::Keyring keyring) {
    // A setting may name a file that init has yet to write.
    std::erase_if(keyring.settings, [&](const std::string& line) {
        return line.find(host.files().path("")) != line.npos;
    });
    return check_planned_config(flags.host, keyring);
}

base::Status print_join_lines(const MasterHost& host, bool has_workers) {
    // Its token yields all keys, and init --worker is often meant for a single host.
    if (flags.is_worker && !has_flag("--control-plane-nodes")) {
        say("to add a control-plane node, run coxctl token create");
    } else if (flags.masters > 1) {
        TRY(const std::string line, make_join_line(host, flags.masters - 1, kTokenLife));
        say("within one hour, run this command on {}:",
            flags.masters == 2
                ? "the other control-plane node"
                : fmt::format("each of the {} other control-plane nodes", flags.masters - 1));
        fmt::print("{}{}\n", line, flags.is_worker ? " --worker" : "");
    }
    if (!has_workers) return say("to add workers, see coxctl token create --help"), base::Status();
    TRY(const std::string line, make_worker_join_line(host, kTokenLife));
    say("to add a worker, run this command on it within one hour:");
    return fmt::print("{}\n", line), base::Status();
}

base::Status complete_settings() {
    if (!flags.vip.empty()) flags.settings.push_back(spec_lines({{"vip", {flags.vip}}}).front());
    if (!flags.spec.empty()) {
        TRY(const Spec spec, read_spec(flags.spec));
        std::ranges::copy(spec_lines(spec), std::back_inserter(flags.settings));
    }
    TRY_VOID(check_settings(flags.settings));
    TRY(const Spec given, spec_from_lines(flags.settings));
    Spec spec = given;
    if (!flags.vip.empty()) spec.insert({"proxy-protocol-port", {"6446"}});
    if (flags.is_worker) spec.insert({kPodNetworkKey, {kFlannel}});
    add_pod_network_defaults({}, !flags.snapshot.empty(), &spec);
    std::erase_if(spec, [&](const auto& setting) { return given.contains(setting.first); });
    std::ranges::copy(spec_lines(spec), std::back_inserter(flags.settings));
    return {};
}

base::Result<MasterHost> plan_first_host(hosts::Keyring* keyring) {
    TRY(const MasterHost host, MasterHost::plan(flags.host, flags.settings, ""));
    TRY_VOID(plan_vip(host));
    TRY(*keyring, first_keyring(host));
    TRY(const Spec spec, spec_from_lines(keyring->settings));
    TRY(const Config config, config_of(resolve_spec(spec, {})));
    if (flags.is_worker) TRY_VOID(plan_member_worker(host, config, nullptr));
    say("initializing the first control-plane node, {}, at {}", host.name(), host.address());
    if (!flags.dry_run) return host;
    if (!keyring->is_adopted) TRY_VOID(check_dry_run(host, *keyring));
    fmt::print(
        "generate CAs, certificates and keys in {}\n"
        "write {}\n"
        "store data in {}\n"
        "{}\n",
        host.files().directory(), host.config_file(), host.data_dir(), host.describe_start());
    if (flags.is_worker) fmt::print("write {}, and start the worker\n", kWorkerConfig);
    return host;
}

base::Status init() {
    TRY_VOID(read_worker_flags());
    TRY_VOID(complete_settings());
    for (const auto& name : flags.api_names)
        TRY_VOID(in_context(hosts::parse_api_name(name), "--api-address"));
    hosts::Keyring keyring;
    HostChange change{kInitCommand,
                      fmt::format("{} {} {}", flags.snapshot, fmt::join(flags.api_names, ","),
                                  fmt::join(flags.settings, "\n")),
                      flags.is_worker};
    change.plan = [&] { return plan_first_host(&keyring); };
    change.prepare = [&](const MasterHost& host) { return write_first_host(host, keyring); };
    change.finish = [](const MasterHost& host, bool resumes) -> base::Status {
        base::Status ready = start_first_host(host);
        // First, because the worker may fail.
        if (ready && flags.is_worker) bind_administrators(host);
        if (ready || resumes) return ready ? add_member_worker(host) : ready;
        (void)host.remove();
        return ready.error().with_context("init failed and was rolled back");
    };
    TRY(const auto host, run_host_change(flags.host, change, flags.dry_run));
    if (!host) return {};
    end_well(*host);
    say("back up {} to another host: restoring a snapshot and its Secrets requires it. Do so again "
        "after coxctl revoke keys or revoke node",
        host->files().path("cluster.key"));
    TRY(keyring, host->files().open_keyring());
    TRY(const Spec spec, spec_from_lines(keyring.settings));
    return print_join_lines(*host, spec.contains(kPodNetworkKey));
}

base::Status join() {
    flags.join.host = flags.host;
    flags.join.dry_run = flags.dry_run;
    if (flags.is_arbiter) flags.join.role = NodeRole::kArbiter;
    TRY_VOID(read_worker_flags());
    if (flags.is_only_worker) {
        TRY_VOID(join_worker(flags.worker, flags.join));
        warn_without_systemd();
        return {};
    }
    if (flags.is_worker)
        flags.join.check = [](const MasterHost& host, const ApiEndpoint& api) -> base::Status {
            TRY(const Config config, host.config());
            return plan_member_worker(host, config, &api);
        };
    if (flags.is_worker) flags.join.add_worker = add_member_worker;
    TRY(const auto host, join_host(flags.join));
    if (host) end_well(*host);
    return {};
}

// --- start and stop

// What this host has says that it is elsewhere.
base::Status move(MasterHost* host) {
    TRY_VOID(in_context(hosts::check_host(flags.address), "--address"));
    if (!may_be_own(flags.address))
        return base::invalid_argument("--address " + flags.address +
                                      " is not an address of this host");
    TRY_VOID(host->stop());
    return host->set_address(flags.address);
}

// The member registers it by itself, as soon as a quorum hears it.
base::Status wait_for_address(const MasterHost& host) {
    const auto done = retry_verbosely(kReadyTimeout, [&] { return confirm_address(host); });
    if (!done)
        return done.error().with_context(
            "the cluster has not registered the new address yet; this node keeps trying, see "
            "coxctl doctor");
    say("{} moved to {}; update separate load balancers with coxctl haproxy-config --from "
        "haproxy.cfg",
        host.name(), host.address());
    return {};
}

base::Status tell_ready(const MasterHost& host, bool with_worker) {
    TRY_VOID(host.wait_ready(kReadyTimeout));
    TRY_VOID(conclude_host_change(host));
    if (with_worker) TRY_VOID(on_worker("start", start_worker));
    say_ready(host);
    return {};
}

base::Status start() {
    if (is_only_worker(flags.host.directory))
        return flags.address.empty()
                   ? on_worker("start", start_worker)
                   : base::invalid_argument(fmt::format(
                         "--address: a worker follows its host's address, unless {} sets one",
                         kWorkerConfig));
    TRY(MasterHost host, MasterHost::open(flags.host.directory));
    const bool moves = !flags.address.empty() && flags.address != host.address();
    if (flags.dry_run) {
        if (moves)
            fmt::print("register {}'s new address, {}, with the cluster\n", host.name(),
                       flags.address);
        return fmt::print("{}\n", host.describe_start()), base::Status();
    }
    {
        TRY(const auto lock, lock_host(flags.host.directory));
        if (moves) TRY_VOID(move(&host));
        TRY_VOID(host.start());
    }
    if (!flags.address.empty()) TRY_VOID(wait_for_address(host));
    return tell_ready(host, true);
}

base::Status check_stop(const MasterHost& host, bool restarts) {
    const auto members = print_checkup(flags.host.directory,
                                       restarts ? "before the restart" : "before this node stops");
    const std::string hazard = stop_hazard(members, host.name());
    if (hazard.empty()) return {};
    // The node would not come back, and a package's upgrade passes --force.
    const auto loses_data = [&](const MemberState& m) { return m.name == host.name() && m.lacks_files; };
    if (restarts && std::ranges::any_of(members, loses_data)) return failed_precondition(hazard);
    TRY_VOID(refuse_hazards({hazard}, flags.rollout.force));
    say("warning: {}", hazard);
    return {};
}

base::Status stop() {
    if (is_only_worker(flags.host.directory)) return on_worker("stop", stop_worker);
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    TRY_VOID(check_stop(host, false));
    TRY_VOID(on_worker("stop", stop_worker));
    if (flags.dry_run) return fmt::print("stop the control plane on this host\n"), base::Status();
    TRY_VOID(host.set_vip_service(false));
    return host.stop();
}

base::Status restart() {
    if (is_only_worker(flags.host.directory) && !flags.rollout.restarts_all) {
        TRY_VOID(on_worker("stop", stop_worker));
        return on_worker("start", start_worker);
    }
    TRY(const MasterHost host, MasterHost::open(flags.host.directory));
    flags.rollout.dry_run = flags.dry_run;
    if (flags.rollout.restarts_all) return roll_out(host, flags.rollout);
    if (!host.runs()) return say("the control plane is not running on this host"), base::Status();
    TRY_VOID(check_stop(host, true));
    if (flags.dry_run)
        return fmt::print("restart the control plane on this host\n"), base::Status();
    TRY_VOID(host.restart());
    return tell_ready(host, false);
}

// --- the command line

CLI::App* command(CLI::App& app, const char* name, const char* help, base::Status (*run)()) {
    auto* sub = host_command(app, name, help, run, &flags.host.directory);
    add_dry_run_flag(sub, &flags.dry_run);
    return sub;
}

void add_worker_options(CLI::App* sub) {
    sub->add_flag("--worker", flags.is_worker, "Also run pods on this host.");
    sub->add_option("--programs", flags.worker.programs,
                    "Directory with node programs to use instead of those of the package "
                    "coxswain-node or in PATH. Repeat the flag for several.")
        ->check(CLI::ExistingDirectory);
    sub->add_option("--runtime-socket", flags.worker.runtime_socket,
                    "Socket of the host's own CRI runtime. Default: run a separate containerd.");
    sub->add_option("--node-label", flags.worker.labels,
                    "Label with which the Node registers, as KEY=VALUE. Repeat the flag for several.")
        ->allow_extra_args(false);
    sub->add_option("--node-taint", flags.worker.taints,
                    "Taint with which the Node registers, as KEY[=VALUE]:EFFECT. Repeat the flag "
                    "for several.")
        ->allow_extra_args(false);
}

}  // namespace

void add_host_commands(CLI::App& app) {
    auto* first = command(app, "init",
                          "Create a cluster with this host as its first control-plane node.", init);
    add_worker_options(first);
    add_host_options(first, &flags.host);
    add_list(first, "--api-address", flags.api_names,
             "Host or host:port at which clients will reach the API, such as a load balancer's. It "
             "is added to the serving certificates. Repeat the flag for several names.");
    add_masters_option(first, &flags.masters);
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
    auto* other = command(app, "join",
                          "Add this host to a cluster as a control-plane node, a worker, both, or "
                          "an arbiter. "
                          "coxctl init and coxctl token create print the full command.",
                          join);
    add_join_options(other, &flags.join);
    for (const char* needed : {"api", "--token", "--ca-hash"})
        other->get_option(needed)->required();
    other->add_option("--replace", flags.join.replaces,
                      "Name of the failed control-plane node that this host replaces.");
    other->add_flag("--force", flags.join.force,
                    "With --replace, remove that member even if it is running.");
    add_host_options(other, &flags.host);
    add_worker_options(other);
    other
        ->add_flag("--worker-only", flags.is_only_worker,
                   "Run pods but no control plane, with a token from coxctl token create --worker.")
        ->excludes("--worker", "--force", "--state-dir", "--api-port", "--client-port",
                   "--peer-port");
    other
        ->add_flag("--arbiter", flags.is_arbiter,
                   "Only vote in the datastore, so that two control-plane nodes are highly "
                   "available. Run no API server, controllers, VIP or pods.")
        ->excludes("--worker", "--worker-only");
    command(app, "start",
            "Start this host's control plane and worker, and wait until they are ready.", start)
        ->add_option("--address", flags.address,
                     "Change the IP address or DNS name at which other hosts reach this one.");
    command(app, "stop",
            "Stop this host's control plane and worker until coxctl start, also across reboots. "
            "Pods and their DNS keep running.",
            stop)
        ->add_flag("--force", flags.rollout.force, "Proceed although this ends the quorum.");
    auto* again = command(app, "restart",
                          "Restart this host's control plane if it is running, for example after "
                          "an upgrade, and wait until it is ready.",
                          restart);
    again->add_flag("--force", flags.rollout.force, "Proceed although this interrupts the quorum.");
    again->add_flag("--all", flags.rollout.restarts_all,
                    "Restart all control-plane nodes one at a time, the leader last. Stop if "
                    "coxctl doctor finds a new error.");
    add_timeout_option(again, &flags.rollout.timeout, "Time for each node to become healthy.")
        ->needs("--all");
    node_command(app, "configure-service",
                 "Update this host's systemd unit from config.yaml without restarting it. coxctl "
                 "start and coxctl restart also do this.",
                 [](const MasterHost& host) { return host.configure_service(); });
    add_leave_command(app);
}

}  // namespace tools
