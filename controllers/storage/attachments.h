#pragma once
// What the attach/detach controller decides: which volumes need attaching, what they and their
// VolumeAttachments are called, and when one may be detached. Pure; any thread.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "controllers/pod_util.h"

namespace controllers {

using Attachment = api::storage::VolumeAttachment;

// A volume that the kubelet mounts only after it appears in node.status.volumesAttached.
struct Attachable {
    // As in a node's status: "kubernetes.io/csi/DRIVER^HANDLE", "kubernetes.io/iscsi/…" or
    // "kubernetes.io/fc/…".
    std::string unique_name;
    std::string name;  // of the PV or the pod's volume, for events
    // Both are empty for iSCSI and Fibre Channel, which have no VolumeAttachment.
    std::string driver;
    std::string handle;
    bool is_shared = false;  // several nodes may have it at once
    api::storage::VolumeAttachmentSource source;
};

// nullopt if the volume is not of an attachable kind, or cannot be translated to CSI.
std::optional<Attachable> attachable_of(const api::core::PersistentVolume& volume);
std::optional<Attachable> attachable_of(const api::core::Volume& inline_volume,
                                        const std::string& namespace_name);

// "" if the spec has no CSI source.
std::string unique_csi_name(const api::core::PersistentVolumeSpec& spec);
bool is_csi_name(std::string_view unique_name);
// Whether it is an iSCSI or Fibre Channel volume, which the kubelet connects itself.
bool is_san_name(std::string_view unique_name);
// The name of a CSI volume's VolumeAttachment on a node; "" for other volumes.
std::string attachment_name(const std::string& unique_name, const std::string& node);
// `volume` must be a CSI volume.
std::shared_ptr<Attachment> attachment_of(const Attachable& volume, const std::string& node);

// Whether the node leaves attaching to the controller.
bool is_managed(const api::core::Node& node);
// False once none of the pod's containers runs or will run.
bool needs_volumes(const api::core::Pod& pod);

// Why a volume that another node has cannot be attached. Names only pods of `namespace_name`.
std::string multi_attach_error(const std::string& volume, const std::string& namespace_name,
                               const std::vector<PodPtr>& others);

// How long an unhealthy node may keep a volume mounted that no pod needs.
inline constexpr std::chrono::minutes kMaxUnmountWait{6};
enum class Detach {
    kNow,            // it is not mounted
    kForce,          // it may be mounted, but the node is out of service or has had its time
    kWhenUnmounted,  // the node is healthy
    kAfterTimeout,   // when unmounted, or after kMaxUnmountWait
};
// For a volume that no pod has needed for `unneeded_for`. `node` is null if it does not exist.
Detach when_to_detach(const api::core::Node* node, const std::string& unique_name,
                      std::chrono::nanoseconds unneeded_for);

}  // namespace controllers
