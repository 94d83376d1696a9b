#pragma once
// What the PV controller decides about provisioners and reclaim policies. It provisions and
// deletes no volume itself: external provisioners do. Pure; any thread.

#include <optional>
#include <string>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"

namespace controllers {

inline constexpr const char* kStorageProvisioner = "volume.kubernetes.io/storage-provisioner";
inline constexpr const char* kBetaStorageProvisioner =
    "volume.beta.kubernetes.io/storage-provisioner";
inline constexpr const char* kProvisionedBy = "pv.kubernetes.io/provisioned-by";

// The external provisioner that serves a StorageClass with this provisioner name; "" for an in-tree
// plugin that no CSI driver replaces.
std::string external_provisioner(const std::string& provisioner);

// Hands an object of a migrated in-tree plugin to its CSI driver, by annotation and finalizers.
// Null if the object needs no change.
std::shared_ptr<api::core::PersistentVolumeClaim> with_migration_metadata(
    const api::core::PersistentVolumeClaim& claim);
std::shared_ptr<api::core::PersistentVolume> with_migration_metadata(
    const api::core::PersistentVolume& volume);

// A PV's recycler pod has its name after this prefix.
inline constexpr std::string_view kRecyclerPrefix = "recycler-for-";
inline constexpr const char* kRecyclerNamespace = "default";
// Starts the status message of a PV whose recycling is retried.
inline constexpr const char* kRecycleFailed = "Recycle failed: ";

// Whether a released PV is to be erased. One that is Failed for another reason keeps its data.
bool needs_recycling(const api::core::PersistentVolume& volume);
// The pod that erases such a PV.
std::shared_ptr<api::core::Pod> recycler_pod(const api::core::PersistentVolume& volume);

struct ReclaimFailure {
    std::string reason;  // of the event
    std::string message;
};
// Why nothing will carry out the reclaim policy of a released PV. nullopt if the PV is retained
// or recycled, or an external provisioner deletes it.
std::optional<ReclaimFailure> reclaim_failure(const api::core::PersistentVolume& volume);

}  // namespace controllers
