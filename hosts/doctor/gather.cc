// gather_facts(). A first round finds out which members respond, so that a hung one does not use up
// the time of the checks that need only one.

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <boost/json.hpp>
#include <future>

#include "hosts/balancer/haproxy.h"
#include "hosts/doctor/api_facts.h"
#include "hosts/doctor/doctor.h"
#include "hosts/doctor/link_facts.h"
#include "hosts/doctor/local_facts.h"
#include "hosts/doctor/round.h"
#include "hosts/keys/quorum_time.h"
#include "hosts/node/host_store.h"
#include "hosts/node/lineage.h"
#include "hosts/node/live_cluster.h"
#include "hosts/node/member_warning.h"
#include "hosts/settings/convergence.h"
#include "hosts/settings/hazards.h"
#include "hosts/supervisor/quarantine.h"
#include "hosts/system/http_call.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/own_address.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

// For ending the calls and printing the verdict.
constexpr base::Millis kExitTime{250};

// HOST:PORT, with the URL's own port unless there is another.
std::string address_of(const std::string& url, std::uint16_t port = 0) {
    const auto own = net::Endpoint::parse(url);
    return own ? net::Endpoint{own->host, port != 0 ? port : own->port}.to_string() : "";
}

class Gatherer {
  public:
    Gatherer(const MasterHost& host, const DoctorOptions& options)
        : host_(host),
          options_(options),
          prober_{{"", host.api_tls()},
                  std::chrono::steady_clock::now() + options.timeout - kExitTime} {}

    Facts run(const Config& config) {
        const auto nodes = find_members();
        if (!nodes) {
            facts_.members_error = nodes.error().message;
            if (net::call_failure(nodes.error()).rejected_certificate) look_at_clocks();
            look_at_remembered();
            if (!may_be_own(host_.address())) facts_.lost_address = host_.address();
            return std::move(facts_);
        }
        const auto api = net::Endpoint::parse(host_.api_url()).value_or(net::Endpoint());
        for (const auto& node : *nodes)
            members_.push_back({node.name, node, address_of(node.peer_url),
                                address_of(node.client_url),
                                node.serves_api() ? address_of(node.client_url, api.port) : ""});
        facts_.kubernetes = config.release.text();
        if (const std::string& vip = config.store.vip; !vip.empty())
            facts_.vip = net::Endpoint{vip, api.port}.to_string();
        if (options_.allows_for_latency) allow_for_latency();
        look_at_members();
        if (std::ranges::any_of(members_,
                                [](auto& m) { return m.process.cause().rejected_certificate; }))
            look_at_clocks();
        std::set<std::string> silent;
        for (const MemberFacts& m : members_) {
            if (m.process.failed()) silent.insert(m.node.client_url);
            if (m.status && m.name == host_.name()) facts_.cluster = m.status->cluster;
        }
        // Behind NAT, a host responds at an address that it does not have.
        if (silent.contains(host_.client_url()) && !may_be_own(host_.address()))
            facts_.lost_address = host_.address();
        if (silent.contains(host_.client_url()) ||
            std::ranges::count(members_, host_.name(), &MemberFacts::name) == 0)
            look_at_own_server();
        look_for_quorum(silent);
        facts_.is_removed = is_removed();
        if (!options_.is_quick) inspect_own_network(&facts_);
        if (!options_.is_quick) look_deeper();
        return std::move(facts_);
    }

  private:
    base::Result<std::vector<ClusterNode>> find_members() const {
        auto nodes = list_nodes(host_, host_.client_url(), options_.timeout / 5);
        for (const auto& url : host_.known_voters()) {
            if (nodes) break;
            if (auto theirs = list_nodes(host_, url, prober_.time_left() / 5))
                nodes = std::move(theirs);
        }
        // One timeout may be a pause of this host.
        if (!nodes) nodes = list_nodes(host_, host_.client_url(), prober_.time_left() / 2);
        return nodes;
    }

    void look_at_own_server() { facts_.own_server = inspect_own_server(host_, options_.is_quick); }

    // Without a list of the members.
    void look_at_remembered() {
        const std::set<std::string> urls = remembered_members(host_);
        std::vector<std::string> addresses;
        addresses.reserve(urls.size());
        for (const std::string& url : urls)
            addresses.push_back(address_of(url));
        Round round;
        round.seek(&facts_.known_ports,
                   [&] { return probe_ports(addresses, prober_.time_left() / 2, addresses); });
        look_at_own_server();
        look_for_quorum(urls);
        round.finish();
    }

    base::Result<Target> store_of(const ClusterNode& node, base::Millis timeout) const {
        TRY(const Target store, host_target(host_, {node.client_url}));
        return store.within(timeout);
    }

    base::Result<NodeReport> report_of(const ClusterNode& node, base::Millis timeout) const {
        const auto now = [] {
            return std::chrono::duration<double>(hosts::Clock::now().time_since_epoch()).count();
        };
        const double sent = now();
        TRY(auto report, ask_node<NodeReport>(host_, node, "report", nullptr, timeout));
        // The least offset that the round trip cannot explain.
        report.clock_offset = report.time - std::clamp(report.time, sent, std::max(sent, now()));
        return report;
    }

    base::Result<StoreStatus> status_of(const ClusterNode& node, base::Millis timeout) const {
        TRY(const Target store, store_of(node, timeout));
        TRY(const auto s, store.call(pb::StatusRequest()));
        return StoreStatus{.cluster = fmt::format("{:x}", s.header().cluster_id()),
                           .id = s.header().member_id(),
                           .leader = s.leader(),
                           .revision = s.header().revision(),
                           .applied = double(s.raftappliedindex()),
                           .size = double(s.dbsize()),
                           .quota = double(s.dbsizequota()),
                           .alarms = {s.errors().begin(), s.errors().end()}};
    }

    // The reason of a failed check is on a page of its own.
    base::Result<std::string> readiness_of(const MemberFacts& m, base::Millis timeout) const {
        const std::string url = "https://" + m.api + "/readyz";
        auto ready = http_get(url, host_.api_tls(), timeout);
        const std::string error = ready ? "" : ready.error().message;
        const std::size_t first = error.find(", ");
        if (!error.starts_with("HTTP status") || first == error.npos) return ready;
        const std::string check = error.substr(first + 2, error.find(' ', first + 2) - first - 2);
        const auto page = http_call(url + "/" + check, host_.api_tls(), timeout / 4);
        constexpr std::string_view kPrefix = "internal server error: ";
        if (!page || !page->text().starts_with(kPrefix)) return ready;
        return base::unavailable(
            fmt::format("{}: {}", error, as_clause(page->text().substr(kPrefix.size()))));
    }

    base::Result<std::string> read_with_quorum(const std::string& url, base::Millis timeout) const {
        return http_get(url + "/readyz/linearizable_read", host_.tls().client(), timeout);
    }

    // All checks together take the CPU time of about 50 reads, and on one core they cannot overlap.
    // A cluster that is down gets no more time for them.
    void allow_for_latency() {
        constexpr std::chrono::nanoseconds kMost = std::chrono::seconds(55);
        const auto began = std::chrono::steady_clock::now();
        const auto read = read_with_quorum(host_.client_url(), base::Millis(1500));
        const auto took = std::chrono::steady_clock::now() - began;
        prober_.deadline += read ? std::min<std::chrono::nanoseconds>(100 * took, kMost) : took;
    }

    void look_at_members() {
        Round round;
        const base::Millis timeout = prober_.time_left() * 3 / 10;
        for (MemberFacts& m : members_) {
            if (m.node.client_url.empty()) continue;
            round.seek(&m.process, [&] {
                return fetch_process_status(m.node.client_url, host_.tls().client(), timeout);
            });
            round.seek(&m.report, [&] { return report_of(m.node, timeout); });
        }
        round.finish();
        for (MemberFacts& m : members_) {
            if (!m.report || !m.node.serves_api()) continue;
            m.api = address_of(m.report->api);
            m.balancer = address_of(m.report->api, kPeersPort);
            if (const auto port =
                    std::strtoul(m.report->setting("proxy-protocol-port").c_str(), nullptr, 0))
                m.proxy = address_of(m.report->api, std::uint16_t(port));
        }
        for (MemberFacts& m : members_) {
            if (m.process.failed())
                round.seek(&m.ports, [&] {
                    return probe_ports({m.peer, m.client, m.api}, timeout / 2, {m.peer, m.client});
                });
            if (!m.process) continue;
            round.seek(&m.status, [&] { return status_of(m.node, timeout); });
            if (m.report)
                round.seek(&m.links, [&] {
                    return probe_from(host_, m.node, links_between(facts_, m), timeout);
                });
            if (m.report && m.report->cluster_version >= 2)
                round.seek(&m.health, [&] {
                    return ask_node<ProcessReport>(host_, m.node, "process", nullptr, timeout);
                });
            if (m.node.is_learner) continue;
            round.seek(&m.quorum, [&] { return read_with_quorum(m.node.client_url, timeout); });
            if (m.node.is_arbiter) continue;
            round.seek(&m.ready, [&] { return readiness_of(m, timeout); });
        }
        round.finish();
    }

    // A clock that is far off makes this host reject every certificate.
    void look_at_clocks() {
        facts_.has_rejected_certificate = true;
        facts_.clock = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr)));
        const auto clock = hosts::QuorumTime::measure(host_.files()).check_not_outvoted();
        if (!clock) facts_.clock_error = clock.error().message;
    }

    static bool has_quorum(const MemberFacts& m) { return bool(m.quorum); }

    // The cure deletes this node's data, so the list must be current.
    bool is_removed() const {
        const auto current = std::ranges::find_if(members_, has_quorum);
        if (current == members_.end() ||
            std::ranges::count(members_, host_.name(), &MemberFacts::name) > 0)
            return false;
        const auto store = store_of(current->node, prober_.time_left() / 2);
        const auto list = store ? current_members(*store) : store.error();
        return list && list->find(&ClusterNode::name, host_.name()) == nullptr &&
               list->find(&ClusterNode::peer_url, host_.peer_url()) == nullptr;
    }

    // Members that do not respond to this node may have a quorum without it. The cure can delete
    // this node's data, so a late response of this node, also through the VIP, must not count.
    void look_for_quorum(std::set<std::string> silent) {
        if (silent.empty() || std::ranges::any_of(members_, has_quorum)) return;
        silent.erase(host_.client_url());
        const auto live = find_live_cluster(host_, silent, prober_.time_left() / 2);
        if (live && !read_with_quorum(host_.client_url(), prober_.time_left() / 2))
            facts_.live_cluster = *live;
    }

    base::Result<DataHash> hash_of(const ClusterNode& node, std::int64_t revision) const {
        TRY(const Target store, store_of(node, prober_.time_left()));
        pb::HashKVRequest request;
        request.set_revision(revision);
        TRY(const auto h, store.call(request));
        return DataHash{h.hash(), h.compact_revision()};
    }

    // The activities under a prefix of quarantine.h, each as ROLE/ACTIVITY.
    base::Result<std::vector<std::string>> activities_at(const ClusterNode& node,
                                                         const char* prefix) const {
        TRY(const Target store, store_of(node, prober_.time_left()));
        StoreSession session(store);
        TRY(const KeyValues found, read_prefix(session, prefix));
        std::vector<std::string> out;
        for (const auto& [name, kv] : found)
            out.emplace_back(name);
        return out;
    }

    base::Result<Records> records_at(const ClusterNode& node) const {
        TRY(const auto keyring, stored_keyring(host_, {node.client_url}, prober_.time_left()));
        TRY(const StoredSpec stored, StoredSpec::from(keyring));
        Records out{.rollout = stored.rollout.command};
        for (const auto& [command, record] : stored.unfinished)
            out.unfinished.push_back(command);
        for (const auto& [issuer, until] : stored.former_issuers)
            if (until > std::time(nullptr) &&
                std::ranges::count(issuers_of(stored.spec), issuer) == 0)
                out.issuers.push_back(issuer);
        return out;
    }

    void look_deeper() {
        for (const MemberFacts& m : members_)
            if (m.ready && m.quorum && prober_.server.url != host_.api_url())
                prober_.server.url = "https://" + m.api;
        Round round;
        const auto current = std::ranges::find_if(members_, has_quorum);
        if (current != members_.end()) {
            round.seek(&facts_.quarantine,
                       [&] { return activities_at(current->node, kQuarantinePrefix); });
            round.seek(&facts_.crashes, [&] { return activities_at(current->node, kCrashPrefix); });
            round.seek(&facts_.records, [&] { return records_at(current->node); });
        }
        std::shared_future<base::Result<Webhooks>> webhooks;
        facts_.has_ready_api = !prober_.server.url.empty();
        if (facts_.has_ready_api) {
            webhooks = std::async(std::launch::async, [this] { return prober_.webhooks(); });
            round.seek(&facts_.webhooks, [webhooks] { return webhooks.get(); });
            seek_api_facts(&round);
        }
        for (MemberFacts& m : members_) {
            if (!m.report) continue;
            round.seek(&m.backup, [&] {
                return ask_node<BackupReport>(host_, m.node, "backup-status", nullptr,
                                              prober_.time_left());
            });
            if (!m.node.serves_api()) continue;
            round.seek(&m.probe, [&, webhooks] {
                const Webhooks known =
                    webhooks.valid() ? webhooks.get().value_or(Webhooks()) : Webhooks();
                const base::Millis left = prober_.time_left();
                return ask_node<ProbeReport>(
                    host_, m.node, "probe",
                    json::object{{"webhooks", json::value_from(known.servers)},
                                 {"timeout", std::min<std::int64_t>(10'000, left.count() * 2 / 3)}},
                    left);
            });
        }
        // The scans would take the CPU from these checks.
        round.wait_until(prober_.deadline - prober_.time_left() / 2);
        seek_scans(&round);
        round.finish();
    }

    // The facts whose cost grows with the data.
    void seek_scans(Round* round) {
        std::int64_t revision = INT64_MAX;
        for (const MemberFacts& m : members_)
            if (m.quorum && m.status) revision = std::min(revision, m.status->revision);
        for (MemberFacts& m : members_) {
            if (m.quorum && m.status)
                round->seek(&m.hash, [&, revision] { return hash_of(m.node, revision); });
            if (!m.report) continue;
            // It reads the stored objects, which another finding says that it cannot.
            if (m.is_up())
                round->seek(&m.config_check, [&] {
                    return call_node(host_, m.node, "config-check", nullptr, prober_.time_left());
                });
            round->seek(&m.snapshot, [&] {
                return ask_node<BackupReport>(host_, m.node, "backup", nullptr,
                                              prober_.time_left());
            });
        }
    }

    // The members that the endpoint should reach. None if it is a member's own address, or may be a
    // VIP without a load balancer, as with kube-vip.
    std::vector<ClusterNode> backends() const {
        const auto keyring = host_.files().open_keyring();
        std::vector<ClusterNode> out;
        for (const MemberFacts& m : members_) {
            if (!keyring || host_.identity(*keyring).api_url == "https://" + m.api) return {};
            if (m.ready && m.report && m.report->setting("listen-api") == kOnOneAddress)
                out.push_back(m.node);
        }
        return out;
    }

    void look_at_nodes(const Kubelets& kubelets) {
        Round round;
        round.seek(&facts_.kubelet_errors, [&] { return prober_.kubelet_errors(kubelets.ready); });
        round.seek(&facts_.events, [&] { return prober_.node_events(kubelets); });
        if (!kubelets.ready.empty())
            round.seek(&facts_.addons, [&] { return prober_.addon_faults(kubelets); });
        const Links links = links_to(kubelets);
        for (MemberFacts& m : members_)
            // Behind an egress proxy, a direct connection proves nothing.
            if (m.report && m.node.serves_api() && !links.addresses.empty() &&
                m.report->setting("egress-selector-config-file").empty())
                round.seek(&m.kubelet_links, [&] {
                    return probe_from(host_, m.node, links,
                                      std::min(prober_.time_left(), base::Millis(4000)));
                });
        round.finish();
    }

    void seek_api_facts(Round* round) {
        round->seek(&facts_.controllers, [this] { return prober_.controllers_canary(); });
        round->seek(&facts_.scheduler, [this] { return prober_.scheduler_canary(); });
        round->seek(&facts_.kubelets, [this] {
            auto kubelets = prober_.kubelets();
            if (kubelets) look_at_nodes(*kubelets);
            return kubelets;
        });
        round->seek(&facts_.apiservices, [this] { return prober_.api_services(); });
        // The kubeconfig of a standby or an arbiter may name that host itself.
        if (host_.serves_api())
            round->seek(&facts_.endpoint, [this, nodes = backends()] {
                return prober_.endpoint(host_.files().kubeconfig(), nodes);
            });
    }

    const MasterHost& host_;
    const DoctorOptions options_;
    ApiProber prober_;
    Facts facts_;
    std::vector<MemberFacts>& members_ = facts_.members;
};

}  // namespace

Facts gather_facts(const MasterHost& host, const DoctorOptions& options) {
    const Spec settings = host.settings().value_or(Spec());
    if (settings.contains("migration-etcd-server")) return {.on_etcd = true};
    const auto successor = replaced_by(host.data_dir());
    Facts facts =
        successor ? Facts() : Gatherer(host, options).run(host.config().value_or(Config()));
    if (successor) facts.successor = *successor;
    facts.host_change = read_host_record(host.files().directory());
    return facts;
}

}  // namespace tools
