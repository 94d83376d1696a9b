#include "simulate/model/finding.h"

#include <algorithm>
#include <stdexcept>

#include "api/codec/json.h"
#include "base/file.h"
#include "simulate/input/input.h"

namespace simulate {
namespace {

struct CauseText {
    Cause cause;
    const char* name;
    const char* title;
};
constexpr CauseText kCauses[] = {
    {Cause::kNotJudged, "not-judged", "It served in the baseline, and now has no serving pod"},
    {Cause::kControlPlane, "control-plane", "The control plane loses its quorum"},
    {Cause::kWebhook, "webhook", "A fail-closed webhook without ready pods rejects requests"},
    {Cause::kQuorum, "quorum", "One failure takes the quorum"},
    {Cause::kLocalVolume, "local-volume", "A local volume ties the pod to its node"},
    {Cause::kZonalVolume, "zonal-volume", "A zonal volume ties the pod to its zone"},
    {Cause::kVolumeInUse, "volume-in-use", "Its ReadWriteOnce volume is attached to another node"},
    {Cause::kNoRoom, "no-room", "The other nodes have no room"},
    {Cause::kPdbBlocks, "pdb-blocks", "A PDB blocks the drain"},
    {Cause::kProtected, "do-not-disrupt", "An annotation blocks the replacement of its node"},
    {Cause::kTerminating, "terminating", "An evicted pod does not terminate"},
    {Cause::kOneZone, "one-zone", "All ready replicas are in one zone"},
    {Cause::kOneNode, "one-node", "All ready replicas are on one node"},
    {Cause::kBelowFloor, "below-floor", "One failure takes too many replicas"},
    {Cause::kOnePod, "one-pod", "Clients depend on one particular replica"},
    {Cause::kNoPdb, "no-pdb", "No PDB keeps enough replicas ready during the drain"},
    {Cause::kOneReplica, "one-replica", "There is only one replica"},
    {Cause::kNoController, "no-controller", "No controller replaces the pod"},
    {Cause::kUnschedulable, "unschedulable", "A pod fits on no node even before a failure"},
    {Cause::kConstraints, "constraints", "Scheduling constraints exclude all other nodes"},
    {Cause::kPreempted, "preempted", "Pods of a higher priority preempt all replicas"},
    {Cause::kNotCreated, "not-created", "Its controller does not create all pods"},
    {Cause::kOther, "other", "Its pods are all removed, or do not become ready"},
};

constexpr const char* kEffectNames[] = {"control-plane", "dns",     "webhook",
                                        "exposed",       "service", "other"};
constexpr const char* kLevelNames[] = {"fail", "inconclusive", "note"};

template <class Table, class Name = std::identity>
std::ptrdiff_t index_named(const json::value& name, const Table& table, Name name_in = {}) {
    const auto* found = std::ranges::find(table, std::string_view(name.as_string()), name_in);
    if (found == std::end(table)) throw std::invalid_argument("unknown name");
    return found - table;
}

Doubt doubt_named(const json::value& name) {
    const auto doubt = parse_doubt(std::string(name.as_string()));
    if (!doubt) throw std::invalid_argument(doubt.error().message);
    return *doubt;
}

// The scheduler may choose any of these for the same manifests.
Cause ignoring_placement(Cause cause) {
    return cause == Cause::kOneNode ? Cause::kOneZone : cause;
}

// "pool", "zone" or "node".
std::string kind_of_trial(const std::string& name) {
    return name.substr(0, name.find(' '));
}

// Whether `finding` is what remains of `old` after replicas were added. A single replica without
// clients is only a note.
bool improves_on(const Finding& old, const Finding& finding) {
    return old.cause == Cause::kOneReplica &&
           (ignoring_placement(finding.cause) == Cause::kOneZone ||
            finding.cause == Cause::kNoPdb) &&
           (old.level <= finding.level || finding.effect == Effect::kOther);
}

}  // namespace

json::object Finding::to_json() const {
    return {{"name", workload},
            {"effect", kEffectNames[static_cast<int>(effect)]},
            {"level", kLevelNames[static_cast<int>(level)]},
            {"known", is_known},
            {"assumption", doubt ? json::value(doubt_name(*doubt)) : nullptr},
            {"group", group},
            {"floor", floor},
            {"fewestReady", fewest_ready},
            {"downSeconds", down_seconds},
            {"recovers", recovers},
            {"blocksDrain", blocks_drain},
            {"losesData", loses_data},
            {"detail", detail}};
}

Finding Finding::from_json(const json::value& cause, const json::value& row) {
    Finding out{.workload = std::string(row.at("name").as_string()),
                .cause = kCauses[index_named(cause, kCauses, &CauseText::name)].cause,
                .down_seconds = row.at("downSeconds").to_number<double>(),
                .recovers = row.at("recovers").as_bool(),
                .blocks_drain = row.at("blocksDrain").as_bool()};
    // Earlier releases wrote only those fields.
    if (!row.as_object().contains("level")) return out;
    out.effect = static_cast<Effect>(index_named(row.at("effect"), kEffectNames));
    out.level = static_cast<Level>(index_named(row.at("level"), kLevelNames));
    out.is_known = row.at("known").as_bool();
    if (!row.at("assumption").is_null()) out.doubt = doubt_named(row.at("assumption"));
    out.group = std::string(row.at("group").as_string());
    out.floor = row.at("floor").to_number<int>();
    out.fewest_ready = row.at("fewestReady").to_number<int>();
    out.loses_data = row.at("losesData").as_bool();
    out.detail = std::string(row.at("detail").as_string());
    return out;
}

json::object cause_json(Cause cause) {
    const CauseText& text = *std::ranges::find(kCauses, cause, &CauseText::cause);
    return {{"cause", text.name}, {"title", text.title}, {"workloads", json::array()}};
}

json::array causes_json(const std::vector<Finding>& findings) {
    std::map<Cause, json::array> rows;
    for (const Finding& finding : findings)
        rows[finding.cause].push_back(finding.to_json());
    json::array out;
    for (auto& [cause, list] : rows)
        out.emplace_back(cause_json(cause)).at("workloads") = std::move(list);
    return out;
}

std::vector<Finding> findings_in(const json::value& causes) {
    std::vector<Finding> out;
    for (const auto& group : causes.as_array())
        for (const auto& row : group.at("workloads").as_array())
            out.push_back(Finding::from_json(group.at("cause"), row));
    return out;
}

base::Result<Baseline> Baseline::read(const std::string& file) {
    TRY(const std::string text, base::read_file(file));
    const json::value report = api::parse_json(text).value_or(nullptr);
    Baseline out;
    try {
        for (const auto& run : report.at("runs").as_array())
            for (const Finding& finding : findings_in(run.at("causes"))) {
                const bool is_worst = api::string_at(run, "/scenario/placement") == "worst";
                out.findings.emplace(finding.workload,
                                     Entry{finding, is_worst ? api::string_at(run, "/name") : ""});
                // A drain has already taken it down, so a slow start would be no worse.
                if (finding.cause == Cause::kOneReplica || finding.cause == Cause::kNoPdb)
                    out.doubts.emplace(Doubt::kTiming, finding.workload);
            }
        for (const auto& row : report.at("check").at("leftOut").as_array())
            if (const auto* assumption = row.as_object().if_contains("assumption"))
                for (const auto& name : row.at("names").as_array())
                    out.doubts.emplace(doubt_named(*assumption), name.as_string());
        boost::system::error_code ec;
        const auto* judged = report.find_pointer("/check/coverage/judged", ec);
        out.lacks_coverage = judged == nullptr;
        if (judged != nullptr)
            for (const auto& row : judged->as_array()) {
                auto& services = out.judged[std::string(row.at("name").as_string())];
                for (const auto& name : row.at("services").as_array())
                    services.emplace(name.as_string());
            }
    } catch (const std::exception&) {
        return base::invalid_argument(file + " is not a report of coxswain simulate check -o json");
    }
    return out;
}

bool Baseline::has(const Finding& finding, const std::string& trial) const {
    const auto [first, last] = findings.equal_range(finding.workload);
    return std::any_of(first, last, [&](const auto& entry) {
        const auto& [old, old_trial] = entry.second;
        // In the worst placement, it is no chance whether a node suffices for an outage.
        if (finding.down_seconds > 0 && !trial.empty() && !old_trial.empty() &&
            kind_of_trial(trial) != kind_of_trial(old_trial))
            return false;
        const bool is_same = ignoring_placement(old.cause) == ignoring_placement(finding.cause) &&
                             old.level <= finding.level;
        return (is_same || improves_on(old, finding)) && (finding.recovers || !old.recovers) &&
               (old.blocks_drain || !finding.blocks_drain) &&
               (old.down_seconds > 0 || finding.down_seconds == 0);
    });
}

bool Baseline::kept_up(const std::string& workload) const {
    const auto [first, last] = findings.equal_range(workload);
    return judged.contains(workload) && std::none_of(first, last, [](const auto& entry) {
               return entry.second.finding.down_seconds > 0;
           });
}

}  // namespace simulate
