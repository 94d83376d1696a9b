// Persistent volumes: where data is kept, and who may use it. Their claims: claims.cc.

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/amounts.h"
#include "api/kinds/core/claims.h"
#include "api/kinds/core/core.h"
#include "api/kinds/core/volumes.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"
#include "api/kinds/storage.h"

namespace kinds {

namespace core = api::core;

namespace {

using Volume = core::PersistentVolume;
using Source = core::PersistentVolumeSource;

// --- where the data is

// Sources that pods name in the same way have the same rules.
void check_as_of_pod(core::VolumeSource source, const Place& at) {
    core::PodSpec pod;
    auto* volume = pod.add_volumes();
    volume->set_name("v");
    *volume->mutable_volumesource() = std::move(source);
    FieldErrors errors;
    CheckedPod checked{pod, true, {}};
    check_pod_volumes(&checked, Place("", &errors), "");
    constexpr std::string_view kThere = "volumes[0]";
    for (auto& error : errors) {
        error.path.replace(0, kThere.size(), at.path());
        at.errors()->push_back(std::move(error));
    }
}

void check_secret(const core::SecretReference& secret, const Place& at) {
    (at / "name").needs(secret.name(), api::bad_dns1123_subdomain);
    (at / "namespace").needs(secret.namespace_(), api::bad_dns1123_label);
}

void check_csi(const core::CSIPersistentVolumeSource& v, const Place& at) {
    check_driver_name(v.driver(), at / "driver");
    (at / "volumeHandle").needs(v.volumehandle());
    if (v.has_controllerpublishsecretref())
        check_secret(v.controllerpublishsecretref(), at / "controllerPublishSecretRef");
    if (v.has_controllerexpandsecretref())
        check_secret(v.controllerexpandsecretref(), at / "controllerExpandSecretRef");
    if (v.has_nodepublishsecretref())
        check_secret(v.nodepublishsecretref(), at / "nodePublishSecretRef");
    if (v.has_nodeexpandsecretref())
        check_secret(v.nodeexpandsecretref(), at / "nodeExpandSecretRef");
}

void check_glusterfs(const core::GlusterfsPersistentVolumeSource& v, const Place& at) {
    (at / "endpoints").needs(v.endpoints());
    (at / "path").needs(v.path());
    if (!v.has_endpointsnamespace()) return;
    const Place ns = at / "endpointsNamespace";
    if (v.endpointsnamespace().empty())
        ns.invalid("", "if the endpointnamespace is set, it must be a valid namespace name");
    else
        ns.obeys(v.endpointsnamespace(), api::bad_dns1123_label);
}

void check_iscsi(const core::ISCSIPersistentVolumeSource& v, const std::string& name,
                 const Place& at) {
    core::VolumeSource source;
    auto* iscsi = source.mutable_iscsi();
    iscsi->set_targetportal(v.targetportal());
    iscsi->set_iqn(v.iqn());
    iscsi->set_lun(v.lun());
    iscsi->set_chapauthdiscovery(v.chapauthdiscovery());
    iscsi->set_chapauthsession(v.chapauthsession());
    if (v.has_initiatorname()) iscsi->set_initiatorname(v.initiatorname());
    if (v.has_secretref()) iscsi->mutable_secretref()->set_name(v.secretref().name());
    FieldErrors errors;
    check_as_of_pod(std::move(source), Place(at.path(), &errors));
    for (auto& error : errors) {
        // The length counts with the volume's own name, below.
        if (error.detail.starts_with("Total length")) continue;
        // Here no message says how the name begins.
        if (error.detail.starts_with("must be valid format")) error.detail = "must be valid format";
        at.errors()->push_back(std::move(error));
    }
    const Place iscsi_at = at / "iscsi";
    constexpr std::size_t kLongest = 64;
    if (v.has_initiatorname() && name.size() + 1 + v.targetportal().size() > kLongest)
        (iscsi_at / "targetportal")
            .invalid(v.targetportal(),
                     "Total length of <volume name>:<iscsi.targetPortal> must be under 64 "
                     "characters if iscsi.initiatorName is specified.");
    if (v.has_secretref()) (iscsi_at / "secretRef" / "name").needs(v.secretref().name());
}

void check_vendor(const Source& v, bool has_node_affinity, const Place& at, OnlyOne* sources) {
    const auto takes = [&](bool is_set, const char* field) {
        return sources->takes(is_set, field);
    };
    if (takes(v.has_azurefile(), "azureFile")) {
        (at / "azureFile" / "secretName").needs(v.azurefile().secretname());
        (at / "azureFile" / "shareName").needs(v.azurefile().sharename());
        if (v.azurefile().has_secretnamespace())
            (at / "azureFile" / "secretNamespace").needs(v.azurefile().secretnamespace());
    }
    core::VolumeSource shared;
    if (takes(v.has_vspherevolume(), "vsphereVolume"))
        *shared.mutable_vspherevolume() = v.vspherevolume();
    if (takes(v.has_photonpersistentdisk(), "photonPersistentDisk"))
        *shared.mutable_photonpersistentdisk() = v.photonpersistentdisk();
    if (takes(v.has_portworxvolume(), "portworxVolume"))
        *shared.mutable_portworxvolume() = v.portworxvolume();
    if (takes(v.has_azuredisk(), "azureDisk")) *shared.mutable_azuredisk() = v.azuredisk();
    if (shared.ByteSizeLong() > 0) check_as_of_pod(std::move(shared), at);
    if (takes(v.has_scaleio(), "scaleIO")) {
        (at / "scaleIO" / "gateway").needs(v.scaleio().gateway());
        (at / "scaleIO" / "system").needs(v.scaleio().system());
        (at / "scaleIO" / "volumeName").needs(v.scaleio().volumename());
    }
    if (takes(v.has_local(), "local")) {
        (at / "local" / "path").needs(v.local().path(), bad_back_steps);
        if (!has_node_affinity)
            (at / "nodeAffinity").required("Local volume requires node affinity");
    }
    if (takes(v.has_storageos(), "storageos")) {
        const Place storage = at / "storageos";
        (storage / "volumeName").needs(v.storageos().volumename(), api::bad_dns1123_label);
        if (!v.storageos().volumenamespace().empty())
            (storage / "volumeNamespace")
                .obeys(v.storageos().volumenamespace(), api::bad_dns1123_label);
        if (v.storageos().has_secretref()) {
            (storage / "secretRef" / "name").needs(v.storageos().secretref().name());
            (storage / "secretRef" / "namespace").needs(v.storageos().secretref().namespace_());
        }
    }
}

// Which of several is checked, and which are too many, follows from their order.
void check_source(const core::PersistentVolumeSpec& spec, const std::string& name,
                  const Place& at) {
    const Source& v = spec.persistentvolumesource();
    OnlyOne sources(at, "may not specify more than 1 volume type");
    const auto takes = [&](bool is_set, const char* field) { return sources.takes(is_set, field); };
    core::VolumeSource shared;
    if (takes(v.has_hostpath(), "hostPath")) *shared.mutable_hostpath() = v.hostpath();
    if (takes(v.has_gcepersistentdisk(), "gcePersistentDisk"))
        *shared.mutable_gcepersistentdisk() = v.gcepersistentdisk();
    if (takes(v.has_awselasticblockstore(), "awsElasticBlockStore"))
        *shared.mutable_awselasticblockstore() = v.awselasticblockstore();
    if (takes(v.has_glusterfs(), "glusterfs")) check_glusterfs(v.glusterfs(), at / "glusterfs");
    if (takes(v.has_flocker(), "flocker")) *shared.mutable_flocker() = v.flocker();
    if (takes(v.has_nfs(), "nfs")) *shared.mutable_nfs() = v.nfs();
    if (takes(v.has_rbd(), "rbd")) {
        if (v.rbd().monitors().empty()) (at / "rbd" / "monitors").required();
        (at / "rbd" / "image").needs(v.rbd().image());
    }
    if (takes(v.has_quobyte(), "quobyte")) *shared.mutable_quobyte() = v.quobyte();
    if (takes(v.has_cephfs(), "cephFS") && v.cephfs().monitors().empty())
        (at / "cephfs" / "monitors").required();
    if (takes(v.has_iscsi(), "iscsi")) check_iscsi(v.iscsi(), name, at);
    if (takes(v.has_cinder(), "cinder")) {
        (at / "cinder" / "volumeID").needs(v.cinder().volumeid());
        if (v.cinder().has_secretref()) {
            (at / "cinder" / "secretRef" / "name").needs(v.cinder().secretref().name());
            (at / "cinder" / "secretRef" / "namespace").needs(v.cinder().secretref().namespace_());
        }
    }
    if (takes(v.has_fc(), "fc")) *shared.mutable_fc() = v.fc();
    if (v.has_flexvolume()) {
        core::VolumeSource flex;
        flex.mutable_flexvolume()->set_driver(v.flexvolume().driver());
        *flex.mutable_flexvolume()->mutable_options() = v.flexvolume().options();
        check_as_of_pod(std::move(flex), at);
    }
    if (shared.ByteSizeLong() > 0) check_as_of_pod(std::move(shared), at);
    check_vendor(v, spec.has_nodeaffinity(), at, &sources);
    if (takes(v.has_csi(), "csi")) check_csi(v.csi(), at / "csi");
    if (sources.none() && !v.has_flexvolume()) at.required("must specify a volume type");
}

// --- the volume

void check_capacity(const core::PersistentVolumeSpec& spec, const Place& at) {
    const auto& capacity = spec.capacity();
    if (capacity.empty()) at.required();
    if (!capacity.contains("storage") || capacity.size() > 1) {
        const auto all = api::to_value(spec);
        const auto* shown = all.as_object().if_contains("capacity");
        at.errors()->push_back({api::FieldError::Type::kNotSupported, at.path(),
                                shown == nullptr ? "null" : api::json_text(*shown),
                                "supported values: \"storage\""});
    }
    for (const auto name : names_of(capacity)) {
        check_basic_amount(capacity.at(std::string(name)), at.key(name));
        check_positive(capacity.at(std::string(name)), at.key(name));
    }
}

bool is_root(std::string_view path) {
    return !path.empty() && path.find_first_not_of("/.") == path.npos && path[0] == '/' &&
           path.find("...") == path.npos;
}

void check_modes_of_access(const core::PersistentVolumeSpec& spec, const Place& at) {
    if (spec.accessmodes().empty()) (at / "accessModes").required();
    check_access_modes(spec.accessmodes(), at / "accessModes");
}

void check_mount_annotation(const Volume& volume, const Place& at) {
    constexpr const char* kOptions = "volume.beta.kubernetes.io/mount-options";
    const Source& s = volume.spec().persistentvolumesource();
    const bool ignores_it = s.has_csi() || s.has_fc() || s.has_flexvolume() || s.has_flocker() ||
                            s.has_hostpath() || s.has_local() || s.has_portworxvolume() ||
                            s.has_scaleio() || s.has_storageos();
    if (ignores_it && volume.metadata().annotations().contains(kOptions))
        (at / "annotations" / kOptions)
            .forbidden("may not specify mount options for this volume type");
}

void check_volume(const Volume& volume, const Place& root) {
    const auto& spec = volume.spec();
    const auto& source = spec.persistentvolumesource();
    const Place at = root / "spec";
    check_modes_of_access(spec, at);
    check_capacity(spec, at / "capacity");
    const Place policy = at / "persistentVolumeReclaimPolicy";
    const std::string& reclaim = spec.persistentvolumereclaimpolicy();
    if (!reclaim.empty()) policy.is_one_of(reclaim, {"Delete", "Recycle", "Retain"});
    const Place nodes = at / "nodeAffinity";
    if (spec.has_nodeaffinity()) {
        if (spec.nodeaffinity().has_required())
            check_node_selector(spec.nodeaffinity().required(), nodes / "required");
        else
            (nodes / "required").required("must specify required node constraints");
    }
    check_source(spec, volume.metadata().name(), at);
    check_mount_annotation(volume, root / "metadata");
    if (source.has_hostpath() && reclaim == "Recycle" && is_root(source.hostpath().path()))
        policy.forbidden("may not be 'recycle' for a hostPath mount of '/'");
    if (!spec.storageclassname().empty())
        (at / "storageClassName").obeys(spec.storageclassname(), api::bad_dns1123_subdomain);
    if (spec.has_volumemode())
        (at / "volumeMode").is_one_of(spec.volumemode(), {"Block", "Filesystem"});
    if (!spec.has_volumeattributesclassname()) return;
    const Place attributes = at / "volumeAttributesClassName";
    if (spec.volumeattributesclassname().empty())
        attributes.required("an empty string is disallowed");
    else
        attributes.obeys(spec.volumeattributesclassname(), api::bad_dns1123_subdomain);
    if (!source.has_csi())
        (at / "csi").required("has to be specified when using volumeAttributesClassName");
}

// --- changes

// The names that labels of nodes had, and have now.
constexpr std::pair<std::string_view, std::string_view> kRenamed[] = {
    {"beta.kubernetes.io/arch", "kubernetes.io/arch"},
    {"beta.kubernetes.io/instance-type", "node.kubernetes.io/instance-type"},
    {"beta.kubernetes.io/os", "kubernetes.io/os"},
    {"failure-domain.beta.kubernetes.io/region", "topology.kubernetes.io/region"},
    {"failure-domain.beta.kubernetes.io/zone", "topology.kubernetes.io/zone"}};

// Old labels may give way to those of today, nothing else changes.
bool says_the_same(core::VolumeNodeAffinity old, const core::VolumeNodeAffinity& now) {
    auto* terms = old.mutable_required()->mutable_nodeselectorterms();
    const auto& wanted = now.required().nodeselectorterms();
    for (int i = 0; i < std::min(terms->size(), wanted.size()); ++i) {
        auto* rules = (*terms)[i].mutable_matchexpressions();
        for (int k = 0; k < std::min(rules->size(), wanted[i].matchexpressions_size()); ++k) {
            const auto* renamed =
                std::ranges::find(kRenamed, std::string_view((*rules)[k].key()),
                                  &std::pair<std::string_view, std::string_view>::first);
            const std::string& key = wanted[i].matchexpressions(k).key();
            if (renamed != std::end(kRenamed) && renamed->second == key) (*rules)[k].set_key(key);
        }
    }
    return api::equivalent(old, now);
}

void check_volume_update(const Volume& now, const Volume& old, const Place& at) {
    const auto& spec = now.spec();
    const auto& before = old.spec();
    Source allowed = before.persistentvolumesource();
    const auto& source = spec.persistentvolumesource();
    if (allowed.has_csi() && !allowed.csi().has_controllerexpandsecretref() &&
        source.csi().has_controllerexpandsecretref())
        *allowed.mutable_csi()->mutable_controllerexpandsecretref() =
            source.csi().controllerexpandsecretref();
    if (go_json(allowed) != go_json(source))
        (at / "spec" / "persistentvolumesource")
            .forbidden("spec.persistentvolumesource is immutable after creation");
    if (spec.volumemode() != before.volumemode())
        (at / "volumeMode").invalid(spec.volumemode(), "field is immutable");
    if (before.has_nodeaffinity() && !says_the_same(before.nodeaffinity(), spec.nodeaffinity()))
        (at / "nodeAffinity")
            .invalid_json(spec.has_nodeaffinity() ? api::to_json(spec.nodeaffinity()) : "null",
                          "field is immutable, except for updating from beta label to GA");
    if (before.has_volumeattributesclassname() && !spec.has_volumeattributesclassname())
        (at / "spec" / "volumeAttributesClassName")
            .forbidden("update from non-nil value to nil is forbidden");
}

void prepare_volume(Volume* volume) {
    volume->mutable_status()->set_phase("Pending");
    *volume->mutable_status()->mutable_lastphasetransitiontime() =
        volume->metadata().creationtimestamp();
}

Warnings volume_warnings(const Volume& volume, const Volume* /*old*/) {
    Warnings out;
    const auto warn_of_key = [&](const char* key, const char* text) {
        if (volume.metadata().annotations().contains(key))
            out.push_back(fmt::format("metadata.annotations[{}]: {}", key, text));
    };
    warn_of_key(api::kStorageClassKey,
                "deprecated since v1.8; use \"storageClassName\" attribute instead");
    warn_of_key("volume.beta.kubernetes.io/mount-options",
                "deprecated since v1.31; use \"mountOptions\" attribute instead");
    if (volume.spec().persistentvolumereclaimpolicy() == "Recycle")
        out.emplace_back(
            "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. "
            "Instead, the recommended approach is to use dynamic provisioning.");
    const auto& terms = volume.spec().nodeaffinity().required().nodeselectorterms();
    for (int i = 0; i < terms.size(); ++i)
        for (int k = 0; k < terms[i].matchexpressions_size(); ++k) {
            const std::string& key = terms[i].matchexpressions(k).key();
            if (const auto text = old_label(key); !text.empty())
                out.push_back(fmt::format(
                    "spec.nodeAffinity.required.nodeSelectorTerms[{}].matchExpressions[{}].key: {} "
                    "is {}",
                    i, k, key, text));
        }
    const auto& source = volume.spec().persistentvolumesource();
    const std::pair<bool, const char*> kOld[] = {
        {source.has_photonpersistentdisk(),
         "photonPersistentDisk: deprecated in v1.11, non-functional in v1.16+"},
        {source.has_scaleio(), "scaleIO: deprecated in v1.16, non-functional in v1.22+"},
        {source.has_storageos(), "storageOS: deprecated in v1.22, non-functional in v1.25+"},
        {source.has_glusterfs(), "glusterfs: deprecated in v1.25, non-functional in v1.26+"},
        {source.has_rbd(), "rbd: deprecated in v1.28, non-functional in v1.31+"},
        {source.has_cephfs(), "cephfs: deprecated in v1.28, non-functional in v1.31+"}};
    for (const auto& [is_set, text] : kOld)
        if (is_set) out.push_back(fmt::format("spec.{}", text));
    return out;
}

Cells volume_cells(const api::core::PersistentVolume& v, const CellContext& c) {
    std::string phase = v.status().phase();
    if (api::is_deleting(v)) phase = "Terminating";
    const auto& claim = v.spec().claimref();
    return {
        v.metadata().name(),
        amount_text(v.spec().capacity(), "storage"),
        short_access_modes(v.spec().accessmodes()),
        v.spec().persistentvolumereclaimpolicy(),
        phase,
        v.spec().has_claimref() ? claim.namespace_() + "/" + claim.name() : "",
        api::storage_class_of(v),
        v.spec().has_volumeattributesclassname() ? v.spec().volumeattributesclassname() : "<unset>",
        v.status().reason(),
        age_of(v, c),
        v.spec().has_volumemode() ? v.spec().volumemode() : "<unset>"};
}

}  // namespace

void check_inline_volume(const core::PersistentVolumeSpec& spec, const Place& at) {
    constexpr const char* kNone = "may not be specified in the context of inline volumes";
    if (spec.has_claimref()) (at / "claimRef").forbidden(kNone);
    if (!spec.capacity().empty()) (at / "capacity").forbidden(kNone);
    if (!spec.persistentvolumesource().has_csi())
        (at / "csi").required("has to be specified in the context of inline volumes");
    check_modes_of_access(spec, at);
    const std::string& reclaim = spec.persistentvolumereclaimpolicy();
    if (!reclaim.empty() && reclaim != "Retain")
        (at / "persistentVolumeReclaimPolicy")
            .forbidden("may only be Retain in the context of inline volumes");
    if (spec.has_nodeaffinity()) (at / "nodeAffinity").forbidden(kNone);
    check_source(spec, "", at);
    if (!spec.storageclassname().empty()) (at / "storageClassName").forbidden(kNone);
    if (spec.has_volumemode() && spec.volumemode() != "Filesystem")
        (at / "volumeMode")
            .forbidden(
                "may not specify volumeMode other than Filesystem in the context of inline "
                "volumes");
}

BuiltIn volume_rules() {
    return {.facts = {.returns_deleted = true},
            .prepare = typed<prepare_volume>,
            .check = typed<check_volume>,
            .check_update = typed<check_volume_update>,
            .warnings = typed<volume_warnings>,
            .defaults =
                {.constants =
                     {{"core.v1.ISCSIPersistentVolumeSource", "iscsiInterface", "default"},
                      {"core.v1.RBDPersistentVolumeSource", "pool", "rbd"},
                      {"core.v1.RBDPersistentVolumeSource", "user", "admin"},
                      {"core.v1.RBDPersistentVolumeSource", "keyring", "/etc/ceph/keyring"},
                      {"core.v1.ScaleIOPersistentVolumeSource", "storageMode", "ThinProvisioned"},
                      {"core.v1.ScaleIOPersistentVolumeSource", "fsType", "xfs"},
                      {"core.v1.PersistentVolumeStatus", "phase", "Pending"},
                      {"core.v1.PersistentVolumeSpec", "persistentVolumeReclaimPolicy", "Retain"},
                      {"core.v1.PersistentVolumeSpec", "volumeMode", "Filesystem"}}},
            .cells = typed<volume_cells>};
}

}  // namespace kinds
