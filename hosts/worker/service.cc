#include "hosts/worker/service.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "api/codec/yaml.h"
#include "api/names.h"
#include "api/worker_names.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/config_check.h"
#include "hosts/system/described_json.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"
#include "hosts/worker/balancer.h"
#include "hosts/worker/host_network.h"
#include "hosts/worker/node_credentials.h"
#include "hosts/worker/runtime.h"
#include "hosts/worker/supervisor.h"

namespace tools {

namespace json = boost::json;
using namespace std::chrono_literals;

namespace {

volatile std::sig_atomic_t g_worker_stops = 0;

// systemd-resolved's own list has the servers behind its stub, which pods cannot reach.
std::string host_resolv_conf() {
    std::string text = base::read_file("/etc/resolv.conf").value_or("");
    if (text.find("127.0.0.53") == text.npos) return text;
    return base::read_file("/run/systemd/resolve/resolv.conf").value_or(text);
}

class WorkerService {
  public:
    WorkerService(LoopbackBalancer& balancer, ClusterProfile cluster)
        : balancer_(balancer), view_{.cluster = std::move(cluster)} {}

    // Returns how long to wait before the next call.
    base::Millis update() {
        step("host", 2s, [this] { return read_host(); });
        // A later mistake in config.yaml leaves the last good values in effect.
        if (!view_.address.empty()) {
            step("cluster", 5s, [this] { return follow_cluster(); });
            step("certificates", 60s, [this] { return renew_node_certificates(view_); });
            const bool has_network = step("network", 30s, [this] { return set_up_network(view_); });
            run_kubelet();
            step("node", 5s, [this] { return follow_node(); });
            if (!node_.is_null() && run(plan_kube_proxy(view_)))
                step("services", 10s, [this] { return keep_service_rules(); });
            if (has_network && view_.cluster.is_built_in()) run_pod_network();
        }
        report();
        return problems().empty() ? 1000ms : 200ms;
    }

    base::Status stop_programs() { return supervisor_.stop_all(); }

  private:
    struct Step {
        base::SteadyTime due;
        base::Millis retry{0};
        std::string problem;
    };

    // Runs `work` once in each `period`, and sooner after a failure. Returns whether its last run
    // succeeded.
    bool step(const std::string& name, base::Millis period,
              const std::function<base::Status()>& work) {
        Step& state = steps_[name];
        if (std::chrono::steady_clock::now() >= state.due && g_worker_stops == 0) {
            const base::Status done = work();
            std::string problem = done ? "" : done.error().message;
            std::ranges::replace(problem, '\n', ' ');
            if (problem != std::exchange(state.problem, problem))
                say("{}: {}", name, done ? "ok" : problem);
            state.retry = done ? 0ms : std::min(period, state.retry * 9 / 8 + 50ms);
            state.due = std::chrono::steady_clock::now() + (done ? period : state.retry);
        }
        return state.problem.empty();
    }

    void make_all_due() {
        for (auto& [name, state] : steps_)
            state.due = {};
    }

    bool run(const ProgramPlan& plan) {
        return step(plan.name, 0s, [&] { return supervisor_.keep_running(plan, view_.host); });
    }

    base::Status read_host() {
        TRY(view_.config, read_worker_config());
        std::string stamp = view_.config.runtime();
        for (const auto& [name, path] : find_programs(view_.config))
            stamp += stamp_of(path);
        if (stamp != std::exchange(programs_stamp_, stamp) ||
            !api::release_of_version(view_.host.kubelet_version))
            view_.host = inspect_host(view_.config);

        std::vector<std::string> servers = view_.config.servers;
        // It comes first, because the Node should have the member's address.
        if (const auto member = MasterHost::open(view_.config.host_directory))
            servers.insert(servers.begin(), member->api_url().substr(std::strlen("https://")));
        std::ranges::copy(view_.cluster.servers, std::back_inserter(servers));
        balancer_.set_servers(servers);
        std::string address = view_.config.address;
        for (const std::string& server : servers)
            if (address.empty()) address = address_towards(server).value_or("");
        if (address.empty()) return base::unavailable("There is no route to an API server");
        if (hosts::canonical_ip(address).empty() || !may_be_own(address))
            return base::unavailable(fmt::format("{} is not an address of this host. Correct {}.",
                                                 address, kWorkerConfig));
        if (address != std::exchange(view_.address, address)) make_all_due();

        view_.resolv_conf = host_resolv_conf();
        TRY_VOID(base::make_directories(std::string(kWorkerDirectory) + "/kubelet.d"));
        TRY_VOID(update_file(worker_file("pki/kubeconfig"), worker_kubeconfig()));
        return update_file(worker_file("resolv.conf"), pod_resolv_conf(view_));
    }

    base::Status follow_cluster() {
        const auto cluster = fetch_profile(node_api());
        if (!cluster)
            return cluster.error().with_context(fmt::format(
                "cannot use the API servers {}", fmt::join(view_.cluster.servers, ", ")));
        if (*cluster == view_.cluster) return {};
        TRY_VOID(save_profile(*cluster));
        view_.cluster = *cluster;
        make_all_due();
        if (cluster->is_built_in()) return {};
        for (const char* name : {"coredns", "dns", "cni", "peers", "flanneld", "overlay"})
            steps_.erase(name);
        TRY_VOID(supervisor_.stop("coredns"));
        return supervisor_.stop("flanneld");
    }

    void run_kubelet() {
        if (view_.config.runtime_socket.empty()) {
            run(plan_containerd(view_));
            step("socket", 30s, link_default_runtime);
        }
        if (!step("runtime", 10s, [this] { return probe_runtime(view_.config.runtime()); })) return;
        step("images", 5s, [this] { return import_images(view_); });
        // After an upgrade that came too early, the previous kubelet keeps running.
        if (step("version", 0s, [this] { return check_kubelet(view_.host, view_.cluster); }) &&
            !stamp_of(worker_file("pki/serving.pem")).empty())
            run(plan_kubelet(view_));
    }

    // A reload of the host's firewall may flush all tables, which kube-proxy ignores for an hour.
    base::Status keep_service_rules() {
        base::Status found = probe_service_rules(view_.host);
        if (std::exchange(has_service_rules_, found.has_value()) && !found) {
            make_all_due();
            TRY_VOID(supervisor_.stop("kube-proxy"));
        }
        return found;
    }

    void run_pod_network() {
        run(plan_coredns(view_));
        step("dns", 10s, [this] { return probe_dns(view_.cluster); });
        const std::string cidr = string_at(node_, "/spec/podCIDR");
        if (cidr.empty()) return;
        step("cni", 5s, [&]() -> base::Status {
            TRY(const int mtu, mtu_at(view_.address));
            return update_file(kCniConfig, cni_config(cidr, mtu));
        });
        step("peers", has_had_peer_ ? 30s : 3s, [this] { return find_peer(); });
        // A single node needs no overlay, and saves its memory.
        if (!has_had_peer_) return;
        ProgramPlan flannel = plan_flannel(view_);
        // A new Node object lacks flannel's annotations.
        flannel.command.insert(flannel.command.begin() + 1,
                               "NODE_UID=" + string_at(node_, "/metadata/uid"));
        if (!run(flannel)) return;
        step("overlay", 15s, [this]() -> base::Status {
            TRY_VOID(tune_vxlan());
            return probe_overlay(peer_);
        });
    }

    base::Status find_peer() {
        TRY(const json::value list,
            node_api().call("GET", "/api/v1/nodes?limit=1&fieldSelector=" +
                                       net::percent_encode("metadata.name!=" + view_.config.name)));
        peer_ = value_at(list, "/items/0");
        has_had_peer_ = has_had_peer_ || !peer_.is_null();
        return {};
    }

    std::string node_path() const { return "/api/v1/nodes/" + view_.config.name; }

    base::Status annotate(const json::object& annotations) {
        if (annotations.empty()) return {};
        const json::object patch{{"metadata", json::object{{"annotations", annotations}}}};
        TRY(node_, node_api().call("PATCH", node_path(), patch));
        return {};
    }

    base::Status follow_node() {
        const auto node = node_api().call("GET", node_path());
        if (!node && node.error().code == base::Code::kNotFound)
            return base::not_found("The kubelet has not registered the Node. Read " +
                                   worker_file("kubelet/log") + ".");
        TRY(node_, node);
        json::object responses;
        base::Status served = serve_volumes(node_, api::kLocalVolumes, &responses);
        TRY_VOID(annotate(responses));
        if (view_.cluster.is_built_in() && string_at(node_, "/spec/podCIDR").empty())
            return base::unavailable("The Node has no pod CIDR. Check that cluster-cidr has room.");
        for (const auto& condition : array_at(node_, "/status/conditions"))
            if (string_at(condition, "/type") == "Ready" &&
                string_at(condition, "/status") != "True" && view_.cluster.is_built_in())
                return base::unavailable("The Node is not ready: " +
                                         string_at(condition, "/message"));
        return served;
    }

    std::string problems() const {
        std::string out;
        for (const auto& [name, state] : steps_)
            if (!state.problem.empty() && name != "report") out += state.problem + "\n";
        return out;
    }

    // The Node comes first, so that doctor agrees with a command that has waited for the file.
    void report() {
        const std::string text = problems();
        const std::string pointer = std::string("/metadata/annotations/") + api::kWorkerProblems;
        if (text.empty() && steps_["report"].problem.empty()) steps_["report"].due = {};
        if (!node_.is_null() && string_at(node_, pointer) != text)
            step("report", 5s, [&] {
                return annotate(
                    {{api::kWorkerProblems, text.empty() ? json::value() : json::value(text)}});
            });
        (void)update_file(kWorkerStatus, text);
    }

    LoopbackBalancer& balancer_;
    WorkerView view_;
    Supervisor supervisor_;
    std::map<std::string, Step> steps_;
    std::string programs_stamp_;
    json::value node_;  // null until it has been read
    json::value peer_;  // any other Node
    bool has_had_peer_ = false;
    bool has_service_rules_ = false;
};

// Returns whether the executable has been replaced.
base::Result<bool> serve_until_stopped(const std::string& program) {
    TRY_VOID(read_worker_config());
    TRY(const auto only_one, base::PlaceInUse::claim(kWorkerState));
    TRY(ClusterProfile cluster, read_saved_profile());
    TRY(const auto balancer, LoopbackBalancer::start(kBalancerPort, node_api().tls));
    WorkerService service(*balancer, std::move(cluster));
    for (const std::string stamp = stamp_of(program); g_worker_stops == 0;) {
        while (::waitpid(-1, nullptr, WNOHANG) > 0) {
        }
        if (stamp_of(program) != stamp && run_tool({program, "worker", "--help"})) return true;
        ::usleep(useconds_t(std::chrono::microseconds(service.update()).count()));
    }
    ::unlink(kWorkerStatus);
    TRY_VOID(service.stop_programs());
    return false;
}

base::Status serve_volume(const std::string& path, const json::value& order) {
    if (order == api::kDeleteVolume) return remove_tree(path);
    if (order != api::kKeepVolume || ::access(path.c_str(), F_OK) == 0) return {};
    // Any user of the pod may write. On the host, its parent keeps others out.
    const mode_t mask = ::umask(0);
    const int error = ::mkdir(path.c_str(), 0777) == 0 ? 0 : errno;
    ::umask(mask);
    return error == 0 ? base::Status() : base::errno_error(error, path);
}

}  // namespace

base::Status serve_volumes(const json::value& node, const std::string& directory,
                           json::object* annotations) {
    base::Status out;
    for (const auto& [key, order] : object_at(node, "/metadata/annotations")) {
        if (!key.starts_with(api::kVolumeAnnotation)) continue;
        const std::string name = key.substr(api::kVolumeAnnotation.size());
        if (!name.starts_with("pvc-") || !api::bad_dns1123_label(name).empty()) continue;
        TRY_VOID(base::make_directories(directory, 0700));
        if (auto done = serve_volume(directory + "/" + name, order); !done)
            out = std::move(done);
        else if (order == api::kDeleteVolume)
            (*annotations)[key] = api::kVolumeDeleted;
    }
    return out;
}

base::Result<ClusterProfile> read_saved_profile() {
    TRY(const std::string text, base::read_file(worker_file("profile")));
    return parse_profile(text);
}

base::Status save_profile(const ClusterProfile& cluster) {
    TRY_VOID(update_file(worker_file("pki/ca.crt"), cluster.ca));
    return update_file(worker_file("profile"), json_of(cluster));
}

base::Status serve_worker() {
    for (const int signal : {SIGTERM, SIGINT})
        (void)std::signal(signal, [](int) { g_worker_stops = 1; });
    ::umask(022);  // containers inherit it
    const std::string program = coxctl_program();
    TRY(const bool is_upgraded, serve_until_stopped(program));
    if (!is_upgraded) return {};
    ::execl(program.c_str(), program.c_str(), "worker", nullptr);
    return base::errno_error(errno, program);
}

}  // namespace tools
