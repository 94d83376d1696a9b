#pragma once
// Claims of devices: made from templates for the pods that name these, reserved for pods that run,
// freed and deleted when they do not any more. Which devices a claim gets, the scheduler says.

#include <memory>
#include <optional>
#include <string>

#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/resource_v1.pb.h"
#include "api/client/controller.h"
#include "api/client/events.h"

namespace controllers {

namespace devices = ::k8s::io::api::resource::v1;

// What stands for one of a pod's claims. Pure.
struct PodClaim {
    enum class State { kNamed, kUnneeded, kMissing };
    State state = State::kMissing;
    std::string name;           // of the ResourceClaim, where it has one
    bool is_generated = false;  // it must be the pod's own
};
PodClaim claim_of(const api::core::Pod& pod, const api::core::PodResourceClaim& claim);
// What the pod's claim is made of. Its name is generated from both names, cut so that each is still
// seen. Pure.
std::shared_ptr<devices::ResourceClaim> claim_from_template(
    const api::core::Pod& pod, const std::string& claim,
    const devices::ResourceClaimTemplate& from);

std::unique_ptr<api::Controller> make_resource_claims(base::Loop& loop,
                                                      std::shared_ptr<api::Client> client,
                                                      api::Informers& informers,
                                                      api::EventRecorder& events);

}  // namespace controllers
