// `coxctl init`, `join`, `start`, `stop` and `restart`.

#include "tools/coxctl/host_commands.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

#include "hosts/keys/api_names.h"
#include "hosts/node/node_call.h"
#include "hosts/doctor/doctor.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/operations/join_host.h"
#include "hosts/system/own_address.h"
#include "hosts/setup/announce.h"
#include "hosts/setup/init_host.h"
#include "hosts/system/retry.h"
#include "hosts/operations/rollout.h"
#include "hosts/worker/worker_host.h"
#include "hosts/engine/host_change.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{60'000};

struct Flags {
    HostOptions host;
    bool dry_run = false;
    JoinOptions join;
    bool is_worker = false;
    bool is_only_worker = false;
    bool is_arbiter = false;
    WorkerConfig worker;
    InitOptions init;
    // start
    std::string address;
    // restart
    RolloutOptions rollout;
} flags;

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

base::Status on_worker(const char* verb, base::Status (*run)()) {
    return act_on_worker(flags.host.directory, flags.dry_run, verb, run);
}

// --- init and join

base::Status init() {
    TRY_VOID(read_worker_flags());
    flags.init.host = flags.host;
    flags.init.dry_run = flags.dry_run;
    flags.init.has_members = has_flag("--control-plane-nodes");
    if (flags.is_worker) flags.init.worker.emplace(flags.worker, "");
    return init_host(flags.init);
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
    MemberWorker worker(flags.worker, flags.join.replaces);
    if (flags.is_worker) {
        flags.join.check = [&](const MasterHost& host, const ApiEndpoint& api) -> base::Status {
            TRY(const Config config, host.config());
            return worker.plan(host, config, &api);
        };
        flags.join.add_worker = [&](const MasterHost& host) { return worker.add(host); };
    }
    TRY(const auto host, join_host(flags.join));
    if (host) announce_new_node(*host);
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
    add_list(first, "--api-address", flags.init.api_names,
             "Host or host:port at which clients will reach the API, such as a load balancer's. It "
             "is added to the serving certificates. Repeat the flag for several names.");
    add_masters_option(first, &flags.init.members);
    first->add_option(
        "--set", flags.init.settings,
        "Add a \"flag: value\" line to the configuration of every control-plane node.");
    first->add_option("--config", flags.init.spec,
                      "Path of the cluster specification, as for coxctl config apply.");
    first->add_option("--vip", flags.init.vip,
                      "Unused IP address in the control-plane nodes' subnet. They serve the API at "
                      "it with HAProxy and keepalived, which must be installed.");
    auto* snapshot =
        first->add_option("--from-snapshot", flags.init.snapshot,
                          "Snapshot of a stopped kubeadm cluster's etcd to start from.");
    auto* pki = first->add_option(
        "--pki", flags.init.pki,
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
