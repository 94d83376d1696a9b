// The checks of the paths between the members, and of the members that do not respond. Each cause
// that they name rests on a probe, and on another one that has succeeded for comparison.

#include <set>

#include "hosts/doctor/checks.h"
#include "hosts/doctor/reachability.h"
#include "hosts/system/firewall_rules.h"

namespace tools {

namespace {

// Each as "from a to b".
std::set<std::string> paths_in_state(const Facts& facts, std::string_view state) {
    std::set<std::string> out;
    const auto look = [&](const std::string& from, const Fact<TextByName>& probes) {
        for (const MemberFacts& to : facts.members)
            // Not HAProxy's peer port, whose short accept queue drops connections.
            for (const auto& address : {to.peer, to.client, to.api, to.proxy})
                if (port_state(probes, address) == state)
                    out.insert(fmt::format("from {} to {}", from, to.name));
    };
    for (const MemberFacts& m : facts.members) {
        look(m.name, m.links);
        look("this host", m.ports);
    }
    return out;
}

std::string port_in(const std::string& address) {
    return address.substr(address.rfind(':') + 1);
}

// A sentence for the end of a cure, or "".
std::string own_rules_about(const Facts& facts, const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    const std::string rules = rules_about(facts.firewall, {port_in(address), host});
    return rules.empty() ? "" : " This host has these rules that drop packets: " + rules + ".";
}

std::string ports_text(const Fact<TextByName>& probes) {
    Groups ports;
    if (probes)
        for (const auto& [address, state] : *probes)
            if (!address.empty()) ports[state].push_back(port_in(address));
    return Checks::groups_text(ports);
}

std::string cure_for_running(const Facts& facts, const MemberFacts& m) {
    const std::string ask_it = fmt::format("Run coxctl doctor on {}.", m.name);
    if (port_state(m.ports, m.client) == kPortClosed)
        return fmt::format(
            "Run coxctl start on {}. If this finding remains, run coxctl doctor there.", m.name);
    if (!is_reachable(port_state(m.ports, m.client)))
        return fmt::format("It is running. Allow TCP to {} from this host.{}", m.client,
                           own_rules_about(facts, m.client));
    if (m.process.cause().rejected_certificate) return "It is running, but TLS fails. " + ask_it;
    if (!state_like(m.ports, kPortSmallOnly).empty()) return kMtuCure;
    if (!paths_in_state(facts, kPortLossy).empty()) return kLossCure;
    if (facts.own_server && facts.own_server->name == m.name)
        return fmt::format("Run coxctl restart on {}.", m.name);
    return "Its host accepts connections. " + ask_it;
}

std::string cure_for_silent(const Facts& facts, const MemberFacts& m) {
    for (const MemberFacts& other : facts.members) {
        if (is_reachable(port_state(m.ports, m.client)) ||
            !is_reachable(port_state(other.links, m.client)))
            continue;
        if (is_running(m))
            return fmt::format("{} reaches that port. Allow TCP to {} from this host.{}",
                               other.name, m.client, own_rules_about(facts, m.client));
        return fmt::format("{} reaches it, but this host does not. {}{}", other.name, kRouteCure,
                           own_rules_about(facts, m.client));
    }
    if (is_running(m)) return cure_for_running(facts, m);
    if (is_stopped(m))
        return fmt::format(
            "Run coxctl start on {}. If this finding remains, run coxctl doctor there.", m.name);
    return fmt::format(
        "Start the host {0}, or repair the network to it. If its address has changed, run coxctl "
        "start --address NEW there. If it is lost, run coxctl token create {1}--replace {0}.{2}",
        m.name, m.node.is_arbiter ? "--arbiter " : "", own_rules_about(facts, m.client));
}

// An API server that waits for a quorum does not listen yet. HAProxy has its own check.
bool may_be_closed(const MemberFacts& to, const std::string& address) {
    if (to.health)
        return (to.health->listening + " ").find("TCP/" + port_in(address) + " ") ==
               std::string::npos;
    return address == to.balancer || (!to.ready && (address == to.api || address == to.proxy));
}

void check_address_claims(const Checks& checks) {
    for (const auto& [ip, claimants] : checks.facts.claims)
        if (claimants.size() > 1)
            checks.add(Checks::kError, Check::kLink, ip,
                       fmt::format("Several hosts respond to ARP for the address {}: {}", ip,
                                   fmt::join(claimants, ", ")),
                       "Remove that address from the host that should not have it.");
}

}  // namespace

std::string cure_for_paths(const Facts& facts) {
    if (!paths_in_state(facts, kPortSmallOnly).empty()) return kMtuCure;
    return paths_in_state(facts, kPortLossy).empty() ? "" : kLossCure;
}

void diagnose_paths(const Checks& checks) {
    check_address_claims(checks);
    if (const auto lossy = paths_in_state(checks.facts, kPortLossy); !lossy.empty())
        checks.add(Checks::kWarning, Check::kLoss, "",
                   fmt::format("The network loses packets {}", fmt::join(lossy, ", ")), kLossCure);
    if (const auto narrow = paths_in_state(checks.facts, kPortSmallOnly); !narrow.empty())
        checks.add(Checks::kError, Check::kLoss, "mtu",
                   fmt::format("Small packets arrive, but those of the full MTU are lost {}",
                               fmt::join(narrow, ", ")),
                   kMtuCure);
}

bool diagnose_own_server(const Checks& checks) {
    if (!checks.facts.own_server) return false;
    const OwnServer& own = *checks.facts.own_server;
    const std::string start = fmt::format("run coxctl start on {}.", own.name);
    const auto add = [&](const std::string& problem, const std::string& cure) {
        checks.add(Checks::kError, Check::kMember, own.name,
                   own.name + " does not respond: " + problem, cure);
        return true;
    };
    checks.add_disk_faults(own.name, own.disk);
    if (!own.fatal_error.empty())
        return add("its server has exited: " + own.fatal_error, "Correct that error, and " + start);
    if (!own.config_error.empty())
        return add("its server cannot start: " + own.config_error,
                   "Correct that error, and " + start);
    if (!own.port_conflict.empty())
        return add("its server is not running, and " + own.port_conflict,
                   "Stop that program, and " + start);
    if (!own.runs)
        return add("its server is not running", fmt::format("Run coxctl start on {}.", own.name));
    return !own.trouble.empty() &&
           add("its server " + own.trouble, fmt::format("Run coxctl restart on {}.", own.name));
}

void diagnose_silent(const Checks& checks, const MemberFacts& m) {
    const Facts& facts = checks.facts;
    if (facts.own_server && facts.own_server->name == m.name && diagnose_own_server(checks)) return;
    if (m.node.client_url.empty())
        return checks.add(
            Checks::kError, Check::kMember, m.name,
            fmt::format("The member at {} was added, but has never started", m.node.peer_url),
            fmt::format("Run coxctl start there, or coxctl member remove {} here. Ignore this "
                        "while that host is joining.",
                        m.name));
    if (const std::string state = state_like(m.ports, kPortUnresolved); !state.empty())
        return checks.add(!m.node.is_learner, Check::kMember, m.name,
                          fmt::format("{} does not respond: this host {}", m.name, state),
                          name_cure("this host"));
    std::string problem = m.name + " does not respond: " + m.process.error();
    if (m.ports && !is_stopped(m)) problem += " (ports: " + ports_text(m.ports) + ")";
    checks.add(!m.node.is_learner, Check::kMember, m.name, problem, cure_for_silent(facts, m));
}

void diagnose_links_to(const Checks& checks, const MemberFacts& to) {
    const Facts& facts = checks.facts;
    checks.has(to.links, "the connections from " + to.name);
    for (const MemberFacts& from : facts.members)
        if (const std::string state = port_state(from.links, to.peer); is_cut_off(from, to))
            checks.add(!to.node.is_learner, Check::kLink, to.peer,
                       fmt::format("{} reaches none of {}'s ports, such as {}: {}", from.name,
                                   to.name, to.peer, state),
                       state.starts_with(kPortUnresolved) ? name_cure(from.name) : kRouteCure);
    for (const std::string& address : {to.peer, to.client, to.api, to.proxy, to.balancer}) {
        Groups errors;
        for (const MemberFacts& from : facts.members)
            if (is_blocked(from, address) && !is_cut_off(from, to) &&
                !(from.links->at(address) == kPortClosed && may_be_closed(to, address)))
                errors[from.links->at(address)].push_back(from.name);
        if (errors.empty()) continue;
        const auto& [state, sources] = *errors.begin();
        checks.add(address == to.peer && !to.node.is_learner, Check::kLink, address,
                   fmt::format("{} is unreachable at {}, although its other ports respond: {}",
                               to.name, address, Checks::groups_text(errors)),
                   state.starts_with(kPortUnresolved)
                       ? name_cure(sources.front())
                       : fmt::format("Allow TCP to {} from all control-plane nodes.{}", address,
                                     own_rules_about(facts, address)));
    }
}

}  // namespace tools
