#include "api/kinds/apps_status.h"

#include "api/proto/apps_v1.pb.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

void check_most(Counts counts, std::int64_t most, const char* why, const Place& at) {
    for (const auto& [field, value] : counts)
        if (value > most) (at / field).invalid_number(value, why);
}
constexpr const char* kAboveAll = "cannot be greater than status.replicas";

// Of hashes that were taken: who starts again finds them taken again.
template <class Status>
void check_collisions(const Status& now, const Status& old, const Place& at) {
    if (old.has_collisioncount() &&
        (!now.has_collisioncount() || now.collisioncount() < old.collisioncount()))
        (at / "collisionCount").invalid_number(now.collisioncount(), "cannot be decremented");
}

}  // namespace

void check_deployment_status(const api::apps::Deployment& now, const api::apps::Deployment& old,
                             const Place& root) {
    const auto& s = now.status();
    const Place at = root / "status";
    check_counts({{"observedGeneration", s.observedgeneration()},
                  {"replicas", s.replicas()},
                  {"updatedReplicas", s.updatedreplicas()},
                  {"readyReplicas", s.readyreplicas()},
                  {"availableReplicas", s.availablereplicas()},
                  {"unavailableReplicas", s.unavailablereplicas()},
                  {"terminatingReplicas", s.terminatingreplicas()},
                  {"collisionCount", s.collisioncount()}},
                 at);
    check_most({{"updatedReplicas", s.updatedreplicas()},
                {"readyReplicas", s.readyreplicas()},
                {"availableReplicas", s.availablereplicas()}},
               s.replicas(), kAboveAll, at);
    check_most({{"availableReplicas", s.availablereplicas()}}, s.readyreplicas(),
               "cannot be greater than readyReplicas", at);
    check_collisions(s, old.status(), at);
}

void check_replica_set_status(const api::apps::ReplicaSet& now,
                              const api::apps::ReplicaSet& /*old*/, const Place& root) {
    const auto& s = now.status();
    const Place at = root / "status";
    check_counts({{"replicas", s.replicas()},
                  {"fullyLabeledReplicas", s.fullylabeledreplicas()},
                  {"readyReplicas", s.readyreplicas()},
                  {"availableReplicas", s.availablereplicas()},
                  {"observedGeneration", s.observedgeneration()},
                  {"terminatingReplicas", s.terminatingreplicas()}},
                 at);
    check_most({{"fullyLabeledReplicas", s.fullylabeledreplicas()},
                {"readyReplicas", s.readyreplicas()},
                {"availableReplicas", s.availablereplicas()}},
               s.replicas(), kAboveAll, at);
    check_most({{"availableReplicas", s.availablereplicas()}}, s.readyreplicas(),
               "cannot be greater than readyReplicas", at);
}

void check_stateful_set_status(const api::apps::StatefulSet& now, const api::apps::StatefulSet& old,
                               const Place& root) {
    const auto& s = now.status();
    const Place at = root / "status";
    check_counts({{"replicas", s.replicas()},
                  {"readyReplicas", s.readyreplicas()},
                  {"currentReplicas", s.currentreplicas()},
                  {"updatedReplicas", s.updatedreplicas()},
                  {"availableReplicas", s.availablereplicas()},
                  {"observedGeneration", s.observedgeneration()},
                  {"collisionCount", s.collisioncount()}},
                 at);
    check_most({{"readyReplicas", s.readyreplicas()},
                {"currentReplicas", s.currentreplicas()},
                {"updatedReplicas", s.updatedreplicas()},
                {"availableReplicas", s.availablereplicas()}},
               s.replicas(), kAboveAll, at);
    check_most({{"availableReplicas", s.availablereplicas()}}, s.readyreplicas(),
               "cannot be greater than status.readyReplicas", at);
    check_collisions(s, old.status(), at);
}

void check_daemon_set_status(const api::apps::DaemonSet& now, const api::apps::DaemonSet& old,
                             const Place& root) {
    const auto& s = now.status();
    const Place at = root / "status";
    check_counts({{"currentNumberScheduled", s.currentnumberscheduled()},
                  {"numberMisscheduled", s.numbermisscheduled()},
                  {"desiredNumberScheduled", s.desirednumberscheduled()},
                  {"numberReady", s.numberready()},
                  {"observedGeneration", s.observedgeneration()},
                  {"updatedNumberScheduled", s.updatednumberscheduled()},
                  {"numberAvailable", s.numberavailable()},
                  {"numberUnavailable", s.numberunavailable()},
                  {"collisionCount", s.collisioncount()}},
                 at);
    check_collisions(s, old.status(), at);
}

}  // namespace kinds
