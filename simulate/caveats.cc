#include "simulate/caveats.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <boost/json/value.hpp>
#include <vector>

namespace simulate {
namespace {

struct DoubtText {
    Doubt doubt;
    const char* name;
    const char* why;
};
constexpr DoubtText kDoubts[] = {
    {Doubt::kUnreadable, "unreadable", "These could not be read, and are assumed not to matter"},
    {Doubt::kNamespaces, "namespaces", "Namespaces that the input lacks are assumed to be empty"},
    {Doubt::kNodes, "nodes",
     "The input has no Nodes, so their sizes, zones and taints are unknown"},
    {Doubt::kVolumes, "volumes",
     "The input lacks the volumes of these PVCs, so they are assumed to attach to any node"},
    {Doubt::kPdbs, "pdbs", "The input does not list PDBs, so none is assumed for"},
    {Doubt::kTiming, "timing",
     "No PDB protects these in the drain, so their replacements are assumed to start in time"},
    {Doubt::kOwners, "owners",
     "The input lacks these, so their pods are replaced by copies, and new nodes get none"},
    {Doubt::kOperators, "operators",
     "The operators of these do not run, and are assumed to replace each pod with a copy"},
    {Doubt::kSchedulers, "schedulers", "Other schedulers and scheduler extenders do not run"},
    {Doubt::kUnhealthy, "unhealthy",
     "Only some pods of these are failing, so their replacements are assumed to be healthy"},
    {Doubt::kDrift, "drift", "These were not steady before the first step"},
    {Doubt::kMetrics, "metrics",
     "These HPAs lack a metric or a request, so they cannot follow the load"},
    {Doubt::kEtcd, "etcd",
     "The input does not show where etcd runs, so it is assumed to survive the loss of"},
    {Doubt::kQuorum, "quorum",
     "These have no minAvailable objective, and are assumed to need a quorum"},
    {Doubt::kWebhooks, "webhooks",
     "The matchConditions of a webhook are assumed to match the pods of"},
    {Doubt::kAutoscaler, "autoscaler",
     "The input lacks the autoscaler's settings, so it is assumed to do nothing for"},
    {Doubt::kCustomWorkloads, "custom-workloads",
     "Operators own or scale the pods of these, but do not run, so they are assumed not to matter"},
    {Doubt::kCoverage, "coverage",
     "These manifests have no serving pod to judge, and are assumed not to matter"},
    {Doubt::kRemoved, "removed",
     "The baseline judged these, but they are gone, and are assumed to be no longer needed"},
};

}  // namespace

base::Result<Doubt> parse_doubt(const std::string& name) {
    std::vector<std::string_view> names;
    for (const DoubtText& text : kDoubts) {
        if (name == text.name) return text.doubt;
        names.emplace_back(text.name);
    }
    return base::invalid_argument(
        fmt::format("unknown assumption \"{}\"; use {}", name, fmt::join(names, ", ")));
}

bool is_about_coverage(Doubt doubt) {
    return doubt == Doubt::kCustomWorkloads || doubt == Doubt::kCoverage ||
           doubt == Doubt::kRemoved;
}

const char* doubt_name(Doubt doubt) {
    return std::ranges::find(kDoubts, doubt, &DoubtText::doubt)->name;
}

void Caveats::note(const std::string& why, std::string name) {
    notes_[why].insert(std::move(name));
}

void Caveats::doubt(Doubt doubt, std::string name, std::string workload) {
    doubts_[doubt].emplace(std::move(name), std::move(workload));
}

void Caveats::merge(const Caveats& other) {
    for (const auto& [why, names] : other.notes_)
        notes_[why].insert(names.begin(), names.end());
    for (const auto& [doubt, subjects] : other.doubts_)
        doubts_[doubt].insert(subjects.begin(), subjects.end());
}

std::set<Doubt> Caveats::doubts_about(const std::string& workload) const {
    std::set<Doubt> out;
    for (const auto& [doubt, subjects] : doubts_)
        for (const auto& [name, about] : subjects)
            if (name == workload || about == workload) out.insert(doubt);
    return out;
}

bool Caveats::any(const Counts& counts) const {
    for (const auto& [doubt, subjects] : doubts_)
        for (const auto& [name, workload] : subjects)
            if (counts(doubt, name, workload)) return true;
    return false;
}

json::array Caveats::report(const Counts& counts) const {
    const auto list = [](const auto& names) { return json::array(names.begin(), names.end()); };
    json::array out;
    for (const DoubtText& text : kDoubts) {
        if (!doubts_.contains(text.doubt)) continue;
        std::set<std::string> names;
        std::set<std::string> decisive;
        for (const auto& [name, workload] : doubts_.at(text.doubt)) {
            names.insert(name);
            if (counts(text.doubt, name, workload)) decisive.insert(name);
        }
        out.push_back({{"why", text.why},
                       {"names", list(names)},
                       {"assumption", text.name},
                       {"decisive", list(decisive)}});
    }
    for (const auto& [why, names] : notes_)
        out.push_back({{"why", why}, {"names", list(names)}});
    return out;
}

}  // namespace simulate
