// The claims of a pod, and their volumes.

#include "scheduler/plugins/claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/storage_v1.pb.h"
#include "api/storage_class.h"
#include "api/volume_binding.h"

namespace scheduler {

namespace {

api::Ptr<Claim> claim_named(const PodInfo& pod, const std::string& name, const Objects& objects) {
    return objects.get<Claim>(api::key_of(pod.namespace_name(), name));
}

bool waits_for_pods(const Claim& claim, const Objects& objects) {
    const auto kind = objects.get<api::storage::StorageClass>(api::storage_class_of(claim));
    return kind != nullptr && kind->volumebindingmode() == "WaitForFirstConsumer";
}

}  // namespace

std::string check_claims(const PodInfo& pod, const Objects& objects) {
    bool has_unbound_immediate = false;
    for (const auto& volume : pod.pod->spec().volumes()) {
        const std::string name = api::claim_name_of(*pod.pod, volume);
        if (name.empty()) continue;
        const bool is_ephemeral = volume.volumesource().has_ephemeral();
        const auto claim = claim_named(pod, name, objects);
        if (claim == nullptr && is_ephemeral)
            return fmt::format(
                "waiting for ephemeral volume controller to create the persistentvolumeclaim "
                "\"{}\"",
                name);
        if (claim == nullptr) return fmt::format("persistentvolumeclaim \"{}\" not found", name);
        if (claim->status().phase() == "Lost")
            return fmt::format(
                R"(persistentvolumeclaim "{}" bound to non-existent persistentvolume "{}")", name,
                claim->spec().volumename());
        if (api::is_deleting(*claim))
            return fmt::format("persistentvolumeclaim \"{}\" is being deleted", name);
        if (is_ephemeral)
            if (auto why = api::check_ephemeral_owner(*pod.pod, *claim); !why.empty()) return why;
        // The PV controller binds a PVC that names its PV, whatever the binding mode.
        if (!api::is_fully_bound(*claim) &&
            (!claim->spec().volumename().empty() || !waits_for_pods(*claim, objects)))
            has_unbound_immediate = true;
    }
    return has_unbound_immediate ? "pod has unbound immediate PersistentVolumeClaims" : "";
}

bool uses_claim(const PodInfo& pod, const Claim& claim) {
    return claim.metadata().namespace_() == pod.namespace_name() &&
           pod.shape->claims.contains(claim.metadata().name());
}

std::vector<api::Ptr<Claim>> claims_of(const PodInfo& pod, const Objects& objects) {
    std::vector<api::Ptr<Claim>> out;
    for (const auto& name : pod.shape->claims)
        if (auto claim = claim_named(pod, name, objects)) out.push_back(std::move(claim));
    if (out.size() < 2) return out;
    // The order of a pending pod's volumes decides between PVCs of equal size.
    std::map<std::string, std::size_t> position;
    for (const auto& volume : pod.pod->spec().volumes())
        position.emplace(api::claim_name_of(*pod.pod, volume), position.size());
    std::ranges::stable_sort(out, {}, [&](auto& one) { return position[one->metadata().name()]; });
    return out;
}

bool brings_claim(const Change& change, const PodInfo& pod) {
    const auto* claim = change.now<Claim>();
    return claim != nullptr && change.old_object == nullptr && uses_claim(pod, *claim);
}

std::vector<api::Ptr<Volume>> volumes_of(const PodInfo& pod, const Objects& objects) {
    std::vector<api::Ptr<Volume>> out;
    for (const auto& claim : claims_of(pod, objects))
        if (auto volume = objects.get<Volume>(claim->spec().volumename()))
            out.push_back(std::move(volume));
    return out;
}

}  // namespace scheduler
