#pragma once
// AttachmentView: what the informers' caches say about one node's volumes: which its pods need, and
// which are attached. It reads only. Used on the informers' loop; they outlive it.

#include <map>
#include <set>
#include <string>

#include "controllers/storage/attachments.h"

namespace controllers {

// What the pods on a node need.
struct VolumeDemand {
    struct Wanted {
        Attachable volume;
        Pods pods;
    };
    std::map<std::string, Wanted> volumes;  // by unique name
    // The PVs that the pods' PVCs name, bound or not, and the keys of PVCs that the cache lacks.
    std::set<std::string> named_volumes;
    std::set<std::string> missing_claims;
    // Whether a PVC could not be followed to its PV.
    bool is_incomplete = false;
};

// By unique name. The value is null for iSCSI and Fibre Channel.
using AttachedVolumes = std::map<std::string, api::Ptr<Attachment>>;

// False only if none of its volumes can need attaching.
bool may_have_attachable(const api::core::Pod& pod);

class AttachmentView {
  public:
    explicit AttachmentView(api::Informers& informers);

    VolumeDemand demand_on(const std::string& node) const;
    // `node` is null if it does not exist. A VolumeAttachment is left out unless its source, the
    // node's status or `remembered` has the unique name from which its own name derives.
    AttachedVolumes attached_to(const std::string& node_name, const api::core::Node* node,
                                std::set<std::string> remembered) const;
    // Whether a pod needs the volume, or might if its PVC or PV could be read.
    bool may_be_needed(const VolumeDemand& demand, const std::string& unique_name,
                       const Attachment* attachment) const;
    // The nodes that have the volume, or are attaching or detaching it.
    std::set<std::string> holders_of(const std::string& unique_name) const;
    // The nodes that a change of this PV or PVC concerns.
    std::set<std::string> nodes_using(const api::core::PersistentVolume& volume) const;
    std::set<std::string> nodes_using(const std::string& claim_key) const;
    // False if the CSI driver declares that it needs no attaching.
    bool needs_attaching(const Attachable& volume) const;

  private:
    std::optional<Attachable> resolve_claim(const api::core::Pod& pod,
                                            const api::core::Volume& volume,
                                            VolumeDemand* demand) const;

    api::Informer& pods_;
    api::Informer& nodes_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& drivers_;
    api::Informer& attachments_;
};

}  // namespace controllers
