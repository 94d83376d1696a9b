#include "hosts/worker/worker_host.h"

#include <mntent.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/bootstrap_token.h"
#include "api/codec/yaml.h"
#include "api/names.h"
#include "api/worker_names.h"
#include "base/ascii.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/config_check.h"
#include "hosts/node/member_roles.h"
#include "hosts/node/systemd_unit.h"
#include "hosts/system/described_json.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/own_address.h"
#include "hosts/system/process_probes.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"
#include "hosts/system/retry.h"
#include "hosts/worker/evidence.h"
#include "hosts/worker/filter_rules.h"
#include "hosts/worker/host_network.h"
#include "hosts/worker/node_credentials.h"
#include "hosts/worker/runtime.h"
#include "hosts/worker/service.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace {

constexpr const char* kWorkerUnit = "coxswain-worker.service";
constexpr const char* kWorkerUnitFile = "/etc/systemd/system/coxswain-worker.service";
constexpr base::Millis kWorkerPatience{180'000};

// Without systemd.
Daemon worker_daemon() {
    return {"coxctl worker", kWorkerState};
}

// 0 if the service does not run.
int service_pid() {
    if (!has_systemd()) return worker_daemon().pid();
    const auto pid = run_tool({"systemctl", "show", "--property=MainPID", "--value", kWorkerUnit});
    return int(std::strtol(pid.value_or("").c_str(), nullptr, 10));
}

// The error with which the service's log ends, or "".
std::string service_error() {
    constexpr std::string_view kPrefix = "coxctl: ";
    const auto lines =
        lines_of(has_systemd() ? run_tool({"journalctl", "--quiet", "--lines=1", "--output=cat",
                                           std::string("_SYSTEMD_UNIT=") + kWorkerUnit})
                                     .value_or("")
                               : worker_daemon().log_tail());
    if (lines.empty() || !lines.back().starts_with(kPrefix)) return "";
    return as_clause(with_port_holders(lines.back().substr(kPrefix.size())));
}

base::Status complete_config(WorkerConfig* config) {
    if (::geteuid() != 0) return base::invalid_argument("a worker needs root; use sudo");
    if (::access(kWorkerConfig, F_OK) == 0)
        return base::invalid_argument("this host is already a worker; run coxctl leave first");
    config->name = base::to_lower(config->name.empty() ? short_host_name() : config->name);
    constexpr std::size_t kMaxName = 52;  // a certificate's common name has 64 bytes
    if (!api::bad_dns1123_subdomain(config->name).empty() || config->name.size() > kMaxName)
        return base::invalid_argument(
            fmt::format("{:?} is not a DNS name of at most {} characters; pass another --name",
                        config->name, kMaxName));
    std::set<std::string> labels;
    for (const std::string& label : config->labels) {
        TRY_VOID(in_context(check_node_label(label), "--node-label"));
        if (const auto [key, is_new] = labels.insert(label.substr(0, label.find('='))); !is_new)
            return base::invalid_argument("--node-label: " + *key + " is given twice");
    }
    std::set<std::string> taints;
    for (const std::string& text : config->taints) {
        TRY(const auto taint, in_context(parse_node_taint(text), "--node-taint"));
        if (!taints.insert(taint.key + ":" + taint.effect).second)
            return base::invalid_argument(
                fmt::format("--node-taint: {}:{} is given twice", taint.key, taint.effect));
    }
    config->host_directory = normal_directory(config->host_directory);
    for (std::string& directory : config->programs)
        directory = normal_directory(directory);
    config->path = variable("PATH", config->path);
    std::string& socket = config->runtime_socket;
    if (socket.starts_with("unix://")) socket.erase(0, std::strlen("unix://"));
    if (!socket.empty()) socket = fs::absolute(socket);
    return {};
}

base::Status install_worker(const WorkerConfig& config, const ApiEndpoint& api) {
    TRY(const ClusterProfile cluster, fetch_profile(api));
    TRY(const std::string pem, request_node_certificate(api, config.name, kWorkerPatience / 3));
    TRY_VOID(stop_worker());
    // First, so that coxctl leave removes an interrupted setup.
    TRY_VOID(update_file(kWorkerConfig, worker_config_text(config)));
    TRY_VOID(base::make_directories(worker_file("images")));
    TRY_VOID(update_file(worker_file("pki/node.pem"), pem));
    TRY_VOID(save_profile(cluster));
    TRY_VOID(start_worker());
    if (!cluster.is_built_in()) say("its Node is ready once your CNI plugin runs on it");
    return {};
}

base::Status replace_credentials(const ApiEndpoint& api, bool dry_run) {
    TRY(const WorkerConfig config, read_worker_config());
    if (const auto node = api.call("GET", "/api/v1/nodes/" + config.name); !node)
        return node.error().with_context("this host is already a worker; run coxctl leave first");
    say("{} the certificates of {}", dry_run ? "would replace" : "replacing", config.name);
    return dry_run ? base::Status() : install_worker(config, api);
}

base::Status stop_pods(const WorkerView& view) {
    if (view.config.runtime_socket.empty()) {
        // It has not run since the boot.
        if (entries_of(std::string(kWorkerRun) + "/containerd").empty()) return {};
        // It may run despite an error, such as a rejected drop-in.
        (void)Supervisor().keep_running(plan_containerd(view), view.host);
    }
    const std::string socket = view.config.runtime();
    base::Status done = retry_for(base::Millis(30'000), [&]() -> base::Status {
        TRY_VOID(probe_runtime(socket));
        return remove_pods(socket);
    });
    TRY_VOID(Supervisor().stop("containerd"));
    return done;
}

// Detaches what the kubelet, the runtime and CSI drivers have mounted there.
base::Status unmount_below(const std::string& directory) {
    std::error_code ignored;
    const std::string prefix = fs::weakly_canonical(directory, ignored).string() + "/";
    FILE* table = ::setmntent("/proc/self/mounts", "re");
    if (table == nullptr) return base::errno_error(errno, "/proc/self/mounts");
    std::vector<std::string> mounts;
    while (const mntent* entry = ::getmntent(table))
        if (prefix != "/" && std::string_view(entry->mnt_dir).starts_with(prefix))
            mounts.emplace_back(entry->mnt_dir);
    ::endmntent(table);
    std::ranges::sort(mounts);
    // remove_tree() reports what remains. Private, or the mounts inside a volume would also vanish
    // from its source.
    for (const std::string& path : mounts)
        if (::mount(nullptr, path.c_str(), nullptr, MS_REC | MS_PRIVATE, nullptr) == 0)
            ::umount2(path.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);
    return {};
}

// The directories themselves may be the operator's mount points.
base::Status remove_worker_files(bool deletes_volumes) {
    const std::string kubelet = kKubeletRoot;
    for (const std::string& path :
         {kubelet + "/pods", kubelet + "/plugins", std::string(kWorkerRun)})
        TRY_VOID(unmount_below(path));
    for (const char* directory :
         {kKubeletRoot, kWorkerRun, kWorkerState, "/var/log/pods", "/var/log/containers"}) {
        for (const fs::path& path : entries_of(directory)) {
            if (path.filename() == "lost+found" || path == kubelet + "/seccomp") continue;
            if (path == worker_file("images") || (path == api::kLocalVolumes && !deletes_volumes)) {
                if (::rmdir(path.c_str()) != 0) say("kept {}", path.string());
            } else if (const auto removed = remove_tree(path); !removed) {
                say("warning: {}", removed.error().message);
            }
        }
        ::rmdir(directory);
    }
    TRY_VOID(remove_tree(kWorkerConfig));
    for (const fs::path& path : entries_of(kWorkerDirectory))
        ::rmdir(path.c_str());
    ::rmdir(kWorkerDirectory);
    return {};
}

}  // namespace

base::Result<WorkerConfig> plan_worker(WorkerConfig config, const ClusterProfile& cluster,
                                       const ApiEndpoint* api, const std::string& replaces) {
    TRY_VOID(complete_config(&config));
    const HostFacts host = inspect_host(config);
    HostVerdict verdict = judge_host(config, cluster, host, find_obstacles(config, host));
    if (api != nullptr && base::to_lower(replaces) != config.name) {
        const auto node = api->call("GET", "/api/v1/nodes/" + config.name);
        if (!node && node.error().code != base::Code::kNotFound) return node.error();
        if (node)
            verdict.errors.push_back(
                fmt::format("The cluster already has a Node named {0}. Pass another --name, or run "
                            "kubectl delete node {0} if this host replaces it.",
                            config.name));
    }
    for (const std::string& warning : verdict.warnings)
        say("warning: {}", warning);
    if (verdict.errors.empty()) return config;
    return failed_precondition(
        fmt::format("this host cannot be a worker yet, and was not changed:\n  {}",
                    fmt::join(verdict.errors, "\n  ")));
}

base::Status check_worker_address(const std::string& address, const ClusterProfile& cluster) {
    const std::string ip = hosts::canonical_ip(address);
    if (!ip.empty() && !ip.starts_with("127.") && ip != "::1" && may_be_own(ip) &&
        (!cluster.is_built_in() || mtu_at(ip)))
        return {};
    return base::invalid_argument(
        fmt::format("a worker cannot use {:?}; pass this host's {} address as --address", address,
                    cluster.is_built_in() ? "IPv4" : "IP"));
}

base::Status add_worker(const WorkerConfig& config, const MasterHost& member) {
    // The server may be creating the same objects.
    TRY_VOID(retry_for(base::Millis(15'000), [&] { return publish_profile(member); }));
    TRY_VOID(install_worker(config, {member.api_url(), member.api_tls()}));
    TRY_VOID(record_worker_role(member, true));
    TRY_VOID(call_api(
        member, "PATCH", "/api/v1/nodes/" + config.name,
        json::parse(R"({"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}})")));
    return {};
}

base::Status join_worker(WorkerConfig config, const JoinOptions& options) {
    TRY(ApiEndpoint api, verify_cluster(options));
    api.token = options.token;
    const auto cluster = api::bootstrap_secret_name(api.token).empty()
                             ? base::invalid_argument("it is not a worker's token")
                             : fetch_profile(api);
    if (!cluster)
        return base::invalid_argument(
            "--token: " +
            (cluster.error().code == base::Code::kUnauthenticated
                 ? "it has expired, or the cluster does not know it"
                 : cluster.error().message) +
            "; run coxctl token create --worker on a control-plane node to get a new one");
    if (has_worker(config.host_directory)) {
        if (!config.labels.empty() || !config.taints.empty())
            say("warning: the Node exists, so --node-label and --node-taint have no effect");
        return replace_credentials(api, options.dry_run);
    }
    config.address = options.host.address;
    TRY_VOID(check_worker_address(
        config.address.empty() ? address_towards(api.url).value_or("") : config.address, *cluster));
    TRY(config, plan_worker(config, *cluster, &api, options.replaces));
    if (!options.dry_run) return install_worker(config, api);
    fmt::print("write {}, and start the worker {}\n", kWorkerConfig, config.name);
    return {};
}

bool has_worker(const std::string& host_directory) {
    const auto config = read_worker_config();
    if (!config && config.error().code == base::Code::kNotFound) return false;
    return normal_directory(host_directory) == (config ? config->host_directory : kHostDirectory);
}

std::vector<std::string> worker_problems() {
    const int pid = service_pid();
    if (const std::string error = pid == 0 ? service_error() : ""; !error.empty())
        return {"The worker's service has exited: " + error +
                ". Correct that, and run coxctl start."};
    if (pid == 0) return {"The worker's service is not running. Run coxctl start."};
    if (const std::string trouble = process_trouble(pid); !trouble.empty())
        return {fmt::format("The worker's service {}. Run kill -KILL {}, and coxctl start.",
                            trouble, pid)};
    const auto status = base::read_file(kWorkerStatus);
    if (status) return lines_of(*status);
    const base::Status limits = check_host_limits();
    return {limits ? "It has no status: " + status.error().message : limits.error().message};
}

base::Status start_worker() {
    TRY(const WorkerConfig config, read_worker_config());
    TRY_VOID(read_saved_profile());
    say("starting the worker {}", config.name);
    const std::string coxctl = coxctl_program();
    ::unlink(kWorkerStatus);
    if (has_systemd()) {
        TRY_VOID(base::write_file_atomic(kWorkerUnitFile, worker_unit(coxctl)));
        TRY_VOID(run_tool({"systemctl", "enable", "--now", kWorkerUnit}));
    } else if (worker_daemon().pid() == 0) {
        TRY_VOID(worker_daemon().start({coxctl, "worker"}));
    }
    const auto is_ready = [] { return base::read_file(kWorkerStatus).value_or("?").empty(); };
    // Only systemd starts a service again that has exited.
    const auto has_exited = [] { return !has_systemd() && service_pid() == 0; };
    retry_for(kWorkerPatience, [&] { return is_ready() || has_exited(); });
    if (is_ready()) return {};
    if (has_exited())
        return base::unavailable(fmt::format("{}", fmt::join(worker_problems(), " ")));
    return base::unavailable(
        fmt::format("the worker is not ready. It keeps trying until coxctl leave:\n  {}",
                    fmt::join(worker_problems(), "\n  ")));
}

base::Status stop_worker() {
    // While the runtime still runs. If it does not say, there may be pods.
    const auto config = read_worker_config();
    const auto sandboxes = config ? list_sandboxes(config->runtime()) : config.error();
    if (has_systemd() && ::access(kWorkerUnitFile, F_OK) == 0)
        TRY_VOID(run_tool({"systemctl", "disable", "--now", kWorkerUnit}, 120));
    TRY_VOID(worker_daemon().stop(SIGTERM));
    if (sandboxes && sandboxes->empty()) TRY_VOID(Supervisor().stop("coredns"));
    return Supervisor().stop_node_programs();  // those of a killed service
}

base::Status remove_worker(const WorkerRemoval& options) {
    TRY(const WorkerConfig config, read_worker_config());
    // An interrupted setup has no profile.
    const WorkerView view{config, read_saved_profile().value_or(ClusterProfile()),
                          inspect_host(config)};
    TRY_VOID(stop_worker());
    if (const auto stopped = stop_pods(view); !stopped) {
        if (!options.force)
            return stopped.error().with_context("cannot stop the pods (--force continues)");
        say("warning: pods may run until the next reboot: {}", stopped.error().message);
    }
    TRY_VOID(Supervisor().stop("coredns"));
    unlink_default_runtime();
    if (view.cluster.is_built_in()) remove_built_in_network(view);
    (void)run_tool({view.host.program("nft"), table_removal(kSourceRangeTable)});
    for (const std::string family : {"ip", "ip6"})
        for (const char* table : {" kube-proxy", " cni_hostport"})
            (void)run_tool({view.host.program("nft"), "delete table " + family + table});
    if (has_systemd()) {
        TRY_VOID(remove_tree(kWorkerUnitFile));
        (void)run_tool({"systemctl", "stop", "kubepods.slice"});
        TRY_VOID(run_tool({"systemctl", "daemon-reload"}));
    }
    return remove_worker_files(options.deletes_volumes);
}

}  // namespace tools
