// gather_facts(). A first round finds out which members respond, so that a hung one does not use up
// the time of the checks that need only one.

#include <fmt/format.h>

#include <boost/json.hpp>
#include <future>

#include "hosts/lifecycle/doctor/api_facts.h"
#include "hosts/lifecycle/doctor/doctor.h"
#include "hosts/lifecycle/host_store.h"
#include "hosts/lifecycle/live_cluster.h"
#include "hosts/lifecycle/quarantine.h"
#include "kvstore/admin/key_calls.h"
#include "kvstore/admin/known_peers.h"

namespace tools {

namespace json = boost::json;
namespace pb = etcdserverpb;

namespace {

// For ending the calls and printing the verdict.
constexpr base::Millis kExitTime{250};

json::value recorded(Fact fact) {
    if (fact) return std::move(*fact);
    return {{"error", fact.error().message}, {"code", base::code_name(fact.error().code)}};
}

bool has_fact(const json::object& facts, const char* key) {
    return facts.contains(key) && string_at(facts.at(key), "/error").empty();
}

// Facts that are sought concurrently, and stored when the round ends.
class Round {
  public:
    void seek(json::object* into, const char* key, std::function<Fact()> probe) {
        pending_.emplace_back(into, key, std::async(std::launch::async, std::move(probe)));
    }
    void wait_until(base::SteadyTime time) const {
        for (const auto& [into, key, result] : pending_)
            result.wait_until(time);
    }
    void finish() {
        for (auto& [into, key, result] : std::exchange(pending_, {}))
            (*into)[key] = recorded(result.get());
    }

  private:
    std::vector<std::tuple<json::object*, const char*, std::future<Fact>>> pending_;
};

class Gatherer {
  public:
    Gatherer(const MasterHost& host, const DoctorOptions& options)
        : host_(host),
          options_(options),
          prober_{{"", host.api_tls()},
                  std::chrono::steady_clock::now() + options.timeout - kExitTime} {}

    json::value run() {
        const auto nodes = find_members();
        if (!nodes) {
            facts_["members"] = recorded(nodes.error());
            look_for_quorum(remembered_members(host_));
            return std::move(facts_);
        }
        for (const auto& node : *nodes)
            members_.push_back({node,
                                {{"name", node.name},
                                 {"id", std::to_string(node.id)},
                                 {"peer", node.peer_url},
                                 {"learner", node.is_learner},
                                 {"started", !node.client_url.empty()}}});
        if (options_.allows_for_latency) allow_for_latency();
        facts_["kubernetes"] = setting_of(host_.settings().value_or(Spec()), kReleaseKey);
        look_at_members();
        std::set<std::string> silent;
        for (const Member& m : members_)
            if (m.facts.contains("metrics") && !has_fact(m.facts, "metrics"))
                silent.insert(m.node.client_url);
        look_for_quorum(silent);
        if (!options_.is_quick) look_deeper();
        json::array list;
        for (auto& member : members_)
            list.emplace_back(std::move(member.facts));
        facts_["members"] = std::move(list);
        return std::move(facts_);
    }

  private:
    struct Member {
        ClusterNode node;
        json::object facts;
    };

    base::Result<std::vector<ClusterNode>> find_members() const {
        auto nodes = list_nodes(host_, host_.client_url(), options_.timeout / 5);
        const auto peers =
            read_known_peers(host_.files().path(kKnownPeersFile)).value_or(KnownPeers());
        for (const auto& url : peers.client_urls) {
            if (nodes) break;
            if (auto theirs = list_nodes(host_, url, prober_.time_left() / 5))
                nodes = std::move(theirs);
        }
        return nodes;
    }

    base::Result<Target> store_of(const ClusterNode& node, base::Millis timeout) const {
        TRY(Target store, host_target(host_, {node.client_url}));
        store.timeout = timeout;
        return store;
    }

    Fact report_of(const ClusterNode& node, base::Millis timeout) const {
        const auto now = [] {
            return std::chrono::duration<double>(hosts::Clock::now().time_since_epoch()).count();
        };
        const double sent = now();
        TRY(json::value report, call_node(host_, node, "report", nullptr, timeout));
        // The least offset that the round trip cannot explain.
        const double theirs = number_at(report, "/time");
        report.as_object()["clockOffset"] =
            theirs - std::clamp(theirs, sent, std::max(sent, now()));
        return report;
    }

    Fact status_of(const ClusterNode& node, base::Millis timeout) const {
        TRY(const Target store, store_of(node, timeout));
        TRY(const auto s, call_at<pb::StatusResponse>(store, "/etcdserverpb.Maintenance/Status",
                                                      pb::StatusRequest()));
        return json::object{{"cluster", fmt::format("{:x}", s.header().cluster_id())},
                            {"id", std::to_string(s.header().member_id())},
                            {"leader", std::to_string(s.leader())},
                            {"revision", s.header().revision()},
                            {"applied", s.raftappliedindex()},
                            {"size", s.dbsize()},
                            {"quota", s.dbsizequota()},
                            {"alarms", json::array(s.errors().begin(), s.errors().end())}};
    }

    static Fact page(const std::string& url, const net::ClientTls& tls, base::Millis timeout) {
        TRY(const std::string text, http_get(url, tls, timeout));
        return json::value(text);
    }

    std::string api_url_of(const Member& member) const {
        if (has_fact(member.facts, "report")) return string_at(member.facts.at("report"), "/api");
        const std::string &url = member.node.client_url, own = host_.api_url();
        return url.substr(0, url.rfind(':')) + own.substr(own.rfind(':'));
    }

    // A cluster that is down gets no more time for the checks.
    void allow_for_latency() {
        const auto began = std::chrono::steady_clock::now();
        const auto read = http_get(host_.client_url() + "/readyz/linearizable_read",
                                   host_.tls().client(), base::Millis(1500));
        const auto took = std::chrono::steady_clock::now() - began;
        prober_.deadline += read ? 20 * took : took;
    }

    void look_at_members() {
        Round round;
        const base::Millis timeout = prober_.time_left() * 3 / 10;
        for (Member& m : members_) {
            if (m.node.client_url.empty()) continue;
            round.seek(&m.facts, "metrics", [&] {
                return page(m.node.client_url + "/metrics", host_.tls().client(), timeout);
            });
            round.seek(&m.facts, "report", [&] { return report_of(m.node, timeout); });
        }
        round.finish();
        for (Member& m : members_) {
            if (!has_fact(m.facts, "metrics")) continue;
            round.seek(&m.facts, "status", [&] { return status_of(m.node, timeout); });
            if (m.node.is_learner) continue;
            round.seek(&m.facts, "quorum", [&] {
                return page(m.node.client_url + "/readyz/linearizable_read", host_.tls().client(),
                            timeout);
            });
            round.seek(&m.facts, "ready", [&, url = api_url_of(m)] {
                return page(url + "/readyz", host_.api_tls(), timeout);
            });
        }
        round.finish();
    }

    // Members that do not respond to this node may have a quorum without it.
    void look_for_quorum(const std::set<std::string>& silent) {
        const auto has_quorum = [](const Member& m) { return has_fact(m.facts, "quorum"); };
        if (silent.empty() || std::ranges::any_of(members_, has_quorum)) return;
        if (const auto live = find_live_cluster(host_, silent, prober_.time_left() / 2))
            facts_["liveCluster"] = *live;
    }

    Fact hash_of(const ClusterNode& node, std::int64_t revision) const {
        TRY(const Target store, store_of(node, prober_.time_left()));
        pb::HashKVRequest request;
        request.set_revision(revision);
        TRY(const auto h,
            call_at<pb::HashKVResponse>(store, "/etcdserverpb.Maintenance/HashKV", request));
        return json::object{{"hash", h.hash()}, {"compacted", h.compact_revision()}};
    }

    // The activities under a prefix of quarantine.h, each as ROLE/ACTIVITY.
    Fact activities_at(const ClusterNode& node, const char* prefix) const {
        TRY(const Target store, store_of(node, prober_.time_left()));
        StoreSession session(store, store.timeout);
        TRY(const KeyValues found, read_prefix(session, prefix));
        json::array out;
        for (const auto& [name, kv] : found)
            out.emplace_back(name);
        return out;
    }

    void look_deeper() {
        for (const Member& m : members_) {
            if (has_fact(m.facts, "ready") && has_fact(m.facts, "quorum") &&
                prober_.server.url != host_.api_url())
                prober_.server.url = api_url_of(m);
        }
        Round round;
        const auto current = std::ranges::find_if(
            members_, [](const Member& m) { return has_fact(m.facts, "quorum"); });
        if (current != members_.end()) {
            round.seek(&facts_, "quarantine",
                       [&] { return activities_at(current->node, kQuarantinePrefix); });
            round.seek(&facts_, "crashes",
                       [&] { return activities_at(current->node, kCrashPrefix); });
        }
        std::shared_future<Fact> webhooks;
        if (!prober_.server.url.empty()) {
            webhooks = std::async(std::launch::async, [this] { return prober_.webhooks(); });
            round.seek(&facts_, "webhooks", [webhooks] { return webhooks.get(); });
            seek_api_facts(&round);
        }
        for (Member& m : members_) {
            if (!has_fact(m.facts, "report")) continue;
            round.seek(&m.facts, "backup", [&] {
                return call_node(host_, m.node, "backup-status", nullptr, prober_.time_left());
            });
            if (m.node.is_learner) continue;
            round.seek(&m.facts, "probe", [&, webhooks] {
                json::array servers;
                if (webhooks.valid() && webhooks.get())
                    servers = array_at(*webhooks.get(), "/servers");
                const base::Millis left = prober_.time_left();
                return call_node(
                    host_, m.node, "probe",
                    json::object{{"webhooks", servers},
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
        for (const Member& m : members_)
            if (has_fact(m.facts, "quorum") && has_fact(m.facts, "status"))
                revision = std::min(revision, m.facts.at("status").at("revision").as_int64());
        for (Member& m : members_) {
            if (has_fact(m.facts, "quorum") && has_fact(m.facts, "status"))
                round->seek(&m.facts, "hash", [&, revision] { return hash_of(m.node, revision); });
            if (!has_fact(m.facts, "report")) continue;
            round->seek(&m.facts, "config-check", [&] {
                return call_node(host_, m.node, "config-check", nullptr, prober_.time_left());
            });
            round->seek(&m.facts, "snapshot", [&] {
                return call_node(host_, m.node, "backup", nullptr, prober_.time_left());
            });
        }
    }

    // The members that the endpoint should reach. None if it is a member's own address, or may be a
    // VIP without a load balancer, as with kube-vip.
    std::vector<ClusterNode> backends() const {
        const auto keyring = host_.files().open_keyring();
        std::vector<ClusterNode> out;
        for (const Member& m : members_) {
            if (!keyring || host_.identity(*keyring).api_url == api_url_of(m)) return {};
            if (has_fact(m.facts, "ready") &&
                string_at(m.facts.at("report"), "/settings/listen-api") == "one address")
                out.push_back(m.node);
        }
        return out;
    }

    void seek_api_facts(Round* round) {
        round->seek(&facts_, "controllers", [this] { return prober_.controllers_canary(); });
        round->seek(&facts_, "scheduler", [this] { return prober_.scheduler_canary(); });
        round->seek(&facts_, "kubelets", [this] { return prober_.kubelets(); });
        round->seek(&facts_, "apiservices", [this] { return prober_.api_services(); });
        // A standby's kubeconfig may name the standby itself.
        if (!host_.is_standby())
            round->seek(&facts_, "endpoint", [this, nodes = backends()] {
                return prober_.endpoint(host_.files().kubeconfig(), nodes);
            });
    }

    const MasterHost& host_;
    const DoctorOptions options_;
    ApiProber prober_;
    std::vector<Member> members_;
    json::object facts_;
};

}  // namespace

json::value gather_facts(const MasterHost& host, const DoctorOptions& options) {
    if (host.settings().value_or(Spec()).contains("migration-etcd-server"))
        return json::object{{"onEtcd", true}};
    return Gatherer(host, options).run();
}

}  // namespace tools
