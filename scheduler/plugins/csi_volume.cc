#include "scheduler/plugins/csi_volume.h"

#include <algorithm>
#include <array>

#include "api/storage_class.h"
#include "api/util.h"
#include "scheduler/plugins/claims.h"

namespace scheduler {
namespace {

constexpr const char* kMigrated = "storage.alpha.kubernetes.io/migrated-plugins";

// Volumes that were built in once, and the drivers that have taken over.
struct Successor {
    std::string_view built_in;
    std::string_view driver;
};
constexpr std::array<Successor, 7> kSuccessors = {{
    {"kubernetes.io/aws-ebs", "ebs.csi.aws.com"},
    {"kubernetes.io/azure-disk", "disk.csi.azure.com"},
    {"kubernetes.io/azure-file", "file.csi.azure.com"},
    {"kubernetes.io/cinder", "cinder.csi.openstack.org"},
    {"kubernetes.io/gce-pd", "pd.csi.storage.gke.io"},
    {"kubernetes.io/portworx-volume", "pxd.portworx.com"},
    {"kubernetes.io/vsphere-volume", "csi.vsphere.vmware.com"},
}};

// `aws://eu-1/vol-1` is vol-1.
std::string last_part(const std::string& path) {
    return path.substr(path.rfind('/') + 1);
}

// Calls `add` with the name and the handle of a volume that was built in once. `source`: a pod's or
// a volume's; both have the same fields.
template <class Source, class Add>
void each_built_in(const Source& source, Add add) {
    if (source.has_awselasticblockstore())
        add("kubernetes.io/aws-ebs", last_part(source.awselasticblockstore().volumeid()));
    if (source.has_azuredisk()) add("kubernetes.io/azure-disk", source.azuredisk().diskuri());
    if (source.has_azurefile()) add("kubernetes.io/azure-file", source.azurefile().sharename());
    if (source.has_cinder()) add("kubernetes.io/cinder", source.cinder().volumeid());
    if (source.has_gcepersistentdisk())
        add("kubernetes.io/gce-pd", source.gcepersistentdisk().pdname());
    if (source.has_portworxvolume())
        add("kubernetes.io/portworx-volume", source.portworxvolume().volumeid());
    if (source.has_vspherevolume())
        add("kubernetes.io/vsphere-volume", source.vspherevolume().volumepath());
}

}  // namespace

bool has_attachable(const PodInfo& pod) {
    bool found = !pod.claims.empty();
    for (const auto& volume : pod.pod->spec().volumes())
        each_built_in(volume.volumesource(),
                      [&found](std::string_view, const std::string&) { found = true; });
    return found;
}

CsiNode::CsiNode(const api::storage::CSINode& node) {
    const std::string names(api::annotation(node, kMigrated));
    for (std::size_t start = 0; start < names.size();) {
        const auto end = std::min(names.find(',', start), names.size());
        migrated_.insert(names.substr(start, end - start));
        start = end + 1;
    }
}

std::string CsiNode::driver_of(std::string_view built_in) const {
    if (!migrated_.contains(built_in)) return {};
    for (const auto& one : kSuccessors)
        if (one.built_in == built_in) return std::string(one.driver);
    return {};
}

template <class Source>
void CsiNode::add_migrated(const Source& source, CsiVolumes* out) const {
    each_built_in(source, [&](std::string_view built_in, std::string handle) {
        if (auto driver = driver_of(built_in); !driver.empty())
            out->insert({std::move(driver), std::move(handle)});
    });
}
void CsiNode::add_volume(const api::core::PersistentVolumeSpec& volume, CsiVolumes* out) const {
    const auto& source = volume.persistentvolumesource();
    if (source.has_csi())
        out->insert({source.csi().driver(), source.csi().volumehandle()});
    else
        add_migrated(source, out);
}

void CsiNode::add_claim(const PodInfo& pod, const std::string& name, const Objects& objects,
                        CsiVolumes* out) const {
    const auto key = api::key_of(pod.namespace_name(), name);
    const auto claim = objects.get<Claim>(key);
    if (claim == nullptr) return;
    if (const auto volume = objects.get<Volume>(claim->spec().volumename()))
        return add_volume(volume->spec(), out);
    const auto kind = objects.get<api::storage::StorageClass>(api::storage_class_of(*claim));
    if (kind == nullptr) return;
    const auto successor = driver_of(kind->provisioner());
    // No driver gives such a handle.
    out->insert({successor.empty() ? kind->provisioner() : successor, "claim " + key});
}

void CsiNode::add_pod(const PodInfo& pod, const Objects& objects, CsiVolumes* out) const {
    for (const auto& name : pod.claims)
        add_claim(pod, name, objects, out);
    if (migrated_.empty()) return;
    for (const auto& volume : pod.pod->spec().volumes())
        add_migrated(volume.volumesource(), out);
}

void CsiNode::add_attachment(const api::storage::VolumeAttachment& attachment,
                             const Objects& objects, CsiVolumes* out) const {
    const auto& source = attachment.spec().source();
    if (source.has_inlinevolumespec()) return add_volume(source.inlinevolumespec(), out);
    if (const auto volume = objects.get<Volume>(source.persistentvolumename()))
        add_volume(volume->spec(), out);
}

}  // namespace scheduler
