#include "controllers/storage/attachment_view.h"

#include <algorithm>

#include "api/csi_migration.h"
#include "api/volume_binding.h"
#include "controllers/storage/volumes.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Pod;

// Of PVs, and of nodes by the volumes in their status.
constexpr const char* kByUniqueName = "uniqueName";
// Of VolumeAttachments: the PV's name, or the unique name of an inline volume.
constexpr const char* kBySource = "source";
// Of the pods that may_have_attachable(), so that no others are decoded.
constexpr const char* kByAttachingNode = "attachingNode";

std::string unique_name_of(const Volume& volume) {
    const auto attachable = attachable_of(volume);
    return attachable ? attachable->unique_name : "";
}

}  // namespace

bool may_have_attachable(const Pod& pod) {
    return std::ranges::any_of(pod.spec().volumes(), [&](const api::core::Volume& volume) {
        const auto& source = volume.volumesource();
        return !api::claim_name_of(pod, volume).empty() || source.has_iscsi() || source.has_fc() ||
               !api::migrated_plugin_of(source).empty();
    });
}

AttachmentView::AttachmentView(api::Informers& informers)
    : pods_(informers.of<Pod>()),
      nodes_(informers.of<Node>()),
      claims_(informers.of<Claim>()),
      volumes_(informers.of<Volume>()),
      drivers_(informers.of<api::storage::CSIDriver>()),
      attachments_(informers.of<Attachment>()) {
    index_by_claim(pods_);
    pods_.add_index(kByAttachingNode, [](const api::Message& object) {
        const auto& pod = api::as<Pod>(object);
        return may_have_attachable(pod) ? std::vector{pod.spec().nodename()}
                                        : std::vector<std::string>();
    });
    volumes_.add_index(kByUniqueName, [](const api::Message& volume) {
        return std::vector<std::string>{unique_name_of(api::as<Volume>(volume))};
    });
    nodes_.add_index(kByUniqueName, [](const api::Message& node) {
        std::vector<std::string> out;
        const auto& status = api::as<Node>(node).status();
        for (const auto& volume : status.volumesattached())
            out.push_back(volume.name());
        for (const auto& name : status.volumesinuse())
            if (!is_san_name(name) && std::ranges::find(out, name) == out.end())
                out.push_back(name);
        return out;
    });
    attachments_.add_index(kBySource, [](const api::Message& attachment) {
        const auto& source = api::as<Attachment>(attachment).spec().source();
        return std::vector<std::string>{source.has_inlinevolumespec()
                                            ? unique_csi_name(source.inlinevolumespec())
                                            : source.persistentvolumename()};
    });
    attachments_.add_index(kByNode, [](const api::Message& attachment) {
        return std::vector<std::string>{api::as<Attachment>(attachment).spec().nodename()};
    });
}

std::optional<Attachable> AttachmentView::resolve_claim(const Pod& pod,
                                                        const api::core::Volume& volume,
                                                        VolumeDemand* demand) const {
    const auto key = api::key_of(pod.metadata().namespace_(), api::claim_name_of(pod, volume));
    const auto claim = claims_.get_as<Claim>(key);
    if (claim == nullptr) {
        demand->missing_claims.insert(key);
        demand->is_incomplete = true;
        return std::nullopt;
    }
    if (volume.volumesource().has_ephemeral() && !api::check_ephemeral_owner(pod, *claim).empty())
        return std::nullopt;
    const auto bound = volumes_.get_as<Volume>(claim->spec().volumename());
    if (bound != nullptr && bound->spec().has_claimref()) {
        // Naming another PVC's volume must not keep it on this node.
        const auto& ref = bound->spec().claimref();
        if (api::key_of(ref.namespace_(), ref.name()) != key) return std::nullopt;
    }
    demand->named_volumes.insert(claim->spec().volumename());
    if (bound != nullptr && claim->status().phase() == "Bound" &&
        bound->spec().claimref().uid() == claim->metadata().uid())
        return attachable_of(*bound);
    demand->is_incomplete = true;
    return std::nullopt;
}

VolumeDemand AttachmentView::demand_on(const std::string& node) const {
    VolumeDemand out;
    for (const auto& pod : api::Informer::all_as<Pod>(pods_.by_index(kByAttachingNode, node))) {
        if (!needs_volumes(*pod)) continue;
        for (const auto& volume : pod->spec().volumes()) {
            auto attachable = api::claim_name_of(*pod, volume).empty()
                                  ? attachable_of(volume, pod->metadata().namespace_())
                                  : resolve_claim(*pod, volume, &out);
            if (!attachable) continue;
            auto& wanted = out.volumes[attachable->unique_name];
            if (wanted.pods.empty()) wanted.volume = std::move(*attachable);
            if (wanted.pods.empty() || wanted.pods.back() != pod) wanted.pods.push_back(pod);
        }
    }
    return out;
}

AttachedVolumes AttachmentView::attached_to(const std::string& node_name, const Node* node,
                                            std::set<std::string> remembered) const {
    AttachedVolumes out;
    if (node != nullptr) {
        remembered.insert(node->status().volumesinuse().begin(),
                          node->status().volumesinuse().end());
        for (const auto& volume : node->status().volumesattached()) {
            remembered.insert(volume.name());
            if (is_san_name(volume.name())) out[volume.name()] = nullptr;
        }
    }
    for (const auto& attachment : attachments_.by_index(kByNode, node_name)) {
        const auto& source = api::as<Attachment>(*attachment).spec().source();
        const auto volume = volumes_.get_as<Volume>(source.persistentvolumename());
        remembered.insert(volume != nullptr ? unique_name_of(*volume)
                                            : unique_csi_name(source.inlinevolumespec()));
    }
    for (const auto& unique_name : remembered) {
        auto attachment = attachments_.get_as<Attachment>(attachment_name(unique_name, node_name));
        if (attachment != nullptr && attachment->spec().nodename() == node_name)
            out[unique_name] = std::move(attachment);
    }
    return out;
}

bool AttachmentView::may_be_needed(const VolumeDemand& demand, const std::string& unique_name,
                                   const Attachment* attachment) const {
    if (demand.volumes.contains(unique_name)) return true;
    if (attachment != nullptr &&
        demand.named_volumes.contains(attachment->spec().source().persistentvolumename()))
        return true;
    const auto volumes =
        api::Informer::all_as<Volume>(volumes_.by_index(kByUniqueName, unique_name));
    // Without a PV, nothing tells whose volume this is.
    if (volumes.empty())
        return demand.is_incomplete &&
               (attachment == nullptr || !attachment->spec().source().has_inlinevolumespec());
    return std::ranges::any_of(volumes, [&](const VolumePtr& volume) {
        const auto& ref = volume->spec().claimref();
        return demand.named_volumes.contains(volume->metadata().name()) ||
               demand.missing_claims.contains(api::key_of(ref.namespace_(), ref.name()));
    });
}

std::set<std::string> AttachmentView::holders_of(const std::string& unique_name) const {
    std::vector<std::string> sources{unique_name};
    for (const auto& volume : volumes_.by_index(kByUniqueName, unique_name))
        sources.push_back(api::meta_of(*volume).name());
    std::set<std::string> out;
    for (const auto& source : sources)
        for (const auto& attachment : attachments_.by_index(kBySource, source))
            out.insert(api::as<Attachment>(*attachment).spec().nodename());
    // The PV that a VolumeAttachment names may be gone.
    for (const auto& node : nodes_.by_index(kByUniqueName, unique_name))
        if (const auto& name = api::meta_of(*node).name();
            is_san_name(unique_name) || attachments_.get(attachment_name(unique_name, name)))
            out.insert(name);
    return out;
}

std::set<std::string> AttachmentView::nodes_using(const Volume& volume) const {
    const auto& ref = volume.spec().claimref();
    auto out = nodes_using(api::key_of(ref.namespace_(), ref.name()));
    for (const auto& attachment : attachments_.by_index(kBySource, volume.metadata().name()))
        out.insert(api::as<Attachment>(*attachment).spec().nodename());
    return out;
}

std::set<std::string> AttachmentView::nodes_using(const std::string& claim_key) const {
    std::set<std::string> out;
    for (const auto& pod : pods_.by_index(kByClaim, claim_key))
        out.insert(api::as<Pod>(*pod).spec().nodename());
    out.erase("");
    return out;
}

bool AttachmentView::needs_attaching(const Attachable& volume) const {
    const auto driver = drivers_.get_as<api::storage::CSIDriver>(volume.driver);
    return driver == nullptr || !driver->spec().has_attachrequired() ||
           driver->spec().attachrequired();
}

}  // namespace controllers
