#pragma once
// Finding: what one cause does to one workload in one run. Verdicts and cures are computed from
// these. JSON only carries them between processes, and into reports. Pure.

#include <boost/json/value.hpp>
#include <optional>
#include <vector>

#include "simulate/caveats.h"

namespace simulate {

// In place of a workload's ID.
inline constexpr const char* kControlPlaneId = "control plane";

// In the order of the report.
enum class Cause {
    kNotJudged,
    kControlPlane,
    kWebhook,
    kQuorum,
    kLocalVolume,
    kZonalVolume,
    kVolumeInUse,
    kNoRoom,
    kPdbBlocks,
    kProtected,
    kTerminating,
    kOneZone,
    kOneNode,
    kBelowFloor,
    kOnePod,
    kNoPdb,
    kOneReplica,
    kNoController,
    kUnschedulable,
    kConstraints,
    kPreempted,
    kNotCreated,
    kOther,
};

// What depends on a workload, the most important first.
enum class Effect { kControlPlane, kDns, kWebhook, kExposed, kService, kOther };

// The most serious first.
enum class Level { kFail, kInconclusive, kNote };

struct Finding {
    // Whether it affects the verdict.
    bool counts() const { return level != Level::kNote && !is_known; }
    // Less is more serious.
    auto rank() const {
        return std::tuple(!counts(), level, cause != Cause::kNotJudged, effect, down_seconds == 0,
                          recovers, fewest_ready > 0, -down_seconds, !blocks_drain);
    }
    json::object to_json() const;
    // `cause` is a Cause's name. Throws if it is unknown, or if a field is missing or invalid.
    static Finding from_json(const json::value& cause, const json::value& row);

    std::string workload;
    Cause cause = Cause::kOther;
    Effect effect = Effect::kOther;
    Level level = Level::kFail;
    bool is_known = false;       // the baseline has it
    std::optional<Doubt> doubt;  // that it rests on
    std::string group;           // the Service, PDB or workload that fell below its floor, or ""
    int floor = 1;
    int fewest_ready = 0;
    double down_seconds = 0;  // below the floor
    bool recovers = true;
    bool blocks_drain = false;
    bool loses_data = false;
    std::string detail;  // why it is a note or is not judged, or the error of a rejected request
};

// An element of a report's "causes", without workloads yet.
json::object cause_json(Cause cause);
// The "causes" of a run, and the reverse, which throws as Finding::from_json() does.
json::array causes_json(const std::vector<Finding>& findings);
std::vector<Finding> findings_in(const json::value& causes);

// The workloads and Services that a check has judged. Each workload has the Services in front of
// it.
using Judged = std::map<std::string, std::set<std::string>>;

// The findings and assumptions of an earlier check, which no longer affect the verdict, and its
// coverage, which must not shrink.
struct Baseline {
    // From the output of `check -o json`. Errors name the file. Blocking.
    static base::Result<Baseline> read(const std::string& file);
    // Whether it has that workload with that cause, and no milder. `trial` is the name of the
    // finding's trial if that began in the worst placement, and otherwise "".
    bool has(const Finding& finding, const std::string& trial) const;
    // Whether it has judged that workload, and no trial has taken it below a floor.
    bool kept_up(const std::string& workload) const;

    struct Entry {
        Finding finding;
        std::string trial;  // as for has()
    };
    std::multimap<std::string, Entry> findings;  // by workload
    std::set<std::pair<Doubt, std::string>> doubts;
    Judged judged;
    bool lacks_coverage = false;  // an earlier release has written it
};

}  // namespace simulate
