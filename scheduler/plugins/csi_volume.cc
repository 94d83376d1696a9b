#include "scheduler/plugins/csi_volume.h"

#include <algorithm>

#include "api/csi_migration.h"
#include "api/storage_class.h"
#include "scheduler/plugins/claims.h"

namespace scheduler {
namespace {

// kube-scheduler does not count the in-tree volumes of Azure File and vSphere.
bool counts_as_csi(std::string_view plugin) {
    return !api::csi_driver_replacing(plugin).empty() && plugin != "kubernetes.io/azure-file" &&
           plugin != "kubernetes.io/vsphere-volume";
}

void add_spec(const api::core::PersistentVolumeSpec& spec, CsiVolumes* out) {
    const auto& source = spec.persistentvolumesource();
    if (source.has_csi()) out->insert({source.csi().driver(), source.csi().volumehandle()});
}

void add_volume(const Volume& volume, bool counts_migrated, CsiVolumes* out) {
    add_spec(volume.spec(), out);
    if (counts_migrated &&
        counts_as_csi(api::migrated_plugin_of(volume.spec().persistentvolumesource())))
        if (const auto spec = api::translate_to_csi(volume)) add_spec(*spec, out);
}

void add_claim(const Claim& claim, const Objects& objects, bool counts_migrated, CsiVolumes* out) {
    if (const auto volume = objects.get<Volume>(claim.spec().volumename()))
        return add_volume(*volume, counts_migrated, out);
    const auto kind = objects.get<api::storage::StorageClass>(api::storage_class_of(claim));
    if (kind == nullptr) return;
    const std::string successor(api::csi_driver_replacing(kind->provisioner()));
    if (!successor.empty() && !(counts_migrated && counts_as_csi(kind->provisioner()))) return;
    // No driver gives such a handle.
    out->insert(
        {successor.empty() ? kind->provisioner() : successor, "claim " + api::key_of(claim)});
}

}  // namespace

bool has_attachable(const PodInfo& pod) {
    return !pod.shape->claims.empty() ||
           std::ranges::any_of(pod.pod->spec().volumes(), [](const auto& volume) {
               return !api::migrated_plugin_of(volume.volumesource()).empty();
           });
}

void add_volumes_of(const PodInfo& pod, const Objects& objects, bool has_csi_node,
                    CsiVolumes* out) {
    for (const auto& claim : claims_of(pod, objects))
        add_claim(*claim, objects, has_csi_node, out);
    for (const auto& volume : pod.pod->spec().volumes())
        if (has_csi_node && counts_as_csi(api::migrated_plugin_of(volume.volumesource())))
            if (const auto spec = api::translate_to_csi(volume, pod.namespace_name()))
                add_spec(*spec, out);
}

void add_volume_of(const api::storage::VolumeAttachment& attachment, const Objects& objects,
                   CsiVolumes* out) {
    const auto& source = attachment.spec().source();
    add_spec(source.inlinevolumespec(), out);
    if (const auto volume = objects.get<Volume>(source.persistentvolumename()))
        add_volume(*volume, true, out);
}

}  // namespace scheduler
