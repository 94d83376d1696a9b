#include "controllers/storage/volume_reclaim.h"

#include <fmt/format.h>

#include "api/csi_migration.h"
#include "api/util.h"

namespace controllers {
namespace {

constexpr const char* kMigratedTo = "pv.kubernetes.io/migrated-to";
// kube-controller-manager puts it on the PVs that its own plugins delete.
constexpr const char* kInTreeFinalizer = "kubernetes.io/pv-controller";
constexpr std::string_view kInTreePrefix = "kubernetes.io/";

template <class T>
std::shared_ptr<T> with_migrated_to(const T& object, std::string_view provisioner) {
    const std::string_view driver = api::csi_driver_replacing(provisioner);
    if (provisioner.empty() || api::annotation(object, kMigratedTo) == driver) return nullptr;
    auto out = api::copy(object);
    auto& annotations = *out->mutable_metadata()->mutable_annotations();
    if (driver.empty())
        annotations.erase(kMigratedTo);
    else
        annotations[kMigratedTo] = std::string(driver);
    return out;
}

}  // namespace

std::string external_provisioner(const std::string& provisioner) {
    return provisioner.starts_with(kInTreePrefix)
               ? std::string(api::csi_driver_replacing(provisioner))
               : provisioner;
}

std::shared_ptr<api::core::PersistentVolumeClaim> with_migration_metadata(
    const api::core::PersistentVolumeClaim& claim) {
    return with_migrated_to(claim,
                            api::annotation(claim, kStorageProvisioner,
                                            api::annotation(claim, kBetaStorageProvisioner)));
}

std::shared_ptr<api::core::PersistentVolume> with_migration_metadata(
    const api::core::PersistentVolume& volume) {
    const std::string_view provisioner = api::annotation(volume, kProvisionedBy);
    auto out = with_migrated_to(volume, provisioner);
    const bool awaits_in_tree_deletion = api::csi_driver_replacing(provisioner).empty() &&
                                         volume.spec().persistentvolumereclaimpolicy() == "Delete";
    if (provisioner.starts_with(kInTreePrefix) && !awaits_in_tree_deletion &&
        api::has_finalizer(volume, kInTreeFinalizer)) {
        if (out == nullptr) out = api::copy(volume);
        api::remove_finalizer(out.get(), kInTreeFinalizer);
    }
    return out;
}

std::optional<ReclaimFailure> reclaim_failure(const api::core::PersistentVolume& volume) {
    const std::string& policy = volume.spec().persistentvolumereclaimpolicy();
    if (policy == "Retain" || !api::annotation(volume, kMigratedTo).empty()) return std::nullopt;
    if (policy == "Recycle")
        return ReclaimFailure{"VolumeFailedRecycle",
                              "No recycler plugin found for the volume! The Recycle policy is not "
                              "supported: erase the data, then remove spec.claimRef"};
    if (policy != "Delete")
        return ReclaimFailure{"VolumeUnknownReclaimPolicy",
                              "Volume has unrecognized PersistentVolumeReclaimPolicy"};
    const std::string provisioner(api::annotation(volume, kProvisionedBy));
    if (provisioner.empty() ? volume.spec().persistentvolumesource().has_csi()
                            : !external_provisioner(provisioner).empty())
        return std::nullopt;
    return ReclaimFailure{
        "VolumeFailedDelete",
        fmt::format("error getting deleter volume plugin for volume \"{}\": no deletable volume "
                    "plugin matched. Delete the storage and the PersistentVolume manually",
                    volume.metadata().name())};
}

}  // namespace controllers
