#include "api/kinds/core/volumes.h"

#include <algorithm>
#include <set>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/quantity.h"
#include "api/ungated.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/claims.h"
#include "api/kinds/core/volume_files.h"
#include "api/kinds/core/volume_vendors.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

void check_empty_dir(const core::EmptyDirVolumeSource& v, const Place& at) {
    if (v.has_sizelimit() && api::Quantity::from(v.sizelimit()).sign() < 0)
        (at / "sizeLimit").forbidden("SizeLimit field must be a valid resource quantity");
}

void check_host_path(const core::HostPathVolumeSource& v, const Place& at) {
    if (!(at / "path").needs(v.path())) return;
    (at / "path").obeys(v.path(), bad_back_steps);
    if (v.has_type())
        (at / "type")
            .is_one_of(v.type(), {"", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate",
                                  "File", "FileOrCreate", "Socket"});
}

// Each of the fields has to be there.
void check_named(const Place& at,
                 std::initializer_list<std::pair<const char*, const std::string&>> fields) {
    for (const auto& [field, text] : fields)
        (at / field).needs(text);
}

void check_partition(int partition, const Place& at) {
    if (partition < 0 || partition > 255)
        at.invalid_number(partition, "must be between 1 and 255, inclusive");
}

template <class Volume>
void check_default_mode(const Volume& v, const Place& at) {
    if (v.has_defaultmode()) check_mode(v.defaultmode(), at / "defaultMode");
}

// The claim gets its name and all else from the pod.
void check_claim_template(const core::EphemeralVolumeSource& v, const Place& at) {
    const Place place = at / "volumeClaimTemplate";
    if (!v.has_volumeclaimtemplate()) return place.required();
    const auto& m = v.volumeclaimtemplate().metadata();
    check_labels(m.labels(), place / "metadata" / "labels");
    check_annotation_keys(m.annotations(), place / "metadata" / "annotations");
    std::vector<const google::protobuf::FieldDescriptor*> set;
    m.GetReflection()->ListFields(m, &set);
    for (const auto* field : set) {
        const std::string name(field->name());
        const bool is_text = !field->is_repeated() &&
                             field->type() == google::protobuf::FieldDescriptor::TYPE_STRING;
        if (name == "labels" || name == "annotations" ||
            (is_text && m.GetReflection()->GetString(m, field).empty()))
            continue;
        (place / "metadata" / (name == "uid" ? "uID" : name)).forbidden("cannot be set");
    }
    check_claim_spec(v.volumeclaimtemplate().spec(), place / "spec");
}

// Three parts, in upstream's order: the first source that is set is taken, and each further one
// refused.
void check_early_sources(const core::Volume& volume, const Place& at, OnlyOne* sources) {
    const auto& v = volume.volumesource();
    const auto takes = [&](bool is_set, const char* name) { return sources->takes(is_set, name); };
    if (takes(v.has_emptydir(), "emptyDir")) check_empty_dir(v.emptydir(), at / "emptyDir");
    if (takes(v.has_hostpath(), "hostPath")) check_host_path(v.hostpath(), at / "hostPath");
    if (takes(v.has_gitrepo(), "gitRepo")) {
        (at / "gitRepo" / "repository").needs(v.gitrepo().repository());
        (at / "gitRepo" / "directory").obeys(v.gitrepo().directory(), bad_local_path);
    }
    if (takes(v.has_gcepersistentdisk(), "gcePersistentDisk")) {
        (at / "persistentDisk" / "pdName").needs(v.gcepersistentdisk().pdname());
        check_partition(v.gcepersistentdisk().partition(), at / "persistentDisk" / "partition");
    }
    if (takes(v.has_awselasticblockstore(), "awsElasticBlockStore")) {
        const Place place = at / "awsElasticBlockStore";
        (place / "volumeID").needs(v.awselasticblockstore().volumeid());
        check_partition(v.awselasticblockstore().partition(), place / "partition");
    }
    if (takes(v.has_secret(), "secret")) {
        (at / "secret" / "secretName").needs(v.secret().secretname());
        check_default_mode(v.secret(), at / "secret");
        check_items(v.secret().items(), at / "secret" / "items");
    }
    if (takes(v.has_nfs(), "nfs")) {
        check_named(at / "nfs", {{"server", v.nfs().server()}, {"path", v.nfs().path()}});
        if (!v.nfs().path().starts_with('/'))
            (at / "nfs" / "path").invalid(v.nfs().path(), "must be an absolute path");
    }
    if (takes(v.has_iscsi(), "iscsi")) check_iscsi(volume, at);
    if (takes(v.has_glusterfs(), "glusterfs"))
        check_named(at / "glusterfs",
                    {{"endpoints", v.glusterfs().endpoints()}, {"path", v.glusterfs().path()}});
    if (takes(v.has_flocker(), "flocker")) check_flocker(v.flocker(), at / "flocker");
    if (takes(v.has_persistentvolumeclaim(), "persistentVolumeClaim"))
        (at / "persistentVolumeClaim" / "claimName").needs(v.persistentvolumeclaim().claimname());
}

void check_middle_sources(const core::VolumeSource& v, const Place& at, OnlyOne* sources) {
    const auto takes = [&](bool is_set, const char* name) { return sources->takes(is_set, name); };
    if (takes(v.has_rbd(), "rbd")) {
        if (v.rbd().monitors().empty()) (at / "rbd" / "monitors").required();
        (at / "rbd" / "image").needs(v.rbd().image());
    }
    if (takes(v.has_cinder(), "cinder")) {
        (at / "cinder" / "volumeID").needs(v.cinder().volumeid());
        if (v.cinder().has_secretref())
            (at / "cinder" / "secretRef" / "name").needs(v.cinder().secretref().name());
    }
    if (takes(v.has_cephfs(), "cephFS") && v.cephfs().monitors().empty())
        (at / "cephfs" / "monitors").required();
    if (takes(v.has_quobyte(), "quobyte")) check_quobyte(v.quobyte(), at / "quobyte");
    if (takes(v.has_downwardapi(), "downwarAPI")) {
        check_default_mode(v.downwardapi(), at / "downwardAPI");
        check_downward_files(v.downwardapi().items(), at / "downwardAPI");
    }
    if (takes(v.has_fc(), "fc")) check_fc(v.fc(), at / "fc");
    if (takes(v.has_flexvolume(), "flexVolume")) check_flex(v.flexvolume(), at / "flexVolume");
    if (takes(v.has_configmap(), "configMap")) {
        (at / "configMap" / "name").needs(v.configmap().localobjectreference().name());
        check_default_mode(v.configmap(), at / "configMap");
        check_items(v.configmap().items(), at / "configMap" / "items");
    }
    if (takes(v.has_azurefile(), "azureFile"))
        check_named(at / "azureFile", {{"secretName", v.azurefile().secretname()},
                                       {"shareName", v.azurefile().sharename()}});
    if (takes(v.has_vspherevolume(), "vsphereVolume"))
        (at / "vsphereVolume" / "volumePath").needs(v.vspherevolume().volumepath());
    if (takes(v.has_photonpersistentdisk(), "photonPersistentDisk"))
        (at / "photonPersistentDisk" / "pdID").needs(v.photonpersistentdisk().pdid());
    if (takes(v.has_portworxvolume(), "portworxVolume"))
        (at / "portworxVolume" / "volumeID").needs(v.portworxvolume().volumeid());
    if (takes(v.has_azuredisk(), "azureDisk")) check_azure_disk(v.azuredisk(), at / "azureDisk");
    if (takes(v.has_storageos(), "storageos")) check_storage_os(v.storageos(), at / "storageos");
}

void check_late_sources(const core::VolumeSource& v, const Place& at, bool is_template,
                        OnlyOne* sources) {
    const auto takes = [&](bool is_set, const char* name) { return sources->takes(is_set, name); };
    if (takes(v.has_projected(), "projected")) check_projected(v.projected(), at / "projected");
    if (takes(v.has_scaleio(), "scaleIO"))
        check_named(at / "scaleIO", {{"gateway", v.scaleio().gateway()},
                                     {"system", v.scaleio().system()},
                                     {"volumeName", v.scaleio().volumename()}});
    if (takes(v.has_csi(), "csi")) check_csi(v.csi(), at / "csi");
    if (takes(v.has_ephemeral(), "ephemeral"))
        check_claim_template(v.ephemeral(), at / "ephemeral");
    if (takes(v.has_image(), "image")) {
        if (!is_template || api::has_change("ImageVolumeInTemplate"))
            (at / "image" / "reference").needs(v.image().reference());
        (at / "image" / "pullPolicy")
            .needs_one_of(v.image().pullpolicy(), {"Always", "IfNotPresent", "Never"});
    }
}

void check_source(const core::Volume& volume, const Place& at, bool is_template) {
    OnlyOne sources(at, "may not specify more than 1 volume type");
    check_early_sources(volume, at, &sources);
    check_middle_sources(volume.volumesource(), at, &sources);
    check_late_sources(volume.volumesource(), at, is_template, &sources);
    if (sources.none()) at.required("must specify a volume type");
}

}  // namespace

void check_pod_volumes(CheckedPod* pod, const Place& spec, const std::string& name) {
    std::set<std::string> made;  // claims of ephemeral volumes
    for (const auto& volume : pod->spec.volumes())
        if (volume.volumesource().has_ephemeral() && !name.empty())
            made.insert(name + "-" + volume.name());
    for (int i = 0; i < pod->spec.volumes_size(); ++i) {
        const auto& volume = pod->spec.volumes(i);
        const auto& source = volume.volumesource();
        const std::size_t before = spec.errors()->size();
        const Place at = (spec / "volumes")[i];
        const bool is_named = (at / "name").needs(volume.name(), api::bad_dns1123_label);
        if (is_named && pod->volumes.contains(volume.name()) &&
            pod->volumes.at(volume.name()) != nullptr)
            (at / "name").duplicate(volume.name());
        check_source(volume, at, pod->is_template);
        const std::string& claim = source.persistentvolumeclaim().claimname();
        if (made.contains(claim))
            (at / "persistentVolumeClaim" / "claimName")
                .invalid(claim,
                         "must not reference a PVC that gets created for an ephemeral volume");
        if (source.has_ephemeral() && !name.empty()) {
            const std::string pvc = name + "-" + volume.name();
            if (auto wrong = api::bad_dns1123_subdomain(pvc); !wrong.empty())
                (at / "name").invalid(volume.name(), "PVC name \"" + pvc + "\": " + wrong);
        }
        if (spec.errors()->size() == before) pod->volumes.insert_or_assign(volume.name(), &source);
        if (pod->is_template || !pod->spec.serviceaccountname().empty()) continue;
        for (int j = 0; j < source.projected().sources_size(); ++j)
            if (source.projected().sources(j).has_serviceaccounttoken())
                ((at / "projected" / "sources")[j] / "serviceAccountToken")
                    .forbidden("must not be specified when serviceAccountName is not set");
    }
}

}  // namespace kinds
