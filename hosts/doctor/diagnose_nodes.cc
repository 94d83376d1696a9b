// The checks of the Nodes: what their kubelets and workers report, and whether they are reachable.

#include "base/counted.h"
#include "hosts/doctor/checks.h"
#include "hosts/doctor/reachability.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

constexpr std::size_t kMaxNodeFindings = 5;  // of one kind

struct NodeChecks : Checks {
    const Kubelets& kubelets;

    void run() const {
        for (const auto& [line, nodes] : kubelets.problems)
            add_worker_problem(nodes, line);
        check_readiness();
        for (const auto& [condition, nodes] : kubelets.conditions)
            add(kWarning, Check::kNodes, nodes.front(),
                fmt::format("The Node {} has the condition {}", some_of(nodes), condition),
                describe(nodes.front()));
        if (kubelets.cordoned > 0 && kubelets.cordoned == kubelets.ready.size())
            add(kWarning, Check::kNodes, "cordoned",
                "All ready Nodes are cordoned, so new pods stay Pending",
                "Run " + kubectl + " uncordon " + shell_word(kubelets.ready.front()) + ".");
        check_connections();
        check_versions();
    }

    std::string describe(const std::string& node) const {
        return "Run " + kubectl + " describe node " + shell_word(node) + ".";
    }

    // The members, by what they see at that address.
    Groups states_of(const std::string& address) const {
        Groups out;
        for (const MemberFacts& m : facts.members)
            if (const std::string state = port_state(m.kubelet_links, address); !state.empty())
                out[state].push_back(m.name);
        return out;
    }

    WorkerPorts ports_of(const std::string& node) const {
        return kubelets.ports.contains(node) ? kubelets.ports.at(node) : WorkerPorts();
    }

    static bool any_state(const Groups& states, bool (*test)(const std::string&)) {
        return std::ranges::any_of(states, [&](auto& entry) { return test(entry.first); });
    }

    // What the probes add about a Node whose kubelet is silent, or "".
    std::string probe_of_silent(const std::string& node) const {
        const WorkerPorts ports = ports_of(node);
        const Groups states = states_of(ports.kubelet);
        if (states.empty()) return "";
        if (states.contains(kPortSmallOnly)) return "packets of the full MTU do not reach it";
        if (any_state(states, is_reachable)) return "it accepts connections";
        if (any_state(states, has_responded)) return "its host responds, but refuses its port";
        if (any_state(states_of(ports.control), has_responded))
            return "its host responds, but not at its port";
        return "its host does not respond: " + states.begin()->first;
    }

    std::string cure_for_unready(const std::string& node) const {
        if (!kubelets.ports.contains(node)) return describe(node);
        const WorkerPorts& ports = kubelets.ports.at(node);
        if (kubelets.reasons.contains(node) || any_state(states_of(ports.kubelet), has_responded) ||
            any_state(states_of(ports.control), has_responded))
            return fmt::format("Run coxctl doctor on {}.", node);
        return fmt::format("Start the host {}, or run coxctl doctor there.", node);
    }

    void check_readiness() const {
        Groups by_evidence;
        for (const std::string& node : kubelets.not_ready) {
            if (kubelets.reasons.contains(node)) {
                by_evidence["the kubelet reports: " + kubelets.reasons.at(node)].push_back(node);
                continue;
            }
            const std::string probe = probe_of_silent(node);
            by_evidence["the kubelet has stopped posting its status" +
                        (probe.empty() ? "" : ", and " + probe)]
                .push_back(node);
        }
        const std::size_t all = kubelets.not_ready.size() + kubelets.ready.size();
        for (std::size_t shown = 0; const auto& [evidence, nodes] : by_evidence) {
            if (++shown > kMaxNodeFindings) break;
            add(kubelets.ready.empty(), Check::kNodes, "",
                fmt::format("{} of {} {} not ready, such as {}: {}", nodes.size(),
                            base::counted(all, "Node"), nodes.size() == 1 ? "is" : "are",
                            nodes.front(), evidence),
                cure_for_unready(nodes.front()));
        }
    }

    std::string cure_for_connection(const std::string& node, const Groups& failures) const {
        const WorkerPorts ports = ports_of(node);
        if (failures.contains(kPortSmallOnly)) return kMtuCure;
        if (failures.contains(kPortLossy)) return kLossCure;
        if (!failures.empty() && !failures.contains(kPortClosed)) {
            const std::string& from = failures.begin()->second.front();
            const auto member = std::ranges::find(facts.members, from, &MemberFacts::name);
            if (has_responded(port_state(member->kubelet_links, ports.control)))
                return fmt::format(
                    "Another port of that host responds. Allow TCP to {} from all control-plane "
                    "nodes.",
                    ports.kubelet);
            return fmt::format(
                "No port of that host responds to {}. Start the host {}, or repair "
                "the network to it.",
                from, node);
        }
        return ports.kubelet.empty() ? describe(node)
                                     : fmt::format("Run coxctl doctor on {}.", node);
    }

    void check_connections() const {
        if (!has(facts.kubelet_errors, "the connections to the kubelets")) return;
        const TextByName& errors = *facts.kubelet_errors;
        if (errors.size() < kubelets.ready.size())
            out.skipped.push_back(
                fmt::format("the connections to {}",
                            base::counted(kubelets.ready.size() - errors.size(), "kubelet")));
        for (std::size_t shown = 0; const auto& [node, error] : errors) {
            const std::string address = ports_of(node).kubelet;
            Groups failures = states_of(address);
            failures.erase(kPortOpen);
            if ((error.empty() && failures.empty()) || ++shown > kMaxNodeFindings) continue;
            // The probe of the port is more exact than the API server's error.
            add(kWarning, Check::kNodes, node,
                fmt::format(
                    "kubectl logs and exec {}fail on {}: {}", error.empty() ? "can " : "", node,
                    failures.empty()
                        ? error
                        : fmt::format("its kubelet's port {}: {}", address, groups_text(failures))),
                cure_for_connection(node, failures));
        }
    }

    void check_versions() const {
        const auto release = api::parse_release(facts.kubernetes);
        if (!release) return;  // the check of config.yaml reports it
        const int ours = release->minor;
        for (const auto& [version, nodes] : kubelets.by_version)
            if (const int minor = api::release_of_version(version).value_or(api::Release()).minor;
                minor > 0 && (minor > ours || minor < ours - api::kMaxKubeletSkew))
                add(kWarning, Check::kKubelet, version,
                    fmt::format("The unsupported kubelet {:?} runs on {} of the Nodes, such as {}",
                                version, nodes.size(), nodes.front()),
                    fmt::format("Install a kubelet from 1.{} to 1.{}; {} get nodes shows the "
                                "versions.",
                                ours - api::kMaxKubeletSkew, ours, kubectl));
    }
};

void check_events(const Checks& checks, const std::vector<NodeEvent>& events) {
    for (const NodeEvent& event : events) {
        const std::size_t slash = event.pod.find('/');
        const std::string object =
            event.pod.empty() ? "node " + shell_word(event.node)
                              : fmt::format("pod -n {} {}", shell_word(event.pod.substr(0, slash)),
                                            shell_word(event.pod.substr(slash + 1)));
        checks.add(
            Checks::kWarning, Check::kNodes, event.node + " " + event.reason,
            fmt::format("{} had the event {} at {}: {}",
                        event.pod.empty() ? "The Node " + event.node
                                          : fmt::format("On {}, the pod {}", event.node, event.pod),
                        event.reason, event.time, event.message),
            fmt::format("Correct that. {} describe {} shows all its events.", checks.kubectl,
                        object));
    }
}

}  // namespace

void diagnose_nodes(const Checks& checks) {
    const Facts& facts = checks.facts;
    if (checks.has(facts.kubelets, "the kubelets")) NodeChecks{checks, *facts.kubelets}.run();
    if (checks.has(facts.events, "the events")) check_events(checks, *facts.events);
}

}  // namespace tools
