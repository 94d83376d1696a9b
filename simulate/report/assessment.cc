#include "simulate/report/assessment.h"

#include <algorithm>

#include "simulate/model/traits.h"

namespace simulate {
namespace {

using Basis = PodGroup::Basis;

// Judges an incident as the clients of one group see it.
class View {
  public:
    // Without a `breach`, the group is the workload, and its floor is one pod.
    View(const Incident& incident, const Floors::Record* breach, const Scenario& setup)
        : incident_(incident), breach_(breach), setup_(setup) {
        base_.workload = incident.workload;
        base_.down_seconds = incident.down_seconds;
        base_.recovers = incident.went_down ? !incident.is_down : !incident.is_short;
        base_.blocks_drain = incident.blocks_drain;
        base_.loses_data = incident.went_down && !incident.is_down && incident.pod != nullptr &&
                           !incident.is_of_platform && !local_data(*incident.pod).empty();
        if (incident.workload == kControlPlaneId) base_.effect = Effect::kControlPlane;
        for (const auto* record : incident.groups)
            base_.effect = std::min(base_.effect, record->group->effect);
        if (breach == nullptr) return;
        base_.group = breach->group->name;
        base_.floor = breach->group->floor;
        base_.fewest_ready = breach->fewest;
        base_.down_seconds = breach->seconds_below();
        base_.recovers = breach->recovers();
    }

    std::vector<Finding> findings() const {
        std::set<Cause> losses = incident_.losses;
        std::set<Cause> waits = incident_.waits;
        if (breach_ != nullptr && !incident_.went_down)
            losses = {breach_->group->is_partial && breach_->cause == Cause::kOneReplica
                          ? Cause::kOnePod
                          : breach_->cause};
        const auto is_volume = [](Cause c) {
            return c == Cause::kLocalVolume || c == Cause::kZonalVolume;
        };
        // With a survivor, only a part of the zone has failed.
        if (!incident_.went_down && base_.fewest_ready > 0 && losses.contains(Cause::kOneZone))
            losses = {Cause::kBelowFloor};
        if (losses.contains(Cause::kBelowFloor) && has_quorum()) losses = {Cause::kQuorum};
        if (losses.contains(Cause::kQuorum) || losses.contains(Cause::kOnePod))
            std::erase_if(waits, is_volume);
        if (std::ranges::any_of(waits, is_volume)) losses.clear();
        if (waits.contains(Cause::kNoRoom)) {
            losses.erase(Cause::kPreempted);
            waits.erase(Cause::kConstraints);
        }
        if (losses.empty() && waits.empty()) waits = {Cause::kOther};
        // What keeps it from recovering is then a finding of its own.
        const bool is_excused = base_.recovers || incident_.lacks_control_plane;
        std::vector<Finding> out;
        out.reserve(losses.size() + waits.size());
        for (const Cause cause : losses)
            out.push_back(finding(cause, is_excused || !waits.empty(), false));
        for (const Cause cause : waits)
            out.push_back(
                finding(cause, is_excused && !incident_.is_short, incident_.blocks_drain));
        return out;
    }

  private:
    template <class Predicate>
    bool any_group(Predicate predicate) const {
        return std::ranges::any_of(incident_.groups,
                                   [&](const auto* one) { return predicate(*one->group); });
    }

    bool has_quorum() const {
        return std::ranges::any_of(incident_.groups, [](const Floors::Record* one) {
            return one->group->basis == Basis::kQuorum && !one->blamed.empty();
        });
    }

    Finding finding(Cause cause, bool recovers, bool blocks) const {
        Finding out = base_;
        out.cause = cause;
        out.detail = !setup_.objectives.covers(out.workload) ? "outside --namespace"
                     : incident_.objective.is_ignored        ? "ignored by an objective"
                     : blocks || !incident_.has_served       ? ""
                                                             : excuse(recovers);
        if (!out.detail.empty()) return out.level = Level::kNote, out;
        if (cause == Cause::kWebhook || cause == Cause::kNotCreated)
            out.detail = incident_.rejection;
        for (const Doubt doubt : doubts(cause))
            if (!setup_.assumed.contains(doubt)) out.doubt = doubt;
        if (out.doubt) out.level = Level::kInconclusive;
        out.is_known = setup_.baseline.has(out, incident_.trial);
        return out;
    }

    // Why it is only a note, or "".
    const char* excuse(bool recovers) const {
        auto limit = incident_.objective.max_downtime;
        if (breach_ != nullptr && breach_->group->max_downtime)
            limit = breach_->group->max_downtime;
        if (recovers && base_.recovers && base_.down_seconds > 0 &&
            base_.down_seconds <= to_seconds(limit.value_or(setup_.objectives.tolerated_downtime)))
            return "within the tolerated downtime";
        const bool has_floor =
            any_group([](const auto& g) { return g.basis == Basis::kObjective; });
        if (breach_ == nullptr && has_floor && !(limit && incident_.went_down))
            return "above its stated floor";
        if (limit || has_floor) return "";
        if (breach_ == nullptr && incident_.went_down &&
            any_group([](const auto& g) { return g.is_shared; }))
            return "covered by other workloads";
        const bool has_clients = base_.effect != Effect::kOther ||
                                 (breach_ != nullptr && breach_->group->basis != Basis::kOnePod);
        if (!has_clients && incident_.pod != nullptr && incident_.pod->spec().priority() < 0)
            return "negative priority and no clients";
        if (incident_.is_singleton && base_.floor == 1) {
            if (incident_.is_of_platform && base_.effect != Effect::kDns &&
                (recovers || incident_.doubts.contains(Doubt::kOperators)))
                return "singleton of the platform";
            if (recovers && !has_clients && !setup_.baseline.kept_up(base_.workload))
                return "singleton without clients";
        }
        // Replicas may wait for their failed zone, but not for room.
        if ((!recovers && incident_.is_short) || breach_ == nullptr || breach_->fewest == 0)
            return "";
        const int domains = breach_->group->domains;
        const int share = (breach_->serving_at_start + domains - 1) / domains;
        return breach_->group->basis == Basis::kDrainPace &&
                       breach_->serving_at_start - breach_->fewest <= share
                   ? "below its PDB, despite an even spread"
                   : "";
    }

    // The assumptions without which the finding might not exist.
    std::set<Doubt> doubts(Cause cause) const {
        std::set<Doubt> out;
        const auto rests_on = [&](std::initializer_list<Doubt> doubts) {
            for (const Doubt doubt : doubts)
                if (incident_.doubts.contains(doubt)) out.insert(doubt);
        };
        // No controller could have kept its Service from losing all pods.
        const bool is_certain = incident_.went_down && base_.effect != Effect::kOther &&
                                !incident_.is_of_platform && cause != Cause::kNoPdb &&
                                !incident_.blocks_drain;
        if (!is_certain) rests_on({Doubt::kOperators, Doubt::kSchedulers});
        rests_on({Doubt::kCustomWorkloads});
        if (incident_.workload.starts_with("DaemonSet ")) rests_on({Doubt::kOwners});
        if (breach_ != nullptr && breach_->group->doubt && !incident_.went_down)
            out.insert(*breach_->group->doubt);
        switch (cause) {
            case Cause::kNoPdb:
                rests_on({Doubt::kPdbs});
                break;
            case Cause::kPdbBlocks:
                if (any_group([](const auto& g) { return g.doubt == Doubt::kOperators; }))
                    out.insert(Doubt::kOperators);
                break;
            case Cause::kWebhook:
                rests_on({Doubt::kWebhooks});
                break;
            case Cause::kNoRoom:
            case Cause::kProtected:
                rests_on({Doubt::kAutoscaler, Doubt::kNodes});
                break;
            case Cause::kUnschedulable:
            case Cause::kConstraints:
            case Cause::kPreempted:
                rests_on({Doubt::kNodes});
                break;
            case Cause::kNotCreated:
            case Cause::kOther:
                rests_on({Doubt::kOwners, Doubt::kDrift, Doubt::kSchedulers});
                if (!incident_.has_served) rests_on({Doubt::kNodes});
                break;
            case Cause::kOneNode:
            case Cause::kOneZone:
            case Cause::kBelowFloor:
                rests_on({Doubt::kDrift});
                break;
            default:
                break;
        }
        return out;
    }

    const Incident& incident_;
    const Floors::Record* const breach_;
    const Scenario& setup_;
    Finding base_;
};

}  // namespace

std::vector<Finding> assess(const Incident& incident, const Scenario& setup) {
    std::vector<const Floors::Record*> views;
    for (const auto* record : incident.groups)
        if (record->blamed.contains(incident.workload)) views.push_back(record);
    if (views.empty() && (incident.went_down || incident.is_short || incident.blocks_drain))
        views.push_back(nullptr);
    std::vector<Finding> out;
    for (const auto* breach : views)
        for (Finding& finding : View(incident, breach, setup).findings()) {
            const auto same = std::ranges::find(out, finding.cause, &Finding::cause);
            if (same == out.end())
                out.push_back(std::move(finding));
            else if (finding.rank() < same->rank())
                *same = std::move(finding);
        }
    return out;
}

}  // namespace simulate
