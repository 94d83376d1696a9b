#pragma once
// What the parts of diagnose() share. Pure.

#include <fmt/format.h>

#include "hosts/doctor/doctor.h"

namespace tools {

// What is skipped while no API server is ready.
inline constexpr const char* kApiChecks =
    "the API's endpoint and extensions, the controllers, the scheduler and the Nodes";

struct Checks {
    static constexpr bool kError = true, kWarning = false;

    const Facts& facts;
    Diagnosis& out;
    // What differs in the cures of a local cluster.
    std::string kubectl = "kubectl";
    std::string coxctl_flags;  // begins with a space
    std::string role_cure = read_log("each node", "supervisor");

    void add(bool is_error, Check check, std::string subject, const std::string& problem,
             std::string cure) const {
        out.findings.push_back(
            {is_error, check, std::move(subject), problem + ".", std::move(cure)});
    }

    // `line` is a worker's own report: the problem, and perhaps its cure in further sentences.
    void add_worker_problem(const std::vector<std::string>& nodes, const std::string& line) const {
        const std::size_t end = line.find(". ");
        add(kWarning, Check::kWorker, nodes.front(),
            fmt::format("On {}: {}", some_of(nodes), line.substr(0, end)),
            end == line.npos ? "Correct that there. The worker keeps trying."
                             : line.substr(end + 2));
    }

    // Its space, its inodes, and whether it is writable.
    void add_disk_faults(const std::string& name, const DiskReport& disk) const;

    // Adds each standing condition of a node, whatever its type.
    void add_conditions(const std::string& name, const base::ProcessStatus& process) const;

    // Whether the fact is known, with a finding if it was sought in vain.
    template <class T>
    bool has(const Fact<T>& fact, const std::string& what, Check check = Check::kUnchecked) const {
        if (fact.failed())
            add(kWarning, check, what, "Cannot check " + what + ": " + fact.error(),
                fact.failed(base::Code::kDeadlineExceeded)
                    ? "Run coxctl doctor" + coxctl_flags + " --timeout 60s."
                    : "Remove that cause, and run coxctl doctor" + coxctl_flags + " again.");
        return bool(fact);
    }

    // The same for a scan of all data. It is no fault that this takes long.
    template <class T>
    bool has_scan(const Fact<T>& fact, const std::string& what) const {
        if (!fact.failed(base::Code::kDeadlineExceeded)) return has(fact, what);
        out.unfinished.push_back(what);
        return false;
    }

    static std::string some_of(const std::vector<std::string>& names) {
        return names.front() +
               (names.size() > 1 ? fmt::format(" and {} more", names.size() - 1) : "");
    }

    static std::string groups_text(const Groups& groups) {
        std::vector<std::string> parts;
        for (const auto& [value, names] : groups)
            parts.push_back(fmt::format("{} on {}", value, fmt::join(names, ", ")));
        return fmt::format("{}", fmt::join(parts, "; "));
    }

    static std::string read_log(const std::string& name, std::string_view word) {
        return fmt::format("Run journalctl -u coxswain -g {} on {}.", word, name);
    }
};

// Lost packets, and addresses that several hosts use.
void diagnose_paths(const Checks& checks);
// The cure for the packets that it finds lost, or "".
std::string cure_for_paths(const Facts& facts);
// The other members' connections to one that responds.
void diagnose_links_to(const Checks& checks, const MemberFacts& to);
// A member that does not respond.
void diagnose_silent(const Checks& checks, const MemberFacts& m);
// Returns whether this host shows why its server does not respond.
bool diagnose_own_server(const Checks& checks);
// The Nodes and their events.
void diagnose_nodes(const Checks& checks);
// Disks, clocks, certificates, settings, backups and the VIP's service.
void diagnose_hosts(const Checks& checks);
// What clients see. It takes the earlier findings into account.
void diagnose_api(const Checks& checks);

}  // namespace tools
