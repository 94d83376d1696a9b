// diagnose(), and its checks of the members and the datastore.

#include <algorithm>
#include <set>

#include "hosts/doctor/checks.h"
#include "hosts/doctor/reachability.h"
#include "hosts/node/last_exit.h"
#include "hosts/node/member_warning.h"

namespace tools {

namespace {

constexpr double kMaxLagEntries = 10'000;

void add_removal(const Checks& checks) {
    checks.add(Checks::kError, Check::kRemoved, "", "This node was removed from the cluster",
               "Run coxctl leave --force here. It can then join again.");
}

bool runs_with_data(const MemberFacts& m) {
    return m.process ? member_repair(*m.process).empty() : is_running(m);
}

bool awaits_restore_of(const MemberFacts& m, const MemberFacts& other) {
    return m.report && other.report && !m.report->restore.staged.empty() &&
           m.report->restore.staged == other.report->restore.committed;
}

struct MemberChecks : Checks {
    const bool has_quorum =
        std::ranges::any_of(facts.members, [](auto& m) { return bool(m.quorum); });
    std::set<std::string> alarms;

    void run() {
        if (facts.is_removed) add_removal(*this);
        if (facts.members.empty()) diagnose_own_server(*this);
        diagnose_paths(*this);
        for (const MemberFacts& m : facts.members)
            if (!is_stopped(m)) m.process ? diagnose_links_to(*this, m) : diagnose_silent(*this, m);
        for (const MemberFacts& m : facts.members) {
            if (!m.process) continue;
            check_serves(m);
            if (has(m.status, "the datastore of " + m.name)) check_datastore(m.name, *m.status);
        }
        check_agreement();
        diagnose_hosts(*this);
        // Last, because coxctl start waits for a quorum, which the other faults may prevent.
        check_quorum();
        for (const MemberFacts& m : facts.members)
            if (is_stopped(m)) diagnose_silent(*this, m);
    }

    void add_no_member() const {
        std::string problem = "No member responds: " + facts.members_error;
        std::string cure = "Run coxctl start on each node, all at once.";
        if (facts.known_ports)
            for (const auto& [address, state] : *facts.known_ports)
                problem += fmt::format("; {}: {}", address, state);
        if (!state_like(facts.known_ports, kPortUnresolved).empty())
            cure = name_cure("this host");
        else if (!state_like(facts.known_ports, kPortSmallOnly).empty())
            cure = kMtuCure;
        else if (facts.has_rejected_certificate)
            cure = fmt::format(
                "This host's clock reads {}. If that is wrong, run timedatectl set-ntp true on "
                "each node. Then run coxctl start on each, all at once.",
                facts.clock);
        add(kError, Check::kQuorum, "", problem, cure);
    }

    void check_quorum() const {
        int voters = 0, servers = 0, running = 0, stopped = 0;
        for (const MemberFacts& m : facts.members) {
            if (m.node.is_learner) continue;
            ++voters;
            servers += int(m.node.serves_api());
            running += int(runs_with_data(m));
            stopped += int(is_stopped(m));
        }
        if (has_quorum && voters == 2)
            add(kWarning, Check::kRedundancy, "",
                "The cluster is not highly available: it has two voting members, so the loss of "
                "either one ends the quorum",
                "Add a third control-plane node with coxctl token create, or an arbiter on a small "
                "host with coxctl token create --arbiter.");
        else if (has_quorum && servers == 1 && voters > 1)
            add(kWarning, Check::kRedundancy, "",
                "The API is not highly available: all voting members but one are arbiters",
                "Add a control-plane node with coxctl token create.");
        if (has_quorum) return;
        if (facts.members.empty()) return add_no_member();
        // A recovery can lose writes, so it is no cure while enough hosts exist.
        const char* cure =
            "Start the other hosts, or repair the network to them. Only if they are permanently "
            "lost, "
            "run coxctl recover, which can lose the latest writes.";
        if (2 * (running + stopped) > voters)
            cure = "Run coxctl start on the stopped nodes, all at once.";
        if (2 * running > voters)
            cure =
                "Enough members are running. Cure the other findings, or else run journalctl -u "
                "coxswain on each.";
        // Those hosts were not even probed.
        else if (std::ranges::any_of(facts.members, [](const MemberFacts& m) {
                     return !state_like(m.ports, kPortUnresolved).empty();
                 }))
            cure = "First make the names of the members resolve on this host.";
        add(kError, Check::kQuorum, "", "The datastore has no quorum", cure);
    }

    void check_serves(const MemberFacts& m) const {
        const std::string& name = m.name;
        if (const auto repair = member_repair(*m.process); !repair.empty())
            add(kError, Check::kRepair, name, fmt::format("{} {}", name, repair),
                "Run coxctl start on any stopped node, and wait. " + read_log(name, "replica"));
        else if (has_quorum && !m.is_up())
            add(kError, Check::kIsolated, name,
                name + " runs, but is not in contact with the leader", cure_for_isolated(m));
        else if (m.report && !m.report->behind.empty())
            add(kError, Check::kBehind, name,
                name + " cannot follow the cluster specification: " + m.report->behind,
                "Correct that on " + name + ". It then catches up by itself.");
        else if (has_quorum && m.ready.failed())
            add(kError, Check::kApiServer, name,
                fmt::format("The API server of {} is not ready: {}", name, m.ready.error()),
                cure_for_unready(m));
        if (m.health && !m.health->trouble.empty())
            add(kError, Check::kProcess, name, "The server of " + name + " " + m.health->trouble,
                "Run coxctl restart on " + name + ".");
    }

    std::string cure_for_unready(const MemberFacts& m) const {
        for (const Finding& f : out.findings)
            if (f.check == Check::kLink && f.subject == m.api) return f.cure;
        return read_log(m.name, "api");
    }

    std::string cure_for_isolated(const MemberFacts& m) const {
        for (const base::Condition& condition : m.process->conditions)
            if (condition.is(base::ConditionType::kSlowDisk)) return condition.cure;
        for (const MemberFacts& other : facts.members) {
            if (!other.quorum) continue;
            for (const MemberFacts* from : {&m, &other})
                if (!state_like(from->links, kPortUnresolved).empty()) return name_cure(from->name);
            if (is_cut_off(m, other) || is_cut_off(other, m)) return kRouteCure;
            if (is_blocked(other, m.peer) || is_blocked(m, other.peer))
                return fmt::format("Allow TCP to {} from all control-plane nodes.",
                                   is_blocked(other, m.peer) ? m.peer : other.peer);
            if (awaits_restore_of(m, other) || awaits_restore_of(other, m))
                return "Run coxctl rollout resume. A restore has reached only some members.";
            // The member list may come from either side of the restore.
            if (other.status && m.status &&
                (m.status->id != m.node.id || other.status->id != other.node.id) &&
                m.status->cluster == other.status->cluster)
                return fmt::format(
                    "Its data is from before a restore. Run coxctl leave --force on {0}, and join "
                    "it with coxctl token create --replace {0}.",
                    m.name);
        }
        const std::string cure = cure_for_paths(facts);
        return cure.empty() ? read_log(m.name, "peer") : cure;
    }

    void check_datastore(const std::string& name, const StoreStatus& status) {
        double lag = 0;
        for (const MemberFacts& other : facts.members)
            if (other.status) lag = std::max(lag, other.status->applied - status.applied);
        if (lag > kMaxLagEntries)
            add(kWarning, Check::kLag, name, fmt::format("{} is {} log entries behind", name, lag),
                "Run coxctl top, which shows its disk and its CPU.");
        if (status.quota > 0 && status.size > 0.8 * status.quota)
            add(kWarning, Check::kQuota, name,
                fmt::format("The database of {} fills {:.0f}% of its quota", name,
                            100 * status.size / status.quota),
                "Delete objects, or raise quota-backend-bytes with coxctl config apply.");
        for (const std::string& text : status.alarms) {
            const auto at = text.find(" alarm:");
            if (at == text.npos || !alarms.insert(text).second) continue;
            std::string owner = text.substr(0, at);
            for (const MemberFacts& m : facts.members)
                if (owner == fmt::format("memberID:{}", m.node.id)) owner = m.name;
            const std::string alarm = text.substr(at + 7, text.find(' ', at + 1) - at - 7);
            add(kError, Check::kAlarm, owner,
                fmt::format("{} has raised the alarm {}", owner, alarm),
                alarm == "NOSPACE" ? "Raise quota-backend-bytes with coxctl config apply, or "
                                     "follow coxctl runbook full-disk."
                                   : read_log(owner, "store") + " Then run coxctl alarm disarm.");
        }
    }

    void check_agreement() {
        Groups clusters, versions, hashes;
        std::set<std::int64_t> compactions;
        for (const MemberFacts& m : facts.members) {
            if (m.process) versions[member_version(*m.process)].push_back(m.name);
            if (m.status) clusters[m.status->cluster].push_back(m.name);
            if (!has_scan(m.hash, "the data of " + m.name)) continue;
            hashes[std::to_string(m.hash->hash)].push_back(m.name);
            compactions.insert(m.hash->compacted);
        }
        if (clusters.size() > 1)
            add(kError, Check::kCluster, "",
                "The members belong to different clusters: " + groups_text(clusters),
                "The old cluster stops when the new one reaches it. If both keep serving, run "
                "coxctl recover --keep-this-cluster on a node of the one that you want to keep.");
        else if (compactions.size() > 1)
            out.unfinished.emplace_back("the members' data, which is being compacted");
        else if (hashes.size() > 1)
            add(kError, Check::kHash, "",
                "The members' data has different hashes: " + groups_text(hashes),
                "On the node that differs, run coxctl snapshot save FILE and coxctl leave, and "
                "join it again.");
        if (versions.size() > 1)
            add(kWarning, Check::kVersion, "",
                "The members run different releases: " + groups_text(versions),
                "Finish the upgrade with coxctl upgrade.");
    }
};

// Its own cluster has no quorum, as far as this node can see.
void check_outsider(const Checks& checks) {
    const Facts& facts = checks.facts;
    diagnose_paths(checks);
    const auto& own = facts.own_server;
    // That it is merely stopped does not explain why the others do not respond.
    if (own && own->has_fault() && diagnose_own_server(checks)) return;
    std::string problem =
        "No member that responds to this node has a quorum, but a cluster serves at " +
        facts.live_cluster;
    if (!facts.members_error.empty()) problem += "; " + facts.members_error;
    if (facts.known_ports)
        for (const auto& [address, state] : *facts.known_ports)
            problem += fmt::format("; {}: {}", address, state);
    bool is_rejected = !state_like(facts.known_ports, kPortOpen).empty();
    for (const MemberFacts& m : facts.members) {
        if (!m.process.failed()) continue;
        problem += fmt::format("; {}: {}", m.name, m.process.error());
        is_rejected = is_rejected || (port_state(m.ports, m.client) == kPortOpen &&
                                      !m.process.failed(base::Code::kDeadlineExceeded));
    }
    std::string cure = "Run coxctl doctor on another node.";
    if (is_rejected)
        cure +=
            " If this node's keys were revoked, run coxctl leave --force here, and join it again.";
    checks.add(Checks::kError, Check::kCutOff, "", problem, cure);
    for (const MemberFacts& m : facts.members)
        if (m.process.failed() && !is_reachable(port_state(m.ports, m.client)) &&
            !(own && own->name == m.name))
            diagnose_silent(checks, m);
}

}  // namespace

bool MemberFacts::is_up() const {
    return process && member_repair(*process).empty() && !quorum.failed() &&
           !(status && status->leader == 0);
}

std::vector<MemberState> member_states(const Facts& facts) {
    std::vector<MemberState> out;
    for (const MemberFacts& m : facts.members) {
        // After a recovery, it responds for another cluster.
        const bool has_left =
            m.status && !facts.cluster.empty() && m.status->cluster != facts.cluster;
        out.push_back({.name = m.name,
                       .votes = !m.node.is_learner,
                       .is_up = m.is_up() && !has_left,
                       .is_leader = m.status && m.status->leader == m.node.id,
                       .is_ready = !m.ready.failed(),
                       .is_on_trial = m.report && m.report->trial.active,
                       .lacks_files = m.report && m.report->disk.lacks_data});
        for (const MemberFacts& other : facts.members)
            if (other.process && is_blocked(m, other.peer))
                out.back().unreachable.push_back(other.name);
    }
    return out;
}

std::string recovery_hazard(const Facts& facts, const std::string& name) {
    const auto own = std::ranges::find(facts.members, name, &MemberFacts::name);
    int voters = 0, usable = 0;
    std::string newer;
    for (const MemberFacts& m : facts.members) {
        if (own != facts.members.end() && own->status && m.status &&
            m.status->cluster == own->status->cluster && m.status->applied > own->status->applied)
            newer = m.name + " has more recent data. Recover from that node";
        if (m.node.is_learner) continue;
        ++voters;
        usable += int(runs_with_data(m) || (!m.process && m.name == name));
    }
    if (voters == 1 || 2 * usable <= voters) return newer;
    return "most members are running once this one is, so a recovery could split the cluster. "
           "Follow coxctl doctor, or permanently stop the others";
}

Diagnosis diagnose(const Facts& facts) {
    Diagnosis out;
    const Checks checks{facts, out};
    for (const std::string& line : facts.worker_problems)
        checks.add_worker_problem({"this host"}, line);
    if (facts.is_only_worker) return out;
    if (facts.members.empty() || !facts.lost_address.empty() || !facts.live_cluster.empty() ||
        !facts.clock_error.empty())
        out.skipped.emplace_back("the members");
    if (!facts.has_ready_api) out.skipped.emplace_back(kApiChecks);
    const auto add_host_change = [&](bool is_error) {
        checks.add(is_error, Check::kHostChange, "",
                   facts.host_change->command + " has not finished on this host",
                   facts.host_change->cure());
    };
    if (facts.on_etcd) {
        checks.add(Checks::kWarning, Check::kOnEtcd, "the cluster",
                   "This node still serves from etcd",
                   "Run coxctl migrate, or coxctl migrate rollback.");
    } else if (!facts.host_error.empty()) {
        checks.add(Checks::kError, Check::kHost, "", facts.host_error,
                   "Correct that, or run coxctl doctor on another control-plane node. For a local "
                   "cluster, run coxctl cluster status.");
    } else if (facts.host_change && facts.host_change->has_incomplete_files()) {
        add_host_change(Checks::kError);
    } else if (facts.successor) {
        checks.add(Checks::kError, Check::kReplaced, "",
                   "This node has stopped serving: " + facts.successor->text(),
                   facts.successor->cure());
    } else if (facts.own_server && facts.own_server->fatal_error == kNodeWasRemoved) {
        add_removal(checks);
    } else if (!facts.clock_error.empty()) {
        checks.add(Checks::kError, Check::kWrongClock, "",
                   "Members' certificates are invalid here, because " + facts.clock_error,
                   "Run timedatectl set-ntp true on each control-plane node.");
    } else if (!facts.lost_address.empty()) {
        checks.add(Checks::kError, Check::kAddress, "",
                   "This host no longer has its address " + facts.lost_address,
                   "Restore that address, or run coxctl start --address NEW here.");
    } else if (!facts.live_cluster.empty()) {
        check_outsider(checks);
    } else {
        MemberChecks{checks}.run();
        diagnose_api(checks);
        if (facts.host_change) add_host_change(Checks::kWarning);
    }
    std::ranges::stable_partition(out.findings, &Finding::is_error);
    return out;
}

}  // namespace tools
