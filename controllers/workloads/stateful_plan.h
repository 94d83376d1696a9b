#pragma once
// Which pods a StatefulSet makes and deletes next, what they and their claims look like. Pure.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/proto/apps_v1.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "controllers/pod_util.h"

namespace controllers {

using ClaimPtr = api::Ptr<api::core::PersistentVolumeClaim>;

// The number that the pod has in the set; nullopt when its name is none of the set's.
std::optional<int> ordinal_of(const api::apps::StatefulSet& set, const api::core::Pod& pod);

struct StatefulView {
    api::Ptr<api::apps::StatefulSet> set;
    Pods pods;            // all that it claims
    std::string current;  // names of revisions: the one that it comes from,
    std::string update;   // and the one that it goes to
    WallTime now;
};

struct StatefulStep {
    struct New {
        int ordinal = 0;
        std::string revision;
        bool operator==(const New&) const = default;
    };
    std::vector<New> create;
    Pods remove;
    // Ordinals of pods that wait, maybe for a claim that is missing.
    std::vector<int> waiting;
    std::optional<WallTime> again;
    // An outdated pod that the rollout waits for, although only its replacement may become ready.
    PodPtr blocks_rollout;
};
// Scaling goes before updating. With podManagementPolicy OrderedReady it is one pod at a time, and
// none as long as another is not available.
StatefulStep next_step(const StatefulView& view);

// But for the revisions and observedGeneration.
void set_stateful_counts(const StatefulView& view, api::apps::StatefulSetStatus* status);
// Makes the revision that the set goes to its current one, when all pods are of it.
void complete_update(const StatefulView& view, api::apps::StatefulSetStatus* status);

// `pod_template`: the revision's.
std::shared_ptr<api::core::Pod> stateful_pod(const api::apps::StatefulSet& set, int ordinal,
                                             const api::core::PodTemplateSpec& pod_template,
                                             const std::string& revision);
// The pod with the labels by which services and others find it; null when it has them.
std::shared_ptr<api::core::Pod> with_identity(const api::core::Pod& pod, int ordinal);
// The PVC that the pod of this number gets from one of the set's templates, and its name.
std::shared_ptr<api::core::PersistentVolumeClaim> claim_of(
    const api::apps::StatefulSet& set, const api::core::PersistentVolumeClaim& from, int ordinal);
std::string claim_name(const api::apps::StatefulSet& set,
                       const api::core::PersistentVolumeClaim& from, int ordinal);

// The claim with the owner that persistentVolumeClaimRetentionPolicy gives it, so that the garbage
// collector deletes it in time; null when it has that, or is not the set's to give. `pod`: the one
// that uses it; null when there is none.
std::shared_ptr<api::core::PersistentVolumeClaim> with_owner(
    const api::apps::StatefulSet& set, const api::core::PersistentVolumeClaim& claim, int ordinal,
    const api::core::Pod* pod);
// For a PVC that the set owns and whose pod is gone: the PVC without that owner, if whenDeleted is
// now Retain. Otherwise null.
std::shared_ptr<api::core::PersistentVolumeClaim> retained(
    const StatefulView& view, const api::core::PersistentVolumeClaim& claim);
// Whether it goes with a pod of this name that is no more.
bool goes_with_another(const api::core::PersistentVolumeClaim& claim, const std::string& pod);

}  // namespace controllers
