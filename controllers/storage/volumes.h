#pragma once
// The controllers of persistent volumes: who gets which, how long what is in use stays, and the
// claims of pods' ephemeral volumes, on which nodes volumes are. Volumes themselves are made,
// attached, resized and deleted by the drivers' own programs.

#include <memory>

#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

using Claim = api::core::PersistentVolumeClaim;
using Volume = api::core::PersistentVolume;
using VolumePtr = api::Ptr<Volume>;

std::unique_ptr<api::Controller> make_volume_binder(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events);
// Who writes the finalizers of each kind. Null: that kind is left alone.
struct ProtectionClients {
    std::shared_ptr<api::Client> claims;
    std::shared_ptr<api::Client> volumes;
    std::shared_ptr<api::Client> classes;
};
std::unique_ptr<api::Controller> make_volume_protection(base::Loop& loop, ProtectionClients clients,
                                                        api::Informers& informers);
std::unique_ptr<api::Controller> make_ephemeral_volumes(base::Loop& loop,
                                                        std::shared_ptr<api::Client> client,
                                                        api::Informers& informers,
                                                        api::EventRecorder& events);
// Without `force_after_timeout`, only the out-of-service taint detaches a mounted volume.
std::unique_ptr<api::Controller> make_attach_detach(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events,
                                                    bool force_after_timeout = true);
std::unique_ptr<api::Controller> make_volume_expansion(base::Loop& loop,
                                                       std::shared_ptr<api::Client> client,
                                                       api::Informers& informers,
                                                       api::EventRecorder& events);

// The index of a pod informer by the keys of the claims that pods use. The informer's loop.
inline constexpr std::string_view kByClaim = "claim";
void index_by_claim(api::Informer& pods);
// The index of a PV informer by the key of the PVC in claimRef. The informer's loop.
inline constexpr std::string_view kByClaimRef = "claimRef";
void index_by_claim_ref(api::Informer& volumes);

}  // namespace controllers
