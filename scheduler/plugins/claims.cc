// The claims of a pod, and their volumes.

#include "scheduler/plugins/claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/storage_v1.pb.h"
#include "api/storage_class.h"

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

std::string missing_claim(const PodInfo& pod, const Objects& objects) {
    for (const auto& volume : pod.pod->spec().volumes()) {
        const std::string name = claim_name(*pod.pod, volume);
        if (name.empty() || claim_named(pod, name, objects) != nullptr) continue;
        return fmt::format(fmt::runtime(volume.volumesource().has_ephemeral()
                                            ? "waiting for ephemeral volume controller to create "
                                              "the persistentvolumeclaim \"{}\""
                                            : "persistentvolumeclaim \"{}\" not found"),
                           name);
    }
    return {};
}

std::vector<api::Ptr<Claim>> claims_of(const PodInfo& pod, const Objects& objects) {
    std::vector<api::Ptr<Claim>> out;
    for (const auto& name : pod.claims)
        if (auto claim = claim_named(pod, name, objects)) out.push_back(std::move(claim));
    return out;
}

bool brings_claim(const Change& change, const PodInfo& pod) {
    const auto* claim = change.now<Claim>();
    return claim != nullptr && change.old_object == nullptr &&
           claim->metadata().namespace_() == pod.namespace_name() &&
           std::find(pod.claims.begin(), pod.claims.end(), claim->metadata().name()) !=
               pod.claims.end();
}

bool has_unbound_claim(const PodInfo& pod, const Objects& objects) {
    const auto claims = claims_of(pod, objects);
    return std::any_of(claims.begin(), claims.end(), [&](const auto& claim) {
        return claim->spec().volumename().empty() && !waits_for_pods(*claim, objects);
    });
}

std::vector<api::Ptr<Claim>> claims_that_wait(const PodInfo& pod, const Objects& objects) {
    auto out = claims_of(pod, objects);
    std::erase_if(out, [&](const auto& claim) {
        return !claim->spec().volumename().empty() || !waits_for_pods(*claim, objects);
    });
    return out;
}

std::vector<api::Ptr<Volume>> volumes_of(const PodInfo& pod, const Objects& objects) {
    std::vector<api::Ptr<Volume>> out;
    for (const auto& claim : claims_of(pod, objects))
        if (auto volume = objects.get<Volume>(claim->spec().volumename()))
            out.push_back(std::move(volume));
    return out;
}

}  // namespace scheduler
