#include "hosts/local/cluster.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/algorithm/string/classification.hpp>
#include <boost/algorithm/string/split.hpp>
#include <boost/json.hpp>
#include <cstring>
#include <filesystem>
#include <set>
#include <thread>

#include "api/codec/quote.h"
#include "api/codec/yaml_file.h"
#include "api/hollow.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/candidate.h"
#include "base/counted.h"
#include "base/file.h"
#include "hosts/keys/api_names.h"
#include "hosts/keys/host_files.h"
#include "hosts/keys/kubeconfig.h"
#include "hosts/node/config_check.h"
#include "hosts/node/node_call.h"
#include "hosts/settings/config_lines.h"
#include "hosts/balancer/haproxy.h"
#include "hosts/local/port_reservation.h"
#include "hosts/settings/migrations.h"
#include "hosts/settings/role_serving.h"
#include "hosts/settings/settings.h"
#include "hosts/settings/spec.h"
#include "hosts/system/remove_tree.h"
#include "kvstore/admin/member_id.h"
#include "net/tls_files.h"

namespace tools {

namespace {

constexpr const char* kHost = "127.0.0.1";

// The first member's components share 127.0.0.1 with the range of --base-port, and would take one
// of its ports as soon as the owner is down. Returns configuration lines.
std::string disable_component_ports_in_range(const ClusterOptions& options) {
    const RoleServingConfig defaults;
    std::string out;
    for (const auto& [name, port] : {std::pair("controllers", defaults.controllers_port),
                                     {"scheduler", defaults.scheduler_port}})
        if (port >= options.base_port && port <= options.base_port + 3 * options.members)
            out += fmt::format("{}-secure-port: 0\n", name);
    return out;
}

// Empty if it cannot be read, which its server reports.
Settings settings_in(const std::string& file) {
    return parse_settings(base::read_file(file).value_or(""), file).value_or(Settings());
}

// False if a member's configuration turns that controller off.
bool creates_service_accounts(const std::string& file) {
    const Settings config = settings_in(file);
    const auto selection = std::ranges::find(config.entries, "controllers", &Setting::key);
    if (selection == config.entries.end() || selection->is_null) return true;
    std::set<std::string> words;
    boost::split(words, comma_separated(config.list("controllers")), boost::is_any_of(", "));
    const auto has = [&](const std::string& name) {
        return words.contains(name) || words.contains(name + "-controller");
    };
    return has("serviceaccount") || (has("*") && !has("-serviceaccount"));
}

// Too few if a request fails.
int count_hollow_nodes(const Cluster& cluster) {
    int out = 0;
    std::string next;
    do {
        const auto page = cluster.api().call(
            "GET", "/api/v1/nodes?limit=500&continue=" + net::percent_encode(next));
        if (!page) break;
        for (const auto& node : array_at(*page, "/items"))
            out += string_at(node, "/spec/providerID").starts_with(api::kHollowProvider);
        next = string_at(*page, "/metadata/continue");
    } while (!next.empty());
    return out;
}

}  // namespace

std::string Cluster::component_address(std::size_t index) {
    return fmt::format("127.0.0.{}", index + 1);
}

base::Error Cluster::exit_error(const std::string& what) const {
    const bool is_member = std::ranges::count(members_, what, &ClusterMember::name) > 0;
    return base::unavailable(
        fmt::format("{}{} exited{}", is_member ? "member " : "", what, log_excerpt(what)));
}

std::string Cluster::log_excerpt(const std::string& what) const {
    return fmt::format("; the end of {}:\n{}", daemon(what).log(), daemon(what).log_tail());
}

std::string Cluster::member_url(const ClusterMember& m, const char* which) const {
    const std::string_view w = which;
    const std::uint16_t port = w == "client" ? m.client_port
                               : w == "peer" ? m.peer_port
                                             : m.api_port;
    return fmt::format("{}://{}:{}", options_.insecure ? "http" : "https", kHost, port);
}

std::string Cluster::api_url() const {
    if (!options_.haproxy) return member_url(members_.front(), "api");
    return fmt::format("{}://{}:{}", options_.insecure ? "http" : "https", kHost, haproxy_port_);
}

std::optional<net::ClientTls> Cluster::admin_tls() const {
    if (options_.insecure) return std::nullopt;
    net::TlsFiles files{pki("ca.crt"), pki("admin.crt"), pki("admin.key")};
    return files.client();
}

Target Cluster::store(const ClusterMember& member) const {
    return {.endpoints = {{kHost, member.client_port}}, .tls = admin_tls()};
}

ApiEndpoint Cluster::api(const ClusterMember* member, base::Millis timeout) const {
    return {member != nullptr ? member_url(*member, "api") : api_url(),
            admin_tls().value_or(net::ClientTls()), timeout};
}

base::Result<Cluster> Cluster::create(const ClusterOptions& options) {
    if (options.members < 1 || options.members % 2 == 0)
        return base::invalid_argument(
            fmt::format("--members must be odd, not {}: an even number tolerates no more failures "
                        "than one member fewer",
                        options.members));
    std::error_code ec;
    if (std::filesystem::exists(options.directory, ec) &&
        !std::filesystem::is_empty(options.directory, ec))
        return base::invalid_argument("--cluster " + options.directory +
                                      " is not empty and does not contain a cluster");
    for (const std::string& name : options.api_names)
        TRY_VOID(in_context(hosts::check_host(name), "--tls-san"));
    Cluster cluster(options);
    cluster.plain_nodes_ = options.hollow_nodes;
    cluster.options_.hollow_nodes = static_cast<int>(options.shaped_nodes.size());
    for (int i = 0; i < options.hollow_nodes; ++i)
        if (!options.shaped_nodes.contains(fmt::format("hollow-node-{}", i)))
            ++cluster.options_.hollow_nodes;
    cluster.options_.directory = normal_directory(options.directory);  // the IDs are made of it
    TRY_VOID(check_storable_path("--cluster", cluster.options_.directory));
    TRY_VOID(base::make_directories(cluster.options_.directory, 0700));
    cluster.origin_ = cluster.options_.directory;
    TRY_VOID(cluster.choose_ports());
    TRY_VOID(base::make_directories(cluster.pki(""), 0700));
    if (!options.insecure) TRY_VOID(cluster.make_certificates());
    TRY(const net::SigningKey accounts, net::make_signing_key());
    TRY_VOID(base::write_file_atomic(cluster.pki("sa.key"), accounts.private_pem, 0600));
    TRY_VOID(base::write_file_atomic(cluster.pki("sa.pub"), accounts.public_pem));
    TRY_VOID(cluster.make_configurations());
    TRY_VOID(cluster.save());
    return cluster;
}

base::Status Cluster::choose_ports() {
    std::vector<std::uint16_t> ports;
    const auto count = static_cast<std::size_t>(options_.members) * 3 + 1;
    if (options_.base_port == 0) {
        while (ports.size() < count) {
            TRY(reservations_.emplace_back(), PortReservation::make());
            ports.push_back(reservations_.back()->port());
        }
    } else {
        if (options_.base_port + count > 65535)
            return base::invalid_argument("--base-port is too high for the number of members");
        for (std::size_t i = 0; i < count; ++i)
            ports.push_back(static_cast<std::uint16_t>(options_.base_port + i));
    }
    // The load balancer has the first.
    haproxy_port_ = ports[0];
    members_.clear();
    for (int i = 0; i < options_.members; ++i) {
        const auto at = static_cast<std::size_t>(i) * 3 + 1;
        members_.push_back(
            {"m" + std::to_string(i + 1), ports[at], ports[at + 1], ports[at + 2]});
    }
    return {};
}

std::vector<std::string> Cluster::initial_cluster() const {
    std::vector<std::string> out;
    for (const auto& m : members_)
        out.push_back(m.name + "=" + member_url(m, "peer"));
    return out;
}

base::Status Cluster::issue(const net::KeyPair& ca, const net::CertificateSpec& spec,
                            const std::string& name) const {
    TRY(const net::KeyPair pair, net::issue_certificate(ca, spec));
    return net::write_key_pair(pair, pki(name));
}

base::Status Cluster::make_certificates() const {
    TRY(const net::KeyPair ca, net::make_ca("coxswain-ca"));
    TRY_VOID(net::write_key_pair(ca, pki("ca")));
    const hosts::Lifetimes lifetimes{.certificate = std::chrono::hours(24 * 365 * 10)};
    const auto admin =
        hosts::client_spec(hosts::kAdminUser, lifetimes.certificate, {"system:masters"});
    TRY_VOID(issue(ca, admin, "admin"));
    // The store trusts nobody whom the API's users' authority signed.
    TRY(const net::KeyPair users_ca, net::make_ca("coxswain-users-ca"));
    TRY_VOID(net::write_key_pair(users_ca, pki("users-ca")));
    TRY_VOID(issue(users_ca, admin, "kubernetes-admin"));
    for (const auto& m : members_) {
        net::CertificateSpec spec = hosts::master_spec({}, {m.name}, lifetimes);
        if (&m != members_.data())
            spec.ip_addresses.push_back(component_address(std::size_t(&m - members_.data())));
        // For the standbys, if there is no second member.
        else if (options_.separate)
            spec.ip_addresses.push_back(component_address(1));
        for (const std::string& name : options_.api_names)
            (hosts::canonical_ip(name).empty() ? spec.dns_names : spec.ip_addresses).push_back(name);
        TRY_VOID(issue(ca, spec, m.name));
    }
    return make_process_certificates();
}

base::Status Cluster::make_kubelet_client() const {
    if (net::read_key_pair(pki("kubelet-client"))) return {};
    TRY(const net::KeyPair ca, net::read_key_pair(pki("ca")));
    const auto spec = hosts::client_spec(hosts::kKubeletClientUser, hosts::Lifetimes().authority);
    return issue(ca, spec, "kubelet-client");
}

std::string Cluster::token() const {
    return base::hex_encode(std::filesystem::path(options_.directory).filename().string()) + "-" +
           std::to_string(members_.front().peer_port);
}

base::Status Cluster::make_configurations() const {
    std::string initial;
    std::vector<std::string> peers = initial_cluster();
    for (const auto& peer : peers)
        initial += "  - " + peer + "\n";
    for (const auto& m : members_) {
        std::string placement = fmt::format(
            "name: {}\ndata-dir: {}\ncluster-token: \"{}\"\nlisten-peer: {}:{}\nlisten-client: "
            "{}:{}\nlisten-api: {}:{}\n"
            "initial-cluster:\n{}",
            m.name, api::json_quote(path(m.name, "data")), token(), kHost, m.peer_port, kHost,
            m.client_port, kHost, m.api_port, initial);
        std::string text =
            fmt::format("bind-address: {}\n", component_address(std::size_t(&m - members_.data())));
        if (&m == members_.data()) text += disable_component_ports_in_range(options_);
        if (options_.insecure)
            text += "insecure: true\n";
        else
            text += fmt::format(
                "ca-file: {}\ncert-file: {}\nkey-file: {}\nclient-ca-file: {}\n"
                "cluster-signing-cert-file: {}\ncluster-signing-key-file: {}\n",
                api::json_quote(pki("ca.crt")), api::json_quote(pki(m.name + ".crt")),
                api::json_quote(pki(m.name + ".key")), api::json_quote(pki("users-ca.crt")),
                api::json_quote(pki("users-ca.crt")), api::json_quote(pki("users-ca.key")));
        text += fmt::format(
            "service-account-issuer: https://kubernetes.default.svc.cluster.local\n"
            "service-account-signing-key-file: {}\n",
            api::json_quote(pki("sa.key")));
        for (const auto& line : options_.extra_flags) {
            const std::string key = line.substr(0, line.find(':'));
            placement = without_key(placement, key);
            text = without_key(text, key) + line + "\n";
        }
        TRY_VOID(write_config(m.name, placement, text));
    }
    TRY_VOID(make_process_configurations());
    if (options_.haproxy) {
        TRY_VOID(base::make_directories(options_.directory + "/haproxy", 0700));
        HaproxyOptions options;
        // All members share this machine's processors, with whatever else runs.
        options.patience = std::chrono::milliseconds(1500);
        options.bind = fmt::format("{}:{}", kHost, haproxy_port_);
        options.insecure = options_.insecure;
        std::ranges::sort(peers);
        options.cluster = fmt::format("{:x}", cluster_id(token(), peers));
        options.rejects_other_clusters = false;  // a restore changes the ID
        for (const auto& m : members_)
            options.masters.push_back({m.name, fmt::format("{}:{}", kHost, m.api_port)});
        TRY_VOID(base::write_file_atomic(path("haproxy", "haproxy.cfg"), haproxy_config(options)));
    }
    if (options_.hollow_nodes > 0) {
        std::string text = fmt::format("name: hollow-nodes\ncount: {}\n", plain_nodes_);
        if (!options_.shaped_nodes.empty()) {
            const std::string file = path("hollow-nodes", "nodes.json");
            std::string nodes;
            for (const auto& [name, node] : options_.shaped_nodes)
                nodes += (nodes.empty() ? "[" : ",\n") + node;
            TRY_VOID(base::make_directories(path("hollow-nodes", ""), 0700));
            TRY_VOID(base::write_file_atomic(file, nodes + "]\n"));
            text += "nodes-file: " + api::json_quote(file) + "\n";
        }
        for (const std::string& line : options_.extra_flags)
            if (line.starts_with("emulated-version:")) text += line + "\n";
        if (options_.insecure)
            text += "insecure: true\n";
        else
            text += fmt::format("ca-file: {}\ncert-file: {}\nkey-file: {}\n",
                                api::json_quote(pki("ca.crt")),
                                api::json_quote(pki("kubernetes-admin.crt")),
                                api::json_quote(pki("kubernetes-admin.key")));
        TRY_VOID(write_config("hollow-nodes", "server: " + api_url() + "\n", text));
    }
    std::string authority;
    net::KeyPair user;
    if (!options_.insecure) {
        TRY(authority, base::read_file(pki("ca.crt")));
        TRY(user, net::read_key_pair(pki("kubernetes-admin")));
    }
    return base::write_file_atomic(kubeconfig_path(), hosts::kubeconfig(api_url(), authority, user),
                                   0600);
}

base::Status Cluster::save() const {
    std::string text =
        fmt::format("insecure: {}\nhaproxy: {}\nhaproxy-port: {}\nhollow-nodes: {}\nmembers:\n",
                    options_.insecure, options_.haproxy, haproxy_port_, options_.hollow_nodes);
    for (const auto& m : members_)
        text += fmt::format("- {{name: {}, client: {}, peer: {}, api: {}}}\n", m.name,
                            m.client_port, m.peer_port, m.api_port);
    if (options_.separate) text += "separate: true\n";
    text += "directory: " + api::json_quote(origin_) + "\n";
    return base::write_file_atomic(options_.directory + "/cluster.yaml", text);
}

base::Result<Cluster> Cluster::open(const std::string& directory) {
    TRY(Cluster cluster, open_even_if_moved(directory));
    if (!cluster.has_moved()) return cluster;
    return failed_precondition(fmt::format(
        "{} was moved or copied from {}; run coxctl cluster up on it", directory, cluster.origin_));
}

base::Result<Cluster> Cluster::open_even_if_moved(const std::string& directory) {
    ClusterOptions options;
    options.directory = normal_directory(directory);
    auto text = base::read_file(options.directory + "/cluster.yaml");
    if (!text)
        return base::not_found("--cluster " + directory +
                               " does not contain a cluster (no cluster.yaml)");
    TRY(const auto yaml, api::read_yaml_file(*text, directory + "/cluster.yaml"));
    const boost::json::value& root = yaml.root;
    const char* last_key = "";
    const auto field = [&](const boost::json::value& object,
                           const char* key) -> const boost::json::value& {
        last_key = key;
        return object.at(key);
    };
    try {
        options.insecure = boost::json::value_to<bool>(field(root, "insecure"));
        options.haproxy = boost::json::value_to<bool>(field(root, "haproxy"));
        options.hollow_nodes = boost::json::value_to<int>(field(root, "hollow-nodes"));
        options.separate = root.as_object().contains("separate") &&
                           boost::json::value_to<bool>(field(root, "separate"));
        Cluster cluster(options);
        cluster.haproxy_port_ = boost::json::value_to<std::uint16_t>(field(root, "haproxy-port"));
        for (const auto& m : field(root, "members").as_array())
            cluster.members_.push_back({boost::json::value_to<std::string>(field(m, "name")),
                                        boost::json::value_to<std::uint16_t>(field(m, "client")),
                                        boost::json::value_to<std::uint16_t>(field(m, "peer")),
                                        boost::json::value_to<std::uint16_t>(field(m, "api"))});
        cluster.options_.members = static_cast<int>(cluster.members_.size());
        if (cluster.members_.empty())
            return base::data_loss(directory + "/cluster.yaml lists no members");
        cluster.origin_ = root.as_object().contains("directory")
                              ? boost::json::value_to<std::string>(field(root, "directory"))
                              : migrate_cluster_origin(options.directory);
        return cluster;
    } catch (const std::exception&) {
        return base::data_loss(
            fmt::format("{}/cluster.yaml: {} is missing or invalid", directory, last_key));
    }
}

base::Status Cluster::launch(const std::string& what, std::vector<std::string> command) const {
    constexpr std::string_view kPrefix = "COXSWAIN_";
    std::map<std::string, std::string> hidden;  // an empty variable counts as unset
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string name(*entry, std::strcspn(*entry, "="));
        if (!name.starts_with(kPrefix)) continue;
        std::string setting = base::to_lower(name.substr(kPrefix.size()));
        std::ranges::replace(setting, '_', '-');
        if (ignores_environment_ || is_per_host(setting) || setting == "snapshot-dir")
            hidden[name] = "";
    }
    return daemon(what).start(std::move(command), orphan_signal_, std::move(hidden));
}

base::Status Cluster::start(base::Millis timeout) {
    for (const auto& member : members_)
        TRY_VOID(start_member(member));
    for (const ClusterProcess& process : processes())
        if (process.lease.empty()) TRY_VOID(start_process(process));
    TRY_VOID(wait_ready(timeout));
    if (options_.haproxy && daemon("haproxy").pid() == 0) {
        const auto haproxy = system_program("haproxy");
        if (!haproxy)
            return base::not_found(
                "--haproxy: haproxy is not installed (Debian: apt-get install haproxy)");
        TRY_VOID(launch("haproxy", {*haproxy, "-db", "-f", path("haproxy", "haproxy.cfg")}));
    }
    if (options_.haproxy) TRY_VOID(wait_for_path(api(), "/readyz", {"haproxy"}, timeout));
    TRY_VOID(start_candidates(timeout));
    // Running hollow nodes do not replace a deleted Node in time.
    if (daemon("hollow-nodes").pid() != 0) return {};
    if (options_.hollow_nodes != 0)
        TRY_VOID(launch("hollow-nodes", {server_program(), "hollow-nodes", "--config",
                                         path("hollow-nodes", "config.yaml")}));
    return wait_nodes(timeout);
}

base::Status Cluster::start_member(const ClusterMember& m) {
    if (daemon(m.name).pid() != 0) return {};
    if (options_.separate)
        return launch(m.name, {server_program(), "store", "--config", path(m.name, "store.yaml")});
    const std::string file = path(m.name, "config.yaml");
    std::vector<std::string> command{server_program(), "server", "--config", file};
    std::vector<std::string> files;
    for (const auto& member : members_)
        files.push_back(path(member.name, "config.yaml"));
    TRY_VOID(migrate_local_config_files(pki("kubelet-client.key"), files));
    TRY(const std::string config, base::read_file(file));
    if (!has_key(config, "role-isolation")) command.emplace_back("--role-isolation=process");
    TRY_VOID(add_kubelet_client(config, &command));
    return launch(m.name, std::move(command));
}

base::Status Cluster::add_kubelet_client(const std::string& config,
                                         std::vector<std::string>* command) const {
    if (options_.insecure || has_key(config, "kubelet-client-certificate")) return {};
    TRY_VOID(make_kubelet_client());
    command->push_back("--kubelet-client-certificate=" + pki("kubelet-client.crt"));
    command->push_back("--kubelet-client-key=" + pki("kubelet-client.key"));
    return {};
}

std::vector<std::string> Cluster::daemon_names() const {
    // The candidates release their Leases through the load balancer.
    std::vector<std::string> out{"hollow-nodes", "haproxy"};
    for (const ClusterProcess& process : processes())
        out.insert(process.lease.empty() ? out.end() : out.begin(), process.name);
    for (const auto& m : members_)
        out.push_back(m.name);
    return out;
}

base::Result<std::vector<std::string>> Cluster::stop(int signal) const {
    std::vector<std::string> out;
    for (const auto& what : daemon_names()) {
        TRY(const bool ran, daemon(what).stop(signal));
        if (ran) out.push_back(what);
    }
    return out;
}

bool Cluster::is_running() const {
    return std::ranges::any_of(members_, [&](const auto& m) { return daemon(m.name).pid() != 0; });
}

MemberStatus Cluster::status(const ClusterMember& m) const {
    MemberStatus out;
    out.id = member_id(token(), m.name);
    out.pid = daemon(m.name).pid();
    if (out.pid == 0) return out;
    const auto response = store(m).within(kCallTimeout).call(etcdserverpb::StatusRequest());
    if (!response) return out;
    out.leader = response->leader() == out.id;
    out.revision = response->header().revision();
    out.applied_index = response->raftappliedindex();
    out.responds = true;
    out.healthy = is_api_ready(m) && response->leader() != 0;
    return out;
}

bool Cluster::is_api_ready(const ClusterMember& m) const {
    return http_get(api(&m).url + "/readyz", api().tls, kCallTimeout).has_value();
}

std::string Cluster::lease_holder(const ClusterMember& m, const std::string& lease) const {
    const auto object = api(&m).call("GET", kSystemLeases + lease);
    return object ? base::candidate_name(string_at(*object, "/spec/holderIdentity")) : "";
}

base::Result<const ClusterMember*> Cluster::find(const std::string& wanted) const {
    for (const auto& m : members_) {
        if (m.name == wanted) return &m;
        if (wanted.size() < 3 && wanted != "leader") continue;
        const auto s = status(m);
        if ((wanted == "leader" && s.leader) || wanted == fmt::format("{:x}", s.id)) return &m;
    }
    if (wanted == "leader") return base::unavailable("the cluster has no leader");
    return base::invalid_argument("no such member: " + wanted);
}

base::Status Cluster::wait_ready(base::Millis timeout) const {
    for (const auto& m : members_) {
        std::vector<std::string> daemons{m.name};
        if (options_.separate)
            daemons.push_back(processes()[std::size_t(&m - members_.data())].name);
        TRY_VOID(wait_for_path(api(&m), "/readyz", daemons, timeout));
    }
    return {};
}

base::Status Cluster::wait_nodes(base::Millis timeout) const {
    if (creates_service_accounts(path(members_.front().name, "config.yaml")))
        TRY_VOID(wait_for_path(api(), "/api/v1/namespaces/default/serviceaccounts/default", {},
                               timeout));
    auto progressed = std::chrono::steady_clock::now();
    for (int most = 0; most < options_.hollow_nodes;) {
        if (daemon("hollow-nodes").pid() == 0) return exit_error("hollow-nodes");
        const auto began = std::chrono::steady_clock::now();
        if (began > progressed + timeout)
            return base::unavailable(fmt::format("only {} of {} registered{}", most,
                                                 base::counted(options_.hollow_nodes, "node"),
                                                 log_excerpt("hollow-nodes")));
        const int found = count_hollow_nodes(*this);
        if (found >= options_.hollow_nodes) break;
        if (found > most) most = found, progressed = began;
        std::this_thread::sleep_for(base::Millis(10) + (std::chrono::steady_clock::now() - began));
    }
    return {};
}

base::Status Cluster::wait_for_path(const ApiEndpoint& server, const std::string& path,
                                    const std::vector<std::string>& daemons,
                                    base::Millis timeout) const {
    const auto until = std::chrono::steady_clock::now() + timeout;
    for (;;) {
        for (const std::string& name : daemons)
            if (daemon(name).pid() == 0) return exit_error(name);
        const auto ready = http_get(server.url + path, server.tls, server.timeout);
        if (ready) return {};
        if (std::chrono::steady_clock::now() > until)
            return base::unavailable(
                fmt::format("{} is not ready after {}s: {}{}", server.url, timeout.count() / 1000,
                            ready.error().message,
                            daemons.empty() ? "" : log_excerpt(daemons.back())));
        std::this_thread::sleep_for(base::Millis(20));
    }
}

}  // namespace tools
