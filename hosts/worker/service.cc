#include "hosts/worker/service.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "api/codec/yaml.h"
#include "api/worker_names.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/config_check.h"
#include "hosts/system/described_json.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/own_address.h"
#include "hosts/system/process_probes.h"
#include "hosts/system/progress.h"
#include "hosts/system/remove_tree.h"
#include "hosts/worker/balancer.h"
#include "hosts/worker/cni_plugins.h"
#include "hosts/worker/evidence.h"
#include "hosts/worker/filter_watch.h"
#include "hosts/worker/host_network.h"
#include "hosts/worker/node_credentials.h"
#include "hosts/worker/pod_addresses.h"
#include "hosts/worker/pod_probe.h"
#include "hosts/worker/registration.h"
#include "hosts/worker/runtime.h"
#include "hosts/worker/steps.h"
#include "hosts/worker/supervisor.h"
#include "hosts/worker/volumes.h"

namespace tools {

using namespace std::chrono_literals;

namespace {

// For a profile that would replace the one that works.
base::Status try_profile(const ClusterProfile& next, std::vector<std::string> servers) {
    ApiEndpoint api = node_api();
    api.tls.ca = net::PemSource::from_text(next.ca);
    api.timeout = 2s;
    base::Status out;
    std::ranges::copy(next.servers, std::back_inserter(servers));
    for (const std::string& server : servers) {
        api.url = "https://" + server;
        const auto again = fetch_profile(api);
        if (again) return {};
        out = again.error();
    }
    return out.error().with_context(
        "The ConfigMap coxswain-workers leads to no API server, so the previous one stays in "
        "effect");
}

// containerd reads them at each pull.
base::Status write_registry_files(const Registries& registries) {
    const std::filesystem::path directory = worker_file(kRegistryFiles);
    const auto files = registry_files(registries);
    for (const auto& [name, text] : files)
        TRY_VOID(update_file(directory / name, text));
    for (const auto& host : entries_of(directory)) {
        for (const auto& file : entries_of(host))
            if (!files.contains(file.lexically_relative(directory))) TRY_VOID(remove_tree(file));
        ::rmdir(host.c_str());
    }
    return {};
}

class WorkerService : private Steps {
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
            step("node", 5s, [this] { return follow_node(); });
            const bool has_network = step("network", 30s, [this] { return set_up_network(view_); });
            if (step("filter", filter_->guards_services() ? 3s : 0s,
                     [this] { return filter_->keep(view_); }))
                run_kubelet();
            // A kubelet registers its Node only once.
            if (lacks_node_ && !registration_.holds_kubelet())
                repair("node", 60s, [this] { return supervisor_.stop("kubelet"); });
            step("reserve", 5s, [] { return keep_runtime_reserve(worker_file("reserve")); });
            step("disk", 15s, [this] { return check_volume_space(node_, api::kLocalVolumes); });
            if (!node_.is_null() && filter_->guards_services() && run(plan_kube_proxy(view_)))
                step("services", 10s, [this] { return keep_service_rules(); });
            if (!node_.is_null()) step("ports", 5s, [this] { return report_ports(); });
            run_network_policy();
            if (has_network && view_.cluster.is_built_in()) run_pod_network();
        }
        check_host();
        report();
        return problems().empty() ? 1000ms : 200ms;
    }

    base::Status stop_programs() { return supervisor_.stop_node_programs(); }

  private:
    bool run(const ProgramPlan& plan) {
        return step(plan.name, 0s, [&] { return supervisor_.keep_running(plan, view_.host); });
    }

    // Those that no profile can take away.
    std::vector<std::string> own_servers() const {
        std::vector<std::string> out = view_.config.servers;
        // It comes first, because the Node should have the member's address.
        if (const auto member = MasterHost::open(view_.config.host_directory))
            out.insert(out.begin(), member->api_url().substr(std::strlen("https://")));
        return out;
    }

    std::vector<std::string> all_servers() const {
        std::vector<std::string> out = own_servers();
        std::ranges::copy(view_.cluster.servers, std::back_inserter(out));
        if (!view_.cluster.endpoint.empty()) out.push_back(view_.cluster.endpoint);
        return out;
    }

    void check_host() {
        step("limits", 15s, check_host_limits);
        step("processes", 15s, [this] { return supervisor_.check_processes(); });
        if (view_.address.empty()) return;
        step("resolvers", 30s, [this] {
            // A host in an air gap has never had one.
            base::Status found = probe_resolvers(view_.resolv_conf);
            has_had_resolver_ = has_had_resolver_ || found;
            return has_had_resolver_ ? found : base::Status();
        });
        step("programs", 60s, [this] { return check_programs(view_); });
        step("server", 5s, [this] { return check_own_server(view_.config); });
    }

    base::Status read_host() {
        TRY(view_.config, read_worker_config());
        std::string stamp = view_.config.runtime();
        for (const auto& [name, path] : find_programs(view_.config))
            stamp += stamp_of(path);
        if (stamp != std::exchange(programs_stamp_, stamp) ||
            !api::release_of_version(view_.host.kubelet_version)) {
            view_.host = inspect_host(view_.config);
            steps_["programs"].due = {};
        }

        std::vector<std::string> servers = own_servers();
        std::ranges::copy(view_.cluster.servers, std::back_inserter(servers));
        balancer_.set_servers(servers, view_.cluster.endpoint);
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
        for (const auto& [file, entrance] : {std::pair("pki/kubeconfig", Entrance::kAnyClient),
                                             {"pki/kubelet.kubeconfig", Entrance::kKubelet},
                                             {"pki/kube-proxy.kubeconfig", Entrance::kKubeProxy}})
            TRY_VOID(
                update_file(worker_file(file), worker_kubeconfig(worker_file("pki"), entrance)));
        return update_file(worker_file("resolv.conf"), pod_resolv_conf(view_));
    }

    base::Status follow_cluster() {
        auto cluster = fetch_profile(node_api());
        if (!cluster) return explain_api_error(cluster.error(), all_servers());
        TRY(cluster->registries,
            cluster->has_registries ? fetch_registries(node_api()) : Registries());
        if (*cluster == view_.cluster) return {};
        if (cluster->ca != view_.cluster.ca || cluster->servers != view_.cluster.servers)
            TRY_VOID(try_profile(*cluster, own_servers()));
        TRY_VOID(save_profile(*cluster));
        view_.cluster = *cluster;
        make_all_due();
        if (cluster->is_built_in()) return {};
        for (const char* name : {"dns-certificate", "coredns", "dns", "cni", "forwarding", "pods",
                                 "sandbox", "host-ports", "peers", "flanneld", "overlay"})
            steps_.erase(name);
        probe_ = nullptr;
        TRY_VOID(supervisor_.stop("coredns"));
        return supervisor_.stop("flanneld");
    }

    // Returns whether it serves. containerd loads its plugins only when it starts.
    bool keep_runtime() {
        const bool serves = step("runtime", 10s, [this] {
            base::Status checked = check_runtime(view_.config);
            lacks_cri_ = !checked && checked.error().code == base::Code::kUnimplemented;
            return checked;
        });
        if (lacks_cri_ && view_.config.runtime_socket.empty())
            repair("runtime", 10s, [this] { return supervisor_.repair("containerd"); });
        return serves;
    }

    void run_kubelet() {
        if (view_.config.runtime_socket.empty()) {
            step("registries", 30s,
                 [this] { return write_registry_files(view_.cluster.registries); });
            run(plan_containerd(view_));
            step("socket", 30s, link_default_runtime);
        }
        if (!keep_runtime()) return;
        step("images", 5s, [this] { return images_.import_missing(view_); });
        // After an upgrade that came too early, the previous kubelet keeps running.
        if (step("version", 0s, [this] { return check_kubelet(view_.host, view_.cluster); }) &&
            !stamp_of(worker_file("pki/serving.pem")).empty() && !registration_.holds_kubelet())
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

    base::Status report_ports() {
        const json::value wanted = view_.cluster.balances_services
                                       ? json::value(listening_ports(view_.address))
                                       : json::value();
        if (value_at(node_, std::string("/metadata/annotations/") + api::kHostPorts) == wanted)
            return {};
        return annotate({{api::kHostPorts, wanted}});
    }

    // kube-router runs only while a policy exists. Without the API, its last rules stay.
    void run_network_policy() {
        const std::optional<bool> has_policies = filter_->has_policies();
        if (has_policies == false) step("policies", 0s, [this] { return end_network_policy(); });
        if (has_policies != true || node_.is_null() || !run(plan_kube_router(view_))) return;
        const bool has_rules =
            step("policy-rules", 5s, [this] { return probe_policy_rules(view_.host); });
        step("policies", 0s, [&] { return probe_policy_sync(has_rules); });
        // After a reload of the host's firewall, only a new process creates the table again.
        if (has_rules) has_policy_rules_ = true;
        repair("policy-rules", has_policy_rules_ ? 0s : 60s, [this] {
            has_policy_rules_ = false;
            return supervisor_.stop("kube-router");
        });
    }

    base::Status end_network_policy() {
        has_policy_rules_ = false;
        for (const char* name : {"kube-router", "policy-rules"})
            steps_.erase(name);
        // Only kube-router's plan creates this, so the rules of an operator's kube-router stay.
        const std::string mark = worker_file("kube-router/stamp");
        if (::access(mark.c_str(), F_OK) != 0) return {};
        TRY_VOID(supervisor_.stop("kube-router"));
        TRY_VOID(remove_policy_rules(view_.host));
        return remove_tree(mark);
    }

    void run_pod_network() {
        step("dns-certificate", 60s, [this] { return renew_dns_credentials(view_); });
        if (!stamp_of(worker_file(kDnsCredentials) + "/node.pem").empty()) run(plan_coredns(view_));
        step("dns", 10s, [this] { return probe_dns(view_.cluster); });
        // Without the API, a new process would not even have the names that this one has cached.
        if (steps_["cluster"].problem.empty())
            repair("dns", 30s, [this] { return supervisor_.repair("coredns"); });
        const std::string cidr = string_at(node_, "/spec/podCIDR");
        if (cidr.empty()) return;
        if (step("cni", 5s, [&] { return set_up_cni(cidr); }) && probe_ != nullptr) probe_pods();
        for (const char* name : {"cni", "sandbox"})
            repair(name, 5s, [this] { return release_leaked_addresses(view_); });
        step("host-ports", 10s, [this] { return probe_host_ports(view_.host); });
        repair("host-ports", 2s, [this] { return restore_host_ports(view_.host); });
        step("peers", has_had_peer_ ? 15s : 3s, [this] { return find_peers(); });
        // A single node needs no overlay, and saves its memory.
        if (!has_had_peer_) return;
        ProgramPlan flannel = plan_flannel(view_);
        // A new Node object lacks flannel's annotations, and flannel reads the MTU only once.
        flannel.command.insert(
            flannel.command.begin() + 1,
            {"NODE_UID=" + string_at(node_, "/metadata/uid"), fmt::format("NODE_MTU={}", mtu_)});
        if (!run(flannel) || probe_ == nullptr) return;
        step("overlay", 15s, [this]() -> base::Status {
            TRY_VOID(tune_vxlan());
            base::Status reached = probe_->reaches_nodes(view_, peers_);
            lacks_routes_ = !reached && reached.error().code == base::Code::kNotFound;
            return reached;
        });
        // A new process restores its interface and its routes.
        repair("overlay", lacks_routes_ ? 5s : 45s,
               [this] { return supervisor_.stop("flanneld"); });
    }

    base::Status set_up_cni(const std::string& cidr) {
        TRY(const int mtu, mtu_at(view_.address));
        mtu_ = mtu;
        TRY_VOID(update_file(view_.config.cni_file(), cni_config(cidr, mtu)));
        // Another runtime would use one that is left there.
        if (view_.config.cni_file() != kSharedCniConfig) ::unlink(kSharedCniConfig);
        const std::string cni = ptp_config(cidr, mtu);
        if (probe_ != nullptr && probe_->cni() == cni) return {};
        probe_ = nullptr;
        TRY(probe_, PodProbe::open(view_.host, cni));
        return {};
    }

    void probe_pods() {
        step("sandbox", 30s, [this] { return probe_->makes_sandbox(view_.host); });
        if (!step("forwarding", 15s, [this] { return probe_->reaches_pod(view_); }))
            return repair("forwarding", 5s, [this] {
                allow_forwarding(view_);
                steps_["network"].due = {};
                return base::Status();
            });
        step("pods", 15s, [this] { return probe_as_pod(); });
        repair("pods", 60s, [this] {
            make_all_due();
            probe_ = nullptr;
            return supervisor_.stop("kube-proxy");
        });
    }

    base::Status probe_as_pod() const {
        TRY_VOID(probe_->resolves_names(view_));
        // Without the API, that Service has nothing to offer, and another step says so.
        if (steps_.at("cluster").problem.empty()) TRY_VOID(probe_->reaches_service(view_));
        return probe_->has_egress(view_);
    }

    // One page of the other Nodes in each call. It stays on a page that has an unreachable one.
    base::Status find_peers() {
        const std::string page = steps_["overlay"].problem.empty() ? next_page_ : page_;
        const auto list = node_api().call(
            "GET",
            "/api/v1/nodes?limit=10&continue=" + net::percent_encode(page) +
                "&fieldSelector=" + net::percent_encode("metadata.name!=" + view_.config.name));
        // The token may have expired.
        page_ = list ? page : "";
        next_page_ = list ? string_at(*list, "/metadata/continue") : "";
        if (!list) return list.error();
        peers_ = array_at(*list, "/items");
        has_had_peer_ = has_had_peer_ || !peers_.empty();
        return {};
    }

    std::string node_path() const { return "/api/v1/nodes/" + view_.config.name; }

    base::Status annotate(const json::object& annotations) {
        if (annotations.empty() || lacks_node_) return {};
        const json::object patch{{"metadata", json::object{{"annotations", annotations}}}};
        TRY(node_, node_api().call("PATCH", node_path(), patch));
        return {};
    }

    base::Status follow_node() {
        const auto node = registration_.follow(view_, supervisor_.runs("kubelet"));
        lacks_node_ = !node && node.error().code == base::Code::kNotFound;
        // A copy of another host must leave that host's Node alone.
        if (!node && node.error().code == base::Code::kAlreadyExists &&
            registration_.holds_kubelet())
            node_ = nullptr;
        TRY(node_, node);
        json::object responses;
        const auto read_volume = [](const std::string& name) {
            return node_api().call("GET", "/api/v1/persistentvolumes/" + name);
        };
        base::Status served = serve_volumes(node_, read_volume, api::kLocalVolumes, &responses);
        TRY_VOID(annotate(responses));
        if (view_.cluster.is_built_in() && string_at(node_, "/spec/podCIDR").empty())
            return base::unavailable(
                "The Node has no pod CIDR. Run coxctl doctor on a control-plane node.");
        for (const auto& condition : array_at(node_, "/status/conditions"))
            if (string_at(condition, "/type") == "Ready" &&
                string_at(condition, "/status") != "True" && view_.cluster.is_built_in())
                return base::unavailable(fmt::format("The Node is not ready: {}. Read {}.",
                                                     as_clause(string_at(condition, "/message")),
                                                     worker_file("kubelet/log")));
        return served;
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
        // An outdated status would call a worker with a full disk healthy.
        if (!update_file(kWorkerStatus, text)) ::unlink(kWorkerStatus);
    }

    LoopbackBalancer& balancer_;
    WorkerView view_;
    Supervisor supervisor_;
    std::string programs_stamp_;
    json::value node_;              // null until it has been read
    json::array peers_;             // some other Nodes
    std::string page_, next_page_;  // the continue tokens before and after those
    NodeRegistration registration_;
    ImageImporter images_;
    std::unique_ptr<FilterWatch> filter_ = FilterWatch::start();
    std::unique_ptr<PodProbe> probe_;
    int mtu_ = 0;  // of the host's interface
    bool lacks_cri_ = false;
    bool lacks_node_ = false;
    bool lacks_routes_ = false;  // those of flannel
    bool has_had_peer_ = false;
    bool has_had_resolver_ = false;
    bool has_service_rules_ = false;
    bool has_policy_rules_ = false;  // since kube-router's last start
};

// Returns whether the executable has been replaced.
base::Result<bool> serve_until_stopped(const std::string& program) {
    TRY_VOID(read_worker_config());
    TRY(const auto only_one, base::PlaceInUse::claim(kWorkerState));
    TRY(ClusterProfile cluster, read_saved_profile());
    TRY(const auto balancer, LoopbackBalancer::start(kBalancerPort, node_api().tls));
    WorkerService service(*balancer, std::move(cluster));
    for (const std::string stamp = stamp_of(program); g_is_interrupted == 0;) {
        // Other threads wait for their own children.
        while (::waitpid(-1, nullptr, WNOHANG | __WNOTHREAD) > 0) {
        }
        if (stamp_of(program) != stamp && run_tool({program, "worker", "--help"})) return true;
        ::usleep(useconds_t(std::chrono::microseconds(service.update()).count()));
    }
    ::unlink(kWorkerStatus);
    TRY_VOID(service.stop_programs());
    return false;
}

}  // namespace

base::Result<ClusterProfile> read_saved_profile() {
    TRY(const std::string text, base::read_file(worker_file("profile")));
    return parse_profile(text);
}

base::Status save_profile(const ClusterProfile& cluster) {
    TRY_VOID(update_file(worker_file("pki/ca.crt"), cluster.ca));
    return update_file(worker_file("profile"), json_of(cluster));
}

base::Status serve_worker() {
    note_interruptions({SIGTERM, SIGINT});
    ::umask(022);  // containers inherit it
    const std::string program = coxctl_program();
    TRY(const bool is_upgraded, serve_until_stopped(program));
    if (!is_upgraded) return {};
    ::execl(program.c_str(), program.c_str(), "worker", nullptr);
    return base::errno_error(errno, program);
}

}  // namespace tools
