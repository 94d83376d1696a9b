#include "controllers/storage/volume_reclaim.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/csi_migration.h"
#include "api/quantity.h"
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

bool is_recyclable(const api::core::PersistentVolume& volume) {
    const auto& source = volume.spec().persistentvolumesource();
    return volume.spec().persistentvolumereclaimpolicy() == "Recycle" &&
           api::annotation(volume, kMigratedTo).empty() &&
           (source.has_nfs() || source.has_hostpath());
}

std::int64_t recycler_deadline_seconds(const api::core::PersistentVolumeSpec& spec) {
    constexpr std::int64_t kPerGibibyte = 30;
    const auto size = spec.capacity().find("storage");
    const auto bytes =
        size == spec.capacity().end() ? 0 : api::Quantity::from(size->second).value();
    return std::clamp<std::int64_t>(bytes / (1 << 30) * kPerGibibyte,
                                    spec.persistentvolumesource().has_nfs() ? 300 : 60, INT32_MAX);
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

bool needs_recycling(const api::core::PersistentVolume& volume) {
    const auto& status = volume.status();
    return is_recyclable(volume) && !volume.spec().claimref().uid().empty() &&
           (status.phase() == "Released" ||
            (status.phase() == "Failed" && status.message().starts_with(kRecycleFailed)));
}

std::shared_ptr<api::core::Pod> recycler_pod(const api::core::PersistentVolume& volume) {
    auto pod = std::make_shared<api::core::Pod>();
    pod->mutable_metadata()->set_namespace_(kRecyclerNamespace);
    pod->mutable_metadata()->set_name(std::string(kRecyclerPrefix) + volume.metadata().name());
    auto* spec = pod->mutable_spec();
    spec->set_restartpolicy("Never");
    spec->set_activedeadlineseconds(recycler_deadline_seconds(volume.spec()));
    // On another node, the same host path holds other data.
    if (volume.spec().nodeaffinity().has_required())
        *spec->mutable_affinity()
             ->mutable_nodeaffinity()
             ->mutable_requiredduringschedulingignoredduringexecution() =
            volume.spec().nodeaffinity().required();
    auto* mounted = spec->add_volumes();
    mounted->set_name("vol");
    if (const auto& source = volume.spec().persistentvolumesource(); source.has_nfs()) {
        auto* nfs = mounted->mutable_volumesource()->mutable_nfs();
        nfs->set_server(source.nfs().server());
        nfs->set_path(source.nfs().path());
    } else {
        mounted->mutable_volumesource()->mutable_hostpath()->set_path(source.hostpath().path());
    }
    auto* container = spec->add_containers();
    container->set_name("pv-recycler");
    container->set_image("registry.k8s.io/build-image/debian-base:bookworm-v1.0.6");
    for (const char* word : {"find", "/scrub", "-mindepth", "1", "-delete"})
        container->add_command(word);
    auto* mount = container->add_volumemounts();
    mount->set_name(mounted->name());
    mount->set_mountpath("/scrub");
    return pod;
}

std::optional<ReclaimFailure> reclaim_failure(const api::core::PersistentVolume& volume) {
    const std::string& policy = volume.spec().persistentvolumereclaimpolicy();
    if (policy == "Retain" || !api::annotation(volume, kMigratedTo).empty()) return std::nullopt;
    if (is_recyclable(volume)) return std::nullopt;
    if (policy == "Recycle")
        return ReclaimFailure{"VolumeFailedRecycle", "No recycler plugin found for the volume!"};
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
